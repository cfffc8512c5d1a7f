/* SPDX-License-Identifier: MIT */
#include "mockd/base/value.h"
#include "tests/support/test.h"

#include <stdlib.h>

static int setup(void **state)
{
    *state = xcalloc(1, sizeof(struct arena));
    return 0;
}

static int teardown(void **state)
{
    arena_fini(*state);
    free(*state);
    return 0;
}

/* Parses an exact-size heap copy of the input so that ASan detects out-of-bounds reads. */
static ssize_t parse_value(struct arena *arena, const char *bytes, size_t size, struct value *value)
{
    char *copy = malloc(size > 0 ? size : 1);
    ssize_t consumed;

    memcpy(copy, bytes, size);
    consumed = value_parse((struct bytes){copy, size}, arena, value);
    free(copy);
    return consumed;
}

static void assert_printed(const struct value *value, const char *expected)
{
    struct buffer text = {0};

    value_print(value, &text);
    assert_string_equal(text.data, expected);
    buffer_fini(&text);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(parse_waits_for_complete_reply)
{
    static const char reply[] =
        "*6\r\n+OK\r\n-ERR no\r\n:-12\r\n$5\r\na\r\nbc\r\n*2\r\n$-1\r\n*-1\r\n$0\r\n\r\n";
    ssize_t size = sizeof(reply) - 1;
    struct value value;

    for (ssize_t i = 0; i < size; i++)
        assert_int_equal(parse_value(*state, reply, (size_t)i, &value), 0);
    assert_int_equal(parse_value(*state, reply, (size_t)size, &value), size);
    assert_printed(&value, "[+OK, -ERR no, -12, \"a\\r\\nbc\", [nil, nil[]], \"\"]");
}

TEST(parse_stops_after_first_reply)
{
    struct value value;

    assert_int_equal(parse_value(*state, "+OK\r\n:1\r\n", 9, &value), 5);
    assert_printed(&value, "+OK");
}

TEST(parse_rejects_malformed_input)
{
    static const struct bytes garbage[] = {{"x", 1},
                                           {"\0", 1},
                                           {":x\r\n", 4},
                                           {"$\r\n", 3},
                                           {"*2\r\n+OK\r\nx", 10},
                                           {"*99999999999999999999999999\r\n", 29}};
    struct value value;

    FOR_EACH_ROW (i, garbage)
        assert_int_equal(parse_value(*state, garbage[i].data, garbage[i].size, &value), -1);
}

TEST(large_declared_size_does_not_allocate)
{
    struct value value;

    assert_int_equal(parse_value(*state, "*1000000000000\r\n", 16, &value), 0);
    assert_int_equal(parse_value(*state, "$9000000000000000000\r\nabc", 25, &value), 0);
}

/* Parses an integer nested inside `depth` single-element arrays. */
static ssize_t parse_nested(struct arena *arena, int depth)
{
    struct buffer nested = {0};
    struct value value;
    ssize_t consumed;

    for (int i = 0; i < depth; i++)
        buffer_add_text(&nested, "*1\r\n");
    buffer_add_text(&nested, ":7\r\n");
    consumed = value_parse(buffer_bytes(&nested), arena, &value);
    buffer_fini(&nested);
    return consumed;
}

TEST(nesting_is_limited_to_32_levels)
{
    assert_int_equal(parse_nested(*state, 32), 33 * 4);
    assert_int_equal(parse_nested(*state, 33), -1);
}

TEST(print_uses_scenario_syntax)
{
    struct value error = value_make_string(*state, VALUE_ERROR, bytes_of("ERR no\nway"));
    struct value status = value_make_string(*state, VALUE_STATUS, bytes_of("Zürich\x7f"));
    struct value failure = value_make_string(*state, VALUE_FAILURE, bytes_of("timeout"));
    struct value array = value_make_array(*state, 2);

    array.items[1] = value_make_integer(INT64_MIN);

    assert_printed(&error, "-ERR no\\x0away");
    assert_printed(&status, "+Zürich\\x7f");
    assert_printed(&failure, "!timeout");
    assert_printed(&array, "[nil, -9223372036854775808]");
}

/* A status reply that scenario syntax cannot express is printed as a wildcard. For an error reply, only the
 * error code is printed. */
TEST(unrepresentable_status_prints_as_wildcard)
{
    static const char *const replies[][2] = {{"+a,b\r\n", "+a,b"},
                                             {"*2\r\n+a,b\r\n+ab\r\n", "[_, +ab]"},
                                             {"*1\r\n-ERR a]b\r\n", "[-ERR]"},
                                             {"+Zürich\r\n", "+Zürich"},
                                             {"+\r\n", "_"},
                                             {"+a \r\n", "_"},
                                             {"+a\tb\r\n", "_"},
                                             {"+$a\r\n", "_"},
                                             {"+a$b\r\n", "+a$b"},
                                             {"-ERR a\tb\r\n", "-ERR"},
                                             {"-ERR a \r\n", "-ERR"},
                                             {"-ERR a, [b]\r\n", "-ERR a, [b]"},
                                             {"*2\r\n*1\r\n+a}\r\n$2\r\na,\r\n", "[[_], \"a,\"]"}};

    FOR_EACH_ROW (i, replies) {
        struct buffer text = {0};

        reply_print(bytes_of(replies[i][0]), NULL, &text);
        assert_string_equal(text.data, replies[i][1]);
        buffer_fini(&text);
    }
}

TEST(masked_fields_print_as_wildcards)
{
    static const char *const wildcard_keys[] = {"id", "age", NULL};
    static const char *const replies[][2] = {
        {"*6\r\n$2\r\nid\r\n$1\r\nx\r\n$3\r\nttl\r\n:1\r\n$3\r\nage\r\n*1\r\n:2\r\n",
         "[\"id\", _, \"ttl\", 1, \"age\", _]"},
        {"*2\r\n:1\r\n*2\r\n$2\r\nid\r\n:2\r\n", "[1, [\"id\", _]]"},
        {"*2\r\n+id\r\n:1\r\n", "[+id, 1]"},
        {"*2\r\n$3\r\nids\r\n:1\r\n", "[\"ids\", 1]"},
        {"*2\r\n:1\r\n", "\"*2\\r\\n:1\\r\\n\""},
        {"x", "\"x\""},
        {"", "\"\""}};

    FOR_EACH_ROW (i, replies) {
        struct buffer text = {0};

        reply_print(bytes_of(replies[i][0]), wildcard_keys, &text);
        assert_string_equal(text.data, replies[i][1]);
        buffer_fini(&text);
    }
}

TEST(field_lookup_matches_only_keys)
{
    struct value map;

    assert_int_equal(
        parse_value(*state, "*5\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nb\r\n:2\r\n$1\r\nc\r\n", 36, &map), 36);

    assert_printed(value_get_field(&map, "a"), "\"b\"");
    assert_printed(value_get_field(&map, "b"), "2");
    assert_printed(value_get_field(&map, "c"), "nil");
    assert_printed(value_get_field(&map, ""), "nil");
}

RUN_TESTS
