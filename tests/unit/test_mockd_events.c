/* SPDX-License-Identifier: MIT */
#include "mockd/mockd.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MS      INT64_C(1000)
#define SECONDS INT64_C(1000000)

enum { MESSAGES_MAX = 100000 };

/* What the log has told. */
struct told {
    char *text; /* all lines */
    size_t size;
    FILE *out;
    struct mockd *cluster;
    int changes;                 /* of jobs */
    bool was_sent[MESSAGES_MAX]; /* by their numbers */
    int ends[MESSAGES_MAX];      /* how often it has arrived or was lost */
    int expected[MESSAGES_MAX];  /* how often it should */
    unsigned count;
};

/* The number behind " #", or 0. */
static unsigned number_in(const char *line)
{
    const char *at = strstr(line, " #");

    return at != NULL ? (unsigned)strtoul(at + 2, NULL, 10) : 0;
}

static void count_message(struct told *told, const char *line)
{
    unsigned number = number_in(line);
    const char *arrow = strstr(line, "->");

    assert_in_range(number, 1, MESSAGES_MAX - 1);
    told->count = number > told->count ? number : told->count;
    if (arrow == NULL || strstr(arrow, " lost #") != NULL)
        told->ends[number]++;
    else if (strstr(arrow, " held #") == NULL && strstr(arrow, " late #") == NULL &&
             strstr(arrow, " released #") == NULL)
        told->expected[number]++;
}

static void on_event(void *ctx, const char *line)
{
    struct told *told = ctx;
    const char *subject = strchr(line, ' ') + 1, *what = strchr(subject, ' ');

    fprintf(told->out, "%s\n", line);
    if (what == NULL)
        fail_msg("no event: %s", line);
    if (strncmp(what, " job ", 5) == 0) {
        told->changes++;
        if (strstr(what, " by ") == NULL)
            fail_msg("no cause: %s", line);
    }
    if (memchr(subject, '>', (size_t)(what - subject)) != NULL)
        count_message(told, line);
}

static int set_up(void **state)
{
    struct told *told = calloc(1, sizeof(*told));

    told->out = open_memstream(&told->text, &told->size);
    told->cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = on_event, .event_ctx = told});
    *state = told;
    return 0;
}

static int tear_down(void **state)
{
    struct told *told = *state;

    mockd_free(told->cluster);
    fclose(told->out);
    free(told->text);
    free(told);
    return 0;
}

static void do_step(struct told *told, const char *step)
{
    if (mockd_step(told->cluster, step) != 0)
        fail_msg("%s: %s, got %s", step, mockd_last_message(told->cluster), mockd_last_actual(told->cluster));
}

static void ask(struct told *told, struct mockd_conn *conn, const char *request)
{
    mockd_send(conn, request, strlen(request));
    assert_int_equal(mockd_advance(told->cluster, 10 * MS), 0);
}

static void assert_told(struct told *told, const char *text)
{
    fflush(told->out);
    if (strstr(told->text, text) == NULL)
        fail_msg("expected %s in:\n%s", text, told->text);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(each_message_ends_and_each_change_of_a_job_has_a_cause, struct told *told)
{
    do_step(told, "produce A queue=q count=300 every=20ms retry=1 ttl=8");
    do_step(told, "produce C queue=r count=300 every=20ms retry=0 replicate=1 delay=1");
    do_step(told, "consume B queue=q");
    do_step(told, "consume B queue=r");
    do_step(told, "link *->* delay=1ms..20ms loss=10%");
    do_step(told, "chaos for 20s crash=1/5s stop=1/10s freeze=1/5s partition=1/5s");
    do_step(told, "settle within 5m");
    assert_int_equal(mockd_advance(told->cluster, 1 * SECONDS), 0);

    assert_true(told->changes > 600);
    for (unsigned i = 1; i <= told->count; i++)
        if (told->ends[i] != told->expected[i])
            fail_msg("message #%u ended %d times, not %d", i, told->ends[i], told->expected[i]);
}

TEST(chaos_has_each_kind_of_fault, struct told *told)
{
    do_step(told, "chaos for 1m stop=1/5s freeze=1/5s partition=1/5s link=1/5s duration=1s");
    assert_told(told, " chaos stop ");
    assert_told(told, " chaos freeze ");
    assert_told(told, " chaos thaw ");
    assert_told(told, " begins partition chaos-");
    assert_told(told, " begins link chaos-");
}

TEST(a_fault_on_a_client_is_told_as_it_was_written, struct told *told)
{
    static const char *const rows[][2] = {
        {"error \"-NO\"", "error"},
        {"execute-then error \"-NO\"", "execute-then error"},
        {"no-reply", "no-reply"},
        {"dribble 1 every 1ms", "dribble"},
        {"late", "late"},
        {"execute-then late", "late"}, /* the command runs in any case */
        {"link B->C delay=1ms", "step"},
    };
    struct mockd_conn *conn = mockd_connect(told->cluster, "A.w");
    char line[100];

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        snprintf(line, sizeof(line), "fault A.w : %s", rows[i][0]);
        do_step(told, line);
        ask(told, conn, "PING\r\n");
        snprintf(line, sizeof(line), " A.w fault %s by fault ", rows[i][1]);
        assert_told(told, line);
    }
}

/* A client that waits for copies of a job takes it back, whatever ends the wait. */
TEST(the_end_of_a_wait_has_its_cause, struct told *told)
{
    static const struct {
        const char *add, *request,
            *step; /* what another client sends, and a step, end the wait; or neither */
        const char *told;
    } rows[] = {
        {"ADDJOB q body 50 REPLICATE 2\r\n", "PING\r\n", NULL, " gone by A.p timeout\n"},
        {"ADDJOB q body 50000 REPLICATE 2\r\n", "CLUSTER LEAVING yes\r\nPING\r\n", NULL,
         " gone by A.p leaving\n"},
        {"ADDJOB q body 0 REPLICATE 2\r\n", "DEBUG FLUSHALL\r\n", NULL, " gone by A.other DEBUG\n"},
        {"ADDJOB q body 0 REPLICATE 2\r\n", "PING\r\n", "fault A on ADDJOB : close", " gone by A.p fault\n"},
        {"ADDJOB q body 0 REPLICATE 2\r\n", NULL, NULL, " gone by A.p closed\n"},
    };

    do_step(told, "hold A->*");
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct mockd_conn *producer = mockd_connect(told->cluster, "A.p");
        struct mockd_conn *other = mockd_connect(told->cluster, "A.other");

        ask(told, producer, rows[i].add);
        fflush(told->out);
        memset(told->text, ' ', told->size); /* forgets what was told before */
        if (rows[i].request == NULL)
            mockd_close(producer);
        else
            ask(told, other, rows[i].request);
        if (rows[i].step != NULL)
            do_step(told, rows[i].step);
        assert_int_equal(mockd_advance(told->cluster, 200 * MS), 0);
        assert_told(told, rows[i].told);
        ask(told, other, "CLUSTER LEAVING no\r\n");
        mockd_close(other);
        if (rows[i].request != NULL)
            mockd_close(producer);
        assert_int_equal(mockd_advance(told->cluster, 0), 0);
    }
}

/* ---- A program that changes the cluster in on_event ---- */

struct meddler {
    struct mockd *cluster; /* NULL until mockd_new has returned it */
    int tries;
};

static void meddle(void *ctx, const char *line)
{
    struct meddler *meddler = ctx;
    struct mockd_outcome outcome;
    struct mockd_step *step;

    if (meddler->cluster == NULL)
        return;
    assert_int_equal(mockd_step(meddler->cluster, "crash A"), MOCKD_INVALID);
    assert_int_equal(mockd_advance(meddler->cluster, 1 * SECONDS), MOCKD_INVALID);
    assert_null(mockd_connect(meddler->cluster, "A"));
    step = mockd_step_parse(meddler->cluster, "crash A", &outcome);
    assert_int_equal(mockd_step_run(meddler->cluster, step, &outcome), MOCKD_INVALID);
    mockd_step_free(step);
    meddler->tries++;
}

TEST_NO_FIXTURE(on_event_cannot_change_the_cluster)
{
    struct meddler meddler = {0};
    struct mockd *cluster =
        mockd_new(&(struct mockd_options){.nodes = 2, .on_event = meddle, .event_ctx = &meddler});
    struct mockd_conn *conn = mockd_connect(cluster, "A");

    meddler.cluster = cluster;
    mockd_send(conn, "ADDJOB q body 0\r\n", 17);
    assert_int_equal(mockd_advance(cluster, 10 * MS), 0); /* events of a request, and of messages */
    assert_int_equal(mockd_step(cluster, "crash B"), 0);
    assert_int_equal(mockd_step(cluster, "crash B"), MOCKD_FAILED);

    assert_string_not_equal(mockd_last_message(cluster), ""); /* still that of the step that has failed */
    assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US + 10 * MS);
    assert_true(mockd_node_is_up(cluster, 0));
    assert_true(meddler.tries > 5);
    mockd_free(cluster);
}

RUN_TESTS
