#!/bin/sh
# Checks that the script that users copy matches its sources in coverage/.
if ! coverage/bundle | diff -u docs/ci/coverage.sh -; then
    echo "docs/ci/coverage.sh is stale; edit the files in coverage/, and run: coverage/bundle >docs/ci/coverage.sh"
    exit 1
fi
