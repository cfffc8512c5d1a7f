#!/bin/bash
# Checks that a program like the examples in docs/workers adds and processes three jobs. The program must print
# the body of each job that it processes.
# usage: scn sweep --allow added-twice -- add_and_work.sh COMMAND...
# shellcheck source-path=SCRIPTDIR
set -eu
bodies=(tea cups spoons)
log=$(mktemp)
trap 'rm -f "$log"' EXIT
. "$(dirname "$0")/../../fixtures/shell/mockd.sh"

# The program may resend an ADDJOB, and adds all of its jobs again when it is restarted.
disque start-service worker --output "$log" "$@" "$DISQUE_NODES" orders "${bodies[@]}"
disque drain orders added=3..9
disque stop-services

for body in "${bodies[@]}"; do
    if ! grep -qx "$body" "$log"; then
        echo "the program did not print the job $body" >&2
        exit 1
    fi
done
