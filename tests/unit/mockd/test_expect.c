/* SPDX-License-Identifier: MIT */
/* Tests the closest request that a failed `expect` step shows. test_step.c tests how the step counts. */
#include "mockd/mockd.h"
#include "tests/support/test.h"

#include <string.h>

/* The longest argument that is shown in full (docs/scenarios.md). */
#define WORD_64 "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

struct fixture {
    struct mockd *cluster;
    struct mockd_outcome outcome;
};

static int set_up(void **state)
{
    struct fixture *f = test_calloc(1, sizeof(*f));

    f->cluster = mockd_new(&(struct mockd_options){.nodes = 3, .record = true});
    *state = f;
    return f->cluster != NULL ? 0 : -1;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    test_free(f);
    return 0;
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

/* Sends an inline request on a new connection, and checks that the node replies. */
static void send_request(struct fixture *f, const char *node, const char *request)
{
    struct mockd_conn *conn = mockd_connect(f->cluster, node);
    char reply[100];

    mockd_send(conn, request, strlen(request));
    mockd_send(conn, "\r\n", 2);
    assert_int_equal(mockd_step(f->cluster, "wait 10ms", NULL), 0);
    assert_true(mockd_recv(conn, reply, sizeof(reply)) > 0);
    mockd_close(conn);
}

/* Runs a step that must fail, and returns the actual value that it reports. */
static const char *run_failing_step(struct fixture *f, const char *step)
{
    assert_int_equal(mockd_step(f->cluster, step, &f->outcome), MOCKD_FAILED);
    return f->outcome.actual;
}

TEST(closest_request_follows_count, struct fixture *f)
{
    send_request(f, "A", "ADDJOB q x 0 REPLICATE 2");
    send_request(f, "A", "ADDJOB q y 0 REPLICATE 3");

    assert_string_equal(run_failing_step(f, "expect any ADDJOB q ... REPLICATE 3 x2"),
                        "x1; closest other request: A> ADDJOB q x 0 REPLICATE 2");
}

TEST(right_queue_outranks_right_options, struct fixture *f)
{
    send_request(f, "A", "ADDJOB mail x 0");
    send_request(f, "A", "ADDJOB sms x 0 REPLICATE 3 RETRY 7");

    assert_contains(run_failing_step(f, "expect A ADDJOB mail ... REPLICATE 3 RETRY 7"), "ADDJOB mail x 0");
}

TEST(options_rank_requests_for_same_queue, struct fixture *f)
{
    send_request(f, "A", "ADDJOB mail first 0 RETRY 8");
    send_request(f, "A", "ADDJOB mail second 0");

    assert_contains(run_failing_step(f, "expect A ADDJOB mail ... RETRY 7"), "ADDJOB mail first");
}

TEST(latest_request_wins_tie, struct fixture *f)
{
    send_request(f, "A", "ADDJOB mail first 0");
    send_request(f, "A", "ADDJOB mail second 0");

    assert_contains(run_failing_step(f, "expect A ADDJOB mail ... RETRY 7"), "ADDJOB mail second");
}

TEST(request_on_another_node_is_shown_with_that_node, struct fixture *f)
{
    send_request(f, "B", "QLEN mail");
    send_request(f, "A", "QLEN sms");

    assert_contains(run_failing_step(f, "expect A QLEN mail"), "B> QLEN mail");
}

TEST(matching_request_is_not_shown, struct fixture *f)
{
    send_request(f, "A", "QLEN mail");

    assert_string_equal(run_failing_step(f, "expect A QLEN mail x2"), "x1");
}

TEST(consumed_request_is_not_shown, struct fixture *f)
{
    send_request(f, "A", "QLEN sms");
    assert_int_equal(mockd_step(f->cluster, "expect A QLEN sms", NULL), 0);

    assert_string_equal(run_failing_step(f, "expect A QLEN mail"), "x0");
}

TEST(other_command_is_not_shown, struct fixture *f)
{
    send_request(f, "A", "QSTAT mail");

    assert_string_equal(run_failing_step(f, "expect A QLEN mail"), "x0");
}

TEST(step_without_arguments_shows_only_count, struct fixture *f)
{
    send_request(f, "B", "QLEN mail");

    assert_string_equal(run_failing_step(f, "expect A QLEN"), "x0");
}

TEST(step_with_too_many_matches_shows_only_count, struct fixture *f)
{
    send_request(f, "A", "QLEN mail");
    send_request(f, "A", "QLEN mail");
    send_request(f, "A", "QLEN sms");

    assert_string_equal(run_failing_step(f, "expect A QLEN mail"), "x2");
}

TEST(password_is_hidden, struct fixture *f)
{
    const char *actual;

    send_request(f, "A", "AUTH sesame");

    actual = run_failing_step(f, "expect A AUTH swordfish");
    assert_contains(actual, "A> AUTH ");
    assert_not_contains(actual, "sesame");
}

TEST(binary_argument_is_escaped, struct fixture *f)
{
    send_request(f, "A", "ADDJOB sms \"a\\x00\\xff\\r\\n\" 0");

    assert_contains(run_failing_step(f, "expect A ADDJOB mail ..."), "ADDJOB sms \"a\\x00\\xff\\r\\n\" 0");
}

TEST(argument_over_64_bytes_is_shortened, struct fixture *f)
{
    send_request(f, "A", "ADDJOB " WORD_64 " " WORD_64 "x 0");

    assert_contains(run_failing_step(f, "expect A ADDJOB mail ..."),
                    "ADDJOB " WORD_64 " \"" WORD_64 "\"... 0");
}

TEST(request_with_many_arguments_is_shortened, struct fixture *f)
{
    char request[2 * sizeof(f->outcome.actual)] = "GETJOB NOHANG FROM";
    const char *actual;

    while (strlen(request) < sizeof(f->outcome.actual))
        strcat(request, " sms");
    send_request(f, "A", request);

    actual = run_failing_step(f, "expect A GETJOB ... FROM mail");
    assert_contains(actual, "A> GETJOB NOHANG FROM sms sms");
    assert_string_equal(actual + strlen(actual) - strlen("..."), "...");
}

RUN_TESTS
