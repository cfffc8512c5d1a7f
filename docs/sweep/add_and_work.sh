#!/bin/bash
# Checks that a program like the examples in docs/workers adds and processes three jobs. Intended to be run by `scn sweep`.
# usage: add_and_work.sh COMMAND...
set -eu
program=("$@")
unconfirmed=()
exec {control}<>"/dev/tcp/${MOCKD_CONTROL/:/\/}"

# run_worker BODY...: runs the program to add these jobs, and stops it with SIGTERM once it has printed every body.
run_worker() {
    declare -A printed=()
    exec {lines}< <(exec "${program[@]}" "$DISQUE_NODES" orders "$@")
    worker=$!
    while [ "${#printed[@]}" -lt "$#" ]; do
        read -r -u "$lines" line || { echo "the program exited before printing every job"; exit 1; }
        printed[${line#maybe added: }]=1
        [[ $line != maybe* ]] || unconfirmed+=("${line#maybe added: }")
    done
    kill "$worker"
    wait "$worker"
}

run_worker tea cups spoons
# run_steps STEP...: sends each step to the control port, and exits if a step fails.
run_steps() {
    for step in "$@"; do
        printf '%s\r\n' "$step" >&"$control"
        read -r -u "$control" reply
        [[ $reply != -* ]] || { echo "$step: $reply"; exit 1; }
    done
}

# If the program could not tell whether a job was added, consume for five minutes and add the job again if it does not arrive.
for job in "${unconfirmed[@]}"; do
    run_steps "consume others = B queue=orders" "advance 5m" "cancel others" "check guarantees"
    read -r -u "$control" summary # for example, "3 added, 3 delivered"
    [[ $summary = *" 3 delivered"* ]] || run_worker "$job"
done
