# An external project that uses the installed libraries from C and C++, through both CMake targets and pkg-config.
cmake_minimum_required(VERSION 4.4)
project(outside LANGUAGES C CXX)

set(CMAKE_C_STANDARD 11)
add_compile_definitions(EXPECTED_STDC_VERSION=201112L)
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are none, and clang would need another tool

find_package(mockd 0.3 REQUIRED) # also finds disq
find_package(disq 0.3 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(LAB REQUIRED IMPORTED_TARGET mockd-lab)
pkg_check_modules(EVENT REQUIRED IMPORTED_TARGET libevent_core)

add_executable(shared job.c c11.c)
target_link_libraries(shared PRIVATE mockd::lab disq::disq)

add_executable(static job.c c11.c)
target_link_libraries(static PRIVATE mockd::lab_static)

add_executable(pkgconfig job.c)
target_link_libraries(pkgconfig PRIVATE PkgConfig::LAB)

# Build the installed example, which runs on the cluster's virtual clock.
find_file(SHOP share/doc/disque-mockd/client/examples/test_shop.c REQUIRED)
pkg_check_modules(CLOCK REQUIRED IMPORTED_TARGET mockd-clock disq)
foreach(variant shared static pkgconfig)
    add_executable(shop_${variant} ${SHOP} c11.c)
    target_link_libraries(shop_${variant} PRIVATE PkgConfig::EVENT)
endforeach()
target_link_libraries(shop_shared PRIVATE mockd::clock disq::disq)
target_link_libraries(shop_static PRIVATE mockd::clock_static disq::disq_static)
target_link_libraries(shop_pkgconfig PRIVATE PkgConfig::CLOCK)

add_executable(cplusplus job.cpp)
target_link_libraries(cplusplus PRIVATE mockd::lab disq::disq PkgConfig::EVENT)

enable_testing()
foreach(program shared static pkgconfig cplusplus shop_shared shop_static shop_pkgconfig)
    add_test(NAME ${program} COMMAND ${program})
endforeach()
