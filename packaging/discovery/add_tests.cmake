# The part of mockd_discover_tests that runs in CTest. select_test.c describes the protocol. The including script defines
# mockd_set_properties, which applies the user's properties to a test.
cmake_policy(PUSH)
cmake_policy(VERSION 3.10...3.25)

function(mockd_decode_hex hex result)
    string(REGEX MATCHALL ".." bytes "${hex}")
    set(text "")
    foreach(byte IN LISTS bytes)
        math(EXPR code "0x${byte}")
        string(ASCII ${code} character)
        string(APPEND text "${character}")
    endforeach()
    set(${result} "${text}" PARENT_SCOPE)
endfunction()

# Adds a test that fails with `reason`. A fatal error would keep CTest from running the tests of other programs.
function(mockd_add_failing_test target reason)
    add_test(${target}_NOT_LISTED sh -c [[printf '%s\n' "$0" && exit 1]] "mockd: cannot list the tests of ${target}: ${reason}")
    mockd_set_properties(${target}_NOT_LISTED)
endfunction()

# Extra arguments are the command of an emulator.
function(mockd_add_tests target program directory cmake)
    set(timeout_s 60)
    execute_process(COMMAND "${cmake}" -E env MOCKD_INTERNAL_TEST=list ${ARGN} "${program}"
                    WORKING_DIRECTORY "${directory}" TIMEOUT ${timeout_s} INPUT_FILE /dev/null
                    OUTPUT_VARIABLE output ERROR_VARIABLE errors RESULT_VARIABLE result)
    if(NOT result EQUAL 0)
        string(SUBSTRING "${errors}" 0 10000 errors) # Linux limits the size of an argument
        mockd_add_failing_test(${target} "${program} failed (${result})\n${errors}")
        return()
    endif()

    string(REGEX MATCHALL "mockd-test:[0-9a-f]*" entries "${output}")
    if(entries STREQUAL "")
        mockd_add_failing_test(${target} "${program} passed no test to cmocka_run_group_tests")
        return()
    endif()

    foreach(entry IN LISTS entries)
        string(REPLACE "mockd-test:" "" hex ${entry})
        math(EXPR uses_${hex} "${uses_${hex}} + 1")
        set(occurrence ${uses_${hex}})

        mockd_decode_hex("${hex}" name)
        set(test "${target}.${name}")
        if(occurrence GREATER 1)
            string(APPEND test " (${occurrence})")
        endif()

        add_test("${test}" ${ARGN} "${program}")
        mockd_set_properties("${test}")

        # CTest adds these to the user's values.
        set_tests_properties("${test}" PROPERTIES ENVIRONMENT MOCKD_INTERNAL_TEST=${occurrence}:${hex}
                             SKIP_REGULAR_EXPRESSION "mockd: the test was skipped")
    endforeach()
endfunction()

cmake_policy(POP)
