#!/bin/bash
# Checks that a program like the examples in docs/workers adds and processes three jobs. The program must print
# the body of each job that it processes, and exit with status 0 on SIGTERM.
# usage: scn sweep --allow added-twice -- add_and_work.sh COMMAND...
set -eu
bodies=(tea cups spoons)
declare -A printed_bodies=()

exec {output}< <(exec "$@" "$DISQUE_NODES" orders "${bodies[@]}")
worker_pid=$!

while ((${#printed_bodies[@]} < ${#bodies[@]})); do
    if ! read -r -u "$output" line; then
        echo "the program exited before printing every job"
        exit 1
    fi
    if [[ -n $line ]]; then
        printed_bodies[$line]=1
    fi
done

kill "$worker_pid"
wait "$worker_pid"
