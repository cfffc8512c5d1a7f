# The part of mockd_discover_tests that runs in CTest. select_test.c describes the protocol. The caller lists the user's
# test properties in property_names, and stores the value of each in property_NAME.
cmake_policy(PUSH)
cmake_policy(VERSION 4.4)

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

function(mockd_set_properties test)
    foreach(name IN LISTS ARGN)
        if(DEFINED property_${name})
            set_tests_properties("${test}" PROPERTIES ${name} "${property_${name}}")
        endif()
    endforeach()
endfunction()

# Adds a test that prints `reason` and fails. A fatal error would keep CTest from running the tests of other programs.
function(mockd_add_failing_test target reason)
    add_test(${target}_NOT_LISTED sh -c [[printf '%s\n' "$0" && exit 1]] "mockd: cannot list the tests of ${target}: ${reason}")

    # Other properties, such as WILL_FAIL, could make it pass.
    mockd_set_properties(${target}_NOT_LISTED LABELS DISABLED)
endfunction()

function(mockd_add_tests target command build_directory cmake)
    get_filename_component(property_WORKING_DIRECTORY "${property_WORKING_DIRECTORY}" ABSOLUTE BASE_DIR "${build_directory}")
    list(APPEND property_names WORKING_DIRECTORY)
    list(REMOVE_DUPLICATES property_names)
    list(GET command -1 program)

    # CTest applies the modifications to the result of ENVIRONMENT, to which `reset` returns.
    set(modifications "")
    foreach(modification IN LISTS property_ENVIRONMENT_MODIFICATION)
        string(REPLACE ";" "\\;" modification "${modification}")
        list(APPEND modifications --modify "${modification}")
    endforeach()

    set(timeout_s 60)
    execute_process(COMMAND "${cmake}" -E env ${property_ENVIRONMENT}
                            "${cmake}" -E env ${modifications} MOCKD_INTERNAL_TEST=list ${command}
                    WORKING_DIRECTORY "${property_WORKING_DIRECTORY}" TIMEOUT ${timeout_s} INPUT_FILE /dev/null
                    OUTPUT_VARIABLE output ERROR_VARIABLE errors RESULT_VARIABLE result)
    if(NOT result EQUAL 0)
        string(SUBSTRING "${errors}" 0 10000 errors) # Linux limits the size of an argument
        mockd_add_failing_test(${target} "${program} failed (${result})\n${errors}")
        if(result EQUAL "${property_SKIP_RETURN_CODE}")
            set_tests_properties(${target}_NOT_LISTED PROPERTIES SKIP_RETURN_CODE 1)
        endif()
        return()
    endif()

    string(REGEX MATCHALL "mockd-test:[0-9a-f]*" entries "${output}")
    list(LENGTH entries total)
    if(total EQUAL 0)
        mockd_add_failing_test(${target} "${program} passed no test to cmocka_run_group_tests")
        return()
    endif()

    set(number 0)
    foreach(entry IN LISTS entries)
        math(EXPR number "${number} + 1")
        string(REPLACE "mockd-test:" "" hex ${entry})
        math(EXPR uses_${hex} "${uses_${hex}} + 1")
        set(occurrence ${uses_${hex}})

        mockd_decode_hex("${hex}" name)
        set(test "${target}.${name}")
        if(occurrence GREATER 1)
            string(APPEND test " (${occurrence})")
        endif()

        add_test("${test}" ${command})
        mockd_set_properties("${test}" ${property_names})

        # CTest adds these to the user's values.
        set_tests_properties("${test}" PROPERTIES
                             ENVIRONMENT MOCKD_INTERNAL_TEST=${total}:${occurrence}:${hex}:.${target}.${number}
                             SKIP_REGULAR_EXPRESSION "mockd: the test was skipped")
    endforeach()
endfunction()

cmake_policy(POP)
