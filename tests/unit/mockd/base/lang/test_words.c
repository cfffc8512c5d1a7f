/* SPDX-License-Identifier: MIT */
#include "mockd/base/lang/step_words.h"
#include "tests/support/test.h"

/* Tokenizer state. The setup function binds the variables that the tests refer to. */
struct fixture {
    struct arena arena;
    struct vars names;
    struct cursor cursor;
    struct words words;
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    vars_bind(&f->names, bytes_of("job"), bytes_of("D-7"));
    vars_bind(&f->names, bytes_of("A.id"), bytes_of("0123"));
    vars_bind(&f->names, bytes_of("a_1"), bytes_of("1"));
    vars_bind(&f->names, bytes_of("x"), bytes_of("2"));
    vars_bind(&f->names, bytes_of("odd"), bytes_of("a\"b${x}"));
    f->cursor.arena = &f->arena;
    f->cursor.names = &f->names;
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    arena_fini(&f->arena);
    vars_fini(&f->names);
}

static void start_line(struct fixture *f, const char *line)
{
    f->words = (struct words){0};
    f->cursor.at = line;
    f->cursor.end = line + strlen(line);
    f->cursor.error_at = NULL;
}

static bool split(struct fixture *f, const char *line)
{
    start_line(f, line);
    return words_parse(&f->words, &f->cursor, false /* allow_keys */);
}

static bool split_step(struct fixture *f, const char *line)
{
    start_line(f, line);
    f->cursor.allow_comments = true;
    return step_words_parse(&f->words, &f->cursor);
}

/* Asserts that the parsed words expand to `expected`, in which they are separated by "|". */
static void assert_expansion(struct fixture *f, const char *expected)
{
    struct bytes rest = bytes_of(expected);

    assert_int_equal(f->words.count, count_occurrences(expected, "|") + 1);
    for (size_t i = 0; i < f->words.count; i++) {
        struct bytes expected_word = bytes_next_token(&rest, '|');
        struct bytes word = word_to_string(&f->words.list[i], &f->names, &f->arena);

        if (!bytes_equal(word, expected_word))
            fail_msg("expected %s, but word %zu is %s", expected, i, word.data);
    }
}

static void assert_words(struct fixture *f, const char *line, const char *expected)
{
    assert_true(split(f, line));
    assert_expansion(f, expected);
}

static void assert_step_words(struct fixture *f, const char *line, const char *expected)
{
    if (!split_step(f, line))
        fail_msg("%s: %s", line, f->cursor.error);
    assert_expansion(f, expected);
}

/* Asserts that splitting `line` fails at `column` with an error message that contains `text`. */
static void assert_error(struct fixture *f, const char *line, int column, const char *text)
{
    assert_false(split(f, line));
    assert_contains(f->cursor.error, text);
    assert_int_equal(f->cursor.error_at - line + 1, column);
}

TEST(whitespace_separates_words, struct fixture *f)
{
    assert_words(f, "a  bc\td ", "a|bc|d");
    assert_true(split(f, "  \t "));
    assert_int_equal(f->words.count, 0);
}

TEST(double_quotes_allow_all_escapes, struct fixture *f)
{
    assert_words(f, "\"two words\" \"\"", "two words|");
    assert_words(f, "\"\\n\\r\\t\\a\\b\\\\\\\"\\q\\$\"", "\n\r\t\a\b\\\"q$");
    assert_words(f, "\"\\x41\\xfF\\xg1\\x1\"", "A\xffxg1x1"); /* \x needs two hex digits */

    assert_true(split(f, "\"a\\x00b\""));
    assert_int_equal(word_to_string(&f->words.list[0], &f->names, &f->arena).size, sizeof("a\0b") - 1);
}

TEST(only_quote_can_be_escaped_in_single_quotes, struct fixture *f)
{
    assert_words(f, "'it\\'s' 'a\\nb' '\"'", "it's|a\\nb|\"");
}

TEST(quotes_can_start_inside_word, struct fixture *f)
{
    assert_words(f, "a\"b c\" d'e f'", "ab c|de f");
}

/* setup binds $job to "D-7", $A.id to "0123", $a_1 to "1" and $x to "2". */
TEST(variables_are_expanded, struct fixture *f)
{
    assert_words(f, "$job \"<${job}>\" '${job}' x${job}y $A.id ${A.id}", "D-7|<D-7>|D-7|xD-7y|0123|0123");
    assert_words(f, "$a_1 ${a_1} $x ${x}${x}", "1|1|2|22");
    assert_words(f, "${x}", "2");
}

TEST(dollar_without_name_is_literal, struct fixture *f)
{
    assert_words(f, "$ $1 $job-x $job. ${} ${1} ${job \"$job\"", "$|$1|$job-x|$job.|${}|${1}|${job|$job");
    assert_words(f, "\\$job \\${job} \"\\${job}\"", "$job|${job}|${job}");
}

TEST(syntax_error_reports_column, struct fixture *f)
{
    assert_error(f, "PING \"abc", 6, "closing quote");
    assert_error(f, "PING 'abc\\'", 6, "closing quote");
    assert_error(f, "PING \"a\"b", 9, "space");
    assert_error(f, "PING $absent", 6, "$absent");
    assert_error(f, "PING \"a ${absent}\"", 9, "$absent");
}

/* Splits a line that may contain KEY=VALUE options, and returns its first word. */
static const struct word *split_options(struct fixture *f, const char *line)
{
    start_line(f, line);
    assert_true(words_parse(&f->words, &f->cursor, true /* allow_keys */));
    return f->words.list;
}

/* A key must be unquoted, and must start with a lowercase letter. */
TEST(key_value_pair_parses_as_option, struct fixture *f)
{
    static const char *const keys[] = {"", "", "count", "", "body", "", "", "retry", "config.max-2_a"};

    split_options(f, "getjob mail count=10 \"a=b\" body=\"x y\" A=b =c retry=$job config.max-2_a=1");

    assert_expansion(f, "getjob|mail|10|a=b|x y|A=b|=c|D-7|1");
    FOR_EACH_ROW (i, keys)
        assert_true(bytes_equal_text(f->words.list[i].key, keys[i]));
}

TEST(word_equals_matches_only_whole_unquoted_word, struct fixture *f)
{
    const struct word *plain = split_options(f, "mail");
    const struct word *quoted = split_options(f, "\"a=b\"");

    assert_true(word_equals(plain, "mail"));
    assert_false(word_equals(plain, "mai"));
    assert_true(quoted->is_quoted);
    assert_false(word_equals(quoted, "a=b"));
}

TEST(word_is_literal_unless_it_has_variable, struct fixture *f)
{
    assert_true(word_is_literal(split_options(f, "body=\"x y\"")));
    assert_false(word_is_literal(split_options(f, "retry=$job")));
}

static const char *print(const char *word)
{
    struct buffer text = {0};

    word_print(bytes_of(word), &text);
    return free_after_test(text.data);
}

TEST_NO_FIXTURE(print_quotes_word_when_needed)
{
    assert_string_equal(print("mail"), "mail");
    assert_string_equal(print(""), "\"\"");
    assert_string_equal(print("a b"), "\"a b\"");
    assert_string_equal(print("$job"), "\"$job\"");
    assert_string_equal(print("a\"b"), "\"a\\\"b\"");
    assert_string_equal(print("\x01"), "\"\\x01\"");
    assert_string_equal(print("a\x7f"), "\"a\\x7f\"");
    assert_string_equal(print("it's"), "\"it's\"");
    assert_string_equal(print("a\\b"), "\"a\\\\b\"");
    assert_string_equal(print("a#b"), "a#b");
    assert_string_equal(print("#b"), "\"#b\"");
}

TEST_NO_FIXTURE(print_leaves_visible_text_unescaped)
{
    assert_string_equal(print("café"), "café");
    assert_string_equal(print("Zoë 😀 ${é}"), "\"Zoë 😀 \\${é}\"");
    assert_string_equal(print("a\u00a0é"), "\"a\\xc2\\xa0é\"");
}

TEST_NO_FIXTURE(print_quotes_word_that_resembles_typing_mistake)
{
    assert_string_equal(print("«mail»"), "\"«mail»\"");
    assert_string_equal(print("queue=«mail»"), "\"queue=«mail»\"");
    assert_string_equal(print("mail…"), "\"mail…\"");
}

TEST(reply_value_is_one_word_that_keeps_its_double_quotes, struct fixture *f)
{
    assert_step_words(f, "fault A : reply [1, \"two words\"]", "fault|A|:|reply|[1, \"two words\"]");
    assert_step_words(f, "FAULT A : REPLY [1, 2]", "FAULT|A|:|REPLY|[1, 2]");
    assert_step_words(f, "fault A : reply \"a b\" for 5s", "fault|A|:|reply|\"a b\"|for|5s");
    assert_step_words(f, "fault A : reply '\"a b\"' for 5s", "fault|A|:|reply|\"a b\"|for|5s");
    assert_step_words(f, "fault A : reply \"a\\\" b\" x", "fault|A|:|reply|\"a\\\" b\"|x");
    assert_step_words(f, "fault A : reply {\"a\": \"b ] c\", 1: +d} x",
                      "fault|A|:|reply|{\"a\": \"b ] c\", 1: +d}|x");

    /* Quotes, backslashes and opening brackets are literal inside a status or an error. */
    assert_step_words(f, "fault A : reply [+a \"b, \"]\"] x", "fault|A|:|reply|[+a \"b, \"]\"]|x");
    assert_step_words(f, "fault A : reply [+a\\, \"b] c\"] x", "fault|A|:|reply|[+a\\, \"b] c\"]|x");
    assert_step_words(f, "fault A : reply [-ERR a [b, +c {d, 1] x",
                      "fault|A|:|reply|[-ERR a [b, +c {d, 1]|x");
}

TEST(status_or_error_reply_extends_to_final_for_clause, struct fixture *f)
{
    assert_step_words(f, "fault A : reply +OK all for 5s", "fault|A|:|reply|+OK all|for|5s");
    assert_step_words(f, "fault A : reply -ERR wait for 5s please",
                      "fault|A|:|reply|-ERR wait for 5s please");
    assert_step_words(f, "fault A : reply -ERR wait for", "fault|A|:|reply|-ERR wait for");
    assert_step_words(f, "fault A : reply -ERR a for 5s for 1s", "fault|A|:|reply|-ERR a for 5s|for|1s");
    assert_step_words(f, "fault A : reply +a\\ \"b", "fault|A|:|reply|+a\\ \"b");
}

/* $job is D-7, and $odd is a"b${x}, which must be escaped inside quotes. */
TEST(variables_in_reply_value_expand_to_reply_syntax, struct fixture *f)
{
    assert_step_words(f, "fault A : reply $job", "fault|A|:|reply|\"D-7\"");
    assert_step_words(f, "fault A : reply [$job, +$job, \"$job ${job}\"]",
                      "fault|A|:|reply|[\"D-7\", +D-7, \"$job D-7\"]");
    assert_step_words(f, "fault A : reply -ERR $job ${job}", "fault|A|:|reply|-ERR $job D-7");
    assert_step_words(f, "fault A : reply [$odd, \"${odd}\"]",
                      "fault|A|:|reply|[\"a\\\"b\\${x}\", \"a\\\"b\\${x}\"]");
}

TEST(expect_keeps_double_quotes_unlike_ordinary_arguments, struct fixture *f)
{
    assert_step_words(f, "expect A ADDJOB \"a b\" /\"/ 'c d' e", "expect|A|ADDJOB|\"a b\"|/\"/|c d|e");
    assert_step_words(f, "Expect A ADDJOB \"a b\"", "Expect|A|ADDJOB|\"a b\"");
    assert_step_words(f, "expect A ADDJOB $job ${job}x", "expect|A|ADDJOB|\"D-7\"|D-7x");

    assert_step_words(f, "fault reply \"a b\" : close", "fault|reply|a b|:|close");
    assert_step_words(f, "produce A queue=\"a b\"", "produce|A|queue=a b");
    assert_step_words(f, "wait \"1\\x73\"", "wait|1s");
}

TEST(hash_at_start_of_step_word_begins_comment, struct fixture *f)
{
    assert_step_words(f, "heal # a comment", "heal");
    assert_step_words(f, "drain a#b \"#c\" #d", "drain|a#b|#c");
    assert_step_words(f, "fault A : reply [\"#\", 1] # a", "fault|A|:|reply|[\"#\", 1]");
    assert_step_words(f, "fault A : reply -ERR #1 for 5s # a", "fault|A|:|reply|-ERR #1|for|5s");
}

static ptrdiff_t step_error_column(struct fixture *f, const char *line)
{
    assert_false(split_step(f, line));
    return f->cursor.error_at - line + 1;
}

TEST(step_error_reports_column, struct fixture *f)
{
    assert_int_equal(step_error_column(f, "fault A : reply [1, $absent]"), 21);
    assert_int_equal(step_error_column(f, "fault A : reply +$absent"), 18);
    assert_int_equal(step_error_column(f, "fault A : reply \"${absent}\""), 18);
    assert_int_equal(step_error_column(f, "expect A PING $absent"), 15);
    assert_int_equal(step_error_column(f, "crash \"A"), 7);
    assert_int_equal(step_error_column(f, "crash $absent"), 7);
}

TEST(dollar_is_literal_without_variables, struct fixture *f)
{
    f->cursor.names = NULL;
    assert_words(f, "$job ${job} \"${job}\" \\$job", "$job|${job}|${job}|$job");
}

TEST(number_must_be_plain_decimal_within_range, struct fixture *f)
{
    enum { LOW = -2, HIGH = 3 };
    static const char *const valid[] = {"-2", "0", "3"};
    static const char *const invalid[] = {"-3", "4", "007", "+1", "", "1x", "-"};
    int64_t number;

    FOR_EACH_ROW (i, valid)
        assert_true(cursor_parse_bounded_integer(&f->cursor, bytes_of(valid[i]), "n", LOW, HIGH, &number));
    FOR_EACH_ROW (i, invalid) {
        f->cursor.error_at = NULL;
        assert_false(cursor_parse_bounded_integer(&f->cursor, bytes_of(invalid[i]), "n", LOW, HIGH, &number));
    }
}

TEST(cursor_keeps_first_error, struct fixture *f)
{
    int64_t number;

    assert_false(cursor_parse_bounded_integer(&f->cursor, bytes_of("4"), "count", -2, 3, &number));
    assert_false(cursor_parse_bounded_integer(&f->cursor, bytes_of("5"), "other", -2, 3, &number));

    assert_contains(f->cursor.error, "count");
    assert_contains(text_after(f->cursor.error, "-2 to 3"), "\"4\"");
}

TEST_NO_FIXTURE(client_name_starts_with_lowercase_letter)
{
    assert_int_equal(scan_lowercase_name("w"), strlen("w"));
    assert_int_equal(scan_lowercase_name("w-1_b: x"), strlen("w-1_b"));
    assert_int_equal(scan_lowercase_name("wX"), strlen("w"));
    assert_int_equal(scan_lowercase_name("a.b"), strlen("a"));
    assert_int_equal(scan_lowercase_name("W"), 0);
    assert_int_equal(scan_lowercase_name("1w"), 0);
    assert_int_equal(scan_lowercase_name("_w"), 0);
    assert_int_equal(scan_lowercase_name("-w"), 0);
    assert_int_equal(scan_lowercase_name(""), 0);
}

TEST(string_parse_requires_exactly_one_string, struct fixture *f)
{
    struct bytes text;

    assert_true(string_parse("\"a \\x41$job\"", &f->arena, &text));
    assert_true(bytes_equal_text(text, "a A$job"));

    assert_false(string_parse("\"a\" ", &f->arena, &text));
    assert_false(string_parse("\"a", &f->arena, &text));
}

TEST(escapes_do_not_split_quoted_text, struct fixture *f)
{
    enum { PARTS = 4 }; /* the text before the first escape, the text up to the variable, ${x} and the rest */

    start_line(f, "\"a\\\"b\\n$3\\${x}c${x}\\td\\\\\"");
    assert_true(words_parse(&f->words, &f->cursor, false));

    assert_string_equal(word_to_string(f->words.list, &f->names, &f->arena).data, "a\"b\n$3${x}c2\td\\");
    assert_int_equal(f->words.list[0].count, PARTS);
}

RUN_TESTS
