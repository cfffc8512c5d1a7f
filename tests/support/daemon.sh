# Source this file to run a daemon from a test script. `start_daemon PROGRAM NODES [OPTION...]` listens on ephemeral ports
# and sets $addresses to a comma-separated HOST:PORT list. `stop_daemon` fails unless the daemon exits cleanly.
# shellcheck shell=sh

dir=$(mktemp -d)
daemon=
trap 'test -z "$daemon" || kill "$daemon" 2>/dev/null; rm -rf "$dir"' EXIT

start_daemon() {
    rm -f "$dir/stdout"
    mkfifo "$dir/stdout"
    program=$1 nodes=$2
    shift 2
    "$program" --nodes "$nodes" --port 0 "$@" >"$dir/stdout" &
    daemon=$!
    exec 3<"$dir/stdout"
    read -r ready <&3 # the daemon prints one line of JSON once it is listening
    addresses=$(echo "$ready" | grep -o '"port": [0-9]*' | sed 's/.* /127.0.0.1:/' | paste -sd,)
    test -n "$addresses"
}

stop_daemon() {
    kill -TERM "$daemon"
    wait "$daemon"
    daemon=
}
