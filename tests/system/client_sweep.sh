#!/bin/sh
# `scn sweep` finds the mistakes of a client, and says so if it cannot sweep a command.
# usage: client_sweep.sh SCN PYTHON EXAMPLES [--quick]
set -eu
scn=$1
worker=$3/worker
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
cp tests/system/shop.py "$folder" # $shop is split into words, and the path of this tree may have a blank
shop="$2 $folder/shop.py {nodes}"

# expect CODE PATTERN ARGUMENT ...: scn sweep must end with this code and print the pattern.
expect() {
    code=$1
    pattern=$2
    shift 2
    result=0
    "$scn" sweep "$@" >"$folder/said" 2>&1 || result=$?
    if [ "$result" != "$code" ] || ! grep -q -e "$pattern" "$folder/said"; then
        echo "scn sweep $*"
        echo "ended with $result, expected $code and '$pattern':"
        cat "$folder/said"
        exit 1
    fi
}

# has FILE PATTERN: a file that scn has written must have such a line.
has() {
    grep -q -e "$2" "$folder/$1" && return
    echo "expected '$2' in $1:"
    cat "$folder/$1"
    exit 1
}

# A good client passes. Each mistake is found, and failures that look alike are one.
# What --quick has not tried stays known.
echo "closed at ACKJOB" >"$folder/known"
expect 0 "^\([1-9][0-9]*\) runs in .* \1 passed, 0 failed" --quick --allow-file "$folder/known" --update -- $shop
has known "^closed at ACKJOB$"
expect 1 "^✗ added twice in 6 runs: jobs added to queue orders: 4 instead of 3; the same ADDJOB was resent$" \
    --only ADDJOB,reply-lost,reply-truncated -- $shop resend
expect 1 "^✗ added twice in 6 runs" --only ADDJOB,reply-lost,reply-truncated -- $shop hurry
has said "^    reply-truncated at ADDJOB 1, 2, 3$"
expect 1 "^        not handled: tea$" --only ADDJOB,leaving -- $shop ignore

# The page has the same results, and JUnit's message says where.
expect 1 'message="jobs added to queue orders: .* resent; see .*/report.html#reply-lost-at-ADDJOB-1"' --quick --only ADDJOB,reply-lost \
    --format junit --html "$folder/report.html" -- sh -c "seq 2000; $shop resend; code=\$?; echo the end; exit \$code"
has report.html '"address": "#reply-lost-at-ADDJOB-1"'
has report.html '"printed": "[^"]*u000athe end'
! grep -o '"printed": "1.u000a2.u000a3' "$folder/report.html" || exit 1 # of a long output it has the end
has report.html '"sent": 3, "hit": 0, "name": "ACKJOB"'
"$2" -c "import json, sys; json.loads(open(sys.argv[1]).read().rsplit('run-data\">', 1)[1].split('</script>')[0])" "$folder/report.html"
[ "$(grep -c '"sent": .*"name": "ADDJOB"' "$folder/report.html")" = 1 ] || { echo "the page does not list each command once"; exit 1; }

# A terminal shows how far the sweep is.
"$2" -c "import pty, sys; pty.spawn(sys.argv[1:])" "$scn" sweep --jobs 1 --only ADDJOB,reply-lost -- $shop resend </dev/null >"$folder/said"
has said "1 of 3 runs, 1 failed, [1-9][0-9]* s left"
has said "2 of 3 runs, 2 failed, [1-9][0-9]* s left"

# What the test is told. It may print lines of 160 characters, as shorter ones would lose an error, or of those that the user wants.
unset COLUMNS
expect 2 "^  127.0.0.1:\([0-9]*\),127.0.0.1:\([0-9]*\) \1 \2 \(127.0.0.1:[0-9]*\) \3 2 seed=7 160$" --cluster "2 seed=7" -- \
    sh -c 'echo "$DISQUE_NODES $* $DISQUE_CONTROL $DISQUE_CLUSTER $COLUMNS"; exit 1' sh "{port}" "{port2}" "{control}"
expect 1 "^closed at ADDJOB 1$" --fault "fault any on ADDJOB : close" -- sh -c "$shop; [ -z \"\$SCN_FAULT\" ] || { echo \"\$SCN_FAULT\"; exit 1; }"
(export COLUMNS=70 && expect 2 "^  70$" -- sh -c 'echo "$COLUMNS"; exit 1')

# Every `fault` step must trigger unless it is optional. The test sends one PING, so only one fault can.
ping="exec 3<>/dev/tcp/127.0.0.1/{port}; printf 'PING\r\n' >&3; read -r _ <&3"
expect 1 "^never triggered: fault any on PING : close$" --fault "fault any on PING : close" --fault "fault any on QLEN : reset" \
    --fault "fault any : delay 1ms" --fault "fault any : delay 1ms" -- bash -c "$ping"
[ "$(grep -c "^never triggered" "$folder/said")" = 3 ] || { cat "$folder/said"; exit 1; }
expect 0 "^passed$" --fault 'fault any on QLEN optional : close' --fault 'fault any on QLEN 50% : close' \
    --fault 'fault busy = any  on ping : error "-ERR wait then retry" for 1h then crash B' -- bash -c "$ping"

# Without a mockd beside scn, that in the PATH will do.
cp "$scn" "$folder/scn"
(PATH=${scn%/*}:$PATH && scn=$folder/scn && expect 2 "true sent no commands" -- true)
printf '#!/bin/sh\n' >"$folder/mockd"
chmod +x "$folder/mockd"
(scn=$folder/scn && expect 2 "mockd failed to start" -- true)
expect 2 "unknown option: --frob" --frob -- $shop
expect 2 "expected a command" --quick
expect 2 "cannot read $folder/none" --allow-file "$folder/none" -- $shop
[ "${4-}" != --quick ] || exit 0

expect 1 "^    reply-lost at ACKJOB 1, 2, 3$" --only ACKJOB,reply-lost -- $shop early
expect 1 "^✗ lost in 3 runs: jobs added to queue orders: 2 instead of 3$" --only ADDJOB,closed -- $shop forget
expect 1 '^        job "tea" was left over: .*queued on A.* A.4 .*(fault any on GETJOB : close). Also affected: "cups", "spoons"$' --quick --only GETJOB,closed -- $shop leave

# Clients of Redis may send commands that Disque does not know. No fault can name these.
expect 0 " passed, 0 failed" --only refused,closed,hang --timeout 2s -- "$2" -c "if True:
    import socket
    for _ in range(2):
        try:
            stream = socket.create_connection(('127.0.0.1', {port}), timeout=1)
            for command in b'SELECT 0', b'PING', b'SELECT 1':
                stream.sendall(command + b'\r\n')
                stream.recv(99)
        except OSError:
            pass"

# The report suggests a lower REPLICATE value.
expect 1 "^        A.1: ADDJOB needs 2 replicas, .*: lower REPLICATE to 1$" --quick --only ADDJOB,partition -- "$2" -c "if True:
    import socket, sys
    host, port = '{nodes}'.split(',')[0].split(':')
    node = socket.create_connection((host, port))
    node.sendall(b'ADDJOB q b 1000 REPLICATE 2\r\n')
    sys.exit(b'NOREPL' in node.recv(99))"

# The command has the open files that scn was given.
expect 0 " 0 failed$" --quick --only GETJOB,closed -- sh -c "cat <&9 && exec $shop" 9</dev/null

# The worker of the C library passes.
expect 0 " 0 failed$" --quick --only connect,GETJOB -- tests/system/worker.sh "$worker"

# A worker need not know SIGTERM.
cat >"$folder/worker" <<'END'
#!/bin/bash
exec 3<>"/dev/tcp/${1%%:*}/$(echo "$1" | sed 's/,.*//; s/.*://')"
while printf 'GETJOB FROM %s\r\n' "$2" >&3; do
    for _ in 1 2 3 4 5; do read -r _ <&3; done
    read -r id <&3
    read -r _ <&3
    read -r body <&3
    echo "$id $body" | tr -d '\r'
    printf 'ACKJOB %s\r\n' "${id%$'\r'}" >&3
    read -r _ <&3
done
END
chmod +x "$folder/worker"
expect 0 " 0 failed" --quick --only GETJOB,partition -- tests/system/worker.sh "$folder/worker"

# This one stops for ever when its connection hangs while it works.
expect 1 "^hang  *1 hung  *1 same hang$" --quick --only GETJOB,ACKJOB,hang --timeout 1500ms -- \
    tests/system/worker.sh "$folder/worker"

# An example shows what was said, and the command that repeats it shows everything.
expect 1 "^        # Hit by fault any on ADDJOB : execute-then reset$" --only ADDJOB,reply-lost -- $shop resend
expect 1 "^        \.\.\. [0-9]* more lines$" --quick --only ADDJOB,reply-lost -- $shop resend
(cd "$folder" && expect 1 "^added twice: jobs added" --fault "fault any on ADDJOB after 2 : execute-then reset" \
    --save "my shop.scn" -- $shop resend)
has "my shop.scn" "^# Hit by fault any on ADDJOB after 2 "

# A test with a fixture uses the cluster that has the fault.
expect 1 "^✗ added twice in 3 runs" --only ADDJOB,reply-lost -- \
    bash -c ". fixtures/shell/mockd.sh; disque new 3; $2 tests/system/shop.py \$DISQUE_NODES resend"

# The test knows the fault.
expect 0 " 0 failed" --only ACKJOB,reply-lost -- \
    sh -c "case \$SCN_FAULT in 'reply-lost at ACKJOB '[123]) exec $shop; esac; $shop early" sh

# What is allowed or known does not fail. Another fault or another result does, wherever it was.
expect 0 "6 known failure" --only ADDJOB,reply-lost,reply-truncated --allow added-twice -- $shop resend
expect 1 "twice" --only ADDJOB,reply-lost --allow 'failed,added-twice at ACKJOB' -- $shop resend
expect 1 "lost" --only ADDJOB,closed --allow 'closed at ADDJOB' -- $shop forget
expect 0 "3 known failure" --only ADDJOB,closed --allow 'lost closed' -- $shop forget
echo "# why" >"$folder/known"
# A line that is added during the sweep stays.
expect 0 "3 known" --only ACKJOB,reply-lost --allow-file "$folder/known" --update -- \
    sh -c "grep -q mine '$folder/known' || echo '# mine' >>'$folder/known'; $shop early"
expect 0 "3 known" --only ADDJOB,leaving --allow-file "$folder/known" --update -- $shop ignore
printf '# why\n# mine\nfailed reply-lost at ACKJOB\nfailed leaving at ADDJOB\n' | cmp - "$folder/known"
expect 1 '"reply-truncated at ACKJOB".*<failure' --only ACKJOB,reply-lost,reply-truncated --allow-file "$folder/known" \
    --summary "$folder/summary" --format junit -- $shop early
has summary "^### scn sweep: 3 failures$"
echo "failed at all places" >>"$folder/known"
expect 2 "known:5: expected .*RESULT.* got 'failed at all places'" --allow-file "$folder/known" -- $shop
expect 2 "--allow:2: expected .*RESULT.* got 'thrice'" --allow added-twice,thrice -- $shop

# A client that chooses nodes at random meets a refused connection too. This one does not expect it.
expect 1 "^all-refused  *1 failed" --only all-refused -- \
    "$2" -c "if True:
        import random, socket
        stream = socket.create_connection(('127.0.0.1', random.choice([{port}, {port2}, {port3}])))
        stream.sendall(b'PING\r\n')
        stream.recv(99)"

# The third run does not send the command at which the fault is.
expect 0 "^missed: .*never triggered" --only PING,closed -- \
    bash -c "echo >>$folder/runs; [ \$(wc -l <$folder/runs) -gt 2 ] || { $ping; }"

# No reply can be lost before there is one.
expect 0 "^reply-lost  *1 missed$" --quick --only GETJOB,reply-lost -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; printf 'GETJOB FROM orders\r\n' >&3"

# A test that waits for ever is not run again for the same missing reply, and the report does not call that ok.
# Before a run counts as hung, time passes in its cluster, even if the test always takes most of the timeout.
expect 1 "^hang  *1 hung  *1 skipped$" --only PING,connect,hang,reply-late --timeout 1500ms -- \
    bash -c "sleep .8; $ping"
has said "^    hang at PING 1$"
has said "^          no reply$"
has said "^        wait .* of cluster time$"

# A test that gets no time on a busy processor is slow, not hung.
timeout 10 taskset -c 0 sh -c 'while :; do :; done' &
expect 0 "^1 run in .* 1 passed" --quick --only ADDJOB,closed --timeout 1s -- \
    sh -c "[ -n \"\$SCN_FAULT\" ] || exec $shop; exec taskset -c 0 chrt --idle 0 $shop" sh
kill "$!" 2>/dev/null || true

# How a connection broke makes no difference.
expect 1 "^✗ failed in 2 runs, for example: closed$" --only PING,closed,reply-lost -- \
    "$2" -c "if True:
        import socket, sys
        stream = socket.create_connection(('127.0.0.1', {port}))
        stream.sendall(b'PING\r\n')
        stream.recv(99) or sys.exit('closed')"

# Greetings are nothing new, however many a client sends.
expect 1 "^✗ hung in 1 run" --only PING,closed --timeout 1500ms -- \
    bash -c "$ping || while exec 3<>/dev/tcp/127.0.0.1/{port}; do echo HELLO >&3; read -r _ <&3; done"

# What cannot be swept.
expect 2 "cannot run ./nothing: No such file" -- ./nothing
expect 2 "true sent no commands to the Disque cluster" -- true
expect 2 "sh failed with no fault injected: exit status 3" -- sh -c "echo oh; exit 3"
expect 2 "bash failed with no fault injected: exit status 3$" -- bash -c ". fixtures/shell/mockd.sh
    disque fault any on PING : execute-then close; disque command A PING; disque command A PING; exit 3"
expect 2 "sh sent no commands to the Disque cluster; .* DISQUE_NODES, set to 127.0.0.1:" -- sh -c "echo oh; exit 3"
expect 2 "sleep failed with no fault injected: still running after .*must exit on its own" --timeout 100ms -- sleep 1000
expect 2 "--only: .*'FROB'.* reply-lost .*: ADDJOB GETJOB ACKJOB$" --only ADDJOB,FROB -- $shop
expect 2 "no faults match --only ACKJOB,leaving" --only ACKJOB,leaving -- $shop

# Nothing stays behind: a process that the command has left, or anything at all if scn is killed. `cat` ends
# when nobody has the pipe open any more.
mkfifo "$folder/pipe"
cat "$folder/pipe" &
expect 0 " 0 failed" --quick --only hang -- sh -c "sleep 1000 >$folder/pipe & exec $shop"
wait "$!"
# A terminal that closes sends SIGHUP to all its processes.
for signal in KILL HUP; do
    setsid "$scn" sweep -- sh -c "exec >$folder/pipe; echo; sleep 1000 & wait" &
    exec 3<"$folder/pipe"
    read -r _ <&3
    if [ "$signal" = KILL ]; then kill -KILL "$!"; else kill -HUP "-$!"; fi
    timeout 20 cat <&3 || { echo "the command still runs after SIG$signal"; exit 1; }
done
