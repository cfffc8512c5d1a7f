#!/bin/sh
# Checks that scripts/deps lists missing packages before running sudo, installs nothing if INSTALL_DEPS=no, shows apt's
# output only if it fails, and rejects an old CMake. Also checks that `make test` asks it for the tools that the coverage
# tests need.
set -eu
deps=$PWD/scripts/deps
required_cmake=$(sed -n 's/^cmake_minimum_required(VERSION \(.*\))$/\1/p' CMakeLists.txt)
test_commands=$(make --dry-run test)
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
echo "$test_commands" | grep '^scripts/deps ' | grep -qw lcov

INSTALL_DEPS=yes "$deps" absent-package >output 2>&1
grep -q 'PASSWORD PROMPT' output
sed '/PASSWORD PROMPT/,$d' output | grep -q absent-package

INSTALL_DEPS=no "$deps" absent-package >output 2>&1
grep -q absent-package output
[ "$(grep -c 'PASSWORD PROMPT' output)" -eq 0 ]

# Python would import any directory, such as this project's coverage/.
mkdir absent
INSTALL_DEPS=no "$deps" python3-absent 2>&1 | grep -q python3-absent

stub sudo 'exec "$@"'
stub apt-get 'echo APT OUTPUT; echo APT WARNING >&2'
INSTALL_DEPS=yes "$deps" absent-package >output 2>&1
grep -q absent-package output
[ "$(wc -l <output)" -eq 1 ]

stub apt-get 'echo APT OUTPUT; echo APT ERROR >&2; exit 100'
if INSTALL_DEPS=yes "$deps" absent-package >output 2>&1; then exit 1; fi
grep -q 'APT OUTPUT' output
grep -q 'APT ERROR' output

export INSTALL_DEPS=no
for version in 3.31.6 4.3.1; do
    stub cmake "echo cmake version $version"
    if "$deps" >output 2>&1; then exit 1; fi
    grep -q "$version.*$required_cmake.*docs/install.md" output
done
for version in "$required_cmake.0" 4.10.0; do
    stub cmake "echo cmake version $version"
    "$deps"
done
