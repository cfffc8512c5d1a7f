#!/bin/sh
# Runs the client's example programs against the daemon, using real sockets and the real clock.
# usage: examples.sh MOCKD EXAMPLES
set -eu
. tests/support/daemon.sh

programs=$2

fail() {
    echo "examples: $1" >&2
    exit 1
}

# usage: expect_line LINE PROGRAM [ARG...]
expect_line() {
    line=$1
    shift
    output=$("$@") || fail "$1 exited with status $?: $output"
    echo "$output" | grep -qx "$line" || fail "$1 did not print '$line': $output"
}

start_daemon "$1" 3
first=${addresses%%,*}

expect_line hello "$programs/hello" "$addresses"

# Use a single node, because the time needed to import jobs from other nodes is unpredictable.
seq 250 | expect_line '250 jobs added to numbers' "$programs/producer" "$first" numbers

"$programs/worker" "$first" numbers >"$dir/processed" 2>"$dir/log" &
worker=$!
{ echo later; echo fail; echo last; } | "$programs/producer" "$first" numbers >/dev/null
for _ in $(seq 100); do
    test "$(wc -l <"$dir/processed")" -lt 254 || break # 250 numbers, "later" twice, "fail" and "last"
    sleep 0.1
done
kill -TERM "$worker"
wait "$worker" || fail "worker did not exit cleanly: $(cat "$dir/log")"
test "$(grep -c ': [0-9]*$' "$dir/processed")" -eq 250 || fail "expected 250 numbered jobs: $(cat "$dir/processed")"
test "$(grep -c ': later' "$dir/processed")" -eq 2 || fail "expected two deliveries of 'later'"
test "$(grep -c ': fail$' "$dir/processed")" -eq 1 || fail "expected one delivery of 'fail'"
test "$(grep -c ': last$' "$dir/processed")" -eq 1 || fail "expected one delivery of 'last'"
grep -qx 'worker: stopped' "$dir/log" || fail "worker did not log its shutdown: $(cat "$dir/log")"

"$programs/hello" "$addresses" >/dev/null
expect_line hello "$programs/events" "$addresses" events
stop_daemon

# The daemon has stopped, so the worker must log a connection error.
"$programs/worker" "$first" numbers 2>"$dir/log" &
worker=$!
for _ in $(seq 100); do
    ! grep -q "cannot connect to $first" "$dir/log" || break
    sleep 0.1
done
kill -TERM "$worker"
wait "$worker" || fail "worker did not exit cleanly: $(cat "$dir/log")"
grep -q "cannot connect to $first" "$dir/log" || fail "the worker did not log a failed connection"
