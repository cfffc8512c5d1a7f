# Checks that add_subdirectory provides the same targets and include paths as find_package, even with LTO, and that
# our build targets, functions and cache variables have a prefix.
include(${SOURCE}/tests/support/run.cmake)

set(dir ${BINARY}/tests/embedded)
run("cannot configure" ${CMAKE_COMMAND} --fresh -G Ninja -S ${SOURCE}/tests/system/embedded -B ${dir})
run("cannot build" ${CMAKE_COMMAND} --build ${dir})
run("a program failed" ${CMAKE_CTEST_COMMAND} --test-dir ${dir} --output-on-failure --no-tests=error)

# With gcc, RelWithDebInfo enables LTO in our libraries. They must not be compiled twice, and the parent needs no LTO to link.
set(dir ${BINARY}/tests/embedded_optimized)
run("cannot configure with RelWithDebInfo" ${CMAKE_COMMAND} --fresh -G Ninja -S ${SOURCE}/tests/system/embedded -B ${dir}
    -DCMAKE_BUILD_TYPE=RelWithDebInfo -DCMAKE_EXE_LINKER_FLAGS=-fno-lto)
file(STRINGS ${dir}/build.ninja fat_commands REGEX "-ffat-lto-objects")
if(fat_commands)
    message(FATAL_ERROR "the parent project compiles fat LTO objects")
endif()
run("cannot build with RelWithDebInfo" ${CMAKE_COMMAND} --build ${dir} --target job_static)
run("the optimized program failed" ${dir}/job_static)

# The FetchContent project in docs/install.md, which also installs its program here, must build only what it links.
set(dir ${BINARY}/tests/fetch_content)
file(REMOVE_RECURSE ${dir})
file(READ ${SOURCE}/docs/install.md page)
string(REGEX MATCH "cmake_minimum_required[^`]*FetchContent[^`]*" project "${page}")
file(WRITE ${dir}/CMakeLists.txt "${project}install(TARGETS test_mail)\n")
file(COPY ${SOURCE}/tests/docs/test_mail.c DESTINATION ${dir})

set(configure ${CMAKE_COMMAND} -G Ninja -S ${dir} -B ${dir}/build -DFETCHCONTENT_SOURCE_DIR_MOCKD=${SOURCE})
run("cannot configure with FetchContent" ${configure})
run("cannot build with FetchContent" ${CMAKE_COMMAND} --build ${dir}/build)
if(output MATCHES "(scn|mockd-server|mockd_lab|disq-example-hello)\\.dir")
    message(FATAL_ERROR "the parent project built ${CMAKE_MATCH_0}, which it does not link:\n${output}")
endif()
run("the discovered test failed" ${CMAKE_CTEST_COMMAND} --test-dir ${dir}/build --output-on-failure --no-tests=error
    -R "^test_mail\\.job_survives_node_crash$")

run("cannot install the parent project" ${CMAKE_COMMAND} --install ${dir}/build --prefix ${dir}/usr)
file(GLOB_RECURSE installed RELATIVE ${dir}/usr ${dir}/usr/*)
if(NOT installed STREQUAL "bin/test_mail")
    message(FATAL_ERROR "the parent project installed more than its program: ${installed}")
endif()

run("cannot configure with MOCKD_INSTALL" ${configure} -DMOCKD_INSTALL=ON)
run("cannot build with MOCKD_INSTALL" ${CMAKE_COMMAND} --build ${dir}/build)
run("cannot install with MOCKD_INSTALL" ${CMAKE_COMMAND} --install ${dir}/build --prefix ${dir}/usr)
run("MOCKD_INSTALL did not install scn" ${dir}/usr/bin/scn --version)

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
