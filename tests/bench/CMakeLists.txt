# What is measured is compiled as a release is, whatever the preset: copies of the libraries, without
# sanitizers and coverage counts, and with hiredis linked statically, so that --wrap sees its allocations.
separate_arguments(release_flags UNIX_COMMAND "${CMAKE_C_FLAGS_RELWITHDEBINFO}")

function(add_plain_copy library)
    get_target_property(sources ${library} SOURCES)
    get_target_property(folder ${library} SOURCE_DIR)
    list(TRANSFORM sources PREPEND ${folder}/)
    add_library(bench-${library} STATIC EXCLUDE_FROM_ALL ${sources})
    target_link_libraries(bench-${library} PRIVATE base_options ${ARGN})
    target_compile_options(bench-${library} PRIVATE ${release_flags})
endfunction()

if(HIREDIS_STATIC)
    set(hiredis ${HIREDIS_STATIC})
    set(hiredis_named "hiredis ${HIREDIS_VERSION}")
else()
    set(hiredis PkgConfig::HIREDIS)
    set(hiredis_named "hiredis ${HIREDIS_VERSION}, shared: its allocations are not seen")
endif()

add_plain_copy(mockd PkgConfig::EVENT)
add_plain_copy(disq ${hiredis})
add_plain_copy(lab)

# Compile the client like the shared library, with link-time optimization (LTO). The workloads are compiled without it, so
# the client is not inlined into them.
set_target_properties(bench-disq PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_compile_options(bench-disq PRIVATE ${lto_flags})

# Counters to compare ours with: the same interface, so that a program linked with one never takes ours from the
# library. Each is tried in lockstep with a plain list; `lockstep-ours 10000000 SEED` goes on for longer.
set(dict_counter counters/dict_counter.c)
set(counter_ours)
set(counter_sorted_list counters/sorted_list.c counters/list_counter.c ${dict_counter})
set(counter_append_list counters/append_list.c counters/list_counter.c ${dict_counter})
set(counter_no_expiry counters/no_expiry.c ${dict_counter})
set(counter_slowed_down counters/slowed_down.c)
set(counters ours sorted_list append_list no_expiry slowed_down)

function(add_lockstep_test counter)
    add_executable(lockstep-${counter} counters/lockstep.c ${counter_${counter}})
    target_link_libraries(lockstep-${counter} PRIVATE base_options bench-disq)
    target_compile_options(lockstep-${counter} PRIVATE ${release_flags})
    add_test(NAME bench/lockstep-${counter} COMMAND lockstep-${counter} ${ARGN})
    label_test(bench/lockstep-${counter} bench)
endfunction()
add_lockstep_test(ours 300000 1)
add_lockstep_test(sorted_list 50000 1 exact)
add_lockstep_test(append_list 50000 1 exact)
add_lockstep_test(no_expiry 300000 1 no_expiry)

add_executable(lockstep-sanitized counters/lockstep.c)
target_link_libraries(lockstep-sanitized PRIVATE project_options disq)
add_test(NAME bench/lockstep-sanitized COMMAND lockstep-sanitized 10000 2)
label_test(bench/lockstep-sanitized bench)

# Two workload programs per counter: loads-COUNTER measures the client, and counter-loads-COUNTER the counter alone. They
# are separate because a second caller of the counter would stop the compiler from inlining it into the client.
foreach(counter ${counters})
    set_source_files_properties(${counter_${counter}} PROPERTIES COMPILE_OPTIONS "${lto_flags}")
    add_executable(loads-${counter} workloads.c job_workloads.c backlog_workloads.c)
    add_executable(counter-loads-${counter} counter_workloads.c)
    foreach(program loads-${counter} counter-loads-${counter})
        target_sources(${program} PRIVATE harness.c tally.c ${counter_${counter}})
        target_link_libraries(${program} PRIVATE base_options bench-lab bench-disq bench-mockd ${hiredis} PkgConfig::EVENT)
        target_compile_options(${program} PRIVATE ${release_flags})
        target_link_options(${program} PRIVATE ${lto_flags} LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc)
        list(APPEND all_loads ${program})
    endforeach()
    set_target_properties(loads-${counter} PROPERTIES ENABLE_EXPORTS ON) # keeps the public API, as a shared library does
    string(APPEND loads_json
           ",\n    \"${counter}\": [\"$<TARGET_FILE:loads-${counter}>\", \"$<TARGET_FILE:counter-loads-${counter}>\"]")
endforeach()

# The same job by hiredis alone and by disq, which is compiled as the shared library is: all of it at once.
get_target_property(disq_sources disq SOURCES)
list(TRANSFORM disq_sources PREPEND ${PROJECT_SOURCE_DIR}/client/)
add_executable(bench-peers peers.c harness.c tally.c ${disq_sources})
target_link_libraries(bench-peers PRIVATE base_options ${hiredis})
target_compile_options(bench-peers PRIVATE ${release_flags} ${lto_flags})
target_link_options(bench-peers PRIVATE ${lto_flags} LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc
                    LINKER:--wrap=write,--wrap=send,--wrap=read,--wrap=recv,--wrap=poll)

# Somebody's own client, as docs/benchmarking.md counts it: the same digits each time.
add_executable(bench-shop ${PROJECT_SOURCE_DIR}/client/examples/test_shop.c)
target_link_libraries(bench-shop PRIVATE base_options clock bench-disq bench-mockd ${hiredis} PkgConfig::EVENT)
target_compile_options(bench-shop PRIVATE ${release_flags})
add_test(NAME bench/own_client COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/own_client.sh $<TARGET_FILE:bench-shop>)
label_test(bench/own_client bench)

include(report.cmake)

add_executable(bench-mockd-load mockd/main.c mockd/inside.c mockd/tcp.c)
target_link_libraries(bench-mockd-load PRIVATE base_options bench-lab bench-disq bench-mockd ${hiredis} PkgConfig::EVENT)
target_compile_options(bench-mockd-load PRIVATE ${release_flags})
target_link_options(bench-mockd-load PRIVATE ${lto_flags})

add_custom_target(mockd-costs COMMAND bench-mockd-load $<TARGET_FILE:mockd-server> USES_TERMINAL VERBATIM)
add_dependencies(mockd-costs bench-mockd-load mockd-server)

# The counter itself is tried with sanitizers in `make test`. All else measures, or tries what it is compared with.
set_target_properties(lockstep-sanitized PROPERTIES EXCLUDE_FROM_ALL OFF)
get_property(tests DIRECTORY PROPERTY TESTS)
list(REMOVE_ITEM tests bench/lockstep-sanitized)
mark_slow(${tests})
add_dependencies(slow-tests ${all_loads} lockstep-ours lockstep-sorted_list lockstep-append_list lockstep-no_expiry bench-peers
                 bench-mockd-load bench-shop)
