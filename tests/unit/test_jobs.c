/* SPDX-License-Identifier: MIT */
/* What has become of each job: the answer of the control port to `jobs`, what `drain` says, and the report of
 * a failed test. */
#include "mockd/base/value.h"
#include "mockd/mockd.h"
#include "mockd/steps/control.h"
#include "mockd/steps/step.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SECONDS INT64_C(1000000)

#define ADD         "A> ADDJOB q body 0 REPLICATE 2 RETRY 5"
#define ADD_ONE     "A> ADDJOB q body 0 REPLICATE 1 RETRY 5"
#define ADD_ONCE    "A> ADDJOB q body 0 REPLICATE 1 RETRY 0"
#define ADD_DELAYED "A> ADDJOB q body 0 REPLICATE 1 RETRY 5 DELAY 60"

enum { LINES_MAX = 7, ID_SIZE = 40 };

static const struct mockd_options two_nodes = {.nodes = 2, .no_jitter = true, .check_delivery = true};

/* Sends a request to the node that its line begins with. `$` at its end stands for the ID of the last job. */
static void ask(struct mockd *cluster, const char *line, char *id)
{
    char request[200], got[200] = "";
    struct mockd_conn *conn = mockd_connect(cluster, (const char[]){line[0], '\0'});
    int size = snprintf(request, sizeof(request), "%.*s%s\r\n", (int)strcspn(line + 3, "$"), line + 3,
                        strchr(line, '$') != NULL ? id : "");

    assert_int_equal(mockd_send(conn, request, (size_t)size), size);
    assert_int_equal(mockd_advance(cluster, SECONDS / 10), 0);
    mockd_recv(conn, got, sizeof(got) - 1);
    if (strncmp(got, "+D-", 3) == 0)
        memcpy(id, got + 1, ID_SIZE);
    mockd_close(conn);
}

/* Runs requests, steps, and numbers of seconds to wait. */
static struct mockd *run_lines(const struct mockd_options *options, const char *const *lines)
{
    struct mockd *cluster = mockd_new(options);
    char id[ID_SIZE + 1] = "";

    for (; *lines != NULL; lines++)
        if (strstr(*lines, "> ") != NULL)
            ask(cluster, *lines, id);
        else if (atoi(*lines) > 0)
            assert_int_equal(mockd_advance(cluster, atoi(*lines) * SECONDS), 0);
        else if (mockd_step(cluster, *lines) != 0)
            fail_msg("%s: %s", *lines, mockd_last_message(cluster));
    return cluster;
}

/* Puts `$` in the place of each job's ID. */
static void hide_ids(char *text)
{
    for (char *id = text; (id = strstr(id, "D-")) != NULL; id++) {
        *id = '$';
        memmove(id + 1, id + ID_SIZE, strlen(id + ID_SIZE) + 1);
    }
}

TEST_NO_FIXTURE(each_job_has_a_state)
{
    static const struct {
        const char *lines[LINES_MAX];
        const char *state, *node; /* NULL: there is no job */
        int deliveries, nacks;
    } rows[] = {
        {{ADD}, "queued", "A", 0, 0},
        {{ADD_DELAYED}, "queued", "A", 0, 0},
        {{ADD, "A> GETJOB FROM q"}, "delivered", "A", 1, 0},
        {{ADD, "A> GETJOB FROM q", "A> ACKJOB $"}, "acknowledged", "A", 1, 0},
        {{ADD, "A> DELJOB $", "B> DELJOB $"}, "deleted", "A", 0, 0},
        {{ADD, "A> GETJOB FROM q", "A> NACK $"}, "queued", "A", 1, 1},
        {{ADD, "A> GETJOB FROM q", "6", "A> GETJOB FROM q"}, "delivered", "A", 2, 0},

        /* The other node has queued its copy. */
        {{ADD, "A> GETJOB FROM q", "crash A", "6"}, "queued", "B", 1, 0},
        {{ADD, "crash A", "6", "B> GETJOB FROM q"}, "delivered", "B", 1, 0},

        /* Both have queued it: what counts is the last one. */
        {{"A> ADDJOB q body 0 RETRY 5", "partition A | B", "6"}, "queued", "B", 0, 0},
        {{"B> ADDJOB q body 0 RETRY 5", "partition A | B", "6"}, "queued", "A", 0, 0},

        /* No node has a copy any more. */
        {{ADD_ONE, "crash A"}, "lost", "A", 0, 0},
        {{ADD_ONE, "A> GETJOB FROM q", "crash A"}, "lost", "A", 1, 0},

        /* With RETRY 0 it is done when a client has got it. */
        {{ADD_ONCE, "A> GETJOB FROM q"}, "delivered", "A", 1, 0},
        {{ADD_ONCE, "A> GETJOB FROM q", "crash A"}, "delivered", "A", 1, 0},
        {{ADD_ONCE, "crash A"}, "lost", "A", 0, 0},

        /* Its time to live is over. */
        {{"A> ADDJOB q body 0 REPLICATE 1 TTL 2 RETRY 1", "4"}, "lost", "A", 0, 0},
        {{"A> ADDJOB q body 0 TTL 9 RETRY 8", "A> GETJOB FROM q", "12"}, "deleted", "A", 1, 0},

        /* Its client has left before the reply to ADDJOB, but B has a copy, and does not hear that it is
           deleted. */
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD}, "queued", "A", 0, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "6", "B> GETJOB FROM q"}, "delivered", "B", 1, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "6", "B> GETJOB FROM q", "crash B"},
         "lost",
         "B",
         1,
         0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "crash B"}, NULL, NULL, 0, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD " TTL 7", "9"}, "deleted", "B", 0, 0},

        /* Its ADDJOB has failed. */
        {{"freeze B", "A> ADDJOB q body 50 REPLICATE 2"}, NULL, NULL, 0, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct mockd *cluster = run_lines(&two_nodes, rows[i].lines);
        struct control *control = control_new(cluster, &two_nodes, NULL);
        struct mockd_conn *conn = control_connect(control);
        char got[1024] = "", expected[300] = "[]";
        struct buffer told = {0};

        if (rows[i].state != NULL)
            snprintf(expected, sizeof(expected),
                     "[[\"id\", \"$\", \"queue\", \"q\", \"body\", \"body\", \"state\", \"%s\", "
                     "\"node\", \"%s\", \"deliveries\", %d, \"nacks\", %d]]",
                     rows[i].state, rows[i].node, rows[i].deliveries, rows[i].nacks);
        mockd_send(conn, "jobs\r\n", 6);
        assert_int_equal(mockd_advance(cluster, 0), 0);
        assert_true(mockd_recv(conn, got, sizeof(got) - 1) > 0);
        reply_print(bytes_of(got), NULL, &told);
        hide_ids(told.data);
        if (strcmp(told.data, expected) != 0)
            fail_msg("row %zu: expected %s, got %s", i, expected, told.data);
        buffer_fini(&told);
        mockd_close(conn);
        control_free(control);
        mockd_free(cluster);
    }
}

static void ignore_event(void *ctx, const char *line)
{
}

/* A job that is lost cannot be done any more, so `drain` fails at once. */
TEST_NO_FIXTURE(drain_waits_for_all_jobs_and_names_what_is_left)
{
    static const struct {
        const char *lines[LINES_MAX];
        const char *step, *got; /* how the answer begins; NULL: nothing is left */
        int took_s;
    } rows[] = {
        {{"1"}, "drain within 9s", "none", 0},
        {{ADD}, "drain other within 9s", "none", 0},
        {{ADD}, "drain within 9s", "$ queued by A; first job: the job is queued on A", 9},
        {{ADD, "A> GETJOB FROM q"}, "drain q within 2s", "$ delivered by A", 2},
        {{ADD, ADD, ADD, ADD},
         "drain within 1s",
         "$ queued by A, $ queued by A, $ queued by A; first job: ",
         1},
        {{ADD_ONE, "crash A"}, "drain within 9s", "$ lost; first job: the only replica was on A", 0},
        {{"B> ADDJOB q body 0 REPLICATE 1", ADD, "crash B"}, "drain within 9s", "$ lost; first job: ", 0},
        {{ADD, "A> ADDJOB p body 0", "A> DELJOB $", "B> DELJOB $"}, "drain p within 9s", NULL, 0},
        {{ADD_ONCE, "A> GETJOB FROM q"}, "drain within 9s", NULL, 0},
        {{ADD, "A> GETJOB FROM q", "freeze B", "A> ACKJOB $"}, "drain within 9s", NULL, 0},
        {{ADD_DELAYED}, "drain within 9s", "$ queued by A; first job: ", 9},
        {{ADD_ONE, "B> ADDJOB q body 0 REPLICATE 1", "B> ADDJOB q body 0 REPLICATE 1", "crash B"},
         "drain within 9s",
         "$ lost, $ lost; first job: the only replica was on B",
         0},
        {{"A> ADDJOB p body 0", "A> DELJOB $", "B> DELJOB $", ADD},
         "drain p q within 9s",
         "$ queued by A; first job: ",
         9},
    };
    struct mockd_options options = two_nodes;

    options.on_event = ignore_event; /* the causes are found in the event log */
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct mockd *cluster = run_lines(&options, rows[i].lines);
        int64_t start_us = mockd_now_us(cluster);
        char got[512];

        assert_int_equal(mockd_step(cluster, rows[i].step), rows[i].got != NULL ? MOCKD_FAILED : 0);
        assert_int_equal(mockd_now_us(cluster) - start_us, rows[i].took_s * SECONDS);
        snprintf(got, sizeof(got), "%s", mockd_last_actual(cluster));
        hide_ids(got);
        if (rows[i].got != NULL && strncmp(got, rows[i].got, strlen(rows[i].got)) != 0)
            fail_msg("expected %s, got %s", rows[i].got, got);
        mockd_free(cluster);
    }
}

/* The fixtures print this report when a test has failed. */
TEST_NO_FIXTURE(a_report_has_the_first_causes_and_the_last_events)
{
    static const char *const lines[] = {"produce A queue=q count=30 every=1ms replicate=1", "1", NULL};
    struct mockd_options options = two_nodes;
    struct buffer report = {0};
    struct mockd *cluster;
    struct bytes rest, line;
    int causes = 0, events = 0;

    options.on_event = ignore_event;
    options.record = true;
    cluster = run_lines(&options, lines);
    mockd_send(mockd_connect(cluster, "B.w"), "GETJOB FROM p\r\n", 15);
    assert_int_equal(mockd_advance(cluster, 60 * SECONDS), 0); /* B asks A for jobs again and again */
    report_write(cluster, &report);

    rest = buffer_bytes(&report);
    line = bytes_cut(&rest, '\n');
    assert_true(
        bytes_is(line, "note B.w: GETJOB is waiting for a job from \"p\", but no node has one queued"));
    while ((line = bytes_cut(&rest, '\n')).size > 0) {
        assert_memory_equal(line.data, "leftover D-", 7);
        causes++;
    }
    assert_int_equal(causes, 7);
    assert_memory_equal(rest.data, "# Recorded by mockd: ", 21);
    while (bytes_cut(&rest, '\n').size > 0)
        ;
    for (; rest.size > 0; events++) {
        line = bytes_cut(&rest, '\n');
        assert_null(memmem(line.data, line.size, "NEEDJOBS", 8));
    }
    assert_int_equal(events, 20);
    assert_non_null(memmem(line.data, line.size, " B queue \"p\" made", 17));
    buffer_fini(&report);
    mockd_free(cluster);
}

RUN_TESTS
