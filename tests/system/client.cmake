add_script_test(references)

# --wrap does not apply to shared libraries, so hiredis' allocations are counted only if it can be linked statically.
add_system_test(test_job_cost disq $<$<BOOL:${HIREDIS_STATIC}>:${HIREDIS_STATIC}> mockd)
target_sources(test_job_cost PRIVATE support/daemon.c)
target_compile_definitions(test_job_cost PRIVATE MOCKD="$<TARGET_FILE:mockd-server>")
target_link_options(test_job_cost PRIVATE LINKER:--wrap=malloc,--wrap=calloc,--wrap=realloc,--wrap=free)
add_dependencies(test_job_cost mockd-server)

add_executable(test_transports system/test_transports.c)
target_link_libraries(test_transports PRIVATE mockd_flags test_support mockd_clock mockd_lab mockd disq PkgConfig::MOCKD_EVENT)
foreach(transport lab shared_clock tcp)
    add_test(NAME system/transport_${transport} COMMAND test_transports)
    label_test(system/transport_${transport} system)
    set_tests_properties(system/transport_${transport} PROPERTIES ENVIRONMENT CMOCKA_TEST_FILTER=${transport}_*)
endforeach()
mark_slow(system/transport_tcp) # its timeouts elapse in real time

# The threads test recompiles the libraries because ThreadSanitizer cannot be combined with AddressSanitizer. Check
# that it works first, since its runtime may be missing or incompatible with the kernel.
include(CheckCSourceRuns)
set(CMAKE_REQUIRED_FLAGS -fsanitize=thread)
set(CMAKE_REQUIRED_LINK_OPTIONS -no-pie) # see MOCKD_SANITIZE in the top-level CMakeLists.txt
check_c_source_runs("int main(void) { return 0; }" HAS_THREAD_SANITIZER)
unset(CMAKE_REQUIRED_FLAGS)
unset(CMAKE_REQUIRED_LINK_OPTIONS)
if(HAS_THREAD_SANITIZER)
    set(threads_sources)
    foreach(library disq mockd mockd_lab)
        get_target_property(sources ${library} SOURCES)
        get_target_property(dir ${library} SOURCE_DIR)
        list(TRANSFORM sources PREPEND ${dir}/)
        list(APPEND threads_sources ${sources})
    endforeach()
    add_executable(threads EXCLUDE_FROM_ALL system/threads.c ${threads_sources})
    target_link_libraries(threads PRIVATE mockd_base_flags hiredis::hiredis PkgConfig::MOCKD_EVENT Threads::Threads)
    target_compile_options(threads PRIVATE -fsanitize=thread -g -O1)
    target_link_options(threads PRIVATE -fsanitize=thread -no-pie)
    add_shell_test(threads $<TARGET_FILE:mockd-server> $<TARGET_FILE:threads>)
    mark_slow(system/threads)
    add_dependencies(slow-tests threads)
endif()
