/* SPDX-License-Identifier: MIT */
/* Tests the random jitter of -250 to 249 ms that is added to job timers (§9.2). */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/ack.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/replication.h"
#include "tests/support/cluster.h"

#include <sys/param.h>

enum { JOBS = 2000, TTL_S = 600, RETRY_MS = 5000, FIRST_GC_DELAY_MS = 1000, LINK_DELAY_MS = 1 };

struct range {
    int64_t min_ms;
    int64_t max_ms;
};

/* The jitter that was observed for each kind of timer. */
struct samples {
    struct range queued;
    struct range replica;
    struct range postponed;
    struct range acked;
    struct range dummy_ack;
    int collisions; /* number of jobs that drew the same jitter on both nodes */
};

static void record_jitter(struct range *range, int64_t due_at_ms, int64_t nominal_at_ms)
{
    range->min_ms = MIN(range->min_ms, due_at_ms - nominal_at_ms);
    range->max_ms = MAX(range->max_ms, due_at_ms - nominal_at_ms);
}

/* Node A queued the jobs LINK_DELAY_MS ago, and node B has just received their replicas. */
static void sample_job_timers(struct samples *samples, struct node *a, struct node *b)
{
    AGE_LIST_FOR_EACH (struct job, job, &a->jobs_by_age, by_age) {
        const struct job *replica = node_find_job(b, &job->id);

        if (!bytes_equal_text(job_queue_name(job), "q"))
            continue;

        record_jitter(&samples->queued, job->qtime_ms, node_now_ms(a) - LINK_DELAY_MS + RETRY_MS);
        record_jitter(&samples->replica, replica->qtime_ms, node_now_ms(b) + RETRY_MS);
        if (replica->qtime_ms == job->qtime_ms + LINK_DELAY_MS)
            samples->collisions++;

        job_postpone_requeue(job); /* as if a worker had sent WORKING */
        record_jitter(&samples->postponed, job->qtime_ms, node_now_ms(a) + RETRY_MS);

        assert_true(ack_job(a, &job->id));
        record_jitter(&samples->acked, job->gc_at_ms, node_now_ms(a) + FIRST_GC_DELAY_MS);
    }
}

/* A node creates a dummy ACK when it acknowledges a job that it does not hold. */
static void sample_dummy_acks(struct range *range, struct node *node)
{
    for (int i = 0; i < JOBS; i++) {
        struct job_id id = job_id_new(&node->job_id_rng, &node->self->id, TTL_S, false);

        assert_false(ack_job(node, &id));
        record_jitter(range, node_find_job(node, &id)->gc_at_ms, node_now_ms(node) + FIRST_GC_DELAY_MS);
    }
}

/* Collects the samples on the first call only, because adding thousands of jobs is slow. */
static const struct samples *get_samples(void)
{
    static struct samples samples;
    static bool is_collected;

    if (is_collected)
        return &samples;

    struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    struct mockd_conn *producer = connect_client(cluster, "A");

    /* Until a tick finds a job, a node's time is stale (§9.1). */
    send_text(producer, "ADDJOB early x 0 REPLICATE 2\r\n");
    advance(cluster, TICK_US);

    for (int i = 0; i < JOBS; i++)
        send_text(producer, formatted("ADDJOB q x 0 RETRY %d REPLICATE 2 ASYNC\r\n", RETRY_MS / 1000));
    advance(cluster, LINK_DELAY_MS * MILLISECONDS);
    run_passing_steps(cluster, "freeze B");
    assert_int_equal(cluster->processes[NODE_B].node->jobs.count, JOBS + 1);

    sample_job_timers(&samples, cluster->processes[NODE_A].node, cluster->processes[NODE_B].node);
    sample_dummy_acks(&samples.dummy_ack, cluster->processes[NODE_A].node);
    mockd_free(cluster);
    is_collected = true;
    return &samples;
}

static void assert_spans_allowed_range(struct range jitter)
{
    enum { JITTER_MIN_MS = -250, JITTER_MAX_MS = 249, TOLERANCE_MS = 5 };

    assert_in_range(jitter.min_ms - JITTER_MIN_MS, 0, TOLERANCE_MS);
    assert_in_range(JITTER_MAX_MS - jitter.max_ms, 0, TOLERANCE_MS);
}

TEST_NO_FIXTURE(retry_timer_of_queued_job_has_jitter)
{
    assert_spans_allowed_range(get_samples()->queued);
}

TEST_NO_FIXTURE(retry_timer_of_replica_has_jitter)
{
    assert_spans_allowed_range(get_samples()->replica);
}

TEST_NO_FIXTURE(postponed_retry_timer_has_jitter)
{
    assert_spans_allowed_range(get_samples()->postponed);
}

TEST_NO_FIXTURE(gc_timer_of_acked_job_has_jitter)
{
    assert_spans_allowed_range(get_samples()->acked);
}

TEST_NO_FIXTURE(gc_timer_of_dummy_ack_has_jitter)
{
    assert_spans_allowed_range(get_samples()->dummy_ack);
}

TEST_NO_FIXTURE(holders_draw_same_jitter_for_at_most_two_percent_of_jobs)
{
    assert_in_range(get_samples()->collisions, 0, JOBS * 2 / 100);
}

RUN_TESTS
