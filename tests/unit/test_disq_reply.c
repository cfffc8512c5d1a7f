/* SPDX-License-Identifier: MIT */
/* Replies in pieces, unexpected and malformed replies, and servers that try to do harm. */
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID "D-aaaaaaaa-000000000000000000000007-05a1"

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST(replies_may_arrive_byte_by_byte, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){0});
    struct disq_job *job;

    scripted_set_chunk(f->world, 1);
    scripted_job(f->a, 'a', 7);

    assert_int_equal(disq_getjob(client, "mail", NULL, &job), 0);
    assert_int_equal(disq_hello(client, NULL), 0); /* the job is still valid */
    assert_string_equal(job->id, ID);
    assert_string_equal(job->queue, "mail");
    assert_string_equal(job->body, "hello");
    disq_job_free(client, job);
}

TEST(the_deadline_is_for_the_whole_reply, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){.call_timeout_ms = 1000});

    scripted_dribble(f->a, 300 * MILLISECONDS, "+PONG\r\n");

    assert_int_equal(disq_ping(client), DISQ_TIMEOUT);
    assert_int_equal(fixture_ms(f), 1000);
}

/* ---- Wrong types ---- */

static int addjob(struct disq *client)
{
    return disq_addjob(client, "q", "x", 1, NULL, NULL);
}

static int getjob(struct disq *client)
{
    struct disq_job *job;
    int rc = disq_getjob(client, "mail", &(struct disq_getjob_options){.withcounters = true}, &job);

    assert_true(rc == 0 || job == NULL);
    disq_jobs_free(client, job);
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

TEST(a_reply_of_the_wrong_type_closes_the_connection, struct client_fixture *f)
{
    static const struct {
        int (*make)(struct disq *client);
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
        {ackjob, ":2\r\n", DISQ_PROTOCOL}, /* of one job */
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

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct disq *client = fixture_connected(f, (struct disq_options){0});

        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(cases[i].make(client), cases[i].rc);
        assert_int_equal(scripted_open_count(f->world), 0);
        assert_string_equal(disq_error_text(client), disq_strerror(DISQ_PROTOCOL));
    }
}

TEST(unknown_fields_in_replies_are_ignored, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){0});
    struct disq_job *job;

    scripted_reply(f->a, "*1\r\n*8\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$1\r\nx\r\n$4\r\nmood\r\n*1\r\n+good\r\n"
                         "$5\r\nnacks\r\n:4294967295\r\n$21\r\nadditional-deliveries\r\n");

    assert_int_equal(disq_getjob(client, "mail", NULL, &job), 0);
    assert_int_equal(job->nacks, 4294967295);
    assert_int_equal(job->additional_deliveries, 0);
    disq_job_free(client, job);
}

/* ---- Harm ---- */

static int command(struct disq *client)
{
    return disq_command(client, &(struct disq_bytes){"X", 1}, 1, NULL);
}

TEST(bytes_of_another_protocol_are_an_error, struct client_fixture *f)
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
        "_\r\n", /* from here on: version 3 of the protocol */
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

    for (size_t i = 0; i < sizeof(replies) / sizeof(replies[0]); i++) {
        struct disq *client = fixture_connected(f, (struct disq_options){0});

        scripted_reply(f->a, replies[i]);
        assert_int_equal(command(client), DISQ_PROTOCOL);
        assert_int_equal(scripted_open_count(f->world), 0);
    }
}

TEST(an_announced_length_of_two_gigabytes_takes_no_memory, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){0});

    scripted_reply(f->a, "$2147483647\r\nx");
    assert_int_equal(qlen(client), DISQ_TIMEOUT);
}

/* While more bytes arrive, the client checks deadlines only after 64 reads, each of which takes 1 ms. */
enum { READS_MS = 2 * 65 };

TEST(an_endless_reply_does_not_delay_the_deadline, struct client_fixture *f)
{
    static const struct {
        const char *head;
        const char *flood;
    } cases[] = {
        {"*4000000\r\n", ":1\r\n"},
        {"*1000000\r\n", "*2\r\n+x\r\n*0\r\n"},
        {"$1000000000\r\n", "x"},
    };

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct disq *client = fixture_connected(f, (struct disq_options){.call_timeout_ms = 200});
        int64_t begun_ms = fixture_ms(f);

        scripted_reply(f->a, cases[i].head);
        scripted_flood(f->a, cases[i].flood);
        assert_int_equal(qlen(client), DISQ_TIMEOUT);
        assert_in_range(fixture_ms(f) - begun_ms, 200, 200 + READS_MS);
        assert_int_equal(scripted_open_count(f->world), 0);
        scripted_flood(f->a, NULL);
    }
}

TEST(an_endless_hello_does_not_delay_the_deadline, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.connect_timeout_ms = 200});

    scripted_hello(f->a, "*1000000\r\n");
    scripted_flood(f->a, ":1\r\n");

    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_in_range(fixture_ms(f), 200, 200 + READS_MS);
    assert_int_equal(scripted_open_count(f->world), 0);
}

TEST(calls_behind_an_endless_reply_lose_their_connection, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){.call_timeout_ms = 200});

    assert_int_equal(disq_qlen_start(client, "q", 0), 0);
    assert_int_equal(disq_enqueue_start(client, (const char *const[]){ID}, 1), 0);
    scripted_reply(f->a, "$1000000000\r\n");
    scripted_flood(f->a, "x");

    disq_wait(client);
    assert_int_equal(disq_finish(client), DISQ_TIMEOUT);
    assert_int_equal(disq_finish(client), DISQ_CLOSED);
    assert_in_range(fixture_ms(f), 200, 200 + READS_MS);
}

TEST(unexpected_bytes_after_hello_fail_the_handshake, struct client_fixture *f)
{
    struct disq *client = fixture_client(f, (struct disq_options){.connect_attempts = 3});

    scripted_hello(f->a, "*2\r\n:1\r\n$40\r\naaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\r\n:1\r\n");

    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_string_equal(scripted_dials(f->world), "0.000 a:1|0.100 a:1|0.300 a:1|");
}

TEST(an_endless_line_is_an_error, struct client_fixture *f)
{
    static const char *const heads[] = {"+", "-ERR ", ":", "*", "$", "*1\r\n+"};

    for (size_t i = 0; i < sizeof(heads) / sizeof(heads[0]); i++) {
        struct disq *client = fixture_connected(f, (struct disq_options){0});

        scripted_reply(f->a, heads[i]);
        scripted_flood(f->a, "1");
        assert_int_equal(qlen(client), DISQ_PROTOCOL);
        assert_int_equal(scripted_open_count(f->world), 0);
        scripted_flood(f->a, NULL);
    }
    assert_in_range(fixture_ms(f), 0, 6 * READS_MS);
}

TEST(announcing_too_many_elements_is_an_error, struct client_fixture *f)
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

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct disq *client = fixture_connected(f, (struct disq_options){.elements_max = 19});

        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(command(client), cases[i].rc);
    }
    assert_int_equal(fixture_ms(f), 0);
}

TEST(a_reply_beyond_the_limit_is_an_error, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){.reply_max_bytes = 1000});
    char *reply = calloc(1, 3000);

    memset(reply, 'x', 2000);
    memcpy(reply, "$1990\r\n", 7);
    scripted_reply(f->a, reply);

    assert_int_equal(qlen(client), DISQ_PROTOCOL);
    assert_int_equal(scripted_open_count(f->world), 0);
    reply[1001] = '\0'; /* its end does not matter */
    scripted_reply(f->a, reply);
    assert_int_equal(qlen(client), DISQ_PROTOCOL);
    assert_int_equal(fixture_ms(f), 0);
    free(reply);
}

/* Starts `count` calls that are all replied to in one write. Each reply has `size` bytes, the last one
 * `more`.
 */
static struct disq *start_calls(struct client_fixture *f, int count, int size, int more)
{
    struct disq *client = fixture_connected(f, (struct disq_options){.reply_max_bytes = 1000});
    char *text = calloc((size_t)count, (size_t)(size + more) + 1);
    char *at = text;

    for (int i = 0; i < count; i++) {
        int body = size - 8 + (i + 1 == count ? more : 0);

        assert_int_equal(disq_command_start(client, &(struct disq_bytes){"X", 1}, 1), 0);
        at += sprintf(at, "$%d\r\n%0*d\r\n", body, body, 0);
        if (i + 1 < count)
            scripted_silence(f->a);
    }
    scripted_reply(f->a, text);
    free(text);
    return client;
}

TEST(the_limit_is_for_each_reply_and_not_for_their_sum)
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

TEST(one_byte_beyond_the_limit_is_an_error)
{
    struct disq *client = start_calls(*state, 2, 1000, 1);

    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);
    disq_wait(client);
    assert_int_equal(disq_finish(client), DISQ_PROTOCOL);
}

TEST(ten_thousand_nested_arrays_are_an_error, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){0});
    char *reply = calloc(1, 10000 * 4 + 1);

    for (int i = 0; i < 10000; i++)
        memcpy(reply + (ptrdiff_t)i * 4, "*1\r\n", 4);
    scripted_reply(f->a, reply);
    free(reply);

    assert_int_equal(getjob(client), DISQ_PROTOCOL);
    assert_int_equal(scripted_open_count(f->world), 0);
}

TEST(the_memory_of_a_big_reply_is_freed, struct client_fixture *f)
{
    enum { BODY = 3000000 };
    struct disq *client = fixture_connected(f, (struct disq_options){0});
    char *reply = calloc(1, BODY + 200);
    struct disq_job *job;
    int head = sprintf(reply, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID "\r\n$%d\r\n", BODY);

    memset(reply + head, 'x', BODY);
    strcpy(reply + head + BODY, "\r\n+PONG\r\n"); /* a part of the next reply comes with it */
    scripted_silence(f->a);
    scripted_reply(f->a, reply);
    scripted_reply(f->a, "+PONG\r\n");
    free(reply);

    assert_int_equal(disq_getjob_start(client, "q", NULL), 0);
    assert_int_equal(disq_ping_start(client), 0);
    disq_wait(client);
    assert_int_equal(disq_finish_jobs(client, &job), 0);
    assert_int_equal(job->body_size, BODY);
    disq_wait(client);
    assert_int_equal(disq_finish(client), 0);
    assert_int_equal(disq_ping(client), 0);
    disq_job_free(client, job);
}

TEST(the_number_of_nodes_is_limited, struct client_fixture *f)
{
    enum { ROWS = 5000, ROW_SIZE = 100 };
    struct disq *client = fixture_client(f, (struct disq_options){0});
    char *table = malloc((ROWS + 1) * ROW_SIZE), *end = table;
    struct disq_hello hello;

    end += sprintf(end, "*%d\r\n:1\r\n$40\r\n%040d\r\n", ROWS + 2, 0);
    for (int i = 0; i < ROWS; i++)
        end += sprintf(end, "*4\r\n$40\r\n%040d\r\n$4\r\na%03x\r\n$1\r\n1\r\n$1\r\n1\r\n", i, i & 0xfff);
    scripted_hello(f->a, table);
    free(table);

    assert_int_equal(disq_hello(client, &hello), 0);
    assert_int_equal(hello.node_count, ROWS);
}

TEST(a_reply_of_the_wrong_type_to_hello_closes_the_connection, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){0});

    scripted_hello(f->a, "*2\r\n:1\r\n:2\r\n");

    assert_int_equal(hello(client), DISQ_PROTOCOL);
    assert_int_equal(scripted_open_count(f->world), 0);
}

TEST(every_error_reply_has_its_own_code, struct client_fixture *f)
{
    static const struct {
        const char *reply;
        int rc;
    } cases[] = {
        {"-ERR no\r\n", DISQ_ERR},
        {"-NOREPL Not enough\r\n", DISQ_NOREPL},
        {"-PAUSED q\r\n", DISQ_PAUSED},
        {"-MAXLEN q\r\n", DISQ_MAXLEN},
        {"-NOJOB x\r\n", DISQ_NOJOB},
        {"-BADID x\r\n", DISQ_BADID},
        {"-OOM x\r\n", DISQ_OOM},
        {"-NOAUTH x\r\n", DISQ_NOAUTH},
        {"-TOOLATE x\r\n", DISQ_TOOLATE},
        {"-LOADING x\r\n", DISQ_LOADING},
        {"-MISCONF x\r\n", DISQ_MISCONF},
        {"-WHATEVER x\r\n", DISQ_ERR},
        {"-\r\n", DISQ_ERR},
        {"-NO x\r\n", DISQ_ERR},
        {"-NOREPL\r\n", DISQ_NOREPL},
    };
    struct disq *client = fixture_connected(f, (struct disq_options){0});

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        scripted_reply(f->a, cases[i].reply);
        assert_int_equal(addjob(client), cases[i].rc);
        assert_memory_equal(disq_error_text(client), cases[i].reply + 1, strlen(cases[i].reply) - 3);
    }
    assert_null(strstr(f->events, "disconnected"));
}

TEST(a_long_error_text_is_truncated, struct client_fixture *f)
{
    struct disq *client = fixture_connected(f, (struct disq_options){0});
    char reply[1001];

    memset(reply, 'E', sizeof(reply));
    memcpy(reply, "-ERR ", 5);
    strcpy(reply + sizeof(reply) - 3, "\r\n");
    scripted_reply(f->a, reply);

    assert_int_equal(addjob(client), DISQ_ERR);
    assert_int_equal(strlen(disq_error_text(client)), 255);
}

RUN_TESTS
