# Builds explore and scn with the mutants in mutants.c. The MUTANT environment variable selects one at run time.
file(STRINGS mutants.c wrapped REGEX "^[a-z].*__real_")
list(TRANSFORM wrapped REPLACE ".*__real_([a-z_]+)\\(.*" "-Wl,--wrap=\\1")

add_executable(explore-mutants EXCLUDE_FROM_ALL mutants.c ${PROJECT_SOURCE_DIR}/tests/explore/explore.c)
target_link_libraries(explore-mutants PRIVATE explore_lib)
add_executable(scn-mutants EXCLUDE_FROM_ALL mutants.c ${PROJECT_SOURCE_DIR}/scenarios/scn/runner/main.c)
target_compile_definitions(scn-mutants PRIVATE SCN_VERSION="mutants")
target_link_libraries(scn-mutants PRIVATE scn_survive scn_sweep scn_bench)
foreach(program explore-mutants scn-mutants)
    target_link_libraries(${program} PRIVATE project_options mockd)
    target_link_options(${program} PRIVATE -fno-lto ${wrapped}) # LTO would inline the wrapped functions
endforeach()

# Check that every mutant is detected, but minimize only one failing scenario to save time. `make test-mutants` minimizes all.
add_test(NAME system/mutants COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh $<TARGET_FILE:explore-mutants> --quick)
label_test(system/mutants system)
add_test(NAME system/shrink COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh $<TARGET_FILE:explore-mutants> queued-not-sent)
label_test(system/shrink system)
mark_slow(system/mutants system/shrink)
add_dependencies(slow-tests explore-mutants)

add_custom_target(mutants
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/mutants.sh $<TARGET_FILE:explore-mutants>
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/survive.sh $<TARGET_FILE:scn-mutants> 11
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} USES_TERMINAL VERBATIM)
add_dependencies(mutants explore-mutants scn-mutants)
