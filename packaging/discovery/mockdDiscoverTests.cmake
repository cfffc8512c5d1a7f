# mockd_discover_tests(TARGET [WORKING_DIRECTORY DIR] [PROPERTIES NAME VALUE ...])
#
# Registers each cmocka test of the executable TARGET with CTest, as TARGET.TEST. PROPERTIES, such as TIMEOUT, apply to each
# test. The program runs in DIR, which defaults to the current build directory.
#
# This links select_test.c into the program, and makes CTest run add_tests.cmake whenever it starts. Because the tests are
# listed only then, the list is never out of date, and a broken program cannot fail the build.
cmake_policy(PUSH)
cmake_policy(VERSION 3.10...3.25) # the package file includes this for projects that never call the function

function(mockd_discover_tests target)
    cmake_parse_arguments(PARSE_ARGV 1 arg "" "WORKING_DIRECTORY" "PROPERTIES")
    if(DEFINED arg_UNPARSED_ARGUMENTS)
        message(FATAL_ERROR "mockd_discover_tests: expected WORKING_DIRECTORY or PROPERTIES, got ${arg_UNPARSED_ARGUMENTS}")
    endif()
    get_filename_component(directory "${arg_WORKING_DIRECTORY}" ABSOLUTE BASE_DIR "${CMAKE_CURRENT_BINARY_DIR}")

    set(source "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/select_test.c")
    target_sources(${target} PRIVATE "${source}")
    target_link_options(${target} PRIVATE LINKER:--wrap=_cmocka_run_group_tests,--wrap=_skip)
    # The source defines a feature macro, which must precede every header.
    set_source_files_properties("${source}" TARGET_DIRECTORY ${target}
                                PROPERTIES SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)

    # Bracket arguments preserve a value that is a list, or contains quotes.
    set(properties "")
    foreach(word IN LISTS arg_PROPERTIES)
        string(APPEND properties " [==[${word}]==]")
    endforeach()

    set(script "${CMAKE_CURRENT_BINARY_DIR}/${target}_tests")
    file(GENERATE OUTPUT "${script}-$<CONFIG>.cmake" CONTENT "
function(mockd_set_properties test)
    set_tests_properties(\"\${test}\" PROPERTIES WORKING_DIRECTORY [==[${directory}]==]${properties})
endfunction()
include([==[${CMAKE_CURRENT_FUNCTION_LIST_DIR}/add_tests.cmake]==])
mockd_add_tests(${target} [==[$<TARGET_FILE:${target}>]==] [==[${directory}]==] [==[${CMAKE_COMMAND}]==]
                $<TARGET_PROPERTY:${target},CROSSCOMPILING_EMULATOR>)
")

    get_property(is_multi_config GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
    if(is_multi_config)
        file(WRITE "${script}.cmake" "include(\"${script}-\${CTEST_CONFIGURATION_TYPE}.cmake\")\n")
    else()
        file(GENERATE OUTPUT "${script}.cmake" CONTENT "include([==[${script}-$<CONFIG>.cmake]==])\n")
    endif()
    set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${script}.cmake")
endfunction()

cmake_policy(POP)
