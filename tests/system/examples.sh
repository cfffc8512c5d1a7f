#!/bin/sh
# The client's example programs against the daemon: real sockets, wall time.
# usage: examples.sh MOCKD EXAMPLES
set -eu
. tests/support/daemon.sh

programs=$2

fail() {
    echo "examples: $1" >&2
    exit 1
}

start_daemon "$1" 3
first=${addresses%%,*}

"$programs/hello" "$addresses" | grep -qx hello || fail "hello"

# On one node: from others jobs come at Disque's leisure.
seq 250 | "$programs/producer" "$first" numbers | grep -qx '250 jobs added to numbers' || fail "producer"

"$programs/worker" "$first" numbers >"$folder/worked" 2>"$folder/log" &
worker=$!
{ echo later; echo fail; echo last; } | "$programs/producer" "$first" numbers >/dev/null
for _ in $(seq 100); do
    test "$(wc -l <"$folder/worked")" -lt 254 || break # 250, last, later twice, fail
    sleep 0.1
done
kill -TERM "$worker"
wait "$worker" || fail "the worker did not end well: $(cat "$folder/log")"
test "$(grep -c ': [0-9]*$' "$folder/worked")" -eq 250 || fail "jobs are missing: $(cat "$folder/worked")"
test "$(grep -c ': later' "$folder/worked")" -eq 2 || fail "later"
test "$(grep -c ': fail$' "$folder/worked")" -eq 1 || fail "fail"
test "$(grep -c ': last$' "$folder/worked")" -eq 1 || fail "last"
grep -qx 'worker: stopped' "$folder/log" || fail "the worker's last words: $(cat "$folder/log")"

"$programs/hello" "$addresses" >/dev/null
"$programs/events" "$addresses" events | grep -qx hello || fail "events"
stop_daemon

# With the cluster gone, the worker reports that it cannot connect.
"$programs/worker" "$first" numbers 2>"$folder/log" &
worker=$!
for _ in $(seq 100); do
    ! grep -q "cannot connect to $first" "$folder/log" || break
    sleep 0.1
done
kill -TERM "$worker"
wait "$worker" || true
grep -q "cannot connect to $first" "$folder/log" || fail "the worker did not log a failed connection"
