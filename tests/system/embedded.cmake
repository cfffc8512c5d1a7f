# Checks that add_subdirectory provides the same targets and include paths as find_package, even with LTO, and that
# our build targets, functions and cache variables have a prefix.
include(${SOURCE}/tests/support/run.cmake)

set(dir ${BINARY}/tests/embedded)
run("cannot configure" ${CMAKE_COMMAND} --fresh -G Ninja -S ${SOURCE}/tests/system/embedded -B ${dir})
run("cannot build" ${CMAKE_COMMAND} --build ${dir})
run("a program failed" ${CMAKE_CTEST_COMMAND} --test-dir ${dir} --output-on-failure --no-tests=error)

# disq must be compiled against the parent project's hiredis, whose header pulls in an identifying string.
set(dir ${BINARY}/tests/embedded_hiredis)
set(configure ${CMAKE_COMMAND} -G Ninja -S ${SOURCE}/tests/system/embedded/own_hiredis -B ${dir})
run("cannot configure with a late hiredis" ${configure} --fresh -DHIREDIS_IS_LATE=ON)
if(NOT output MATCHES "before[ \n]+adding")
    message(FATAL_ERROR "expected a warning about the order of hiredis and disque-mockd:\n${output}")
endif()
run("cannot configure with the parent's hiredis" ${configure} -DHIREDIS_IS_LATE=OFF)
run("cannot build with the parent's hiredis" ${CMAKE_COMMAND} --build ${dir} --target disq_shared)
file(STRINGS ${dir}/disque-mockd/libdisq.so markers REGEX "hiredis of the parent project")
if(NOT markers)
    message(FATAL_ERROR "disq was not compiled against the parent project's hiredis")
endif()
