#!/bin/bash
# Tests that sweeping BullMQ and Celery gives the results in docs/sweep-redis.md, and runs the regression tests in docs/queues.
# usage: queues.sh SCN DIR bullmq|celery|rq, where DIR is a scratch directory
set -eu
scn=$1
dir=$2
queue=$3
mkdir -p "$dir"

# require NAME COMMAND...: skips the test if COMMAND fails, reporting NAME as the missing dependency.
require() {
    dependency=$1
    shift
    "$@" >"$dir/$queue.log" 2>&1 || { echo "skipped: $dependency is not installed"; exit 77; }
}

# expect STATUS PATTERN OPTION VALUE COMMAND...: checks that sweeping COMMAND exits with STATUS and prints a line matching PATTERN.
expect() {
    expected_status=$1
    pattern=$2
    option=$3
    value=$4
    shift 4
    status=0
    "$scn" sweep --quick "$option" "$value" --spawn 'redis-server --port {port} --bind 127.0.0.1 --save ""' -- "$@" >"$dir/output" 2>&1 || status=$?
    if [[ $status != "$expected_status" ]] || ! grep -q -e "$pattern" "$dir/output"; then
        echo "$*: exited with $status; expected status $expected_status and output matching '$pattern':"
        cat "$dir/output"
        exit 1
    fi
}

require redis-server redis-server --version
case $queue in
bullmq)
    require "BullMQ (npm install failed)" npm install --prefix "$dir" --prefer-offline --no-audit --no-fund bullmq@6 ioredis@6 jest@30 ./fixtures/node
    export NODE_PATH=$dir/node_modules
    expect 1 "handled more than once: .*; the same adds-a-job-to-the-queue was resent$" --only adds-a-job-to-the-queue,reply-lost \
        node docs/queues/orders.js
    expect 0 " 0 failed$" --only adds-a-job-to-the-queue node docs/queues/orders.js safe
    SCN=$scn "$dir/node_modules/.bin/jest" --config '{}' --rootDir docs/queues
    ;;
rq)
    require "RQ 2" python3 -c "import rq.intermediate_queue, pytest"
    SCN=$scn PYTHONPATH=fixtures/pytest python3 -m pytest -p no:cacheprovider -p pytest_mockd docs/queues/test_orders.py
    ;;
celery)
    require python3-celery /usr/bin/python3 -c "import celery, redis"
    expect 1 "^✗ failed in 1 run: not handled: tea$" --only BRPOP,reply-lost /usr/bin/python3 docs/queues/orders.py
    expect 1 "^✗ failed in 1 run: not handled: cups spoons tea$" --only BRPOP,hang /usr/bin/python3 docs/queues/orders.py
    expect 1 "^failed: exit status 1$" --fault "fault any on BRPOP : hang" /usr/bin/python3 docs/queues/orders.py
    ;;
esac
