#!/bin/bash
# Checks that the regression test in docs/incidents.md fails until both of the guide's fixes have been made.
# usage: incidents.sh MOCKD PYTHON
set -euo pipefail
export MOCKD=$1
python=$2

if ! "$python" -c 'import redis'; then
    echo "skipped: redis-py is not installed"
    exit 77
fi

dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cp --parents docs/workers/worker.py "$dir"
cp fixtures/shell/mockd.sh "$dir"
sed -n '/^set -euo pipefail/,/^```/p' docs/incidents.md | sed -e '$d' -e "s|python3|$python|" >"$dir/incident.sh"
cd "$dir"

# usage: expect_failure PATTERN
expect_failure() {
    if bash incident.sh >output 2>&1 || ! grep -q "$1" output; then
        echo "expected a failure that prints $1, got:"
        cat output
        exit 1
    fi
}

expect_failure '^lost .* the only replica was on A'

sed -i 's/REPLICATE 1/REPLICATE 2/' incident.sh
expect_failure '^> welcome$'

# Make the handler idempotent: it skips a job that is already in its log.
sed -i 's/print(body.decode()/if body.decode() not in open("sent.log").read().split(): &/' docs/workers/worker.py
bash incident.sh
