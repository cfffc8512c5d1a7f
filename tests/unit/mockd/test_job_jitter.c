/* SPDX-License-Identifier: MIT */
/* Tests the random jitter of -250 to 249 ms that is added to job timers (§9.2). */
#include "mockd/cluster/cluster.h"
#include "mockd/node/ack.h"
#include "mockd/node/node.h"
#include "mockd/node/replication.h"
#include "tests/support/test.h"

enum { JOBS = 2000 };

struct range {
    int64_t min_ms, max_ms;
};

static void extend_range(struct range *range, int64_t ms)
{
    range->min_ms = ms < range->min_ms ? ms : range->min_ms;
    range->max_ms = ms > range->max_ms ? ms : range->max_ms;
}

/* Asserts that the observed jitter comes within 5 ms of both ends of the allowed range. */
static void assert_jitter(const struct range *range)
{
    assert_in_range(range->min_ms + 250, 0, 5);
    assert_in_range(249 - range->max_ms, 0, 5);
}

TEST_NO_FIXTURE(retry_and_ack_timers_have_jitter)
{
    static const char add[] = "ADDJOB q x 0 RETRY 5 REPLICATE 2 ASYNC\r\n";
    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    struct mockd_conn *conn = mockd_connect(cluster, "A");
    struct node *a = cluster->processes[0].node, *b = cluster->processes[1].node;
    struct range queued = {0}, replicated = {0}, working = {0}, acked = {0}, dummy = {0};
    int64_t queued_at_ms[JOBS];
    int collisions = 0, i = 0;

    for (int k = 0; k < JOBS; k++)
        mockd_send(conn, add, strlen(add));
    assert_int_equal(mockd_advance(cluster, 1000), 0);
    assert_int_equal(mockd_step(cluster, "freeze B", NULL), 0);
    assert_int_equal(b->jobs.count, JOBS);
    AGE_LIST_FOR_EACH (struct job, job, &a->jobs_by_age, by_age) {
        queued_at_ms[i++] = job->qtime_ms;
        extend_range(&queued, job->qtime_ms - node_now_ms(a) + 1 - 5000);
        job_postpone_requeue(job);
        extend_range(&working, job->qtime_ms - node_now_ms(a) - 5000);
        assert_true(ack_job(a, &job->id));
        extend_range(&acked, job->gc_at_ms - node_now_ms(a) - 1000);
    }
    i = 0;
    AGE_LIST_FOR_EACH (const struct job, job, &b->jobs_by_age, by_age) {
        extend_range(&replicated, job->qtime_ms - node_now_ms(b) - 5000);
        collisions += job->qtime_ms - 1 == queued_at_ms[i++]; /* the replica arrived 1 ms later */
    }
    assert_in_range(collisions, 0, JOBS / 50); /* holders must rarely requeue a job at the same time */
    for (int k = 0; k < JOBS; k++) {
        struct job_id id = job_id_new(&a->job_id_rng, &a->self->id, 600, false);

        assert_false(ack_job(a, &id));
        extend_range(&dummy, node_find_job(a, &id)->gc_at_ms - node_now_ms(a) - 1000);
    }
    assert_jitter(&queued);
    assert_jitter(&replicated);
    assert_jitter(&working);
    assert_jitter(&acked);
    assert_jitter(&dummy);
    mockd_free(cluster);
}

RUN_TESTS
