# A toolchain file for the builds that the pages run. They use the same commands, but take a quarter of the time.
# The optimized programs and libraries are tested by `make bench`, fixtures/runners and system/embedded.
set(CMAKE_C_FLAGS_RELEASE "-O0 -DNDEBUG" CACHE STRING "")
set(CMAKE_C_FLAGS_RELWITHDEBINFO "-O0 -DNDEBUG" CACHE STRING "")
