# mockd_discover_tests(TARGET [WORKING_DIRECTORY DIR] [PROPERTIES NAME VALUE ...])
#
# Registers each cmocka test of the executable TARGET with CTest, as TARGET.TEST. Each runs as add_test and
# set_tests_properties would run the program. DIR is relative to the current build directory, which is the default.
#
# This links select_test.c into the program, and makes CTest run add_tests.cmake whenever it starts. Because the tests are
# listed only then, the list is never out of date, and a broken program cannot fail the build. CMake's own
# discover_tests would not do: it passes if a program lists no test, and runs no test at all if one listing fails.
#
# The project's policies stay in effect, because they decide how add_test runs a program.

# CTest ignores an unknown property, so a misspelled one, or an option of gtest_discover_tests, would go unnoticed.
function(mockd_internal_check_property name)
    set(known
        ATTACHED_FILES ATTACHED_FILES_ON_FAIL COST DEPENDS DISABLED ENVIRONMENT ENVIRONMENT_MODIFICATION
        FAIL_REGULAR_EXPRESSION FIXTURES_CLEANUP FIXTURES_REQUIRED FIXTURES_SETUP LABELS MEASUREMENT
        PASS_REGULAR_EXPRESSION PROCESSOR_AFFINITY PROCESSORS REQUIRED_FILES RESOURCE_GROUPS RESOURCE_LOCK RUN_SERIAL
        SKIP_REGULAR_EXPRESSION SKIP_RETURN_CODE TIMEOUT TIMEOUT_AFTER_MATCH TIMEOUT_SIGNAL_GRACE_PERIOD
        TIMEOUT_SIGNAL_NAME WILL_FAIL WORKING_DIRECTORY)
    if(NOT name IN_LIST known)
        message(FATAL_ERROR "mockd_discover_tests: expected a test property such as TIMEOUT, got \"${name}\"")
    endif()
endfunction()

function(mockd_internal_link_selector target)
    set(source "${CMAKE_CURRENT_FUNCTION_LIST_DIR}/select_test.c")
    set(language C)
    set(options -w -std=gnu11) # the project's warnings and standard are meant for its own code
    if(NOT CMAKE_C_COMPILER_LOADED)
        set(language CXX)
        set(options -w)
    endif()

    target_sources(${target} PRIVATE "${source}")
    target_link_options(${target} PRIVATE LINKER:--wrap=_cmocka_run_group_tests,--wrap=_skip)
    # The source defines a feature macro, which must precede every header.
    set_source_files_properties("${source}" TARGET_DIRECTORY ${target}
                                PROPERTIES LANGUAGE ${language} COMPILE_OPTIONS "${options}"
                                           SKIP_PRECOMPILE_HEADERS ON SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()

# Stores the command that add_test would use for the target, as a list of generator expressions.
function(mockd_internal_get_command target result)
    set(prefixes TEST_LAUNCHER)
    cmake_policy(GET CMP0158 emulator_policy)
    if(CMAKE_CROSSCOMPILING OR NOT emulator_policy STREQUAL "NEW")
        list(APPEND prefixes CROSSCOMPILING_EMULATOR)
    endif()

    list(TRANSFORM prefixes REPLACE ".+" "$<GENEX_EVAL:$<TARGET_PROPERTY:${target},\\0>>")
    set(${result} ${prefixes} $<TARGET_FILE:${target}> PARENT_SCOPE)
endfunction()

# Makes CTest run `code`, whose generator expressions are evaluated for the configuration under test.
function(mockd_internal_include_in_ctest target code)
    set(script "${CMAKE_CURRENT_BINARY_DIR}/${target}_tests")
    set_property(DIRECTORY APPEND PROPERTY TEST_INCLUDE_FILES "${script}.cmake")

    get_property(is_multi_config GLOBAL PROPERTY GENERATOR_IS_MULTI_CONFIG)
    if(NOT is_multi_config)
        file(GENERATE OUTPUT "${script}.cmake" CONTENT "${code}")
        return()
    endif()

    # As with add_test, the case of `ctest -C` does not matter, and CTest explains an unknown configuration.
    file(GENERATE OUTPUT "${script}-$<UPPER_CASE:$<CONFIG>>.cmake" CONTENT "${code}")
    file(WRITE "${script}.cmake" "
string(TOUPPER \"\${CTEST_CONFIGURATION_TYPE}\" mockd_config)
include(\"${script}-\${mockd_config}.cmake\" OPTIONAL RESULT_VARIABLE mockd_script)
if(NOT mockd_script)
    add_test(${target}_NOT_LISTED NOT_AVAILABLE)
endif()
")
endfunction()

function(mockd_discover_tests target)
    # cmake_parse_arguments would drop empty values. Bracket arguments preserve a value that is a list, or has quotes.
    set(names "")
    set(assignments "")
    set(has_properties FALSE)
    set(index 1)
    while(index LESS ARGC)
        set(name "${ARGV${index}}")
        math(EXPR index "${index} + 1")
        if(name STREQUAL "PROPERTIES")
            set(has_properties TRUE)
            continue()
        endif()

        if(NOT has_properties AND NOT name STREQUAL "WORKING_DIRECTORY")
            message(FATAL_ERROR "mockd_discover_tests: expected WORKING_DIRECTORY or PROPERTIES, got \"${name}\"")
        endif()
        mockd_internal_check_property("${name}")
        if(index EQUAL ARGC)
            message(FATAL_ERROR "mockd_discover_tests: expected a value after ${name}")
        endif()

        list(APPEND names ${name})
        string(APPEND assignments "    set(property_${name} [==[${ARGV${index}}]==])\n")
        math(EXPR index "${index} + 1")
    endwhile()

    mockd_internal_link_selector(${target})
    mockd_internal_get_command(${target} command)
    mockd_internal_include_in_ctest(${target} "
include([==[${CMAKE_CURRENT_FUNCTION_LIST_DIR}/add_tests.cmake]==])
function(mockd_add_target) # limits the scope of the variables
    set(property_names ${names})
${assignments}
    mockd_add_tests(${target} [==[${command}]==] [==[${CMAKE_CURRENT_BINARY_DIR}]==] [==[${CMAKE_COMMAND}]==])
endfunction()
mockd_add_target()
")
endfunction()
