/* SPDX-License-Identifier: MIT */
#include "mockd/base/reply.h"
#include "tests/support/byte_strings.h"

enum { INVALID = -1, INCOMPLETE = 0, PARSED = 1 };

static struct buffer expected_output; /* everything that the current test should have written so far */

/* Asserts that exactly `expected` was added to `out` since the last call, and that the rest is unchanged. */
static void assert_appended(const struct buffer *out, struct bytes expected)
{
    buffer_add_bytes(&expected_output, expected);
    assert_int_equal(out->size, expected_output.size);
    assert_memory_equal(out->data, expected_output.data, expected_output.size);
}

static void set_up(void **state)
{
    new_fixture(state, sizeof(struct buffer));
}

static void tear_down(void **state)
{
    buffer_fini(*state);
    buffer_fini(&expected_output);
}

TEST(encodes_statuses_and_errors_as_single_lines, struct buffer *out)
{
    reply_status(out, "OK");
    assert_appended(out, LITERAL_BYTES("+OK\r\n"));
    reply_status_bytes(out, LITERAL_BYTES("a\0b"));
    assert_appended(out, LITERAL_BYTES("+a\0b\r\n"));
    reply_error(out, "ERR %d\r\nand\n%s", 7, "more");
    assert_appended(out, LITERAL_BYTES("-ERR 7  and more\r\n"));
    reply_error_bytes(out, LITERAL_BYTES("ERR a\0b"));
    assert_appended(out, LITERAL_BYTES("-ERR a\0b\r\n"));
}

TEST(encodes_bulk_strings, struct buffer *out)
{
    reply_bulk(out, LITERAL_BYTES("a\0\r\n"));
    assert_appended(out, LITERAL_BYTES("$4\r\na\0\r\n\r\n"));
    reply_bulk(out, bytes_of(""));
    assert_appended(out, LITERAL_BYTES("$0\r\n\r\n"));
    reply_text(out, "hello, world");
    assert_appended(out, LITERAL_BYTES("$12\r\nhello, world\r\n"));
    reply_bulk_integer(out, -12);
    assert_appended(out, LITERAL_BYTES("$3\r\n-12\r\n"));
}

TEST(encodes_nils_and_array_headers, struct buffer *out)
{
    reply_nil(out);
    assert_appended(out, LITERAL_BYTES("$-1\r\n"));
    reply_nil_array(out);
    assert_appended(out, LITERAL_BYTES("*-1\r\n"));
    reply_array(out, 0);
    assert_appended(out, LITERAL_BYTES("*0\r\n"));
    reply_array(out, 123);
    assert_appended(out, LITERAL_BYTES("*123\r\n"));
}

TEST(encodes_field_as_name_and_value, struct buffer *out)
{
    reply_add_text_field(out, "id", "D-7");
    assert_appended(out, LITERAL_BYTES("$2\r\nid\r\n$3\r\nD-7\r\n"));
    reply_add_bytes_field(out, "body", LITERAL_BYTES("\0"));
    assert_appended(out, LITERAL_BYTES("$4\r\nbody\r\n$1\r\n\0\r\n"));
    reply_add_integer_field(out, "ttl", 10);
    assert_appended(out, LITERAL_BYTES("$3\r\nttl\r\n:10\r\n"));
}

TEST(encodes_lines_as_array, struct buffer *out)
{
    reply_lines(out, bytes_of("one\n\ntwo\n"));
    assert_appended(out, LITERAL_BYTES("*3\r\n$3\r\none\r\n$0\r\n\r\n$3\r\ntwo\r\n"));
    reply_lines(out, bytes_of("one\n2"));
    assert_appended(out, LITERAL_BYTES("*2\r\n$3\r\none\r\n$1\r\n2\r\n"));
    reply_lines(out, bytes_of(""));
    assert_appended(out, LITERAL_BYTES("*0\r\n"));
}

TEST_NO_FIXTURE(encodes_full_integer_range)
{
    static const int64_t integers[] = {0, 9, 10, -1, -10, 100, INT64_MAX, INT64_MIN};

    FOR_EACH_ROW (i, integers) {
        struct buffer out = {0};

        reply_integer(&out, integers[i]);
        assert_bytes_equal_text(buffer_bytes(&out), formatted(":%lld\r\n", (long long)integers[i]));
        buffer_fini(&out);
    }
}

TEST(wrap_counts_nested_array_as_one_element, struct buffer *out)
{
    struct bytes words[] = {bytes_of("GETJOB"), bytes_of("FROM")};

    reply_status(out, "before");
    size_t array_offset = out->size;

    reply_integer(out, 1);
    reply_bulk_array(out, words, ARRAY_LEN(words));
    reply_nil(out);
    reply_wrap_in_array(out, array_offset);

    assert_appended(out, bytes_of("+before\r\n"
                                  "*3\r\n"
                                  ":1\r\n"
                                  "*2\r\n$6\r\nGETJOB\r\n$4\r\nFROM\r\n"
                                  "$-1\r\n"));
}

TEST(array_header_is_inserted_before_existing_elements, struct buffer *out)
{
    reply_status(out, "before");
    size_t array_offset = out->size;

    reply_wrap_in_array(out, array_offset); /* there is nothing to wrap, so this adds an empty array */
    reply_text(out, "a");
    reply_insert_array_header(out, array_offset, 2);

    assert_appended(out, bytes_of("+before\r\n"
                                  "*2\r\n"
                                  "*0\r\n"
                                  "$1\r\na\r\n"));
}

TEST_NO_FIXTURE(parser_consumes_one_token)
{
    static const struct {
        const char *input;
        char type;
        int64_t number;
        const char *text;
        const char *rest;
    } rows[] = {
        {.input = "+OK\r\n:1\r\n", .type = '+', .text = "OK", .rest = ":1\r\n"},
        {.input = "-ERR a\nb\r\n", .type = '-', .text = "ERR a\nb", .rest = ""},
        {.input = ":-12\r\n", .type = ':', .number = -12, .text = "-12", .rest = ""},
        {.input = "$3\r\na\r\n\r\nx", .type = '$', .number = 3, .text = "a\r\n", .rest = "x"},
        {.input = "$0\r\n\r\n", .type = '$', .number = 0, .text = "", .rest = ""},
        {.input = "$-1\r\nx", .type = '$', .number = -1, .text = "-1", .rest = "x"},
        {.input = "*2\r\n:1\r\n", .type = '*', .number = 2, .text = "2", .rest = ":1\r\n"},
    };

    FOR_EACH_ROW (i, rows) {
        struct bytes rest = bytes_of(rows[i].input);
        struct token token = {0};

        assert_int_equal(token_parse(&rest, &token), PARSED);
        assert_int_equal(token.type, rows[i].type);
        assert_int_equal(token.number, rows[i].number);
        assert_bytes_equal_text(token.text, rows[i].text);
        assert_bytes_equal_text(rest, rows[i].rest);
    }
}

TEST_NO_FIXTURE(incomplete_or_invalid_token_is_not_consumed)
{
    static const struct {
        const char *input;
        int result;
    } rows[] = {
        {"", INCOMPLETE}, {"+OK\r", INCOMPLETE}, {"$3\r\nabc", INCOMPLETE}, {"$3\r\nabc\r", INCOMPLETE},
        {"x", INVALID},   {":\r\n", INVALID},    {"$x\r\n", INVALID},       {"*1x\r\n", INVALID},
    };

    FOR_EACH_ROW (i, rows) {
        struct bytes rest = bytes_of(rows[i].input);
        struct token token;

        assert_int_equal(token_parse(&rest, &token), rows[i].result);
        assert_bytes_equal_text(rest, rows[i].input);
    }
}

TEST_NO_FIXTURE(reply_size_measures_first_complete_reply)
{
    const char *reply = "*4\r\n*2\r\n:1\r\n*0\r\n$2\r\nab\r\n*-1\r\n+x\r\n"; /* [[1, []], "ab", nil, +x] */

    for (size_t size = 0; size < strlen(reply); size++)
        assert_int_equal(reply_size((struct bytes){reply, size}), INCOMPLETE);
    assert_int_equal(reply_size(bytes_of(reply)), strlen(reply));
    assert_int_equal(reply_size(bytes_of("+a\r\n+b\r\n")), strlen("+a\r\n"));
}

TEST_NO_FIXTURE(reply_size_distinguishes_missing_from_invalid_elements)
{
    assert_int_equal(reply_size(bytes_of("*2\r\n:1\r\n")), INCOMPLETE);
    assert_int_equal(reply_size(bytes_of("*9000000000000000000\r\n:1\r\n")), INCOMPLETE);
    assert_int_equal(reply_size(bytes_of("*2\r\n:1\r\nx")), INVALID);
}

RUN_TESTS
