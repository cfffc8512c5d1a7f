/* SPDX-License-Identifier: MIT */
/* What is kept of the conversation with a real server, and where its fault strikes. */
#include "mockd/base/value.h"
#include "scenarios/scn/proxy/exchanges.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

static const struct sender test = {.connection = 1}, worker = {.connection = 2, .depth = 1};

struct fixture {
    struct exchanges all;
    struct buffer said;
};

static int setup(void **state)
{
    *state = xcalloc(1, sizeof(struct fixture));
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    exchanges_fini(&f->all);
    buffer_fini(&f->said);
    free(f);
    return 0;
}

static void strike(struct fixture *f, const char *step)
{
    struct buffer error = {0};

    assert_true(exchanges_begin(&f->all, bytes_of(step), &error));
}

/* Sends words, with blanks between them, at this time. An empty reply is none. */
static struct exchange *ask_at(struct fixture *f, int64_t now_us, const struct sender *sender,
                               const char *words, const char *reply)
{
    struct bytes argv[20], rest = bytes_of(words);
    struct exchange *exchange;
    size_t argc = 0;

    while (rest.size > 0)
        argv[argc++] = bytes_cut(&rest, ' ');
    exchange = exchanges_add(&f->all, now_us, sender, argv, argc);
    if (reply[0] != '\0')
        exchanges_end(&f->all, exchange, bytes_of(reply));
    return exchange;
}

static struct exchange *ask(struct fixture *f, const char *words, const char *reply)
{
    return ask_at(f, 0, &test, words, reply);
}

static void assert_said(struct fixture *f, const char *expected)
{
    struct buffer reply = {0};
    struct arena arena = {0};
    struct value lines;

    exchanges_print(&f->all, UINT64_MAX, &reply);
    assert_int_equal(value_parse(buffer_bytes(&reply), &arena, &lines), reply.size);
    f->said.size = 0;
    for (size_t i = 0; i < lines.count; i++)
        buffer_printf(&f->said, "%.*s\n", BYTES_ARG(lines.items[i].text));
    assert_string_equal(buffer_bytes(&f->said).data, expected);
    buffer_fini(&reply);
    arena_fini(&arena);
}

/* ---- Faults ---- */

#define SET_UP    setup
#define TEAR_DOWN teardown

/* The second PING is hit. A reply that the client did not get has a word before it. */
TEST(each_fault_shows_what_became_of_the_reply, struct fixture *f)
{
    static const struct {
        const char *action, *reply, *said;
    } cases[] = {
        {"hang", "", "no reply"},
        {"close", "", "closed"},
        {"execute-then reset", "+PONG\r\n", "lost: +PONG"},
        {"truncate 3", "+PONG\r\n", "truncated: +PONG"},
        {"late", "+PONG\r\n", "late: +PONG"},
        {"restart", "+PONG\r\n", "lost: +PONG"},
        {"lose-write", "+PONG\r\n", "write lost: +PONG"},
        {"read-only", "-READONLY no\r\n", "-READONLY no"},
        {"oom", "-OOM command no\r\n", "-OOM command no"},
        {"error \"-MISCONF no disk\"", "-MISCONF no disk\r\n", "-MISCONF no disk"},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        char step[100], expected[300];
        struct exchange *hit;

        snprintf(step, sizeof(step), "fault any on PING after 1 : %s", cases[i].action);
        strike(f, step);
        assert_null(ask(f, "PING", "+PONG\r\n")->action);
        hit = ask(f, "PING", cases[i].reply);
        hit->done = true;
        assert_non_null(hit->action);
        assert_null(ask(f, "PING", "+PONG\r\n")->action);
        snprintf(expected, sizeof(expected),
                 "A.1> PING\n  +PONG\n# Hit by %s\nA.1> PING\n  %s\nA.1> PING\n  +PONG\n", step,
                 cases[i].said);
        assert_said(f, expected);
    }
}

/* In a fixture. Else the fault would hit a worker that polls, and what it should lose would not be lost. */
TEST(a_reply_with_nothing_in_it_is_not_hit, struct fixture *f)
{
    static const char *const nothing[] = {"$-1\r\n", "*-1\r\n", "*0\r\n",
                                          "*3\r\n:0\r\n$0\r\n\r\n*1\r\n$-1\r\n"};
    static const char *const something[] = {":0\r\n", "$0\r\n\r\n", "*2\r\n:0\r\n:1\r\n", "-ERR no\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(something); i++) {
        f->all.is_for_fixture = true;
        strike(f, "fault any on LPOP after 1 : execute-then close");
        assert_null(ask(f, "LPOP a", "$1\r\nb\r\n")->action);
        for (size_t k = 0; k < ARRAY_LEN(nothing); k++)
            assert_null(ask(f, "LPOP a", nothing[k])->action);
        assert_non_null(ask(f, "LPOP a", something[i])->action);
        assert_null(ask(f, "LPOP a", something[i])->action);
        assert_int_equal(exchanges_count_hits(&f->all, f->all.steps), 1);
    }
}

TEST(two_faults_strike_in_one_run, struct fixture *f)
{
    strike(f, "fault any on SET : close then fault any on GET after 1 : execute-then reset");
    ask(f, "SET a 1", "")->done = true;
    ask(f, "GET a", "+1\r\n");
    ask(f, "GET a", "+1\r\n");
    assert_said(f, "# Hit by fault any on SET : close\nA.1> SET a 1\n  closed\nA.1> GET a\n  +1\n"
                   "# Hit by fault any on GET after 1 : execute-then reset\nA.1> GET a\n  lost: +1\n");
}

/* The reply to the second is a refusal, that to the third is none. */
TEST(a_server_that_has_refused_something_was_struck, struct fixture *f)
{
    strike(f, "fault any on GET : oom");
    ask(f, "GET a", "$-1\r\n");
    ask(f, "SET a 1", "-OOM command not allowed\r\n");
    ask(f, "GET a", "$-1\r\n");
    assert_said(f, "# Hit by fault any on GET : oom\nA.1> GET a\n  nil\nA.1> SET a 1\n  -OOM command not "
                   "allowed\nA.1> GET a\n  nil\n");
    strike(f, "fault any on GET : oom"); /* another trial */
    ask(f, "GET a", "$-1\r\n");
    assert_said(f, "A.1> GET a\n  nil\n");
}

/* The connection must have been opened after the request: the first was opened before any, the second after
 * it. */
TEST(a_refused_connection_comes_after_the_request, struct fixture *f)
{
    static const struct sender before = {.connection = 2, .opened_after = 1},
                               after = {.connection = 3, .opened_after = 2};

    strike(f, "fault any on PING after 1 : refuse A for 1300ms");
    ask(f, "PING", "+PONG\r\n");
    ask(f, "PING", "+PONG\r\n");
    ask_at(f, 0, &before, "GET", "$-1\r\n");
    assert_said(f, "A.1> PING\n  +PONG\nA.1> PING\n  +PONG\nA.2> GET\n  nil\n");
    ask_at(f, 0, &after, "GET", "$-1\r\n");
    assert_said(
        f,
        "A.1> PING\n  +PONG\n# Hit by fault any on PING after 1 : refuse A for 1300ms\nA.1> PING\n  +PONG\n"
        "A.2> GET\n  nil\nA.3> GET\n  nil\n");
    strike(f, "fault any on PING : refuse A for 1300ms"); /* nothing else comes between them */
    ask(f, "PING", "+PONG\r\n");
    ask_at(f, 0, &before, "GET", "$-1\r\n");
    assert_said(f, "# Hit by fault any on PING : refuse A for 1300ms\nA.1> PING\n  +PONG\nA.2> GET\n  nil\n");
}

/* A fault names it as the report does. */
TEST(a_script_is_struck_by_its_title, struct fixture *f)
{
    const struct bytes argv[] = {bytes_of("EVAL"), bytes_of("-- Add it\nreturn 1"), bytes_of("0")};

    strike(f, "fault any on add-it : late");
    exchanges_end(&f->all, exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv)), bytes_of(":1\r\n"));
    assert_said(f, "# Hit by fault any on add-it : late\nA.1> add-it 0\n  late: 1\n");
}

/* Only then the request has no effect yet. */
TEST(a_request_is_queued_if_the_server_says_so, struct fixture *f)
{
    static const struct {
        const char *reply;
        int64_t is_queued;
    } cases[] = {{"+OK\r\n", 0}, {"+QUEUED\r\n", 1}, {"$7\r\n+QUEUED\r\n", 0}, {"", 0}};
    struct buffer reply = {0};
    struct arena arena = {0};
    struct value list;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        ask(f, "SET a 1", cases[i].reply);
    exchanges_list(&f->all, &reply);
    assert_int_equal(value_parse(buffer_bytes(&reply), &arena, &list), reply.size);
    assert_int_equal(list.count, ARRAY_LEN(cases));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(value_field(&list.items[i], "is-queued")->integer, cases[i].is_queued);
    buffer_fini(&reply);
    arena_fini(&arena);
}

TEST(only_requests_of_workers_count_for_their_fault, struct fixture *f)
{
    strike(f, "fault any on PING : execute-then kill");
    assert_null(ask(f, "PING", "+PONG\r\n")->action);
    assert_non_null(ask_at(f, 0, &worker, "PING", "+PONG\r\n")->action);
    assert_said(f, "A.1> PING\n  +PONG\n# Hit by fault any on PING : execute-then kill\nA.2> PING\n  killed "
                   "before: +PONG\n");
}

/* A condition that was ignored would be another fault. */
TEST(a_step_that_is_no_fault_is_an_error, struct fixture *f)
{
#define NO_FAULT "real server: "
#define NUMBER   "integer, got "
#define KNOWN    "; expected `refuse A for 1300ms`, `ignore"
    static const char *const cases[][2] = {
        {"fault any on PING after -1 : close", NUMBER "'-1'"},
        {"fault any on PING after : close", NUMBER "''"},
        {"fault any on PING after 1x : close", NUMBER "'1x'"},
        {"fault any on PING : close x", NO_FAULT "fault any on PING : close x" KNOWN},
        {"fault any on PING : closed", NO_FAULT "fault any on PING : closed" KNOWN},
        {"fault any on PING : refuse A for 2", NO_FAULT "fault any on PING : refuse A for 2" KNOWN},
        {"fault any on PING queue=mail : close", "got 'queue=mail'"},
        {"hang", NO_FAULT "hang" KNOWN},
        {"fault any on PING : error \"-OOM no", NO_FAULT "fault any on PING : error \"-OOM no" KNOWN},
        {"fault any on PING", NO_FAULT "fault any on PING" KNOWN},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buffer error = {0};

        assert_false(exchanges_begin(&f->all, bytes_of(cases[i][0]), &error));
        assert_int_equal(error.data[0], '-');
        if (strstr(error.data, cases[i][1]) == NULL)
            fail_msg("expected %s in %s", cases[i][1], error.data);
        buffer_fini(&error);
    }
#undef NO_FAULT
#undef NUMBER
#undef KNOWN
}

/* ---- The conversation ---- */

TEST(a_pause_of_more_than_half_a_second_is_shown, struct fixture *f)
{
    ask_at(f, 7000000, &test, "PING", "");
    ask_at(f, 7500000, &test, "PING", "");
    ask_at(f, 8199999, &test, "PING", "");
    assert_said(f, "A.1> PING\n  no reply\nA.1> PING\n  no reply\n# after 0.600 s\nA.1> PING\n  no reply\n");
}

/* A word with a blank, a quote or nothing in it has quotes. */
TEST(requests_are_shown_as_people_type_them, struct fixture *f)
{
    const struct bytes argv[] = {bytes_of("SET"), bytes_of("a b"),  bytes_of("say\"so\""),
                                 bytes_of(""),    bytes_of("it's"), {"\0\n", 2}};

    exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv));
    assert_said(f, "A.1> SET \"a b\" \"say\\\"so\\\"\" \"\" it's \"\\x00\\n\"\n  no reply\n");
}

/* As when a message comes before it that is no reply. */
TEST(the_last_reply_counts, struct fixture *f)
{
    struct exchange *exchange = ask(f, "GET a", ":1\r\n");

    exchanges_end(&f->all, exchange, bytes_of(":2\r\n"));
    assert_said(f, "A.1> GET a\n  2\n");
}

TEST(passwords_are_told_apart_by_their_names, struct fixture *f)
{
    ask(f, "HELLO 3 AUTH default secret", "+OK\r\n");
    ask(f, "auth other", "+OK\r\n");
    ask(f, "AUTH secret", "+OK\r\n");
    ask(f, "GET secret", "+secret\r\n");
    assert_said(f, "A.1> HELLO 3 AUTH password1 password2\n  +OK\nA.1> auth password3\n  +OK\n"
                   "A.1> AUTH password2\n  +OK\nA.1> GET secret\n  +secret\n");
}

TEST(replies_have_no_passwords, struct fixture *f)
{
    ask(f, "CONFIG GET *", "*4\r\n$10\r\nmasterauth\r\n$6\r\nsecret\r\n$3\r\ndir\r\n$1\r\n/\r\n");
    ask(f, "ACL LIST", "*1\r\n$20\r\nuser default #123456\r\n");
    assert_said(f, "A.1> CONFIG GET *\n  [\"masterauth\", _, \"dir\", \"/\"]\nA.1> ACL LIST\n  not shown\n");
}

/* Of a reply 200 bytes are shown, of a request 1000. */
TEST(only_what_is_too_long_is_cut, struct fixture *f)
{
    char text[1100], reply[300];

    for (int more = 0; more < 2; more++) {
        const struct exchange *exchange;

        snprintf(reply, sizeof(reply), "+%0*d\r\n", 199 + more, 0);
        snprintf(text, sizeof(text), "GET %0*d", 996 + more, 0);
        exchange = ask(f, text, reply);
        assert_int_equal(exchange->reply.size, more ? 200 + strlen("...") : 200);
        assert_int_equal(exchange->request.size, more ? 1000 + strlen("... (hash 0123456789abcdef)") : 1000);
    }
}

/* Both have the same first 1000 bytes. */
TEST(long_requests_that_end_differently_differ, struct fixture *f)
{
    char text[1300];
    struct bytes words[3];

    for (int i = 0; i < 3; i++) {
        struct bytes argv[] = {bytes_of("SET"), {text, 600}, {text + 600, 600}};

        memset(text, 'x', sizeof(text));
        text[1199] = i == 1 ? 'y' : 'x';
        words[i] = exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv))->request;
    }
    assert_false(bytes_equal(words[0], words[1]));
    assert_true(bytes_equal(words[0], words[2]));
    for (int i = 0; i < 3; i++) { /* a single word */
        struct bytes argv[] = {bytes_of("SET"), {text, 1200}};

        text[1199] = i == 1 ? 'y' : 'x';
        words[i] = exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv))->request;
    }
    assert_false(bytes_equal(words[0], words[1]));
    assert_true(bytes_equal(words[0], words[2]));
}

RUN_TESTS
