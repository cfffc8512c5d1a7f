#!/bin/bash
# Checks that the example programs exit if GETJOB returns no job, and that they report an error if their first
# argument is not a valid address.
# usage: examples_empty_queue.sh MOCKD EXAMPLES
set -eo pipefail
export MOCKD=$1
. fixtures/shell/mockd.sh

disque fault any on GETJOB always : reply 'nil[]'
"$2/hello" "$DISQUE_NODES" | grep -x 'no job received'
"$2/events" "$DISQUE_NODES" | grep -x 'no job received'

for program in hello events producer worker; do
    status=0
    output=$("$2/$program" no-port: <<<job 2>&1) || status=$?
    grep 'got "no-port:"' <<<"$output"
    [[ $status == 1 ]]
done
