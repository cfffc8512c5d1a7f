# Tests that start the daemon as a separate process and connect to it over the network.
foreach(name test_daemon test_daemon_options test_daemon_clients test_daemon_files test_daemon_load test_daemon_control test_daemon_clocks
        test_disque_server test_web test_save test_busy_session
        test_remote_nodes test_unknown_peers test_recorded_peers)
    add_system_test(${name} mockd)
    target_sources(${name} PRIVATE support/daemon.c)
    target_compile_definitions(${name} PRIVATE MOCKD="$<TARGET_FILE:mockd-server>")
    add_dependencies(${name} mockd-server)
endforeach()
foreach(name test_daemon_load test_unknown_peers test_busy_session)
    mark_slow(system/${name})
    set_target_properties(${name} PROPERTIES EXCLUDE_FROM_ALL ON)
    add_dependencies(slow-tests ${name})
endforeach()
target_sources(test_recorded_peers PRIVATE support/recording.c)
target_compile_definitions(test_disque_server PRIVATE
    DISQUE_SERVER="$<TARGET_FILE_DIR:mockd-server>/disque-server")

# A build of the daemon that supports injecting system call failures.
get_target_property(daemon_sources mockd-server SOURCES)
list(TRANSFORM daemon_sources PREPEND ${PROJECT_SOURCE_DIR}/mockd/)
add_executable(mockd-failing ${daemon_sources} support/failing_calls.c)
target_link_libraries(mockd-failing PRIVATE mockd_web_page PkgConfig::MOCKD_EVENT_HTTP mockd mockd_flags)
target_link_options(mockd-failing PRIVATE
    LINKER:--wrap=open,--wrap=write,--wrap=fsync,--wrap=ftruncate,--wrap=rename)
foreach(name test_daemon_control test_disque_server test_save test_busy_session)
    target_compile_definitions(${name} PRIVATE "SCN=\"'$<TARGET_FILE:scn>'\"") # quoted for use in shell commands
    add_dependencies(${name} scn)
endforeach()

add_system_test(test_exact_times mockd_clock mockd PkgConfig::MOCKD_EVENT)
add_system_test(test_waiting_steps mockd_clock mockd disq PkgConfig::MOCKD_EVENT)

# Compares the logs of repeated runs of programs that share the cluster's virtual clock.
add_system_test(test_same_seed mockd_clock mockd disq PkgConfig::MOCKD_EVENT hiredis::hiredis)
add_test(NAME system/test_same_seed_all COMMAND test_same_seed --slow)
label_test(system/test_same_seed_all system)
mark_slow(system/test_same_seed_all)
