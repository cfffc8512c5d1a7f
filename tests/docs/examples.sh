#!/bin/sh
# Runs the client's example programs against the daemon, using real sockets and the real clock.
# usage: examples.sh MOCKD EXAMPLES HIREDIS_WORKER
set -eu
. tests/support/daemon.sh

programs=$2
hiredis_worker=$3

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

: >"$dir/processed" # the loop below may run before the background job has opened this file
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

# The programs take their password from the environment.
start_daemon "$1" 2
# shellcheck disable=SC2016 # Bash expands these
for address in "${addresses%%,*}" "${addresses##*,}"; do
    bash -c 'exec 4<>"/dev/tcp/${0/://}"; printf "CONFIG SET requirepass hunter2\r\n" >&4; read -r -u 4' "$address"
done
if "$programs/hello" "$addresses" >/dev/null; then
    fail "hello succeeded without the password"
fi

export DISQUE_PASSWORD=hunter2
expect_line hello "$programs/hello" "$addresses"
expect_line hello "$programs/events" "$addresses" events
for program in "$programs/worker" "$hiredis_worker"; do
    echo tea | expect_line '1 jobs added to drinks' "$programs/producer" "$addresses" drinks
    : >"$dir/processed"
    "$program" "$addresses" drinks >"$dir/processed" 2>"$dir/log" &
    worker=$!
    for _ in $(seq 100); do
        test ! -s "$dir/processed" || break
        sleep 0.1
    done
    kill -TERM "$worker"
    wait "$worker"
    grep -q ' tea$' "$dir/processed" || fail "$program received no job: $(cat "$dir/log")"
done
stop_daemon

# The hiredis worker takes no URL, and must not log the password in one.
status=0
timeout 5 "$hiredis_worker" "disque://:hunter2@$first" drinks 2>"$dir/log" || status=$?
test "$status" -eq 2 || fail "hiredis_worker did not reject a URL"
! grep -q hunter2 "$dir/log" || fail "hiredis_worker logged a password"
