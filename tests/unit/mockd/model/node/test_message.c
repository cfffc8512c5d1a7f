/* SPDX-License-Identifier: MIT */
/* Tests how a node handles each message type in each job state, as specified by the table in §6.2. */
#include "mockd/model/node/job.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/replication.h"
#include "mockd/model/node/wire.h"
#include "tests/support/nodes.h"
#include "tests/support/test.h"

/* Node A holds the job. Node B sends the messages and records the replies. */
enum { A, B, NODES };

enum { GONE = JOB_STATE_COUNT }; /* pseudo-state for a job that node A does not hold */

enum { TTL_S = 1000, RETRY_S = 10, RETRY_MS = RETRY_S * 1000 };

/* Determines which node keeps a job queued if both have queued it. */
enum tiebreak { RECEIVER_WINS, SENDER_WINS };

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
    if (f->replies.size > 0)
        buffer_add_char(&f->replies, ' ');
    buffer_add_text(&f->replies, names[message->type]);
    if (message->type == MSG_GOTACK || message->type == MSG_YOURJOBS)
        buffer_printf(&f->replies, "(%u)", message->number);
    base->free(base);
}

/* Returns a job ID for which `winner` wins the tie-break. The rule is that the higher node ID wins, after
 * both have been XORed with the random part of the job ID (§8.6). */
static struct job_id make_job_id_favoring(const struct node *winner, const struct node *loser)
{
    const char *winner_id = winner->self->id.text;
    const char *loser_id = loser->self->id.text;
    struct job_id id;
    size_t first_difference = 0;
    char mask = 'A';

    while (winner_id[first_difference] == loser_id[first_difference])
        first_difference++;
    while ((winner_id[first_difference] ^ mask) < (loser_id[first_difference] ^ mask))
        mask++;

    memcpy(id.text, "D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1", JOB_ID_SIZE);
    memset(id.text + JOB_ID_RANDOM_OFFSET, mask, JOB_ID_RANDOM_SIZE);
    return id;
}

/* Replaces any existing nodes with new ones that hold no job. */
static void reset_nodes(struct fixture *f, enum tiebreak tiebreak)
{
    nodes_free(f->nodes);
    buffer_fini(&f->replies);
    *f = (struct fixture){.nodes = nodes_new(NODES, 1)};
    nodes_join(f->nodes);
    bus_attach(f->nodes->bus, B, record_reply, f);

    if (tiebreak == SENDER_WINS)
        f->id = make_job_id_favoring(f->nodes->at[B], f->nodes->at[A]);
    else
        f->id = make_job_id_favoring(f->nodes->at[A], f->nodes->at[B]);
}

static void set_up(void **state)
{
    new_fixture(state, sizeof(struct fixture));
    reset_nodes(*state, RECEIVER_WINS);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    nodes_free(f->nodes);
    buffer_fini(&f->replies);
}

/* Creates the test job on `node`, listing both nodes as holders. None of its timers fires during a test. */
static struct job *new_job(struct fixture *f, struct node *node, enum job_state state)
{
    struct job *job = job_new(node, &f->id, state, bytes_of("q"), bytes_of("body"));

    job->repl = NODES + 1; /* so that a GOTJOB cannot complete the replication */
    job->etime_s = (uint32_t)node_now_s(node) + TTL_S;
    job->retry_s = RETRY_S;
    job->qtime_ms = node_now_ms(node) + RETRY_MS;
    if (state == JOB_ACKED)
        job->gc_at_ms = job->qtime_ms;
    for (size_t holder = 0; holder < NODES; holder++)
        node_set_add(&job->holders, holder);
    return job;
}

/* Adds the test job to node A in the given state. */
static struct job *add_job(struct fixture *f, enum job_state state)
{
    struct job *job = new_job(f, f->nodes->at[A], state == JOB_QUEUED ? JOB_ACTIVE : state);

    node_add_job(job, ADDED_REPLICA);
    if (state == JOB_QUEUED)
        job_enqueue(job, QUEUED_BY_REQUEST);
    return job;
}

static struct message *new_message(struct fixture *f, enum message_type type, uint32_t number)
{
    struct message *message = message_new_for_job(f->nodes->bus, type, &f->id, 0, number);

    if (type == MSG_REPLJOB || type == MSG_YOURJOBS) {
        struct job *job = new_job(f, f->nodes->at[B], JOB_ACTIVE);

        wire_add_job_to_message(message, job);
        job_free(job);
    }
    return message;
}

/* Sends a message from node B to node A and advances the clock so that any reply arrives. */
static void deliver(struct fixture *f, struct message *message)
{
    uint64_t received = f->nodes->at[A]->messages_received;

    message_send(f->nodes->at[B], nodes_find_peer(f->nodes, B, A), message);
    nodes_advance(f->nodes, 2 * NODES_LINK_DELAY_MS);
    assert_int_equal(f->nodes->at[A]->messages_received, received + 1);
}

/* The expected effect of one message on node A's job. */
struct transition {
    int from; /* an enum job_state, or GONE */
    int to;
    const char *replies; /* NULL if the node must not reply */
    uint32_t number;     /* the message's argument; see struct message */
    enum tiebreak tiebreak;
};

#define assert_transition(f, type, ...)                                                                      \
    assert_transition_at(f, type, (struct transition){__VA_ARGS__}, __LINE__)

static void assert_transition_at(struct fixture *f, enum message_type type, struct transition transition,
                                 int line)
{
    reset_nodes(f, transition.tiebreak);
    if (transition.from != GONE)
        add_job(f, (enum job_state)transition.from);

    deliver(f, new_message(f, type, transition.number));

    const struct job *job = node_find_job(f->nodes->at[A], &f->id);
    int new_state = job != NULL ? job->state : GONE;
    const char *replies = buffer_bytes(&f->replies).data;
    const char *expected_replies = transition.replies != NULL ? transition.replies : "";

    if (new_state != transition.to || strcmp(replies, expected_replies) != 0)
        fail_msg("line %d: got state %d and replies \"%s\"", line, new_state, replies);
}

TEST(repljob_is_confirmed_in_every_state, struct fixture *f)
{
    assert_transition(f, MSG_REPLJOB, .from = JOB_WAIT_REPL, .to = JOB_WAIT_REPL, .replies = "GOTJOB");
    assert_transition(f, MSG_REPLJOB, .from = JOB_ACTIVE, .to = JOB_ACTIVE, .replies = "GOTJOB");
    assert_transition(f, MSG_REPLJOB, .from = JOB_QUEUED, .to = JOB_QUEUED, .replies = "GOTJOB");
    assert_transition(f, MSG_REPLJOB, .from = JOB_ACKED, .to = JOB_ACKED, .replies = "GOTJOB");
    assert_transition(f, MSG_REPLJOB, .from = GONE, .to = JOB_ACTIVE, .replies = "GOTJOB");
}

TEST(gotjob_that_does_not_complete_replication_keeps_state, struct fixture *f)
{
    assert_transition(f, MSG_GOTJOB, .from = JOB_WAIT_REPL, .to = JOB_WAIT_REPL);
    assert_transition(f, MSG_GOTJOB, .from = JOB_ACTIVE, .to = JOB_ACTIVE);
    assert_transition(f, MSG_GOTJOB, .from = GONE, .to = GONE);
}

/* JOB_WAIT_REPL is omitted, because only the sender of ENQUEUE can hold the job in that state. */
TEST(enqueue_queues_active_job_unless_delayed, struct fixture *f)
{
    const uint32_t delay_s = 5;

    assert_transition(f, MSG_ENQUEUE, .from = JOB_ACTIVE, .to = JOB_QUEUED);
    assert_transition(f, MSG_ENQUEUE, .from = JOB_ACTIVE, .to = JOB_ACTIVE, .number = delay_s);
    assert_transition(f, MSG_ENQUEUE, .from = JOB_QUEUED, .to = JOB_QUEUED);
    assert_transition(f, MSG_ENQUEUE, .from = JOB_ACKED, .to = JOB_ACKED);
    assert_transition(f, MSG_ENQUEUE, .from = GONE, .to = GONE);
}

TEST(queued_message_dequeues_job_only_if_sender_wins_tiebreak, struct fixture *f)
{
    assert_transition(f, MSG_QUEUED, .from = JOB_WAIT_REPL, .to = JOB_WAIT_REPL);
    assert_transition(f, MSG_QUEUED, .from = JOB_ACTIVE, .to = JOB_ACTIVE);
    assert_transition(f, MSG_QUEUED, .from = JOB_QUEUED, .to = JOB_ACTIVE, .tiebreak = SENDER_WINS);
    assert_transition(f, MSG_QUEUED, .from = JOB_QUEUED, .to = JOB_QUEUED, .tiebreak = RECEIVER_WINS);
    assert_transition(f, MSG_QUEUED, .from = JOB_ACKED, .to = JOB_ACKED, .replies = "SETACK");
    assert_transition(f, MSG_QUEUED, .from = GONE, .to = GONE);
}

TEST(working_dequeues_job_even_if_receiver_wins_tiebreak, struct fixture *f)
{
    assert_transition(f, MSG_WORKING, .from = JOB_WAIT_REPL, .to = JOB_WAIT_REPL);
    assert_transition(f, MSG_WORKING, .from = JOB_ACTIVE, .to = JOB_ACTIVE);
    assert_transition(f, MSG_WORKING, .from = JOB_QUEUED, .to = JOB_ACTIVE, .tiebreak = RECEIVER_WINS);
    assert_transition(f, MSG_WORKING, .from = JOB_ACKED, .to = JOB_ACKED, .replies = "SETACK");
    assert_transition(f, MSG_WORKING, .from = GONE, .to = GONE);
}

TEST(willqueue_is_answered_only_for_queued_or_acked_job, struct fixture *f)
{
    assert_transition(f, MSG_WILLQUEUE, .from = JOB_WAIT_REPL, .to = JOB_WAIT_REPL);
    assert_transition(f, MSG_WILLQUEUE, .from = JOB_ACTIVE, .to = JOB_ACTIVE);
    assert_transition(f, MSG_WILLQUEUE, .from = JOB_QUEUED, .to = JOB_QUEUED, .replies = "QUEUED");
    assert_transition(f, MSG_WILLQUEUE, .from = JOB_ACKED, .to = JOB_ACKED, .replies = "SETACK");
    assert_transition(f, MSG_WILLQUEUE, .from = GONE, .to = GONE);
}

/* SETACK carries the number of holders that its sender knows. GOTACK says whether its sender has the job. */
TEST(setack_is_confirmed_if_sender_knows_both_holders, struct fixture *f)
{
    static const int states[] = {JOB_WAIT_REPL, JOB_ACTIVE, JOB_QUEUED, JOB_ACKED};

    FOR_EACH_ROW (i, states)
        assert_transition(f, MSG_SETACK, .from = states[i], .to = JOB_ACKED, .number = NODES,
                          .replies = "GOTACK(1)");
    assert_transition(f, MSG_SETACK, .from = GONE, .to = GONE, .number = NODES, .replies = "GOTACK(0)");
}

TEST(receiver_of_setack_takes_over_gc_if_sender_knows_fewer_holders, struct fixture *f)
{
    assert_transition(f, MSG_SETACK, .from = JOB_ACTIVE, .to = JOB_ACKED, .number = 1, .replies = "SETACK");

    /* A sender that knows no holders has only a dummy ACK, which the GOTACK tells it to drop. */
    assert_transition(f, MSG_SETACK, .from = JOB_ACTIVE, .to = JOB_ACKED, .number = 0,
                      .replies = "GOTACK(1) SETACK");
}

TEST(gotack_is_ignored_for_unacked_job, struct fixture *f)
{
    const uint32_t sender_has_job = 1;

    assert_transition(f, MSG_GOTACK, .from = JOB_WAIT_REPL, .to = JOB_WAIT_REPL, .number = sender_has_job);
    assert_transition(f, MSG_GOTACK, .from = JOB_ACTIVE, .to = JOB_ACTIVE, .number = sender_has_job);
    assert_transition(f, MSG_GOTACK, .from = JOB_QUEUED, .to = JOB_QUEUED, .number = sender_has_job);
    assert_transition(f, MSG_GOTACK, .from = GONE, .to = GONE, .number = sender_has_job);
}

TEST(yourjobs_queues_job, struct fixture *f)
{
    assert_transition(f, MSG_YOURJOBS, .from = JOB_ACTIVE, .to = JOB_QUEUED);
    assert_transition(f, MSG_YOURJOBS, .from = JOB_QUEUED, .to = JOB_QUEUED);
    assert_transition(f, MSG_YOURJOBS, .from = JOB_ACKED, .to = JOB_QUEUED);
    assert_transition(f, MSG_YOURJOBS, .from = GONE, .to = JOB_QUEUED);
}

TEST(deljob_deletes_job_in_every_state, struct fixture *f)
{
    assert_transition(f, MSG_DELJOB, .from = JOB_WAIT_REPL, .to = GONE, .replies = "DELJOB");
    assert_transition(f, MSG_DELJOB, .from = JOB_ACTIVE, .to = GONE);
    assert_transition(f, MSG_DELJOB, .from = JOB_QUEUED, .to = GONE);
    assert_transition(f, MSG_DELJOB, .from = JOB_ACKED, .to = GONE);
    assert_transition(f, MSG_DELJOB, .from = GONE, .to = GONE);
}

TEST(queued_message_updates_retry_timer_and_counters, struct fixture *f)
{
    enum { TOLERANCE_MS = 300 }; /* covers the jitter and the link delay */
    struct job *job = add_job(f, JOB_ACTIVE);
    struct message *message = new_message(f, MSG_QUEUED, 0);

    job->qtime_ms = 1; /* far in the past, so that an update is visible */
    message->flags = MSG_INCR_NACKS | MSG_INCR_DELIV;
    deliver(f, message);

    assert_int_equal(job->nacks, 1);
    assert_int_equal(job->redeliveries, 1);
    assert_true(job->qtime_ms > node_now_ms(f->nodes->at[A]) + RETRY_MS - TOLERANCE_MS);
}

TEST(repljob_merges_holders_of_known_job, struct fixture *f)
{
    struct job *job = add_job(f, JOB_ACTIVE);
    struct job *senders_copy = new_job(f, f->nodes->at[B], JOB_ACTIVE);
    struct message *message = message_new_for_job(f->nodes->bus, MSG_REPLJOB, &f->id, 0, 0);

    /* Each node lists only itself. */
    node_set_clear(&job->holders);
    node_set_add(&job->holders, f->nodes->at[A]->self->index);
    node_set_clear(&senders_copy->holders);
    node_set_add(&senders_copy->holders, f->nodes->at[B]->self->index);
    wire_add_job_to_message(message, senders_copy);
    job_free(senders_copy);

    deliver(f, message);
    assert_int_equal(node_set_size(&job->holders), NODES);
}

TEST(willqueue_adds_sender_to_holders, struct fixture *f)
{
    struct job *job = add_job(f, JOB_ACTIVE);

    node_set_clear(&job->holders);
    deliver(f, new_message(f, MSG_WILLQUEUE, 0));

    assert_int_equal(node_set_size(&job->holders), 1);
    assert_true(node_set_has(&job->holders, nodes_find_peer(f->nodes, A, B)->index));
}

RUN_TESTS
