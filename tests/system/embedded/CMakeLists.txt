# A project that embeds the source tree instead of using an installed copy.
cmake_minimum_required(VERSION 4.4)
project(embedded LANGUAGES C)

# Sets `result` to the names of all commands and cache variables, and of the targets in `dir` and below.
function(list_names dir result)
    get_cmake_property(commands COMMANDS)
    get_cmake_property(variables CACHE_VARIABLES)
    get_directory_property(names DIRECTORY ${dir} BUILDSYSTEM_TARGETS)
    get_directory_property(subdirs DIRECTORY ${dir} SUBDIRECTORIES)
    foreach(subdir IN LISTS subdirs)
        list_names(${subdir} subdir_names)
        list(APPEND names ${subdir_names})
    endforeach()
    list(APPEND names ${commands} ${variables})
    list(REMOVE_DUPLICATES names)
    set(${result} ${names} PARENT_SCOPE)
endfunction()

# Load CMake's modules first, so that their names are not attributed to disque-mockd.
include(CMakePackageConfigHelpers)
include(GNUInstallDirs)
find_package(Threads REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(LIBEVENT REQUIRED IMPORTED_TARGET libevent_core)
list_names(${PROJECT_SOURCE_DIR} own_names)

string(APPEND CMAKE_C_FLAGS " -flto=auto") # the static libraries must still contain machine code
set(CMAKE_C_STANDARD 11)
set(pages missing.c) # disque-mockd has a list of the same name
add_subdirectory(../../.. disque-mockd)

list_names(${PROJECT_SOURCE_DIR} names)
list(REMOVE_ITEM names ${own_names})
list(FILTER names EXCLUDE REGEX "^(_|CMAKE_|pkgcfg_lib_)") # created by CMake and its modules
list(FILTER names EXCLUDE REGEX "^(mockd|disq|scn|MOCKD|DISQ|SCN)")
if(names)
    message(FATAL_ERROR "these names must start with mockd, disq or scn: ${names}")
endif()

add_compile_definitions(EXPECTED_STDC_VERSION=201112L)
add_compile_options(-fno-lto) # so that the test can link these programs without LTO
enable_testing()
foreach(suffix "" _static)
    add_executable(job${suffix} ../outside/job.c ../outside/c11.c)
    target_link_libraries(job${suffix} PRIVATE mockd::lab${suffix})
    add_test(NAME job${suffix} COMMAND job${suffix})

    add_executable(shop${suffix} ../../../client/examples/test_shop.c ../outside/c11.c)
    target_link_libraries(shop${suffix} PRIVATE mockd::clock${suffix} disq::disq${suffix} PkgConfig::LIBEVENT)
    add_test(NAME shop${suffix} COMMAND shop${suffix})
endforeach()
