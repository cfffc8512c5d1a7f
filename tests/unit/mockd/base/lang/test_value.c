/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/value.h"
#include "tests/support/byte_strings.h"
#include "tests/support/replies.h"

/* What value_parse returns instead of the size of a reply. */
enum { INCOMPLETE = 0, MALFORMED = -1 };

static void set_up(void **state)
{
    new_fixture(state, sizeof(struct arena));
}

static void tear_down(void **state)
{
    arena_fini(*state);
}

/* Parses an exact-size heap copy of the input so that ASan detects out-of-bounds reads. */
static ssize_t parse_bytes(struct arena *arena, const char *bytes, size_t size, struct value *value)
{
    char *copy = malloc(size > 0 ? size : 1);
    ssize_t consumed;

    memcpy(copy, bytes, size);
    consumed = value_parse((struct bytes){copy, size}, arena, value);
    free(copy);
    return consumed;
}

static ssize_t parse_text(struct arena *arena, const char *text, struct value *value)
{
    return parse_bytes(arena, text, strlen(text), value);
}

static void assert_printed(const struct value *value, const char *expected)
{
    struct buffer text = {0};

    value_print(value, &text);
    assert_string_equal(take_text(&text), expected);
}

TEST(parse_waits_for_complete_reply, struct arena *arena)
{
    const char *nils = RESP_ARRAY("$-1\r\n", "*-1\r\n");
    const char *reply =
        RESP_ARRAY("+OK\r\n", "-ERR no\r\n", ":-12\r\n", resp_bulk("a\r\nbc"), nils, resp_bulk(""));
    struct value value;

    for (size_t size = 0; size < strlen(reply); size++)
        assert_int_equal(parse_bytes(arena, reply, size, &value), INCOMPLETE);

    assert_int_equal(parse_text(arena, reply, &value), strlen(reply));
    assert_printed(&value, "[+OK, -ERR no, -12, \"a\\r\\nbc\", [nil, nil[]], \"\"]");
}

TEST(parse_stops_after_first_reply, struct arena *arena)
{
    struct value value;

    assert_int_equal(parse_text(arena, "+OK\r\n:1\r\n", &value), strlen("+OK\r\n"));
    assert_printed(&value, "+OK");
}

TEST(parse_rejects_malformed_input, struct arena *arena)
{
    struct value value;

    assert_int_equal(parse_text(arena, "x", &value), MALFORMED);
    assert_int_equal(parse_bytes(arena, "\0", 1, &value), MALFORMED);
    assert_int_equal(parse_text(arena, ":x\r\n", &value), MALFORMED);
    assert_int_equal(parse_text(arena, "$\r\n", &value), MALFORMED);
    assert_int_equal(parse_text(arena, "*2\r\n+OK\r\nx", &value), MALFORMED);
    assert_int_equal(parse_text(arena, "*99999999999999999999999999\r\n", &value), MALFORMED);
}

/* Allocating either size would abort the process. */
TEST(large_declared_size_does_not_allocate, struct arena *arena)
{
    struct value value;

    assert_int_equal(parse_text(arena, "*1000000000000\r\n", &value), INCOMPLETE);
    assert_int_equal(parse_text(arena, "$9000000000000000000\r\nabc", &value), INCOMPLETE);
}

TEST(nesting_is_limited_to_32_levels, struct arena *arena)
{
    const char *deepest = formatted("%s:7\r\n", repeated("*1\r\n", 32));
    struct value value;

    assert_int_equal(parse_text(arena, deepest, &value), strlen(deepest));
    assert_int_equal(parse_text(arena, RESP_ARRAY(deepest), &value), MALFORMED);
}

TEST(print_uses_scenario_syntax, struct arena *arena)
{
    struct value error = value_make_string(arena, VALUE_ERROR, bytes_of("ERR no\nway"));
    struct value status = value_make_string(arena, VALUE_STATUS, bytes_of("Zürich\x7f"));
    struct value failure = value_make_string(arena, VALUE_FAILURE, bytes_of("timeout"));
    struct value array = value_make_array(arena, 2);

    array.items[1] = value_make_integer(INT64_MIN);

    assert_printed(&error, "-ERR no\\x0away");
    assert_printed(&status, "+Zürich\\x7f");
    assert_printed(&failure, "!timeout");
    assert_printed(&array, "[nil, -9223372036854775808]");
}

static const char *print_masked(const char *reply, const char *const *masked_keys)
{
    struct buffer text = {0};

    reply_print(bytes_of(reply), masked_keys, &text);
    return free_after_test(text.data);
}

static const char *print(const char *reply)
{
    return print_masked(reply, NULL);
}

TEST_NO_FIXTURE(status_prints_as_wildcard_only_if_scenario_syntax_cannot_express_it)
{
    assert_string_equal(print("+Zürich\r\n"), "+Zürich");
    assert_string_equal(print("+a$b\r\n"), "+a$b");
    assert_string_equal(print("+$a\r\n"), "_"); /* would parse as a variable */
    assert_string_equal(print("+a \r\n"), "_"); /* the space would be trimmed */
    assert_string_equal(print("+a\tb\r\n"), "_");
    assert_string_equal(print("+\r\n"), "_");

    /* A comma or closing bracket ends a status only inside an array. */
    assert_string_equal(print("+a,b\r\n"), "+a,b");
    assert_string_equal(print(RESP_ARRAY("+a,b\r\n", "+ab\r\n")), "[_, +ab]");
    assert_string_equal(print(RESP_ARRAY(RESP_ARRAY("+a}\r\n"), resp_bulk("a,"))), "[[_], \"a,\"]");
}

TEST_NO_FIXTURE(error_prints_as_code_only_if_scenario_syntax_cannot_express_it)
{
    assert_string_equal(print("-ERR a, [b]\r\n"), "-ERR a, [b]");
    assert_string_equal(print("-ERR a\tb\r\n"), "-ERR");
    assert_string_equal(print("-ERR a \r\n"), "-ERR");
    assert_string_equal(print(RESP_ARRAY("-ERR a]b\r\n")), "[-ERR]");
}

TEST_NO_FIXTURE(masked_fields_print_as_wildcards)
{
    static const char *const keys[] = {"id", "age", NULL};
    const char *map = RESP_ARRAY(resp_bulk("id"), resp_bulk("x"), resp_bulk("ttl"), ":1\r\n",
                                 resp_bulk("age"), RESP_ARRAY(":2\r\n"));
    const char *nested_map = RESP_ARRAY(":1\r\n", RESP_ARRAY(resp_bulk("id"), ":2\r\n"));

    assert_string_equal(print_masked(map, keys), "[\"id\", _, \"ttl\", 1, \"age\", _]");
    assert_string_equal(print_masked(nested_map, keys), "[1, [\"id\", _]]");

    /* A key must be a bulk string, and must match in full. */
    assert_string_equal(print_masked(RESP_ARRAY("+id\r\n", ":1\r\n"), keys), "[+id, 1]");
    assert_string_equal(print_masked(RESP_ARRAY(resp_bulk("ids"), ":1\r\n"), keys), "[\"ids\", 1]");

    /* An incomplete or malformed reply has no fields, and prints as a string. */
    assert_string_equal(print_masked("*2\r\n:1\r\n", keys), "\"*2\\r\\n:1\\r\\n\"");
    assert_string_equal(print_masked("x", keys), "\"x\"");
    assert_string_equal(print_masked("", keys), "\"\"");
}

/* "b" occurs as a value before it occurs as a key, and "c" has no value. */
TEST(field_lookup_matches_only_keys, struct arena *arena)
{
    const char *reply = RESP_ARRAY(resp_bulk("a"), resp_bulk("b"), resp_bulk("b"), ":2\r\n", resp_bulk("c"));
    struct value map;

    assert_int_equal(parse_text(arena, reply, &map), strlen(reply));

    assert_printed(value_get_field(&map, "a"), "\"b\"");
    assert_printed(value_get_field(&map, "b"), "2");
    assert_printed(value_get_field(&map, "c"), "nil");
    assert_printed(value_get_field(&map, ""), "nil");
}

RUN_TESTS
