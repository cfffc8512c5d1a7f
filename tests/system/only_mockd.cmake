# Checks that mockd and disque-server can be built, installed and started with libevent as their only dependency.
set(dir ${BINARY}/only_mockd)
file(REMOVE_RECURSE ${dir}) # core.cmake takes every object in it

include(${SOURCE}/tests/support/run.cmake)

# Hide every package except libevent from pkg-config.
run("libevent is missing" pkg-config --variable=pcfiledir libevent_core)
string(STRIP "${output}" found)
file(COPY ${found}/libevent_core.pc ${found}/libevent_extra.pc DESTINATION ${dir}/pkgconfig)
set(ENV{PKG_CONFIG_LIBDIR} ${dir}/pkgconfig)

run("cannot configure" ${CMAKE_COMMAND} -S ${SOURCE} -B ${dir} -G Ninja -DMOCKD_SERVER_ONLY=ON)
if(NOT EXISTS ${dir}/install_manifest.txt)
    message(SEND_ERROR "install_manifest.txt does not exist yet, so sudo cmake --install would create it as root")
endif()
run("cannot build" ${CMAKE_COMMAND} --build ${dir})
file(WRITE ${dir}/prefix/bin/disque-server "a real server")
run("cannot install" ${CMAKE_COMMAND} --install ${dir} --prefix ${dir}/prefix)
file(READ ${dir}/prefix/bin/disque-server real_server LIMIT 100)
if(NOT real_server MATCHES "^a real server")
    message(SEND_ERROR "cmake --install replaced an existing bin/disque-server")
endif()
if(NOT EXISTS ${dir}/prefix/share/doc/disque-mockd/LICENSE)
    message(SEND_ERROR "cmake --install did not install the license")
endif()
run("mockd does not start" ${dir}/prefix/bin/mockd --version)
run("disque-server does not start" ${dir}/prefix/libexec/mockd/disque-server --version)
if(NOT output MATCHES "^Disque server v=")
    message(SEND_ERROR "unexpected output from disque-server --version: ${output}")
endif()
