#!/bin/bash
# A sweep of BullMQ or Celery finds what docs/sweep-redis.md says, and the tests in docs/queues keep it.
# usage: queues.sh SCN DIR bullmq|celery|rq; DIR is for files of this test
set -eu
scn=$1
folder=$2
queue=$3
mkdir -p "$folder"

# needs WHAT COMMAND...: skips the test if the command fails.
needs() {
    what=$1
    shift
    "$@" >"$folder/$queue.log" 2>&1 || { echo "skipped: $what is not installed"; exit 77; }
}

# expect CODE PATTERN OPTION VALUE COMMAND...: the sweep must end with this code and print the pattern.
expect() {
    code=$1
    pattern=$2
    option=$3
    value=$4
    shift 4
    result=0
    "$scn" sweep --quick "$option" "$value" --spawn 'redis-server --port {port} --bind 127.0.0.1 --save ""' -- "$@" >"$folder/said" 2>&1 || result=$?
    if [[ $result != "$code" ]] || ! grep -q -e "$pattern" "$folder/said"; then
        echo "$*: ended with $result, expected $code and '$pattern':"
        cat "$folder/said"
        exit 1
    fi
}

needs redis-server redis-server --version
case $queue in
bullmq)
    needs "BullMQ, which npm cannot fetch," npm install --prefix "$folder" --prefer-offline --no-audit --no-fund bullmq@6 ioredis@6 jest@30 ./fixtures/node
    export NODE_PATH=$folder/node_modules
    expect 1 "handled more than once: .*; the same adds-a-job-to-the-queue was resent$" --only adds-a-job-to-the-queue,reply-lost \
        node docs/queues/orders.js
    expect 0 " 0 failed$" --only adds-a-job-to-the-queue node docs/queues/orders.js safe
    SCN=$scn "$folder/node_modules/.bin/jest" --config '{}' --rootDir docs/queues
    ;;
rq)
    needs "RQ 2" python3 -c "import rq.intermediate_queue, pytest"
    SCN=$scn PYTHONPATH=fixtures/pytest python3 -m pytest -p no:cacheprovider -p pytest_mockd docs/queues/test_orders.py
    ;;
celery)
    needs python3-celery /usr/bin/python3 -c "import celery, redis"
    expect 1 "^✗ failed in 1 run: not handled: tea$" --only BRPOP,reply-lost /usr/bin/python3 docs/queues/orders.py
    expect 1 "^✗ failed in 1 run: not handled: cups spoons tea$" --only BRPOP,hang /usr/bin/python3 docs/queues/orders.py
    expect 1 "^failed: exit status 1$" --fault "fault any on BRPOP : hang" /usr/bin/python3 docs/queues/orders.py
    ;;
esac
