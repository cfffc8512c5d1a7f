#!/bin/bash
# scn survive: its results do not depend on the number of processes, nor on the runs that it leaves out; what it writes
# is what happens; and it says what it cannot try.
# usage: survive.sh SCN [--quick]
set -u

scn=$1
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
failed=0

fail() {
    echo "failed: $1"
    failed=1
}

durations=()
survive() { "$scn" survive --output-dir "$folder/cases" "${durations[@]}" "$@"; }

# expect STATUS PATTERN ARGUMENT...
expect() {
    local status=$1 pattern=$2
    shift 2
    survive "$@" >"$folder/said" 2>&1
    [ $? = "$status" ] || fail "the exit status of scn survive $*"
    grep -qE -e "$pattern" "$folder/said" || { fail "scn survive $* does not say: $pattern"; cat "$folder/said"; }
}

# docs/guarantees.md shows the same results of replicate-2.scn.
in_page() {
    sed -n '/^no fault/,/--max-faults/p' "$folder/said" | while IFS= read -r line; do
        grep -qxF -e "    $line" docs/guarantees.md || echo "$line"
    done >"$folder/others"
    [ ! -s "$folder/others" ] || { fail "docs/guarantees.md does not have these lines"; cat "$folder/others"; }
}

expect 1 '^no fault .* 1 +0 +0 +0$' --only client-killed scenarios/guarantees/early-ack.scn
grep -q 'C.worker close' "$folder/cases/early-ack-lost-client-killed.scn" || fail "the worker that acknowledges too early is not found"
expect 1 '^client-killed .* 4 +0 +0$' --only client-killed scenarios/guarantees/worker.scn
grep -q '[.]worker close' "$folder/cases/worker-duplicate-client-killed.scn" || fail "the worker of the library does not die during its work"
expect 1 '^crash-restart ' --only crash-restart scenarios/guarantees/library.scn
grep -q 'crash . for 2s' "$folder/cases/library-duplicate-crash-restart.scn" || fail "a restart after half of RETRY or later is not tried"
expect 1 '^freeze .* [1-9][0-9]*$' --only freeze scenarios/guarantees/retry-0.scn # S-32: a link is rebuilt
expect 0 '^crash-restart .* 114 ' --only crash-restart --durations 1s,18s scenarios/guarantees/library.scn
expect 1 '^partition ' --only partition --durations 4s scenarios/guarantees/replicate-2.scn
grep -qE 'partition [ABC] \| [ABC] [ABC] for' "$folder"/cases/*-partition.scn || fail "a node is not cut off from all others"
expect 1 '^3 nodes, 21 .* 14 messages, 4 requests: 57 faults' --only crash-stop scenarios/guarantees/replicate-2.scn
in_page
grep -q '^  refused$' "$folder/cases/replicate-2-duplicate-crash-stop.scn" || fail "a case lacks a request that could not be sent"
echo '# my own' >"$folder/cases/replicate-2-duplicate-crash-stop.scn"
expect 1 'replicate-2-duplicate-crash-stop.scn: .*exists' --only crash-stop scenarios/guarantees/replicate-2.scn
grep -qx '# my own' "$folder/cases/replicate-2-duplicate-crash-stop.scn" || fail "somebody's file was replaced by a case"
rm "$folder/cases/replicate-2-duplicate-crash-stop.scn"
for _ in 1 2; do
    expect 1 '/early-ack-lost-client-killed.scn$' --only partition,freeze,client-killed --durations 1s,18s scenarios/guarantees/early-ack.scn
    grep -q '/early-ack-duplicate-freeze.scn$' "$folder/said" && grep -q '/early-ack-after-ack-partition.scn$' "$folder/said" ||
        fail "each kind of bad result has a case, which replaces that of an earlier run"
done
cat >"$folder/detour.scn" <<'EOF'
cluster 2
A> PING
  _
A> ADDJOB q b 0 REPLICATE 1 RETRY 2
  $job
B> QLEN other
  0
EOF
expect 1 '^crash-stop .* [1-9][0-9]*$' --only crash-stop "$folder/detour.scn"
grep -E 'PING|QLEN' "$folder/cases/detour-lost-crash-stop.scn" && fail "a case has steps that it does not need"
expect 1 '^crash-stop .* [1-9][0-9]*$' --only crash-stop --allow duplicate,after-ack "$folder/detour.scn"
printf 'cluster 1\nA> ADDJOB q b 0\n  $job\n' >"$folder/short.scn"
expect 1 '^crash-stop and disconnect .* [1-9][0-9]*$' --max-faults 2 --only crash-stop,disconnect --allow after-ack --html "$folder/report.html" "$folder/short.scn"
counts=$(sed -n 's/^crash-stop and disconnect  *[0-9]*  *//p' "$folder/said" | sed 's/  */, /g')
grep -qF "stays down, and a client connection is reset\", \"counts\": [$counts]" "$folder/report.html" ||
    fail "the page has not the same table"
grep -q '"A job is delivered after its ACKJOB", "isBad": false' "$folder/report.html" || fail "the page calls a result bad that is accepted"
[ "$(cd "$folder/cases" && echo short-*)" = "short-duplicate-disconnect.scn short-lost-crash-stop.scn" ] ||
    fail "two faults get a case though one of them alone does the same, or a fault gets none"
expect 1 '/late-fetch-duplicate.scn$' --only crash-stop scenarios/guarantees/late-fetch.scn
[ ! -e "$folder/cases/late-fetch-duplicate-crash-stop.scn" ] || fail "a fault gets a case for what happens without it too"
rm -f "$folder/cases/late-fetch-duplicate.scn"
expect 0 '^crash-stop ' --only crash-stop --allow duplicate,after-ack,lost scenarios/guarantees/late-fetch.scn
[ ! -e "$folder/cases/late-fetch-duplicate.scn" ] || fail "a result that is accepted gets a case"
# Of pairs, faults last for half of RETRY, or until RETRY and the node timeout are over.
printf 'cluster 1\nA> ADDJOB q b 0 RETRY 2\n  $job\n' >"$folder/pairs.scn"
restarts() { survive --max-faults 2 --only crash-restart "$@" "$folder/pairs.scn" | grep '^crash-restart and crash-restart '; }
[ "$(restarts)" = "$(restarts --durations 1s,18s)" ] || fail "faults of pairs do not last for 1s and for 18s"
expect 0 '^message-lost .* 14 +0 +14 ' --only message-lost scenarios/guarantees/leaving-node.scn
expect 1 '^message-lost .* 14 +0 +13 +1 ' --only leave,message-lost,disconnect,client-killed scenarios/guarantees/replicate-2.scn # without a NEEDJOBS
in_page
expect 1 ' 0 of [0-9]+ faults.* no pairs' --budget 1us --max-faults 2 scenarios/guarantees/replicate-1.scn
printf 'cluster 1\nA> PING\n' >"$folder/no-job.scn"
expect 2 'scn: .*ADDJOB' "$folder/no-job.scn"
printf 'cluster 1\nfrob\n' >"$folder/unread.scn" # then nobody knows whether a step adds a job
expect 2 'frob' "$folder/unread.scn"
! grep 'scn: .*ADDJOB' "$folder/said" || fail "a scenario that cannot be read has two errors"
printf 'cluster 1\nA> ADDJOB q b 0\n  nil\n' >"$folder/fails.scn"
expect 2 'fails without a fault' "$folder/fails.scn"
printf 'cluster 1\nA> ADDJOB q b 0\n  $job\nA> DELJOB $job\n' >"$folder/deleted.scn"
expect 2 'lost without a fault' "$folder/deleted.scn"
expect 2 'expected one .* 2$' a.scn b.scn
expect 2 'expected a scenario' --max-faults 2
expect 2 '--only: .*"fire"' --only fire a.scn
expect 2 '--durations: .*"1s,,2s"' --durations 1s,,2s a.scn
expect 2 '--durations: .*"0s"' --durations 0s a.scn
mkdir "$folder/here"
(cd "$folder/here" && "$scn" survive --only crash-stop "$OLDPWD/scenarios/guarantees/replicate-2.scn") >"$folder/said"
grep -q -e '--output-dir DIR' "$folder/said" || fail "scn survive does not say how to get a case"
[ -z "$(ls "$folder/here")" ] || fail "scn survive writes files though nobody has named a folder"
"$scn" survive --html "$folder/none.html" a.scn 2>&1 | grep -q -e '--output-dir DIR' || fail "--html without --output-dir draws nothing"
"$scn" run --quiet "$folder/cases" || fail "a case that was written does not pass"
[ "${2-}" != --quick ] || exit $failed

# The ends of faults were tried above. Trying all of them takes minutes with sanitizers.
durations=(--durations 1s,18s)

pairs="--max-faults 2 --only crash-stop,message-lost,client-killed scenarios/guarantees/replicate-2.scn"
survive --jobs 1 $pairs >"$folder/one"
survive --jobs 2 $pairs | cmp - "$folder/one" || fail "two processes find something else than one"

expect 1 '^client-killed .* [1-9][0-9]*$' --only client-killed scenarios/guarantees/retry-0.scn # a job is not done if its worker dies
expect 1 '^crash-restart .* [1-9][0-9]*$' --only crash-restart scenarios/guarantees/replicate-1.scn
sed 's/^cluster 3/cluster 1 reply_timeout=1s/; s/nodes=.*/nodes=A/; s/=3/=1/' scenarios/guarantees/worker.scn >"$folder/given-up.scn"
expect 0 '^freeze ' --only freeze --allow duplicate "$folder/given-up.scn" # a job is not lost if its worker waits too long for a reply
expect 1 '^leave .* 1$' --only leave scenarios/guarantees/retry-0.scn # S-08
expect 1 'passed, 0 failed' --html "$folder/report.html" scenarios/guarantees/library.scn
grep -q 'delivered twice' "$folder/report.html" || fail "the report does not draw the cases"
grep -q '"end": true, "table": {.*"not-added"' "$folder/report.html" || fail "the report lacks the table"
expect 0 '^message-lost ' --only message-lost --html "$folder/none.html" scenarios/guarantees/leaving-node.scn
[ -s "$folder/none.html" ] || fail "there is no report if there is no bad result"
cat >"$folder/blocked.scn" <<'EOF'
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
expect 1 '^crash-restart and disconnect ' --max-faults 2 --only crash-restart,disconnect "$folder/blocked.scn" # some calls never end
printf 'cluster 1\nA> ADDJOB q b 0\nA.worker> GETJOB FROM q\n  _\nA.worker close\n' >"$folder/closes.scn"
expect 1 '^crash-stop .* [1-9][0-9]*$' --only crash-stop "$folder/closes.scn" # the connection may not be open
expect 1 '^client-killed ' --only client-killed scenarios/client/worker-sends-working-and-ackjob.scn # some steps of the file fail then
expect 1 '^disconnect ' --only disconnect,client-killed scenarios/conformance/ack/pipelined-ackjobs-run-in-order.scn
expect 1 '^crash-stop ' --only crash-stop scenarios/client-faults/reply-value-syntax.scn
"$scn" run --quiet "$folder/cases" || fail "a case that was written does not pass"

printf 'cluster 30\nA> ADDJOB q b 0 REPLICATE 2 RETRY 2\n  $job\nB> GETJOB FROM q\n  _\nB> ACKJOB $job\n  1\n' >"$folder/large.scn"
expect 1 '^partition ' --only partition "$folder/large.scn"
grep -qE 'partition [A-Z]+ \| A .* AD for' "$folder"/cases/large-*partition.scn || fail "a node of thirty is not cut off from all others"
cat >"$folder/two.scn" <<'EOF'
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
expect 0 '^disconnect ' --only disconnect --allow duplicate "$folder/two.scn"
grep -qE '^disconnect .* 1 +0 +0$' "$folder/said" || fail "a worker that was given one job of two does not acknowledge it"
cat >"$folder/waits.scn" <<'EOF'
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
expect 1 '^crash-stop .* 30 +3 +22 +5 +0 +0$' --only crash-stop "$folder/waits.scn" # `expect` waits until B is thawed
printf 'cluster 1\nrepeat 1100 as i\nA> ADDJOB "q${i}" b 0 DELAY 60\nend\n' >"$folder/many.scn"
expect 0 '^no fault +1 +0 +1 ' --only client-killed "$folder/many.scn"
exit $failed
