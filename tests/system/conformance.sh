#!/bin/sh
# Tests the launcher behind `make conformance`, using our disque-server in place of Disque.
# usage: conformance.sh SCN DISQUE_SERVER
set -eu
scn=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
export TEST_DIR="$dir" TEST_SERVER="$2" TMPDIR="$dir/tmp"
mkdir "$TMPDIR"

fail() {
    echo "$*"
    cat "$dir/output"
    exit 1
}

# Polls for up to a minute until the command succeeds.
eventually() {
    for _ in $(seq 600); do
        if "$@"; then return; fi
        sleep 0.1
    done
    fail "timed out waiting for: $*"
}

# Orphans can remain as zombies in a container, so check for a command line rather than for the process.
nodes_are_stopped() {
    while read -r pid; do
        if grep -qs . "/proc/$pid/cmdline"; then return 1; fi
    done <"$dir/pids"
}

files_are_removed() {
    [ -z "$(ls "$TMPDIR")" ]
}

# usage: expect STATUS PATTERN SERVER SCENARIO...
expect() {
    expected=$1 pattern=$2 status=0
    shift 2
    scripts/conformance "$scn" "$@" >"$dir/output" 2>&1 || status=$?
    [ "$status" = "$expected" ] || fail "$*: expected status $expected, got $status"
    grep -q "$pattern" "$dir/output" || fail "$*: expected '$pattern' in the output"
    nodes_are_stopped || fail "$*: a node is still running"
    files_are_removed || fail "$*: files were left in $TMPDIR"
}

# The wrapper records the PID of each node, and its name exposes quoting bugs.
server="$dir/it's a server"
cat >"$server" <<'END'
#!/bin/sh
echo $$ >>"$TEST_DIR/pids"
exec "$TEST_SERVER" "$@"
END
printf '#!/bin/sh\necho cannot bind\nexit 3\n' >"$dir/broken"
chmod +x "$server" "$dir/broken"

printf 'cluster 3\nA> ADDJOB mail hello 0 REPLICATE 3\nC> GETJOB FROM mail\n  [["mail", _, "hello"]]\n' >"$dir/joined.scn"
printf 'cluster 1\nA> QLEN mail\n  1\n' >"$dir/wrong.scn"
printf 'cluster 1\ncrash A\n' >"$dir/skipped.scn"
printf 'cluster 1\nA> PING\nwait 50s\n' >"$dir/long.scn"

expect 0 "^1 passed, 0 failed" "$server" "$dir/joined.scn"
expect 1 "^0 passed, 1 failed" "$server" "$dir/wrong.scn"
expect 1 "no scenarios were run" "$server" "$dir/skipped.scn"
expect 2 "usage" "$server"
expect 2 "missing' does not exist" "$dir/missing" "$dir/joined.scn"
expect 2 "cannot bind" "$dir/broken" "$dir/joined.scn"

# A single node takes a different path through the launcher, which has nothing to join.
"$scn" run --spawn "scripts/disque-cluster $dir/broken {n} {port}" "$dir/wrong.scn" >"$dir/output" 2>&1 || true
grep -q "exited with status 3" "$dir/output" || fail "expected the exit status of the node"

# The trial cluster has two nodes, so the third node belongs to the scenario.
scenario_has_started() {
    [ "$(wc -l <"$dir/pids")" -eq 3 ]
}

for signal in TERM KILL; do
    : >"$dir/pids"
    scripts/conformance "$scn" "$server" "$dir/long.scn" >"$dir/output" 2>&1 &
    eventually scenario_has_started
    kill -s "$signal" $!
    if wait $!; then fail "a run stopped by SIG$signal must not pass"; fi
    eventually nodes_are_stopped
    eventually files_are_removed
done
