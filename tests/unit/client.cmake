add_unit_test(test_counter disq)
add_unit_test(test_env disq)
add_unit_test(test_disq_conn disq)
add_unit_test(test_libevent lab PkgConfig::EVENT)

# What plays the servers, for tests of the client.
add_library(play STATIC
    support/client_fixture.c
    support/scripted_env.c
    support/scripted_server.c
    support/scripted_wire.c
)
target_link_libraries(play PUBLIC disq PRIVATE project_options)

add_unit_test(test_connecting play)
add_unit_test(test_lost play)
add_unit_test(test_replies play)
add_unit_test(test_plays play)
set_tests_properties(unit/test_plays PROPERTIES WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
add_unit_test(test_misuse play)
add_unit_test(test_calls play lab)
add_unit_test(test_inspect play lab)
add_unit_test(test_worker play lab)
