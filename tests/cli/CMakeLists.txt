# Adds a test that runs pytest on FILE. Extra arguments are options for pytest.
function(add_cli_test name file)
    add_labeled_test(cli/${name} system
        COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/run ${CMAKE_CURRENT_SOURCE_DIR}/${file}
                --scn=$<TARGET_FILE:scn> --basetemp=${PROJECT_BINARY_DIR}/cli_${name} ${ARGN})
endfunction()

add_cli_test(scn_command_line test_scn_command_line.py)
mark_slow_except_for_coverage(cli/scn_command_line)

add_cli_test(bench_command test_bench_command.py -m "not slow")
add_cli_test(bench_command_slow test_bench_command.py -m slow)
mark_slow(cli/bench_command_slow)
