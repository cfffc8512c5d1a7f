# With no library but libevent, mockd and disque-server can be built, installed and started.
set(folder ${BINARY}/only_mockd)
file(REMOVE_RECURSE ${folder}/installed ${folder}/pkgconfig ${folder}/install_manifest.txt)

include(${SOURCE}/tests/support/run.cmake)

# pkg-config finds libevent and nothing else.
run("libevent is missing" pkg-config --variable=pcfiledir libevent_core)
string(STRIP "${output}" found)
file(COPY ${found}/libevent_core.pc ${found}/libevent_extra.pc DESTINATION ${folder}/pkgconfig)
set(ENV{PKG_CONFIG_LIBDIR} ${folder}/pkgconfig)

run("cannot configure" ${CMAKE_COMMAND} -S ${SOURCE} -B ${folder} -G Ninja -DTESTTUBE_ONLY_MOCKD=ON
    -DCMAKE_C_COMPILER=${CC})
if(NOT EXISTS ${folder}/install_manifest.txt)
    message(SEND_ERROR "install_manifest.txt does not exist yet, so sudo cmake --install would create it as root")
endif()
run("cannot build" ${CMAKE_COMMAND} --build ${folder})
run("cannot install" ${CMAKE_COMMAND} --install ${folder} --prefix ${folder}/installed)
run("mockd does not start" ${folder}/installed/bin/mockd --version)
run("disque-server does not start" ${folder}/installed/bin/disque-server --version)
if(NOT output MATCHES "^Disque server v=")
    message(SEND_ERROR "disque-server says ${output}")
endif()
