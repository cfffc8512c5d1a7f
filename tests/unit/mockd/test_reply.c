/* SPDX-License-Identifier: MIT */
#include "mockd/base/reply.h"
#include "tests/support/test.h"

/* Asserts that `out` contains exactly the expected bytes, then frees the buffer. */
static void assert_written(struct buffer *out, const char *expected, size_t size)
{
    assert_int_equal(out->size, size);
    assert_memory_equal(out->data, expected, size);
    buffer_fini(out);
}

#define ASSERT_WRITTEN(out, literal) assert_written(out, literal, sizeof(literal) - 1)

TEST_NO_FIXTURE(encodes_each_reply_type)
{
    struct buffer out = {0};

    reply_status(&out, "OK");
    reply_status_bytes(&out, (struct bytes){"a\0b", 3});
    reply_error(&out, "ERR %d\r\nand\n%s", 7, "more");
    reply_error_bytes(&out, (struct bytes){"ERR a\0b", 7});
    reply_bulk(&out, (struct bytes){"a\0\r\n", 4});
    reply_bulk(&out, bytes_of(""));
    reply_text(&out, "hello, world");
    reply_bulk_integer(&out, -12);
    reply_nil(&out);
    reply_nil_array(&out);
    reply_array(&out, 0);
    reply_array(&out, 123);

    ASSERT_WRITTEN(&out, "+OK\r\n+a\0b\r\n-ERR 7  and more\r\n-ERR a\0b\r\n$4\r\na\0\r\n\r\n$0\r\n\r\n"
                         "$12\r\nhello, world\r\n$3\r\n-12\r\n$-1\r\n*-1\r\n*0\r\n*123\r\n");
}

TEST_NO_FIXTURE(encodes_full_integer_range)
{
    static const int64_t integers[] = {0, 9, 10, -1, -10, 100, INT64_MAX, INT64_MIN};
    struct buffer out = {0};

    for (size_t i = 0; i < ARRAY_LEN(integers); i++)
        reply_integer(&out, integers[i]);

    ASSERT_WRITTEN(&out, ":0\r\n:9\r\n:10\r\n:-1\r\n:-10\r\n:100\r\n:9223372036854775807\r\n"
                         ":-9223372036854775808\r\n");
}

TEST_NO_FIXTURE(array_header_wraps_existing_elements)
{
    struct bytes list[] = {bytes_of("GETJOB"), bytes_of("FROM")};
    struct buffer out = {0};
    size_t offset;

    reply_status(&out, "before");
    offset = out.size;
    reply_integer(&out, 1);
    reply_bulk_array(&out, list, ARRAY_LEN(list));
    reply_nil(&out);
    reply_wrap_in_array(&out, offset);
    offset = out.size;
    reply_wrap_in_array(&out, offset);
    reply_text(&out, "a");
    reply_insert_array_header(&out, offset, 2);

    ASSERT_WRITTEN(&out, "+before\r\n*3\r\n:1\r\n*2\r\n$6\r\nGETJOB\r\n$4\r\nFROM\r\n$-1\r\n"
                         "*2\r\n*0\r\n$1\r\na\r\n");
}

TEST_NO_FIXTURE(encodes_named_fields_and_lines)
{
    struct buffer out = {0};

    reply_add_text_field(&out, "id", "D-7");
    reply_add_bytes_field(&out, "body", (struct bytes){"\0", 1});
    reply_add_integer_field(&out, "ttl", 10);
    reply_lines(&out, bytes_of("one\n\ntwo\n"));
    reply_lines(&out, bytes_of("one\n2"));
    reply_lines(&out, bytes_of(""));

    ASSERT_WRITTEN(&out, "$2\r\nid\r\n$3\r\nD-7\r\n$4\r\nbody\r\n$1\r\n\0\r\n$3\r\nttl\r\n:10\r\n"
                         "*3\r\n$3\r\none\r\n$0\r\n\r\n$3\r\ntwo\r\n*2\r\n$3\r\none\r\n$1\r\n2\r\n*0\r\n");
}

TEST_NO_FIXTURE(parses_only_complete_tokens)
{
    static const struct {
        const char *bytes;
        int result;
        char type;
        int64_t number;
        const char *text, *rest;
    } rows[] = {
        {"+OK\r\n:1\r\n", 1, '+', 0, "OK", ":1\r\n"},
        {"-ERR a\nb\r\n", 1, '-', 0, "ERR a\nb", ""},
        {":-12\r\n", 1, ':', -12, "-12", ""},
        {"$3\r\na\r\n\r\nx", 1, '$', 3, "a\r\n", "x"},
        {"$0\r\n\r\n", 1, '$', 0, "", ""},
        {"$-1\r\nx", 1, '$', -1, "-1", "x"},
        {"*2\r\n:1\r\n", 1, '*', 2, "2", ":1\r\n"},
        {"", 0, 0, 0, NULL, ""},
        {"+OK\r", 0, 0, 0, NULL, "+OK\r"},
        {"$3\r\nabc", 0, 0, 0, NULL, "$3\r\nabc"},
        {"$3\r\nabc\r", 0, 0, 0, NULL, "$3\r\nabc\r"},
        {"x", -1, 0, 0, NULL, "x"},
        {":\r\n", -1, 0, 0, NULL, ":\r\n"},
        {"$x\r\n", -1, 0, 0, NULL, "$x\r\n"},
        {"*1x\r\n", -1, 0, 0, NULL, "*1x\r\n"},
    };

    FOR_EACH_ROW (i, rows) {
        struct bytes bytes = bytes_of(rows[i].bytes);
        struct token token = {0};

        assert_int_equal(token_parse(&bytes, &token), rows[i].result);
        assert_true(bytes_equal_text(bytes, rows[i].rest));
        if (rows[i].result != 1)
            continue;
        assert_int_equal(token.type, rows[i].type);
        assert_true(token.number == rows[i].number);
        assert_true(bytes_equal_text(token.text, rows[i].text));
    }
}

TEST_NO_FIXTURE(reply_size_requires_complete_reply)
{
    static const char reply[] = "*4\r\n*2\r\n:1\r\n*0\r\n$2\r\nab\r\n*-1\r\n+x\r\n";
    static const struct {
        const char *bytes;
        int size;
    } others[] = {{"*2\r\n:1\r\n", 0}, {"*2\r\n:1\r\nx", -1}, {"*9000000000000000000\r\n:1\r\n", 0}};
    size_t size = sizeof(reply) - 1;

    for (size_t i = 0; i < size; i++)
        assert_int_equal(reply_size((struct bytes){reply, i}), 0);
    assert_int_equal(reply_size(bytes_of(reply)), size);
    assert_int_equal(reply_size((struct bytes){"+a\r\n+b\r\n", 8}), 4);
    FOR_EACH_ROW (i, others)
        assert_int_equal(reply_size(bytes_of(others[i].bytes)), others[i].size);
}

RUN_TESTS
