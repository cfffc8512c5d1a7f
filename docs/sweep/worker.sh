#!/bin/bash
# Checks that a worker processes three jobs. Intended to be run by `scn sweep`. usage: worker.sh WORKER
# The worker is run as `WORKER NODES orders`, must print `ID BODY` for each job it receives, and is stopped with SIGTERM.
set -eu
exec {control}<>"/dev/tcp/${MOCKD_CONTROL/:/\/}"
printf '%s\r\n' "produce A queue=orders count=3 every=1ms retry=10s" "advance 1s" >&"$control"
read -r -u "$control" _
read -r -u "$control" _
exec {jobs}< <(exec "$1" "$DISQUE_NODES" orders)
worker=$!
declare -A handled=()
while [ "${#handled[@]}" -lt 3 ] && read -r -u "$jobs" _ body; do
    handled[$body]=1
done
kill "$worker"
wait "$worker" || [ "$?" = 143 ] # 128 + SIGTERM
[ "${#handled[@]}" = 3 ]
