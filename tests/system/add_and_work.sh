#!/bin/bash
# Fails unless a program like those of docs/workers adds three jobs and handles them. `scn sweep` runs this.
# usage: add_and_work.sh COMMAND...
set -eu
program=("$@")
perhaps_added=()
exec {control}<>"/dev/tcp/${DISQUE_CONTROL/:/\/}"

# run BODY...: lets the program add these jobs, and ends it by SIGTERM once it has printed each.
run() {
    declare -A printed=()
    exec {lines}< <(exec "${program[@]}" "$DISQUE_NODES" orders "$@")
    worker=$!
    while [ "${#printed[@]}" -lt "$#" ]; do
        read -r -u "$lines" line || { echo "the program has ended"; exit 1; }
        printed[${line#perhaps added: }]=1
        [[ $line != perhaps* ]] || perhaps_added+=("${line#perhaps added: }")
    done
    kill "$worker"
    wait "$worker"
}

run tea cups spoons
# steps LINE...: sends these steps to the control port. Each must succeed.
steps() {
    for step in "$@"; do
        printf '%s\r\n' "$step" >&"$control"
        read -r -u "$control" reply
        [[ $reply != -* ]] || { echo "$step: $reply"; exit 1; }
    done
}

# A job that was perhaps added comes within some minutes. If none comes, it was not added.
for job in "${perhaps_added[@]}"; do
    steps "consume others = B queue=orders" "advance 5m" "cancel others" "check delivery"
    read -r -u "$control" found # "3 added, 3 delivered"
    [[ $found = *" 3 delivered"* ]] || run "$job"
done
