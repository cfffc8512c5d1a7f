/* SPDX-License-Identifier: MIT */
/* Tests asynchronous calls, events and callbacks. See also tests/client_scripts/calls.txt. */
#include "client/state/call.h"
#include "mockd/lab.h"
#include "mockd/serve.h"
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <malloc.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>

#define ID   "D-aaaaaaaa-000000000000000000000007-05a1"
#define ID_B "D-bbbbbbbb-000000000000000000000007-05a1"

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(pipelined_calls_share_one_write, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const char *id = ID;
    struct disq_job *job;
    int sends = scripted_send_count(f->net);
    int64_t number = 0;

    scripted_reply(f->a, ":1\r\n");
    scripted_reply_job(f->a, 'a', 8);
    assert_int_equal(disq_ackjob_start(client, &id, 1), 0);
    assert_int_equal(disq_getjob_start(client, "mail", NULL), 0);
    disq_wait(client);

    assert_int_equal(disq_finish_number(client, &number), 0);
    assert_int_equal(number, 1);
    disq_wait(client);
    assert_int_equal(disq_finish_jobs(client, &job), 0);
    assert_int_equal(scripted_send_count(f->net) - sends, 1);
    assert_string_equal(scripted_requests(f->a), "ACKJOB " ID "|GETJOB FROM mail|");
    disq_job_free(client, job);
}

/* Writes are limited to a few bytes, so later requests are queued while the first is partially sent. */
TEST(partial_writes_deliver_complete_requests, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_ready ready = {0};

    scripted_set_send_buffer(f->net, 50);
    scripted_reply(f->a, "+" ID "\r\n");
    scripted_reply(f->a, "+PONG\r\n");
    scripted_reply(f->a, ":3\r\n");
    assert_int_equal(disq_addjob_start(client, "a queue with a long name", "and a body", 10, NULL), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN);
    assert_int_equal(disq_poll_handles(client, &ready, 1), 1);
    assert_int_equal(ready.events, DISQ_READABLE | DISQ_WRITABLE);
    assert_string_equal(scripted_requests(f->a), "");
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_qlen_start(client, "q", 0), 0);

    for (int i = 0; i < 3; i++) {
        disq_wait(client);
        assert_int_equal(disq_finish(client), 0);
    }
    assert_string_equal(scripted_requests(f->a),
                        "ADDJOB a queue with a long name and a body 5000|PING|QLEN q|");
}

/* The first request is partially sent before the others are queued. The connection then breaks in the middle
 * of the third request, so only the fourth is safe to retry. */
TEST(only_unsent_request_is_retried, struct client_fixture *f)
{
    enum { LONG = 300, PART = 250, REST = 341 - PART, SHORT = 40 };
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    char body[LONG + 1], requests[2 * LONG], id[DISQ_ID_LEN + 1];

    snprintf(body, sizeof(body), "%0*d", LONG, 0);
    scripted_set_send_buffer(f->net, PART);
    assert_int_equal(disq_addjob_start(client, "q", body, LONG, NULL), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN);
    for (int i = 0; i < 3; i++)
        assert_int_equal(disq_addjob_start(client, "q", "x", 1, NULL), 0);
    scripted_set_send_buffer(f->net, 0);
    scripted_break_after(f->a, REST + SHORT + 10);
    scripted_no_reply(f->a);
    scripted_no_reply(f->a);
    scripted_reply(f->a, "+" ID "\r\n");

    for (int i = 0; i < 4; i++) {
        disq_wait(client);
        assert_int_equal(disq_finish_id(client, id), i < 3 ? DISQ_MAYBE_SENT : 0);
    }
    assert_string_equal(id, ID);
    snprintf(requests, sizeof(requests), "ADDJOB q %s 5000|ADDJOB q x 5000|HELLO|ADDJOB q x 5000|", body);
    assert_string_equal(scripted_requests(f->a), requests);
}

TEST(each_pipelined_call_returns_its_own_reply, struct client_fixture *f)
{
    const struct disq_bytes time = {"TIME", 4};
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const struct disq_reply *reply;

    for (int i = 0; i < 3; i++) {
        char text[] = "$3\r\nabc\r\n";

        text[4] += (char)i;
        scripted_reply(f->a, text);
        assert_int_equal(disq_command_start(client, &time, 1), 0);
    }
    for (int i = 0; i < 3; i++) {
        disq_wait(client);
        assert_int_equal(disq_finish_reply(client, &reply), 0);
        assert_int_equal(reply->text[0], 'a' + i);
        assert_string_equal(reply->text + 1, "bc");
    }
}

TEST(disq_process_reports_status_of_first_call, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply(f->a, "+PONG\r\n");
    scripted_reply_after(f->a, 1 * SECONDS, "+PONG\r\n");
    for (int i = 0; i < 2; i++)
        assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN); /* sends both requests */
    assert_int_equal(disq_process(client), 0);
    assert_true(disq_is_done(client));
    assert_int_equal(disq_pending(client), 2);
    assert_int_equal(disq_next_deadline(client), SCRIPTED_START_US + 5 * SECONDS); /* second call */
    scripted_advance(f->net, 1 * SECONDS);
    /* The client reads the second reply even though the first call has not been finished. */
    assert_int_equal(disq_process(client), 0);
    assert_int_equal(disq_next_deadline(client), DISQ_NEVER);
    assert_int_equal(disq_finish(client), 0);
    assert_int_equal(disq_finish(client), 0);
    assert_int_equal(disq_pending(client), 0);
    assert_int_equal(disq_process(client), 0);
}

/* Pending connections to hundreds of frozen nodes must not delay a PING on the older connection to A. */
TEST(unresponsive_nodes_do_not_delay_call)
{
    enum { SILENT = 300 };
    struct mockd_lab *lab = mockd_lab_new(&(struct mockd_options){.nodes = 1 + SILENT});
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    char ids[SILENT][DISQ_ID_LEN + 1], freeze[64];
    const char *jobs[SILENT];
    int64_t started_at_us;

    assert_int_equal(disq_ping(client), 0);
    for (int i = 0; i < SILENT; i++) {
        snprintf(ids[i], sizeof(ids[i]), "D-%.8s-000000000000000000000007-05a1",
                 mockd_node_id(lab->cluster, 1 + i));
        jobs[i] = ids[i];
        snprintf(freeze, sizeof(freeze), "freeze %s", mockd_node_name(lab->cluster, 1 + i));
        assert_int_equal(mockd_step(lab->cluster, freeze, NULL), 0);
    }
    assert_int_equal(disq_ackjob_start(client, jobs, SILENT), 0);
    started_at_us = mockd_now_us(lab->cluster);
    assert_int_equal(disq_ping(client), 0);

    assert_in_range(mockd_now_us(lab->cluster) - started_at_us, 0, 100 * MILLISECONDS);
    disq_free(client);
    mockd_lab_free(lab);
}

/* The client reads more jobs from A than any cache could hold, and then moves. Every command for those jobs
 * must still go to A, although they were created on B and the client now reads from another node. */
TEST(commands_for_held_jobs_go_to_delivering_node)
{
    enum { JOBS = 1500 };
    struct mockd_lab *lab = mockd_lab_new(&(struct mockd_options){.nodes = 2});
    struct disq *producer = disq_new(&(struct disq_options){.nodes = "B", .env = &lab->env});
    struct disq *client =
        disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env, .no_ack_origin = true});
    struct disq_job *jobs[JOBS];

    for (int i = 0; i < JOBS; i++) {
        assert_int_equal(disq_addjob(producer, "q", "x", 1, NULL, NULL), 0);
        assert_int_equal(disq_getjob(client, "q", NULL, &jobs[i]), 0);
    }
    disq_move(client);
    assert_int_equal(disq_ping(client), 0);
    assert_string_equal(disq_home_node_id(client), mockd_node_id(lab->cluster, 1));

    assert_int_equal(mockd_step(lab->cluster, "freeze B", NULL), 0);
    for (int i = 0; i < JOBS; i++) {
        assert_int_equal(disq_working(client, jobs[i]->id, NULL), 0);
        assert_int_equal(disq_nack(client, &jobs[i]->id, 1, NULL), 0);
        assert_int_equal(disq_ackjob(client, &jobs[i]->id, 1, NULL), 0);
        disq_job_free(client, jobs[i]);
    }

    disq_free(client);
    disq_free(producer);
    assert_int_equal(mockd_lab_free(lab), 0);
}

TEST(event_sets_only_relevant_fields, struct client_fixture *f)
{
    static const struct {
        bool has_from, has_to, has_command;
        int error;
    } rows[] = {
        [DISQ_EVENT_CONNECTED] = {false, true, false, 0},
        [DISQ_EVENT_DISCONNECTED] = {true, false, false, DISQ_CLOSED},
        [DISQ_EVENT_UNREACHABLE] = {false, true, false, DISQ_REFUSED},
        [DISQ_EVENT_MOVED] = {true, true, false, DISQ_CLOSED},
        [DISQ_EVENT_RESENT] = {false, true, false, DISQ_CLOSED},
        [DISQ_EVENT_DONE] = {false, false, true, 0},
    };
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_refuse(f->a, false);
    scripted_reply_after(f->b, 40 * MILLISECONDS, "+PONG\r\n");
    assert_int_equal(disq_ping(client), 0);

    assert_string_equal(f->events, "disconnected a:1 closed|unreachable a:1 refused|connected b:1|"
                                   "moved a:1 b:1 closed|resent b:1 closed|");
    FOR_EACH_ROW (kind, rows) {
        const struct disq_event *event = &f->last[kind];

        assert_int_equal(event->kind, kind);
        assert_int_equal(event->from != NULL, rows[kind].has_from);
        assert_int_equal(event->to != NULL, rows[kind].has_to);
        assert_int_equal(event->command != NULL, rows[kind].has_command);
        assert_int_equal(event->error, rows[kind].error);
        assert_int_equal(event->took_us, rows[kind].has_command ? 40 * MILLISECONDS : 0);
        assert_int_equal(event->now_us, SCRIPTED_START_US + event->took_us);
    }
}

/* Without the recv_until callback, the client must fall back to polling, even for a single connection. */
TEST(client_works_without_optional_env_callbacks, struct client_fixture *f)
{
    struct disq_env env = *scripted_env(f->net);
    struct disq *client;
    int64_t length = 0;

    env.resolve = NULL;
    env.recv_until = NULL;
    client = disq_new(&(struct disq_options){.nodes = "a:1", .env = &env});
    scripted_reply_after(f->a, 1 * SECONDS, ":7\r\n");

    assert_int_equal(disq_qlen(client, "q", 0, &length), 0);
    assert_int_equal(length, 7);
    assert_int_equal(disq_ping(client), DISQ_TIMEOUT);
    assert_int_equal(fixture_elapsed_ms(f), 1000 + 5000);
    disq_free(client);
}

TEST(error_text_tracks_latest_call, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply(f->a, "-ERR first\r\n");
    scripted_reply(f->a, "+PONG\r\n");
    scripted_no_reply(f->a);
    scripted_reply(f->b, "+PONG\r\n");

    assert_int_equal(disq_ping(client), DISQ_SERVER_ERROR);
    assert_string_equal(disq_error_text(client), "ERR first");
    assert_int_equal(disq_ping(client), 0);
    assert_string_equal(disq_error_text(client), "");
    assert_int_equal(disq_ping(client), DISQ_TIMEOUT);
    assert_string_equal(disq_error_text(client), disq_strerror(DISQ_TIMEOUT));

    scripted_refuse(f->a, false);
    assert_int_equal(disq_qlen_start(client, NULL, 0), DISQ_INVALID);
    assert_contains(disq_error_text(client), "argument 1 of QLEN");
    assert_int_equal(disq_ping_start(client), 0);
    /* Successfully starting a call restores the error text of the last finished call. */
    assert_string_equal(disq_error_text(client), disq_strerror(DISQ_TIMEOUT));
    assert_int_equal(disq_qlen_start(client, NULL, 0), DISQ_INVALID);
    assert_contains(disq_error_text(client), "argument 1 of QLEN");
    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);
    assert_string_equal(disq_error_text(client), "");
}

/* ---- Memory ---- */

/* Returns the memory that the pending calls hold, apart from the connections' output buffers. */
static size_t get_pending_call_bytes(const struct disq *client)
{
    size_t bytes = 0;

    for (const struct disq_call *call = client->calls; call != NULL; call = call->next)
        bytes += sizeof(*call) + call->arena.size + sizeof(*call->requests) + call->requests->writer.capacity;
    return bytes;
}

/* The small calls reuse the memory of calls that had large commands and large replies. */
TEST(backlog_of_small_calls_does_not_keep_large_buffers)
{
    enum { CALLS = 500, LARGE = 4000, SMALL = 100 };
    static const char body[LARGE];
    struct mockd_lab *lab = mockd_lab_new(NULL);
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    const struct disq_bytes ping[] = {{"PING", 4}, {body, LARGE}};

    for (int i = 0; i < CALLS; i++)
        assert_int_equal(disq_command_start(client, ping, 2), 0);
    assert_int_equal(disq_flush(client, 1000), 0);
    for (int i = 0; i < CALLS; i++) {
        assert_int_equal(disq_finish(client), 0);
        assert_int_equal(disq_addjob_start(client, "q", body, SMALL, NULL), 0);
    }

    /* This is the bound documented for max_pending. */
    assert_in_range(get_pending_call_bytes(client), CALLS * SMALL, CALLS * (1024 + 4 * SMALL));

    assert_int_equal(disq_flush(client, 1000), 0);
    for (int i = 0; i < CALLS; i++)
        assert_int_equal(disq_finish(client), 0);
    disq_free(client);
    assert_int_equal(mockd_lab_free(lab), 0);
}

/* Adds `count` jobs with bodies of `size` bytes, and fetches them with a single GETJOB. */
static struct disq_job *add_and_fetch_jobs(struct disq *client, int count, size_t size)
{
    char *body = calloc(1, size);
    struct disq_job *jobs;

    for (int i = 0; i < count; i++)
        assert_int_equal(disq_addjob(client, "q", body, size, NULL, NULL), 0);
    assert_int_equal(disq_getjob(client, "q", &(struct disq_getjob_options){.count = count}, &jobs), 0);
    free(body);
    return jobs;
}

TEST(memory_of_freed_jobs_is_bounded)
{
    struct mockd_lab *lab = mockd_lab_new(NULL);
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    struct disq_job *small_job;
    size_t spare_blocks = 0;

    client->reuses_jobs = true; /* even under AddressSanitizer */

    /* Each of these jobs takes a block of 32 KiB, so 32 of them fit in the documented 1 MiB. */
    disq_job_list_free(client, add_and_fetch_jobs(client, 100, 30000));
    for (const struct disq_job *job = client->spare_jobs; job != NULL; job = job->next)
        spare_blocks++;
    small_job = add_and_fetch_jobs(client, 1, 100);

    assert_int_equal(spare_blocks, 32);
    assert_in_range(malloc_usable_size(small_job), 100, 1024);

    disq_job_free(client, small_job);
    disq_free(client);
    assert_int_equal(mockd_lab_free(lab), 0);
}

/* ---- Completion callbacks ---- */

/* A log of callback invocations and their results, such as "qlen 2|ping 0|". */
struct callback_log {
    char text[200];
};

static void log_callback(struct callback_log *log, const char *name, int64_t result)
{
    size_t used = strlen(log->text);

    snprintf(log->text + used, sizeof(log->text) - used, "%s %d|", name, (int)result);
}

static void on_qlen(void *ctx, struct disq *client)
{
    int64_t length = -1;
    int rc = disq_finish_number(client, &length);

    log_callback(ctx, "qlen", rc == 0 ? length : rc);
}

/* Logs the number of pending calls, deliberately without calling disq_finish. */
static void on_ping(void *ctx, struct disq *client)
{
    log_callback(ctx, "ping", (int64_t)disq_pending(client));
}

TEST(each_call_invokes_its_own_callback, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log first = {{0}}, second = {{0}};

    scripted_reply(f->a, ":2\r\n");
    scripted_reply(f->a, "+PONG\r\n");
    scripted_reply(f->a, "+PONG\r\n");
    scripted_reply(f->a, ":3\r\n");
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, &first), 0);
    assert_int_equal(disq_on_done(client, disq_ping_start(client), on_ping, &second), 0);
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, &second), 0);
    assert_false(disq_dispatch(client));
    assert_int_equal(disq_ping(client), DISQ_TIMEOUT); /* also completes the earlier calls */
    assert_string_equal(first.text, "");

    assert_true(disq_dispatch(client)); /* stops at the second PING, which has no callback */
    assert_string_equal(first.text, "qlen 2|");
    assert_string_equal(second.text, "ping 3|");
    assert_int_equal(disq_finish(client), 0);
    assert_false(disq_dispatch(client));
    assert_string_equal(second.text, "ping 3|qlen 3|");
    assert_int_equal(disq_pending(client), 0);
}

TEST(failed_start_registers_no_callback, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};

    scripted_reply(f->a, ":2\r\n");
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, &log), 0);
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, NULL, 0), on_ping, &log), DISQ_INVALID);
    disq_wait(client);
    disq_dispatch(client);

    assert_string_equal(log.text, "qlen 2|");
}

TEST(failed_start_does_not_hide_previous_call, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};
    const char *id = "not an ID";
    int rc = disq_qlen_start(client, "q", 0);

    assert_int_not_equal(disq_ackjob_start(client, &id, 1), 0);
    assert_int_equal(disq_on_done(client, rc, on_qlen, &log), 0);

    scripted_reply(f->a, ":2\r\n");
    assert_int_equal(disq_flush(client, 1000), 0);
    assert_string_equal(log.text, "qlen 2|");
}

static void reattach_callback(void *ctx, struct disq *client)
{
    assert_int_equal(disq_on_done(client, 0, on_ping, ctx), DISQ_INVALID);
    on_qlen(ctx, client);
}

TEST(callback_cannot_be_replaced, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};

    scripted_reply(f->a, ":2\r\n");
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), reattach_callback, &log), 0);
    assert_int_equal(disq_on_done(client, 0, on_ping, &log), DISQ_INVALID);
    assert_contains(disq_error_text(client), "disq_on_done");

    assert_int_equal(disq_flush(client, 1000), 0);
    assert_string_equal(log.text, "qlen 2|");
}

TEST(callback_after_blocking_call_is_refused, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};

    scripted_reply(f->a, ":2\r\n");
    scripted_reply(f->a, "+PONG\r\n");
    assert_int_equal(disq_qlen_start(client, "q", 0), 0);
    assert_int_equal(disq_on_done(client, disq_ping(client), on_ping, &log), DISQ_INVALID);

    assert_true(disq_dispatch(client));
    assert_string_equal(log.text, "");
}

/* Starts another call regardless of the result, like an application that retries every failure. */
static void retry_ping(void *ctx, struct disq *client)
{
    log_callback(ctx, "finish", disq_finish(client));
    disq_move(client);
    disq_cancel(client);
    disq_wait(client);
    log_callback(ctx, "start", disq_on_done(client, disq_ping_start(client), retry_ping, ctx));
}

TEST(free_invokes_remaining_callbacks, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};

    scripted_reply(f->a, ":2\r\n");
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, &log), 0);
    disq_wait(client);
    assert_int_equal(disq_on_done(client, disq_ping_start(client), retry_ping, &log), 0);
    disq_process(client);
    assert_int_equal(disq_ping_start(client), 0);
    disq_free(client);
    f->client = NULL;

    assert_string_equal(log.text, "qlen 2|finish -12|start -12|"); /* -12 is DISQ_CANCELLED */
    assert_int_equal(scripted_open_count(f->net), 0);
}

/* Dispatches the callbacks of other completed calls, then frees the client. */
static void dispatch_and_free(void *ctx, struct disq *client)
{
    log_callback(ctx, "finish", disq_finish(client));
    log_callback(ctx, "dispatch", disq_dispatch(client));
    disq_free(client);
}

TEST(callback_can_dispatch_and_free_client, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};

    scripted_no_reply(f->a);
    scripted_reply(f->a, "+PONG\r\n:2\r\n");
    assert_int_equal(disq_on_done(client, disq_ping_start(client), dispatch_and_free, &log), 0);
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, &log), 0);
    disq_wait(client);
    f->client = NULL;

    assert_false(disq_dispatch(client));
    assert_string_equal(log.text, "finish 0|qlen 2|dispatch 0|");
}

static void jump_out(void *ctx, struct disq *client)
{
    longjmp(*(jmp_buf *)ctx, 1);
}

/* Frees the client while a zeroed array occupies the stack frames that longjmp has abandoned. */
static __attribute__((noinline)) void assert_free_leaves_stack_intact(struct disq *client)
{
    volatile char stack[4096] = {0};

    disq_free(client);
    for (size_t i = 0; i < sizeof(stack); i++)
        assert_int_equal(stack[i], 0);
}

/* A failed cmocka assertion leaves a callback in this way, and the test's teardown then frees the client. */
TEST(client_can_be_freed_after_longjmp_from_callback, struct client_fixture *f)
{
    static struct disq *volatile client; /* static, so that leak checkers accept the documented leak */
    struct callback_log log = {{0}};
    jmp_buf jump;

    client = fixture_connected_client(f, (struct disq_options){0});
    f->client = NULL;
    scripted_reply(f->a, "+PONG\r\n");
    assert_int_equal(disq_on_done(client, disq_ping_start(client), jump_out, &jump), 0);
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, &log), 0);
    disq_wait(client);
    if (setjmp(jump) == 0) {
        disq_dispatch(client);
        fail();
    }

    assert_free_leaves_stack_intact(client);
    assert_string_equal(log.text, "qlen -12|"); /* -12 is DISQ_CANCELLED */
    assert_int_equal(scripted_open_count(f->net), 0);
}

/* ---- disq_flush ---- */

static void start_qlen(void *ctx, struct disq *client)
{
    assert_int_equal(disq_on_done(client, disq_qlen_start(client, "q", 0), on_qlen, ctx), 0);
}

static void free_client(void *ctx, struct disq *client)
{
    ((struct client_fixture *)ctx)->client = NULL;
    disq_free(client);
}

TEST(call_timeout_starts_when_request_is_sent, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){.call_timeout_ms = 1000});

    scripted_reply_after(f->a, 10 * MILLISECONDS, "+PONG\r\n");
    assert_int_equal(disq_ping_start(client), 0);
    scripted_advance(f->net, 2 * SECONDS);

    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);
}

TEST(flush_waits_for_calls_started_by_callbacks, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct callback_log log = {{0}};

    scripted_reply_after(f->a, 10 * MILLISECONDS, "+PONG\r\n");
    scripted_reply_after(f->a, 20 * MILLISECONDS, ":2\r\n");
    assert_int_equal(disq_on_done(client, disq_ping_start(client), start_qlen, &log), 0);

    assert_int_equal(disq_flush(client, DISQ_NO_TIMEOUT), 0);
    assert_string_equal(log.text, "qlen 2|");
    assert_int_equal(disq_pending(client), 0);
    assert_int_equal(fixture_elapsed_ms(f), 30);
}

TEST(flush_timeout_leaves_calls_pending, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply(f->a, "+PONG\r\n");
    scripted_reply_after(f->a, 1 * SECONDS, "-ERR no\r\n");
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_ping_start(client), 0);

    assert_int_equal(disq_flush(client, 0), DISQ_TIMEOUT);
    assert_string_equal(scripted_requests(f->a), "PING|PING|");
    assert_int_equal(disq_flush(client, 300), DISQ_TIMEOUT);
    assert_int_equal(fixture_elapsed_ms(f), 300);
    assert_int_equal(disq_flush(client, 5000), 0);
    assert_int_equal(fixture_elapsed_ms(f), 1000);
    assert_int_equal(disq_finish(client), 0);
    assert_int_equal(disq_finish(client), DISQ_SERVER_ERROR);
}

TEST(flush_stops_when_callback_frees_client, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    assert_int_equal(disq_flush(NULL, 0), DISQ_INVALID);
    assert_int_equal(disq_flush(client, -2), DISQ_INVALID);
    scripted_reply(f->a, "+PONG\r\n");
    assert_int_equal(disq_on_done(client, disq_ping_start(client), free_client, f), 0);
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_flush(client, 1000), DISQ_CANCELLED);
}

TEST(poll_failure_during_flush_aborts_calls, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    assert_int_equal(disq_addjob_start(client, "q", "x", 1, NULL), 0);
    scripted_fail_wait(f->net, DISQ_NO_MEMORY);
    assert_int_equal(disq_flush(client, 1000), 0);
    assert_int_equal(disq_finish(client), DISQ_MAYBE_SENT);
}

/* Takes 10 s to fail for every address except a:1. */
static int resolve_during_outage(void *net, const char *address, char (*found)[DISQ_ADDRESS_SIZE], int size)
{
    if (strcmp(address, "a:1") == 0)
        return scripted_env(net)->resolve(net, address, found, size);

    scripted_advance(net, 10 * SECONDS);
    return DISQ_UNRESOLVED;
}

TEST(slow_lookup_ends_probe_without_failing_call, struct client_fixture *f)
{
    struct disq_env env = *scripted_env(f->net);

    env.resolve = resolve_during_outage;
    f->client = disq_new(&(struct disq_options){.nodes = "a:1,b:1,c:1", .env = &env});
    scripted_set_node_list(f->a, "a a 1 1");
    scripted_reply_after(f->a, 1 * MILLISECONDS, "+" ID "\r\n");

    assert_int_equal(disq_addjob(f->client, "q", "x", 1, NULL, NULL), 0);
    assert_int_equal(fixture_elapsed_ms(f), 10001);

    /* After reconnecting, the client probes again, this time with a PING in its output buffer. */
    scripted_close_all(f->a);
    scripted_advance(f->net, 1 * SECONDS);
    scripted_reply_after(f->a, 1 * MILLISECONDS, "+PONG\r\n");
    scripted_reply_after(f->a, 1 * MILLISECONDS, "+" ID "\r\n");

    assert_int_equal(disq_ping_start(f->client), 0);
    assert_int_equal(disq_addjob(f->client, "q", "x", 1, NULL, NULL), 0);
    assert_int_equal(disq_finish(f->client), 0);
    assert_int_equal(fixture_elapsed_ms(f), 21002);
}

static void count_descriptor_errors(void *count, const struct disq_event *event)
{
    if (event->kind == DISQ_EVENT_UNREACHABLE && event->error == DISQ_NO_DESCRIPTORS)
        ++*(int *)count;
}

static void assert_recovers_from_lack_of_descriptors(const char *host, int port, bool uses_event_loop)
{
    char address[DISQ_ADDRESS_SIZE];
    struct rlimit saved;
    struct disq *client;
    int errors = 0;
    int rc;

    snprintf(address, sizeof(address), "%s:%d", host, port);
    client = disq_new(&(struct disq_options){.nodes = address,
                                             .connect_attempts = 2,
                                             .backoff_initial_ms = 1,
                                             .on_event = count_descriptor_errors,
                                             .event_ctx = &errors});
    if (uses_event_loop)
        assert_int_equal(disq_use_event_loop(client), 0);

    getrlimit(RLIMIT_NOFILE, &saved);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, saved.rlim_max});
    rc = disq_ping(client);
    setrlimit(RLIMIT_NOFILE, &saved);

    assert_int_equal(rc, DISQ_CANNOT_CONNECT);
    assert_contains(disq_error_text(client), "file descriptors");
    assert_int_equal(errors, 2);
    assert_int_equal(disq_ping(client), 0);
    disq_free(client);
}

/* The three cases fail in socket, getaddrinfo and socketpair, respectively. */
TEST_NO_FIXTURE(error_names_lack_of_descriptors)
{
    struct mockd_server *server = mockd_serve(&(struct mockd_serve_options){.cluster.nodes = 1}, NULL, 0);
    int port = mockd_server_port(server, 0);

    assert_recovers_from_lack_of_descriptors("127.0.0.1", port, false);
    assert_recovers_from_lack_of_descriptors("localhost", port, false);
    assert_recovers_from_lack_of_descriptors("localhost", port, true);
    assert_int_equal(mockd_server_free(server), 0);
}

RUN_TESTS
