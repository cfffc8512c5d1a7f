#!/bin/sh
# The manual of each program names all of its options, and the words that they take. No line of --help is longer than 80 columns,
# except for the path of the documentation.
# usage: manuals.sh MOCKD SCN
set -eu

# check PROGRAM MANUAL [COMMAND]
check() {
    if "$1" ${3:-} --help | grep -v '^  /' | grep -E '.{81}'; then
        echo "these lines of --help are too long"
        exit 1
    fi
    for option in $("$1" ${3:-} --help | grep -e '^ *--' | grep -oE -e '--[a-z][a-z-]*|[a-z]+([|][a-z]+)+' | sort -u); do
        if ! sed 's/\\-/-/g' "$2" | grep -qF -e "$option"; then
            echo "$2 does not name $option"
            exit 1
        fi
    done
}

check "$1" mockd/mockd.1
check "$2" scenarios/scn/runner/scn.1
check "$2" scenarios/scn/runner/scn.1 survive
check "$2" scenarios/scn/runner/scn.1 sweep
check "$2" scenarios/scn/runner/scn.1 proxy
check "$2" scenarios/scn/runner/scn.1 bench
