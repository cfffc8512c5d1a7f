# Checks that the installed libraries export only the public API and can be used from CMake, pkg-config and C++.
# FLAGS contains the compiler flags that the libraries require, and LINK_FLAGS any that apply only to linking.
set(prefix ${BINARY}/tests/prefix)
set(project ${BINARY}/tests/outside)
file(REMOVE_RECURSE ${prefix} ${project})

include(${SOURCE}/tests/support/run.cmake)

run("cannot install" ${CMAKE_COMMAND} --install ${BINARY} --prefix ${prefix})
if(output MATCHES "\\.scn\n")
    message(SEND_ERROR "cmake --install lists every example scenario:\n${output}")
endif()
run("scn --help failed" ${prefix}/bin/scn --help)
if(NOT output MATCHES "/prefix/share/doc/disque-mockd/docs\n")
    message(SEND_ERROR "scn --help does not locate the installed documentation:\n${output}")
endif()
run("the installed documentation has dead links" ${PYTHON} ${SOURCE}/tests/docs/links.py ${prefix})
file(GLOB_RECURSE library ${prefix}/libdisq.so)
cmake_path(GET library PARENT_PATH libraries)

# Exports that no header declares: the libc functions that libmockd-clock overrides, and the functions in libmockd that it calls.
set(undeclared_exports clock_gettime gettimeofday time timespec_get timerfd_settime getentropy getrandom poll connect
    getsockname getpeername getsockopt setsockopt write writev send sendto sendmsg mockd_internal_connect mockd_internal_receive)
list(JOIN undeclared_exports "|" undeclared_exports)

# Checks that `file` exports exactly the functions declared in `headers`. Sanitizer and coverage symbols (those with a
# leading underscore, and gcov's mangle_path) are ignored, as are the undeclared exports above.
function(check_symbols file headers)
    set(text "")
    foreach(header ${headers})
        file(READ ${prefix}/include/${header} more)
        string(APPEND text "${more}")
    endforeach()
    string(REGEX REPLACE "/\\*([^*]|\\*+[^*/])*\\*+/" "" text "${text}")
    run("cannot list symbols" ${NM} -g --defined-only ${ARGN} ${libraries}/${file})
    string(REGEX MATCHALL "[TDBR] [a-zA-Z0-9_]+" symbols "${output}")
    foreach(symbol ${symbols})
        string(SUBSTRING ${symbol} 2 -1 symbol)
        if(NOT symbol MATCHES "^_|^mangle_path$|^(${undeclared_exports})$" AND NOT text MATCHES "[^a-z0-9_]${symbol}\\(")
            message(SEND_ERROR "${file} exports ${symbol}, which is not declared in ${headers}")
        endif()
    endforeach()
    string(REGEX MATCHALL "\n[A-Za-z_][A-Za-z0-9_ *()]*[ *](disq|mockd)_[a-z_]+\\(" calls "${text}")
    foreach(call ${calls})
        string(REGEX REPLACE ".*[ *]([a-z0-9_]+)\\($" "\\1" name "${call}")
        if(NOT call MATCHES "typedef" AND NOT output MATCHES "T ${name}\n")
            message(SEND_ERROR "${file} does not export ${name}, which is declared in ${headers}")
        endif()
    endforeach()
endfunction()

check_symbols(libdisq.so disq/disq.h -D)
check_symbols(libdisq.a disq/disq.h)
check_symbols(libmockd.so "mockd/mockd.h;mockd/serve.h" -D)
check_symbols(libmockd.a "mockd/mockd.h;mockd/serve.h")
check_symbols(libmockd-lab.so mockd/lab.h -D)
check_symbols(libmockd-lab.a mockd/lab.h)
check_symbols(libmockd-clock.so mockd/clock.h -D)
check_symbols(libmockd-clock.a mockd/clock.h)

run("objdump failed" ${OBJDUMP} -p ${libraries}/libdisq.so)
if(NOT output MATCHES "SONAME +libdisq\\.so\\.[0-9]+\\.[0-9]+\n")
    message(SEND_ERROR "libdisq.so has no SONAME with the minor version:\n${output}")
endif()

# Packagers often give the library directory as an absolute path.
set(packager ${BINARY}/tests/packager)
run("cannot configure with an absolute libdir" ${CMAKE_COMMAND} --fresh -G Ninja -S ${SOURCE} -B ${packager}
    -DMOCKD_TESTS=OFF -DCMAKE_INSTALL_PREFIX=/usr -DCMAKE_INSTALL_LIBDIR=/usr/lib64)
file(STRINGS ${packager}/installed/disq.pc variables LIMIT_COUNT 3)
if(NOT variables STREQUAL [[prefix=${pcfiledir}/../..;libdir=${prefix}/lib64;includedir=${prefix}/include]])
    message(SEND_ERROR "disq.pc in /usr/lib64/pkgconfig has the wrong directories: ${variables}")
endif()

if(NOT CXX)
    message("skipped: the external project, because a C++ compiler is not installed")
    return()
endif()
set(ENV{PKG_CONFIG_PATH} ${libraries}/pkgconfig)
run("cannot configure" ${CMAKE_COMMAND} -G Ninja -S ${SOURCE}/tests/system/outside -B ${project}
    -DCMAKE_PREFIX_PATH=${prefix} -DCMAKE_CXX_COMPILER=${CXX} "-DCMAKE_EXE_LINKER_FLAGS=${LINK_FLAGS}"
    "-DCMAKE_C_FLAGS=${FLAGS} -Wall -Wextra -Werror" "-DCMAKE_CXX_FLAGS=${FLAGS} -Wall -Wextra -Wshadow -Werror")
run("cannot build" ${CMAKE_COMMAND} --build ${project})
# The program and the libraries must find their dependencies through RPATH alone.
unset(ENV{LD_LIBRARY_PATH})
run("cannot run without LD_LIBRARY_PATH" ${project}/shared)
set(ENV{LD_LIBRARY_PATH} ${libraries})
foreach(program shared static pkgconfig cplusplus)
    run("${program} failed" ${project}/${program})
    if(NOT output STREQUAL "hello\n")
        message(SEND_ERROR "${program}: expected hello, got ${output}")
    endif()
endforeach()
foreach(program shop_shared shop_static shop_pkgconfig)
    run("${program} failed" ${project}/${program})
endforeach()
