add_custom_target(fuzz-all)

# Adds a fuzz test built from NAME.c. Extra arguments are libraries to link. The test replays corpus/NAME. With the fuzz
# preset, it also runs libFuzzer on that seed corpus for MOCKD_FUZZ_SECONDS.
function(add_fuzz_test name)
    set(corpus ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${name})
    add_executable(${name} ${name}.c)
    target_link_libraries(${name} PRIVATE mockd_flags ${ARGN})
    add_dependencies(fuzz-all ${name})
    if(NOT MOCKD_FUZZ)
        target_sources(${name} PRIVATE ../support/fuzz_replay.c)
        add_labeled_test(fuzz/${name} fuzz COMMAND ${name} ${corpus})
        return()
    endif()

    set(new_corpus ${PROJECT_BINARY_DIR}/corpus/${name}) # keep newly discovered inputs out of the source tree
    file(MAKE_DIRECTORY ${new_corpus})
    target_link_options(${name} PRIVATE -fsanitize=fuzzer)

    # Override libFuzzer's crash exit code (77), which ctest would report as a skipped test.
    add_labeled_test(fuzz/${name} fuzz
        COMMAND ${name} -error_exitcode=1 -timeout=10 -max_total_time=${MOCKD_FUZZ_SECONDS}
                -artifact_prefix=${new_corpus}- ${new_corpus} ${corpus})
    math(EXPR timeout "600 + ${MOCKD_FUZZ_SECONDS}")
    set_tests_properties(fuzz/${name} PROPERTIES TIMEOUT ${timeout})
endfunction()

add_fuzz_test(fuzz_resp mockd)
add_fuzz_test(fuzz_wire mockd)
target_sources(fuzz_wire PRIVATE ../support/nodes.c)
add_fuzz_test(fuzz_client mockd_lab disq mockd)
add_fuzz_test(fuzz_scn scn_runner)
add_fuzz_test(fuzz_reply scn_runner)
add_fuzz_test(fuzz_cluster scn_runner mockd)
