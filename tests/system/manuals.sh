#!/bin/sh
# Checks that each program's man page mentions all of its options and their keyword values, and that --help fits in
# 80 columns. The line with the documentation path is exempt from the width limit.
# usage: manuals.sh MOCKD SCN
set -eu

# usage: check PROGRAM MAN_PAGE [COMMAND]
check() {
    if "$1" ${3:-} --help | grep -v '^  /' | grep -E '.{81}'; then
        echo "the --help lines above exceed 80 columns"
        exit 1
    fi
    for option in $("$1" ${3:-} --help | grep -e '^ *--' | grep -oE -e '--[a-z][a-z-]*|[a-z]+([|][a-z]+)+' | sort -u); do
        if ! sed 's/\\-/-/g' "$2" | grep -qF -e "$option"; then
            echo "$2 does not mention $option"
            exit 1
        fi
    done
}

check "$1" mockd/mockd.1
check "$2" scenarios/scn/runner/scn.1
check "$2" scenarios/scn/runner/scn.1 sweep
check "$2" scenarios/scn/runner/scn.1 bench
