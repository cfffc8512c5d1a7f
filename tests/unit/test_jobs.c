/* SPDX-License-Identifier: MIT */
/* Tests how the `jobs` control command, the `drain` step and the failure report describe job states. */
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
        const char *state, *node; /* NULL if no job should be listed */
        int deliveries, nacks;
    } rows[] = {
        {{ADD}, "queued", "A", 0, 0},
        {{ADD_DELAYED}, "queued", "A", 0, 0},
        {{ADD, "A> GETJOB FROM q"}, "delivered", "A", 1, 0},
        {{ADD, "A> GETJOB FROM q", "A> ACKJOB $"}, "acknowledged", "A", 1, 0},
        {{ADD, "A> DELJOB $", "B> DELJOB $"}, "deleted", "A", 0, 0},
        {{ADD, "A> GETJOB FROM q", "A> NACK $"}, "queued", "A", 1, 1},
        {{ADD, "A> GETJOB FROM q", "6", "A> GETJOB FROM q"}, "delivered", "A", 2, 0},

        /* Node B queues its replica after A crashes. */
        {{ADD, "A> GETJOB FROM q", "crash A", "6"}, "queued", "B", 1, 0},
        {{ADD, "crash A", "6", "B> GETJOB FROM q"}, "delivered", "B", 1, 0},

        /* If both nodes have queued the job, the node that queued it last is reported. */
        {{"A> ADDJOB q body 0 RETRY 5", "partition A | B", "6"}, "queued", "B", 0, 0},
        {{"B> ADDJOB q body 0 RETRY 5", "partition A | B", "6"}, "queued", "A", 0, 0},

        /* The job is lost when its only holder crashes. */
        {{ADD_ONE, "crash A"}, "lost", "A", 0, 0},
        {{ADD_ONE, "A> GETJOB FROM q", "crash A"}, "lost", "A", 1, 0},

        /* A job with RETRY 0 is complete as soon as it is delivered. */
        {{ADD_ONCE, "A> GETJOB FROM q"}, "delivered", "A", 1, 0},
        {{ADD_ONCE, "A> GETJOB FROM q", "crash A"}, "delivered", "A", 1, 0},
        {{ADD_ONCE, "crash A"}, "lost", "A", 0, 0},

        /* The job's TTL expires. */
        {{"A> ADDJOB q body 0 REPLICATE 1 TTL 2 RETRY 1", "4"}, "lost", "A", 0, 0},
        {{"A> ADDJOB q body 0 TTL 9 RETRY 8", "A> GETJOB FROM q", "12"}, "deleted", "A", 1, 0},

        /* The client disconnects before ADDJOB replies. Node A deletes the job, but B keeps its replica
         * because the DELJOB message is dropped. */
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD}, "queued", "A", 0, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "6", "B> GETJOB FROM q"}, "delivered", "B", 1, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "6", "B> GETJOB FROM q", "crash B"},
         "lost",
         "B",
         1,
         0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD, "crash B"}, NULL, NULL, 0, 0},
        {{"link B->A loss=100%", "drop A->B DELJOB", ADD " TTL 7", "9"}, "deleted", "B", 0, 0},

        /* A job is not listed if its ADDJOB failed. */
        {{"freeze B", "A> ADDJOB q body 50 REPLICATE 2"}, NULL, NULL, 0, 0},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct mockd *cluster = run_lines(&two_nodes, rows[i].lines);
        struct control *control = control_new(cluster, &two_nodes, NULL);
        struct mockd_conn *conn = control_connect(control);
        char actual[1024] = "", expected[300] = "[]";
        struct buffer output = {0};

        if (rows[i].state != NULL)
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

static void ignore_event(void *ctx, const char *line)
{
}

/* A lost job can never complete, so `drain` fails immediately instead of waiting. */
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

    options.on_event = ignore_event; /* diagnoses require the event log */
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct mockd *cluster = run_lines(&options, rows[i].lines);
        int64_t start_us = mockd_now_us(cluster);
        char actual[512];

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

/* The test fixtures print this report when a test fails. */
TEST_NO_FIXTURE(report_lists_first_diagnoses_and_last_events)
{
    static const char *const lines[] = {"produce A queue=q count=30 every=1ms replicate=1", "1", NULL};
    struct mockd_options options = two_nodes;
    struct buffer report = {0};
    struct mockd *cluster;
    struct bytes rest, line;
    int diagnoses = 0, events = 0;

    options.on_event = ignore_event;
    options.record = true;
    cluster = run_lines(&options, lines);
    mockd_send(mockd_connect(cluster, "B.w"), "GETJOB FROM p\r\n", 15);
    assert_int_equal(mockd_advance(cluster, 60 * SECONDS), 0); /* B repeatedly sends NEEDJOBS to A */
    write_diagnostic_report(cluster, &report);

    rest = buffer_bytes(&report);
    line = bytes_next_token(&rest, '\n');
    assert_true(bytes_has_prefix(line, "note B.w: GETJOB "));
    assert_non_null(memmem(line.data, line.size, "\"p\", but no node", 16));
    while ((line = bytes_next_token(&rest, '\n')).size > 0) {
        assert_memory_equal(line.data, "leftover D-", 7);
        diagnoses++;
    }
    assert_int_equal(diagnoses, 7);
    assert_memory_equal(rest.data, "# Recorded by mockd: ", 21);
    while (bytes_next_token(&rest, '\n').size > 0)
        ;
    for (; rest.size > 0; events++) {
        line = bytes_next_token(&rest, '\n');
        assert_null(memmem(line.data, line.size, "NEEDJOBS", 8));
    }
    assert_int_equal(events, 20);
    assert_non_null(memmem(line.data, line.size, " B queue \"p\" made", 17));
    buffer_fini(&report);
    mockd_free(cluster);
}

RUN_TESTS
