/* SPDX-License-Identifier: MIT */
/* Tests how the `jobs` control command and the `drain` step describe job states, and the ledger behind them.
 */
#include "mockd/base/value.h"
#include "mockd/cluster/ledger.h"
#include "mockd/mockd.h"
#include "mockd/node/node.h"
#include "mockd/node/replication.h"
#include "mockd/steps/control.h"
#include "mockd/steps/step.h"
#include "tests/support/test.h"
#include "tests/support/wildcard.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SECONDS INT64_C(1000000)

#define ADD         "A> ADDJOB q body 0 REPLICATE 2 RETRY 5"
#define ADD_ONE     "A> ADDJOB q body 0 REPLICATE 1 RETRY 5"
#define ADD_ONCE    "A> ADDJOB q body 0 REPLICATE 1 RETRY 0"
#define GET         "A> GETJOB FROM q"
#define AOF_ON      "A> CONFIG SET appendonly yes"
#define ADD_DELAYED "A> ADDJOB q body 0 REPLICATE 1 RETRY 5 DELAY 60"

#define ADD_TO(queue) "A> ADDJOB " queue " body 0 REPLICATE 1"

enum { LINES_MAX = 8, ID_SIZE = 40 };

static const struct mockd_options two_nodes = {.nodes = 2, .no_jitter = true, .track_jobs = true};

/* Sends a request of the form "NODE> COMMAND". A trailing `$` expands to the most recent job ID. */
static void send_request(struct mockd *cluster, const char *line, char *id)
{
    char request[200], actual[200] = "";
    struct mockd_conn *conn = mockd_connect(cluster, (const char[]){line[0], '\0'});
    int size = snprintf(request, sizeof(request), "%.*s%s\r\n", (int)strcspn(line + 3, "$"), line + 3,
                        strchr(line, '$') != NULL ? id : "");

    assert_int_equal(mockd_send(conn, request, (size_t)size), size);
    assert_int_equal(mockd_advance(cluster, SECONDS / 10), 0);
    mockd_recv(conn, actual, sizeof(actual) - 1);
    if (actual[0] == '-')
        assert_contains(actual, "-NOREPL Timeout"); /* the only error that a test provokes */
    if (strncmp(actual, "+D-", 3) == 0)
        memcpy(id, actual + 1, ID_SIZE);
    mockd_close(conn);
}

/* Creates a cluster and runs `lines`. Each line is a request, a step or a number of seconds to wait. */
static struct mockd *run_lines(const struct mockd_options *options, const char *const *lines)
{
    struct mockd_outcome outcome;
    struct mockd *cluster = mockd_new(options);
    char id[ID_SIZE + 1] = "";

    for (; *lines != NULL; lines++)
        if (strstr(*lines, "> ") != NULL)
            send_request(cluster, *lines, id);
        else if (atoi(*lines) > 0)
            assert_int_equal(mockd_advance(cluster, atoi(*lines) * SECONDS), 0);
        else if (mockd_step(cluster, *lines, &outcome) != 0)
            fail_msg("%s: %s", *lines, outcome.message);
    return cluster;
}

/* Replaces each job ID in `text` with `$`. */
static void mask_job_ids(char *text)
{
    for (char *id = text; (id = strstr(id, "D-")) != NULL; id++) {
        *id = '$';
        memmove(id + 1, id + ID_SIZE, strlen(id + ID_SIZE) + 1);
    }
}

TEST_NO_FIXTURE(jobs_command_reports_job_state)
{
    static const struct {
        const char *lines[LINES_MAX];
        const char *state, *node;
        int deliveries, nacks;
    } rows[] = {
        {{ADD}, "outstanding", "A", 0, 0},
        {{ADD_DELAYED}, "outstanding", "A", 0, 0},
        {{ADD, GET}, "outstanding", "A", 1, 0},
        {{ADD, GET, "A> NACK $"}, "outstanding", "A", 1, 1},
        {{ADD, GET, "6", GET}, "outstanding", "A", 2, 0},
        {{ADD, "A> DEQUEUE $"}, "outstanding", "A", 0, 0},
        {{ADD, GET, "A> ACKJOB $"}, "completed", "A", 1, 0},
        {{ADD_ONE, "B> FASTACK $"}, "completed", "A", 0, 0},

        /* DELJOB affects only the node that receives it, and counts only if it removes the last copy. */
        {{ADD, "A> DELJOB $"}, "outstanding", "A", 0, 0},
        {{ADD, "A> DELJOB $", "B> DELJOB $"}, "deleted", "A", 0, 0},
        {{ADD, "A> DELJOB $", "crash B"}, "lost", "A", 0, 0},
        {{ADD, "crash B", "A> DELJOB $"}, "deleted", "A", 0, 0},

        /* Node B queues its replica after A crashes. */
        {{ADD, GET, "crash A", "6"}, "outstanding", "B", 1, 0},
        {{ADD, "crash A", "6", "B> GETJOB FROM q"}, "outstanding", "B", 1, 0},

        /* If both nodes have queued the job, the node that queued it last is reported. */
        {{"A> ADDJOB q body 0 RETRY 5", "partition A | B", "6"}, "outstanding", "B", 0, 0},
        {{"B> ADDJOB q body 0 RETRY 5", "partition A | B", "6"}, "outstanding", "A", 0, 0},

        /* Node B misses the acknowledgment. The job is completed only until B requeues it, and again once the
         * acknowledgment arrives. */
        {{ADD, GET, "partition A | B", "A> ACKJOB $"}, "completed", "A", 1, 0},
        {{ADD, GET, "partition A | B", "A> ACKJOB $", "crash B"}, "completed", "A", 1, 0},
        {{ADD, GET, "partition A | B", "A> ACKJOB $", "6"}, "outstanding", "B", 1, 0},
        {{ADD, GET, "partition A | B", "A> ACKJOB $", "6", "heal", "1"}, "completed", "B", 1, 0},
        {{ADD, GET, "partition A | B", "A> FASTACK $", "6", "heal", "1"}, "completed", "B", 1, 0},

        /* The job is lost with its only replica, unless the worker that has it goes on to acknowledge it. */
        {{ADD_ONE, "crash A"}, "lost", "A", 0, 0},
        {{ADD_ONE, "A> DEBUG FLUSHALL"}, "lost", "A", 0, 0},
        {{ADD_ONE, GET, "crash A"}, "lost", "A", 1, 0},
        {{ADD_ONE, GET, "crash A", "B> ACKJOB $"}, "completed", "A", 1, 0},
        {{ADD_ONE, "crash A", "B> ACKJOB $"}, "lost", "A", 0, 0},

        /* A copy in an append-only file counts until a restart fails to load it. */
        {{AOF_ON, ADD_ONE, "crash A"}, "outstanding", "A", 0, 0},
        {{ADD_ONE, AOF_ON, "crash A"}, "outstanding", "A", 0, 0},
        {{AOF_ON, ADD_ONE, "crash A", "restart A"}, "lost", "A", 0, 0},
        {{AOF_ON, ADD_ONCE, "crash A"}, "lost", "A", 0, 0},

        /* So does a copy in a message, until the message is dropped. */
        {{"hold A->B only=REPLJOB", ADD " ASYNC", "crash A"}, "outstanding", "A", 0, 0},
        {{"hold A->B only=REPLJOB", ADD " ASYNC", "crash A", "crash B"}, "lost", "A", 0, 0},

        /* A job with RETRY 0 is completed once the whole GETJOB reply has been sent. */
        {{ADD_ONCE, GET}, "completed", "A", 1, 0},
        {{ADD_ONCE, GET, "crash A"}, "completed", "A", 1, 0},
        {{ADD_ONCE, "crash A"}, "lost", "A", 0, 0},
        {{ADD_ONCE, "fault A on GETJOB : truncate 1000", GET}, "completed", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : dribble 30 every 10ms", GET}, "completed", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : dribble 30 every 1s", GET}, "lost", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : truncate 60", GET}, "lost", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : execute-then reset", GET}, "lost", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : execute-then hang", GET}, "lost", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : execute-then no-reply", GET}, "lost", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : execute-then crash here", GET}, "lost", "A", 1, 0},
        {{ADD_ONCE, "fault A on GETJOB : reset", GET}, "outstanding", "A", 0, 0},
        {{ADD_ONCE, "drop A->B YOURJOBS", "B> GETJOB FROM q"}, "lost", "A", 0, 0},

        /* The job's TTL expires. */
        {{"A> ADDJOB q body 0 REPLICATE 1 TTL 2 RETRY 1", "4"}, "lost", "A", 0, 0},
        {{"A> ADDJOB q body 0 TTL 9 RETRY 8", GET, "12"}, "lost", "A", 1, 0},

        /* The client disconnects before ADDJOB replies. Node A deletes the job, but B keeps its replica
         * because the DELJOB message is dropped. */
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD}, "outstanding", "A", 0, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "6", "B> GETJOB FROM q", "crash B"},
         "lost",
         "B",
         1,
         0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "crash B"}, "not-added", "A", 0, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD " TTL 7", "9"}, "not-added", "B", 0, 0},

        /* ADDJOB times out, or its reply is destroyed. */
        {{"link B->A loss=100%", "A> ADDJOB q body 1 REPLICATE 2", "1"}, "not-added", "A", 0, 0},
        {{"fault A on ADDJOB : execute-then reset", ADD_ONE}, "outstanding", "A", 0, 0},
        {{"fault A on ADDJOB : execute-then crash here", ADD_ONE}, "not-added", "A", 0, 0},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = run_lines(&two_nodes, rows[i].lines);
        struct control *control = control_new(cluster, &two_nodes, NULL);
        struct mockd_conn *conn = control_connect(control);
        char actual[1024] = "", expected[300];
        struct buffer output = {0};

        snprintf(expected, sizeof(expected),
                 "[[\"id\", \"$\", \"queue\", \"q\", \"body\", \"body\", \"state\", \"%s\", "
                 "\"node\", \"%s\", \"deliveries\", %d, \"nacks\", %d]]",
                 rows[i].state, rows[i].node, rows[i].deliveries, rows[i].nacks);
        mockd_send(conn, "jobs\r\n", 6);
        assert_int_equal(mockd_advance(cluster, 0), 0);
        assert_true(mockd_recv(conn, actual, sizeof(actual) - 1) > 0);
        reply_print(bytes_of(actual), NULL, &output);
        mask_job_ids(output.data);
        if (strcmp(output.data, expected) != 0)
            fail_msg("row %zu: expected %s, got %s", i, expected, output.data);
        buffer_fini(&output);
        mockd_close(conn);
        control_free(control);
        mockd_free(cluster);
    }
}

/* `drain` fails immediately if waiting cannot help. */
TEST_NO_FIXTURE(drain_waits_and_reports_unfinished_jobs)
{
    struct mockd_outcome outcome;
    static const struct {
        const char *lines[LINES_MAX];
        const char *step, *actual; /* `actual` is the expected prefix, or NULL if the step succeeds */
        int elapsed_s;
    } rows[] = {
        {{"1"}, "drain within 9s", "none", 0},
        {{ADD}, "drain other within 9s", "none", 0},
        {{ADD}, "drain q other within 9s", "none", 0},
        {{"fault A on ADDJOB : execute-then crash here", ADD_ONE}, "drain q within 9s", "none", 0},
        {{ADD},
         "drain within 9s",
         "1 outstanding; first job: $ in queue q (on A): the job is queued on A",
         9},
        {{ADD, GET}, "drain q q within 2s", "1 outstanding; first job: $ in queue q (on A)", 2},
        {{ADD, ADD, ADD, ADD}, "drain within 1s", "4 outstanding; first job: $ in queue q (on A): ", 1},
        {{ADD_DELAYED}, "drain within 9s", "1 outstanding; ", 9},
        {{ADD_ONE, GET, "wait 6s", GET},
         "drain within 1s",
         "1 outstanding; first job: $ in queue q (on A; received 2 times, no ACKJOB executed); earlier "
         "redelivery: ",
         1},
        {{ADD_ONE, GET, "A> NACK $", GET, "A> NACK $"},
         "drain within 1s",
         "1 outstanding; first job: $ in queue q (on A; received 2 times, 2 NACKs, no ACKJOB executed)",
         1},
        {{ADD_ONE, "fault A on GETJOB : truncate 5", GET, "wait 6s", GET},
         "drain within 1s",
         "1 outstanding; first job: $ in queue q (on A)",
         1},
        {{ADD_ONE, GET, "partition A | B", "B> ACKJOB $", "wait 6s", GET},
         "drain within 1s",
         "1 outstanding; first job: $ in queue q (on A)",
         1},
        {{ADD, GET, "A> DELJOB $"}, "drain within 1s", "1 outstanding; ", 1},
        {{ADD, "A> ADDJOB p body 0", "A> DELJOB $", "B> DELJOB $"}, "drain p within 9s", NULL, 0},
        {{"A> ADDJOB p body 0", "A> DELJOB $", "B> DELJOB $", ADD},
         "drain p q within 9s",
         "1 outstanding; ",
         9},
        {{ADD_ONCE, GET}, "drain within 9s", NULL, 0},
        {{ADD, GET, "freeze B", "A> ACKJOB $"}, "drain within 9s", NULL, 0},

        {{ADD_ONE, "crash A"},
         "drain within 9s",
         "1 lost; first job: $ in queue q (discarded): the only replica was on A",
         0},
        {{"B> ADDJOB q body 0 REPLICATE 1", ADD, "crash B"}, "drain within 9s", "1 lost; ", 0},
        {{ADD_ONE, "crash A", "B> ADDJOB p body 0 REPLICATE 1", "B> ACKJOB $"}, "drain q p", "1 lost; ", 0},
        {{"A> ADDJOB q body 0 REPLICATE 1 TTL 2", "4"},
         "drain within 9s",
         "1 lost; first job: $ in queue q (expired)",
         0},
        {{ADD_ONCE, "fault A on GETJOB : truncate 3", GET},
         "drain",
         "1 lost; first job: $ in queue q (reply-destroyed)",
         0},
        {{ADD_ONCE, "drop A->B YOURJOBS", "B> GETJOB FROM q"},
         "drain",
         "1 lost; first job: $ in queue q (in-transit)",
         0},
        /* The older job of another queue is neither counted nor diagnosed. */
        {{"B> ADDJOB p body 0", ADD},
         "drain q within 1s",
         "1 outstanding; first job: $ in queue q (on A): the job is queued on A",
         1},
        {{"B> ADDJOB p body 0 REPLICATE 1 TTL 2", "4", ADD_ONE, "crash A"},
         "drain q",
         "1 lost; first job: $ in queue q (discarded): the only replica was on A",
         0},
        /* Up to four queues are counted, and only those with a job in the reported state. */
        {{ADD_TO("a"), ADD_TO("a"), ADD_TO("b"), ADD_TO("c"), ADD_TO("d"), ADD_ONCE, GET},
         "drain within 1s",
         "5 outstanding (2 in queue a, 1 in queue b, 1 in queue c, 1 in queue d); first job: $ in queue a",
         1},
        {{ADD_TO("a"), ADD_TO("b"), ADD_TO("c"), ADD_TO("d"), ADD_TO("e")},
         "drain within 1s",
         "5 outstanding (1 in queue a, 1 in queue b, 1 in queue c, 1 in queue d, ...); ",
         1},
        {{ADD_TO("mail"), ADD_TO("push"), ADD_TO("sms"), ADD_TO("sms")},
         "drain mail sms within 1s",
         "3 outstanding (1 in queue mail, 2 in queue sms); ",
         1},
        {{ADD, ADD_TO("a"), ADD_TO("b"), "crash A"},
         "drain",
         "2 lost (1 in queue a, 1 in queue b); first job: $ in queue a (discarded): ",
         0},
        {{"produce A queue=q count=2 every=1h"}, "drain within 9s", "still running", 9},
        {{"produce A queue=q count=2 every=1h", "crash A"},
         "drain within 9s",
         "still waiting for A, which is down",
         9},
        /* A loss in one queue can be the reason why another never had a job, unless it was expected. */
        {{ADD_ONE, "crash A"}, "drain q unused within 9s", "1 lost; first job: $ in queue q (discarded)", 0},
        {{ADD_ONE, "crash A"}, "drain q unused lost=1 within 9s", "none", 0},
        {{ADD_ONE, "crash A"}, "drain unused within 9s", "none", 0},
        /* The worker could still acknowledge this job. */
        {{ADD_ONE, GET, "crash A"}, "drain within 9s", "1 lost; ", 9},

        {{ADD_ONE, "crash A"}, "drain q lost=1 within 9s", NULL, 0},
        {{ADD_ONE, GET, "crash A"}, "drain lost=1 within 9s", NULL, 0},
        {{ADD_ONCE, GET}, "drain lost=0..1 within 9s", NULL, 0},
        {{ADD_ONCE, GET}, "drain lost=1 within 9s", "0 lost", 0},
        {{ADD_ONE, ADD_ONE, "crash A"}, "drain lost=1 within 9s", "2 lost; ", 0},
        {{ADD_ONE, ADD, "crash A"}, "drain lost=1 within 9s", "1 outstanding; ", 9},

        {{"1"}, "drain added=1 within 9s", "none", 9},
        {{ADD_ONCE, GET}, "drain added=1 within 9s", NULL, 0},
        {{ADD_ONCE, GET}, "drain added=2 within 9s", "1 added, of which 0 outstanding", 9},
        {{ADD_ONCE, GET, ADD_ONCE, GET}, "drain added=1 within 9s", "2 added", 0},
        {{ADD_ONCE, GET, ADD}, "drain added=1 within 9s", "2 added, of which 1 outstanding", 9},
        {{ADD_ONCE, GET}, "drain lost=1 added=2 within 9s", "1 added", 9},
        {{ADD_ONE, "crash A"}, "drain added=2 within 9s", "1 lost; ", 0},
    };
    struct mockd_options options = two_nodes;

    options.on_event = ignore_event; /* diagnoses require the event log */
    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = run_lines(&options, rows[i].lines);
        int64_t start_us = mockd_now_us(cluster);
        char actual[sizeof(outcome.actual)];

        assert_int_equal(mockd_step(cluster, rows[i].step, &outcome),
                         rows[i].actual != NULL ? MOCKD_FAILED : 0);
        assert_int_equal(mockd_now_us(cluster) - start_us, rows[i].elapsed_s * SECONDS);
        snprintf(actual, sizeof(actual), "%s", outcome.actual);
        mask_job_ids(actual);
        if (rows[i].actual != NULL && strncmp(actual, rows[i].actual, strlen(rows[i].actual)) != 0)
            fail_msg("expected %s, got %s", rows[i].actual, actual);
        mockd_free(cluster);
    }
}

/* ---- Violations of Disque's guarantees, which only a bug in a node can cause ---- */

/* Returns node A's replica of the newest job. */
static struct job *find_replica_on_a(const struct mockd *cluster)
{
    const struct ledger_job *record = container_of(cluster->ledger->jobs.prev, struct ledger_job, in_list);

    return node_find_job(cluster->processes[0].node, &record->id);
}

static void assert_violation(struct mockd *cluster, const char *expected)
{
    struct mockd_outcome outcome;

    assert_int_equal(mockd_step(cluster, "check guarantees", &outcome), MOCKD_FAILED);
    assert_contains(outcome.message, expected);
}

TEST_NO_FIXTURE(loss_of_promised_replica_violates_guarantees)
{
    static const struct {
        const char *lines[LINES_MAX];
    } rows[] = {
        {{"A> ADDJOB q body 0 REPLICATE 3", "crash B C"}},
        {{"A> ADDJOB q body 0 REPLICATE 1 RETRY 1"}},
        {{"drop A->* REPLJOB", ADD " ASYNC"}},
        {{AOF_ON, "A> CONFIG REWRITE", ADD_ONE, "crash A", "restart A"}}, /* the replica was restored */
        {{ADD_ONE, "A> DEBUG FLUSHALL", ADD_ONE}},                        /* the earlier loss is legitimate */
    };
    static const struct mockd_options options = {.nodes = 3, .track_jobs = true, .config = ""};

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = run_lines(&options, rows[i].lines);

        node_drop_job(find_replica_on_a(cluster), GONE_HANDED_OFF);
        assert_violation(cluster, "vanished=0");
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(redelivery_after_accepted_ack_violates_guarantees)
{
    static const enum node_event acceptances[] = {MARKED_ACKED, ADDED_DUMMY_ACK};

    FOR_EACH_ROW (i, acceptances) {
        struct mockd *cluster =
            run_lines(&two_nodes, (const char *const[]){ADD, GET, "A> NACK $", GET, NULL});
        struct job *replica = find_replica_on_a(cluster);
        char id[ID_SIZE + 1] = "";

        /* The first acknowledgment has had just enough time to spread when the second arrives. */
        job_emit_event(replica, acceptances[i]);
        assert_int_equal(mockd_advance(cluster, cluster->options.link_delay_us + 1), 0);
        job_emit_event(replica, acceptances[i]);

        /* The node requeues the job anyway. */
        job_enqueue(replica, QUEUED_BY_RETRY);
        send_request(cluster, GET, id);

        assert_violation(cluster, "resurrected=0");
        mockd_free(cluster);
    }
}

/* ---- Totals and reports ---- */

/* Returns the reply to `totals`, formatted as in a scenario and with job IDs masked. The caller frees it. */
static char *query_masked_totals(struct mockd *cluster)
{
    struct buffer reply = {0};
    struct buffer text = {0};

    assert_true(query_totals(cluster, &reply, NULL));
    reply_print(buffer_bytes(&reply), NULL, &text);
    mask_job_ids(text.data);
    buffer_fini(&reply);
    return text.data;
}

TEST_NO_FIXTURE(totals_do_not_depend_on_pruning)
{
    static const char *const lines[] = {"produce A queue=q count=7 ttl=2s replicate=1", "wait 5s",
                                        "produce A queue=q count=20", "consume B queue=q count=20",
                                        "drain lost=7"};
    char *totals[2];

    for (int is_pruned = 0; is_pruned <= 1; is_pruned++) {
        struct mockd *cluster = mockd_new(&two_nodes);
        size_t records = 0;

        cluster->ledger->closed_jobs_max = is_pruned ? 0 : SIZE_MAX;
        FOR_EACH_ROW (i, lines)
            assert_int_equal(mockd_step(cluster, lines[i], NULL), 0);
        assert_int_equal(mockd_advance(cluster, SECONDS), 0);

        LIST_FOR_EACH (const struct ledger_job, job, &cluster->ledger->jobs, in_list)
            records++;
        assert_int_equal(records, is_pruned ? LEDGER_LOST_JOBS_KEPT : 27);
        totals[is_pruned] = query_masked_totals(cluster);
        mockd_free(cluster);
    }

    assert_string_equal(totals[0], totals[1]);
    assert_contains(totals[0], "\"created\", 27, \"id-returned\", 27, \"added\", 27, "
                               "\"reached-client\", 20, \"outstanding\", 0, \"completed\", 20, "
                               "\"deleted\", 0, \"not-added\", 0, \"lost\", 7");
    assert_contains(totals[0], "\"body\", \"5\", \"reason\", \"expired\", \"reached-client\", 0]]");
    free(totals[0]);
    free(totals[1]);
}

/* Adds three bodies to a queue, fetches the first two jobs and returns the queue's digests. */
static void get_digests(const char *bodies, uint64_t *added, uint64_t *reached)
{
    char adds[3][32];
    const char *lines[] = {adds[0], adds[1], adds[2], GET, GET, NULL};
    const struct ledger_queue *queue;
    struct mockd *cluster;

    for (int i = 0; i < 3; i++)
        snprintf(adds[i], sizeof(adds[i]), "A> ADDJOB q %c 0", bodies[i]);
    cluster = run_lines(&two_nodes, lines);

    queue = ledger_find_queue(cluster->ledger, bytes_of("q"));
    *added = queue->added_digest;
    *reached = queue->reached_digest;
    mockd_free(cluster);
}

TEST_NO_FIXTURE(digests_depend_on_bodies_but_not_on_order)
{
    static const char *const bodies[] = {"123", "213", "222", "112"};
    uint64_t added[4];
    uint64_t reached[4];

    for (int i = 0; i < 4; i++)
        get_digests(bodies[i], &added[i], &reached[i]);

    assert_int_equal(added[0], added[1]);
    assert_int_not_equal(added[0], added[2]);
    assert_int_not_equal(added[2], added[3]);
    assert_int_equal(reached[0], reached[1]);
    assert_int_not_equal(reached[0], reached[2]);
}

TEST_NO_FIXTURE(digest_omits_job_that_was_not_added)
{
    static const char *const lines[] = {"fault A on ADDJOB : execute-then crash here", ADD_ONE, NULL};
    struct mockd *cluster = run_lines(&two_nodes, lines);

    assert_int_equal(ledger_find_queue(cluster->ledger, bytes_of("q"))->added_digest, 0);
    mockd_free(cluster);
}

/* The job was added by an earlier run or on a node in another process, so a client may well have its ID. */
TEST_NO_FIXTURE(job_from_file_or_peer_can_be_lost)
{
    static const enum node_event arrivals[] = {ADDED_FROM_FILE, ADDED_REPLICA, ADDED_IMPORT};

    FOR_EACH_ROW (i, arrivals) {
        struct mockd *cluster = mockd_new(&two_nodes);
        struct node *node = cluster->processes[0].node;
        struct job *job = job_new(node, &(struct job_id){"D-"}, JOB_ACTIVE, bytes_of("q"), bytes_of("x"));

        job->retry_s = 5;
        job_add_replica(job, arrivals[i]);
        assert_int_equal(mockd_step(cluster, "crash A\ndrain q lost=1", NULL), 0);
        mockd_free(cluster);
    }
}

/* A correct node never delivers these jobs, so the test has to fake the events. */
TEST_NO_FIXTURE(ledger_flags_impossible_deliveries)
{
    struct mockd *cluster = run_lines(&two_nodes, (const char *[]){ADD_ONCE, GET, NULL});
    struct ledger *ledger = cluster->ledger;
    const struct ledger_job *added = container_of(ledger->jobs.next, struct ledger_job, in_list);
    struct job *replica = node_find_job(cluster->processes[0].node, &added->id);
    struct job *unknown =
        job_new(job_node(replica), &(struct job_id){"D-"}, JOB_ACTIVE, bytes_of("q"), bytes_of("x"));

    replica->qtime_ms = node_now_ms(job_node(replica)); /* allow a second enqueue */
    assert_true(job_enqueue(replica, QUEUED_BY_RETRY));
    job_emit_event(replica, DELIVERED_TO_CLIENT);
    assert_int_equal(ledger->findings[FINDING_AT_MOST_ONCE], 1);
    assert_int_equal(ledger->findings[FINDING_UNEXPECTED], 0);
    assert_violation(cluster, "at-most-once=0");

    job_emit_event(unknown, DELIVERED_TO_CLIENT);
    assert_int_equal(ledger->findings[FINDING_UNEXPECTED], 1);
    assert_violation(cluster, "unexpected=0");
    job_free(unknown);
    mockd_free(cluster);
}

TEST_NO_FIXTURE(settle_waits_only_for_named_queues)
{
#define IN_FLIGHT    "hold A->B only=YOURJOBS", ADD_ONCE, "B> GETJOB FROM q"
#define FINISH_OTHER "A> ADDJOB p body 0 REPLICATE 1 RETRY 0", "A> GETJOB FROM p"
    static const struct {
        const char *lines[LINES_MAX];
        const char *step, *actual; /* `actual` is NULL if the step succeeds */
    } rows[] = {
        {{FINISH_OTHER, ADD}, "settle p within 0s", NULL},
        {{FINISH_OTHER, ADD}, "settle p q within 1s", "1 outstanding; first job: $ in queue q (on A)"},
        {{FINISH_OTHER, IN_FLIGHT}, "settle p within 0s", NULL},
        {{FINISH_OTHER, IN_FLIGHT}, "settle q within 0s", "a job in queue q is in flight between nodes"},
        {{FINISH_OTHER}, "settle p q", "none"},
        {{FINISH_OTHER, "produce A queue=q count=2 every=1h"}, "settle p", "still running"},
        {{FINISH_OTHER, "consume A queue=q takes=1h", ADD}, "settle p", "still working"},

        /* A dummy ACK has no queue. */
        {{"hold A->B only=SETACK", "A> ACKJOB D-01234567-0123456789abcdefghijklmn-05a1"},
         "settle within 0s",
         "$ is acked on A"},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = run_lines(&two_nodes, rows[i].lines);
        struct mockd_outcome outcome;
        int rc = mockd_step(cluster, rows[i].step, &outcome);

        mask_job_ids(outcome.actual);
        if (rows[i].actual != NULL)
            assert_string_equal(outcome.actual, rows[i].actual);
        assert_int_equal(rc, rows[i].actual != NULL ? MOCKD_FAILED : 0);
        mockd_free(cluster);
    }
}

/* A dequeued RETRY 0 job is outstanding, but does not fail `settle`, because it is never delivered. */
TEST_NO_FIXTURE(settle_names_job_that_blocks_it)
{
    const char *lines[] = {"A> ADDJOB parked body 0 REPLICATE 1 RETRY 0", "A> DEQUEUE $", ADD, NULL};
    struct mockd *cluster = run_lines(&two_nodes, lines);
    struct mockd_outcome outcome;

    assert_int_equal(mockd_step(cluster, "settle within 1s", &outcome), MOCKD_FAILED);
    assert_matches(outcome.actual, "2 outstanding *; first job: D-* in queue q (on A)");
    mockd_free(cluster);
}

/* Two nodes reject every ADDJOB with REPLICATE 3. */
TEST_NO_FIXTURE(produce_that_added_nothing_fails_later_checks)
{
    static const char *const checks[] = {"drain q", "settle", "check guarantees"};

    FOR_EACH_ROW (i, checks) {
        for (int replicate = 2; replicate <= 3; replicate++) {
            char produce[64];
            const char *lines[] = {ADD_ONCE, GET, produce, "consume B queue=p", "1", NULL};
            struct mockd *cluster;

            snprintf(produce, sizeof(produce), "produce A queue=p count=3 replicate=%d", replicate);
            cluster = run_lines(&two_nodes, lines);
            assert_int_equal(mockd_step(cluster, checks[i], NULL), replicate == 2 ? 0 : MOCKD_FAILED);
            mockd_free(cluster);
        }
    }
}

/* The job expires while the consumer has it, and counts as lost unless the consumer acknowledges it. */
TEST_NO_FIXTURE(drain_waits_only_for_consumer_that_will_acknowledge_lost_job)
{
    static const struct {
        const char *steps;
        const char *actual; /* part of the failure, or NULL if `drain` passes without waiting */
    } rows[] = {
        {"consume A queue=mail takes=20s", "0 lost"},
        {"consume A queue=mail takes=10m", "still processing 1"},
        {"consume A queue=mail takes=10m ack=no", NULL},
        {"consume A queue=mail takes=10m\nafter 1s crash A", NULL},
        {"produce A queue=sms ttl=5s\nconsume A queue=sms takes=10m", NULL},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster =
            mockd_new(&(struct mockd_options){.nodes = 1, .track_jobs = true, .allow_unfinished = true});
        struct mockd_outcome outcome;

        assert_int_equal(mockd_step(cluster, "produce A queue=mail ttl=5s", NULL), 0);
        assert_int_equal(mockd_step(cluster, rows[i].steps, NULL), 0);
        assert_int_equal(mockd_advance(cluster, 10 * SECONDS), 0);

        if (rows[i].actual == NULL) {
            assert_int_equal(mockd_step(cluster, "drain mail lost=1 within 0s", NULL), 0);
        } else {
            assert_int_equal(mockd_step(cluster, "drain mail lost=1", &outcome), MOCKD_FAILED);
            assert_contains(outcome.actual, rows[i].actual);
        }
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(drain_reports_requests_behind_blocked_getjob)
{
    static const struct {
        const char *requests;
        const char *step;
    } cases[] = {
        {"ADDJOB mail x 0\r\nGETJOB FROM sms\r\nGETJOB FROM mail\r\n", "drain mail"},
        {"GETJOB FROM mail\r\nADDJOB mail x 0\r\n", "drain mail"},
        {"ADDJOB mail x 0\r\nGETJOB FROM sms\r\nADDJOB mail y 0\r\n", "drain mail added=2"},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster =
            mockd_new(&(struct mockd_options){.track_jobs = true, .on_event = ignore_event});
        const char *idle_request = "GETJOB FROM push\r\n";
        struct mockd_outcome outcome;

        mockd_send(mockd_connect(cluster, "A.idle"), idle_request, strlen(idle_request));
        mockd_send(mockd_connect(cluster, "A.shared"), cases[i].requests, strlen(cases[i].requests));
        assert_int_equal(mockd_advance(cluster, 1 * SECONDS), 0);

        assert_int_equal(mockd_step(cluster, cases[i].step, &outcome), MOCKD_FAILED);
        assert_contains(outcome.actual, "A.shared has sent requests that wait");
        mockd_free(cluster);
    }
}

RUN_TESTS
