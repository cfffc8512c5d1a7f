#!/bin/sh
# Checks that the lcov commands in docs/ci.md report a source file as uncovered if no test links it.
set -eu
command -v lcov >/dev/null || { echo "skipped: lcov is not installed"; exit 77; }
recipe=$(sed -nE 's/^    - ((lcov|genhtml) .*)/\1/p' docs/ci.md)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

echo 'int sell(void) { return 0; }' >sell.c
echo 'int refund(void) { return 1; }' >refund.c
echo 'int sell(void); int main(void) { return sell(); }' >test.c
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.25)
project(shop C)
add_library(shop sell.c refund.c)
add_executable(test_shop test.c)
target_link_libraries(test_shop shop)
END
CC=gcc cmake -S . -B build -DCMAKE_C_FLAGS=--coverage
cmake --build build
build/test_shop

set -x
sh -ec "$recipe"
lcov --summary build/coverage.info 2>&1 | grep -F '(2 of 3 lines)'
find coverage -name refund.c.gcov.html | grep .
