/* SPDX-License-Identifier: MIT */
/* Tests how the proxy records exchanges with a real server and selects the request that triggers a fault. */
#include "mockd/base/value.h"
#include "scenarios/scn/proxy/exchanges.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

static const struct sender test = {.connection = 1}, worker = {.connection = 2, .depth = 1};

struct fixture {
    struct exchanges all;
    struct buffer transcript;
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
    buffer_fini(&f->transcript);
    free(f);
    return 0;
}

static void start_trial(struct fixture *f, const char *step)
{
    struct buffer error = {0};

    assert_true(exchanges_reset(&f->all, bytes_of(step), &error));
}

/* Records a space-separated request and its reply at `now_us`. An empty `reply` means no reply. */
static struct exchange *add_exchange_at(struct fixture *f, int64_t now_us, const struct sender *sender,
                                        const char *words, const char *reply)
{
    struct bytes argv[20], rest = bytes_of(words);
    struct exchange *exchange;
    size_t argc = 0;

    while (rest.size > 0)
        argv[argc++] = bytes_next_token(&rest, ' ');
    exchange = exchanges_add(&f->all, now_us, sender, argv, argc);
    if (reply[0] != '\0')
        exchanges_record_reply(&f->all, exchange, bytes_of(reply));
    return exchange;
}

static struct exchange *add_exchange(struct fixture *f, const char *words, const char *reply)
{
    return add_exchange_at(f, 0, &test, words, reply);
}

static void assert_log(struct fixture *f, const char *expected)
{
    struct buffer reply = {0};
    struct arena arena = {0};
    struct value lines;

    exchanges_print(&f->all, UINT64_MAX, &reply);
    assert_int_equal(value_parse(buffer_bytes(&reply), &arena, &lines), reply.size);
    f->transcript.size = 0;
    for (size_t i = 0; i < lines.count; i++)
        buffer_printf(&f->transcript, "%.*s\n", BYTES_ARG(lines.items[i].text));
    assert_string_equal(buffer_bytes(&f->transcript).data, expected);
    buffer_fini(&reply);
    arena_fini(&arena);
}

/* ---- Faults ---- */

#define SET_UP    setup
#define TEAR_DOWN teardown

/* The fault hits the second PING. A prefix in the transcript marks lost, truncated and late replies. */
TEST(transcript_shows_outcome_of_each_fault, struct fixture *f)
{
    static const struct {
        const char *action, *reply, *transcript;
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
        start_trial(f, step);
        assert_null(add_exchange(f, "PING", "+PONG\r\n")->action);
        hit = add_exchange(f, "PING", cases[i].reply);
        hit->done = true;
        assert_non_null(hit->action);
        assert_null(add_exchange(f, "PING", "+PONG\r\n")->action);
        snprintf(expected, sizeof(expected),
                 "A.1> PING\n  +PONG\n# Hit by %s\nA.1> PING\n  %s\nA.1> PING\n  +PONG\n", step,
                 cases[i].transcript);
        assert_log(f, expected);
    }
}

/* With a test fixture, a fault must skip empty replies, or it would be wasted on an idle worker's poll. */
TEST(fault_does_not_trigger_on_empty_replies, struct fixture *f)
{
    static const char *const empty[] = {"$-1\r\n", "*-1\r\n", "*0\r\n",
                                        "*3\r\n:0\r\n$0\r\n\r\n*1\r\n$-1\r\n"};
    static const char *const nonempty[] = {":0\r\n", "$0\r\n\r\n", "*2\r\n:0\r\n:1\r\n", "-ERR no\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(nonempty); i++) {
        f->all.is_for_fixture = true;
        start_trial(f, "fault any on LPOP after 1 : execute-then close");
        assert_null(add_exchange(f, "LPOP a", "$1\r\nb\r\n")->action);
        for (size_t k = 0; k < ARRAY_LEN(empty); k++)
            assert_null(add_exchange(f, "LPOP a", empty[k])->action);
        assert_non_null(add_exchange(f, "LPOP a", nonempty[i])->action);
        assert_null(add_exchange(f, "LPOP a", nonempty[i])->action);
        assert_int_equal(exchanges_count_hits(&f->all, f->all.steps), 1);
    }
}

TEST(two_faults_trigger_in_one_run, struct fixture *f)
{
    start_trial(f, "fault any on SET : close then fault any on GET after 1 : execute-then reset");
    add_exchange(f, "SET a 1", "")->done = true;
    add_exchange(f, "GET a", "+1\r\n");
    add_exchange(f, "GET a", "+1\r\n");
    assert_log(f, "# Hit by fault any on SET : close\nA.1> SET a 1\n  closed\nA.1> GET a\n  +1\n"
                  "# Hit by fault any on GET after 1 : execute-then reset\nA.1> GET a\n  lost: +1\n");
}

/* An `oom` fault counts as a hit only if the server actually rejects a write with -OOM. */
TEST(oom_fault_counts_only_if_write_is_rejected, struct fixture *f)
{
    start_trial(f, "fault any on GET : oom");
    add_exchange(f, "GET a", "$-1\r\n");
    add_exchange(f, "SET a 1", "-OOM command not allowed\r\n");
    add_exchange(f, "GET a", "$-1\r\n");
    assert_log(f, "# Hit by fault any on GET : oom\nA.1> GET a\n  nil\nA.1> SET a 1\n  -OOM command not "
                  "allowed\nA.1> GET a\n  nil\n");
    start_trial(f, "fault any on GET : oom"); /* start a new trial */
    add_exchange(f, "GET a", "$-1\r\n");
    assert_log(f, "A.1> GET a\n  nil\n");
}

/* A `refuse` fault counts as a hit only if a connection is opened after the triggering request. The `before`
 * connection predates the second PING, and the `after` connection follows it. */
TEST(refuse_fault_counts_only_if_client_connects, struct fixture *f)
{
    static const struct sender before = {.connection = 2, .opened_after = 1},
                               after = {.connection = 3, .opened_after = 2};

    start_trial(f, "fault any on PING after 1 : refuse A for 1300ms");
    add_exchange(f, "PING", "+PONG\r\n");
    add_exchange(f, "PING", "+PONG\r\n");
    add_exchange_at(f, 0, &before, "GET", "$-1\r\n");
    assert_log(f, "A.1> PING\n  +PONG\nA.1> PING\n  +PONG\nA.2> GET\n  nil\n");
    add_exchange_at(f, 0, &after, "GET", "$-1\r\n");
    assert_log(
        f,
        "A.1> PING\n  +PONG\n# Hit by fault any on PING after 1 : refuse A for 1300ms\nA.1> PING\n  +PONG\n"
        "A.2> GET\n  nil\nA.3> GET\n  nil\n");
    start_trial(f, "fault any on PING : refuse A for 1300ms"); /* here `before` is opened after the trigger */
    add_exchange(f, "PING", "+PONG\r\n");
    add_exchange_at(f, 0, &before, "GET", "$-1\r\n");
    assert_log(f, "# Hit by fault any on PING : refuse A for 1300ms\nA.1> PING\n  +PONG\nA.2> GET\n  nil\n");
}

/* A fault identifies a Lua script by the title shown in the report. */
TEST(fault_matches_script_by_title, struct fixture *f)
{
    const struct bytes argv[] = {bytes_of("EVAL"), bytes_of("-- Add it\nreturn 1"), bytes_of("0")};

    start_trial(f, "fault any on add-it : late");
    exchanges_record_reply(&f->all, exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv)),
                           bytes_of(":1\r\n"));
    assert_log(f, "# Hit by fault any on add-it : late\nA.1> add-it 0\n  late: 1\n");
}

/* Only the status reply +QUEUED means that the server has deferred the command. */
TEST(request_is_marked_deferred_when_server_replies_queued, struct fixture *f)
{
    static const struct {
        const char *reply;
        int64_t is_queued;
    } cases[] = {{"+OK\r\n", 0}, {"+QUEUED\r\n", 1}, {"$7\r\n+QUEUED\r\n", 0}, {"", 0}};
    struct buffer reply = {0};
    struct arena arena = {0};
    struct value list;

    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        add_exchange(f, "SET a 1", cases[i].reply);
    exchanges_list(&f->all, &reply);
    assert_int_equal(value_parse(buffer_bytes(&reply), &arena, &list), reply.size);
    assert_int_equal(list.count, ARRAY_LEN(cases));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++)
        assert_int_equal(value_get_field(&list.items[i], "is-queued")->integer, cases[i].is_queued);
    buffer_fini(&reply);
    arena_fini(&arena);
}

TEST(kill_fault_matches_only_worker_requests, struct fixture *f)
{
    start_trial(f, "fault any on PING : execute-then kill");
    assert_null(add_exchange(f, "PING", "+PONG\r\n")->action);
    assert_non_null(add_exchange_at(f, 0, &worker, "PING", "+PONG\r\n")->action);
    assert_log(f, "A.1> PING\n  +PONG\n# Hit by fault any on PING : execute-then kill\nA.2> PING\n  killed "
                  "before: +PONG\n");
}

/* Unsupported conditions must be rejected, because ignoring them would inject a different fault. */
TEST(rejects_invalid_fault_steps, struct fixture *f)
{
#define UNSUPPORTED "real server: "
#define NUMBER      "integer, got "
#define EXPECTED    "; expected `refuse A for 1300ms`, `ignore"
    static const char *const cases[][2] = {
        {"fault any on PING after -1 : close", NUMBER "'-1'"},
        {"fault any on PING after : close", NUMBER "''"},
        {"fault any on PING after 1x : close", NUMBER "'1x'"},
        {"fault any on PING : close x", UNSUPPORTED "fault any on PING : close x" EXPECTED},
        {"fault any on PING : closed", UNSUPPORTED "fault any on PING : closed" EXPECTED},
        {"fault any on PING : refuse A for 2", UNSUPPORTED "fault any on PING : refuse A for 2" EXPECTED},
        {"fault any on PING queue=mail : close", "got 'queue=mail'"},
        {"hang", UNSUPPORTED "hang" EXPECTED},
        {"fault any on PING : error \"-OOM no", UNSUPPORTED "fault any on PING : error \"-OOM no" EXPECTED},
        {"fault any on PING", UNSUPPORTED "fault any on PING" EXPECTED},
    };

    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        struct buffer error = {0};

        assert_false(exchanges_reset(&f->all, bytes_of(cases[i][0]), &error));
        assert_int_equal(error.data[0], '-');
        assert_contains(error.data, cases[i][1]);
        buffer_fini(&error);
    }
#undef UNSUPPORTED
#undef NUMBER
#undef EXPECTED
}

/* ---- Transcript ---- */

TEST(transcript_shows_gaps_over_500_ms, struct fixture *f)
{
    add_exchange_at(f, 7000000, &test, "PING", "");
    add_exchange_at(f, 7500000, &test, "PING", "");
    add_exchange_at(f, 8199999, &test, "PING", "");
    assert_log(f, "A.1> PING\n  no reply\nA.1> PING\n  no reply\n# after 0.600 s\nA.1> PING\n  no reply\n");
}

/* An argument is quoted if it is empty or contains a space, a double quote or a control character. */
TEST(transcript_quotes_arguments_when_needed, struct fixture *f)
{
    const struct bytes argv[] = {bytes_of("SET"), bytes_of("a b"),  bytes_of("say\"so\""),
                                 bytes_of(""),    bytes_of("it's"), {"\0\n", 2}};

    exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv));
    assert_log(f, "A.1> SET \"a b\" \"say\\\"so\\\"\" \"\" it's \"\\x00\\n\"\n  no reply\n");
}

/* An exchange can be completed twice if an out-of-band message precedes the actual reply. */
TEST(later_reply_replaces_earlier_reply, struct fixture *f)
{
    struct exchange *exchange = add_exchange(f, "GET a", ":1\r\n");

    exchanges_record_reply(&f->all, exchange, bytes_of(":2\r\n"));
    assert_log(f, "A.1> GET a\n  2\n");
}

TEST(distinct_passwords_get_distinct_placeholders, struct fixture *f)
{
    add_exchange(f, "HELLO 3 AUTH default secret", "+OK\r\n");
    add_exchange(f, "auth other", "+OK\r\n");
    add_exchange(f, "AUTH secret", "+OK\r\n");
    add_exchange(f, "GET secret", "+secret\r\n");
    assert_log(f, "A.1> HELLO 3 AUTH password1 password2\n  +OK\nA.1> auth password3\n  +OK\n"
                  "A.1> AUTH password2\n  +OK\nA.1> GET secret\n  +secret\n");
}

TEST(passwords_are_redacted_from_replies, struct fixture *f)
{
    add_exchange(f, "CONFIG GET *", "*4\r\n$10\r\nmasterauth\r\n$6\r\nsecret\r\n$3\r\ndir\r\n$1\r\n/\r\n");
    add_exchange(f, "ACL LIST", "*1\r\n$20\r\nuser default #123456\r\n");
    assert_log(f, "A.1> CONFIG GET *\n  [\"masterauth\", _, \"dir\", \"/\"]\nA.1> ACL LIST\n  not shown\n");
}

/* Replies are truncated after 200 bytes and requests after 1000 bytes. */
TEST(only_oversized_messages_are_truncated, struct fixture *f)
{
    char text[1100], reply[300];

    for (int extra = 0; extra < 2; extra++) {
        const struct exchange *exchange;

        snprintf(reply, sizeof(reply), "+%0*d\r\n", 199 + extra, 0);
        snprintf(text, sizeof(text), "GET %0*d", 996 + extra, 0);
        exchange = add_exchange(f, text, reply);
        assert_int_equal(exchange->reply.size, extra ? 200 + strlen("...") : 200);
        assert_int_equal(exchange->request.size, extra ? 1000 + strlen("... (hash 0123456789abcdef)") : 1000);
    }
}

/* The requests differ only after the 1000-byte truncation limit. */
TEST(truncated_requests_remain_distinguishable, struct fixture *f)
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
    for (int i = 0; i < 3; i++) { /* repeat with a single long argument */
        struct bytes argv[] = {bytes_of("SET"), {text, 1200}};

        text[1199] = i == 1 ? 'y' : 'x';
        words[i] = exchanges_add(&f->all, 0, &test, argv, ARRAY_LEN(argv))->request;
    }
    assert_false(bytes_equal(words[0], words[1]));
    assert_true(bytes_equal(words[0], words[2]));
}

RUN_TESTS
