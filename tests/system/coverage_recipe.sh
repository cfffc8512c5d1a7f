#!/bin/sh
# Checks that the coverage job in docs/ci.md reports a source file as uncovered if no test links it, that it counts
# correctly when several threads run the same code, and that it ignores a dependency from FetchContent.
set -eu
command -v lcov >/dev/null || { echo "skipped: lcov is not installed"; exit 77; }
recipe=$(sed -nE 's/^    - ((cmake -S|cmake --build|ctest|lcov|genhtml) .*)/\1/p' docs/ci.md)
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"

mkdir dependency
echo 'int send_order(void) { return 0; }' >dependency/orders.c
echo 'add_library(orders orders.c)' >dependency/CMakeLists.txt
tar -cf dependency.tar dependency

echo 'int send_order(void); int sell(void) { return send_order(); }' >sell.c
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
include(FetchContent)
FetchContent_Declare(dependency URL ${PROJECT_SOURCE_DIR}/dependency.tar)
FetchContent_MakeAvailable(dependency)
add_library(shop sell.c refund.c)
target_link_libraries(shop orders)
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
