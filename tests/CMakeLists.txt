# Every test has a label (unit, system, scenario, fuzz, bench) and a timeout, and nearly all can run beside any other. `make test` has to
# take three minutes: what measures, compiles or takes long has the label `slow` as well, and is left to `make test-all`.
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tests)

# Many tests leave faults unfinished on purpose. The examples, including system/outside, keep the warning.
add_compile_definitions(MOCKD_CHECK_RESULT=)

pkg_check_modules(CMOCKA REQUIRED IMPORTED_TARGET cmocka)

# Gives a test its label. A test that takes ten minutes has hung, even on a machine that does much else.
function(label_test test label)
    set_tests_properties(${test} PROPERTIES LABELS ${label} TIMEOUT 600 SKIP_RETURN_CODE 77)
endfunction()

# Leaves tests to `make test-all`.
function(mark_slow)
    set_property(TEST ${ARGN} APPEND PROPERTY LABELS slow)
endfunction()
add_custom_target(slow-tests) # builds the programs that only they need

# tests/unit/NAME.c, linked with the libraries named after it.
function(add_unit_test name)
    add_executable(${name} ${PROJECT_SOURCE_DIR}/tests/unit/${name}.c)
    target_link_libraries(${name} PRIVATE project_options PkgConfig::CMOCKA ${ARGN})
    add_test(NAME unit/${name} COMMAND ${name})
    label_test(unit/${name} unit)
endfunction()

# tests/system/NAME.c, the same for what looks at the whole.
function(add_system_test name)
    add_executable(${name} ${PROJECT_SOURCE_DIR}/tests/system/${name}.c)
    target_link_libraries(${name} PRIVATE project_options PkgConfig::CMOCKA ${ARGN})
    add_test(NAME system/${name} COMMAND ${name} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    label_test(system/${name} system)
endfunction()

# tests/system/NAME.cmake, a script; definitions such as -DSCN=... follow the name. The test NAME_all is slow, and the same
# script without -DQUICK=ON. Likewise for shell scripts and --quick.
function(add_script_test name)
    string(REGEX REPLACE "_all$" "" script ${name})
    add_test(NAME system/${name}
             COMMAND ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DBINARY=${PROJECT_BINARY_DIR} ${ARGN}
                     -P ${PROJECT_SOURCE_DIR}/tests/system/${script}.cmake)
    label_test(system/${name} system)
    if(name MATCHES "_all$")
        mark_slow(system/${name})
    endif()
endfunction()

# tests/system/NAME.sh, with what follows the name as its arguments.
function(add_shell_test name)
    string(REGEX REPLACE "_all$" "" script ${name})
    add_test(NAME system/${name} COMMAND ${PROJECT_SOURCE_DIR}/tests/system/${script}.sh ${ARGN}
             WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    label_test(system/${name} system)
    if(name MATCHES "_all$")
        mark_slow(system/${name})
    endif()
endfunction()

# The scenarios of one folder, in process and in virtual time. On a busy machine, one can take more than the usual minute.
function(add_scenarios folder)
    add_test(NAME ${folder} COMMAND scn run --quiet --timeout 10m ${folder} WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    label_test(${folder} scenario)
endfunction()

add_custom_target(fuzz-all)

# tests/fuzz/NAME.c, linked with the libraries named after it. Everywhere it replays the files of
# tests/fuzz/corpus/NAME; in the fuzz preset it goes on from there, for TESTTUBE_FUZZ_SECONDS.
function(add_fuzz_test name)
    set(corpus ${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/${name})
    add_executable(${name} ${PROJECT_SOURCE_DIR}/tests/fuzz/${name}.c)
    target_link_libraries(${name} PRIVATE project_options ${ARGN})
    add_dependencies(fuzz-all ${name})
    if(TESTTUBE_FUZZ)
        set(found ${PROJECT_BINARY_DIR}/corpus/${name}) # what is new goes there, not into the source tree
        file(MAKE_DIRECTORY ${found})
        target_link_options(${name} PRIVATE -fsanitize=fuzzer)
        # libFuzzer's own exit code for a crash is 77, which ctest takes for a skipped test.
        add_test(NAME fuzz/${name} COMMAND ${name} -error_exitcode=1 -timeout=10
                                           -max_total_time=${TESTTUBE_FUZZ_SECONDS}
                                           -artifact_prefix=${found}- ${found} ${corpus})
    else()
        target_sources(${name} PRIVATE ${PROJECT_SOURCE_DIR}/tests/support/fuzz_replay.c)
        add_test(NAME fuzz/${name} COMMAND ${name} ${corpus})
    endif()
    label_test(fuzz/${name} fuzz)
    if(TESTTUBE_FUZZ)
        math(EXPR timeout "600 + ${TESTTUBE_FUZZ_SECONDS}")
        set_tests_properties(fuzz/${name} PROPERTIES TIMEOUT ${timeout})
    endif()
endfunction()

foreach(part node net client runner)
    include(unit/${part}.cmake OPTIONAL)
    include(system/${part}.cmake OPTIONAL)
    include(fuzz/${part}.cmake OPTIONAL)
endforeach()

file(GLOB folders CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR}
     ${PROJECT_SOURCE_DIR}/scenarios/* ${PROJECT_SOURCE_DIR}/scenarios/conformance/*)
foreach(folder ${folders})
    file(GLOB scenarios ${PROJECT_SOURCE_DIR}/${folder}/*.scn)
    if(scenarios)
        add_scenarios(${folder})
    endif()
endforeach()

add_script_test(determinism -DSCN=$<TARGET_FILE:scn> -DQUICK=ON)
add_script_test(determinism_all -DSCN=$<TARGET_FILE:scn>)
add_script_test(scn_command_line -DSCN=$<TARGET_FILE:scn>)
add_shell_test(deps)
add_shell_test(coverage_recipe)
set(instrumented $<OR:$<BOOL:${TESTTUBE_SANITIZE}>,$<BOOL:${TESTTUBE_COVERAGE}>>)
add_script_test(scn_bench -DSCN=$<TARGET_FILE:scn> -DINSTRUMENTED=${instrumented} -DQUICK=ON)
add_script_test(scn_bench_all -DSCN=$<TARGET_FILE:scn> -DINSTRUMENTED=${instrumented} -DCC=${CMAKE_C_COMPILER})
set_tests_properties(system/scn_bench_all PROPERTIES SKIP_REGULAR_EXPRESSION "^skipped: ")
add_shell_test(manuals $<TARGET_FILE:mockd-server> $<TARGET_FILE:scn>)
add_shell_test(survive $<TARGET_FILE:scn> --quick)
add_shell_test(survive_all $<TARGET_FILE:scn>)
add_shell_test(over_tcp $<TARGET_FILE:mockd-server> $<TARGET_FILE:scn>)
find_program(DEBIAN_PYTHON python3 PATHS /usr/bin NO_DEFAULT_PATH) # starts much faster than that of pyenv
find_program(DEBIAN_PYTHON python3)
add_shell_test(client_sweep $<TARGET_FILE:scn> ${DEBIAN_PYTHON} $<TARGET_FILE_DIR:example-hello> --quick)
add_shell_test(client_sweep_all $<TARGET_FILE:scn> ${DEBIAN_PYTHON} $<TARGET_FILE_DIR:example-hello>)
add_shell_test(real_sweep $<TARGET_FILE:scn> ${DEBIAN_PYTHON} --quick)
add_shell_test(real_sweep_all $<TARGET_FILE:scn> ${DEBIAN_PYTHON})
# The proxy itself has to take more files than it is given.
add_test(NAME system/test_proxy
         COMMAND sh -c "ulimit -Sn 100; exec \"$0\" \"$@\"" ${DEBIAN_PYTHON} ${PROJECT_SOURCE_DIR}/tests/system/test_proxy.py
                 $<TARGET_FILE:behind_proxy>
                 "redis-server --port {port} --bind 127.0.0.1 --save '' --maxmemory 100mb --maxmemory-policy allkeys-lru \\
                  --rename-command CLUSTER NONE --rename-command ECHO CLUSTER")
label_test(system/test_proxy system)
set_tests_properties(system/test_proxy PROPERTIES ENVIRONMENT ASAN_OPTIONS=detect_leaks=0) # it would search each time a server ends
foreach(language python node go php ruby)
    add_test(NAME system/worker_in_${language}
             COMMAND ${PROJECT_SOURCE_DIR}/tests/system/workers.sh $<TARGET_FILE:scn> ${PROJECT_BINARY_DIR}/workers ${language}
             WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    label_test(system/worker_in_${language} system)
    mark_slow(system/worker_in_${language})
endforeach()
foreach(queue bullmq celery rq)
    add_test(NAME system/queue_of_${queue}
             COMMAND ${PROJECT_SOURCE_DIR}/tests/system/queues.sh $<TARGET_FILE:scn> ${PROJECT_BINARY_DIR}/queues ${queue}
             WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
    label_test(system/queue_of_${queue} system)
    mark_slow(system/queue_of_${queue})
endforeach()
add_shell_test(examples $<TARGET_FILE:mockd-server> $<TARGET_FILE_DIR:example-hello>)
add_shell_test(examples_without_a_job $<TARGET_FILE:mockd-server> $<TARGET_FILE_DIR:example-hello>)

# An outside project is built with the compiler of this one.
if(CMAKE_C_COMPILER_ID MATCHES Clang)
    find_program(CXX clang++)
else()
    find_program(CXX g++ c++)
endif()
if(TESTTUBE_SANITIZE)
    set(outside_flags -fsanitize=address,undefined)
elseif(TESTTUBE_COVERAGE)
    set(outside_flags --coverage)
endif()
add_script_test(install -DNM=${CMAKE_NM} -DOBJDUMP=${CMAKE_OBJDUMP} -DCC=${CMAKE_C_COMPILER} -DCXX=${CXX}
                "-DFLAGS=${outside_flags}")
add_script_test(only_mockd -DCC=${CMAKE_C_COMPILER})
add_script_test(embedded -DCC=${CMAKE_C_COMPILER})
mark_slow(system/install system/only_mockd system/embedded)

# The cluster does no I/O: its library links with libc alone, of which it uses nothing for that.
add_executable(core_alone EXCLUDE_FROM_ALL ${PROJECT_SOURCE_DIR}/tests/system/outside/core.c)
target_link_libraries(core_alone PRIVATE base_options mockd-core c gcc)
target_link_options(core_alone PRIVATE -nodefaultlibs)
add_script_test(core -DPROGRAM=$<TARGET_FILE:core_alone> -DLIBRARY=$<TARGET_FILE:mockd-core> -DNM=${CMAKE_NM})
mark_slow(system/core)
add_dependencies(slow-tests core_alone)

# The programs of docs/c-library.md: client and cluster in one event loop.
add_executable(async ${PROJECT_SOURCE_DIR}/tests/system/outside/async.c)
target_link_libraries(async PRIVATE project_options clock mockd PkgConfig::EVENT PkgConfig::HIREDIS)
add_test(NAME system/async COMMAND async)
label_test(system/async system)
set_tests_properties(system/async PROPERTIES PASS_REGULAR_EXPRESSION "^hello\n")
add_test(NAME system/example_of_a_test COMMAND example-test_shop)
label_test(system/example_of_a_test system)

add_system_test(test_layers)
target_sources(test_layers PRIVATE support/source_rules.c)
set(objects ${CMAKE_CURRENT_BINARY_DIR}/objects)
file(GENERATE OUTPUT ${objects} CONTENT "'$<JOIN:$<TARGET_OBJECTS:disq>;$<TARGET_OBJECTS:mockd>,'\n'>'")
target_compile_definitions(test_layers PRIVATE "NM=\"${CMAKE_NM} -A '@${objects}'\"")
add_dependencies(test_layers disq mockd)
add_script_test(readme)
add_test(NAME system/why COMMAND ${DEBIAN_PYTHON} ${PROJECT_SOURCE_DIR}/tests/system/why.py $<TARGET_FILE:scn>
         ${PROJECT_BINARY_DIR} 3 WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
label_test(system/why system)

# Whether causes are causes: small random scenarios run again without them. `make test-why` tries thousands.
add_test(NAME system/causes COMMAND ${DEBIAN_PYTHON} ${PROJECT_SOURCE_DIR}/tests/system/causes.py $<TARGET_FILE:scn>
         ${PROJECT_BINARY_DIR}/causes 0 150)
label_test(system/causes system)

# The commands of the documentation, page by page. Two pages build everything, by `make build`.
function(add_documentation_test name)
    add_test(NAME system/${name} COMMAND ${DEBIAN_PYTHON} ${PROJECT_SOURCE_DIR}/tests/system/documentation.py
             ${PROJECT_SOURCE_DIR} ${PROJECT_BINARY_DIR}/${name} $<TARGET_FILE_DIR:scn> ${ARGN})
    label_test(system/${name} system)
endfunction()
file(GLOB pages CONFIGURE_DEPENDS RELATIVE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/*.md ${PROJECT_SOURCE_DIR}/docs/*.md)
list(REMOVE_ITEM pages README.md docs/c-library.md)
add_documentation_test(documentation ${pages})
add_documentation_test(documentation_that_builds README.md docs/c-library.md)
mark_slow(system/documentation system/documentation_that_builds)
set_tests_properties(system/documentation system/documentation_that_builds PROPERTIES TIMEOUT 3600 COST 90) # they compile

# Other versions lay out some lines differently.
find_program(CLANG_FORMAT NAMES clang-format-14 clang-format)
if(CLANG_FORMAT)
    execute_process(COMMAND ${CLANG_FORMAT} --version OUTPUT_VARIABLE version)
    if(version MATCHES "version 14\\.")
        add_script_test(format -DCLANG_FORMAT=${CLANG_FORMAT})
    endif()
endif()

find_library(HIREDIS_STATIC NAMES libhiredis.a HINTS ${HIREDIS_LIBRARY_DIRS})
if(NOT TESTTUBE_COVERAGE) # what is measured is compiled without counts
    add_subdirectory(bench EXCLUDE_FROM_ALL)
endif()
add_subdirectory(torture)
add_subdirectory(explore)
add_subdirectory(mutants)

# Fall back to the server binary in Debian's redis-tools if redis-server is not installed.
get_property(tests DIRECTORY PROPERTY TESTS)
set_property(TEST ${tests} APPEND PROPERTY ENVIRONMENT_MODIFICATION PATH=path_list_append:${CMAKE_CURRENT_SOURCE_DIR}/support/bin)

# `make coverage` leaves out what is slow. These reach many lines that no other test does.
if(TESTTUBE_COVERAGE)
    set_tests_properties(system/survive_all system/client_sweep_all system/real_sweep_all PROPERTIES LABELS system)
endif()
