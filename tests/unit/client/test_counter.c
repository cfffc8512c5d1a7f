/* SPDX-License-Identifier: MIT */
#include "client/base/counter.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SLOT_US = 100, WINDOW_US = DISQ_COUNTER_SLOTS * SLOT_US };

static const char a[] = "aaaaaaaa", b[] = "bbbbbbbb", c[] = "cccccccc";

static int setup(void **state)
{
    *state = disq_counter_new(WINDOW_US);
    return *state == NULL;
}

static int teardown(void **state)
{
    disq_counter_free(*state);
    return 0;
}

static void add(struct disq_counter *counter, const char *prefix, int64_t now_us)
{
    assert_int_equal(disq_counter_add(counter, prefix, now_us), 0);
}

static size_t node_count(struct disq_counter *counter, int64_t now_us)
{
    return disq_counter_list_origins(counter, now_us, NULL, 0);
}

static void assert_origin(const struct disq_origin *origin, const char *prefix, int64_t jobs)
{
    assert_string_equal(origin->prefix, prefix);
    assert_int_equal(origin->jobs, jobs);
}

static void assert_max(struct disq_counter *counter, int64_t now_us, const char *prefix, int64_t jobs)
{
    struct disq_origin max;

    assert_true(disq_counter_get_top_origin(counter, now_us, &max));
    assert_origin(&max, prefix, jobs);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

/* A job is counted for at least 31 of the window's 32 time slots, no matter when it arrives. */
TEST(job_is_counted_until_window_expires)
{
    int64_t at_us = 10 * WINDOW_US;

    for (int i = 0; i < SLOT_US; i++, at_us += 2 * WINDOW_US + 1) {
        add(*state, a, at_us);
        assert_int_equal(disq_counter_get_job_count(*state, a, at_us + WINDOW_US - SLOT_US), 1);
        assert_int_equal(disq_counter_get_job_count(*state, a, at_us + WINDOW_US), 0);
    }
}

TEST(oldest_node_wins_tie_for_highest_count)
{
    add(*state, b, 0);
    add(*state, a, 1);
    add(*state, c, 2);

    assert_max(*state, 2, b, 1);
    add(*state, c, 3);
    assert_max(*state, 3, c, 2);
    add(*state, a, 3);
    assert_max(*state, 3, a, 2);
}

TEST(busiest_node_changes_when_jobs_expire)
{
    add(*state, a, 0);
    add(*state, a, 0);
    add(*state, b, SLOT_US);
    add(*state, a, SLOT_US);
    add(*state, b, SLOT_US);

    assert_max(*state, SLOT_US, a, 3);
    assert_max(*state, WINDOW_US, b, 2);
}

TEST(older_node_loses_tie_after_its_jobs_expire)
{
    add(*state, a, 0);
    add(*state, b, SLOT_US);
    add(*state, a, WINDOW_US);

    assert_max(*state, WINDOW_US, b, 1);
}

TEST(older_node_still_wins_tie_while_it_has_recent_jobs)
{
    add(*state, a, 0);
    add(*state, b, SLOT_US);
    add(*state, a, WINDOW_US - 1);

    assert_max(*state, WINDOW_US, a, 1);
}

TEST(backward_clock_jump_is_ignored)
{
    add(*state, a, WINDOW_US);
    add(*state, a, 10);

    assert_int_equal(disq_counter_get_job_count(*state, a, 20), 2);
    assert_int_equal(disq_counter_get_job_count(*state, a, 2 * WINDOW_US - SLOT_US), 2);
    assert_int_equal(disq_counter_get_job_count(*state, a, 2 * WINDOW_US), 0);
}

TEST(negative_timestamp_counts_as_time_zero)
{
    add(*state, a, -WINDOW_US);

    assert_int_equal(disq_counter_get_job_count(*state, a, WINDOW_US - 1), 1);
    assert_int_equal(disq_counter_get_job_count(*state, a, WINDOW_US), 0);
}

/* Adds more nodes than there are hash buckets, then lets every second node expire. */
TEST(counter_keeps_active_nodes_when_others_expire)
{
    enum { NODES = 500 };
    char prefix[DISQ_PREFIX_LEN + 1];

    for (int round = 0; round < 3; round++) {
        for (int i = 0; i < NODES; i++) {
            snprintf(prefix, sizeof(prefix), "%08x", (unsigned)i * 7919);
            if (round == 2)
                assert_int_equal(disq_counter_get_job_count(*state, prefix, WINDOW_US), i % 2);
            else if (round == i % 2)
                add(*state, prefix, (int64_t)round * SLOT_US);
        }
    }
    assert_int_equal(node_count(*state, WINDOW_US), NODES / 2);
}

TEST(origin_list_is_truncated_to_output_capacity)
{
    struct disq_origin origins[3] = {{.jobs = -1}, {.jobs = -1}, {.jobs = -1}};

    add(*state, c, 0);
    add(*state, c, 0);
    add(*state, a, 0);
    add(*state, b, 0);

    assert_int_equal(disq_counter_list_origins(*state, 0, origins, 2), 3);
    assert_origin(&origins[0], c, 2);
    assert_origin(&origins[1], a, 1);
    assert_int_equal(origins[2].jobs, -1);
}

RUN_TESTS
