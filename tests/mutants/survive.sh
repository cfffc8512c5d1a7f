#!/bin/bash
# Plants one mutant after the other, and prints which scenario of scenarios/guarantees shows it, and in how many runs: a fault
# has another result then. Fails unless as many mutants are found as MINIMUM says.
# usage: survive.sh SCN-MUTANTS MINIMUM
set -u

scn=$1
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
found=0

try() { MUTANT=$1 "$scn" survive --durations 1s,18s --allow duplicate,after-ack,lost "$2" 2>&1 | cat; } # without a pipe, bash reports a crash

for scenario in scenarios/guarantees/*.scn; do
    try none "$scenario" >"$folder/$(basename "$scenario")"
done
for mutant in $(sed -n 's/.*is_planted("\([a-z0-9-]*\)").*/\1/p' "$(dirname "$0")/mutants.c" | sort); do
    for scenario in scenarios/guarantees/*.scn; do
        if ! try "$mutant" "$scenario" | cmp -s - "$folder/$(basename "$scenario")"; then
            printf '%-24s %-20s %5s\n' "$mutant" "$(basename "$scenario" .scn)" "$(grep -o '[0-9]* faults' "$folder/$(basename "$scenario")")"
            found=$((found + 1))
            break
        fi
    done
done
[ "$found" -ge "$2" ]
