#!/bin/sh
# Tests that `scn sweep --spawn` finds bugs in Redis clients and cleans up after itself.
# usage: real_sweep.sh SCN PYTHON [--quick]
set -eu
scn=$1
python=$2
shop="$2 tests/system/redis_shop.py {port}"
command -v redis-server >/dev/null || { echo "skipped: redis-server is not installed"; exit 77; }
dir=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$dir"' EXIT
spawn="pwd >>$dir/server_dirs; redis-server --port {port} --bind 127.0.0.1 --save ''"

# expect STATUS PATTERN ARG...: runs a sweep and checks that it exits with STATUS and prints a line matching PATTERN.
expect() {
    expected_status=$1
    pattern=$2
    shift 2
    status=0
    "$scn" sweep --spawn "$spawn" "$@" >"$dir/output" 2>&1 || status=$?
    if [ "$status" != "$expected_status" ] || ! grep -q -e "$pattern" "$dir/output"; then
        echo "scn sweep --spawn '$spawn' $*"
        echo "exited with $status; expected status $expected_status and output matching '$pattern':"
        cat "$dir/output"
        exit 1
    fi
}

# Ends the test after checking that the working directory of every server was removed.
check_cleanup_and_exit() {
    while read -r server_dir; do
        [ ! -e "$server_dir" ] || { echo "$server_dir was not removed"; exit 1; }
    done <"$dir/server_dirs"
    exit 0
}

# A buggy client fails and a correct one passes. Reports identify a Lua script by its first line, for both EVAL and EVALSHA.
expect 1 "^✗ failed in 1 run: expected 3 orders, found 4; the same RPUSH was resent$" --quick --only RPUSH,reply-lost -- $shop resend

# The failure report ends with a regression test that reproduces the failure.
sed -n "/^    import os/,/assert fault/s/^    //p" "$dir/output" >"$dir/test_regression.py"
if "$python" -c "import pytest" 2>"$dir/log"; then
    SCN=$scn PYTHONPATH=fixtures/pytest "$python" -m pytest -p no:cacheprovider -p pytest_mockd "$dir/test_regression.py" >"$dir/log" || true
    grep -q "^expected 3 orders, found 4$" "$dir/log" || { cat "$dir/output" "$dir/log"; exit 1; }
    # The regression test must not start a nested sweep when the swept command (such as `pytest tests`) includes it.
    SCN_FAULT= SCN=$scn PYTHONPATH=fixtures/pytest "$python" -m pytest -p no:cacheprovider -p pytest_mockd "$dir/test_regression.py"

    # This suite uses the fixture itself. Its regression test passes once the bug is fixed, or requests a new sweep if the fix
    # replaces the target command.
    cat >"$dir/test_suite.py" <<'END'
import contextlib, os
def test_push(redis_server):
    with contextlib.suppress(*[ConnectionError] if "FIX" in os.environ else []):
        redis_server.command("A", os.environ.get("FIX", "RPUSH"), "orders", "tea")
END
    export SCN="$scn" PYTHONPATH=fixtures/pytest PYTEST_ADDOPTS="-p no:cacheprovider -p pytest_mockd --tb=line"
    expect 1 "def test_reply_lost_at_rpush_1" --only RPUSH,reply-lost -- "$python" -m pytest "$dir/test_suite.py"
    sed -n "/^    import os/,/assert fault/s/^    //p" "$dir/output" >"$dir/test_regression.py"
    FIX=RPUSH "$python" -m pytest "$dir/test_regression.py"
    ! FIX=LPUSH "$python" -m pytest "$dir/test_regression.py" >"$dir/log" || exit 1
    grep -q "AssertionError: .*rerun the sweep" "$dir/log" || { cat "$dir/log"; exit 1; }
fi
expect 0 "^reply-lost  *ok$" --quick --only adds-an-order,reply-lost -- $shop

# Killing a worker must not lose its job. If no other worker could have recovered the job, the result is "not restarted".
worker="$2 tests/system/redis_worker.py {port}"
expect 1 "^✗ failed in 1 run: job was lost$" --quick --only BLPOP,worker-killed -- $worker
expect 0 "^worker-killed  *ok$" --quick --only BLMOVE,worker-killed -- $worker safe
expect 0 "^worker-killed  *1 not restarted$" --quick --only BLPOP,worker-killed -- $worker unsupervised
! grep "Not covered" "$dir/output" || exit 1 # the test process cannot be killed, so its commands are not injection points
expect 1 "^✗ failed in 1 run: job was lost$" --quick --only BLPOP,worker-killed -- $worker standby
# A run in which no replacement worker appears is retried, because the worker may start late on a busy machine.
expect 1 "^worker-killed  *1 failed$" --quick --only BLPOP,worker-killed -- \
    sh -c "[ -z \"\$SCN_FAULT\" ] || [ -e $dir/late ] || { touch $dir/late; exec $worker unsupervised; }; exec $worker"

# For each fault, check the reply to INCR, the reply to the next request, and how many of the keys `a` and `b` exist afterward.
# Key `a` is written before the fault and is never lost. The server must eventually accept writes again.
faults=hang,closed,reply-lost,reply-truncated,reply-late,restart,read-only,oom,write-lost
expect 0 " 9 passed, 0 failed$" --quick --only INCR,$faults -- "$python" -c "import os, socket, sys, time
def call(request, stream=None):
    try:
        stream = stream or socket.create_connection(('127.0.0.1', {port}), timeout=3)
        stream.sendall(request + b'\r\n')
        return stream.recv(99).split(b'\r\n')[0].split(b' ')[0].decode()
    except socket.timeout:
        return 'timeout'
    except ConnectionError:
        return ''
def call_with_retry(request):
    while (reply := call(request)) in ('', '-OOM'):
        time.sleep(0.01)
    return reply
first = socket.create_connection(('127.0.0.1', {port}), timeout=3)
replies = [call(b'SET a 1', first), call(b'INCR b', first), call(b'SET c 1', first), call_with_retry(b'EXISTS a b'), call_with_retry(b'SET c 1')]
expected = {'': (':1', '+OK', ':2'), 'hang': ('timeout', 'timeout', ':1'), 'closed': ('', '', ':1'), 'reply-lost': ('', '', ':2'),
            'reply-truncated': (':1\r', '', ':2'), 'reply-late': ('timeout', ':1', ':2'), 'restart': ('', '', ':2'),
            'read-only': ('-READONLY', '-READONLY', ':1'), 'oom': ('-OOM', '-OOM', ':1'), 'write-lost': (':1', '', ':1')}
if replies != ['+OK', *expected[os.environ['SCN_FAULT'].split(' ')[0]], '+OK']:
    sys.exit(str(replies))"

# After the target command, new connections are refused for a while, but existing connections keep working.
expect 0 "^passed$" --fault "fault any on SET : refuse A for 1300ms" -- "$python" -c "import os, socket, sys, time
first = socket.create_connection(('127.0.0.1', {port}), timeout=3)
first.sendall(b'SET a 1\r\n')
received, second, refusals = first.recv(99), None, 0
while second is None:
    try:
        second = socket.create_connection(('127.0.0.1', {port}), timeout=3)
    except ConnectionRefusedError:
        refusals += 1
        time.sleep(0.01)
for stream in first, second:
    stream.sendall(b'GET a\r\n')
    received += stream.recv(99)
sys.exit(received != b'+OK\r\n' + 2 * b'\$1\r\n1\r\n' or (refusals > 0) != bool(os.environ['SCN_FAULT']))"

# The run fails if a fault never triggers, whether a later fault shadows it or its command is misspelled.
ping="exec 3<>/dev/tcp/127.0.0.1/{port}; echo PING >&3; read -r _ <&3"
expect 1 "^never triggered: fault any on PING : close$" --fault "fault any on PING : close" --fault "fault any always : delay 1ms" -- \
    bash -c "$ping"
expect 1 "^never triggered: fault any on PNIG : close$" --fault "fault any on PNIG : close" -- bash -c "$ping"

# The sweep rejects a server that requires a password or may hold existing data, which SAVE would overwrite.
default_spawn=$spawn
mkdir "$dir/data"
spawn="redis-server --port {port} --bind 127.0.0.1 --dir $dir/data"
expect 2 "working directory, not in $dir/data$" -- $shop
spawn="redis-server --port {port} --bind 127.0.0.1 --rename-command CONFIG '' --appendonly yes --dir $dir/data"
printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n' >"$dir/data/appendonly.aof"
expect 2 "empty.* 1$" -- $shop
spawn="redis-server --port {port} --bind 127.0.0.1 --requirepass secret"
expect 2 "password.*NOAUTH" -- $shop
spawn=$default_spawn

# An interrupted sweep still prints its results. The test sends SIGTERM to scn during the first run with a fault.
status=0
"$scn" sweep --jobs 1 --only GET,closed --spawn "$spawn" -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo GET a >&3; read -r _ <&3
[ -z \"\$SCN_FAULT\" ] || { kill \$(cat $dir/pid); sleep 99; }" >"$dir/output" 2>&1 &
echo $! >"$dir/pid"
wait $! || status=$?
[ $status = 143 ] && grep -q "^0 runs in .* 1 cancelled$" "$dir/output" || { echo "exited with $status"; cat "$dir/output"; exit 1; }
! grep "^The sweep was stopped before all failures" "$dir/output" || exit 1 # this sweep found no failures
[ "${3-}" != --quick ] || check_cleanup_and_exit

# --quick injects the fault at only one occurrence of a command, selected by --occurrence. The report lists what was not covered.
expect 1 "^Covered 1 of 2 injection points. Not covered: RPUSH 2 after RPUSH; try --quick --occurrence 2$" --quick --only RPUSH,reply-lost -- \
    $shop resend
expect 1 "^    reply-lost at RPUSH 3$" --quick --occurrence 3 --only RPUSH,reply-lost -- $shop resend

# A client that retries passes, except when a failover loses an acknowledged write. A client without a timeout hangs.
expect 1 " 17 passed, 2 failed$" --only connect,adds-an-order,refused,$faults -- $shop
expect 1 "^hang  *1 hung$" --quick --only SCARD,hang --timeout 2s -- $shop no-timeout

# Passwords are redacted because users share reports with other people.
expect 1 "> AUTH password1 password2$" --quick --only AUTH,closed --html "$dir/report.html" -- "$2" -c "if True:
    import socket, sys
    stream = socket.create_connection(('127.0.0.1', {port}))
    stream.sendall(b'AUTH default ' + b'tes'.hex().encode() + b'\r\n')
    sys.exit(stream.recv(99) == b'')"
! grep 746573 "$dir/output" "$dir/report.html" || exit 1
grep -q "AUTH password1 password2" "$dir/report.html"

# The transcript omits CLIENT SETINFO, which client libraries send to identify themselves.
expect 1 "A.1> SET a 1" --quick --only SET,closed -- "$2" -c "if True:
    import socket, sys
    for command in b'SET a 1', b'client setinfo LIB-NAME shop', b'PING':
        stream = socket.create_connection(('127.0.0.1', {port}), timeout=1)
        stream.sendall(command + b'\r\n')
        if command.startswith(b'SET'):
            is_closed = not stream.recv(99)
        else:
            stream.recv(99)
    sys.exit(is_closed)"
! grep -i '> client setinfo' "$dir/output" || exit 1

# Commands that are pipelined after the target command are never executed.
expect 0 " 5 passed, 0 failed$" --quick --only INCR,hang,closed,reply-lost,reply-truncated,restart -- "$2" -c "if True:
    import os, redis, socket, sys
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=1)
    stream.sendall(b'INCR a\r\nINCR b\r\nPING\r\n')
    try:
        while b'PONG' not in (stream.recv(99) or b'PONG'):
            pass
    except OSError:
        pass
    counts = None
    while counts is None:
        try:
            counts = redis.Redis(port={port}).mget('a', 'b')
        except redis.ConnectionError:
            pass
    fault = os.environ['SCN_FAULT'].split(' ')[0]
    expected = {'': [b'1', b'1'], 'hang': [None, None], 'closed': [None, None]}
    sys.exit(counts != expected.get(fault, [b'1', None]))"

# expect_result RESULT FILTER CODE: sweeps Python CODE with --only FILTER. In CODE, call(requests, count) returns `count` reply lines.
expect_result() {
    expected_status=0
    [ "${1#* }" != failed ] || expected_status=1
    expect $expected_status "^${2#*,}  *$1" --quick --only "$2" -- "$python" -c "import os, socket, sys
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
def call(requests, count):
    stream.sendall(requests.replace(b';', b'\r\n') + b'\r\n')
    return [lines.readline() for _ in range(count)]
$3"
}

# Before restarting, the server replies to exactly the commands that it executed, even if it is busy when the restart is requested.
expect_result ok SET,restart "import redis
other = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'INCR a\r\nSET b 1\r\n')
other.sendall(b'EVAL \"for i = 1, 5e7 do end return redis.call([[INCR]], [[c]])\" 0\r\n')
try:
    got_reply = other.recv(9) == b':1\r\n'
except OSError:
    got_reply = False
was_executed = None
while was_executed is None:
    try:
        was_executed = redis.Redis(port={port}).exists('c') == 1
    except redis.ConnectionError:
        pass
sys.exit(lines.readline() != b':1\r\n' or got_reply != was_executed)"

# The proxy delays a disconnect by up to one second while another connection is active. On a busy machine, two consecutive round
# trips can span enough time for that connection to look idle.
expect_result ok GET,reply-lost "import select, time
other = socket.create_connection(('127.0.0.1', {port}), timeout=5)
times = [time.monotonic()]
stream.sendall(b'GET a\r\n')
while not select.select([stream], [], [], 0)[0]:
    other.sendall(b'INCR b\r\n')
    int(other.recv(99)[1:])
    times.append(time.monotonic())
times.append(time.monotonic())
was_active = all(after - before < 0.1 for before, after in zip(times, times[2:] or times[1:]))
sys.exit(bool(os.environ['SCN_FAULT']) and was_active and times[-1] - times[0] < 1)"

# As on a real replica, EXEC fails if a write in the transaction was rejected with READONLY.
expect_result ok SET,read-only "replies = call(b'MULTI;SET a 1;EXEC', 3)
sys.exit(b'READONLY' in replies[1] and b'EXECABORT' not in replies[2])"

# EXEC also fails if the write was queued before the server became read-only. Blocked clients receive an UNBLOCKED error.
expect_result ok GET,read-only "call(b'MULTI;RPUSH a 1', 2)
others = [socket.create_connection(('127.0.0.1', {port}), timeout=5) for _ in range(2)]
others[0].sendall(b'PING\r\nBLPOP b 0\r\n')
replies = others[0].makefile('rb')
replies.readline()
others[1].sendall(b'GET a\r\n')
others[1].recv(99)
reply = call(b'EXEC', 1)[0]
if os.environ['SCN_FAULT']:
    sys.exit(not (b'EXECABORT' in reply and b'READONLY' in reply and b'UNBLOCKED' in replies.read()))"

# Some commands, such as XGROUP, write only with certain subcommands. If nothing is written, the read-only fault never triggers.
expect_result ok XGROUP,read-only "reply = call(b'XGROUP CREATE a b 0 MKSTREAM', 1)[0]
sys.exit((b'READONLY' in reply) != bool(os.environ['SCN_FAULT']))"
expect_result "1 missed" GET,read-only "call(b'GET a', 1)"

# A client that does not retry fails on a refused connection and on a late reply.
expect_result "1 failed" connect,refused "call(b'PING', 1)"
expect_result "1 failed" PING,reply-late "stream.settimeout(2)
call(b'PING', 1)"

# The client receives the first three bytes of a truncated reply before the connection closes.
expect_result ok PING,reply-truncated "stream.sendall(b'PING\r\n')
sys.exit(lines.read(3) != b'+PO' or (os.environ['SCN_FAULT'] != '' and lines.read() != b''))"

# During the oom fault, the server rejects only commands that need memory. It later accepts them again.
expect_result ok SET,oom "replies = [call(b'SET a 1', 1)[0], call(b'CONFIG SET timeout 0', 1)[0]]
while b'OOM' in call(b'SET a 1', 1)[0]:
    pass
sys.exit((b'OOM' in replies[0]) != bool(os.environ['SCN_FAULT']) or b'OK' not in replies[1])"

# A failover can lose an acknowledged write. The write-lost fault does not trigger on a command that changes no data.
expect_result ok INCR,write-lost "call(b'INCR a', 1)
try:
    call(b'PING', 1)
except OSError:
    pass
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(call(b'INCR a', 1) != [b':1\r\n' if os.environ['SCN_FAULT'] else b':2\r\n'])"
expect_result "1 missed" SREM,write-lost "call(b'SREM a b', 1)"
expect 2 "no faults match --only GET,write-lost$" --quick --only GET,write-lost -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo GET a >&3; read -r _ <&3"
default_spawn=$spawn
spawn="redis-server --port {port} --bind 127.0.0.1 --appendonly yes"
expect 0 "^Skipped write-lost .*--appendonly yes" --quick --only INCR,closed,write-lost -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo INCR a >&3; read -r _ <&3; true"
spawn=$default_spawn

# A failure that occurs before the fault triggers is not attributed to the fault.
expect 0 "^closed  *1 missed$" --quick --only INCR,closed -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo PING >&3; read -r _ <&3
[ -z \"\$SCN_FAULT\" ] || exit 1; echo INCR a >&3; read -r _ <&3"

# With --jobs 1, runs never overlap, even while one of them is idle.
expect 0 " 2 passed, 0 failed$" --jobs 1 --quick --only GET,hang,reply-late -- "$python" -c "import os, socket
os.mkdir('$dir/lock')
try:
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=3)
    stream.sendall(b'GET a\r\n')
    stream.recv(9)
except OSError:
    pass
os.rmdir('$dir/lock')"

# A test that fails on every other run, even in isolation, is reported as a race rather than as flaky.
expect 1 "^closed  *1 race$" --quick --only INCR,closed -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo INCR a >&3; read -r _ <&3
[ -n \"\$SCN_FAULT\" ] || exit 0
echo x >>$dir/runs; exit \$((\$(wc -l <$dir/runs) % 2))"

# If two failures have the same signature and the first passes when rerun, the second is rerun as well.
expect 0 " 0 passed, 0 failed, 2 flaky$" --quick --only INCR,closed,reply-truncated -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo INCR a >&3; read -r _ <&3
fault=\${SCN_FAULT%% *}; [ -z \"\$fault\" ] || [ -e $dir/\$fault ] || { touch $dir/\$fault; exit 1; }"

# A race that is recorded in the --allow-file file remains a known failure even if the test later fails on every run.
rm "$dir/runs"
expect 0 "1 known failure" --quick --only INCR,closed --allow-file "$dir/known" --update -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}
echo INCR a >&3; read -r _ <&3; [ -n \"\$SCN_FAULT\" ] || exit 0
echo >>$dir/runs; exit \$((\$(wc -l <$dir/runs) % 2))"
expect 0 "1 known failure" --quick --only INCR,closed --allow-file "$dir/known" -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}
echo INCR a >&3; read -r _ <&3; [ -z \"\$SCN_FAULT\" ]"

# The report warns if the sweep is interrupted while rerunning failures. The test sends SIGTERM during the second run with a fault.
status=0
"$scn" sweep --only GET,closed --spawn "$spawn" -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo GET a >&3; read -r _ <&3
[ -z \"\$SCN_FAULT\" ] || { [ ! -e $dir/failed ] || { kill \$(cat $dir/pid); sleep 99; }; touch $dir/failed; exit 1; }" \
    >"$dir/output" 2>&1 &
echo $! >"$dir/pid"
wait $! || status=$?
[ $status = 143 ] && grep -q "^The sweep was stopped before all failures were rerun" "$dir/output" || { cat "$dir/output"; exit 1; }

# The sweep rejects CLUSTER commands because their replies contain addresses that would let the client bypass the proxy.
spawn="redis-server --port {port} --bind 127.0.0.1 --cluster-enabled yes"
expect 2 "^scn: .*CLUSTER redirects" -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo CLUSTER NODES >&3; read -r _ <&3; read -r _ <&3"
spawn=$default_spawn

# The proxy is transparent. The server's statistics count only the test's commands, and invalid requests get the usual errors.
expect 0 "calls=2," --fault "fault any on PING optional : close" -- "$python" -c "import socket, sys
def call(request):
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
    stream.sendall(request)
    return stream.recv(9999)
call(b'EVAL \"return 1\" 0\r\n'), call(b'EVAL \"return 1\" 0\r\n')
assert b'expected' in call(b'*1\r\n%3\r\nfoo\r\n')
assert call(b'*1048578\r\n\$3\r\nDEL\r\n' + b'\$1\r\na\r\n' * 1048577) == b':0\r\n' # exceeds the proxy's argument limit
print(call(b'INFO commandstats\r\n').decode().split('cmdstat_eval:')[1].split('\n')[0])"

# Commands that are pipelined before the target command are still executed.
for fault in oom read-only; do
    expect_result ok INCR,$fault "sys.exit(call(b'SET a 1;INCR b', 2)[0] != b'+OK\r\n')"
done
expect_result ok INCR,write-lost "call(b'SET a 1;INCR b', 2)
try:
    call(b'PING', 1)
except OSError:
    pass
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(call(b'EXISTS a', 1) != [b':1\r\n'])"

# A command queued by MULTI has not changed any data yet, so there is no write to lose and the following EXEC succeeds.
expect 0 "^b':1" --fault "fault any on SADD optional : lose-write" -- "$python" -c "import socket
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'MULTI\r\nSADD a b\r\nEXEC\r\n')
stream.shutdown(socket.SHUT_WR)
lines = stream.makefile('rb')
print([lines.readline() for _ in range(4)][3])"

# The write is lost even if another client sends a command right away, which would normally make the proxy take a snapshot.
expect_result ok SET,write-lost "other = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'*3\r\n\$3\r\nSET\r\n\$1\r\na\r\n\$8000000\r\n' + b'.' * 8000000 + b'\r\n')
other.sendall(b'INCR b\r\n')
try:
    call(b'PING', 2)
except OSError:
    pass
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(call(b'EXISTS a', 1) != [b':0\r\n' if os.environ['SCN_FAULT'] else b':1\r\n'])"

# On a read-only server, a script fails only if it writes.
expect_result ok SET,read-only "replies = call(b'SET a 1;EVAL \"return 7\" 0;EVAL \"return redis.call([[SET]], [[a]], 1)\" 0', 3)
sys.exit(b'READONLY' in replies[0] and not (replies[1] == b':7\r\n' and b'READONLY' in replies[2]))"

# If the connection closes before SCRIPT LOAD reaches the server, EVALSHA fails with NOSCRIPT.
expect_result "1 failed" SCRIPT,closed "call(b'SCRIPT LOAD \"return 1\"', 2)
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(b'NOSCRIPT' in call(b'EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0', 1)[0])"

# The proxy applies backpressure, so the server disconnects a subscriber that stops reading.
expect 0 " 0 failed$" --quick --only SUBSCRIBE,reply-late -- "$python" -c "if True:
    import redis, socket, sys
    stream = socket.create_connection(('127.0.0.1', {port}))
    stream.sendall(b'SUBSCRIBE news\r\n')
    client = redis.Redis(port={port})
    client.config_set('client-output-buffer-limit', 'pubsub 32mb 0 0')
    while client.publish('news', '') == 0:
        pass
    sys.exit(all(client.publish('news', '.' * 1000000) for _ in range(80)))"

# A client with a long enough timeout receives the late reply.
expect_result ok PING,reply-late "stream.settimeout(15)
sys.exit(call(b'PING', 1) != [b'+PONG\r\n'])"

# The reply-lost fault is reported as missed if the server never replies.
expect_result "1 missed" BLPOP,reply-lost "call(b'BLPOP a 0', 0)"

# A client can still read replies after shutting down the write side of its connection.
expect_result ok PING,closed "stream.sendall(b'PING\r\n')
stream.shutdown(socket.SHUT_WR)
sys.exit(not os.environ['SCN_FAULT'] and lines.read() != b'+PONG\r\n')"

# Scripts that would have the same name are distinguished by their SHA-1 digests.
expect_result ok "return-7#8407,closed" "call(b'EVAL \"return 7\" 0;EVAL \"return 7 \" 0', 2)"

# Two long requests that differ only in their last byte are not reported as a resend.
expect 1 "^✗ failed in 1 run: oh$" --quick --only SET,closed -- "$python" -c "import os, socket, sys
for end in b'12':
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
    stream.sendall(b'SET a %s%d\r\n' % (b'.' * 2000, end))
    stream.recv(9)
sys.exit('oh' if os.environ['SCN_FAULT'] else 0)"

# A test that hangs only once, as can happen on a busy machine, is reported as flaky, and no trials are skipped.
expect 0 "^2 runs in .* 1 passed, 0 failed, 1 flaky$" --only SET,hang --timeout 2s -- "$python" -c "import os, socket, time
stream = socket.create_connection(('127.0.0.1', {port}), timeout=0.5)
try:
    for _ in range(2):
        stream.sendall(b'SET a 1\r\n')
        stream.recv(9)
except OSError:
    if not os.path.exists('$dir/once'):
        open('$dir/once', 'w')
        time.sleep(99)"

# The proxy does not mistake the extra replies to a multi-channel SUBSCRIBE for the reply to the next command.
expect_result ok PING,reply-lost "sys.exit(b'b' not in call(b'SUBSCRIBE a b;PING', 12)[10])"

# A single run with --fault behaves as it does in a sweep. The port reopens after `refuse`, and a resent command is detected.
expect 0 "^passed$" --fault "refuse A for 1300ms" -- $shop
expect 1 "^failed: exit status 1; the same RPUSH was resent$" --fault "fault any on RPUSH : execute-then reset" -- $shop resend

# The server does not execute a command for which the fault injects an error reply.
expect 0 "^b'-MISCONF no disk.* b':0" --fault 'fault any on SET : error "-MISCONF no disk"' -- "$python" -c "import socket
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'SET a 1\r\nEXISTS a\r\n')
lines = stream.makefile('rb')
print(lines.readline(), lines.readline())"

# The sweep reports an error if the server rejects a command that a fault depends on.
spawn="redis-server --port {port} --bind 127.0.0.1 --rename-command CONFIG ''"
expect 2 "CONFIG SET maxmemory-policy noeviction.*: ERR unknown command" --quick --only SCARD,oom -- $shop
[ "$(grep -o "the --spawn server" "$dir/output" | wc -l)" = 1 ] || { cat "$dir/output"; exit 1; } # the error is reported only once

# The sweep rejects a server that outlives the --spawn command (in a container, for example), because the next run would reuse it.
mkfifo "$dir/starts"
(read -r port server_dir <"$dir/starts" && cd "$server_dir" && exec redis-server --port "$port" --bind 127.0.0.1 --save '') >"$dir/log" &
spawn="echo {port} \$PWD >$dir/starts; sleep 99"
expect 2 "left a server running" -- $shop
kill $!
spawn=$default_spawn

# The sweep exits with status 2 for an unusable test command, an unsupported fault or an invalid --spawn command.
expect 2 "must connect to {port} or REDIS_URL, set to redis://127.0.0.1:" -- true
expect 2 "not supported.*: crash A" --fault "crash A" -- $shop
expect 2 "got 'conn=3'$" --fault "fault any conn=3 : close" -- $shop
spawn="${scn%/*}/disque-server --port {port}"
expect 2 "no faults match --only ADDJOB,read-only$" --only ADDJOB,read-only -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; printf 'ADDJOB orders tea 0\r\n' >&3; read -r _ <&3"
spawn="redis-server"
expect 2 "^scn: --spawn .*{port}" -- true
spawn="echo oh; exit 3 # {port}"
expect 2 "^scn: .*exited.*: oh$" -- true
check_cleanup_and_exit
