#!/bin/sh
# Builds a CMake project with gcc, runs its tests, and reports line and branch coverage in build/coverage.
# Run it from the project's root directory. Any arguments are passed to cmake. Only the totals go to standard output.
# It honors CC, CXX, CFLAGS and CXXFLAGS. If you select another version of gcc, set GCOV to its gcov.
#
# The file to copy is docs/ci/coverage.sh. In mockd's source tree, coverage/bundle generates it from coverage/main.sh
# and the files that write_tools names.
set -eu
exec 3>&1 >&2
cd -P .
out=$PWD/build/coverage
tools=$out/coverage-tools

main() {
    # An earlier build would contribute its counters and the data of deleted sources.
    rm -rf "$out"
    mkdir -p "$tools/compilers" "$tools/links"
    write_tools
    python3 -I "$tools/report.py" "$out" --check-settings
    if ${CC:-cc} -dM -E - </dev/null | grep -q __clang__; then
        reject_compiler
    fi
    ${CC:-cc} -fPIC -c "$tools/save_counters.c" -o "$tools/program.o"
    ${CC:-cc} -fPIC -c "$tools/save_counters.c" -o "$tools/library.o" -DSHARED_LIBRARY
    echo '{ __gcov_master; coverage_libraries; };' >"$tools/exports"
    printf '%s\n' fork execl execle execlp execv execve execvp | sed 's/.*/& __gcov_&/' >"$tools/fork_and_exec"
    use_wrapper

    cmake -S . -B "$out" "$@" -DCMAKE_BUILD_TYPE=Debug
    if grep -Eqs '^set\(CMAKE_(C|CXX)_COMPILER_ID ".*Clang' "$out"/CMakeFiles/*/CMake*Compiler.cmake; then
        reject_compiler
    fi
    cmake --build "$out" --config Debug
    check_instrumentation
    reset_counters

    # After a failed test, still write the reports, unless no test has recorded any coverage.
    status=0
    ctest --test-dir "$out" -C Debug --no-tests=error --output-on-failure --output-junit ctest.xml || status=$?
    find "$out" -name '*.gcda' -empty -delete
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
# shellcheck disable=SC2016,SC2059 # the new scripts expand these variables, and share a format
use_wrapper() {
    # These must stay out of PATH, where they could find themselves. Each is also the wrapper's one-word compiler.
    script='#!/bin/sh\n[ -z "$COVERAGE_WRAPPED" ] || exec %s "$@"\nexec "${0%%/*}/../coverage-wrap" "$0" "$@"\n'
    printf "$script" "${CC:-cc}" >"$tools/compilers/cc"
    printf "$script" "${CXX:-c++}" >"$tools/compilers/c++"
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

# Programs that the build ran, such as code generators, are not tests. Leaves the files writable for a service that drops
# its privileges, and could not create them.
reset_counters() {
    find "$out" -name '*.gcda' -delete
    find "$tools/links" -name starts -delete -exec sh -c 'umask 0 && truncate --size=4 "$@"' - {} +
    find "$out" -name '*.gcno' ! -name '*.inline.gcno' \
        -exec sh -c 'umask 0 && for notes; do : >"${notes%.gcno}.gcda"; done' - {} +
}

write_tools() {
    cp "$(dirname "$0")/coverage-wrap" "$tools"

    cp "$(dirname "$0")/save_counters.c" "$tools"

    cp "$(dirname "$0")/receipt.c" "$tools"

    cp "$(dirname "$0")/report.py" "$tools"
}

main "$@"
