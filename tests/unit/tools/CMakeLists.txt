add_unit_test(test_process_pool process_pool)
add_unit_test(test_trial explore_lib)
add_unit_program(test_oracle explore_lib)
target_link_options(test_oracle PRIVATE -Wl,--wrap=why_explain_jobs)
