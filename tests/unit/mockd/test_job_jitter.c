/* SPDX-License-Identifier: MIT */
/* Tests the random jitter of -250 to 249 ms that is added to job timers (§9.2). */
#include "mockd/cluster/cluster.h"
#include "mockd/node/ack.h"
#include "mockd/node/node.h"
#include "mockd/node/replication.h"
#include "tests/support/cluster.h"
#include "tests/support/test.h"

enum { JOBS = 2000, RETRY_MS = 5000, FIRST_GC_DELAY_MS = 1000, LINK_DELAY_MS = 1 };

/* Node A queued the jobs LINK_DELAY_MS ago, and node B has just received their replicas. */
struct fixture {
    struct mockd *cluster;
    struct node *a;
    struct node *b;
    int64_t min_jitter_ms;
    int64_t max_jitter_ms;
};

static int set_up(void **state)
{
    struct fixture *f = free_after_test(xcalloc(1, sizeof(*f)));
    const char *addjob = formatted("ADDJOB q x 0 RETRY %d REPLICATE 2 ASYNC\r\n", RETRY_MS / 1000);

    f->cluster = mockd_new(&(struct mockd_options){.nodes = 2});
    f->a = f->cluster->processes[NODE_A].node;
    f->b = f->cluster->processes[NODE_B].node;

    struct mockd_conn *producer = connect_client(f->cluster, "A");

    for (int i = 0; i < JOBS; i++)
        send_text(producer, addjob);
    advance(f->cluster, LINK_DELAY_MS * MILLISECONDS);
    run_steps(f->cluster, "freeze B");
    assert_int_equal(f->b->jobs.count, JOBS);
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    return 0;
}

/* Records how far a timer's deadline is from `nominal_delay_ms` in the future. */
static void record_jitter(struct fixture *f, int64_t due_at_ms, int64_t nominal_delay_ms)
{
    int64_t jitter_ms = due_at_ms - (node_now_ms(f->a) + nominal_delay_ms);

    if (jitter_ms < f->min_jitter_ms)
        f->min_jitter_ms = jitter_ms;
    if (jitter_ms > f->max_jitter_ms)
        f->max_jitter_ms = jitter_ms;
}

static void assert_jitter_spans_allowed_range(const struct fixture *f)
{
    enum { JITTER_MIN_MS = -250, JITTER_MAX_MS = 249, TOLERANCE_MS = 5 };

    assert_in_range(f->min_jitter_ms - JITTER_MIN_MS, 0, TOLERANCE_MS);
    assert_in_range(JITTER_MAX_MS - f->max_jitter_ms, 0, TOLERANCE_MS);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(retry_timer_of_queued_job_has_jitter, struct fixture *f)
{
    /* These timers were already running while the replicas traveled to node B. */
    AGE_LIST_FOR_EACH (const struct job, job, &f->a->jobs_by_age, by_age)
        record_jitter(f, job->qtime_ms, RETRY_MS - LINK_DELAY_MS);
    assert_jitter_spans_allowed_range(f);
}

TEST(retry_timer_of_replica_has_jitter, struct fixture *f)
{
    AGE_LIST_FOR_EACH (const struct job, replica, &f->b->jobs_by_age, by_age)
        record_jitter(f, replica->qtime_ms, RETRY_MS);
    assert_jitter_spans_allowed_range(f);
}

TEST(postponed_retry_timer_has_jitter, struct fixture *f)
{
    AGE_LIST_FOR_EACH (struct job, job, &f->a->jobs_by_age, by_age) {
        job_postpone_requeue(job);
        record_jitter(f, job->qtime_ms, RETRY_MS);
    }
    assert_jitter_spans_allowed_range(f);
}

TEST(gc_timer_of_acked_job_has_jitter, struct fixture *f)
{
    AGE_LIST_FOR_EACH (struct job, job, &f->a->jobs_by_age, by_age) {
        job_postpone_requeue(job); /* as if a worker had sent WORKING */
        assert_true(ack_job(f->a, &job->id));
        record_jitter(f, job->gc_at_ms, FIRST_GC_DELAY_MS);
    }
    assert_jitter_spans_allowed_range(f);
}

/* A node creates a dummy ACK when it acknowledges a job that it does not hold. */
TEST(gc_timer_of_dummy_ack_has_jitter, struct fixture *f)
{
    enum { TTL_S = 600 };

    for (int i = 0; i < JOBS; i++) {
        struct job_id unknown_id = job_id_new(&f->a->job_id_rng, &f->a->self->id, TTL_S, false);

        assert_false(ack_job(f->a, &unknown_id));
        record_jitter(f, node_find_job(f->a, &unknown_id)->gc_at_ms, FIRST_GC_DELAY_MS);
    }
    assert_jitter_spans_allowed_range(f);
}

TEST(holders_of_job_rarely_draw_same_jitter, struct fixture *f)
{
    enum { COLLISIONS_MAX_PERCENT = 2 };
    int collisions = 0;

    AGE_LIST_FOR_EACH (const struct job, job, &f->a->jobs_by_age, by_age) {
        const struct job *replica = node_find_job(f->b, &job->id);

        if (replica->qtime_ms == job->qtime_ms + LINK_DELAY_MS)
            collisions++;
    }
    assert_in_range(collisions, 0, JOBS * COLLISIONS_MAX_PERCENT / 100);
}

RUN_TESTS
