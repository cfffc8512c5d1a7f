/* SPDX-License-Identifier: MIT */
/* Tests the outages that a report is told of, once the log has discarded the events that started them. */
#define SET_UP    NULL
#define TEAR_DOWN NULL
#include "mockd/harness.h"
#include "mockd/harness/cluster/cluster.h"
#include "tests/support/cluster.h"

enum { LOG_HALF_SIZE = 2000 };

/* Runs both scripts, and returns a report's log that has the events of only the second. */
static const char *get_truncated_log(const char *discarded_steps, const char *retained_steps)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 2, .keep_log = true});

    cluster->log.half_size_max = LOG_HALF_SIZE;
    run_passing_steps(cluster, discarded_steps);
    run_passing_steps(cluster, "produce A queue=flood count=100 replicate=1\nadvance 1s");
    run_passing_steps(cluster, retained_steps);

    struct mockd_bytes log = mockd_events_for_page(cluster);

    return formatted("%.*s", (int)log.size, log.data);
}

TEST(outages_that_crash_ended_are_reported)
{
    const char *log = get_truncated_log("ignore B\nfreeze B", "crash B");

    assert_not_contains(log, " B ignores");
    assert_contains(log, " missing here\n#ongoing B frozen\n#ongoing B ignoring\n");
    assert_not_contains(log, "#ongoing B down");
}

TEST(first_of_several_outages_is_reported)
{
    const char *log = get_truncated_log("refuse B", "ignore B\naccept B\nfreeze B");

    assert_contains(log, "#ongoing B refusing\n");
    assert_int_equal(count_occurrences(log, "#ongoing"), 1);
}

TEST(outage_that_ended_before_excerpt_is_not_reported)
{
    assert_not_contains(get_truncated_log("freeze B\nthaw B", "crash B"), "#ongoing");
}

RUN_TESTS
