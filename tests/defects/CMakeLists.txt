# `explore` and scn with defects in them, one of which the variable DEFECT chooses. See defects.c.
file(STRINGS defects.c wrapped REGEX "^[a-z].*__real_.*;$")
list(TRANSFORM wrapped REPLACE ".*__real_([a-z_]+)\\(.*" "-Wl,--wrap=\\1")

add_executable(explore-defects EXCLUDE_FROM_ALL defects.c ${PROJECT_SOURCE_DIR}/tests/explore/explore.c)
target_link_libraries(explore-defects PRIVATE drafts)
add_executable(scn-defects EXCLUDE_FROM_ALL defects.c ${PROJECT_SOURCE_DIR}/scenarios/scn/runner/main.c)
target_compile_definitions(scn-defects PRIVATE SCN_VERSION="defects")
target_link_libraries(scn-defects PRIVATE scn_survive scn_sweep)
foreach(program explore-defects scn-defects)
    target_link_libraries(${program} PRIVATE project_options mockd)
    target_link_options(${program} PRIVATE -fno-lto ${wrapped}) # whole-program optimization would inline them
endforeach()

# All of them, but the scenario of only one is made short; the others take longer: `make test-mutants`.
add_test(NAME system/defects COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/defects.sh $<TARGET_FILE:explore-defects> --quick)
label_test(system/defects system)
add_test(NAME system/shrink COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/defects.sh $<TARGET_FILE:explore-defects> queued-not-sent)
label_test(system/shrink system)
mark_slow(system/defects system/shrink)
add_dependencies(slow-tests explore-defects)

add_custom_target(defects
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/defects.sh $<TARGET_FILE:explore-defects>
    COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/survive.sh $<TARGET_FILE:scn-defects> 11
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR} USES_TERMINAL VERBATIM)
add_dependencies(defects explore-defects scn-defects)
