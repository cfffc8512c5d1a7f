# The project that test_discover_tests.py builds against an installed package.
cmake_minimum_required(VERSION 4.4)
project(discovery C)

find_package(mockd REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(TEST_DEPS REQUIRED IMPORTED_TARGET libevent_core cmocka)
enable_testing()

add_executable(fixture fixture.c)
target_link_libraries(fixture PRIVATE mockd::clock PkgConfig::TEST_DEPS)
mockd_discover_tests(fixture PROPERTIES TIMEOUT 120 LABELS "fast;mail")

add_executable(plain plain.c)
target_link_libraries(plain PRIVATE PkgConfig::TEST_DEPS)
file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/data)
mockd_discover_tests(plain WORKING_DIRECTORY data PROPERTIES ENVIRONMENT "GREETING=hello;UNUSED=1")

add_executable(unbuilt EXCLUDE_FROM_ALL plain.c)
mockd_discover_tests(unbuilt)
