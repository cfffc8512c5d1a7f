# Extra targets for the coverage preset. Every build resets the coverage counters, and the `report` target summarizes the
# coverage of the tests run since the last build.
find_program(PYTHON python3 REQUIRED)
set(python ${PYTHON} -E -s -B)

add_custom_target(reset_coverage ALL
    COMMAND ${CMAKE_COMMAND} -DBINARY=${PROJECT_BINARY_DIR} -P ${CMAKE_CURRENT_LIST_DIR}/remove_stale_notes.cmake
    COMMAND ${python} ${CMAKE_CURRENT_LIST_DIR}/counters.py ${PROJECT_BINARY_DIR}
    VERBATIM)

# The engine of MOCKD_REAL runs only with real Disque, so `make conformance` tests it instead.
set(settings "filter = (mockd|client|scn)/\nexclude = mockd/real/engine/\n")
file(READ ${CMAKE_CURRENT_LIST_DIR}/floor floor)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/floor)
string(REGEX REPLACE "(line|branch)e?s " "fail-under-\\1 = " minimums "${floor}")
file(WRITE ${PROJECT_BINARY_DIR}/gcovr.cfg "${settings}${minimums}")

# CI copies the summary to its job's page.
set(summary ${PROJECT_BINARY_DIR}/summary.txt)
add_custom_target(report
    COMMAND ${CMAKE_COMMAND} -E echo "Coverage of mockd, client and scn, without mockd/real/engine:"
            file://${PROJECT_BINARY_DIR}/html/index.html
    COMMAND bash -o pipefail -c [["$@" | tee "$0"]] ${summary}
            ${python} ${CMAKE_CURRENT_LIST_DIR}/report.py ${PROJECT_BINARY_DIR} --settings ${PROJECT_BINARY_DIR}/gcovr.cfg
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    USES_TERMINAL VERBATIM)
