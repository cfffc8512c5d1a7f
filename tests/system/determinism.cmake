# Checks that the same seed produces byte-identical event logs with both transports, and that a different seed produces
# a different log. `make test-determinism` also compares compilers.
set(dir ${BINARY}/determinism${QUICK}) # the quick and full variants may run concurrently
file(REMOVE_RECURSE ${dir})
file(MAKE_DIRECTORY ${dir})

function(record log) # remaining arguments are passed to scn
    execute_process(
        COMMAND ${SCN} run --quiet --timeout 0s --log ${dir}/${log} ${ARGN}
        WORKING_DIRECTORY ${SOURCE}
        OUTPUT_VARIABLE output ERROR_VARIABLE output RESULT_VARIABLE result)
    if(NOT result EQUAL 0)
        message(FATAL_ERROR "scn exited with status ${result}:\n${output}")
    endif()
    file(SIZE ${dir}/${log} size)
    if(size LESS 10000)
        message(FATAL_ERROR "${log} has only ${size} bytes")
    endif()
endfunction()

file(GLOB_RECURSE files RELATIVE ${SOURCE} ${SOURCE}/scenarios/*.scn)
if(QUICK)
    list(FILTER files INCLUDE REGEX "^scenarios/(acks|client|federation|network|origins|replication)/")
endif()
record(memory ${files})
record(sockets --transport libevent ${files})
record(seed-7 --seed 7 scenarios/replication)
record(seed-8 --seed 8 scenarios/replication)

function(compare result log other)
    execute_process(COMMAND ${CMAKE_COMMAND} -E compare_files ${dir}/${log} ${dir}/${other}
                    RESULT_VARIABLE differ ERROR_QUIET)
    set(${result} ${differ} PARENT_SCOPE)
endfunction()

compare(differ memory sockets)
if(differ)
    message(FATAL_ERROR "event logs differ for the same seed: compare memory and sockets in ${dir}")
endif()
compare(differ seed-7 seed-8)
if(NOT differ)
    message(FATAL_ERROR "seeds 7 and 8 produced the same event log")
endif()

# Verify that --transport libevent really uses sockets: it must fail when there are too few file descriptors.
function(run_with_few_descriptors result)
    execute_process(
        COMMAND sh -c "ulimit -n 8 && exec \"$0\" \"$@\"" ${SCN} run ${ARGN} scenarios/membership
        WORKING_DIRECTORY ${SOURCE}
        OUTPUT_QUIET ERROR_QUIET RESULT_VARIABLE code)
    set(${result} ${code} PARENT_SCOPE)
endfunction()
run_with_few_descriptors(in_memory)
run_with_few_descriptors(on_sockets --transport libevent)
if(NOT in_memory EQUAL 0 OR on_sockets EQUAL 0)
    message(FATAL_ERROR "with 8 file descriptors, scn exited with status ${in_memory} in memory and ${on_sockets} on sockets")
endif()
