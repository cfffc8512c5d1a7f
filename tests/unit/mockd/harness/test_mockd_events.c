/* SPDX-License-Identifier: MIT */
/* Tests the event log, as the on_event callback receives it. See docs/reference/reports.md. */
#include "mockd/base/bytes.h"
#include "mockd/harness.h"
#include "tests/support/cluster.h"
#include "tests/support/wildcard.h"

#include <stdio.h>

enum { MESSAGES_MAX = 100000 };

/* A cluster, its captured event log, and statistics collected from the log. */
struct fixture {
    struct mockd *cluster;
    struct buffer log;
    int job_changes;
    int sends[MESSAGES_MAX];    /* indexed by message number */
    int outcomes[MESSAGES_MAX]; /* arrivals and losses, indexed by message number */
};

/* Counts an event such as "A->B SETACK ID #7" (sent), "A=>B SETACK ID #7" (received) or "A->B lost #7". */
static void count_message(struct fixture *f, const char *link, const char *verb, int number)
{
    bool is_outcome = wildcard_matches(link, "*=>*") || strcmp(verb, "lost") == 0;
    bool is_delay = strcmp(verb, "held") == 0 || strcmp(verb, "late") == 0 || strcmp(verb, "released") == 0;

    assert_in_range(number, 1, MESSAGES_MAX - 1);
    if (is_outcome)
        f->outcomes[number]++;
    else if (!is_delay)
        f->sends[number]++;
}

static void on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;
    char subject[80];
    char verb[80];

    buffer_printf(&f->log, "%s\n", line);
    assert_int_equal(sscanf(line, "%*s %79s %79s", subject, verb), 2);

    if (strcmp(verb, "job") == 0) {
        f->job_changes++;
        assert_contains(line, " by "); /* every change must have a cause */
    }
    if (strchr(subject, '>') != NULL)
        count_message(f, subject, verb, atoi(text_after(line, " #")));
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = on_event, .event_ctx = f});
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    buffer_fini(&f->log);
}

TEST(logs_message_outcomes_and_job_change_causes, struct fixture *f)
{
    const int job_count = 2 * 300;

    run_passing_steps(f->cluster, "produce A queue=q count=300 every=20ms retry=1s ttl=8s");
    run_passing_steps(f->cluster, "produce C queue=r count=300 every=20ms retry=0s replicate=1 delay=1s");
    run_passing_steps(f->cluster, "consume B queue=q");
    run_passing_steps(f->cluster, "consume B queue=r");
    run_passing_steps(f->cluster, "link *->* delay=1ms..20ms loss=10%");
    run_passing_steps(f->cluster, "chaos for 20s crash=1/5s stop=1/10s freeze=1/5s partition=1/5s");
    run_passing_steps(f->cluster, "settle lost=0..600 within 5m");
    advance(f->cluster, 1 * SECONDS);

    assert_true(f->job_changes > job_count);
    assert_contains(f->log.data, "=>"); /* some messages arrived */
    for (int number = 1; number < MESSAGES_MAX; number++) {
        if (f->outcomes[number] != f->sends[number])
            fail_msg("message #%d has %d outcomes, expected %d", number, f->outcomes[number],
                     f->sends[number]);
    }
}

TEST(chaos_injects_every_fault_kind, struct fixture *f)
{
    run_passing_steps(f->cluster, "chaos for 1m stop=1/5s freeze=1/5s partition=1/5s link=1/5s duration=1s");
    run_passing_steps(f->cluster, "chaos for 20s crash=1/5s duration=1s");

    assert_contains(f->log.data, " chaos crash ");
    assert_contains(f->log.data, " chaos stop ");
    assert_contains(f->log.data, " chaos freeze ");
    assert_contains(f->log.data, " chaos thaw ");
    assert_contains(f->log.data, " begins partition chaos-");
    assert_contains(f->log.data, " begins link chaos-");
}

TEST(client_fault_is_logged_with_action, struct fixture *f)
{
    static const struct {
        const char *action;
        const char *logged_as;
    } rows[] = {
        {"error \"-NO\"", "error"},
        {"execute-then error \"-NO\"", "execute-then error"},
        {"no-reply", "no-reply"},
        {"dribble 1 every 1ms", "dribble"},
        {"late", "late"},
        {"execute-then late", "late"}, /* `late` always executes the command */
        {"link B->C delay=1ms", "step"},
    };
    struct mockd_conn *conn = connect_client(f->cluster, "A.w");

    FOR_EACH_ROW (i, rows) {
        size_t fault_number = i + 1;

        run_passing_steps(f->cluster, formatted("fault A.w : %s", rows[i].action));
        send_command(f->cluster, conn, "PING");
        assert_contains(f->log.data,
                        formatted(" A.w fault %s by fault %zu\n", rows[i].logged_as, fault_number));
    }
}

/* ---- Interrupting an ADDJOB during replication, which deletes the job ---- */

static struct mockd_conn *start_blocked_addjob(struct fixture *f, int timeout_ms)
{
    struct mockd_conn *producer = connect_client(f->cluster, "A.producer");

    run_passing_steps(f->cluster, "hold A->*");
    send_command(f->cluster, producer, formatted("ADDJOB q body %d REPLICATE 2", timeout_ms));
    assert_not_contains(f->log.data, " gone by ");
    return producer;
}

static void assert_job_deleted_by(struct fixture *f, const char *cause)
{
    advance(f->cluster, 200 * MILLISECONDS); /* long enough for the node's periodic checks to run */
    assert_contains(f->log.data, formatted(" gone by %s\n", cause));
}

enum { NO_TIMEOUT = 0, SHORT_TIMEOUT_MS = 50, LONG_TIMEOUT_MS = 50000 };

/* The other client's request is the most recent one, but it is not the cause. */
TEST(timeout_is_logged_as_cause, struct fixture *f)
{
    start_blocked_addjob(f, SHORT_TIMEOUT_MS);
    send_command(f->cluster, connect_client(f->cluster, "A.other"), "PING");
    assert_job_deleted_by(f, "A.producer timeout");
}

TEST(leaving_is_logged_as_cause, struct fixture *f)
{
    start_blocked_addjob(f, LONG_TIMEOUT_MS);
    send_command(f->cluster, connect_client(f->cluster, "A.other"), "CLUSTER LEAVING yes\r\nPING");
    assert_job_deleted_by(f, "A.producer leaving");
}

TEST(flush_is_logged_as_cause, struct fixture *f)
{
    start_blocked_addjob(f, NO_TIMEOUT);
    send_command(f->cluster, connect_client(f->cluster, "A.other"), "DEBUG FLUSHALL");
    assert_job_deleted_by(f, "A.other DEBUG");
}

TEST(fault_is_logged_as_cause, struct fixture *f)
{
    start_blocked_addjob(f, NO_TIMEOUT);
    send_command(f->cluster, connect_client(f->cluster, "A.other"), "PING");
    run_passing_steps(f->cluster, "fault A on ADDJOB : close");
    assert_job_deleted_by(f, "A.producer fault");
}

TEST(disconnect_is_logged_as_cause, struct fixture *f)
{
    mockd_close(start_blocked_addjob(f, NO_TIMEOUT));
    assert_job_deleted_by(f, "A.producer closed");
}

/* ---- Modifying the cluster from on_event ---- */

struct mutation_state {
    struct mockd *cluster; /* NULL until mockd_new returns */
    int attempts;
};

static void mutating_callback(void *ctx, const char *line)
{
    struct mutation_state *mutation = ctx;
    struct step_outcome outcome;

    if (mutation->cluster == NULL)
        return;

    assert_int_equal(mockd_step(mutation->cluster, "crash A", NULL), MOCKD_INVALID);
    assert_int_equal(mockd_advance(mutation->cluster, 1 * SECONDS), MOCKD_INVALID);
    assert_null(mockd_connect(mutation->cluster, "A"));

    struct mockd_step *step = mockd_step_parse(mutation->cluster, "crash A", &outcome);
    assert_int_equal(mockd_step_run(mutation->cluster, step, &outcome), MOCKD_INVALID);
    mockd_step_free(step);
    mutation->attempts++;
}

TEST_NO_FIXTURE(event_callback_cannot_modify_cluster)
{
    struct mutation_state mutation = {0};
    struct mockd *cluster =
        mockd_new(&(struct mockd_options){.nodes = 2, .on_event = mutating_callback, .event_ctx = &mutation});
    struct mockd_conn *conn = mockd_connect(cluster, "A");

    mutation.cluster = cluster;
    send_command(cluster, conn, "ADDJOB q body 0"); /* triggers both request and message events */
    run_passing_steps(cluster, "crash B");
    run_failing_steps(cluster, "crash B");

    assert_int_equal(get_elapsed_us(cluster), COMMAND_TIME_US);
    assert_true(mockd_node_is_up(cluster, NODE_A));
    assert_true(mutation.attempts > 5); /* the request, its reply and the steps alone log that many events */
    mockd_free(cluster);
}

RUN_TESTS
