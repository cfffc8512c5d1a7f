# shellcheck shell=bash
# documentation.py runs this before the commands of each page. BIN is the directory of the built programs.

# A server may be the last command of a pipeline. In a subshell, `serve` could not wait for the previous
# server to release its ports and files.
shopt -s lastpipe

# The page has a new network namespace, in which the loopback interface is down.
ip link set lo up
export PATH="$BIN:$PATH" DESTDIR="$PWD/../installed"

# Starts a server that the reader would run in the foreground, and so would stop before starting the next.
serve() {
    if [[ -n $server ]]; then
        kill "$server"
        wait "$server" || return
        server=
    fi
    start "$@" || return
    server=$!
}

# Starts a server in the background and waits until it is ready.
start() {
    exec {ready}< <(exec "$@" --ready-fd 3 3>&1 >/dev/null)
    read -r -t 60 -u "$ready"
}

# This server runs the blocks of steps. Its ports differ from those that the pages use.
start "$BIN/mockd" --port 6711 --control 6710 --clock auto

mockd() { serve "$BIN/mockd" "$@"; }
disque-server() { serve "$BIN/disque-server" "$@"; }
# The pages show replies as redis-cli prints them on a terminal.
redis-cli() { command redis-cli --no-raw "$@"; }
