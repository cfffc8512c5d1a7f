# Toolchain file for static Linux binaries. It uses Debian's gcc for MOCKD_ARCH with musl, whose license permits redistributing
# statically linked programs. MOCKD_STATIC_FILES is the directory of packages downloaded by scripts/debian-files.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES MOCKD_ARCH MOCKD_STATIC_FILES)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${MOCKD_ARCH})
set(CMAKE_C_COMPILER ${MOCKD_ARCH}-linux-gnu-gcc)

set(debian_aarch64 arm64)
set(debian_x86_64 amd64)
set(musl ${MOCKD_STATIC_FILES}/musl-dev:${debian_${MOCKD_ARCH}})
set(specs ${musl}/gcc.specs) # a copy of musl-gcc.specs that points to the unpacked package
if(specs MATCHES " ")
    message(FATAL_ERROR "${specs}: the musl toolchain does not support spaces in paths; build in a different directory")
endif()
if(NOT EXISTS ${specs})
    file(READ ${musl}/usr/lib/${MOCKD_ARCH}-linux-musl/musl-gcc.specs text)
    string(REPLACE "/usr/" "${musl}/usr/" text "${text}")
    file(WRITE ${specs} "${text}")
endif()
set(CMAKE_C_FLAGS_INIT "-specs=${specs}")
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static -s")
