/* SPDX-License-Identifier: MIT */
/* Tests that calls with invalid arguments fail, send nothing and leave the client usable. */
#include "client/state/client.h"
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID "D-aaaaaaaa-000000000000000000000007-05a1"

/* Asserts that no request was sent and that the client is still usable. */
static void assert_client_usable(struct client_fixture *f)
{
    assert_string_equal(scripted_requests(f->a), "");
    scripted_reply(f->a, "+PONG\r\n");
    assert_int_equal(disq_ping(f->client), 0);
}

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(ack_commands_validate_every_id, struct client_fixture *f)
{
    static const char *const invalid[] = {
        "",
        "x",
        "X-aaaaaaaa-000000000000000000000007-05a1",
        "Daaaaaaaaa-000000000000000000000007-05a1",
        "D-aaaaaaaax000000000000000000000007-05a1",
        "D-aaaaaaaa-000000000000000000000007x05a1",
        "D-aaaaaaaa-000000000000000000000007-05a",
        "D-aaaaaaaa-000000000000000000000007-05a1 ",
    };
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    FOR_EACH_ROW (i, invalid) {
        const char *const ids[] = {ID, invalid[i]};

        assert_int_equal(disq_ackjob(client, ids, 2, NULL), DISQ_BADID);
        assert_int_equal(disq_fastack(client, ids, 2, NULL), DISQ_BADID);
        assert_int_equal(disq_nack(client, (const char *const[]){invalid[i], ID}, 2, NULL), DISQ_BADID);
    }
    assert_int_equal(disq_ackjob(client, NULL, 1, NULL), DISQ_INVALID);
    assert_int_equal(disq_ackjob(client, &(const char *){NULL}, 1, NULL), DISQ_INVALID);
    assert_client_usable(f);
}

static enum disq_outcome handle(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    return DISQ_JOB_DONE;
}

/* If a program does not check the result of disq_new, later calls fail and report the reason. */
TEST(calls_fail_on_null_or_invalid_client)
{
    struct disq *const clients[] = {NULL, disq_new(&(struct disq_options){.nodes = "a:x"})};
    const struct disq_worker_options options = {.queue = "q", .handler = handle};
    struct disq_job *job;
    const char *id = ID;

    FOR_EACH_ROW (i, clients) {
        struct disq *client = clients[i];
        struct disq_worker *worker = disq_worker_new(client, &options);

        assert_null(worker);
        assert_int_equal(disq_worker_run(worker), DISQ_INVALID);
        assert_contains(disq_error_text(client), i == 0 ? "NULL" : "\"a:x\"");
        assert_int_equal(disq_worker_step(worker), DISQ_INVALID);
        assert_int_equal(disq_worker_done(worker, NULL, DISQ_JOB_DONE), DISQ_INVALID);
        assert_int_equal(disq_worker_retry(worker, NULL, 1), DISQ_JOB_PENDING);
        assert_true(disq_worker_next_deadline(worker) == DISQ_NEVER);
        assert_int_equal(disq_worker_get_counts(worker).done, 0);
        disq_worker_heartbeat(worker);
        disq_worker_stop(worker);
        disq_worker_free(worker);

        assert_int_equal(disq_ping(client), DISQ_INVALID);
        assert_int_equal(disq_hello(client, NULL), DISQ_INVALID);
        assert_int_equal(disq_addjob(client, "q", "x", 1, NULL, NULL), DISQ_INVALID);
        assert_int_equal(disq_getjob(client, "q", NULL, &job), DISQ_INVALID);
        assert_int_equal(disq_ackjob(client, &id, 1, NULL), DISQ_INVALID);
        assert_int_equal(disq_show(client, id, NULL), DISQ_INVALID);
        assert_int_equal(disq_command(client, &(struct disq_bytes){"PING", 4}, 1, NULL), DISQ_INVALID);
        assert_int_equal(disq_on_done(client, disq_ping_start(client), NULL, NULL), DISQ_INVALID);
        assert_int_equal(disq_on_done(client, 0, NULL, NULL), DISQ_INVALID);
        assert_int_equal(disq_auth(client, "secret"), DISQ_INVALID);
        assert_int_equal(disq_use_event_loop(client), DISQ_INVALID);
        assert_int_equal(disq_finish(client), DISQ_INVALID);
        assert_int_equal(disq_finish_jobs(client, &job), DISQ_INVALID);
        assert_int_equal(disq_process(client), 0);
        assert_true(disq_is_done(client) && !disq_dispatch(client));
        assert_true(disq_next_deadline(client) == DISQ_NEVER && disq_now_us(client) >= 0);
        assert_int_equal(
            disq_pending(client) + disq_poll_handles(client, NULL, 0) + disq_origins(client, NULL, 0), 0);
        assert_string_equal(disq_reading_node_id(client), "");
        assert_string_equal(disq_home_node_id(client), "");
        disq_wait(client);
        disq_cancel(client);
        disq_move(client);
        disq_job_list_free(client, NULL);
        disq_free(client);
    }
    assert_int_equal(disq_set_timeout(NULL, 1), DISQ_INVALID);
}

TEST(oversized_body_causes_out_of_memory_error, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    assert_int_equal(disq_addjob(client, "q", "x", SIZE_MAX / 2, NULL, NULL), DISQ_NO_MEMORY);
    assert_client_usable(f);
}

TEST(finishing_call_with_wrong_result_type_fails, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    assert_int_equal(disq_finish(client), DISQ_INVALID);
    assert_int_equal(disq_qlen_start(client, "q", 0), 0);
    assert_int_equal(disq_finish_id(client, NULL), DISQ_INVALID);
    assert_int_equal(disq_finish_jobs(client, NULL), DISQ_INVALID);
    assert_int_equal(disq_finish_reply(client, NULL), DISQ_INVALID);
    assert_int_equal(disq_finish_hello(client, NULL), DISQ_INVALID);
    assert_int_equal(disq_finish_number(client, NULL), DISQ_AGAIN);
    assert_int_equal(disq_finish(client), DISQ_AGAIN);
    disq_cancel(client);
    assert_int_equal(disq_finish(client), DISQ_CANCELLED);
    assert_int_equal(disq_finish(client), DISQ_INVALID);
}

TEST(client_can_be_freed_with_pending_calls, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    assert_int_equal(disq_getjob_start(client, "q", NULL), 0);
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN);

    disq_free(client);
    disq_free(NULL);
    f->client = NULL;
    assert_int_equal(scripted_open_count(f->net), 0);
}

TEST(output_pointers_may_be_null, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply_job(f->a, 'a', 1);
    assert_int_equal(disq_getjob(client, "q", NULL, NULL), 0);
    disq_job_free(client, NULL);
    disq_job_list_free(client, NULL);
    assert_int_equal(disq_command(client, &(struct disq_bytes){"NONE", 4}, 1, NULL), DISQ_TIMEOUT);
}

TEST(client_copies_its_options, struct client_fixture *f)
{
    char nodes[] = "b:1", password[] = "secret";
    struct disq_env env = *scripted_env(f->net);
    struct disq_options options = {.nodes = nodes, .password = password, .env = &env};

    disq_free(f->client);
    f->client = disq_new(&options);
    nodes[0] = 'x';
    password[0] = 'x';
    env = (struct disq_env){0};
    options = (struct disq_options){.call_timeout_ms = 1};
    scripted_reply(f->b, "+OK\r\n");
    scripted_reply_after(f->b, 1 * SECONDS, "+PONG\r\n");

    assert_int_equal(disq_ping(f->client), 0);
    assert_string_equal(scripted_requests(f->b), "AUTH secret|HELLO|PING|");
}

TEST(error_text_identifies_invalid_argument, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    const struct disq_bytes two[] = {{"q", 1}, {NULL, 1}};

#define REJECTS(call, text)                                                                                  \
    assert_true((call) < 0);                                                                                 \
    assert_contains(disq_error_text(client), text)
#define ADDJOB(...) disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){__VA_ARGS__}, NULL)
#define GETJOB(...) disq_getjob(client, "q", &(struct disq_getjob_options){__VA_ARGS__}, NULL)
#define ACKJOB(...) disq_ackjob(client, (const char *const[]){ID, __VA_ARGS__}, 2, NULL)
#define QSCAN(...)  disq_qscan_start(client, "0", &(struct disq_qscan_options){__VA_ARGS__})
#define JSCAN(...)  disq_jscan_start(client, "0", &(struct disq_jscan_options){__VA_ARGS__})
#define WORKER(...) (disq_worker_new(client, &(struct disq_worker_options){__VA_ARGS__}) == NULL ? -1 : 0)

    REJECTS(disq_addjob(client, NULL, "x", 1, NULL, NULL), "queue is NULL");
    REJECTS(disq_addjob(client, "q", NULL, 1, NULL, NULL), "body is NULL");
    REJECTS(ADDJOB(.timeout_ms = -2), "timeout_ms must be from -1 to 1000000000000, got -2");
    REJECTS(ADDJOB(.replicate = 65536), "replicate must be from 0 to 65535, got 65536");
    REJECTS(ADDJOB(.ttl_s = -1), "ttl_s must be from 0 to 4294967295, got -1");
    REJECTS(ADDJOB(.retry_s = -3), "retry_s must be from 0 to 4294967295, got -3");
    REJECTS(ADDJOB(.delay_s = -1), "delay_s must be from 0 to 4294967295, got -1");
    REJECTS(ADDJOB(.maxlen = -1), "maxlen must be from 0 to 9223372036854775807, got -1");
    REJECTS(ADDJOB(.at_most_once = true, .retry_s = 1), "retry_s");
    REJECTS(ADDJOB(.at_most_once = true, .replicate = 2), "1, got 2");
    REJECTS(disq_getjob(client, NULL, NULL, NULL), "one queue");
    REJECTS(GETJOB(.queues = two, .queue_count = 2), "2 of .queues");
    REJECTS(GETJOB(.timeout_ms = -2), "timeout_ms must be from -1 to 1000000000000, got -2");
    REJECTS(GETJOB(.count = -4), "count must be from 0 to 2147483647, got -4");
    REJECTS(ACKJOB("D-x"), "\"D-x\"");
    REJECTS(ACKJOB(NULL), "job ID 2 is NULL");
    REJECTS(disq_qlen(client, NULL, 0, NULL), "argument 1 of QLEN is NULL");
    REJECTS(disq_command(client, two, 2, NULL), "argument 2 of the command is NULL");
    REJECTS(disq_command(client, two, 0, NULL), "command name");
    REJECTS(disq_pause(client, "q", 0, 9, false, NULL), "state must be from 0 to 4, got 9");
    REJECTS(disq_auth(client, NULL), "password");
    REJECTS(disq_qscan_start(client, "x", NULL), "cursor");
    REJECTS(QSCAN(.count = -1), "count must be from 0 to 9223372036854775807, got -1");
    REJECTS(QSCAN(.min_length = -5), "min_length must be from 0 to 9223372036854775807, got -5");
    REJECTS(QSCAN(.max_length = -6), "max_length must be from 0 to 9223372036854775807, got -6");
    REJECTS(QSCAN(.import_rate = -7), "import_rate must be from 0 to 9223372036854775807, got -7");
    REJECTS(disq_jscan_start(client, "", NULL), "cursor");
    REJECTS(JSCAN(.count = -1), "count must be from 0 to 9223372036854775807, got -1");
    REJECTS(JSCAN(.states = 16), "states must be from 0 to 15, got 16");
    REJECTS(disq_finish(client), "pending");
    REJECTS(WORKER(.queue = "q", .max_batch = -7), "max_batch must be from 0 to 1048576, got -7");
    REJECTS(WORKER(.queue = "q"), "handler");
    REJECTS(WORKER(.queue = "q", .handler = handle, .max_deliveries = 1, .dead_queue = "q"), "got \"q\"");
    assert_client_usable(f);
    assert_string_equal(disq_error_text(client), "");
    assert_int_equal(disq_ping_start(client), 0);
    REJECTS(disq_finish_id(client, NULL), "PING");
}

TEST(calls_wait_forever_with_no_timeout, struct client_fixture *f)
{
    const int64_t hour_us = 3600 * SECONDS;
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply_after(f->a, hour_us, "*-1\r\n");
    assert_int_equal(
        disq_getjob(client, "q", &(struct disq_getjob_options){.timeout_ms = DISQ_NO_TIMEOUT}, NULL), 0);

    assert_int_equal(disq_set_timeout(client, 0), DISQ_INVALID);
    assert_int_equal(disq_set_timeout(client, DISQ_NO_TIMEOUT), 0);
    scripted_reply_after(f->a, hour_us, "+PONG\r\n");
    assert_int_equal(disq_ping(client), 0);
    assert_string_equal(scripted_requests(f->a), "GETJOB FROM q|HELLO|PING|");

    /* ADDJOB's replication timeout defaults to the call timeout, and Disque spells "none" as 0. */
    client = fixture_connected_client(f, (struct disq_options){.call_timeout_ms = DISQ_NO_TIMEOUT});
    scripted_reply_after(f->a, hour_us, "+" ID "\r\n");
    assert_int_equal(disq_addjob(client, "q", "x", 1, NULL, NULL), 0);
    assert_string_equal(scripted_requests(f->a), "ADDJOB q x 0|");
    assert_int_equal(fixture_elapsed_ms(f), 3 * hour_us / MILLISECONDS);
}

TEST(header_version_matches_library)
{
    char version[32];

    snprintf(version, sizeof(version), "%d.%d.%d", DISQ_VERSION / 10000, DISQ_VERSION / 100 % 100,
             DISQ_VERSION % 100);
    assert_string_equal(version, MOCKD_VERSION);
}

/* ---- Errors ---- */

enum { LAST_ERROR = DISQ_NO_DESCRIPTORS };

TEST(error_names_are_unique)
{
    static const int unknown[] = {LAST_ERROR - 1, 1, -1000, INT_MIN, INT_MAX};

    for (int error = 0; error >= LAST_ERROR; error--) {
        assert_true(strlen(disq_strerror(error)) > 3);
        for (int other = 0; other > error; other--)
            assert_string_not_equal(disq_error_name(error), disq_error_name(other));
    }
    FOR_EACH_ROW (i, unknown) {
        assert_string_equal(disq_strerror(unknown[i]), "unknown error");
        assert_string_equal(disq_error_name(unknown[i]), "unknown");
    }
}

/* An error is retriable only if the call had no effect and the cause may be temporary. */
TEST(only_transient_errors_are_retriable)
{
    static const int retriable[] = {DISQ_AGAIN,   DISQ_REFUSED,      DISQ_NO_MEMORY,  DISQ_CANNOT_CONNECT,
                                    DISQ_PAUSED,  DISQ_MAXLEN,       DISQ_LEAVING,    DISQ_SERVER_OOM,
                                    DISQ_LOADING, DISQ_BACKLOG_FULL, DISQ_UNRESOLVED, DISQ_NO_DESCRIPTORS};
    int count = 0;

    FOR_EACH_ROW (i, retriable)
        assert_true(disq_error_is_retriable(retriable[i]));
    for (int error = 0; error > -1000; error--)
        count += disq_error_is_retriable(error);
    assert_int_equal(count, ARRAY_LEN(retriable));
}

/* ---- Options ---- */

TEST(options_are_set_by_name)
{
    static const char *const valid[][2] = {
        {"nodes", "A:1"},
        {"password", "x"},
        {"call_timeout", "2s"},
        {"connect_timeout", "100ms"},
        {"backoff_initial", "5ms"},
        {"backoff_max", "1m"},
        {"connect_attempts", "3"},
        {"hello_interval", "1h"},
        {"max_reply_bytes", "1000"},
        {"count_origins", "yes"},
        {"origin_window", "1d"},
        {"move_margin_percent", "10"},
        {"move_min_jobs", "2"},
        {"move_dwell", "7ms"},
        {"ack_origin", "no"},
        {"start_in_order", "yes"},
        {"max_reply_elements", "100"},
    };
    struct disq_options options = {0};

    FOR_EACH_ROW (i, valid)
        assert_int_equal(disq_options_set(&options, valid[i][0], valid[i][1]), 0);
    assert_int_equal(disq_options_set(&options, "colour", "red"), DISQ_UNKNOWN_OPTION);
    assert_int_equal(disq_options_set(&options, "nodes", NULL), DISQ_INVALID); /* getenv may return NULL */
    assert_string_equal(options.nodes, "A:1");
    assert_string_equal(options.password, "x");
    assert_int_equal(options.call_timeout_ms, 2000);
    assert_int_equal(options.connect_timeout_ms, 100);
    assert_int_equal(options.backoff_initial_ms, 5);
    assert_int_equal(options.backoff_max_ms, 60000);
    assert_int_equal(options.connect_attempts, 3);
    assert_int_equal(options.hello_interval_ms, 3600000);
    assert_int_equal(options.max_reply_bytes, 1000);
    assert_int_equal(options.max_reply_elements, 100);
    assert_true(options.count_origins);
    assert_int_equal(options.origin_window_ms, 86400000);
    assert_int_equal(options.move_margin_percent, 10);
    assert_int_equal(options.move_min_jobs, 2);
    assert_int_equal(options.move_dwell_ms, 7);
    assert_true(options.no_ack_origin);
    assert_true(options.start_in_order);
    assert_int_equal(disq_options_check(&options, NULL, 0), 0);
}

TEST(options_accept_all_address_formats)
{
    static const char *const valid[] = {
        "a:1",         "a.example:65535,b:2", "[::1]:7711", "[fe80::1%eth0]:7711", "10.0.0.1:7711",
        "unix:/tmp/s", "disque://a:1,b:2/",   "a",          "10.0.0.1,[::1]",      "disque://a",
        "unix:/a@b"};

    FOR_EACH_ROW (i, valid)
        assert_int_equal(disq_options_check(&(struct disq_options){.nodes = valid[i]}, NULL, 0), 0);
}

TEST(option_validation_rejects_invalid_values)
{
    static const struct disq_options invalid[] = {
        {.nodes = ""},
        {.nodes = "a:1,"},
        {.nodes = "a:1, b:1"},
        {.nodes = "a:1\n"},
        {.nodes = "a:b"},
        {.nodes = "a:0"},
        {.nodes = "a:65536"},
        {.nodes = "a:99999999999999999999"},
        {.nodes = "a:"},
        {.nodes = ":1"},
        {.nodes = "[::1"},
        {.nodes = "[]:1"},
        {.nodes = "unix:"},
        {.nodes = "disque://user:p@a:1"},
        {.nodes = "disque://a:1/db"},
        {.nodes = "disque://a:1/?nodes=b"},
        {.nodes = "disque://a:1/?password=b"},
        {.nodes = "disque://a:1/?call_timeout"},
        {.nodes = "disque://a:1/?call_timeout=%zz"},
        {.nodes = "disque://:%00@a:1"},
        {.nodes = "disque://:p%4xy@a:1"},
        {.call_timeout_ms = -2},
        {.connect_timeout_ms = INT64_MAX},
        {.backoff_initial_ms = -1},
        {.backoff_max_ms = -1},
        {.connect_attempts = -1},
        {.hello_interval_ms = -1},
        {.origin_window_ms = -1},
        {.move_min_jobs = -2},
        {.move_margin_percent = 40000},
        {.move_dwell_ms = -2},
        {.name = "two words"},
        {.name = "caf\xc3\xa9"},
        {.max_pending = -1},
    };
    char address[DISQ_ADDRESS_SIZE + 1];

    FOR_EACH_ROW (i, invalid)
        assert_int_equal(disq_options_check(&invalid[i], NULL, 0), DISQ_INVALID);
    /* Check an address of the maximum length, then one that is a byte too long. */
    for (int size = DISQ_ADDRESS_SIZE - 1; size <= DISQ_ADDRESS_SIZE; size++) {
        snprintf(address, sizeof(address), "%0*d:1", size - 2, 0);
        assert_int_equal(disq_options_check(&(struct disq_options){.nodes = address}, NULL, 0),
                         size < DISQ_ADDRESS_SIZE ? 0 : DISQ_INVALID);
    }
    assert_int_equal(disq_options_check(NULL, NULL, 0), 0);
}

TEST(mistyped_url_is_rejected_without_quoting_password)
{
    static const char *const urls[] = {
        "redis://:SECRET@a:1",   "rediss://user:SECRET@a:1/0", " disque://:SECRET@a:1",
        "redis://:SECRET,x@a:1", "redis://:SECRET:a:1",        "SECRET@a:1",
        "a:1,password=SECRET",   "disque://:SECRET:a:1",       "disque://:x?y=SECRET@a:1",
    };
    char message[200];

    FOR_EACH_ROW (i, urls) {
        const struct disq_options options = {.nodes = urls[i]};

        assert_int_equal(disq_options_check(&options, message, sizeof(message)), DISQ_INVALID);
        assert_null(strstr(message, "SECRET"));
    }
}

TEST(option_validation_describes_error)
{
    const struct {
        struct disq_options options;
        const char *message;
    } rows[] = {
        {{.call_timeout_ms = -2}, "call_timeout_ms must be from -1 to 1000000000000, got -2"},
        {{.move_margin_percent = -2}, "move_margin_percent must be from -1 to 32767, got -2"},
        {{.nodes = "a:1,b:,c:1"}, "nodes: expected host, host:port, [ipv6]:port or unix:/path, got \"b:\""},
        {{.nodes = "a:1;b:2"}, "nodes: expected host, host:port, [ipv6]:port or unix:/path, got \"a:1;b:2\""},
        {{.nodes = "a:1,"}, "missing address"},
        {{.nodes = "disque://a:1/?call_timeout=5x"}, "call_timeout=5x"},
        {{.nodes = "disque://a:1/?call_timeout=5"}, "duration such as 500ms"},
        {{.nodes = "disque://a:1/?max_pending=0"}, "positive integer"},
        {{.nodes = "disque://a:1/?move_dwell=1s&colour=red"}, "colour=red"},
        {{.nodes = "disque://me:secret@a:1/"}, "disque://:password@"},
        {{.env = &(struct disq_env){0}}, "env: "},
    };
    const struct disq_options *const valid[] = {
        &(struct disq_options){.nodes = "disque://:secret@a:1/?move_dwell=1s"},
        &(struct disq_options){0},
        NULL,
    };
    char message[200];

    FOR_EACH_ROW (i, rows) {
        assert_int_equal(disq_options_check(&rows[i].options, message, sizeof(message)), DISQ_INVALID);
        assert_contains(message, rows[i].message);
    }

    /* Valid options, including the defaults, clear an earlier message. */
    FOR_EACH_ROW (i, valid) {
        strcpy(message, "earlier error");
        assert_int_equal(disq_options_check(valid[i], message, sizeof(message)), 0);
        assert_string_equal(message, "");
    }
}

TEST(option_error_is_truncated_to_fit)
{
    char message[sizeof("call")];

    assert_int_equal(
        disq_options_check(&(struct disq_options){.call_timeout_ms = -2}, message, sizeof(message)),
        DISQ_INVALID);
    assert_string_equal(message, "call");
}

TEST(custom_env_accepts_any_nonempty_address, struct client_fixture *f)
{
    static const struct {
        const char *nodes;
        int rc;
    } rows[] = {{"A,any thing", 0}, {"A,,B", DISQ_INVALID}, {"A,", DISQ_INVALID}, {",A", DISQ_INVALID}};

    FOR_EACH_ROW (i, rows) {
        const struct disq_options options = {.nodes = rows[i].nodes, .env = scripted_env(f->net)};

        assert_int_equal(disq_options_check(&options, NULL, 0), rows[i].rc);
    }
}

TEST(env_requires_mandatory_callbacks)
{
    struct disq_env env;
    struct disq_options options = {.env = &env};

    disq_env_default(&env);
    env.resolve = NULL;
    assert_int_equal(disq_options_check(&options, NULL, 0), 0);
    env.wait = NULL;
    assert_int_equal(disq_options_check(&options, NULL, 0), DISQ_INVALID);
    disq_env_default(&env);
    env.recv = NULL;
    assert_int_equal(disq_options_check(&options, NULL, 0), DISQ_INVALID);
    assert_int_equal(disq_options_check(&(struct disq_options){.env = &(struct disq_env){0}}, NULL, 0),
                     DISQ_INVALID);
}

TEST(custom_io_callbacks_disable_default_recv_until, struct client_fixture *f)
{
    struct disq_env env;
    struct disq_settings settings;

    disq_env_default(&env);
    assert_int_equal(disq_settings_init(&settings, &(struct disq_options){.env = &env}, NULL), 0);
    assert_true(settings.env.recv_until == env.recv_until);
    disq_settings_fini(&settings);

    env.recv = scripted_env(f->net)->recv;
    assert_int_equal(disq_settings_init(&settings, &(struct disq_options){.env = &env}, NULL), 0);
    assert_null(settings.env.recv_until);
    disq_settings_fini(&settings);

    disq_env_default(&env);
    env.wait = scripted_env(f->net)->wait;
    assert_int_equal(disq_settings_init(&settings, &(struct disq_options){.env = &env}, NULL), 0);
    assert_null(settings.env.recv_until);
    disq_settings_fini(&settings);
}

TEST(client_reads_options_from_url, struct client_fixture *f)
{
    struct disq *client = fixture_client(
        f, (struct disq_options){.nodes = "disque://:p@%40%2fss@a:1,b:1?call_timeout=1s&connect_attempts=1"});

    scripted_reply(f->a, "+OK\r\n");

    assert_int_equal(disq_ping(client), DISQ_TIMEOUT);
    assert_int_equal(fixture_elapsed_ms(f), 1000);
    assert_string_equal(scripted_requests(f->a), "AUTH p@@/ss|HELLO|PING|");
    scripted_refuse(f->a, false);
    scripted_refuse(f->b, false);
    scripted_refuse(f->c, false);
    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_int_equal(fixture_elapsed_ms(f), 1000);
}

TEST(numeric_options_are_parsed_strictly)
{
    /* The last value would wrap around to less than a day in 64-bit arithmetic. */
    static const char *const invalid[] = {
        "", "-", "1 ", "1sm", "99999999999999999999", "9999999999999d", "+1", "-1", "213503982335d"};
    struct disq_options options = {0};

    FOR_EACH_ROW (i, invalid)
        assert_int_equal(disq_options_set(&options, "call_timeout", invalid[i]), DISQ_INVALID);
    assert_int_equal(disq_options_set(&options, "connect_attempts", "1s"),
                     DISQ_INVALID); /* a count does not accept a time unit */
    assert_int_equal(disq_options_set(&options, "count_origins", "0"), 0);
    assert_false(options.count_origins);
    assert_int_equal(disq_options_set(&options, "count_origins", "1"), 0);
    assert_true(options.count_origins);
    assert_int_equal(disq_options_set(&options, "ack_origin", "no"), 0);
    assert_true(options.no_ack_origin);
    assert_int_equal(disq_options_set(&options, "ack_origin", "yes"), 0);
    assert_false(options.no_ack_origin);
}

TEST(duration_options_accept_units)
{
    static const struct {
        const char *text;
        int64_t ms;
    } rows[] = {{"500ms", 500}, {"10s", 10000}, {"5m", 300000}, {"1h", 3600000}, {"1d", 86400000}};
    struct disq_options options = {0};

    FOR_EACH_ROW (i, rows) {
        assert_int_equal(disq_options_set(&options, "call_timeout", rows[i].text), 0);
        assert_int_equal(options.call_timeout_ms, rows[i].ms);
    }
}

TEST(text_options_are_never_reinterpreted)
{
    static const char *const rejected[][2] = {
        {"call_timeout", "5"},         {"move_dwell", "5"},      {"call_timeout", "0"},
        {"connect_timeout", "0s"},     {"backoff_initial", "0"}, {"max_pending", "0"},
        {"connect_attempts", "0"},     {"move_dwell", "-1ms"},   {"move_margin_percent", "-1"},
        {"move_margin_percent", "0s"}, {"move_dwell", "0x"},     {"move_dwell", "none"},
        {"hello_interval", "none"},
    };
    struct disq_options options = {0};

    for (size_t i = 0; i < ARRAY_LEN(rejected); i++)
        if (disq_options_set(&options, rejected[i][0], rejected[i][1]) != DISQ_INVALID)
            fail_msg("%s should reject %s", rejected[i][0], rejected[i][1]);

    /* In the struct, 0 selects the default, so zero is stored as -1. */
    assert_int_equal(disq_options_set(&options, "move_margin_percent", "0"), 0);
    assert_int_equal(disq_options_set(&options, "move_min_jobs", "0"), 0);
    assert_int_equal(disq_options_set(&options, "move_dwell", "0s"), 0);
    assert_int_equal(disq_options_set(&options, "call_timeout", "none"), 0);
    assert_int_equal(options.move_margin_percent, -1);
    assert_int_equal(options.move_min_jobs, -1);
    assert_int_equal(options.move_dwell_ms, -1);
    assert_int_equal(options.call_timeout_ms, DISQ_NO_TIMEOUT);
    assert_int_equal(disq_options_check(&options, NULL, 0), 0);
}

TEST(numeric_options_enforce_maximum)
{
    static const struct {
        const char *name, *largest, *too_large;
    } rows[] = {
        {"call_timeout", "1000000000000ms", "1000000000001ms"},
        {"connect_timeout", "1000000000s", "1000000001s"},
        {"backoff_initial", "1000000000000ms", "1000000000001ms"},
        {"backoff_max", "1000000000000ms", "1000000000001ms"},
        {"connect_attempts", "2147483647", "2147483648"},
        {"hello_interval", "1000000000000ms", "1000000000001ms"},
        {"max_reply_bytes", "9223372036854775807", "9223372036854775808"},
        {"max_reply_elements", "9223372036854775807", "9223372036854775810"},
        {"origin_window", "2147483647ms", "2147483648ms"},
        {"move_margin_percent", "32767", "32768"},
        {"move_min_jobs", "2147483647", "2147483648"},
        {"move_dwell", "1000000000000ms", "1000000000001ms"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct disq_options options = {0};

        if (disq_options_set(&options, rows[i].name, rows[i].largest) != 0 ||
            disq_options_check(&options, NULL, 0) != 0)
            fail_msg("%s should accept %s", rows[i].name, rows[i].largest);
        if (disq_options_set(&options, rows[i].name, rows[i].too_large) != DISQ_INVALID)
            fail_msg("%s should reject %s", rows[i].name, rows[i].too_large);
    }
}

RUN_TESTS
