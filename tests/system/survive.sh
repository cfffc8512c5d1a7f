#!/bin/bash
# Tests `scn survive`. Its results must not depend on the number of processes or on which runs it skips, the scenarios
# that it generates must reproduce those results, and it must reject scenarios that it cannot test.
# usage: survive.sh SCN [--quick]
set -u

scn=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
failed=0

fail() {
    echo "failed: $1"
    failed=1
}

durations=()
survive() { "$scn" survive --output-dir "$dir/cases" "${durations[@]}" "$@"; }

# usage: expect STATUS PATTERN ARGUMENT...
expect() {
    local status=$1 pattern=$2
    shift 2
    survive "$@" >"$dir/output" 2>&1
    [ $? = "$status" ] || fail "scn survive $*: expected exit status $status"
    grep -qE -e "$pattern" "$dir/output" || { fail "scn survive $*: output does not match $pattern"; cat "$dir/output"; }
}

# Checks that docs/guarantees.md contains the result table that was just printed for replicate-2.scn.
check_documented() {
    sed -n '/^no fault/,/--max-faults/p' "$dir/output" | while IFS= read -r line; do
        grep -qxF -e "    $line" docs/guarantees.md || echo "$line"
    done >"$dir/missing"
    [ ! -s "$dir/missing" ] || { fail "docs/guarantees.md is missing these lines"; cat "$dir/missing"; }
}

expect 1 '^no fault .* 1 +0 +0 +0$' --only client-killed scenarios/guarantees/early-ack.scn
grep -q 'C.worker close' "$dir/cases/early-ack-lost-client-killed.scn" || fail "the premature acknowledgment was not detected"
expect 1 '^client-killed .* 4 +0 +0$' --only client-killed scenarios/guarantees/worker.scn
grep -q '[.]worker close' "$dir/cases/worker-duplicate-client-killed.scn" || fail "the library's worker was not killed while processing a job"
expect 1 '^crash-restart ' --only crash-restart scenarios/guarantees/library.scn
grep -q 'crash . for 2s' "$dir/cases/library-duplicate-crash-restart.scn" || fail "no restart was injected after half of RETRY or more"
expect 1 '^freeze .* [1-9][0-9]*$' --only freeze scenarios/guarantees/retry-0.scn # the freeze forces a link to reconnect (S-32)
expect 0 '^crash-restart .* 114 ' --only crash-restart --durations 1s,18s scenarios/guarantees/library.scn
expect 1 '^partition ' --only partition --durations 4s scenarios/guarantees/replicate-2.scn
grep -qE 'partition [ABC] \| [ABC] [ABC] for' "$dir"/cases/*-partition.scn || fail "no node was isolated from all the others"
expect 1 '^3 nodes, 21 .* 14 messages, 4 requests: 57 faults' --only crash-stop scenarios/guarantees/replicate-2.scn
check_documented
grep -q '^  refused$' "$dir/cases/replicate-2-duplicate-crash-stop.scn" || fail "the generated scenario omits the refused request"
echo '# my own' >"$dir/cases/replicate-2-duplicate-crash-stop.scn"
expect 1 'replicate-2-duplicate-crash-stop.scn: .*exists' --only crash-stop scenarios/guarantees/replicate-2.scn
grep -qx '# my own' "$dir/cases/replicate-2-duplicate-crash-stop.scn" || fail "a generated scenario overwrote the user's file"
rm "$dir/cases/replicate-2-duplicate-crash-stop.scn"
for _ in 1 2; do
    expect 1 '/early-ack-lost-client-killed.scn$' --only partition,freeze,client-killed --durations 1s,18s scenarios/guarantees/early-ack.scn
    grep -q '/early-ack-duplicate-freeze.scn$' "$dir/output" && grep -q '/early-ack-after-ack-partition.scn$' "$dir/output" ||
        fail "expected one scenario per bad outcome, replacing those from the previous run"
done
cat >"$dir/detour.scn" <<'EOF'
cluster 2
A> PING
  _
A> ADDJOB q b 0 REPLICATE 1 RETRY 2
  $job
B> QLEN other
  0
EOF
expect 1 '^crash-stop .* [1-9][0-9]*$' --only crash-stop "$dir/detour.scn"
grep -E 'PING|QLEN' "$dir/cases/detour-lost-crash-stop.scn" && fail "the generated scenario contains unnecessary steps"
expect 1 '^crash-stop .* [1-9][0-9]*$' --only crash-stop --allow duplicate,after-ack "$dir/detour.scn"
printf 'cluster 1\nA> ADDJOB q b 0\n  $job\n' >"$dir/short.scn"
expect 1 '^crash-stop and disconnect .* [1-9][0-9]*$' --max-faults 2 --only crash-stop,disconnect --allow after-ack --html "$dir/report.html" "$dir/short.scn"
counts=$(sed -n 's/^crash-stop and disconnect  *[0-9]*  *//p' "$dir/output" | sed 's/  */, /g')
grep -qF "stays down, and a client connection is reset\", \"counts\": [$counts]" "$dir/report.html" ||
    fail "the HTML table differs from the printed table"
grep -q '"A job is delivered after its ACKJOB", "isBad": false' "$dir/report.html" || fail "the HTML report marks an allowed outcome as bad"
[ "$(cd "$dir/cases" && echo short-*)" = "short-duplicate-disconnect.scn short-lost-crash-stop.scn" ] ||
    fail "expected one scenario per single fault and none for the redundant pair"
expect 1 '/late-fetch-duplicate.scn$' --only crash-stop scenarios/guarantees/late-fetch.scn
[ ! -e "$dir/cases/late-fetch-duplicate-crash-stop.scn" ] || fail "a scenario was generated for a fault that does not change the baseline outcome"
rm -f "$dir/cases/late-fetch-duplicate.scn"
expect 0 '^crash-stop ' --only crash-stop --allow duplicate,after-ack,lost scenarios/guarantees/late-fetch.scn
[ ! -e "$dir/cases/late-fetch-duplicate.scn" ] || fail "a scenario was generated for an allowed outcome"
# Each fault in a pair lasts either half of RETRY or long enough for both RETRY and the node timeout to elapse.
printf 'cluster 1\nA> ADDJOB q b 0 RETRY 2\n  $job\n' >"$dir/pairs.scn"
restarts() { survive --max-faults 2 --only crash-restart "$@" "$dir/pairs.scn" | grep '^crash-restart and crash-restart '; }
[ "$(restarts)" = "$(restarts --durations 1s,18s)" ] || fail "expected paired faults to last 1s and 18s"
expect 0 '^message-lost .* 14 +0 +14 ' --only message-lost scenarios/guarantees/leaving-node.scn
expect 1 '^message-lost .* 14 +0 +13 +1 ' --only leave,message-lost,disconnect,client-killed scenarios/guarantees/replicate-2.scn # no NEEDJOBS message is sent
check_documented
expect 1 ' 0 of [0-9]+ faults.* no pairs' --budget 1us --max-faults 2 scenarios/guarantees/replicate-1.scn
expect 2 'no fault was tested.* budget' --budget 1us scenarios/guarantees/replicate-2.scn
expect 2 'no fault was tested.* applies' --only partition "$dir/short.scn" # a single node cannot be partitioned
printf 'cluster 1\nA> PING\n' >"$dir/no-job.scn"
expect 2 'scn: .*ADDJOB' "$dir/no-job.scn"
printf 'cluster 1\nA> ADDJOB q b 0 REPLICATE 2\n  _\n' >"$dir/rejected.scn"
expect 2 'no job to follow' "$dir/rejected.scn"
printf 'cluster 1\nfrob\n' >"$dir/invalid.scn" # a parse error must not also be reported as a missing ADDJOB
expect 2 'frob' "$dir/invalid.scn"
! grep 'scn: .*ADDJOB' "$dir/output" || fail "a parse error was also reported as a missing ADDJOB"
printf 'cluster 1\nA> ADDJOB q b 0\n  nil\n' >"$dir/fails.scn"
expect 2 'baseline .* failed' "$dir/fails.scn"
printf 'cluster 1\nA> ADDJOB q b 0\n  $job\nA> DELJOB $job\n' >"$dir/deleted.scn"
expect 2 'baseline .* lost a job' "$dir/deleted.scn"
expect 2 'expected one .* 2$' a.scn b.scn
expect 2 'expected a scenario' --max-faults 2
expect 2 '--only: .*"fire"' --only fire a.scn
expect 2 '--durations: .*"1s,,2s"' --durations 1s,,2s a.scn
expect 2 '--durations: .*"1s,2x"' --durations 1s,2x a.scn
expect 2 '--durations: .*"0s"' --durations 0s a.scn
mkdir "$dir/here"
(cd "$dir/here" && "$scn" survive --only crash-stop "$OLDPWD/scenarios/guarantees/replicate-2.scn") >"$dir/output"
grep -q -e '--output-dir DIR' "$dir/output" || fail "scn survive does not suggest --output-dir"
[ -z "$(ls "$dir/here")" ] || fail "scn survive wrote files without --output-dir"
"$scn" survive --html "$dir/none.html" a.scn 2>&1 | grep -q -e '--output-dir DIR' || fail "--html without --output-dir was not rejected"
"$scn" run --quiet "$dir/cases" || fail "a generated scenario failed"
[ "${2-}" != --quick ] || exit $failed

# The default fault durations are covered above. The remaining tests use only two, because the full set takes minutes under sanitizers.
durations=(--durations 1s,18s)

pairs="--max-faults 2 --only crash-stop,message-lost,client-killed scenarios/guarantees/replicate-2.scn"
survive --jobs 1 $pairs >"$dir/one"
survive --jobs 2 $pairs | cmp - "$dir/one" || fail "results differ between --jobs 1 and --jobs 2"

expect 1 '^client-killed .* [1-9][0-9]*$' --only client-killed scenarios/guarantees/retry-0.scn # a RETRY 0 job is lost if its worker is killed
expect 1 '^crash-restart .* [1-9][0-9]*$' --only crash-restart scenarios/guarantees/replicate-1.scn
sed 's/^cluster 3/cluster 1 reply_timeout=1s/; s/nodes=.*/nodes=A/; s/=3/=1/' scenarios/guarantees/worker.scn >"$dir/timeout.scn"
expect 0 '^freeze ' --only freeze --allow duplicate "$dir/timeout.scn" # a job does not count as lost when its worker times out
expect 1 '^leave .* 1$' --only leave scenarios/guarantees/retry-0.scn # S-08
expect 1 'passed, 0 failed' --html "$dir/report.html" scenarios/guarantees/library.scn
grep -q 'delivered twice' "$dir/report.html" || fail "the report does not show the generated scenarios"
grep -q '"end": true, "table": {.*"not-added"' "$dir/report.html" || fail "the report does not contain the result table"
expect 0 '^message-lost ' --only message-lost --html "$dir/none.html" scenarios/guarantees/leaving-node.scn
[ -s "$dir/none.html" ] || fail "no report was written for a run without bad outcomes"
cat >"$dir/blocked.scn" <<'EOF'
cluster 1
client worker nodes=A
worker: getjob q
  blocked
A> ADDJOB q b 0 RETRY 2
  $job
worker<
  _
worker: ackjob $job
  1
EOF
expect 1 '^crash-restart and disconnect ' --max-faults 2 --only crash-restart,disconnect "$dir/blocked.scn" # some client calls never return
printf 'cluster 1\nA> ADDJOB q b 0\nA.worker> GETJOB FROM q\n  _\nA.worker close\n' >"$dir/closes.scn"
expect 1 '^crash-stop .* [1-9][0-9]*$' --only crash-stop "$dir/closes.scn" # the script may close a connection that was never opened
expect 1 '^client-killed ' --only client-killed scenarios/client/worker-sends-working-and-ackjob.scn # the fault makes some of the scenario's steps fail
expect 1 '^disconnect ' --only disconnect,client-killed scenarios/conformance/ack/pipelined-ackjobs-run-in-order.scn
expect 1 '^crash-stop ' --only crash-stop scenarios/client-faults/reply-value-supports-escapes-and-variables.scn
"$scn" run --quiet "$dir/cases" || fail "a generated scenario failed"

printf 'cluster 30\nA> ADDJOB q b 0 REPLICATE 2 RETRY 2\n  $job\nB> GETJOB FROM q\n  _\nB> ACKJOB $job\n  1\n' >"$dir/large.scn"
expect 1 '^partition ' --only partition "$dir/large.scn"
grep -qE 'partition [A-Z]+ \| A .* AD for' "$dir"/cases/large-*partition.scn || fail "no node was isolated from the other 29"
cat >"$dir/two.scn" <<'EOF'
cluster 2
A> ADDJOB q a 0 REPLICATE 2 RETRY 2
  $a
A> ADDJOB q b 0 REPLICATE 2 RETRY 2
  $b
A.worker> GETJOB COUNT 2 FROM q
  [[_, $a, _], [_, $b, _]]
A.worker> ACKJOB $a $b
  2
EOF
expect 0 '^disconnect ' --only disconnect --allow duplicate "$dir/two.scn"
grep -qE '^disconnect .* 1 +0 +0$' "$dir/output" || fail "a worker that received one of two jobs did not acknowledge it"
cat >"$dir/waits.scn" <<'EOF'
cluster 2
A> ADDJOB q b 0 REPLICATE 2 RETRY 5
  $job
B.worker> GETJOB FROM q
  _
freeze B for 3s
B.worker> ACKJOB $job
  later
expect B ACKJOB $job within 10s
B.worker close
EOF
expect 1 '^crash-stop .* 30 +3 +22 +5 +0 +0$' --only crash-stop "$dir/waits.scn" # the `expect` step waits until B is thawed
printf 'cluster 1\nrepeat 1100 as i\nA> ADDJOB "q${i}" b 0 DELAY 60\nend\n' >"$dir/many.scn"
expect 0 '^no fault +1 +0 +1 ' --only client-killed "$dir/many.scn"
exit $failed
