/* SPDX-License-Identifier: MIT */
#include "mockd/base/resp.h"
#include "tests/support/test.h"

#define BYTES(literal)                                                                                       \
    {                                                                                                        \
        literal, sizeof(literal) - 1                                                                         \
    }

static const struct row {
    struct bytes input;
    const char *requests; /* expected parse: "(arg)" per argument, ";" per request, "!" before an error */
} rows[] = {
    /* Inline commands */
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

    /* Multibulk requests */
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

static void format_request(struct buffer *parsed, const struct bytes *argv, size_t argc)
{
    for (size_t i = 0; i < argc; i++) {
        buffer_add_text(parsed, "(");
        buffer_add(parsed, argv[i].data, argv[i].size);
        buffer_add_text(parsed, ")");
    }
    buffer_add_text(parsed, ";");
}

/* Parses all complete requests and appends them to `parsed`, followed by the protocol error, if any. */
static enum resp_result parse_all(struct resp *resp, struct buffer *parsed)
{
    const struct bytes *argv;
    enum resp_result result;
    size_t argc;

    while ((result = resp_next_request(resp, &argv, &argc)) == RESP_REQUEST)
        format_request(parsed, argv, argc);
    if (result == RESP_ERROR) {
        buffer_add_text(parsed, "!");
        buffer_add_text(parsed, resp->error);
    }
    return result;
}

/* Feeds `input` to a parser in chunks sized by `chunk_size`. Returns the parsed requests as text. */
static struct buffer parse_in_chunks(struct bytes input, size_t (*chunk_size)(void *ctx), void *ctx)
{
    enum resp_result result = RESP_MORE;
    struct buffer parsed = {0};
    struct resp resp = {0};

    for (size_t offset = 0, size; offset < input.size && result == RESP_MORE; offset += size) {
        size = chunk_size(ctx);
        size = size < input.size - offset ? size : input.size - offset;
        resp_feed(&resp, input.data + offset, size);
        result = parse_all(&resp, &parsed);
    }
    resp_fini(&resp);
    return parsed;
}

static size_t whole_input(void *ctx)
{
    return SIZE_MAX;
}

static size_t single_byte(void *ctx)
{
    return 1;
}

/* Returns a pseudorandom number from 1 to 8, using Knuth's linear congruential generator. */
static size_t random_size(void *ctx)
{
    uint64_t *seed = ctx;

    *seed = *seed * 6364136223846793005u + 1442695040888963407u;
    return 1 + (size_t)(*seed >> 61);
}

static void assert_parsed(struct buffer parsed, struct bytes expected)
{
    struct bytes actual = {parsed.data, parsed.size};
    bool matches = bytes_equal(actual, expected);

    if (!matches)
        print_error("got      %.*s\nexpected %.*s\n", (int)actual.size, actual.data, (int)expected.size,
                    expected.data);
    buffer_fini(&parsed);
    assert_true(matches);
}

TEST_NO_FIXTURE(parses_requests_like_disque)
{
    FOR_EACH_ROW (i, rows)
        assert_parsed(parse_in_chunks(rows[i].input, whole_input, NULL), bytes_of(rows[i].requests));
}

TEST_NO_FIXTURE(parses_input_byte_by_byte)
{
    FOR_EACH_ROW (i, rows)
        assert_parsed(parse_in_chunks(rows[i].input, single_byte, NULL), bytes_of(rows[i].requests));
}

/* Returns true if the row ends with a complete request, so that any other row can follow it in a pipeline. */
static bool is_complete(const struct row *row)
{
    size_t size = strlen(row->requests);

    return size > 0 && row->requests[size - 1] == ';' &&
           memchr(row->input.data, '\0', row->input.size) == NULL;
}

TEST_NO_FIXTURE(parses_pipeline_split_at_random_offsets)
{
    struct buffer input = {0}, expected = {0};
    uint64_t seed = 7;

    for (int count = 0; count < 300;) {
        const struct row *row = &rows[random_size(&seed) * random_size(&seed) % ARRAY_LEN(rows)];

        if (!is_complete(row))
            continue;
        buffer_add(&input, row->input.data, row->input.size);
        buffer_add_text(&expected, row->requests);
        count++;
    }

    for (int i = 0; i < 50; i++)
        assert_parsed(parse_in_chunks(buffer_bytes(&input), random_size, &seed), buffer_bytes(&expected));

    buffer_fini(&input);
    buffer_fini(&expected);
}

TEST_NO_FIXTURE(accepts_maximum_argument_count)
{
    const struct bytes *argv = NULL;
    struct resp resp = {0};
    size_t argc = 0;

    resp_feed(&resp, "*1048576\r\n", 10);
    for (int i = 0; i < RESP_ARGS_MAX; i++)
        resp_feed(&resp, "$1\r\na\r\n", 7);

    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(argc, RESP_ARGS_MAX);
    assert_true(bytes_equal(argv[RESP_ARGS_MAX - 1], bytes_of("a")));
    resp_fini(&resp);
}

TEST_NO_FIXTURE(arguments_survive_buffer_reallocation)
{
    char body[100000];
    const struct bytes *argv;
    struct resp resp = {0};
    size_t argc;

    memset(body, 'x', sizeof(body));
    resp_feed(&resp, "PING\r\n*3\r\n$3\r\none\r\n", 19);
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_MORE);
    resp_feed(&resp, "$100000\r\n", 9);
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_MORE);
    resp_feed(&resp, body, sizeof(body));
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_MORE);
    resp_feed(&resp, "\r\n$0\r\n\r\n", 8);

    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(argc, 3);
    assert_true(bytes_equal(argv[0], bytes_of("one")));
    assert_true(bytes_equal(argv[1], (struct bytes){body, sizeof(body)}));
    assert_int_equal(argv[2].size, 0);
    resp_fini(&resp);
}

/* The parser consumes an invalid inline request, so it could otherwise go on to the next one. */
TEST_NO_FIXTURE(parser_stops_after_error)
{
    struct resp resp = {0};
    struct buffer parsed = {0};

    resp_feed(&resp, "\"\r\n", 3);
    assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);
    resp_feed(&resp, "PING\r\n", 6);

    assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);
    buffer_fini(&parsed);
    resp_fini(&resp);
}

TEST_NO_FIXTURE(large_request_buffers_are_freed)
{
    char body[100000];
    struct resp resp = {0};
    struct buffer parsed = {0};

    memset(body, 'x', sizeof(body));
    resp_feed(&resp, "*2001\r\n$100000\r\n", 16);
    resp_feed(&resp, body, sizeof(body));
    resp_feed(&resp, "\r\n", 2);
    for (int i = 0; i < 2000; i++)
        resp_feed(&resp, "$0\r\n\r\n", 6);

    assert_int_equal(parse_all(&resp, &parsed), RESP_MORE);
    assert_int_equal(resp.in.capacity, 0);
    assert_int_equal(resp.capacity, 0);
    buffer_fini(&parsed);
    resp_fini(&resp);
}

/* For a quoting error, resp_get_invalid_input returns substitute input, because unquoting overwrites the
 * original. */
TEST_NO_FIXTURE(saved_invalid_input_reproduces_parse_error)
{
    static const char *const inputs[] = {"PING\r\n*x\r\nmore", "*1\r\nPING\r\n", "*2\r\n$1\r\na\r\n$-1\r\n",
                                         "PING\r\nPING \"a\\x41\"b\r\n"};

    FOR_EACH_ROW (i, inputs) {
        struct resp resp = {0}, replay = {0};
        struct buffer parsed = {0}, reparsed = {0};
        struct bytes bad;

        resp_feed(&resp, inputs[i], strlen(inputs[i]));
        assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);
        bad = resp_get_invalid_input(&resp);
        resp_feed(&replay, bad.data, bad.size);
        assert_int_equal(parse_all(&replay, &reparsed), RESP_ERROR);
        assert_string_equal(replay.error, resp.error);
        assert_int_equal(reparsed.size, 1 + strlen(resp.error)); /* only the error, with no requests */
        buffer_fini(&parsed);
        buffer_fini(&reparsed);
        resp_fini(&resp);
        resp_fini(&replay);
    }
}

RUN_TESTS
