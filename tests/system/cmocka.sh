#!/bin/sh
# Runs each test in cmocka_cases.c, and checks its verdict, its output and that it does not affect later tests.
# Usage: cmocka.sh CMOCKA_CASES
set -u
cases=$1
status=0

# Usage: check NAME VERDICT REPORTS PATTERN. The pattern is an extended regular expression for the output as one line.
check() {
    output=$(timeout 60 "$cases" "$1" 2>&1)
    rc=$?
    reports=$(printf '%s\n' "$output" | grep -c '^# Recorded by mockd')
    line=$(printf '%s' "$output" | tr '\n' ' ')

    if [ $rc -ne 0 ]; then
        problem="the program exited with status $rc"
    elif ! printf '%s\n' "$output" | grep -Eq "^\[ *$2 *\] $1\$"; then
        problem="expected the verdict $2"
    elif [ "$reports" -ne "$3" ]; then
        problem="expected $3 reports, got $reports"
    elif ! printf '%s\n' "$line" | grep -Eq "$4"; then
        problem="expected output that matches $4"
    else
        return
    fi
    printf '%s: %s\n%s\n' "$1" "$problem" "$output"
    status=1
}

in_cases='cmocka_cases\.c:[0-9]+: error'

check sends_mail OK 0 'sends_mail mailer stopped \[ +OK'
check lists_addresses OK 0 'lists_addresses \[ +OK'
check leaks FAILED 0 'leaked 1 block'
check fails_step FAILED 1 "10 outstanding.*leftover D-.* C frozen.*mailer stopped.*$in_cases"
check leaves_fault FAILED 1 'unfinished step: fault A on QLEN'
check may_leave_fault OK 0 'may_leave_fault \[ +OK'
check fails_with_fault FAILED 1 "$in_cases"
check skips_with_fault SKIPPED 1 ''
check has_invalid_options ERROR 0 'mockd: .*nodes'
check has_group_state ERROR 0 'does not support a group state'
check setup_fails FAILED 1 'setup function failed'
check teardown_fails FAILED 1 'teardown function failed'
check both_fail ERROR 1 'gets_fresh_cluster \[ +OK'
check fails_before_last_event FAILED 1 "$in_cases"

# An assertion in a callback abandons the calls that are in progress, along with their memory.
export ASAN_OPTIONS="${ASAN_OPTIONS:-}:detect_leaks=0"
check fails_in_handler FAILED 1 'spam.*mailer stopped'
check fails_in_timer FAILED 1 "$in_cases"
check fails_in_done FAILED 1 "$in_cases"
check fails_in_on_event FAILED 0 "$in_cases"
check fails_in_last_event FAILED 0 "$in_cases"
exit $status
