/* SPDX-License-Identifier: MIT */
#include "mockd/harness.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS      INT64_C(1000)
#define SECONDS INT64_C(1000000)

enum { MESSAGES_MAX = 100000 };

/* A cluster, its captured event log, and statistics collected from the log. */
struct fixture {
    char *text; /* full text of the event log */
    size_t size;
    FILE *out;
    struct mockd *cluster;
    int changes;                /* number of job state changes */
    int ends[MESSAGES_MAX];     /* number of arrivals and losses logged, indexed by message number */
    int expected[MESSAGES_MAX]; /* expected value of each entry in `ends` */
    unsigned count;
};

/* Returns the message number that follows " #" in a log line, or 0 if there is none. */
static unsigned message_number(const char *line)
{
    const char *at = strstr(line, " #");

    return at != NULL ? (unsigned)strtoul(at + 2, NULL, 10) : 0;
}

static void count_message(struct fixture *f, const char *line)
{
    unsigned number = message_number(line);
    const char *arrow = strstr(line, "->");

    assert_in_range(number, 1, MESSAGES_MAX - 1);
    f->count = number > f->count ? number : f->count;
    if (arrow == NULL || strstr(arrow, " lost #") != NULL)
        f->ends[number]++;
    else if (strstr(arrow, " held #") == NULL && strstr(arrow, " late #") == NULL &&
             strstr(arrow, " released #") == NULL)
        f->expected[number]++;
}

static void on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;
    const char *subject = strchr(line, ' ') + 1, *event = strchr(subject, ' ');

    fprintf(f->out, "%s\n", line);
    if (event == NULL)
        fail_msg("malformed event: %s", line);
    if (strncmp(event, " job ", 5) == 0) {
        f->changes++;
        if (strstr(event, " by ") == NULL)
            fail_msg("job event has no cause: %s", line);
    }
    if (memchr(subject, '>', (size_t)(event - subject)) != NULL)
        count_message(f, line);
}

static int set_up(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    f->out = open_memstream(&f->text, &f->size);
    f->cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = on_event, .event_ctx = f});
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    fclose(f->out);
    free(f->text);
    free(f);
    return 0;
}

static void run_step(struct fixture *f, const char *step)
{
    struct mockd_outcome outcome;

    if (mockd_step(f->cluster, step, &outcome) != 0)
        fail_msg("%s: %s, got %s", step, outcome.message, outcome.actual);
}

static void send_request(struct fixture *f, struct mockd_conn *conn, const char *request)
{
    mockd_send(conn, request, strlen(request));
    assert_int_equal(mockd_advance(f->cluster, 10 * MS), 0);
}

static void assert_logged(struct fixture *f, const char *text)
{
    fflush(f->out);
    assert_contains(f->text, text);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(logs_message_outcomes_and_job_change_causes, struct fixture *f)
{
    run_step(f, "produce A queue=q count=300 every=20ms retry=1s ttl=8s");
    run_step(f, "produce C queue=r count=300 every=20ms retry=0s replicate=1 delay=1s");
    run_step(f, "consume B queue=q");
    run_step(f, "consume B queue=r");
    run_step(f, "link *->* delay=1ms..20ms loss=10%");
    run_step(f, "chaos for 20s crash=1/5s stop=1/10s freeze=1/5s partition=1/5s");
    run_step(f, "settle within 5m");
    assert_int_equal(mockd_advance(f->cluster, 1 * SECONDS), 0);

    assert_true(f->changes > 600);
    assert_true(f->count > 0);
    for (unsigned i = 1; i <= f->count; i++)
        if (f->ends[i] != f->expected[i])
            fail_msg("message #%u has %d outcomes, expected %d", i, f->ends[i], f->expected[i]);
}

TEST(chaos_injects_every_fault_kind, struct fixture *f)
{
    run_step(f, "chaos for 1m stop=1/5s freeze=1/5s partition=1/5s link=1/5s duration=1s");
    assert_logged(f, " chaos stop ");
    assert_logged(f, " chaos freeze ");
    assert_logged(f, " chaos thaw ");
    assert_logged(f, " begins partition chaos-");
    assert_logged(f, " begins link chaos-");
}

TEST(client_fault_is_logged_with_action, struct fixture *f)
{
    static const char *const rows[][2] = {
        {"error \"-NO\"", "error"},
        {"execute-then error \"-NO\"", "execute-then error"},
        {"no-reply", "no-reply"},
        {"dribble 1 every 1ms", "dribble"},
        {"late", "late"},
        {"execute-then late", "late"}, /* `late` always executes the command */
        {"link B->C delay=1ms", "step"},
    };
    struct mockd_conn *conn = mockd_connect(f->cluster, "A.w");
    char line[100];

    FOR_EACH_ROW (i, rows) {
        snprintf(line, sizeof(line), "fault A.w : %s", rows[i][0]);
        run_step(f, line);
        send_request(f, conn, "PING\r\n");
        snprintf(line, sizeof(line), " A.w fault %s by fault %zu\n", rows[i][1], i + 1);
        assert_logged(f, line);
    }
}

/* Interrupting an ADDJOB during replication deletes the job, and the log must give the cause. */
TEST(interrupted_addjob_is_logged_with_cause, struct fixture *f)
{
    static const struct {
        const char *add, *request; /* a second client sends `request`; if NULL, the producer disconnects */
        const char *step;          /* step to run after the request, or NULL */
        const char *event;
    } rows[] = {
        {"ADDJOB q body 50 REPLICATE 2\r\n", "PING\r\n", NULL, " gone by A.p timeout\n"},
        {"ADDJOB q body 50000 REPLICATE 2\r\n", "CLUSTER LEAVING yes\r\nPING\r\n", NULL,
         " gone by A.p leaving\n"},
        {"ADDJOB q body 0 REPLICATE 2\r\n", "DEBUG FLUSHALL\r\n", NULL, " gone by A.other DEBUG\n"},
        {"ADDJOB q body 0 REPLICATE 2\r\n", "PING\r\n", "fault A on ADDJOB : close", " gone by A.p fault\n"},
        {"ADDJOB q body 0 REPLICATE 2\r\n", NULL, NULL, " gone by A.p closed\n"},
    };

    run_step(f, "hold A->*");
    FOR_EACH_ROW (i, rows) {
        struct mockd_conn *producer = mockd_connect(f->cluster, "A.p");
        struct mockd_conn *other = mockd_connect(f->cluster, "A.other");

        send_request(f, producer, rows[i].add);
        fflush(f->out);
        memset(f->text, ' ', f->size); /* blank out the events logged so far */
        if (rows[i].request == NULL)
            mockd_close(producer);
        else
            send_request(f, other, rows[i].request);
        if (rows[i].step != NULL)
            run_step(f, rows[i].step);
        assert_int_equal(mockd_advance(f->cluster, 200 * MS), 0);
        assert_logged(f, rows[i].event);
        send_request(f, other, "CLUSTER LEAVING no\r\n");
        mockd_close(other);
        if (rows[i].request != NULL)
            mockd_close(producer);
        assert_int_equal(mockd_advance(f->cluster, 0), 0);
    }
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
    struct mockd_step *step;

    if (mutation->cluster == NULL)
        return;
    assert_int_equal(mockd_step(mutation->cluster, "crash A", NULL), MOCKD_INVALID);
    assert_int_equal(mockd_advance(mutation->cluster, 1 * SECONDS), MOCKD_INVALID);
    assert_null(mockd_connect(mutation->cluster, "A"));
    step = mockd_step_parse(mutation->cluster, "crash A", &outcome);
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
    mockd_send(conn, "ADDJOB q body 0\r\n", 17);
    assert_int_equal(mockd_advance(cluster, 10 * MS), 0); /* triggers both request and message events */
    assert_int_equal(mockd_step(cluster, "crash B", NULL), 0);
    assert_int_equal(mockd_step(cluster, "crash B", NULL), MOCKD_FAILED);

    assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US + 10 * MS);
    assert_true(mockd_node_is_up(cluster, 0));
    assert_true(mutation.attempts > 5);
    mockd_free(cluster);
}

RUN_TESTS
