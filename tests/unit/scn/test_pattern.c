/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/match.h"
#include "tests/support/test.h"

#include <stdlib.h>

/* Parser and matcher state. The variables $job, $dots, $A.id and $signs are predefined by setup(). */
struct fixture {
    struct arena arena;
    struct vars names; /* variable names known at parse time */
    struct vars vars;  /* variable values used for matching */
    struct cursor cursor;
    struct pattern pattern;
};

static void bind(struct fixture *f, const char *name, const char *value)
{
    vars_bind(&f->names, bytes_of(name), bytes_of(""));
    vars_bind(&f->vars, bytes_of(name), bytes_of(value));
}

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    bind(f, "job", "D-7");
    bind(f, "dots", "a.b");
    bind(f, "A.id", "0123");
    bind(f, "signs", "a+(b)?{1}|c");
    f->cursor.arena = &f->arena;
    f->cursor.names = &f->names;
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    arena_fini(&f->arena);
    vars_fini(&f->names);
    vars_fini(&f->vars);
    free(f);
    return 0;
}

static bool parses(struct fixture *f, const char *text)
{
    f->cursor.at = text;
    f->cursor.end = text + strlen(text);
    f->cursor.error_at = NULL;
    return pattern_parse(&f->pattern, &f->cursor);
}

static bool matches(struct fixture *f, const char *expected, const char *reply)
{
    struct value value;

    assert_int_equal(value_parse(bytes_of(reply), &f->arena, &value), strlen(reply));
    if (!parses(f, expected))
        fail_msg("%s: %s", expected, f->cursor.error);
    return pattern_matches(&f->pattern, &value, &f->vars);
}

/* Asserts that parsing `pattern` fails at `column` with an error message that contains `text`. */
static void assert_error(struct fixture *f, const char *pattern, int column, const char *text)
{
    assert_false(parses(f, pattern));
    assert_contains(f->cursor.error, text);
    assert_int_equal(f->cursor.error_at - pattern + 1, column);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(pattern_matches_only_same_reply_type)
{
    assert_true(matches(*state, "\"OK\"", "$2\r\nOK\r\n"));
    assert_false(matches(*state, "\"OK\"", "+OK\r\n"));
    assert_true(matches(*state, "+OK", "+OK\r\n"));
    assert_false(matches(*state, "+OK", "$2\r\nOK\r\n"));
    assert_true(matches(*state, "nil", "$-1\r\n"));
    assert_false(matches(*state, "nil", "*-1\r\n"));
    assert_true(matches(*state, "nil[]", "*-1\r\n"));
    assert_false(matches(*state, "nil[]", "*0\r\n"));
    assert_true(matches(*state, "[]", "*0\r\n"));
    assert_true(matches(*state, "_", "-ERR\r\n"));
    assert_true(matches(*state, "+", "+\r\n"));
    assert_true(matches(*state, "+a b \t", "+a b\r\n"));
    assert_true(matches(*state, "[+a b , 1]", "*2\r\n+a b\r\n:1\r\n"));
}

TEST(integer_matches_value_or_range)
{
    assert_true(matches(*state, "42", ":42\r\n"));
    assert_false(matches(*state, "42", "$2\r\n42\r\n"));
    assert_false(matches(*state, "0", "$1\r\n0\r\n") || matches(*state, "0", "$-1\r\n"));
    assert_true(matches(*state, "-5..-3", ":-3\r\n"));
    assert_true(matches(*state, "-1..1", ":0\r\n"));
    assert_true(matches(*state, "3..5", ":3\r\n") && matches(*state, "3..5", ":5\r\n"));
    assert_false(matches(*state, "3..5", ":2\r\n") || matches(*state, "3..5", ":6\r\n"));
    assert_true(matches(*state, "-9223372036854775808", ":-9223372036854775808\r\n"));
}

TEST(error_matches_code_or_full_line)
{
    assert_true(matches(*state, "-ERR", "-ERR whatever\r\n"));
    assert_true(matches(*state, "-ERR", "-ERR\r\n"));
    assert_false(matches(*state, "-ERR", "-ERROR whatever\r\n"));
    assert_false(matches(*state, "-ERR", "+ERR\r\n"));
    assert_true(matches(*state, "-ERR no, [really]", "-ERR no, [really]\r\n"));
    assert_false(matches(*state, "-ERR no", "-ERR nope\r\n"));
    assert_true(matches(*state, "-E", "-E no\r\n"));
}

TEST(array_pattern_matches_elements_in_order)
{
    assert_true(matches(*state, "[1, \"b\"]", "*2\r\n:1\r\n$1\r\nb\r\n"));
    assert_false(matches(*state, "[\"b\", 1]", "*2\r\n:1\r\n$1\r\nb\r\n"));
    assert_false(matches(*state, "[1]", "*2\r\n:1\r\n:2\r\n"));
    assert_true(matches(*state, "[1, ...]", "*2\r\n:1\r\n:2\r\n"));
    assert_true(matches(*state, "[...]", "*0\r\n"));
    assert_false(matches(*state, "[1, 2, ...]", "*1\r\n:1\r\n"));
    assert_true(matches(*state, "[nil[], +one, -ERR two, nil]", "*4\r\n*-1\r\n+one\r\n-ERR two\r\n$-1\r\n"));
    assert_true(matches(*state, "[[1,\n 2],\n [3]]", "*2\r\n*2\r\n:1\r\n:2\r\n*1\r\n:3\r\n"));
}

TEST(unordered_pattern_matches_any_permutation)
{
    assert_true(matches(*state, "{3, 1, 2}", "*3\r\n:1\r\n:2\r\n:3\r\n"));
    assert_false(matches(*state, "{1, 1, 2}", "*3\r\n:1\r\n:2\r\n:3\r\n"));
    assert_true(matches(*state, "{2, ...}", "*3\r\n:1\r\n:2\r\n:3\r\n"));
    assert_true(matches(*state, "{}", "*0\r\n"));
    assert_false(matches(*state, "{}", "*1\r\n:1\r\n"));
    assert_true(matches(*state, "{_, 1}", "*2\r\n:1\r\n:2\r\n"));
    /* The matcher must get past thousands of permutations that do not match. */
    assert_true(matches(*state, "{_, _, _, _, _, _, _, 0}",
                        "*8\r\n:0\r\n:1\r\n:2\r\n:3\r\n:4\r\n:5\r\n:6\r\n:7\r\n"));
}

/* Matches an unordered pattern of `count` items plus `extra_item` against a reply that contains `count`
 * strings in reverse order plus `extra_reply`. `item` is a printf format that takes the item's index. */
__attribute__((format(printf, 3, 0))) static bool
matches_many(struct fixture *f, int count, const char *item, const char *extra_item, const char *extra_reply)
{
    struct buffer expected = {0}, reply = {0};
    bool is_match;

    buffer_add_text(&expected, "{");
    buffer_printf(&reply, "*%d\r\n", count + 1);
    for (int i = 0; i < count; i++) {
        buffer_printf(&expected, item, i);
        buffer_printf(&reply, "$5\r\nq%04d\r\n", count - 1 - i);
    }
    buffer_printf(&expected, "%s}", extra_item);
    buffer_add_text(&reply, extra_reply);
    is_match = matches(f, expected.data, reply.data);
    buffer_fini(&expected);
    buffer_fini(&reply);
    return is_match;
}

TEST(unordered_pattern_supports_many_items)
{
    assert_true(matches_many(*state, 1500, "\"q%04d\", ", "nil", "$-1\r\n"));
    assert_false(matches_many(*state, 1500, "\"q%04d\", ", "nil", ":1\r\n"));
    assert_true(matches_many(*state, 300, "/q%04d/, ", "nil", "$-1\r\n"));
    assert_true(matches_many(*state, 500, "_, ", "nil", "$-1\r\n"));
    assert_false(matches_many(*state, 500, "_, ", "nil", ":1\r\n"));
    assert_false(matches_many(*state, 500, "_, ", "[$x, \"a\"]", "*2\r\n+x\r\n+b\r\n"));
    assert_true(matches_many(*state, 500, "$x%d, ", "nil", "$-1\r\n"));
}

/* The variable bindings reveal which reply element each pattern item matched. */
TEST(unordered_pattern_binds_first_match, struct fixture *f)
{
    static const char reply[] = "*3\r\n+x\r\n+y\r\n+x\r\n";
    struct bytes value;

    assert_true(matches(f, "{_, $a, _}", reply));
    assert_true(vars_get(&f->vars, bytes_of("a"), &value) && bytes_equal_text(value, "y"));
    assert_true(matches(f, "{+x, $b, $c}", reply));
    assert_true(vars_get(&f->vars, bytes_of("b"), &value) && bytes_equal_text(value, "y"));
    assert_true(matches(f, "{$d, +x, $e}", reply));
    assert_true(vars_get(&f->vars, bytes_of("d"), &value) && bytes_equal_text(value, "x"));
    assert_true(matches(f, "{$g, +x, +x}", reply));
    assert_true(vars_get(&f->vars, bytes_of("g"), &value) && bytes_equal_text(value, "y"));
    assert_true(matches(f, "{_, $h, /^${h}$/}", reply));
    assert_true(vars_get(&f->vars, bytes_of("h"), &value) && bytes_equal_text(value, "x"));
    assert_true(matches(f, "{[$k, 1], {$k: 2, ...}}",
                        "*2\r\n*4\r\n$1\r\na\r\n:1\r\n$1\r\nb\r\n:2\r\n*2\r\n+b\r\n:1\r\n"));
}

TEST(map_pattern_matches_entries_by_key)
{
    const char *reply = "*4\r\n$1\r\na\r\n:1\r\n$3\r\nD-7\r\n:2\r\n";

    assert_true(matches(*state, "{\"a\": 1, $job: 2}", reply));
    assert_true(matches(*state, "{$job: 2, \"a\": 1}", reply));
    assert_true(matches(*state, "{\"${job}\": 2, ...}", reply));
    assert_false(matches(*state, "{\"a\": 1}", reply));
    assert_false(matches(*state, "{\"a\": 2, $job: 2}", reply));
    assert_false(matches(*state, "{\"b\": 1, ...}", reply));
    assert_false(matches(*state, "{\"a\": 1, ...}", "*3\r\n$1\r\na\r\n:1\r\n:2\r\n"));
    assert_false(matches(*state, "{\"a\": 1, ...}", "*4\r\n$1\r\na\r\n:1\r\n$1\r\na\r\n:1\r\n"));
    assert_false(matches(*state, "{\"a\": 1}", ":1\r\n"));
    assert_true(matches(*state, "{\"b\": 1, \"a\": \"b\"}", "*4\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nb\r\n:1\r\n"));
}

TEST(variable_is_bound_once_then_compared, struct fixture *f)
{
    struct bytes value;

    assert_true(matches(f, "[$x, $x]", "*2\r\n:5\r\n$1\r\n5\r\n"));
    assert_true(vars_get(&f->vars, bytes_of("x"), &value) && bytes_equal_text(value, "5"));
    assert_true(matches(f, "$x", "+5\r\n"));
    assert_false(matches(f, "$x", ":6\r\n"));
    assert_false(matches(f, "$y", "$-1\r\n"));
    assert_true(matches(f, "+$status", "+OK\r\n"));
    assert_false(matches(f, "+$status", "$2\r\nOK\r\n"));
    assert_true(matches(f, "[+$word, \"${word}!\"]", "*2\r\n+a\r\n$2\r\na!\r\n"));
    assert_true(matches(f, "$A.id", "$4\r\n0123\r\n"));
    assert_true(matches(f, "+$5 $job", "+$5 $job\r\n"));
    assert_true(matches(f, "+$job x", "+$job x\r\n"));
}

TEST(failed_match_binds_no_variables, struct fixture *f)
{
    assert_false(matches(f, "[$x, 2]", "*2\r\n:1\r\n:1\r\n"));
    assert_false(vars_get(&f->vars, bytes_of("x"), NULL));
    assert_true(matches(f, "{[$x, 2], [$z, 1]}", "*2\r\n*2\r\n$1\r\na\r\n:1\r\n*2\r\n$1\r\nb\r\n:2\r\n"));
    assert_true(matches(f, "$x", "+b\r\n"));
}

TEST(string_interpolates_variables)
{
    assert_true(matches(*state, "\"<${job}> \\x41\\$\"", "$8\r\n<D-7> A$\r\n"));
    assert_false(matches(*state, "\"<${job}>\"", "$4\r\n<D->\r\n"));
}

TEST(regex_matches_substring)
{
    assert_true(matches(*state, "/^D-[0-9]$/", "$3\r\nD-7\r\n"));
    assert_true(matches(*state, "/ONG/", "+PONG\r\n"));
    assert_false(matches(*state, "/ONG/", "-PONG\r\n"));
    assert_true(matches(*state, "/^${job}\\.$/", "$4\r\nD-7.\r\n"));
    assert_false(matches(*state, "/^${dots}$/", "$3\r\naxb\r\n"));
    assert_true(matches(*state, "[/a\\/b/, /[^] ]/, /[[:alpha:]\\/]/]", "*3\r\n+a/b\r\n+x\r\n+y\r\n"));
    assert_true(matches(*state, "/\\$\\<\\1\"/", "+$<1\"\r\n"));
    assert_true(matches(*state, "/^${signs}$/", "+a+(b)?{1}|c\r\n"));
    assert_true(matches(*state, "/^${job}+$/", "+D-77\r\n"));
    assert_true(matches(*state, "//", "+\r\n"));
}

TEST(printed_string_parses_as_pattern_matching_original, struct fixture *f)
{
    static const char *const strings[] = {
        "a${b}c",  "${job}", "\\${job}", "$job", "$", "a$", "\\$", "\"q\\\"", "\x1b[0m\a\b\r\n\t\xff",
        "\\e\\x41"};

    FOR_EACH_ROW (i, strings) {
        struct value value = value_make_string(&f->arena, VALUE_BULK, bytes_of(strings[i]));
        struct buffer text = {0};

        value_print(&value, &text);
        if (!parses(f, text.data) || !pattern_matches(&f->pattern, &value, &f->vars))
            fail_msg("%s does not match itself", text.data);
        buffer_fini(&text);
    }
}

TEST(library_error_matches_by_name, struct fixture *f)
{
    struct value value = value_make_string(&f->arena, VALUE_FAILURE, bytes_of("maybe-sent"));

    assert_true(parses(f, "!maybe-sent"));
    assert_true(pattern_matches(&f->pattern, &value, &f->vars));
    assert_true(parses(f, "!maybe_sent"));
    assert_true(parses(f, "!timeout"));
    assert_false(pattern_matches(&f->pattern, &value, &f->vars));
}

TEST(unordered_match_gives_up_after_too_many_permutations, struct fixture *f)
{
    struct buffer expected = {0}, reply = {0};

    buffer_add_text(&expected, "{");
    buffer_add_text(&reply, "*24\r\n");
    for (int i = 0; i < 24; i++) {
        buffer_printf(&expected, "%s$x%d", i > 0 ? ", " : "", i);
        buffer_add_text(&reply, i < 23 ? "+same\r\n" : "$-1\r\n");
    }
    buffer_add_text(&expected, "}");

    assert_false(matches(f, expected.data, reply.data));
    buffer_fini(&expected);
    buffer_fini(&reply);
}

TEST(parse_error_reports_column)
{
    static const char *const invalid_values[] = {"hello", "nilly", "nope", "\xc3\xa9",
                                                 "__",    "12x",   "1..",  "-",
                                                 "-x",    "$",     "!",    "99999999999999999999"};

    FOR_EACH_ROW (i, invalid_values)
        assert_error(*state, invalid_values[i], 1, invalid_values[i]);
    assert_error(*state, "", 1, "expected a value");
    assert_error(*state, "5..3", 1, "range");
    assert_error(*state, "5..4", 1, "range");
    assert_error(*state, "$B.id", 1, "$B.id");
    assert_error(*state, "$job-x", 1, "$job-x");
    assert_error(*state, "[!timeout]", 2, "!timeout");
    assert_error(*state, "1 2", 3, "after the value");
    assert_error(*state, "\"abc", 1, "closing quote");
    assert_error(*state, "[\"a\n\"]", 2, "closing quote");
    assert_error(*state, "/a", 1, "closing /");
    assert_error(*state, "[/a\n/]", 2, "closing /");
    assert_error(*state, "[/[a\n]/]", 2, "closing /");
    assert_error(*state, "/a\\", 3, "closing /");
    assert_error(*state, "/a\\d/", 3, "\\d");
    assert_error(*state, "/[\\d]/", 3, "\\d");
    assert_error(*state, "/\\W/", 2, "\\W");
    assert_error(*state, "/a(/", 1, "regex");
    assert_error(*state, "/${absent}/", 2, "$absent");
    assert_error(*state, "[1, 2", 1, "closing ]");
    assert_error(*state, "[1 2]", 4, "expected , or ]");
    assert_error(*state, "[1, ..., 2]", 8, "expected ]");
    assert_error(*state, "[1, ]", 5, "expected a value");
    assert_error(*state, "{\"a\": 1, \"b\"}", 13, "map key");
    assert_error(*state, "{\"a\": 1, \"b\"  , 2}", 13, "map key");
    assert_error(*state, "[\"a\\\n\"]", 2, "closing quote");
    assert_error(*state, "{1, \"a\": 1}", 8, "expected , or }");
    assert_error(*state, "{1: 1}", 2, "key");
    assert_error(*state, "{$new: 1}", 2, "$new");
}

TEST(pattern_retains_source_text, struct fixture *f)
{
    static const char *const items[] = {"1..3", "[ \"b\", _ ]", "+c d"};

    assert_true(parses(f, "[1..3 , [ \"b\", _ ], +c d] "));
    assert_true(bytes_equal_text(f->pattern.source, "[1..3 , [ \"b\", _ ], +c d]"));
    FOR_EACH_ROW (i, items)
        assert_true(bytes_equal_text(f->pattern.items[i].source, items[i]));
}

TEST(parse_error_quotes_invalid_token, struct fixture *f)
{
    assert_error(f, "hello world", 1, "got hello");
    assert_contains(f->cursor.error, "expected a value");
    assert_string_equal(strstr(f->cursor.error, "got "), "got hello");
    assert_error(f, "x234567890123456789012345678901234567890123", 1, "got x");
    assert_string_equal(strstr(f->cursor.error, "got "), "got x234567890123456789012345678901234567890");
}

/* The step `fault A : reply VALUE` uses this conversion to build its reply. */
TEST(literal_pattern_converts_to_reply, struct fixture *f)
{
    static const struct {
        const char *text, *reply;
        int column; /* column of the expected error if `reply` is NULL */
    } rows[] = {
        {"nil", "$-1\r\n", 0},
        {"nil[]", "*-1\r\n", 0},
        {"-5", ":-5\r\n", 0},
        {"5..5", ":5\r\n", 0},
        {"\"a\\r b\"", "$4\r\na\r b\r\n", 0},
        {"\"$a ${b}\"", "$7\r\n$a ${b}\r\n", 0},
        {"+OK, fine", "+OK, fine\r\n", 0},
        {"+$x", "+$x\r\n", 0},
        {"-ERR", "-ERR\r\n", 0},
        {"-ERR no [way]", "-ERR no [way]\r\n", 0},
        {"[1, +a b, -ERR c d, [], \"e\"]", "*5\r\n:1\r\n+a b\r\n-ERR c d\r\n*0\r\n$1\r\ne\r\n", 0},
        {"{\"a\": 1, 2: nil}", "*4\r\n$1\r\na\r\n:1\r\n:2\r\n$-1\r\n", 0},
        {"{2, 1}", "*2\r\n:2\r\n:1\r\n", 0},
        {"_", NULL, 1},
        {"3..5", NULL, 1},
        {"[1, [2, _]]", NULL, 9},
        {"{\"a\": 3..5}", NULL, 7},
        {"[1, ...]", NULL, 5},
        {"/a/", NULL, 1},
        {"$a", NULL, 1},
        {"[!timeout]", NULL, 2},
        {"", NULL, 1},
    };

    f->cursor.names = NULL;
    FOR_EACH_ROW (i, rows) {
        struct buffer reply = {0};
        bool is_reply = parses(f, rows[i].text) && pattern_to_reply(&f->pattern, &f->cursor, &reply);

        buffer_add_text(&reply, "");
        if (is_reply != (rows[i].reply != NULL))
            fail_msg("%s: %s", rows[i].text, is_reply ? reply.data : f->cursor.error);
        if (is_reply)
            assert_string_equal(reply.data, rows[i].reply);
        else
            assert_int_equal(f->cursor.error_at - rows[i].text + 1, rows[i].column);
        if (!is_reply && strncmp(f->cursor.error, "expected ", 9) != 0 &&
            strstr(f->cursor.error, "!timeout") == NULL)
            fail_msg("%s: %s", rows[i].text, f->cursor.error);
        buffer_fini(&reply);
    }
}

TEST(rejects_deeply_nested_brackets)
{
    char deep[201] = {0};

    memset(deep, '[', sizeof(deep) - 1);
    assert_error(*state, deep, 33, "brackets");
}

RUN_TESTS
