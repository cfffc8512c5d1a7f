# The benchmark tools are Python scripts, which locate the workload programs through build.json.
find_package(Python3 COMPONENTS Interpreter)
if(NOT Python3_FOUND)
    message(STATUS "bench and make overhead need python3, which was not found")
    return()
endif()

# Resolve the real interpreter, because a wrapper script would depend on PATH to find it.
execute_process(COMMAND ${Python3_EXECUTABLE} -c "import sys; print(sys.executable, end='')" OUTPUT_VARIABLE python)

execute_process(COMMAND ${CMAKE_C_COMPILER} --version OUTPUT_VARIABLE compiler)
string(REGEX REPLACE "\n.*" "" compiler "${compiler}")
if(CMAKE_C_COMPILER_ID STREQUAL "GNU") # gcc reports the name it was invoked by, such as cc or gcc-12
    string(REGEX REPLACE "^[^ ]+" "gcc" compiler "${compiler}")
    set(lto_label " -flto")
endif()
string(SUBSTRING "${workloads_json}" 1 -1 workloads_json)
file(GENERATE OUTPUT ${CMAKE_CURRENT_BINARY_DIR}/build.json CONTENT "{
  \"compiler\": \"${compiler}\",
  \"flags\": \"${CMAKE_C_FLAGS_RELWITHDEBINFO}${lto_label}\",
  \"hiredis\": \"${hiredis_label}\",
  \"programs\": {\"peers\": \"$<TARGET_FILE:bench-peers>\", \"mockd\": \"$<TARGET_FILE:mockd-server>\"},
  \"workloads\": {${workloads_json}
  }
}
")

# Generates tools/NAME, which rebuilds the given targets and then runs NAME.py, so that it never measures stale programs.
# Tests use ${NAME_command} instead, because parallel tests must not start builds.
function(add_python_program name)
    set(script ${CMAKE_CURRENT_SOURCE_DIR}/${name}.py)
    list(JOIN ARGN " " targets)
    file(GENERATE OUTPUT ${PROJECT_BINARY_DIR}/tools/${name} CONTENT "#!/bin/sh
'${CMAKE_COMMAND}' --build '${PROJECT_BINARY_DIR}' --target ${targets} >&2 || exit 1
exec '${python}' '${script}' --build '${CMAKE_CURRENT_BINARY_DIR}' \"$@\"
" FILE_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
    set(${name}_command ${python} ${script} --build ${CMAKE_CURRENT_BINARY_DIR} PARENT_SCOPE)
endfunction()
add_custom_target(bench-workloads DEPENDS ${all_workloads})
add_python_program(bench workloads-ours counter-workloads-ours)
add_python_program(hotspots workloads-ours counter-workloads-ours)
add_python_program(overhead bench-workloads)
add_python_program(peers bench-peers mockd-server)

function(add_bench_test name)
    add_test(NAME bench/${name} COMMAND ${ARGN})
    label_test(bench/${name} bench)
endfunction()

# Fails if a measurement exceeds the committed baseline by more than 1%.
add_bench_test(gate ${bench_command} --compare ${CMAKE_CURRENT_SOURCE_DIR}/baselines)
set_tests_properties(bench/gate PROPERTIES SKIP_RETURN_CODE 4)
add_bench_test(bench ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_bench.py ${CMAKE_CURRENT_BINARY_DIR})
add_bench_test(figures ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_figures.py ${CMAKE_CURRENT_BINARY_DIR} ${release_scn})
set_tests_properties(bench/figures PROPERTIES FIXTURES_REQUIRED release_scn)
add_bench_test(peers ${python} ${CMAKE_CURRENT_SOURCE_DIR}/test_peers.py ${peers_command})
set_tests_properties(bench/peers PROPERTIES RUN_SERIAL ON) # CPU contention can add a system call while waiting for a reply
