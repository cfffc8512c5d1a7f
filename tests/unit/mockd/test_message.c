/* SPDX-License-Identifier: MIT */
/* Tests how a node handles each message type in each job state, as specified by the table in §6.2. */
#include "mockd/node/job.h"
#include "mockd/node/membership.h"
#include "mockd/node/message.h"
#include "mockd/node/replication.h"
#include "mockd/node/wire.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

/* Node A holds the job. Node B sends the messages and records the replies. */
enum { A, B, NODES };

enum { GONE = JOB_STATE_COUNT }; /* pseudo-state for a job that node A does not hold */

enum { LOSES, WINS }; /* whether the sender keeps the job queued if both nodes queued it (§8.6) */

struct fixture {
    struct nodes *nodes;
    struct job_id id;
    struct buffer replies; /* names of the messages that B received */
};

static void record_reply(void *receiver, struct bus_message *base)
{
    static const char *const names[MSG_TYPE_COUNT] = {
        [MSG_GOTJOB] = "GOTJOB", [MSG_QUEUED] = "QUEUED", [MSG_SETACK] = "SETACK",
        [MSG_GOTACK] = "GOTACK", [MSG_DELJOB] = "DELJOB", [MSG_YOURJOBS] = "YOURJOBS",
    };
    struct fixture *f = receiver;
    const struct message *message = container_of(base, struct message, base);

    assert_non_null(names[message->type]);
    buffer_printf(&f->replies, "%s", names[message->type]);
    if (message->type == MSG_GOTACK)
        buffer_printf(&f->replies, "(%u)", (unsigned)message->number);
    if (message->type == MSG_YOURJOBS)
        buffer_printf(&f->replies, "(%u)", message->number);
    base->free(base);
}

/* Returns a job ID that makes the sending node win (WINS) or lose (LOSES) the tie-break. */
static struct job_id id_for_tiebreak(const struct fixture *f, int sender)
{
    const char *wins = f->nodes->at[sender == WINS ? B : A]->self->id.text;
    const char *loses = f->nodes->at[sender == WINS ? A : B]->self->id.text;
    struct job_id id;
    char mask = 'A';
    int first = 0;

    memcpy(id.text, "D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1", JOB_ID_SIZE);
    while (wins[first] == loses[first])
        first++;
    while ((wins[first] ^ mask) < (loses[first] ^ mask))
        mask++;
    memset(id.text + 11, mask, 24);
    return id;
}

static struct fixture *fixture_new(int sender)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->nodes = nodes_new(NODES, 1);
    nodes_join(f->nodes);
    bus_attach(f->nodes->bus, B, record_reply, f);
    f->id = id_for_tiebreak(f, sender);
    return f;
}

static void fixture_free(struct fixture *f)
{
    if (f == NULL)
        return;
    nodes_free(f->nodes);
    buffer_fini(&f->replies);
    free(f);
}

static int tear_down(void **state)
{
    fixture_free(*state);
    return 0;
}

/* Creates the test job on `node`, listing both nodes as possible holders. */
static struct job *new_job(struct fixture *f, int node, enum job_state state)
{
    struct job *job = job_new(f->nodes->at[node], &f->id, state, bytes_of("q"), bytes_of("body"));

    job->repl = NODES + 1;
    job->etime_s = (uint32_t)node_now_s(f->nodes->at[node]) + 1000;
    job->retry_s = 10;
    job->qtime_ms = node_now_ms(f->nodes->at[node]) + 10000;
    if (state == JOB_ACKED)
        job->gc_at_ms = node_now_ms(f->nodes->at[node]) + 10000;
    node_set_add(&job->holders, 0);
    node_set_add(&job->holders, 1);
    return job;
}

/* Adds the test job to node A in the given state. Does nothing if `state` is GONE. */
static void add_job(struct fixture *f, int state)
{
    struct job *job;

    if (state == GONE)
        return;
    job = new_job(f, A, state == JOB_QUEUED ? JOB_ACTIVE : (enum job_state)state);
    node_add_job(job, ADDED_REPLICA);
    if (state == JOB_QUEUED)
        job_enqueue(job, QUEUED_BY_REQUEST);
}

static struct message *new_message(struct fixture *f, enum message_type type, uint32_t number)
{
    struct message *message = message_new_for_job(type, &f->id, 0, number);
    struct job *job;

    if (type != MSG_REPLJOB && type != MSG_YOURJOBS)
        return message;
    job = new_job(f, B, JOB_ACTIVE);
    wire_add_job_to_message(message, job);
    job_free(job);
    return message;
}

/* Sends a message from node B to node A and advances the clock so that any reply arrives. */
static void deliver(struct fixture *f, struct message *message)
{
    uint64_t received = f->nodes->at[A]->messages_received;

    message_send(f->nodes->at[B], f->nodes->at[B]->peers[1], message);
    nodes_advance(f->nodes, 2);
    assert_int_equal(f->nodes->at[A]->messages_received, received + 1);
}

static const struct row {
    enum message_type type;
    int state;
    int new_state;
    const char *replies;
    uint32_t number;
    int sender;
} rows[] = {
    /* clang-format off */
    {MSG_REPLJOB,   JOB_WAIT_REPL, JOB_WAIT_REPL, "GOTJOB",    0, 0},
    {MSG_REPLJOB,   JOB_ACTIVE,    JOB_ACTIVE,    "GOTJOB",    0, 0},
    {MSG_REPLJOB,   JOB_QUEUED,    JOB_QUEUED,    "GOTJOB",    0, 0},
    {MSG_REPLJOB,   JOB_ACKED,     JOB_ACKED,     "GOTJOB",    0, 0},
    {MSG_REPLJOB,   GONE,          JOB_ACTIVE,    "GOTJOB",    0, 0},
    {MSG_GOTJOB,    JOB_WAIT_REPL, JOB_WAIT_REPL, "",          0, 0},
    {MSG_GOTJOB,    JOB_ACTIVE,    JOB_ACTIVE,    "",          0, 0},
    {MSG_GOTJOB,    GONE,          GONE,          "",          0, 0},
    /* ENQUEUE has no wait-repl row, because only its sender can hold the job in that state. */
    {MSG_ENQUEUE,   JOB_ACTIVE,    JOB_QUEUED,    "",          0, 0},
    {MSG_ENQUEUE,   JOB_ACTIVE,    JOB_ACTIVE,    "",          5, 0},
    {MSG_ENQUEUE,   JOB_QUEUED,    JOB_QUEUED,    "",          0, 0},
    {MSG_ENQUEUE,   JOB_ACKED,     JOB_ACKED,     "",          0, 0},
    {MSG_ENQUEUE,   GONE,          GONE,          "",          0, 0},
    {MSG_QUEUED,    JOB_WAIT_REPL, JOB_WAIT_REPL, "",          0, 0},
    {MSG_QUEUED,    JOB_ACTIVE,    JOB_ACTIVE,    "",          0, 0},
    {MSG_QUEUED,    JOB_QUEUED,    JOB_ACTIVE,    "",          0, WINS},
    {MSG_QUEUED,    JOB_QUEUED,    JOB_QUEUED,    "",          0, LOSES},
    {MSG_QUEUED,    JOB_ACKED,     JOB_ACKED,     "SETACK",    0, 0},
    {MSG_QUEUED,    GONE,          GONE,          "",          0, 0},
    {MSG_WORKING,   JOB_WAIT_REPL, JOB_WAIT_REPL, "",          0, 0},
    {MSG_WORKING,   JOB_ACTIVE,    JOB_ACTIVE,    "",          0, 0},
    {MSG_WORKING,   JOB_QUEUED,    JOB_ACTIVE,    "",          0, LOSES},
    {MSG_WORKING,   JOB_ACKED,     JOB_ACKED,     "SETACK",    0, 0},
    {MSG_WORKING,   GONE,          GONE,          "",          0, 0},
    {MSG_WILLQUEUE, JOB_WAIT_REPL, JOB_WAIT_REPL, "",          0, 0},
    {MSG_WILLQUEUE, JOB_ACTIVE,    JOB_ACTIVE,    "",          0, 0},
    {MSG_WILLQUEUE, JOB_QUEUED,    JOB_QUEUED,    "QUEUED",    0, 0},
    {MSG_WILLQUEUE, JOB_ACKED,     JOB_ACKED,     "SETACK",    0, 0},
    {MSG_WILLQUEUE, GONE,          GONE,          "",          0, 0},
    {MSG_SETACK,    JOB_WAIT_REPL, JOB_ACKED,     "GOTACK(1)", 2, 0},
    {MSG_SETACK,    JOB_ACTIVE,    JOB_ACKED,     "GOTACK(1)", 2, 0},
    {MSG_SETACK,    JOB_QUEUED,    JOB_ACKED,     "GOTACK(1)", 2, 0},
    {MSG_SETACK,    JOB_ACKED,     JOB_ACKED,     "GOTACK(1)", 2, 0},
    {MSG_SETACK,    GONE,          GONE,          "GOTACK(0)", 2, 0},
    /* Node A knows of more holders than node B, so A garbage-collects the job. */
    {MSG_SETACK,    JOB_ACTIVE,    JOB_ACKED,     "SETACK",    1, 0},
    {MSG_SETACK,    JOB_ACTIVE,    JOB_ACKED,     "GOTACK(1)SETACK", 0, 0},
    {MSG_GOTACK,    JOB_WAIT_REPL, JOB_WAIT_REPL, "",          1, 0},
    {MSG_GOTACK,    JOB_ACTIVE,    JOB_ACTIVE,    "",          1, 0},
    {MSG_GOTACK,    JOB_QUEUED,    JOB_QUEUED,    "",          1, 0},
    {MSG_GOTACK,    GONE,          GONE,          "",          1, 0},
    {MSG_YOURJOBS,  JOB_ACTIVE,    JOB_QUEUED,    "",          0, 0},
    {MSG_YOURJOBS,  JOB_QUEUED,    JOB_QUEUED,    "",          0, 0},
    {MSG_YOURJOBS,  JOB_ACKED,     JOB_QUEUED,    "",          0, 0},
    {MSG_YOURJOBS,  GONE,          JOB_QUEUED,    "",          0, 0},
    {MSG_DELJOB,    JOB_WAIT_REPL, GONE,          "DELJOB",    0, 0},
    {MSG_DELJOB,    JOB_ACTIVE,    GONE,          "",          0, 0},
    {MSG_DELJOB,    JOB_QUEUED,    GONE,          "",          0, 0},
    {MSG_DELJOB,    JOB_ACKED,     GONE,          "",          0, 0},
    {MSG_DELJOB,    GONE,          GONE,          "",          0, 0},
    /* clang-format on */
};

#define SET_UP    NULL
#define TEAR_DOWN tear_down

TEST(state_transitions_match_specification)
{
    FOR_EACH_ROW (i, rows) {
        struct fixture *f = *state = fixture_new(rows[i].sender);
        struct job *job;

        add_job(f, rows[i].state);
        deliver(f, new_message(f, rows[i].type, rows[i].number));

        job = node_find_job(f->nodes->at[A], &f->id);
        buffer_add(&f->replies, "", 1);
        if ((job != NULL ? job->state : GONE) != rows[i].new_state ||
            strcmp(f->replies.data, rows[i].replies) != 0)
            fail_msg("row %zu: got state %d and replies '%s'", i, job != NULL ? job->state : GONE,
                     f->replies.data);
        fixture_free(f);
        *state = NULL;
    }
}

TEST(queued_message_updates_retry_timer_and_counters)
{
    struct fixture *f = *state = fixture_new(LOSES);
    struct message *message = new_message(f, MSG_QUEUED, 0);
    struct job *job;

    add_job(f, JOB_ACTIVE);
    job = node_find_job(f->nodes->at[A], &f->id);
    job->qtime_ms = 1;
    message->flags = MSG_INCR_NACKS | MSG_INCR_DELIV;
    deliver(f, message);

    assert_int_equal(job->nacks, 1);
    assert_int_equal(job->redeliveries, 1);
    assert_true(job->qtime_ms > node_now_ms(f->nodes->at[A]) + 9700);
}

TEST(repljob_merges_holders_of_known_job)
{
    struct fixture *f = *state = fixture_new(LOSES);
    struct job *job;

    add_job(f, JOB_ACTIVE);
    job = node_find_job(f->nodes->at[A], &f->id);
    node_set_clear(&job->holders);
    node_set_add(&job->holders, A);
    deliver(f, new_message(f, MSG_REPLJOB, 0));

    assert_int_equal(node_set_size(&job->holders), 2);
}

TEST(willqueue_adds_sender_to_holders)
{
    struct fixture *f = *state = fixture_new(LOSES);
    struct job *job;

    add_job(f, JOB_ACTIVE);
    job = node_find_job(f->nodes->at[A], &f->id);
    node_set_clear(&job->holders);
    deliver(f, new_message(f, MSG_WILLQUEUE, 0));

    assert_int_equal(node_set_size(&job->holders), 1);
    assert_true(node_set_has(&job->holders, f->nodes->at[A]->peers[1]->index));
}

RUN_TESTS
