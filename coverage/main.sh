#!/bin/sh
# Builds a CMake project with gcc, runs its tests, and reports line and branch coverage in build/coverage.
# Run it from the project's root directory. Any arguments are passed to cmake. Only the totals go to standard output.
# It honors CC, CXX, CFLAGS and CXXFLAGS. If you select another version of gcc, set GCOV to its gcov.
#
# The file to copy is docs/ci/coverage.sh. In mockd's source tree, coverage/bundle generates it from coverage/main.sh
# and its three tools: coverage-wrap, save_counters.c and report.py.
set -eu
exec 3>&1 >&2
cd -P .
out=$PWD/build/coverage
tools=$out/coverage-tools

main() {
    # An earlier build would contribute its counters and the data of deleted sources.
    rm -rf "$out"
    mkdir -p "$tools/compilers"
    write_tools
    python3 -I "$tools/report.py" "$out" --check-settings
    if ${CC:-cc} -dM -E - </dev/null | grep -q __clang__; then
        reject_compiler
    fi
    ${CC:-cc} -fPIC -c "$tools/save_counters.c" -o "$tools/program.o"
    ${CC:-cc} -fPIC -c "$tools/save_counters.c" -o "$tools/library.o" -DSHARED_LIBRARY
    use_wrapper

    cmake -S . -B "$out" "$@" -DCMAKE_BUILD_TYPE=Debug
    if grep -Eqs '^set\(CMAKE_(C|CXX)_COMPILER_ID ".*Clang' "$out"/CMakeFiles/*/CMake*Compiler.cmake; then
        reject_compiler
    fi
    cmake --build "$out"
    check_instrumentation

    # Programs that the build ran, such as code generators, are not tests.
    find "$out" -name '*.gcda' -delete

    # After a failed test, still write the reports, unless no test has recorded any coverage.
    status=0
    ctest --test-dir "$out" --no-tests=error --output-on-failure --output-junit ctest.xml || status=$?
    if [ "$status" -ne 0 ] && [ -z "$(find "$out" -name '*.gcda')" ]; then
        exit "$status"
    fi
    python3 -I "$tools/report.py" "$out" >&3
    exit "$status"
}

reject_compiler() {
    echo "coverage.sh: the compiler is clang, but gcov needs gcc; run the script with CC=gcc CXX=g++"
    exit 1
}

# A project can set its own compiler or its own launcher, so the wrapper is both.
# shellcheck disable=SC2016 # the new scripts expand these variables
use_wrapper() {
    # These must stay out of PATH, where they could find themselves.
    printf '#!/bin/sh\nexec "${0%%/*}/../coverage-wrap" %s "$@"\n' "${CC:-cc}" >"$tools/compilers/cc"
    printf '#!/bin/sh\nexec "${0%%/*}/../coverage-wrap" %s "$@"\n' "${CXX:-c++}" >"$tools/compilers/c++"
    chmod +x "$tools/coverage-wrap" "$tools"/compilers/*
    export CC="$tools/compilers/cc" CXX="$tools/compilers/c++"
    for step in C_COMPILER CXX_COMPILER C_LINKER CXX_LINKER; do
        export "CMAKE_${step}_LAUNCHER=$tools/coverage-wrap"
    done

    # If the project's launcher is ccache, it must run the wrapper every time. Its prefix cannot contain spaces.
    export CCACHE_DISABLE=1 CCACHE_PREFIX=coverage-wrap PATH="$PATH:$tools"
}

check_instrumentation() {
    find "$out" -name '*.c.o' -o -name '*.cc.o' -o -name '*.cpp.o' -o -name '*.cxx.o' | while IFS= read -r object; do
        if [ ! -e "${object%.o}.gcno" ]; then
            echo "coverage.sh: $object was built without coverage; let CC and CXX choose the compiler"
            exit 1
        fi
    done
}

write_tools() {
    cp "$(dirname "$0")/coverage-wrap" "$tools"

    cp "$(dirname "$0")/save_counters.c" "$tools"

    cp "$(dirname "$0")/report.py" "$tools"
}

main "$@"
