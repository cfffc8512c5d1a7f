# Checks that the same seed produces a byte-identical event log regardless of compiler and optimization level. Runs a
# chaos scenario with SEEDS seeds on SCN, if set, and on each build in BUILDS. BUILDS is a list of "COMPILER FLAG ..."
# strings, which are built under BINARY/seeds.
cmake_minimum_required(VERSION 4.4)

set(scenario scenarios/chaos/replicated-jobs-survive-chaos.scn)
set(dir ${BINARY}/seeds)

function(run description)
    execute_process(COMMAND ${ARGN} WORKING_DIRECTORY ${SOURCE}
                    OUTPUT_VARIABLE output ERROR_VARIABLE output RESULT_VARIABLE result)
    if(NOT result EQUAL 0)
        message(FATAL_ERROR "${description} exited with status ${result}:\n${output}")
    endif()
endfunction()

# Builds scn with the compiler and flags in `build`, and sets `path` to the executable.
function(build_scn build path)
    string(MAKE_C_IDENTIFIER "${build}" name)
    string(REPLACE " " ";" words "${build}")
    list(POP_FRONT words compiler)
    list(JOIN words " " flags)
    run("configuring ${build}" ${CMAKE_COMMAND} -S ${SOURCE} -B ${dir}/${name} -G Ninja
        -DCMAKE_C_COMPILER=${compiler} "-DCMAKE_C_FLAGS=${flags}" -DMOCKD_TESTS=OFF)
    run("building ${build}" ${CMAKE_COMMAND} --build ${dir}/${name} --target scn)
    set(${path} ${dir}/${name}/bin/scn PARENT_SCOPE)
endfunction()

if(SCN)
    set(runners ${SCN})
endif()
foreach(build IN LISTS BUILDS)
    build_scn("${build}" path)
    list(APPEND runners ${path})
endforeach()

foreach(seed RANGE 1 ${SEEDS})
    set(first "")
    foreach(runner IN LISTS runners)
        list(FIND runners ${runner} number)
        set(log ${dir}/${number}.log)
        run("${runner}" ${runner} run --seed ${seed} --log ${log} ${scenario})
        file(SHA256 ${log} hash)
        if(first AND NOT hash STREQUAL first)
            message(FATAL_ERROR "event logs differ for seed ${seed}: ${dir}/0.log and ${log} (from ${runner})")
        endif()
        set(first ${hash})
    endforeach()
    if(hash IN_LIST hashes)
        message(FATAL_ERROR "seed ${seed} produced the same event log as an earlier seed")
    endif()
    list(APPEND hashes ${hash})
endforeach()

list(LENGTH runners count)
message("${SEEDS} seeds on ${count} builds: all builds produced identical event logs")
