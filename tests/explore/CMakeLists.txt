# Runs random scenarios; trial.h says what must hold in them.
add_library(drafts STATIC choices.c generator.c job_steps.c fault_phase.c trial.c)
target_link_libraries(drafts PUBLIC scn_runner PRIVATE project_options)

add_executable(explore explore.c)
set_target_properties(explore PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(explore PRIVATE project_options drafts mockd)
add_test(NAME system/explore COMMAND explore --seeds 1..500 --output-dir ${CMAKE_CURRENT_BINARY_DIR})
label_test(system/explore system)
