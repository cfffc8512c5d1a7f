# A project that embeds the source tree instead of using an installed copy. FetchContent works the same way.
cmake_minimum_required(VERSION 3.25)
project(embedded LANGUAGES C)

add_subdirectory(../../.. disque-mockd EXCLUDE_FROM_ALL)
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBEVENT REQUIRED IMPORTED_TARGET libevent_core)

enable_testing()
foreach(suffix "" _static)
    add_executable(job${suffix} ../outside/job.c)
    target_link_libraries(job${suffix} PRIVATE mockd::lab${suffix})
    add_test(NAME job${suffix} COMMAND job${suffix})

    add_executable(shop${suffix} ../../../client/examples/test_shop.c)
    target_link_libraries(shop${suffix} PRIVATE mockd::clock${suffix} disq::disq${suffix} PkgConfig::LIBEVENT)
    add_test(NAME shop${suffix} COMMAND shop${suffix})
endforeach()
