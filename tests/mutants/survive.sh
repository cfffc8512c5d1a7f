#!/bin/bash
# Runs `scn survive` on scenarios/guarantees against each mutant. Prints the first scenario whose output differs from
# the baseline, along with that scenario's fault count. Fails if fewer than MINIMUM mutants are detected.
# usage: survive.sh SCN-MUTANTS MINIMUM
set -u

scn=$1
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
detected=0

run_survive() { MUTANT=$1 "$scn" survive --durations 1s,18s --allow duplicate,after-ack,lost "$2" 2>&1 | cat; } # the pipe suppresses bash's crash message

for scenario in scenarios/guarantees/*.scn; do
    run_survive none "$scenario" >"$dir/$(basename "$scenario")"
done
for mutant in $(sed -n 's/.*mutant_enabled("\([a-z0-9-]*\)").*/\1/p' "$(dirname "$0")/mutants.c" | sort); do
    for scenario in scenarios/guarantees/*.scn; do
        if ! run_survive "$mutant" "$scenario" | cmp -s - "$dir/$(basename "$scenario")"; then
            printf '%-24s %-20s %5s\n' "$mutant" "$(basename "$scenario" .scn)" "$(grep -o '[0-9]* faults' "$dir/$(basename "$scenario")")"
            detected=$((detected + 1))
            break
        fi
    done
done
[ "$detected" -ge "$2" ]
