# Toolchain file for static Linux binaries. It builds for MOCKD_ARCH with musl, whose license permits redistributing
# statically linked programs. MOCKD_STATIC_FILES is the directory of packages downloaded by scripts/debian-files.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES MOCKD_ARCH MOCKD_STATIC_FILES)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${MOCKD_ARCH})

set(debian_aarch64 arm64)
set(debian_x86_64 amd64)
set(musl ${MOCKD_STATIC_FILES}/musl-dev:${debian_${MOCKD_ARCH}})
set(musl_include ${musl}/usr/include/${MOCKD_ARCH}-linux-musl)
set(musl_lib ${musl}/usr/lib/${MOCKD_ARCH}-linux-musl)
set(linux_include ${MOCKD_STATIC_FILES}/linux-libc-dev:${debian_${MOCKD_ARCH}}/usr/include)
set(CMAKE_C_FLAGS_INIT "-idirafter ${linux_include} -idirafter ${linux_include}/${MOCKD_ARCH}-linux-gnu")
if(musl MATCHES " ")
    message(FATAL_ERROR "${musl}: the musl toolchain does not support spaces in paths; build in a different directory")
endif()
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static -s")

# Before 1.2.5, musl's string.h declares basename without parameters, which in C23 conflicts with libgen.h.
file(READ ${musl_include}/string.h original)
string(REPLACE "char *basename();" "" corrected "${original}")
if(NOT corrected STREQUAL original)
    file(WRITE ${musl_include}/string.h "${corrected}")
endif()

# Debian's stable releases have no cross compiler for GCC 16, but their clang supports every architecture.
if(NOT MOCKD_ARCH STREQUAL CMAKE_HOST_SYSTEM_PROCESSOR)
    set(CMAKE_C_COMPILER clang-22)
    set(CMAKE_C_COMPILER_TARGET ${MOCKD_ARCH}-linux-gnu) # the name under which clang finds libgcc
    string(APPEND CMAKE_C_FLAGS_INIT " -nostdlibinc -isystem ${musl_include}")
    foreach(kind EXE MODULE)
        string(APPEND CMAKE_${kind}_LINKER_FLAGS_INIT " -fuse-ld=lld -B${musl_lib} -L${musl_lib}")
    endforeach()
    return()
endif()

set(specs ${musl}/gcc.specs) # a copy of musl-gcc.specs that points to the unpacked package
if(NOT EXISTS ${specs})
    file(READ ${musl_lib}/musl-gcc.specs text)
    string(REPLACE "/usr/" "${musl}/usr/" text "${text}")
    file(WRITE ${specs} "${text}")
endif()
set(CMAKE_C_COMPILER gcc)
string(APPEND CMAKE_C_FLAGS_INIT " -specs=${specs}")
