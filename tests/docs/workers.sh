#!/bin/bash
# Tests that the example worker for LANGUAGE in docs/workers passes a fault sweep, and does not lose or corrupt a job.
# usage: workers.sh SCN DIR LANGUAGE, where DIR is a scratch directory
set -eu
scn=$1
dir=$2
language=$3

# require NAME COMMAND...: skips the test if COMMAND fails, reporting NAME as the missing dependency.
require() {
    dependency=$1
    shift
    "$@" >"$dir/$language.log" 2>&1 || { echo "skipped: $dependency is not installed"; exit 77; }
}

mkdir -p "$dir/vendor"
case $language in
python)
    require python3-redis /usr/bin/python3 -c "import redis"
    worker=(/usr/bin/python3 docs/workers/worker.py)
    ;;
node)
    # --before ignores later releases of ioredis and its dependencies, which could break this test and block our release.
    require "ioredis (npm install failed)" \
        npm install --before=2027-01-08 --prefix "$dir" --prefer-offline --no-audit --no-fund ioredis@6
    export NODE_PATH=$dir/node_modules
    worker=(node docs/workers/worker.js)
    ;;
go)
    export GO111MODULE=off GOPATH=/usr/share/gocode # Debian installs Go packages here
    require golang-github-gomodule-redigo-dev go list github.com/gomodule/redigo/redis
    go build -o "$dir/worker" docs/workers/worker.go
    worker=("$dir/worker")
    ;;
php)
    require php-predis php -r "require 'Predis/autoload.php'; pcntl_async_signals(true);"
    echo "<?php require 'Predis/autoload.php';" >"$dir/vendor/autoload.php" # replaces the autoloader that Composer would generate
    worker=(php -d "include_path=$dir:/usr/share/php" docs/workers/worker.php)
    ;;
ruby)
    require ruby-redis ruby -e 'require "redis"'
    worker=(ruby docs/workers/worker.rb)
    ;;
esac
# Use --only to skip the setup commands that client libraries send when they connect.
"$scn" sweep --jobs 4 --quick --only connect,ADDJOB,GETJOB,ACKJOB --allow added-twice -- docs/sweep/add_and_work.sh "${worker[@]}"

# A restart adds the jobs above again, so this sweep gives the worker none to add, and allows no failure.
"$scn" sweep --jobs 4 --quick --only GETJOB,ACKJOB,killed-before,killed-after,terminated -- docs/sweep/worker.sh "${worker[@]}"

export MOCKD=${scn%/*}/mockd
. fixtures/shell/mockd.sh
. tests/docs/signal_program.sh

# assert_prints BODY [ARG...]: runs the worker on the queue `orders`, and checks that its first job has this body.
assert_prints() {
    local printed
    read -r printed < <(exec timeout --foreground --signal KILL 20 "${worker[@]}" "$DISQUE_NODES" orders "${@:2}")
    signal_program TERM
    wait "$!"
    [[ $printed == "$1" ]]
}

# An ADDJOB is retried if its connection closes, although the worker cannot tell whether it added the job.
disque new 3 clock=wall
disque fault any on ADDJOB : close
assert_prints tea tea

# The worker leaves a partitioned node, where the job would never arrive.
disque new 3 clock=wall config.cluster-node-timeout=1000
disque partition A '|' B C
disque command B ADDJOB orders tea 5000 REPLICATE 1
assert_prints tea

# It stays on a node that has only lost one peer.
disque new 3 clock=wall config.cluster-node-timeout=1000
disque crash C
disque fault polled = A on GETJOB after 3 : delay 1ms # only to detect a poll after A has noticed the crash
timeout --foreground --signal KILL 20 "${worker[@]}" "$DISQUE_NODES" orders &
disque hits polled 1 within 20s
signal_program TERM
wait "$!"
disque expect B GETJOB x0

# The password comes from the environment.
disque new 3 clock=wall config.requirepass=hunter2
DISQUE_PASSWORD=hunter2 assert_prints tea tea

# A rejected password is not logged. The worker gives up on its ADDJOB after ten seconds.
DISQUE_PASSWORD=hunter3 timeout --signal KILL 60 "${worker[@]}" "$DISQUE_NODES" orders tea >"$dir/$language.log" 2>&1 || true
grep -q "invalid password\|AUTH. failed" "$dir/$language.log"
[[ $(<"$dir/$language.log") != *hunter3* ]]

# A job whose output fails is not acknowledged. SIGTERM lets the worker finish that job, unless it has already exited.
disque new 3 clock=wall
disque fault fetched = A on GETJOB with-job : delay 1ms # only to detect the delivery
timeout --foreground --signal KILL 20 "${worker[@]}" "$DISQUE_NODES" orders tea >/dev/full &
disque hits fetched 1 within 20s
signal_program TERM || true
wait "$!" || true
disque jobs | grep state=outstanding

# A job is added with a TTL of one week.
disque new 3 clock=wall
disque command A PAUSE orders out # keeps the job in its queue, so that SHOW can find it
disque fault polled = A on GETJOB : delay 1ms # only to detect that the worker has finished adding jobs
timeout --foreground --signal KILL 20 "${worker[@]}" "$DISQUE_NODES" orders tea &
disque hits polled 1 within 20s
signal_program TERM
wait "$!"
id=$(disque command A QPEEK orders 1 | grep '^D-')
remaining_s=$(disque command A SHOW "$id" | grep -x -A 1 ttl | tail -n 1)
week_s=$((7 * 24 * 3600))
((remaining_s > week_s - 60 && remaining_s <= week_s))

# A second SIGTERM does not interrupt a job. A pipe holds 16 pages, so a job that prints 24 runs until we read its output.
unset PYTHONUNBUFFERED # otherwise a signal cuts Python's print short
printf -v body '%0*d' $((24 * $(getconf PAGESIZE))) 0
disque new 3 clock=wall
exec 3< <(exec timeout --foreground --signal KILL 20 "${worker[@]}" "$DISQUE_NODES" orders "$body")
read -r -N 1 first_byte <&3 # waits for the job to start
for _ in 1 2; do
    signal_program TERM
    sleep 0.2 # lets the worker receive this signal, because two pending signals would merge into one
done
[[ $first_byte$(cat <&3) == "$body" ]]
wait "$!"
disque drain orders within 1s

# ioredis decodes replies as UTF-8 by default, which would replace these bytes.
if [[ $language == node ]]; then
    disque command A ADDJOB binary $'\xff\xfe' 0
    LC_ALL=C read -r body < <(exec timeout 20 "${worker[@]}" "$DISQUE_NODES" binary)
    signal_program TERM
    [[ $body == $'\xff\xfe' ]]
fi
