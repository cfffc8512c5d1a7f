/* SPDX-License-Identifier: MIT */
/* Tests how the client handles fragmented, unexpected, malformed and malicious replies. */
#include "tests/support/client_fixture.h"
#include "tests/support/heap.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID "D-aaaaaaaa-000000000000000000000007-05a1"

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(parses_reply_arriving_byte_by_byte, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){0});
    struct disq_job *job;

    scripted_set_chunk(f->net, 1);
    scripted_reply_job(f->a, 'a', 7);

    assert_int_equal(disq_getjob(client, "mail", NULL, &job), 0);
    assert_int_equal(disq_hello(client, NULL), 0); /* must not invalidate the job */
    assert_string_equal(job->id, ID);
    assert_string_equal(job->queue, "mail");
    assert_string_equal(job->body, "hello");
    disq_job_free(client, job);
}

TEST(deadline_covers_whole_reply, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){.call_timeout_ms = 1000});

    scripted_dribble(f->a, 300 * MILLISECONDS, "+PONG\r\n");

    assert_int_equal(disq_ping(client), DISQ_TIMEOUT);
    assert_int_equal(fixture_elapsed_ms(f), 1000);
}

/* ---- Unexpected reply types ---- */

static int addjob(struct disq *client)
{
    return disq_addjob(client, "q", "x", 1, NULL, NULL);
}

static int getjob(struct disq *client)
{
    struct disq_job *job;
    int rc = disq_getjob(client, "mail", &(struct disq_getjob_options){.withcounters = true}, &job);

    assert_true(rc == 0 || job == NULL);
    disq_job_list_free(client, job);
    return rc;
}

static int ackjob(struct disq *client)
{
    const char *const ids[] = {ID};

    return disq_ackjob(client, ids, 1, NULL);
}

static int qlen(struct disq *client)
{
    return disq_qlen(client, "q", 0, NULL);
}

static int hello(struct disq *client)
{
    return disq_hello(client, NULL);
}

TEST(wrong_reply_type_closes_connection, struct client_fixture *f)
{
    static const struct {
        int (*call)(struct disq *client);
        const char *reply;
        int rc;
    } cases[] = {
        {disq_ping, ":1\r\n", DISQ_PROTOCOL},
        {disq_ping, "+PANG\r\n", DISQ_PROTOCOL},
        {disq_ping, "+PON\r\n", DISQ_PROTOCOL},
        {disq_ping, "+pong\r\n", DISQ_PROTOCOL},
        {disq_ping, "+PONGS\r\n", DISQ_PROTOCOL},
        {qlen, "$1\r\n1\r\n", DISQ_PROTOCOL},
        {qlen, "*-1\r\n", DISQ_PROTOCOL},
        {ackjob, "+OK\r\n", DISQ_PROTOCOL},
        {ackjob, ":2\r\n", DISQ_PROTOCOL}, /* only one job ID was sent */
        {ackjob, ":-1\r\n", DISQ_PROTOCOL},
        {addjob, ":1\r\n", DISQ_MAYBE_SENT},
        {addjob, "+D-short\r\n", DISQ_MAYBE_SENT},
        {addjob, "?\r\n", DISQ_MAYBE_SENT},
        {getjob, "?\r\n", DISQ_PROTOCOL},
        {addjob, "$40\r\n" ID "\r\n", DISQ_MAYBE_SENT},
        {getjob, "+OK\r\n", DISQ_PROTOCOL},
        {getjob, "$-1\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n:1\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*2\r\n$1\r\nq\r\n$40\r\n" ID "\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*3\r\n$1\r\nq\r\n$2\r\nD-\r\n$1\r\nx\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n:1\r\n", DISQ_PROTOCOL},
        {getjob, "*2\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n:1\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n+x\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$-1\r\n", DISQ_PROTOCOL},
        {getjob, "*2\r\n:1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*5\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n$5\r\nnacks\r\n+x\r\n", DISQ_PROTOCOL},
        {getjob, "*1\r\n*5\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n$5\r\nnacks\r\n$2\r\n-1\r\n",
         DISQ_PROTOCOL},
        {getjob, "*1\r\n*5\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n$5\r\nnacks\r\n:4294967296\r\n",
         DISQ_PROTOCOL},
    };

    FOR_EACH_ROW (i, cases) {
        struct disq *client = fixture_connected_client(f, (struct disq_options){0});

        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(cases[i].call(client), cases[i].rc);
        assert_int_equal(scripted_open_count(f->net), 0);
        assert_string_equal(disq_error_text(client), disq_strerror(DISQ_PROTOCOL));
    }
}

TEST(unknown_reply_fields_are_ignored, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    struct disq_job *job;

    scripted_reply(f->a, "*1\r\n*8\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n$4\r\nmood\r\n*1\r\n+good\r\n"
                         "$5\r\nnacks\r\n:4294967295\r\n$21\r\nadditional-deliveries\r\n");

    assert_int_equal(disq_getjob(client, "mail", NULL, &job), 0);
    assert_int_equal(job->nacks, 4294967295);
    assert_int_equal(job->additional_deliveries, 0);
    disq_job_free(client, job);
}

/* ---- Malicious servers ---- */

static int command(struct disq *client)
{
    return disq_command(client, &(struct disq_bytes){"X", 1}, 1, NULL);
}

TEST(rejects_replies_that_are_not_resp2, struct client_fixture *f)
{
    static const char *const replies[] = {
        "HTTP/1.1 400 Bad Request\r\n\r\n",
        "$-2\r\n",
        "$x\r\n",
        "$99999999999999999999\r\nx",
        "*99999999999999999999\r\n",
        "*-7\r\n",
        ":12x\r\n",
        ":99999999999999999999999\r\n",
        "\r\n\r\n",
        "_\r\n", /* RESP3 types start here */
        "#t\r\n",
        ",1.5\r\n",
        "(12345678901234567890\r\n",
        "=5\r\ntxt:x\r\n",
        "!5\r\nERR x\r\n",
        "%1\r\n+a\r\n+b\r\n",
        "~1\r\n+a\r\n",
        ">1\r\n+a\r\n",
        "|1\r\n+a\r\n+b\r\n:1\r\n",
        "*2\r\n:1\r\n_\r\n",
        "*2\r\n:1\r\n%0\r\n",
    };

    FOR_EACH_ROW (i, replies) {
        struct disq *client = fixture_connected_client(f, (struct disq_options){0});

        scripted_reply(f->a, replies[i]);
        assert_int_equal(command(client), DISQ_PROTOCOL);
        assert_int_equal(scripted_open_count(f->net), 0);
    }
}

TEST(huge_bulk_length_is_not_preallocated, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_reply(f->a, "$2147483647\r\nx");
    assert_int_equal(qlen(client), DISQ_TIMEOUT);
}

/* Allowed deadline overrun. While data keeps arriving, the client checks deadlines only every 64 reads, and
 * each simulated read takes 1 ms. */
enum { DEADLINE_SLACK_MS = 2 * 65 };

TEST(endless_reply_times_out, struct client_fixture *f)
{
    static const struct {
        const char *head;
        const char *flood;
    } cases[] = {
        {"*4000000\r\n", ":1\r\n"},
        {"*1000000\r\n", "*2\r\n+x\r\n*0\r\n"},
        {"$1000000000\r\n", "x"},
    };

    FOR_EACH_ROW (i, cases) {
        struct disq *client = fixture_connected_client(f, (struct disq_options){.call_timeout_ms = 200});
        int64_t start_ms = fixture_elapsed_ms(f);

        scripted_reply(f->a, cases[i].head);
        scripted_flood(f->a, cases[i].flood);
        assert_int_equal(qlen(client), DISQ_TIMEOUT);
        assert_in_range(fixture_elapsed_ms(f) - start_ms, 200, 200 + DEADLINE_SLACK_MS);
        assert_int_equal(scripted_open_count(f->net), 0);
        scripted_flood(f->a, NULL);
    }
}

TEST(endless_hello_reply_times_out, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.connect_timeout_ms = 200});

    scripted_set_hello(f->a, "*1000000\r\n");
    scripted_flood(f->a, ":1\r\n");

    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_in_range(fixture_elapsed_ms(f), 200, 200 + DEADLINE_SLACK_MS);
    assert_int_equal(scripted_open_count(f->net), 0);
}

TEST(pipelined_calls_fail_after_endless_reply_times_out, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){.call_timeout_ms = 200});

    assert_int_equal(disq_qlen_start(client, "q", 0), 0);
    assert_int_equal(disq_enqueue_start(client, (const char *const[]){ID}, 1), 0);
    scripted_reply(f->a, "$1000000000\r\n");
    scripted_flood(f->a, "x");

    disq_wait(client);
    assert_int_equal(disq_finish(client), DISQ_TIMEOUT);
    assert_int_equal(disq_finish(client), DISQ_CLOSED);
    assert_in_range(fixture_elapsed_ms(f), 200, 200 + DEADLINE_SLACK_MS);
}

TEST(extra_bytes_after_hello_fail_handshake, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.connect_attempts = 3});

    scripted_set_hello(f->a, "*2\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n:1\r\n");

    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.100 a:1|0.300 a:1|");
}

TEST(late_bytes_after_every_hello_fail_getjob, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){0});
    struct disq_job *jobs;

    scripted_set_hello(f->a, "*2\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n:1\r\n");
    scripted_set_chunk(f->net, 1); /* the handshake ends before the extra bytes are read */

    assert_int_equal(disq_getjob(client, "q", NULL, &jobs), DISQ_CANNOT_CONNECT);
    assert_int_equal(scripted_open_count(f->net), 0);
}

TEST(endless_line_is_protocol_error, struct client_fixture *f)
{
    static const char *const heads[] = {"+", "-ERR ", ":", "*", "$", "*1\r\n+"};

    FOR_EACH_ROW (i, heads) {
        struct disq *client = fixture_connected_client(f, (struct disq_options){0});

        scripted_reply(f->a, heads[i]);
        scripted_flood(f->a, "1");
        assert_int_equal(qlen(client), DISQ_PROTOCOL);
        assert_int_equal(scripted_open_count(f->net), 0);
        scripted_flood(f->a, NULL);
    }
    assert_in_range(fixture_elapsed_ms(f), 0, 6 * DEADLINE_SLACK_MS);
}

TEST(rejects_reply_with_too_many_elements, struct client_fixture *f)
{
    static const struct {
        const char *reply;
        int rc;
    } cases[] = {
        {"*20\r\n", DISQ_PROTOCOL},
        {"*2147483647\r\n", DISQ_PROTOCOL},
        {"*4000000000\r\n", DISQ_PROTOCOL},
        {"*3\r\n*9\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n:8\r\n:9\r\n*8\r\n", DISQ_PROTOCOL},
        {"*3\r\n*9\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n:8\r\n:9\r\n*0\r\n*7\r\n"
         ":1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n",
         0},
    };

    FOR_EACH_ROW (i, cases) {
        struct disq *client = fixture_connected_client(f, (struct disq_options){.max_reply_elements = 19});

        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(command(client), cases[i].rc);
    }
    assert_int_equal(fixture_elapsed_ms(f), 0);
}

TEST(rejects_oversized_reply, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){.max_reply_bytes = 1000});
    char *reply = calloc(1, 3000);

    memset(reply, 'x', 2000);
    memcpy(reply, "$1990\r\n", 7);
    scripted_reply(f->a, reply);

    assert_int_equal(qlen(client), DISQ_PROTOCOL);
    assert_int_equal(scripted_open_count(f->net), 0);
    reply[1001] = '\0'; /* an incomplete reply also exceeds the limit */
    scripted_reply(f->a, reply);
    assert_int_equal(qlen(client), DISQ_PROTOCOL);
    assert_int_equal(fixture_elapsed_ms(f), 0);
    free(reply);
}

/* Starts `count` calls whose replies all arrive in a single write. Each reply is `size` bytes long, except
 * that the last is `extra` bytes longer. */
static struct disq *start_calls(struct client_fixture *f, int count, int size, int extra)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){.max_reply_bytes = 1000});
    char *text = calloc((size_t)count, (size_t)(size + extra) + 1);
    char *at = text;

    for (int i = 0; i < count; i++) {
        int body = size - 8 + (i + 1 == count ? extra : 0);

        assert_int_equal(disq_command_start(client, &(struct disq_bytes){"X", 1}, 1), 0);
        at += sprintf(at, "$%d\r\n%0*d\r\n", body, body, 0);
        if (i + 1 < count)
            scripted_no_reply(f->a);
    }
    scripted_reply(f->a, text);
    free(text);
    return client;
}

TEST(size_limit_applies_per_reply)
{
    enum { COUNT = 100 };
    struct disq *client = start_calls(*state, COUNT, 1000, 0);

    for (int i = 0; i < COUNT; i++) {
        const struct disq_reply *reply;

        disq_wait(client);
        assert_int_equal(disq_finish_reply(client, &reply), 0);
        assert_int_equal(reply->size, 992);
    }
}

TEST(rejects_reply_one_byte_over_limit)
{
    struct disq *client = start_calls(*state, 2, 1000, 1);

    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);
    disq_wait(client);
    assert_int_equal(disq_finish(client), DISQ_PROTOCOL);
}

TEST(rejects_deeply_nested_arrays, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    char *reply = calloc(1, 10000 * 4 + 1);

    for (int i = 0; i < 10000; i++)
        memcpy(reply + (ptrdiff_t)i * 4, "*1\r\n", 4);
    scripted_reply(f->a, reply);
    free(reply);

    assert_int_equal(getjob(client), DISQ_PROTOCOL);
    assert_int_equal(scripted_open_count(f->net), 0);
}

enum { LARGE_SIZE = 3000000 };

#define JOB_BEFORE_BODY "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n"

/* Scripts a single write that has a bulk string of LARGE_SIZE bytes between `before` and `after`. */
static void script_large_reply(struct client_fixture *f, const char *before, const char *after)
{
    char *reply = malloc(LARGE_SIZE + 200);

    sprintf(reply, "%s$%d\r\n%*s\r\n%s", before, LARGE_SIZE, LARGE_SIZE, "", after);
    scripted_reply(f->a, reply);
    free(reply);
}

static void finish_large_job(struct disq *client)
{
    struct disq_job *job;

    disq_wait(client);
    assert_int_equal(disq_finish_jobs(client, &job), 0);
    assert_int_equal(job->body_size, LARGE_SIZE);
    disq_job_free(client, job);
}

TEST(large_reply_is_freed_after_pipelined_reply, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_no_reply(f->a);
    script_large_reply(f, JOB_BEFORE_BODY, "+PONG\r\n");
    scripted_reply(f->a, "+PONG\r\n");
    int64_t before_bytes = get_heap_bytes();

    assert_int_equal(disq_getjob_start(client, "q", NULL), 0);
    assert_int_equal(disq_ping_start(client), 0);
    finish_large_job(client);
    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);

    assert_true(get_heap_bytes() - before_bytes < LARGE_SIZE / 10);
    assert_int_equal(disq_ping(client), 0);
}

TEST(large_reply_is_freed_while_next_call_is_blocked, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_no_reply(f->a);
    script_large_reply(f, JOB_BEFORE_BODY, "");
    int64_t before_bytes = get_heap_bytes();

    assert_int_equal(disq_getjob_start(client, "q", NULL), 0);
    assert_int_equal(disq_getjob_start(client, "q", NULL), 0);
    finish_large_job(client);

    assert_true(get_heap_bytes() - before_bytes < LARGE_SIZE / 10);
}

TEST(large_raw_reply_is_freed_when_next_call_finishes, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_no_reply(f->a);
    script_large_reply(f, "", "+PONG\r\n");
    int64_t before_bytes = get_heap_bytes();

    assert_int_equal(disq_info_start(client, NULL), 0);
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_flush(client, 1000), 0);
    assert_int_equal(disq_finish(client), 0);
    assert_true(get_heap_bytes() - before_bytes >= LARGE_SIZE); /* the result is still valid */

    assert_int_equal(disq_finish(client), 0);
    assert_true(get_heap_bytes() - before_bytes < LARGE_SIZE / 10);
}

TEST(hello_handles_large_node_list, struct client_fixture *f)
{
    enum { ROWS = 5000, ROW_SIZE = 100 };
    struct disq *client = fixture_client(f, (struct disq_options){0});
    char *table = malloc((ROWS + 1) * ROW_SIZE), *end = table;
    struct disq_hello_result hello;

    end += sprintf(end, "*%d\r\n:1\r\n$40\r\n%040d\r\n", ROWS + 2, 0);
    for (int i = 0; i < ROWS; i++)
        end += sprintf(end, "*4\r\n$40\r\n%040d\r\n$4\r\na%03x\r\n$1\r\n1\r\n$1\r\n1\r\n", i, i & 0xfff);
    scripted_set_hello(f->a, table);
    free(table);

    assert_int_equal(disq_hello(client, &hello), 0);
    assert_int_equal(hello.node_count, ROWS);
}

TEST(malformed_hello_reply_closes_connection, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    scripted_set_hello(f->a, "*2\r\n:1\r\n:2\r\n");

    assert_int_equal(hello(client), DISQ_PROTOCOL);
    assert_int_equal(scripted_open_count(f->net), 0);
}

TEST(error_replies_map_to_error_codes, struct client_fixture *f)
{
    static const struct {
        const char *reply;
        int rc;
    } cases[] = {
        {"-ERR no\r\n", DISQ_SERVER_ERROR}, {"-NOREPL Not enough\r\n", DISQ_NOREPL},
        {"-PAUSED q\r\n", DISQ_PAUSED},     {"-MAXLEN q\r\n", DISQ_MAXLEN},
        {"-NOJOB x\r\n", DISQ_NOJOB},       {"-BADID x\r\n", DISQ_BADID},
        {"-OOM x\r\n", DISQ_SERVER_OOM},    {"-NOAUTH x\r\n", DISQ_NOAUTH},
        {"-TOOLATE x\r\n", DISQ_TOOLATE},   {"-LOADING x\r\n", DISQ_LOADING},
        {"-MISCONF x\r\n", DISQ_MISCONF},   {"-WHATEVER x\r\n", DISQ_SERVER_ERROR},
        {"-NO x\r\n", DISQ_SERVER_ERROR},   {"-NOREPL\r\n", DISQ_NOREPL},
    };
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});

    FOR_EACH_ROW (i, cases) {
        char reply[64];

        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(addjob(client), cases[i].rc);
        snprintf(reply, sizeof(reply), "-%s\r\n", disq_error_text(client));
        assert_string_equal(reply, cases[i].reply);
    }

    scripted_reply(f->a, "-\r\n");
    assert_int_equal(addjob(client), DISQ_SERVER_ERROR);
    assert_string_equal(disq_error_text(client), disq_strerror(DISQ_SERVER_ERROR));
    assert_not_contains(f->events, "disconnected");
}

TEST(long_error_text_is_truncated, struct client_fixture *f)
{
    struct disq *client = fixture_connected_client(f, (struct disq_options){0});
    char reply[1001];

    memset(reply, 'E', sizeof(reply));
    memcpy(reply, "-ERR ", 5);
    strcpy(reply + sizeof(reply) - 3, "\r\n");
    scripted_reply(f->a, reply);

    assert_int_equal(addjob(client), DISQ_SERVER_ERROR);
    assert_int_equal(strlen(disq_error_text(client)), 255);
}

RUN_TESTS
