# Builds the library that is preloaded into real Disque, and sets real_library_source to a C file that embeds it.
add_library(mockd_preload MODULE EXCLUDE_FROM_ALL
    base/bytes.c
    base/map.c
    model/sim/clock.c
    model/sim/rng.c
    real/directory.c
    real/frame.c
    real/protocol.c
    real/preload/disque.c
    real/preload/event_loop.c
    real/preload/lifetime.c
    real/preload/observer.c
    real/preload/rewrite.c
    real/preload/sockets.c
    real/preload/system.c
    real/preload/turn.c
)

# The library runs in a process that was not built with our flags, so it must not be instrumented. It names no libc and no
# symbol versions, and so binds to whichever libc disque-server uses, even if mockd itself is static or built elsewhere.
# Its code must therefore not rely on the size of a type in which musl and glibc differ, such as pthread_attr_t.
target_link_libraries(mockd_preload PRIVATE mockd_base_flags gcc)
target_compile_options(mockd_preload PRIVATE -O2 -fno-lto -fno-sanitize=all -fno-profile-arcs -U_FORTIFY_SOURCE -ffunction-sections
                                             -fdata-sections)
target_link_options(mockd_preload PRIVATE -nostdlib -s LINKER:--gc-sections LINKER:--unresolved-symbols=ignore-all)

set(real_library_source ${CMAKE_CURRENT_BINARY_DIR}/real/host/library.c)
add_custom_command(OUTPUT ${real_library_source}
    COMMAND ${CMAKE_COMMAND} -DIN=$<TARGET_FILE:mockd_preload> -DOUT=${real_library_source}
            -DHEADER=mockd/real/host/processes.h -DARRAY=real_library -DSIZE=real_library_size
            -P ${PROJECT_SOURCE_DIR}/mockd/embed.cmake
    DEPENDS mockd_preload ${PROJECT_SOURCE_DIR}/mockd/embed.cmake
    VERBATIM)
