#!/bin/bash
# Checks that a program like the examples in docs/workers adds and processes three jobs. The program must print
# the body of each job that it processes, and "maybe added: BODY" if it cannot tell whether it added a job.
# usage: scn sweep -- add_and_work.sh COMMAND...
set -eu
program=("$@")
unconfirmed_bodies=()                           # the jobs that the program reported as "maybe added"
exec {control}<>"/dev/tcp/${MOCKD_CONTROL/://}" # connects to mockd's control port, as /dev/tcp/HOST/PORT

fail() {
    echo "$1"
    exit 1
}

# Runs the program to add one job per argument, and stops it with SIGTERM once it has printed every body.
run_worker() {
    local -A printed_bodies=()
    local output line body
    exec {output}< <(exec "${program[@]}" "$DISQUE_NODES" orders "$@")
    local worker_pid=$!

    while ((${#printed_bodies[@]} < $#)); do
        read -r -u "$output" line || fail "the program exited before printing every job"
        if [[ -z $line ]]; then
            continue
        fi
        body=${line#maybe added: }
        printed_bodies[$body]=1
        if [[ $line == maybe* ]]; then
            unconfirmed_bodies+=("$body")
        fi
    done
    kill "$worker_pid"
    wait "$worker_pid"
}

run_step() {
    local step=$1 reply
    printf '%s\r\n' "$step" >&"$control"
    read -r -u "$control" reply
    [[ $reply != -* ]] || fail "$step: $reply" # an error reply starts with "-"
}

run_worker tea cups spoons

# An unconfirmed job may still arrive, so consume for five minutes, and add it again only if a job is missing.
for body in "${unconfirmed_bodies[@]}"; do
    run_step "consume others = B queue=orders"
    run_step "advance 5m"
    run_step "cancel others"
    run_step "check guarantees"
    read -r -u "$control" summary # the second line of that reply, such as "3 added, 3 delivered"
    if [[ $summary != *" 3 delivered"* ]]; then
        run_worker "$body"
    fi
done
