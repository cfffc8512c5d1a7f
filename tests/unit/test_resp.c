/* SPDX-License-Identifier: MIT */
#include "mockd/base/resp.h"
#include "tests/support/test.h"

#define BYTES(literal)                                                                                       \
    {                                                                                                        \
        literal, sizeof(literal) - 1                                                                         \
    }

static const struct row {
    struct bytes input;
    const char
        *requests; /* an argument is in parentheses, a request ends with ; and an error starts with ! */
} rows[] = {
    /* lines */
    {BYTES("PING\r\n"), "(PING);"},
    {BYTES("  PING \t one  \r\n"), "(PING)(one);"},
    {BYTES("PING\r\r\n"), "(PING);"},
    {BYTES("\r\n   \r\n\t\r\nPING\r\n"), "(PING);"},
    {BYTES("PING"), ""},
    {BYTES("PING\r"), ""},
    {BYTES("PING\v\fone \v\ftwo\r\n"), "(PING\v\fone)(two);"},
    {BYTES("a\"b c\" d\r\n"), "(ab c)(d);"},
    {BYTES("a'b c'\td\r\n"), "(ab c)(d);"},
    {BYTES("\"one\" 'two'\r\n"), "(one)(two);"},
    {BYTES("\"\\n\\r\\t\\b\\a\\\\\\\"\\q\"\r\n"), "(\n\r\t\b\a\\\"q);"},
    {BYTES("\"\\x41\\x7a\\xFf\\xfF\"\r\n"), "(Az\xff\xff);"},
    {BYTES("\"\\x4\" \"\\xg1\" \"\\x1g\" \"\\x\"\r\n"), "(x4)(xg1)(x1g)(x);"},
    {BYTES("'\\x41\\n\\\\ ' 'it\\'s'\r\n"), "(\\x41\\n\\\\ )(it's);"},
    {BYTES("a\\n b\\\"c\"\r\n"), "(a\\n)(b\\c);"},
    {BYTES("PING \"\" '' one\r\n"), "(PING)(one);"},
    {BYTES("\"\"\r\n''\r\nPING\r\n"), "(PING);"},
    {BYTES("$4\r\n:1\r\n"), "($4);(:1);"},
    {BYTES("PING \"\r\n"), "!ERR Protocol error: unbalanced quotes in request"},
    {BYTES("PING 'one\r\nPING\r\n"), "!ERR Protocol error: unbalanced quotes in request"},
    {BYTES("PING \"one\\\"\r\n"), "!ERR Protocol error: unbalanced quotes in request"},
    {BYTES("PING \"one\\\r\n"), "!ERR Protocol error: unbalanced quotes in request"},
    {BYTES("PING 'one\\'\r\n"), "!ERR Protocol error: unbalanced quotes in request"},
    {BYTES("PING \"a\"b\r\n"), "!ERR Protocol error: unbalanced quotes in request"},
    {BYTES("PING 'a''b'\r\n"), "!ERR Protocol error: unbalanced quotes in request"},

    /* arrays */
    {BYTES("*1\r\n$4\r\nPING\r\n"), "(PING);"},
    {BYTES("*2\r\n$4\r\nPING\r\n$5\r\na\r\nb\xff\r\n"), "(PING)(a\r\nb\xff);"},
    {BYTES("*2\r\n$0\r\n\r\n$0\r\n\r\n"), "()();"},
    {BYTES("*1\rx$4\rxPINGxy*1\r\n$1\r\na\x00\xff"), "(PING);(a);"},
    {BYTES("*-1\r\n*1\r\n$4\r\nPING\r\nPING one\r\nPING two\r\n"), "(PING);(PING)(one);(PING)(two);"},
    {BYTES("PING one\r\n*1\r\n$3\r\ntwo\r\nPING three\r\n"), "(PING)(one);(two);(PING)(three);"},
    {BYTES("*1\r\n$4\r\nPING"), ""},
    {BYTES("*1\r\n$4\r\nPING\r"), ""},
    {BYTES("*1\r\n$4\r"), ""},
    {BYTES("*2\r\n$4\r\nPING\r\n"), ""},
    {BYTES("*1\r\nPING"), "!ERR Protocol error: expected '$', got 'P'"},
    {BYTES("*1048576\r\n"), ""},
    {BYTES("*1\r\n$536870912\r\n"), ""},
    {BYTES("*1048577\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("*99999999999999999999\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("*9223372036854775808\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("*-9223372036854775809\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("*\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("*-\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("* 1\r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("*1 \r\n"), "!ERR Protocol error: invalid multibulk length"},
    {BYTES("PING\r\n*one\r\nPING\r\n"), "(PING);!ERR Protocol error: invalid multibulk length"},
    {BYTES("*1\r\nPING\r\n"), "!ERR Protocol error: expected '$', got 'P'"},
    {BYTES("*2\r\n$1\r\na\r\n\xff\r\n"), "!ERR Protocol error: expected '$', got '\xff'"},
    {BYTES("*1\r\n$536870913\r\n"), "!ERR Protocol error: invalid bulk length"},
    {BYTES("*1\r\n$-1\r\n"), "!ERR Protocol error: invalid bulk length"},
    {BYTES("*1\r\n$abc\r\n"), "!ERR Protocol error: invalid bulk length"},
    {BYTES("*1\r\n$\r\n"), "!ERR Protocol error: invalid bulk length"},
};

static void note(struct buffer *notes, const struct bytes *argv, size_t argc)
{
    for (size_t i = 0; i < argc; i++) {
        buffer_add_text(notes, "(");
        buffer_add(notes, argv[i].data, argv[i].size);
        buffer_add_text(notes, ")");
    }
    buffer_add_text(notes, ";");
}

/* Writes down all requests that can be parsed now, and the error after them. */
static enum resp_result read_all(struct resp *resp, struct buffer *notes)
{
    const struct bytes *argv;
    enum resp_result result;
    size_t argc;

    while ((result = resp_next(resp, &argv, &argc)) == RESP_REQUEST)
        note(notes, argv, argc);
    if (result == RESP_ERROR) {
        buffer_add_text(notes, "!");
        buffer_add_text(notes, resp->error);
    }
    return result;
}

/* Feeds the text in pieces, whose sizes a function returns, and writes down the requests. */
static struct buffer read_in_pieces(struct bytes input, size_t (*piece)(void *ctx), void *ctx)
{
    enum resp_result result = RESP_MORE;
    struct buffer notes = {0};
    struct resp resp = {0};

    for (size_t at = 0, size; at < input.size && result == RESP_MORE; at += size) {
        size = piece(ctx);
        size = size < input.size - at ? size : input.size - at;
        resp_feed(&resp, input.data + at, size);
        result = read_all(&resp, &notes);
    }
    resp_fini(&resp);
    return notes;
}

static size_t all(void *ctx)
{
    return SIZE_MAX;
}

static size_t one(void *ctx)
{
    return 1;
}

/* Returns 1 to 8, by Knuth's random number generator. */
static size_t a_few(void *ctx)
{
    uint64_t *seed = ctx;

    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return 1 + (size_t)(*seed >> 61);
}

static void assert_notes(struct buffer notes, struct bytes expected)
{
    struct bytes got = {notes.data, notes.size};
    bool is_right = bytes_equal(got, expected);

    if (!is_right)
        print_error("got      %.*s\nexpected %.*s\n", (int)got.size, got.data, (int)expected.size,
                    expected.data);
    buffer_fini(&notes);
    assert_true(is_right);
}

TEST_NO_FIXTURE(requests_are_read_as_disque_does)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_notes(read_in_pieces(rows[i].input, all, NULL), bytes_of(rows[i].requests));
}

TEST_NO_FIXTURE(bytes_may_arrive_one_by_one)
{
    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        assert_notes(read_in_pieces(rows[i].input, one, NULL), bytes_of(rows[i].requests));
}

/* A row that ends with a request can be followed by any other row. */
static bool is_complete(const struct row *row)
{
    size_t size = strlen(row->requests);

    return size > 0 && row->requests[size - 1] == ';' &&
           memchr(row->input.data, '\0', row->input.size) == NULL;
}

TEST_NO_FIXTURE(a_pipeline_may_be_cut_anywhere)
{
    struct buffer input = {0}, expected = {0};
    uint64_t seed = 7;

    for (int count = 0; count < 300;) {
        const struct row *row = &rows[a_few(&seed) * a_few(&seed) % ARRAY_LEN(rows)];

        if (!is_complete(row))
            continue;
        buffer_add(&input, row->input.data, row->input.size);
        buffer_add_text(&expected, row->requests);
        count++;
    }

    for (int i = 0; i < 50; i++)
        assert_notes(read_in_pieces(buffer_bytes(&input), a_few, &seed), buffer_bytes(&expected));

    buffer_fini(&input);
    buffer_fini(&expected);
}

TEST_NO_FIXTURE(a_request_may_have_1048576_arguments)
{
    const struct bytes *argv = NULL;
    struct resp resp = {0};
    size_t argc = 0;

    resp_feed(&resp, "*1048576\r\n", 10);
    for (int i = 0; i < RESP_ARGS_MAX; i++)
        resp_feed(&resp, "$1\r\na\r\n", 7);

    assert_int_equal(resp_next(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(argc, RESP_ARGS_MAX);
    assert_true(bytes_equal(argv[RESP_ARGS_MAX - 1], bytes_of("a")));
    resp_fini(&resp);
}

TEST_NO_FIXTURE(arguments_stay_valid_when_the_buffer_moves)
{
    char body[100000];
    const struct bytes *argv;
    struct resp resp = {0};
    size_t argc;

    memset(body, 'x', sizeof(body));
    resp_feed(&resp, "PING\r\n*3\r\n$3\r\none\r\n", 19);
    assert_int_equal(resp_next(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(resp_next(&resp, &argv, &argc), RESP_MORE);
    resp_feed(&resp, "$100000\r\n", 9);
    assert_int_equal(resp_next(&resp, &argv, &argc), RESP_MORE);
    resp_feed(&resp, body, sizeof(body));
    assert_int_equal(resp_next(&resp, &argv, &argc), RESP_MORE);
    resp_feed(&resp, "\r\n$0\r\n\r\n", 8);

    assert_int_equal(resp_next(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(argc, 3);
    assert_true(bytes_equal(argv[0], bytes_of("one")));
    assert_true(bytes_equal(argv[1], (struct bytes){body, sizeof(body)}));
    assert_int_equal(argv[2].size, 0);
    resp_fini(&resp);
}

TEST_NO_FIXTURE(after_an_error_no_request_is_parsed)
{
    struct resp resp = {0};
    struct buffer notes = {0};

    resp_feed(&resp, "*x\r\n", 4);
    assert_int_equal(read_all(&resp, &notes), RESP_ERROR);
    resp_feed(&resp, "PING\r\n", 6);

    assert_int_equal(read_all(&resp, &notes), RESP_ERROR);
    buffer_fini(&notes);
    resp_fini(&resp);
}

TEST_NO_FIXTURE(the_memory_of_a_huge_request_is_freed)
{
    char body[100000];
    struct resp resp = {0};
    struct buffer notes = {0};

    memset(body, 'x', sizeof(body));
    resp_feed(&resp, "*2001\r\n$100000\r\n", 16);
    resp_feed(&resp, body, sizeof(body));
    resp_feed(&resp, "\r\n", 2);
    for (int i = 0; i < 2000; i++)
        resp_feed(&resp, "$0\r\n\r\n", 6);

    assert_int_equal(read_all(&resp, &notes), RESP_MORE);
    assert_int_equal(resp.in.capacity, 0);
    assert_int_equal(resp.capacity, 0);
    buffer_fini(&notes);
    resp_fini(&resp);
}

/* The error in quotes is another one, as its words are unquoted in place. */
TEST_NO_FIXTURE(bad_input_causes_its_error_again)
{
    static const char *const inputs[] = {"PING\r\n*x\r\nmore", "*1\r\nPING\r\n", "*2\r\n$1\r\na\r\n$-1\r\n",
                                         "PING\r\nPING \"a\\x41\"b\r\n"};

    for (size_t i = 0; i < ARRAY_LEN(inputs); i++) {
        struct resp resp = {0}, again = {0};
        struct buffer notes = {0}, notes_again = {0};
        struct bytes bad;

        resp_feed(&resp, inputs[i], strlen(inputs[i]));
        assert_int_equal(read_all(&resp, &notes), RESP_ERROR);
        bad = resp_bad_input(&resp);
        resp_feed(&again, bad.data, bad.size);
        assert_int_equal(read_all(&again, &notes_again), RESP_ERROR);
        assert_string_equal(again.error, resp.error);
        assert_int_equal(notes_again.size, 1 + strlen(resp.error)); /* no request before it */
        buffer_fini(&notes);
        buffer_fini(&notes_again);
        resp_fini(&resp);
        resp_fini(&again);
    }
}

RUN_TESTS
