/* SPDX-License-Identifier: MIT */
#include "mockd/base/resp.h"
#include "tests/support/test.h"

#define BYTES(literal) {literal, sizeof(literal) - 1}

#define INCOMPLETE        ""
#define UNBALANCED_QUOTES "!ERR Protocol error: unbalanced quotes in request"
#define INVALID_COUNT     "!ERR Protocol error: invalid multibulk length"
#define INVALID_LENGTH    "!ERR Protocol error: invalid bulk length"

enum { LARGE_BODY_SIZE = 100000 };

static const struct row {
    struct bytes input;
    const char *requests; /* expected parse: "(arg)" per argument, ";" per request, "!" before an error */
} rows[] = {
    /* Inline commands */
    {BYTES("PING\r\n"), "(PING);"},
    {BYTES("  PING \t one  \r\n"), "(PING)(one);"},
    {BYTES("PING\r\r\n"), "(PING);"},
    {BYTES("\r\n   \r\n\t\r\nPING\r\n"), "(PING);"},
    {BYTES("PING"), INCOMPLETE},
    {BYTES("PING\r"), INCOMPLETE},
    {BYTES("PING\v\fone \v\ftwo\r\n"), "(PING\v\fone)(two);"},
    {BYTES("$4\r\n:1\r\n"), "($4);(:1);"},

    /* Quotes and escapes. Empty arguments are dropped. */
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

    /* A quote must be closed, and then followed by whitespace. */
    {BYTES("PING \"\r\n"), UNBALANCED_QUOTES},
    {BYTES("PING 'one\r\nPING\r\n"), UNBALANCED_QUOTES},
    {BYTES("PING \"one\\\"\r\n"), UNBALANCED_QUOTES},
    {BYTES("PING \"one\\\r\n"), UNBALANCED_QUOTES},
    {BYTES("PING 'one\\'\r\n"), UNBALANCED_QUOTES},
    {BYTES("PING \"a\"b\r\n"), UNBALANCED_QUOTES},
    {BYTES("PING 'a''b'\r\n"), UNBALANCED_QUOTES},

    /* Multibulk requests */
    {BYTES("*1\r\n$4\r\nPING\r\n"), "(PING);"},
    {BYTES("*2\r\n$4\r\nPING\r\n$5\r\na\r\nb\xff\r\n"), "(PING)(a\r\nb\xff);"},
    {BYTES("*2\r\n$0\r\n\r\n$0\r\n\r\n"), "()();"},
    {BYTES("*1\rx$4\rxPINGxy*1\r\n$1\r\na\x00\xff"), "(PING);(a);"}, /* terminators are not verified */
    {BYTES("*-1\r\n*1\r\n$4\r\nPING\r\nPING one\r\nPING two\r\n"), "(PING);(PING)(one);(PING)(two);"},
    {BYTES("PING one\r\n*1\r\n$3\r\ntwo\r\nPING three\r\n"), "(PING)(one);(two);(PING)(three);"},
    {BYTES("*1\r\n$4\r\nPING"), INCOMPLETE},
    {BYTES("*1\r\n$4\r\nPING\r"), INCOMPLETE},
    {BYTES("*1\r\n$4\r"), INCOMPLETE},
    {BYTES("*2\r\n$4\r\nPING\r\n"), INCOMPLETE},
    {BYTES("*1\r\nPING"), "!ERR Protocol error: expected '$', got 'P'"},

    /* The argument count must be an integer of at most 2^20. */
    {BYTES("*1048576\r\n"), INCOMPLETE},
    {BYTES("*1048577\r\n"), INVALID_COUNT},
    {BYTES("*99999999999999999999\r\n"), INVALID_COUNT},
    {BYTES("*9223372036854775808\r\n"), INVALID_COUNT},
    {BYTES("*-9223372036854775809\r\n"), INVALID_COUNT},
    {BYTES("*\r\n"), INVALID_COUNT},
    {BYTES("*-\r\n"), INVALID_COUNT},
    {BYTES("* 1\r\n"), INVALID_COUNT},
    {BYTES("*1 \r\n"), INVALID_COUNT},
    {BYTES("PING\r\n*one\r\nPING\r\n"), "(PING);" INVALID_COUNT},

    /* Each argument must be a bulk string of at most 512 MB. */
    {BYTES("*1\r\nPING\r\n"), "!ERR Protocol error: expected '$', got 'P'"},
    {BYTES("*2\r\n$1\r\na\r\n\xff\r\n"), "!ERR Protocol error: expected '$', got '\xff'"},
    {BYTES("*1\r\n$536870912\r\n"), INCOMPLETE},
    {BYTES("*1\r\n$536870913\r\n"), INVALID_LENGTH},
    {BYTES("*1\r\n$-1\r\n"), INVALID_LENGTH},
    {BYTES("*1\r\n$abc\r\n"), INVALID_LENGTH},
    {BYTES("*1\r\n$\r\n"), INVALID_LENGTH},
};

static void feed_text(struct resp *resp, const char *text)
{
    resp_feed(resp, text, strlen(text));
}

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
    if (result == RESP_ERROR)
        buffer_printf(parsed, "!%s", resp->error);
    return result;
}

/* Feeds `input` to a parser in chunks sized by `chunk_size`. Returns the parsed requests as text. */
static struct buffer parse_in_chunks(struct bytes input, size_t (*chunk_size)(void *ctx), void *ctx)
{
    enum resp_result result = RESP_MORE;
    struct buffer parsed = {0};
    struct resp resp = {0};

    for (size_t offset = 0; offset < input.size && result == RESP_MORE;) {
        size_t size = chunk_size(ctx);

        if (size > input.size - offset)
            size = input.size - offset;
        resp_feed(&resp, input.data + offset, size);
        offset += size;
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

/* Takes ownership of `parsed`. */
static void assert_parsed(struct buffer parsed, const char *expected)
{
    assert_string_equal(buffer_bytes(&parsed).data, expected);
    assert_int_equal(parsed.size, strlen(expected));
    buffer_fini(&parsed);
}

TEST_NO_FIXTURE(parses_requests_like_disque)
{
    FOR_EACH_ROW (i, rows)
        assert_parsed(parse_in_chunks(rows[i].input, whole_input, NULL), rows[i].requests);
}

TEST_NO_FIXTURE(parses_input_byte_by_byte)
{
    FOR_EACH_ROW (i, rows)
        assert_parsed(parse_in_chunks(rows[i].input, single_byte, NULL), rows[i].requests);
}

/* Returns true if the row ends with a complete request, so that any other row can follow it in a pipeline. */
static bool is_complete(const struct row *row)
{
    size_t size = strlen(row->requests);

    return size > 0 && row->requests[size - 1] == ';';
}

TEST_NO_FIXTURE(parses_pipeline_split_at_random_offsets)
{
    enum { TABLE_COPIES = 14, RUNS = 50 };
    struct buffer input = {0};
    struct buffer expected = {0};
    uint64_t seed = 7;

    for (int copy = 0; copy < TABLE_COPIES; copy++) {
        FOR_EACH_ROW (i, rows) {
            if (!is_complete(&rows[i]))
                continue;
            buffer_add_bytes(&input, rows[i].input);
            buffer_add_text(&expected, rows[i].requests);
        }
    }

    for (int run = 0; run < RUNS; run++)
        assert_parsed(parse_in_chunks(buffer_bytes(&input), random_size, &seed), expected.data);

    buffer_fini(&input);
    buffer_fini(&expected);
}

TEST_NO_FIXTURE(accepts_maximum_argument_count)
{
    const struct bytes *argv = NULL;
    struct resp resp = {0};
    size_t argc = 0;

    feed_text(&resp, formatted("*%d\r\n", RESP_ARGS_MAX));
    for (int i = 0; i < RESP_ARGS_MAX; i++)
        feed_text(&resp, "$1\r\na\r\n");

    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(argc, RESP_ARGS_MAX);
    assert_true(bytes_equal(argv[RESP_ARGS_MAX - 1], bytes_of("a")));
    resp_fini(&resp);
}

TEST_NO_FIXTURE(arguments_survive_buffer_reallocation)
{
    const char *body = repeated("x", LARGE_BODY_SIZE);
    const struct bytes *argv;
    struct resp resp = {0};
    size_t argc;

    feed_text(&resp, "PING\r\n*3\r\n$3\r\none\r\n");
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_MORE);

    feed_text(&resp, formatted("$%d\r\n", LARGE_BODY_SIZE));
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_MORE);
    feed_text(&resp, body);
    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_MORE);
    feed_text(&resp, "\r\n$0\r\n\r\n");

    assert_int_equal(resp_next_request(&resp, &argv, &argc), RESP_REQUEST);
    assert_int_equal(argc, 3);
    assert_true(bytes_equal(argv[0], bytes_of("one")));
    assert_true(bytes_equal(argv[1], bytes_of(body)));
    assert_int_equal(argv[2].size, 0);
    resp_fini(&resp);
}

/* The parser consumes an invalid inline request, so it could otherwise go on to the next one. */
TEST_NO_FIXTURE(parser_stops_after_error)
{
    struct resp resp = {0};
    struct buffer parsed = {0};

    feed_text(&resp, "\"\r\n");
    assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);
    feed_text(&resp, "PING\r\n");

    assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);
    buffer_fini(&parsed);
    resp_fini(&resp);
}

TEST_NO_FIXTURE(large_request_buffers_are_freed)
{
    enum { EMPTY_ARGS = 2000 };
    struct resp resp = {0};
    struct buffer parsed = {0};

    feed_text(&resp, formatted("*%d\r\n", 1 + EMPTY_ARGS));
    feed_text(&resp, formatted("$%d\r\n%s\r\n", LARGE_BODY_SIZE, repeated("x", LARGE_BODY_SIZE)));
    feed_text(&resp, repeated("$0\r\n\r\n", EMPTY_ARGS));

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
        struct resp resp = {0};
        struct buffer parsed = {0};

        feed_text(&resp, inputs[i]);
        assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);

        assert_parsed(parse_in_chunks(resp_get_invalid_input(&resp), whole_input, NULL),
                      formatted("!%s", resp.error));
        buffer_fini(&parsed);
        resp_fini(&resp);
    }
}

TEST_NO_FIXTURE(minimal_invalid_input_reproduces_parse_error)
{
    const char *const inputs[] = {"*secret\r\n", "*2\r\n$6\r\nsecret\r\n:1\r\n", "*1\r\n$secret\r\n",
                                  "AUTH \"secret\r\n", formatted("AUTH secret%*s", RESP_LINE_MAX, "")};

    FOR_EACH_ROW (i, inputs) {
        struct resp resp = {0};
        struct buffer parsed = {0};
        struct buffer minimal = {0};

        feed_text(&resp, inputs[i]);
        assert_int_equal(parse_all(&resp, &parsed), RESP_ERROR);
        resp_add_minimal_invalid_input(&resp, &minimal);

        assert_not_contains(minimal.data, "secret");
        assert_parsed(parse_in_chunks(buffer_bytes(&minimal), whole_input, NULL),
                      formatted("!%s", resp.error));
        buffer_fini(&minimal);
        buffer_fini(&parsed);
        resp_fini(&resp);
    }
}

RUN_TESTS
