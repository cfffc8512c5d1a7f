/* SPDX-License-Identifier: MIT */
/* Tests when `scn bench -- COMMAND` gives a verdict on --limit. */
#include "scenarios/scn/bench/interval.h"

#include "tests/support/test.h"

/* Asserts that the limits from `lowest` to `highest` get no verdict, and that those just outside get one. */
static void assert_no_verdict_between(struct interval cost, double lowest, double highest)
{
    assert_int_equal(interval_check_limit(cost, lowest - 0.1), LIMIT_EXCEEDED);
    assert_int_equal(interval_check_limit(cost, lowest), LIMIT_TOO_CLOSE);
    assert_int_equal(interval_check_limit(cost, highest), LIMIT_TOO_CLOSE);
    assert_int_equal(interval_check_limit(cost, highest + 0.1), LIMIT_MET);
}

TEST_NO_FIXTURE(limit_must_clear_narrow_range_by_one_percent)
{
    assert_no_verdict_between((struct interval){995, 1005}, 985, 1015);
}

TEST_NO_FIXTURE(margin_is_at_least_one_instruction)
{
    assert_no_verdict_between((struct interval){10, 11}, 9, 12);
}

TEST_NO_FIXTURE(saving_has_positive_margin)
{
    assert_no_verdict_between((struct interval){-500, -500}, -505, -495);
}

TEST_NO_FIXTURE(limit_must_clear_estimate_by_ten_times_its_width)
{
    assert_no_verdict_between((struct interval){167, 174}, 97, 244);
    assert_no_verdict_between((struct interval){994.5, 1005.5}, 884.5, 1115.5);
}

TEST_NO_FIXTURE(range_within_margin_of_zero_may_be_zero)
{
    assert_true(interval_may_be_zero((struct interval){-3, 4}));
    assert_true(interval_may_be_zero((struct interval){1, 8}));
    assert_true(interval_may_be_zero((struct interval){-8, -1}));
    assert_false(interval_may_be_zero((struct interval){1.1, 8}));
    assert_false(interval_may_be_zero((struct interval){-8, -1.1}));
}

RUN_TESTS
