# The same seed gives the same event log of all scenarios, byte for byte, in memory and on sockets. Another seed gives
# another log. `make test-determinism` compares compilers too.
set(folder ${BINARY}/determinism${QUICK}) # both forms can run at the same time
file(REMOVE_RECURSE ${folder})
file(MAKE_DIRECTORY ${folder})

function(record log) # and options and arguments of scn
    execute_process(
        COMMAND ${SCN} run --quiet --timeout 0s --log ${folder}/${log} ${ARGN}
        WORKING_DIRECTORY ${SOURCE}
        OUTPUT_VARIABLE output ERROR_VARIABLE output RESULT_VARIABLE result)
    if(NOT result EQUAL 0)
        message(FATAL_ERROR "scn ended with ${result}:\n${output}")
    endif()
    file(SIZE ${folder}/${log} size)
    if(size LESS 10000)
        message(FATAL_ERROR "${log} has only ${size} bytes")
    endif()
endfunction()

file(GLOB_RECURSE files RELATIVE ${SOURCE} ${SOURCE}/scenarios/*.scn)
if(QUICK)
    list(FILTER files INCLUDE REGEX "^scenarios/(acks|client|federation|network|replication)/")
endif()
record(memory ${files})
record(sockets --transport libevent ${files})
record(seed-7 --seed 7 scenarios/replication)
record(seed-8 --seed 8 scenarios/replication)

function(compare result log other)
    execute_process(COMMAND ${CMAKE_COMMAND} -E compare_files ${folder}/${log} ${folder}/${other}
                    RESULT_VARIABLE differ ERROR_QUIET)
    set(${result} ${differ} PARENT_SCOPE)
endfunction()

compare(differ memory sockets)
if(differ)
    message(FATAL_ERROR "a seed gave two event logs: compare memory and sockets in ${folder}")
endif()
compare(differ seed-7 seed-8)
if(NOT differ)
    message(FATAL_ERROR "seeds 7 and 8 gave the same event log")
endif()

# Without descriptors there are no sockets: proves that --transport libevent uses them.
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
    message(FATAL_ERROR "with few descriptors scn ended with ${in_memory} in memory, ${on_sockets} on sockets")
endif()
