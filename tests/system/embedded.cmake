# Checks that add_subdirectory provides the same targets and include paths as find_package.
include(${SOURCE}/tests/support/run.cmake)

set(dir ${BINARY}/tests/embedded)
run("cannot configure" ${CMAKE_COMMAND} -G Ninja -S ${SOURCE}/tests/system/embedded -B ${dir} -DCMAKE_C_COMPILER=${CC})
run("cannot build" ${CMAKE_COMMAND} --build ${dir})
run("a program failed" ${CMAKE_CTEST_COMMAND} --test-dir ${dir} --output-on-failure --no-tests=error)
