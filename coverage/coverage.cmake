# Extra targets for the coverage preset. Every build resets the coverage counters, and the `report` target summarizes the
# coverage of the tests run since the last build.
find_program(LCOV lcov REQUIRED)
find_program(GENHTML genhtml REQUIRED)

# This library avoids mockd_flags because of the sanitizers, but it must count too.
target_link_libraries(mockd_clock PRIVATE mockd_coverage_flags)

add_custom_target(reset_coverage ALL
    COMMAND ${CMAKE_COMMAND} -DBINARY=${PROJECT_BINARY_DIR} -P ${PROJECT_SOURCE_DIR}/coverage/reset.cmake
    VERBATIM)

add_custom_target(report
    COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DBINARY=${PROJECT_BINARY_DIR}
            -DLCOV=${LCOV} -DGENHTML=${GENHTML} -P ${PROJECT_SOURCE_DIR}/coverage/report.cmake
    USES_TERMINAL VERBATIM)
