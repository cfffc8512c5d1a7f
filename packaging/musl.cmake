# The toolchain of programs that run on any Linux: Debian's compiler for TESTTUBE_PROCESSOR, and musl, a C library whose licence
# lets everybody pass on what is linked with it. TESTTUBE_FILES has what scripts/debian-files fetched.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES TESTTUBE_PROCESSOR TESTTUBE_FILES)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${TESTTUBE_PROCESSOR})
set(CMAKE_C_COMPILER ${TESTTUBE_PROCESSOR}-linux-gnu-gcc)

set(debian_aarch64 arm64)
set(debian_x86_64 amd64)
set(musl ${TESTTUBE_FILES}/musl-dev:${debian_${TESTTUBE_PROCESSOR}})
set(specs ${musl}/gcc.specs) # with the paths at which the files are here
if(specs MATCHES " ")
    message(FATAL_ERROR "${specs}: the compiler takes no path with a space here; build in another folder")
endif()
if(NOT EXISTS ${specs})
    file(READ ${musl}/usr/lib/${TESTTUBE_PROCESSOR}-linux-musl/musl-gcc.specs text)
    string(REPLACE "/usr/" "${musl}/usr/" text "${text}")
    file(WRITE ${specs} "${text}")
endif()
set(CMAKE_C_FLAGS_INIT "-specs=${specs}")
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static -s")
