/* SPDX-License-Identifier: MIT */
#include "scn/base/command_line.h"
#include "scn/bench/limits.h"
#include "tests/support/test.h"

static int check_added_calls(double low, double high)
{
    const struct limits no_calls = {.system_calls = {.is_set = true, .per_job = 0}};

    return limits_check_system_calls(&no_calls, (struct interval){low, high}, true, NULL);
}

TEST_NO_FIXTURE(range_that_prints_as_zero_passes)
{
    assert_int_equal(check_added_calls(-0.004, 0.004), EXIT_PASSED);
}

TEST_NO_FIXTURE(range_that_prints_as_one_hundredth_fails)
{
    assert_int_equal(check_added_calls(0.006, 0.014), EXIT_FAILED);
}

RUN_TESTS
