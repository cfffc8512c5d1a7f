# Tests of lockstep (MOCKD_REAL) that need no Disque. `make conformance` runs those that do.

# Adds a build of stand_in_server.c. Extra arguments are compile definitions. Like Disque, it is not instrumented.
function(add_stand_in name)
    add_executable(${name} stand_in_server.c)
    set_target_properties(${name} PROPERTIES ENABLE_EXPORTS ON RUNTIME_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
    target_link_libraries(${name} PRIVATE mockd_base_flags)
    target_compile_definitions(${name} PRIVATE ${ARGN})
endfunction()

add_stand_in(stand_in)
add_stand_in(stand_in_misplaced_loop MISPLACES_LOOP)
add_stand_in(stand_in_failing FAILS_TO_START)

check_linker_flag(C -static MOCKD_HAS_STATIC_LIBC)
if(MOCKD_HAS_STATIC_LIBC)
    add_stand_in(stand_in_static)
    set_target_properties(stand_in_static PROPERTIES ENABLE_EXPORTS OFF)
    target_link_options(stand_in_static PRIVATE -static)
endif()

add_system_test(test_protocol mockd)

add_system_test(test_preload mockd)
target_compile_definitions(test_preload PRIVATE STAND_IN_SERVER="$<TARGET_FILE:stand_in>")
add_dependencies(test_preload stand_in)
