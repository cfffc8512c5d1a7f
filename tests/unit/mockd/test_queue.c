/* SPDX-License-Identifier: MIT */
#include "mockd/node/message.h"
#include "mockd/node/queue.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

enum { JOBS = 400 };

/* A queue on a single node, and jobs with random creation times. */
struct fixture {
    struct nodes *nodes;
    struct queue *queue;
    struct job *jobs[JOBS];
};

static void push_jobs(struct fixture *f, uint64_t distinct_ctimes)
{
    struct node *node = f->nodes->at[0];
    struct rng rng = rng_derive_stream(4, "test", 0);

    for (int i = 0; i < JOBS; i++) {
        struct job_id id = job_id_new(&rng, &node->self->id, 60, false);
        struct job *job = job_new(node, &id, JOB_ACTIVE, bytes_of("q"), bytes_of(""));

        job->ctime_ns = (int64_t)rng_next_below(&rng, distinct_ctimes);
        job->etime_s = (uint32_t)node_now_s(node) + 1000;
        node_add_job(job, ADDED_REPLICA);
        queue_push(f->queue, job);
        f->jobs[i] = job;
    }
}

static int set_up(void **state)
{
    static struct fixture fixture;

    fixture = (struct fixture){.nodes = nodes_new(1, 1)};
    fixture.queue = queue_find_or_create(fixture.nodes->at[0], bytes_of("q"));
    *state = &fixture;
    return 0;
}

static int tear_down(void **state)
{
    nodes_free(((struct fixture *)*state)->nodes);
    return 0;
}

static void assert_in_order(const struct queue *queue, size_t count)
{
    assert_int_equal(queue->jobs.count, count);
    for (size_t i = 1; i < count; i++) {
        const struct job *older = queue_get_job(queue, i - 1), *job = queue_get_job(queue, i);

        assert_true(older->ctime_ns < job->ctime_ns ||
                    (older->ctime_ns == job->ctime_ns && memcmp(&older->id, &job->id, JOB_ID_SIZE) < 0));
    }
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(jobs_can_be_removed_at_any_position, struct fixture *f)
{
    push_jobs(f, 1000000);

    for (int i = 0; i < JOBS; i += 2)
        queue_remove(f->jobs[i]);
    assert_in_order(f->queue, JOBS / 2);
    for (int i = 1; i < JOBS; i += 2)
        queue_remove(f->jobs[i]);
    assert_in_order(f->queue, 0);
}

/* Requeuing an old job must be cheap, because the queue may hold a million newer jobs. */
TEST(requeuing_old_jobs_rarely_shifts_array, struct fixture *f)
{
    const struct job_array *jobs = &f->queue->jobs;
    struct job *fetched[JOBS * 3 / 4], *newest;
    int moves = 0;

    push_jobs(f, 1000000);
    for (size_t i = 0; i < ARRAY_LEN(fetched); i++)
        fetched[i] = queue_fetch(f->queue);
    newest = queue_get_job(f->queue, jobs->count - 1);
    queue_remove(newest);
    queue_push(f->queue, newest);

    for (size_t i = ARRAY_LEN(fetched); i-- > 0;) {
        struct job *const *before = &jobs->slots[jobs->start + jobs->count - 1];

        queue_push(f->queue, fetched[i]);
        moves += &jobs->slots[jobs->start + jobs->count - 1] != before;
    }

    assert_in_order(f->queue, JOBS);
    assert_in_range(moves, 0, 5);
}

/* Remote nodes may request more than 100 jobs. A request for zero jobs receives one (B-01). */
TEST(needjobs_exports_at_most_half_of_queue, struct fixture *f)
{
    static const struct {
        uint32_t requested;
        size_t remaining;
    } rows[] = {{150, 250}, {0, 249}, {125, 125}, {UINT32_MAX, 63}, {31, 32}, {31, 16}};
    struct node *node = f->nodes->at[0];
    struct node_id id = {"0123456789012345678901234567890123456789"};
    struct peer *sender = peer_add(node, &id, &(struct address){.bus_index = 1, .port = 7712});

    push_jobs(f, 40);
    FOR_EACH_ROW (i, rows) {
        struct message *message = message_new_for_queue(MSG_NEEDJOBS, bytes_of("q"), rows[i].requested);

        federation_handle_needjobs(node, sender, message);
        message->base.free(&message->base);
        assert_int_equal(f->queue->jobs.count, rows[i].remaining);
    }
}

RUN_TESTS
