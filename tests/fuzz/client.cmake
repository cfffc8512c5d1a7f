add_fuzz_test(fuzz_client mockd_lab disq mockd)
