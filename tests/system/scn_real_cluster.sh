#!/bin/sh
# scn runs scenarios on a real cluster, and leaves nothing there. test_target_real.c has what it refuses.
# usage: scn_real_cluster.sh MOCKD SCN
set -eu
. tests/support/daemon.sh

command -v redis-cli >/dev/null || { echo "skipped: redis-cli is not installed"; exit 77; }

files=$folder/files
mkdir "$files"
cat >"$files/1.scn" <<'END'
# A job is added.
cluster 2

A> ADDJOB q body 0 REPLICATE 2
  $job
B> SHOW $job
  {"id": $job, ...}
A.worker> GETJOB FROM other
  blocked
A> ADDJOB other body 0 REPLICATE 1
  $other
A.worker<
  [["other", $other, "body"]]
A.raw>> "PI"
A.raw<
  nothing
A.raw>> "NG\r\nQUIT\r\n"
A.raw<
  +PONG
A.raw<
  +OK
A.raw<
  closed

# TCP may reset what the node has closed, so both mean the same here.
A.other> QUIT
  +OK
A.other<
  reset
END
printf '# Fails.\ncluster 2\nA> ADDJOB q body 0\nA> QLEN q\n  2\n' >"$files/2.scn"
printf '# Crashed.\ncluster 2\ncrash A\n' >"$files/3.scn"
cat >"$files/4.scn" <<'END'
# Repeats, waits and clients need no mock.
cluster 2 joined=yes jitter=on

repeat 2 as i
client w nodes=B
w: addjob other ${i} replicate=1 retry=0s
  $job
w? node
  "B"
wait 1ms
B> GETJOB FROM other
  [["other", $job, "${i}"]]
end
client both nodes=A,B
both: ping
  +PONG
B> PAUSE q all
B.line>> "PAUSE line all\r\nPAUSE same in\r\n"
B.line<
  _
B.line<
  _
B.parts>> "*3\r\n$5\r\nPAUSE\r\n$5\r\npar"
B.parts>> "ts\r\n$2\r\nin\r\n"
B.parts<
  _
B>> "ADDJOB other unread 0 REPLICATE 2\r\n"
B close
END
expect() {
    if ! grep -q "$1" "$folder/out"; then
        echo "no line like: $1; but:"
        cat "$folder/out"
        exit 1
    fi
}

start_daemon "$1" 2
if "$2" run --target "$addresses" "$files" >"$folder/out"; then
    echo "nothing failed:"
    cat "$folder/out"
    exit 1
fi
expect '^✓ .*/1.scn  A job is added'
expect '^✗ .*/2.scn  Fails'
expect '^- .*/3.scn  Crashed.  (skipped: line 3 requires a simulated cluster)$'
expect '^✓ .*/4.scn  Repeats'
expect '^2 passed, 1 failed, 1 skipped$'

# Nothing is left of what the scenarios have done, even if they failed or did not read the reply.
count_jobs() {
    redis-cli -p "$port" jscan busyloop | grep -c D- || true
}
port=${addresses##*:}
[ "$(count_jobs)" -eq 0 ]
for queue in q line same parts; do
    redis-cli -p "$port" qstat "$queue" | grep -qx none
done

# Nor if scn is ended while it runs.
cat >"$folder/ended.scn" <<'END'
# Is ended.
cluster 2
A> ADDJOB q body 0
B> PAUSE q all
B> ADDJOB start now 0
wait 50s
END
for signal in 15 3; do # SIGTERM; SIGQUIT, which Ctrl-\ sends
    env --default-signal=QUIT "$2" run --target "$addresses" "$folder/ended.scn" >"$folder/out" &
    run=$!
    redis-cli -p "$port" getjob from start >/dev/null
    [ "$(redis-cli -p "$port" qstat q | tail -1)" = all ]
    kill -"$signal" "$run"
    status=0
    wait "$run" || status=$?
    [ "$status" -eq $((128 + signal)) ]
    [ "$(count_jobs)" -eq 0 ]
    redis-cli -p "$port" qstat q | grep -qx none
done

# A cluster that holds jobs is refused. They stay.
redis-cli -p "$port" addjob theirs 1 1000 replicate 2 >/dev/null
redis-cli -p "$port" addjob theirs 2 0 replicate 1 >/dev/null
redis-cli -p "$port" getjob from theirs >/dev/null
if "$2" run --target "$addresses" "$files" >"$folder/out"; then
    echo "ran on a cluster with jobs"
    exit 1
fi
expect ' 2 jobs.*--delete-jobs'
expect '^0 passed, 1 failed$'
[ "$(count_jobs)" -eq 2 ]

# They stay with --delete-jobs too, if no scenario can run. That is a failure.
printf '# Invalid.\ncluster 2\nA> ADDJOB "\n' >"$folder/invalid.scn"
for nothing in "$files/3.scn" "$folder/missing.scn" "$folder/invalid.scn"; do
    if "$2" run --target "$addresses" --delete-jobs "$nothing" >"$folder/out"; then
        echo "ran $nothing"
        exit 1
    fi
done
[ "$(count_jobs)" -eq 2 ]

# With --delete-jobs they are deleted before the first scenario. Jobs that other clients add later stay.
cat >"$folder/others.scn" <<'END'
# Another client adds a job.
cluster 2
A> QLEN theirs
  0
B> ADDJOB start ours 0
within 20s
B> QLEN theirs
  1
END
{
    redis-cli -p "$port" getjob from start
    redis-cli -p "$port" addjob theirs 3 0
} >/dev/null &
other=$!
"$2" run --target "$addresses" --delete-jobs "$folder/others.scn" >"$folder/out" 2>&1
wait "$other"
expect '^scn: deleted 2 .*jobs'
expect '^✓ .*Another client adds a job'
[ "$(count_jobs)" -eq 1 ]

redis-cli -p "$port" getjob from theirs >/dev/null
"$2" run --target "$addresses" --delete-jobs "$files/1.scn" >"$folder/out" 2>&1
expect '^scn: deleted 1 .*job'

# A node that says nothing is no node.
kill -STOP "$daemon"
if "$2" run --target "$addresses" "$files/1.scn" >"$folder/out"; then
    echo "ran on a node that is frozen"
    exit 1
fi
expect 'Disque node: no reply'
kill -CONT "$daemon"
stop_daemon

# Shipped scenarios leave a server as it was, and its other clients can go on.
look() {
    redis-cli -p "$port" config get '*'
    redis-cli -p "$port" cluster nodes
}
start_daemon "$1" 1
port=${addresses##*:}
look >"$folder/before"
"$2" run --target "$addresses" --timeout 200ms scenarios/leaving scenarios/persistence scenarios/protocol scenarios/server \
    scenarios/conformance/server >"$folder/out" || true
expect '^✓ '
look | diff "$folder/before" -
redis-cli -p "$port" addjob shop order 0 | grep -q '^D-'
stop_daemon
