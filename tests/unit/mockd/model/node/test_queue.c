/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/message.h"
#include "mockd/model/node/queue.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

enum { JOBS = 400, TTL_IN_ID_S = 60, TTL_S = 1000 };

/* Numbers of possible creation times, which make ties between jobs common or rare. */
enum { FEW_CTIMES = 40, MANY_CTIMES = 1000000 };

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
        struct job_id id = job_id_new(&rng, &node->self->id, TTL_IN_ID_S, false);
        struct job *job = job_new(node, &id, JOB_ACTIVE, bytes_of("q"), bytes_of(""));

        job->ctime_ns = (int64_t)rng_next_below(&rng, distinct_ctimes);
        job->etime_s = (uint32_t)node_now_s(node) + TTL_S;
        node_add_job(job, ADDED_REPLICA);
        queue_push(f->queue, job);
        f->jobs[i] = job;
    }
}

static void set_up(void **state)
{
    static struct fixture fixture;

    fixture = (struct fixture){.nodes = nodes_new(1, 1)};
    fixture.queue = queue_find_or_create(fixture.nodes->at[0], bytes_of("q"));
    *state = &fixture;
}

static void tear_down(void **state)
{
    nodes_free(((struct fixture *)*state)->nodes);
}

/* Asserts that the queue has `count` jobs, sorted by creation time and then by ID. */
static void assert_in_order(const struct queue *queue, size_t count)
{
    assert_int_equal(queue->jobs.count, count);
    for (size_t i = 1; i < count; i++) {
        const struct job *previous = queue_get_job(queue, i - 1);
        const struct job *job = queue_get_job(queue, i);

        assert_true(previous->ctime_ns <= job->ctime_ns);
        if (previous->ctime_ns == job->ctime_ns)
            assert_true(memcmp(&previous->id, &job->id, JOB_ID_SIZE) < 0);
    }
}

TEST(jobs_can_be_removed_at_any_position, struct fixture *f)
{
    push_jobs(f, MANY_CTIMES);

    for (int i = 0; i < JOBS; i += 2)
        queue_remove(f->jobs[i]);
    assert_in_order(f->queue, JOBS / 2);

    for (int i = 1; i < JOBS; i += 2)
        queue_remove(f->jobs[i]);
    assert_in_order(f->queue, 0);
}

static struct job *const *get_last_slot(const struct queue *queue)
{
    return &queue->jobs.slots[queue->jobs.start + queue->jobs.count - 1];
}

/* Requeuing an old job must be cheap, because the queue may hold a million newer jobs. */
TEST(requeuing_old_jobs_rarely_shifts_array, struct fixture *f)
{
    /* Each shift leaves room in proportion to the queue's length, so a few shifts are enough. */
    enum { FETCHED = JOBS * 3 / 4, SHIFTS_MAX = 5 };
    struct job *fetched[FETCHED];
    int shifts = 0;

    push_jobs(f, MANY_CTIMES);
    for (int i = 0; i < FETCHED; i++)
        fetched[i] = queue_fetch(f->queue);

    /* A push at the back gives the array a chance to reclaim the free slots at the front. */
    struct job *newest = *get_last_slot(f->queue);

    queue_remove(newest);
    queue_push(f->queue, newest);

    /* In reverse order, each job belongs at the very front. */
    for (int i = FETCHED - 1; i >= 0; i--) {
        struct job *const *last_slot = get_last_slot(f->queue);

        queue_push(f->queue, fetched[i]);
        if (get_last_slot(f->queue) != last_slot)
            shifts++;
    }

    assert_in_order(f->queue, JOBS);
    assert_in_range(shifts, 0, SHIFTS_MAX);
}

TEST(needjobs_exports_at_most_half_of_queue, struct fixture *f)
{
    /* The requests drain the same queue, one after another. */
    static const struct {
        size_t queued;
        uint32_t requested;
        size_t exported;
    } rows[] = {
        {.queued = JOBS, .requested = 150, .exported = 150}, /* remote nodes may ask for over 100 (B-01) */
        {.queued = 250, .requested = 0, .exported = 1},      /* the minimum is one job */
        {.queued = 249, .requested = 125, .exported = 124},
        {.queued = 125, .requested = UINT32_MAX, .exported = 62},
        {.queued = 63, .requested = 31, .exported = 31},
        {.queued = 32, .requested = 31, .exported = 16},
    };
    struct node *node = f->nodes->at[0];
    struct node_id id = {"0123456789012345678901234567890123456789"};
    struct peer *sender = peer_add(node, &id, &(struct address){.bus_index = 1, .port = NODES_BASE_PORT + 1});

    push_jobs(f, FEW_CTIMES);
    FOR_EACH_ROW (i, rows) {
        struct message *message = message_new_for_queue(MSG_NEEDJOBS, bytes_of("q"), rows[i].requested);

        federation_handle_needjobs(node, sender, message);
        message->base.free(&message->base);
        assert_int_equal(f->queue->jobs.count, rows[i].queued - rows[i].exported);
    }
}

RUN_TESTS
