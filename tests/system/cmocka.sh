#!/bin/sh
# Runs each test in cmocka_cases.c, and checks its verdict, its output, the files that it saves and that it does not affect
# later tests.
# Usage: cmocka.sh CMOCKA_CASES SCN
set -u
cases=$1
PATH=$(dirname "$2"):$PATH
status=0

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
mkdir "$scratch/user's tests" # the printed command must quote this
cd -P "$scratch/user's tests" || exit

# Usage: run FILTER [VARIABLE=VALUE]. Sets `output`, and `saved` to the names of the files in mockd-failures.
run() {
    name=$1
    shift
    output=$(env "$@" timeout 60 "$cases" "$name" 2>&1) || fail "the program exited with status $?"
    saved=$(find . -path './mockd-failures/*' -printf '%f\n' | LC_ALL=C sort | xargs)
}

fail() {
    printf '%s: %s\n%s\n' "$name" "$1" "$output"
    status=1
}

# Usage: expect PATTERN. The pattern is an extended regular expression for the output as one line.
expect() {
    printf '%s' "$output" | tr '\n' ' ' | grep -Eq "$1" || fail "expected output that matches $1"
}

# Usage: expect_saved [STEM ...]
expect_saved() {
    files=$(for stem; do echo "cmocka_cases.$stem.scn cmocka_cases.$stem.txt"; done | xargs)
    [ "$saved" = "$files" ] || fail "expected the files [$files], got [$saved]"
}

# Usage: check NAME VERDICT saves|- [PATTERN]
check() {
    rm -rf mockd-failures
    run "$1"
    expect "\[ *$2 *\] $1 "
    [ $# -eq 3 ] || expect "$4"
    if [ "$3" = saves ]; then
        expect_saved "$1"
    elif [ -e mockd-failures ]; then
        fail "expected nothing to be saved"
    fi
}

# Usage: at TEXT. Prints a pattern for cmocka's reference to the line of cmocka_cases.c that contains TEXT.
at() {
    echo "[^:]*cmocka_cases\.c:$(grep -Fn -m 1 "$1" "${0%.sh}_cases.c" | cut -d : -f 1): error"
}

in_cases='cmocka_cases\.c:[0-9]+: error'

# ---- Verdicts ----

check sends_mail OK - 'sends_mail mailer stopped \[ +OK'
check lists_addresses OK - 'lists_addresses \[ +OK'
check waits_for_condition OK - 'waits_for_condition mailer stopped \[ +OK'
check leaks FAILED - 'leaked 1 block'
check may_leave_fault OK - 'may_leave_fault \[ +OK'
check fails_with_fault FAILED - "no node received a request.*$in_cases"
check skips_with_fault SKIPPED -
check has_group_state ERROR - 'does not support a group state'
check both_fail ERROR - 'gets_fresh_cluster \[ +OK'
check fails_before_last_event FAILED saves "$in_cases"
check fails_after_malformed_request FAILED saves "$in_cases"
check fails_with_long_reason FAILED saves "drain 000.*expected all jobs.*\.\.\..*$in_cases"

run runs_script SCRIPT="$(printf '%s\n' 'chaos for 1s crash=1/1h' settle)"
expect 'runs_script mockd: chaos injected no faults[^[]*\[ +OK'
run runs_script SCRIPT="$(printf '%s\n' 'chaos for 1s crash=1/100ms' settle)"
expect 'runs_script \[ +OK'

# ---- Reasons, which must come last and reach every output format ----

# Usage: check_reason NAME VERDICT saves|- PATTERN
check_reason() {
    check "$@"
    run "$1" CMOCKA_MESSAGE_OUTPUT=xml
    expect "<!\[CDATA\[[^]]*$4"
    run "$1" CMOCKA_MESSAGE_OUTPUT=tap
    expect "not ok 1 - $1 .*$4"
}

check_reason fails_step FAILED saves "line 4: drain sms within 1s: expected .*, got 10 outstanding.* $(at 'drain sms')"
check_reason has_invalid_step FAILED - "[^0-9]: crsh A: expected a step.* $(at 'crsh A')"
check_reason times_out FAILED - "has_sent_mail is still false after 1\.5 s $(at 1500000)"
check_reason leaves_fault FAILED - "unfinished step: fault A on QLEN.* $(at '(leaves_fault)')"
check_reason setup_fails FAILED - "setup function failed.* $(at '(setup_fails,')"
check_reason teardown_fails FAILED - "teardown function failed.* $(at '(teardown_fails,')"
check_reason has_invalid_options ERROR - "cannot start the cluster: .*nodes"

# Usage: check_xml SCRIPT PATTERN. Fails a script, and matches the reason as an XML parser reads it.
check_xml() {
    command -v python3 >/dev/null || { echo "skipped an XML check: python3 is not installed"; return; }
    rm -f result.xml
    run runs_script SCRIPT="$1" CMOCKA_MESSAGE_OUTPUT=xml CMOCKA_XML_FILE=result.xml

    # The later tests append a document of their own.
    output=$(LC_ALL=C sed '/^<\/testsuites>/q' result.xml | python3 -c 'import sys, xml.etree.ElementTree as tree
sys.stdout.buffer.write(tree.parse(sys.stdin.buffer).findtext(".//failure").encode())' 2>&1) || fail "expected valid XML"
    expect "$2"
}

check_xml 'expect A ADDJOB feed "<![CDATA[hi]]>" 0' 'CDATA\[hi\\x5d]>" 0: expected'
check_xml "$(printf 'crash a\037\377\300\200\355\240\200\357\277\276\357\277\277\364\220\200\200\342\202z')" \
    'crash a\\x1f\\xff\\xc0\\x80\\xed\\xa0\\x80\\xef\\xbf\\xbe\\xef\\xbf\\xbf\\xf4\\x90\\x80\\x80\\xe2\\x82z: '
text=$(printf 'a\177\320\226\342\202\254\357\277\275\360\237\223\246\364\217\277\277')
check_xml "crash $text" "crash $text: "

# Whichever byte a limit falls on, the step, the reason and the whole message are cut between characters.
for padding in '' x xx "$(printf '\1%.0s' $(seq 70))" "x$(printf '\1%.0s' $(seq 70))"; do
    check_xml "crash $padding$(printf '\342\202\254%.0s' $(seq 200))" "$in_cases"
    case $output in *'\xe2'*) fail "expected only whole characters" ;; esac
done

# ---- The summary and the files ----

stem=$PWD/mockd-failures/cmocka_cases.fails_step
check fails_step FAILED saves '"sms": 10 added, 10 outstanding leftover D-.* scn run .*mailer stopped.*got 10 outstanding'
[ "$(printf '%s\n' "$output" | sed '/^mailer stopped/q' | wc -l)" -le 12 ] || fail "expected a short summary"
[ "$(printf '%s\n' "$output" | grep -Fc -e "$stem.txt" -e "$stem.scn")" -eq 2 ] || fail "expected both absolute paths"
tr '\n' ' ' <"$stem.txt" | grep -q '^queue "sms".*# Recorded by mockd.* C frozen' || fail "expected the full report in $stem.txt"
eval "$(printf '%s\n' "$output" | sed -n 's/^diagram: //p')" >/dev/null && [ -s report.html ] || fail "expected a diagram"

# The replay passes, so its title must say that the test did not.
output=$(scn run "$stem.scn" 2>&1) || fail "expected the scenario to replay"
expect 'fails_step\.scn  Replay of a FAILED test'

# A rerun replaces each file instead of writing to it, and leaves another process's temporary file alone.
echo mine >target
ln -sf "$PWD/target" "$stem.txt"
ln "$stem.scn" earlier.scn
echo mine >"$stem.scn.0.tmp"
umask 027
run fails_step
[ "$(cat target "$stem.scn.0.tmp" | xargs)" = 'mine mine' ] || fail "expected other files to be left alone"
[ "$(stat -c '%a %h' "$stem.txt" "$stem.scn" | xargs)" = '640 1 640 1' ] || fail "expected new files with the umask's mode"

rm "$stem.txt" "$stem.scn.0.tmp"
mkdir "$stem.txt"
run fails_step
expect 'cannot save.*got 10 outstanding'
expect_saved fails_step

rm -r mockd-failures
touch mockd-failures
run fails_step
expect 'leftover D-.*# Recorded by mockd.* C frozen.*cannot save.*got 10 outstanding'
rm mockd-failures

# The reason becomes a comment in the scenario, so a queue's name must not break its line.
for step in drain settle; do
    run runs_script SCRIPT="$(printf '%s\n' 'produce A queue="mail\n"' 'wait 1s' "$step within 1s")"
    expect 'in queue "mail\\n" (\(on A\)|is)'
    output=$(scn run mockd-failures/cmocka_cases.runs_script.scn 2>&1) || fail "expected the scenario to replay"
done
rm -r mockd-failures

# Each row that a loop has made must keep its own name and options. The last repeats the first.
run 'row*'
expect 'FAILED  \] row 1/9000000 .* OK \] row 3/9000000 .*FAILED  \] row 3/1 .*FAILED  \] row 1/9000000 '
expect_saved row_1_9000000.2 row_1_9000000 row_3_1

# ---- An assertion in a callback abandons the calls that are in progress, along with their memory ----

export ASAN_OPTIONS="${ASAN_OPTIONS:-}:detect_leaks=0"
check fails_in_handler FAILED saves 'queue "mail": 1 added.*mailer stopped.*spam'
check fails_in_timer FAILED - "no node received a request.*$in_cases"
check fails_in_done FAILED - "no node received a request.*$in_cases"
check fails_in_on_event FAILED - "$(at 'strstr(line, text)')"
check fails_in_last_event FAILED - "$(at 'strstr(line, text)')"

# A step that cannot run is invalid, so it has no expected value.
run runs_script_in_timer SCRIPT=settle
expect ': settle: cannot run a blocking step from an event callback \['
run runs_script_in_on_event SCRIPT="$(printf '# comment\nheal')"
expect ': line 2: heal: cannot run a step'
exit $status
