#!/bin/sh
# Checks that scripts/deps lists missing packages before running sudo, and installs nothing if INSTALL_DEPS=no.
set -eu
deps=$PWD/scripts/deps
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

stub() {
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}
stub id 'echo 1000'
stub apt-get 'exit 1'
stub sudo 'echo PASSWORD PROMPT'
export PATH="$dir:$PATH"

set -x
INSTALL_DEPS=yes "$deps" absent-package >output 2>&1
grep -q 'PASSWORD PROMPT' output
sed '/PASSWORD PROMPT/,$d' output | grep -q absent-package

INSTALL_DEPS=no "$deps" absent-package >output 2>&1
grep -q absent-package output
[ "$(grep -c 'PASSWORD PROMPT' output)" -eq 0 ]
