#!/bin/sh
# Checks that the coverage job in docs/ci.md reports a source file as uncovered if no test links it, and that it counts
# correctly when several threads run the same code.
set -eu
command -v lcov >/dev/null || { echo "skipped: lcov is not installed"; exit 77; }
recipe=$(sed -nE 's/^    - ((cmake -S|cmake --build|ctest|lcov|genhtml) .*)/\1/p' docs/ci.md)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

echo 'int sell(void) { return 0; }' >sell.c
echo 'int refund(void) { return 1; }' >refund.c
cat >test.c <<'END'
#include <pthread.h>
int sell(void);
static void *run(void *arg) { for (int i = 0; i < 1000000; i++) sell(); return arg; }
int main(void) { pthread_t thread; pthread_create(&thread, 0, run, 0); run(0); return pthread_join(thread, 0); }
END
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 3.25)
project(shop C)
add_library(shop sell.c refund.c)
add_executable(test_shop test.c)
target_link_libraries(test_shop shop pthread)
enable_testing()
add_test(NAME shop COMMAND test_shop)
END

set -x
CC=gcc sh -ec "$recipe"
lcov --summary build/coverage.info 2>&1 | grep -F '(3 of 4 lines)'
grep -x 'DA:1,2000000' build/coverage.info
find coverage -name refund.c.gcov.html | grep .
