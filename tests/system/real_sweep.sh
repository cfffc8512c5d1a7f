#!/bin/sh
# `scn sweep --spawn` finds the mistakes of a client of redis-server, and leaves nothing behind.
# usage: real_sweep.sh SCN PYTHON [--quick]
set -eu
scn=$1
python=$2
shop="$2 tests/system/redis_shop.py {port}"
command -v redis-server >/dev/null || { echo "skipped: redis-server is not installed"; exit 77; }
folder=$(mktemp -d)
trap 'kill $(jobs -p) 2>/dev/null || true; rm -rf "$folder"' EXIT
spawn="pwd >>$folder/places; redis-server --port {port} --bind 127.0.0.1 --save ''"

# expect CODE PATTERN ARGUMENT ...: the sweep must end with this code and print the pattern.
expect() {
    code=$1
    pattern=$2
    shift 2
    result=0
    "$scn" sweep --spawn "$spawn" "$@" >"$folder/said" 2>&1 || result=$?
    if [ "$result" != "$code" ] || ! grep -q -e "$pattern" "$folder/said"; then
        echo "scn sweep --spawn '$spawn' $*"
        echo "ended with $result, expected $code and '$pattern':"
        cat "$folder/said"
        exit 1
    fi
}

# Nothing may be left: the servers have ended, and their folders are gone.
finish() {
    while read -r place; do
        [ ! -e "$place" ] || { echo "$place is left"; exit 1; }
    done <"$folder/places"
    exit 0
}

# A mistake is found, and a client without it passes. A script is called by its first line, whichever command runs it.
expect 1 "^✗ failed in 1 run: there are 4 orders; the same RPUSH was resent$" --quick --only RPUSH,reply-lost -- $shop resend

# The failure ends with a test that fails as well.
sed -n "/^    import os/,/assert fault/s/^    //p" "$folder/said" >"$folder/test_kept.py"
if "$python" -c "import pytest" 2>"$folder/log"; then
    SCN=$scn PYTHONPATH=fixtures/pytest "$python" -m pytest -p no:cacheprovider -p pytest_mockd "$folder/test_kept.py" >"$folder/log" || true
    grep -q "^there are 4 orders$" "$folder/log" || { cat "$folder/said" "$folder/log"; exit 1; }
    # Within its own command, as `pytest tests` may be, it does not begin again.
    SCN_FAULT= SCN=$scn PYTHONPATH=fixtures/pytest "$python" -m pytest -p no:cacheprovider -p pytest_mockd "$folder/test_kept.py"

    # The swept suite uses the fixture itself. Its regression test passes after a fix, or asks for a new sweep if the fix
    # replaces the command.
    cat >"$folder/test_suite.py" <<'END'
import contextlib, os
def test_push(redis_server):
    with contextlib.suppress(*[ConnectionError] if "FIX" in os.environ else []):
        redis_server.command("A", os.environ.get("FIX", "RPUSH"), "orders", "tea")
END
    export SCN="$scn" PYTHONPATH=fixtures/pytest PYTEST_ADDOPTS="-p no:cacheprovider -p pytest_mockd --tb=line"
    expect 1 "def test_reply_lost_at_rpush_1" --only RPUSH,reply-lost -- "$python" -m pytest "$folder/test_suite.py"
    sed -n "/^    import os/,/assert fault/s/^    //p" "$folder/said" >"$folder/test_kept.py"
    FIX=RPUSH "$python" -m pytest "$folder/test_kept.py"
    ! FIX=LPUSH "$python" -m pytest "$folder/test_kept.py" >"$folder/log" || exit 1
    grep -q "AssertionError: .*rerun the sweep" "$folder/log" || { cat "$folder/log"; exit 1; }
fi
expect 0 "^reply-lost  *ok$" --quick --only adds-an-order,reply-lost -- $shop

# A worker that is killed must not take its job with it. Without a supervisor nobody could have taken the job.
worker="$2 tests/system/redis_worker.py {port}"
expect 1 "^✗ failed in 1 run: tea is gone$" --quick --only BLPOP,worker-killed -- $worker
expect 0 "^worker-killed  *ok$" --quick --only BLMOVE,worker-killed -- $worker safe
expect 0 "^worker-killed  *1 not restarted$" --quick --only BLPOP,worker-killed -- $worker alone
! grep "Not covered" "$folder/said" || exit 1 # the test itself cannot be
expect 1 "^✗ failed in 1 run: tea is gone$" --quick --only BLPOP,worker-killed -- $worker beside
# On a busy machine the next worker may come too late, so the run is repeated.
expect 1 "^worker-killed  *1 failed$" --quick --only BLPOP,worker-killed -- \
    sh -c "[ -z \"\$SCN_FAULT\" ] || [ -e $folder/late ] || { touch $folder/late; exec $worker alone; }; exec $worker"

# What the client of an INCR is told, what comes of its next request, and how many of `a` and `b` are there then. `a` was there
# before, and is never lost. Sooner or later the server can write again.
faults=hang,closed,reply-lost,reply-truncated,reply-late,restart,read-only,oom,write-lost
expect 0 " 9 passed, 0 failed$" --quick --only INCR,$faults -- "$python" -c "import os, socket, sys, time
def ask(request, stream=None):
    try:
        stream = stream or socket.create_connection(('127.0.0.1', {port}), timeout=3)
        stream.sendall(request + b'\r\n')
        return stream.recv(99).split(b'\r\n')[0].split(b' ')[0].decode()
    except socket.timeout:
        return 'silence'
    except ConnectionError:
        return ''
def ask_again(request):
    while (reply := ask(request)) in ('', '-OOM'):
        time.sleep(0.01)
    return reply
first = socket.create_connection(('127.0.0.1', {port}), timeout=3)
said = [ask(b'SET a 1', first), ask(b'INCR b', first), ask(b'SET c 1', first), ask_again(b'EXISTS a b'), ask_again(b'SET c 1')]
expected = {'': (':1', '+OK', ':2'), 'hang': ('silence', 'silence', ':1'), 'closed': ('', '', ':1'), 'reply-lost': ('', '', ':2'),
            'reply-truncated': (':1\r', '', ':2'), 'reply-late': ('silence', ':1', ':2'), 'restart': ('', '', ':2'),
            'read-only': ('-READONLY', '-READONLY', ':1'), 'oom': ('-OOM', '-OOM', ':1'), 'write-lost': (':1', '', ':1')}
if said != ['+OK', *expected[os.environ['SCN_FAULT'].split(' ')[0]], '+OK']:
    sys.exit(str(said))"

# After the command, nobody can connect for a while. Who has connected before is still served.
expect 0 "^passed$" --fault "fault any on SET : refuse A for 1300ms" -- "$python" -c "import os, socket, sys, time
first = socket.create_connection(('127.0.0.1', {port}), timeout=3)
first.sendall(b'SET a 1\r\n')
said, second, refusals = first.recv(99), None, 0
while second is None:
    try:
        second = socket.create_connection(('127.0.0.1', {port}), timeout=3)
    except ConnectionRefusedError:
        refusals += 1
        time.sleep(0.01)
for stream in first, second:
    stream.sendall(b'GET a\r\n')
    said += stream.recv(99)
sys.exit(said != b'+OK\r\n' + 2 * b'\$1\r\n1\r\n' or (refusals > 0) != bool(os.environ['SCN_FAULT']))"

# A fault that is shadowed by a later one, or is misspelled, fails the run.
ping="exec 3<>/dev/tcp/127.0.0.1/{port}; echo PING >&3; read -r _ <&3"
expect 1 "^never triggered: fault any on PING : close$" --fault "fault any on PING : close" --fault "fault any always : delay 1ms" -- \
    bash -c "$ping"
expect 1 "^never triggered: fault any on PNIG : close$" --fault "fault any on PNIG : close" -- bash -c "$ping"

# A server with other data, which SAVE would overwrite.
own=$spawn
mkdir "$folder/data"
spawn="redis-server --port {port} --bind 127.0.0.1 --dir $folder/data"
expect 2 "working directory, not in $folder/data$" -- $shop
spawn="redis-server --port {port} --bind 127.0.0.1 --rename-command CONFIG '' --appendonly yes --dir $folder/data"
printf '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n' >"$folder/data/appendonly.aof"
expect 2 "empty.* 1$" -- $shop
spawn="redis-server --port {port} --bind 127.0.0.1 --requirepass secret"
expect 2 "password.*NOAUTH" -- $shop
spawn=$own

# Who ends a sweep still sees what it has found. Here the test does so, in its first run with a fault.
code=0
"$scn" sweep --jobs 1 --only GET,closed --spawn "$spawn" -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo GET a >&3; read -r _ <&3
[ -z \"\$SCN_FAULT\" ] || { kill \$(cat $folder/pid); sleep 99; }" >"$folder/said" 2>&1 &
echo $! >"$folder/pid"
wait $! || code=$?
[ $code = 143 ] && grep -q "^0 runs in .* 1 cancelled$" "$folder/said" || { echo "ended with $code"; cat "$folder/said"; exit 1; }
! grep "^The sweep was stopped before all failures" "$folder/said" || exit 1 # there was none
[ "${3-}" != --quick ] || finish

# Two commands of a kind are hit, unless another one is asked for. The report says what else there is.
expect 1 "^Covered 1 of 2 injection points. Not covered: RPUSH 2 after RPUSH; try --quick --occurrence 2$" --quick --only RPUSH,reply-lost -- \
    $shop resend
expect 1 "^    reply-lost at RPUSH 3$" --quick --occurrence 3 --only RPUSH,reply-lost -- $shop resend

# Whoever tries again loses only what a failover forgets.
expect 1 " 17 passed, 2 failed$" --only connect,adds-an-order,refused,$faults -- $shop
expect 1 "^hang  *1 hung$" --quick --only SCARD,hang --timeout 2s -- $shop wait

# Reports are sent to others, so they have no passwords.
expect 1 "> AUTH password1 password2$" --quick --only AUTH,closed --html "$folder/report.html" -- "$2" -c "if True:
    import socket, sys
    stream = socket.create_connection(('127.0.0.1', {port}))
    stream.sendall(b'AUTH default ' + b'tes'.hex().encode() + b'\r\n')
    sys.exit(stream.recv(99) == b'')"
! grep 746573 "$folder/said" "$folder/report.html" || exit 1
grep -q "AUTH password1 password2" "$folder/report.html"

# What client libraries say of themselves is left out.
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
! grep -i '> client setinfo' "$folder/said" || exit 1

# What a client sends after the command that is hit, without waiting for the reply, never takes effect.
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

# ask RESULT FAULTS CODE: sweeps over a client without a library, in which ask() sends requests and returns so many lines.
ask() {
    code=0
    [ "${1#* }" != failed ] || code=1
    expect $code "^${2#*,}  *$1" --quick --only "$2" -- "$python" -c "import os, socket, sys
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
def ask(requests, count):
    stream.sendall(requests.replace(b';', b'\r\n') + b'\r\n')
    return [lines.readline() for _ in range(count)]
$3"
}

# The server replies to all that it did before it restarts, and to nothing else. It is still busy when it is told to.
ask ok SET,restart "import redis
other = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'INCR a\r\nSET b 1\r\n')
other.sendall(b'EVAL \"for i = 1, 5e7 do end return redis.call([[INCR]], [[c]])\" 0\r\n')
try:
    is_told = other.recv(9) == b':1\r\n'
except OSError:
    is_told = False
is_done = None
while is_done is None:
    try:
        is_done = redis.Redis(port={port}).exists('c') == 1
    except redis.ConnectionError:
        pass
sys.exit(lines.readline() != b':1\r\n' or is_told != is_done)"

# A connection does not break while another one is busy, for a second.
ask ok GET,reply-lost "import select
other = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'GET a\r\n')
count = 0
while not select.select([stream], [], [], 0)[0]:
    other.sendall(b'INCR b\r\n')
    count = int(other.recv(99)[1:])
sys.exit(bool(os.environ['SCN_FAULT']) and count < 50)"

# As at a replica, EXEC fails after a command that was not queued.
ask ok SET,read-only "said = ask(b'MULTI;SET a 1;EXEC', 3)
sys.exit(b'READONLY' in said[1] and b'EXECABORT' not in said[2])"

# So does EXEC after a write that was queued before. Who waits for a job is sent away.
ask ok GET,read-only "ask(b'MULTI;RPUSH a 1', 2)
others = [socket.create_connection(('127.0.0.1', {port}), timeout=5) for _ in range(2)]
others[0].sendall(b'PING\r\nBLPOP b 0\r\n')
replies = others[0].makefile('rb')
replies.readline()
others[1].sendall(b'GET a\r\n')
others[1].recv(99)
said = ask(b'EXEC', 1)[0]
if os.environ['SCN_FAULT']:
    sys.exit(not (b'EXECABORT' in said and b'READONLY' in said and b'UNBLOCKED' in replies.read()))"

# Some commands write only with a certain second word. The fault is missed if nothing is written.
ask ok XGROUP,read-only "said = ask(b'XGROUP CREATE a b 0 MKSTREAM', 1)[0]
sys.exit((b'READONLY' in said) != bool(os.environ['SCN_FAULT']))"
ask "1 missed" GET,read-only "ask(b'GET a', 1)"

# A client that does not try again notices that it is refused, and that a reply is late.
ask "1 failed" connect,refused "ask(b'PING', 1)"
ask "1 failed" PING,reply-late "stream.settimeout(2)
ask(b'PING', 1)"

# Three bytes of a reply arrive, then the connection closes.
ask ok PING,reply-truncated "stream.sendall(b'PING\r\n')
sys.exit(lines.read(3) != b'+PO' or (os.environ['SCN_FAULT'] != '' and lines.read() != b''))"

# A server without memory refuses what needs some, and then has it again.
ask ok SET,oom "said = [ask(b'SET a 1', 1)[0], ask(b'CONFIG SET timeout 0', 1)[0]]
while b'OOM' in ask(b'SET a 1', 1)[0]:
    pass
sys.exit((b'OOM' in said[0]) != bool(os.environ['SCN_FAULT']) or b'OK' not in said[1])"

# What the server has answered may be gone after a failover. A command that changes nothing is not hit.
ask ok INCR,write-lost "ask(b'INCR a', 1)
try:
    ask(b'PING', 1)
except OSError:
    pass
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(ask(b'INCR a', 1) != [b':1\r\n' if os.environ['SCN_FAULT'] else b':2\r\n'])"
ask "1 missed" SREM,write-lost "ask(b'SREM a b', 1)"
expect 2 "no faults match --only GET,write-lost$" --quick --only GET,write-lost -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo GET a >&3; read -r _ <&3"
own=$spawn
spawn="redis-server --port {port} --bind 127.0.0.1 --appendonly yes"
expect 0 "^Skipped write-lost because with .--appendonly yes." --quick --only INCR,closed,write-lost -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo INCR a >&3; read -r _ <&3; true"
spawn=$own

# What fails before the fault strikes is not because of it.
expect 0 "^closed  *1 missed$" --quick --only INCR,closed -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo PING >&3; read -r _ <&3
[ -z \"\$SCN_FAULT\" ] || exit 1; echo INCR a >&3; read -r _ <&3"

# With --jobs 1 there is no run beside another one, even while that only waits.
expect 0 " 2 passed, 0 failed$" --jobs 1 --quick --only GET,hang,reply-late -- "$python" -c "import os, socket
os.mkdir('$folder/alone')
try:
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=3)
    stream.sendall(b'GET a\r\n')
    stream.recv(9)
except OSError:
    pass
os.rmdir('$folder/alone')"

# A test that fails every other time is a race in the program, not chance.
expect 1 "^closed  *1 race$" --quick --only INCR,closed -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo INCR a >&3; read -r _ <&3
[ -n \"\$SCN_FAULT\" ] || exit 0
echo x >>$folder/runs; exit \$((\$(wc -l <$folder/runs) % 2))"

# Of two failures that look alike, the second is repeated too if the first passes then.
expect 0 " 0 passed, 0 failed, 2 flaky$" --quick --only INCR,closed,reply-truncated -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo INCR a >&3; read -r _ <&3
fault=\${SCN_FAULT%% *}; [ -z \"\$fault\" ] || [ -e $folder/\$fault ] || { touch $folder/\$fault; exit 1; }"

# Once it is known, it stays so, also if the test fails each time.
rm "$folder/runs"
expect 0 "1 known failure" --quick --only INCR,closed --allow-file "$folder/known" --update -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}
echo INCR a >&3; read -r _ <&3; [ -n \"\$SCN_FAULT\" ] || exit 0
echo >>$folder/runs; exit \$((\$(wc -l <$folder/runs) % 2))"
expect 0 "1 known failure" --quick --only INCR,closed --allow-file "$folder/known" -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}
echo INCR a >&3; read -r _ <&3; [ -z \"\$SCN_FAULT\" ]"

# That is said too if the signal comes while failures are repeated, here in the second run with a fault.
code=0
"$scn" sweep --only GET,closed --spawn "$spawn" -- bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo GET a >&3; read -r _ <&3
[ -z \"\$SCN_FAULT\" ] || { [ ! -e $folder/failed ] || { kill \$(cat $folder/pid); sleep 99; }; touch $folder/failed; exit 1; }" \
    >"$folder/said" 2>&1 &
echo $! >"$folder/pid"
wait $! || code=$?
[ $code = 143 ] && grep -q "^The sweep was stopped before all failures were rerun" "$folder/said" || { cat "$folder/said"; exit 1; }

# Who is told another address goes past the proxy.
spawn="redis-server --port {port} --bind 127.0.0.1 --cluster-enabled yes"
expect 2 "^scn: .*CLUSTER redirects" -- \
    bash -c "exec 3<>/dev/tcp/127.0.0.1/{port}; echo CLUSTER NODES >&3; read -r _ <&3; read -r _ <&3"
spawn=$own

# The server counts what the test has sent, and nothing else. It refuses what it would refuse without the proxy.
expect 0 "calls=2," --fault "fault any on PING optional : close" -- "$python" -c "import socket, sys
def ask(request):
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
    stream.sendall(request)
    return stream.recv(9999)
ask(b'EVAL \"return 1\" 0\r\n'), ask(b'EVAL \"return 1\" 0\r\n')
assert b'expected' in ask(b'*1\r\n%3\r\nfoo\r\n')
assert ask(b'*1048578\r\n\$3\r\nDEL\r\n' + b'\$1\r\na\r\n' * 1048577) == b':0\r\n' # more than the proxy reads
print(ask(b'INFO commandstats\r\n').decode().split('cmdstat_eval:')[1].split('\n')[0])"

# What comes before the command that is hit takes effect, even if the client waits for no reply between them.
for fault in oom read-only; do
    ask ok INCR,$fault "sys.exit(ask(b'SET a 1;INCR b', 2)[0] != b'+OK\r\n')"
done
ask ok INCR,write-lost "ask(b'SET a 1;INCR b', 2)
try:
    ask(b'PING', 1)
except OSError:
    pass
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(ask(b'EXISTS a', 1) != [b':1\r\n'])"

# A command that is only queued changes nothing, so nothing is forgotten, and what comes behind it takes effect.
expect 0 "^b':1" --fault "fault any on SADD optional : lose-write" -- "$python" -c "import socket
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'MULTI\r\nSADD a b\r\nEXEC\r\n')
stream.shutdown(socket.SHUT_WR)
lines = stream.makefile('rb')
print([lines.readline() for _ in range(4)][3])"

# Nor does it matter how soon another client sends something, before which the server saves its data.
ask ok SET,write-lost "other = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'*3\r\n\$3\r\nSET\r\n\$1\r\na\r\n\$8000000\r\n' + b'.' * 8000000 + b'\r\n')
other.sendall(b'INCR b\r\n')
try:
    ask(b'PING', 2)
except OSError:
    pass
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(ask(b'EXISTS a', 1) != [b':0\r\n' if os.environ['SCN_FAULT'] else b':1\r\n'])"

# A script runs until it writes.
ask ok SET,read-only "said = ask(b'SET a 1;EVAL \"return 7\" 0;EVAL \"return redis.call([[SET]], [[a]], 1)\" 0', 3)
sys.exit(b'READONLY' in said[0] and not (said[1] == b':7\r\n' and b'READONLY' in said[2]))"

# A script that the server did not get is not there.
ask "1 failed" SCRIPT,closed "ask(b'SCRIPT LOAD \"return 1\"', 2)
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
lines = stream.makefile('rb')
sys.exit(b'NOSCRIPT' in ask(b'EVALSHA e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0', 1)[0])"

# Who does not read gets no more than fits between: then the server closes the connection.
expect 0 " 0 failed$" --quick --only SUBSCRIBE,reply-late -- "$python" -c "if True:
    import redis, socket, sys
    stream = socket.create_connection(('127.0.0.1', {port}))
    stream.sendall(b'SUBSCRIBE news\r\n')
    client = redis.Redis(port={port})
    client.config_set('client-output-buffer-limit', 'pubsub 32mb 0 0')
    while client.publish('news', '') == 0:
        pass
    sys.exit(all(client.publish('news', '.' * 1000000) for _ in range(80)))"

# Who waits long enough for a late reply gets it.
ask ok PING,reply-late "stream.settimeout(15)
sys.exit(ask(b'PING', 1) != [b'+PONG\r\n'])"

# No reply can be lost before there is one.
ask "1 missed" BLPOP,reply-lost "ask(b'BLPOP a 0', 0)"

# A client that has sent everything may still read.
ask ok PING,closed "stream.sendall(b'PING\r\n')
stream.shutdown(socket.SHUT_WR)
sys.exit(not os.environ['SCN_FAULT'] and lines.read() != b'+PONG\r\n')"

# Scripts that begin alike are told apart by their SHA-1.
ask ok "return-7#8407,closed" "ask(b'EVAL \"return 7\" 0;EVAL \"return 7 \" 0', 2)"

# Long requests that differ only at their end are not the same.
expect 1 "^✗ failed in 1 run: oh$" --quick --only SET,closed -- "$python" -c "import os, socket, sys
for end in b'12':
    stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
    stream.sendall(b'SET a %s%d\r\n' % (b'.' * 2000, end))
    stream.recv(9)
sys.exit('oh' if os.environ['SCN_FAULT'] else 0)"

# A test that waits for ever only once, on a busy machine, has all of its runs.
expect 0 "^2 runs in .* 1 passed, 0 failed, 1 flaky$" --only SET,hang --timeout 2s -- "$python" -c "import os, socket, time
stream = socket.create_connection(('127.0.0.1', {port}), timeout=0.5)
try:
    for _ in range(2):
        stream.sendall(b'SET a 1\r\n')
        stream.recv(9)
except OSError:
    if not os.path.exists('$folder/once'):
        open('$folder/once', 'w')
        time.sleep(99)"

# Messages, and what SUBSCRIBE says of its other channels, are no replies to the next command.
ask ok PING,reply-lost "sys.exit(b'b' not in ask(b'SUBSCRIBE a b;PING', 12)[10])"

# A single run has the same result as in the sweep: the port opens again, and a command is sent again.
expect 0 "^passed$" --fault "refuse A for 1300ms" -- $shop
expect 1 "^failed: exit status 1; the same RPUSH was resent$" --fault "fault any on RPUSH : execute-then reset" -- $shop resend

# The server does not run a command that the fault refuses.
expect 0 "^b'-MISCONF no disk.* b':0" --fault 'fault any on SET : error "-MISCONF no disk"' -- "$python" -c "import socket
stream = socket.create_connection(('127.0.0.1', {port}), timeout=5)
stream.sendall(b'SET a 1\r\nEXISTS a\r\n')
lines = stream.makefile('rb')
print(lines.readline(), lines.readline())"

# Each fault needs something of the server.
spawn="redis-server --port {port} --bind 127.0.0.1 --rename-command CONFIG ''"
expect 2 "refuses CONFIG SET maxmemory-policy noeviction: ERR unknown command" --quick --only SCARD,oom -- $shop
[ "$(grep -o "the --spawn server" "$folder/said" | wc -l)" = 1 ] || { cat "$folder/said"; exit 1; } # one error is enough

# A server that is no child of the command, as in a container, would be that of the next run too.
mkfifo "$folder/starts"
(read -r port place <"$folder/starts" && cd "$place" && exec redis-server --port "$port" --bind 127.0.0.1 --save '') >"$folder/log" &
spawn="echo {port} \$PWD >$folder/starts; sleep 99"
expect 2 "left a server running" -- $shop
kill $!
spawn=$own

# What cannot be swept.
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
finish
