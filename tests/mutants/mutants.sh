#!/bin/bash
# Plants one mutant after the other, and has `explore` find it: prints by which seed, how many lines the shortened
# scenario has, and what it says. Fails if a mutant is not found, or its scenario is long.
# usage: mutants.sh EXPLORE-MUTANTS [MUTANT ...]; with --quick scenarios are not shortened
set -u

explore=$1
shift
shorten=yes
if [ "${1:-}" = --quick ]; then
    shorten=no
    shift
fi
[ $# -gt 0 ] || set -- $(sed -n 's/.*is_planted("\([a-z0-9-]*\)").*/\1/p' "$(dirname "$0")/mutants.c" | sort)
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
failed=0

printf '%-24s %5s %6s  %s\n' mutant seeds lines found
for mutant; do
    mkdir "$folder/$mutant"
    MUTANT=$mutant "$explore" --seeds 1..3000 --jobs 1 --first --output-dir "$folder/$mutant" \
        $([ $shorten = yes ] || echo --as-drawn) >"$folder/said"
    file=$(echo "$folder/$mutant"/*.scn)
    if [ ! -f "$file" ]; then
        echo "$mutant was not found:"
        cat "$folder/said"
        failed=1
        continue
    fi
    seed=${file##*-}
    lines=$(grep -vc '^#' "$file")
    printf '%-24s %5s %6s  %s\n' "$mutant" "${seed%.scn}" "$lines" "$(sed -n '1s/^# //p' "$file")"
    if [ $shorten = yes ] && [ "$lines" -gt 20 ]; then
        cat "$file"
        failed=1
    fi
done
exit $failed
