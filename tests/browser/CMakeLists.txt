# Tests of the HTML reports and mockd's web UI in Chromium.
find_program(CHROMIUM NAMES chromium-headless-shell chromium)

# Adds the tests in the files NAME.py that follow `program`, which is the target that they run.
function(add_browser_tests program)
    foreach(name IN LISTS ARGN)
        if(CHROMIUM)
            add_labeled_test(browser/${name} system
                COMMAND ${DEBIAN_PYTHON} -B tests/browser/${name}.py $<TARGET_FILE:${program}>
                WORKING_DIRECTORY ${PROJECT_SOURCE_DIR})
        else()
            add_skipped_test(browser/${name} system "chromium is not installed")
        endif()
        mark_slow(browser/${name})
    endforeach()
endfunction()

add_browser_tests(scn test_log_facts test_page test_report test_report_facts test_sweep test_text)
add_browser_tests(mockd-server test_web test_web_facts test_web_state)
