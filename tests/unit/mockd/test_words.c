/* SPDX-License-Identifier: MIT */
#include "mockd/base/words.h"
#include "tests/support/test.h"

#include <stdlib.h>

/* Tokenizer state. The setup function binds the variables that the tests refer to. */
struct fixture {
    struct arena arena;
    struct vars names;
    struct cursor cursor;
    struct words words;
    struct buffer word;
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    vars_bind(&f->names, bytes_of("job"), bytes_of("D-7"));
    vars_bind(&f->names, bytes_of("A.id"), bytes_of("0123"));
    vars_bind(&f->names, bytes_of("a_1"), bytes_of("1"));
    vars_bind(&f->names, bytes_of("x"), bytes_of("2"));
    vars_bind(&f->names, bytes_of("odd"), bytes_of("a\"b${x}"));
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
    buffer_fini(&f->word);
    free(f);
    return 0;
}

static bool split(struct fixture *f, const char *line)
{
    f->words = (struct words){0};
    f->cursor.at = line;
    f->cursor.end = line + strlen(line);
    f->cursor.error_at = NULL;
    return words_parse(&f->words, &f->cursor, false);
}

static struct bytes word(struct fixture *f, size_t i)
{
    assert_true(i < f->words.count);
    f->word.size = 0;
    buffer_add_text(&f->word, "");
    word_expand(&f->words.list[i], &f->names, &f->word);
    return buffer_bytes(&f->word);
}

static void assert_words(struct fixture *f, const char *line, size_t count, const char *const *words)
{
    assert_true(split(f, line));
    assert_int_equal(f->words.count, count);
    for (size_t i = 0; i < count; i++)
        if (!bytes_equal_text(word(f, i), words[i]))
            fail_msg("%s: word %zu: expected %s, got %s", line, i, words[i], word(f, i).data);
}

/* Asserts that splitting `line` fails at `column` with an error message that contains `text`. */
static void assert_error(struct fixture *f, const char *line, int column, const char *text)
{
    assert_false(split(f, line));
    assert_contains(f->cursor.error, text);
    assert_int_equal(f->cursor.error_at - line + 1, column);
}

#define WORDS(...)                                                                                           \
    (sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *)), (const char *[])                               \
    {                                                                                                        \
        __VA_ARGS__                                                                                          \
    }

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(whitespace_separates_words)
{
    assert_words(*state, "a  bc\td ", WORDS("a", "bc", "d"));
    assert_true(split(*state, "  \t "));
    assert_int_equal(((struct fixture *)*state)->words.count, 0);
}

TEST(double_quotes_allow_all_escapes, struct fixture *f)
{
    assert_words(f, "\"two words\" \"\"", WORDS("two words", ""));
    assert_words(f, "\"\\n\\r\\t\\a\\b\\\\\\\"\\q\\$\"", WORDS("\n\r\t\a\b\\\"q$"));
    assert_words(f, "\"\\x41\\xfF\\xg1\\x1\"", WORDS("A\xffxg1x1"));
    assert_true(split(f, "\"a\\x00b\""));
    assert_int_equal(word(f, 0).size, 3);
}

TEST(only_quote_can_be_escaped_in_single_quotes)
{
    assert_words(*state, "'it\\'s' 'a\\nb' '\"'", WORDS("it's", "a\\nb", "\""));
}

TEST(quotes_can_start_inside_word)
{
    assert_words(*state, "a\"b c\" d'e f'", WORDS("ab c", "de f"));
}

TEST(variables_are_expanded)
{
    assert_words(*state, "$job \"<${job}>\" '${job}' x${job}y $A.id ${A.id}",
                 WORDS("D-7", "<D-7>", "D-7", "xD-7y", "0123", "0123"));
    assert_words(*state, "$a_1 ${a_1} $x ${x}${x}", WORDS("1", "1", "2", "22"));
    assert_words(*state, "${x}", WORDS("2"));
}

TEST(dollar_without_name_is_literal)
{
    assert_words(*state, "$ $1 $job-x $job. ${} ${1} ${job \"$job\"",
                 WORDS("$", "$1", "$job-x", "$job.", "${}", "${1}", "${job", "$job"));
    assert_words(*state, "\\$job \\${job} \"\\${job}\"", WORDS("$job", "${job}", "${job}"));
}

TEST(syntax_error_reports_column)
{
    assert_error(*state, "PING \"abc", 6, "closing quote");
    assert_error(*state, "PING 'abc\\'", 6, "closing quote");
    assert_error(*state, "PING \"a\"b", 9, "space");
    assert_error(*state, "PING $absent", 6, "$absent");
    assert_error(*state, "PING \"a ${absent}\"", 9, "$absent");
}

TEST(key_value_pair_parses_as_option, struct fixture *f)
{
    const char *line = "getjob mail count=10 \"a=b\" body=\"x y\" A=b =c retry=$job config.max-2_a=1";

    f->cursor.at = line;
    f->cursor.end = line + strlen(line);
    assert_true(words_parse(&f->words, &f->cursor, true));

    assert_int_equal(f->words.count, 9);
    assert_true(word_equals(&f->words.list[1], "mail") && !word_equals(&f->words.list[1], "mai"));
    assert_false(word_equals(&f->words.list[3], "a=b")); /* quoted words never match */
    assert_true(word_is_literal(&f->words.list[4]) && !word_is_literal(&f->words.list[7]));
    assert_true(bytes_equal_text(f->words.list[8].key, "config.max-2_a"));
    assert_true(bytes_equal_text(f->words.list[2].key, "count"));
    assert_true(bytes_equal_text(word(f, 2), "10"));
    assert_int_equal(f->words.list[3].key.size, 0);
    assert_true(f->words.list[3].is_quoted);
    assert_true(bytes_equal_text(f->words.list[4].key, "body"));
    assert_true(bytes_equal_text(word(f, 4), "x y"));
    assert_int_equal(f->words.list[5].key.size, 0);
    assert_int_equal(f->words.list[6].key.size, 0);
    assert_true(bytes_equal_text(f->words.list[7].key, "retry"));
    assert_true(bytes_equal_text(word(f, 7), "D-7"));
}

TEST_NO_FIXTURE(print_quotes_word_when_needed)
{
    static const char *const words[][2] = {
        {"mail", "mail"},       {"", "\"\""},          {"a b", "\"a b\""},      {"$job", "\"$job\""},
        {"a\"b", "\"a\\\"b\""}, {"\x01", "\"\\x01\""}, {"a\x7f", "\"a\\x7f\""}, {"it's", "\"it's\""},
        {"a\\b", "\"a\\\\b\""}, {"a#b", "a#b"},        {"#b", "\"#b\""}};

    FOR_EACH_ROW (i, words) {
        struct buffer text = {0};

        word_print(bytes_of(words[i][0]), &text);
        assert_string_equal(text.data, words[i][1]);
        buffer_fini(&text);
    }
}

/* In a mockd step, the value after `reply` and the double-quoted arguments of `expect` keep their quotes. */
TEST(step_values_keep_quotes, struct fixture *f)
{
    static const struct {
        const char *line;
        const char *words[8];
    } rows[] = {
        {"fault A : reply [1, \"two words\"]", {"fault", "A", ":", "reply", "[1, \"two words\"]"}},
        {"FAULT A : REPLY [1, 2]", {"FAULT", "A", ":", "REPLY", "[1, 2]"}},
        {"fault A : reply \"a b\" for 5s", {"fault", "A", ":", "reply", "\"a b\"", "for", "5s"}},
        {"fault A : reply '\"a b\"' for 5s", {"fault", "A", ":", "reply", "\"a b\"", "for", "5s"}},
        {"fault A : reply \"a\\\" b\" x", {"fault", "A", ":", "reply", "\"a\\\" b\"", "x"}},
        {"fault A : reply +OK all for 5s", {"fault", "A", ":", "reply", "+OK all", "for", "5s"}},
        {"fault A : reply -ERR wait for 5s please", {"fault", "A", ":", "reply", "-ERR wait for 5s please"}},
        {"fault A : reply -ERR wait for", {"fault", "A", ":", "reply", "-ERR wait for"}},
        {"fault A : reply -ERR a for 5s for 1s", {"fault", "A", ":", "reply", "-ERR a for 5s", "for", "1s"}},
        {"fault A : reply +a\\ \"b", {"fault", "A", ":", "reply", "+a\\ \"b"}},
        {"fault A : reply {\"a\": \"b ] c\", 1: +d} x",
         {"fault", "A", ":", "reply", "{\"a\": \"b ] c\", 1: +d}", "x"}},
        {"fault A : reply [+a \"b, \"]\"] x", {"fault", "A", ":", "reply", "[+a \"b, \"]\"]", "x"}},
        {"fault A : reply [+a\\, \"b] c\"] x", {"fault", "A", ":", "reply", "[+a\\, \"b] c\"]", "x"}},
        {"fault A : reply [-ERR a [b, +c {d, 1] x",
         {"fault", "A", ":", "reply", "[-ERR a [b, +c {d, 1]", "x"}},
        {"fault A : reply $job", {"fault", "A", ":", "reply", "\"D-7\""}},
        {"fault A : reply [$job, +$job, \"$job ${job}\"]",
         {"fault", "A", ":", "reply", "[\"D-7\", +D-7, \"$job D-7\"]"}},
        {"fault A : reply -ERR $job ${job}", {"fault", "A", ":", "reply", "-ERR $job D-7"}},
        {"fault A : reply [$odd, \"${odd}\"]",
         {"fault", "A", ":", "reply", "[\"a\\\"b\\${x}\", \"a\\\"b\\${x}\"]"}},
        {"fault reply \"a b\" : close", {"fault", "reply", "a b", ":", "close"}},
        {"expect A ADDJOB \"a b\" /\"/ 'c d' e", {"expect", "A", "ADDJOB", "\"a b\"", "/\"/", "c d", "e"}},
        {"Expect A ADDJOB \"a b\"", {"Expect", "A", "ADDJOB", "\"a b\""}},
        {"expect A ADDJOB $job ${job}x", {"expect", "A", "ADDJOB", "\"D-7\"", "D-7x"}},
        {"produce A queue=\"a b\"", {"produce", "A", "queue=a b"}},
        {"wait \"1\\x73\"", {"wait", "1s"}},
        {"heal # a comment", {"heal"}},
        {"drain a#b \"#c\" #d", {"drain", "a#b", "#c"}},
        {"fault A : reply [\"#\", 1] # a", {"fault", "A", ":", "reply", "[\"#\", 1]"}},
        {"fault A : reply -ERR #1 for 5s # a", {"fault", "A", ":", "reply", "-ERR #1", "for", "5s"}},
    };

    FOR_EACH_ROW (row, rows) {
        const char *line = rows[row].line;
        size_t i = 0;

        f->words = (struct words){0};
        f->cursor = (struct cursor){line, line + strlen(line), &f->arena, &f->names, true, NULL, ""};
        if (!words_parse_step_args(&f->words, &f->cursor))
            fail_msg("%s: %s", line, f->cursor.error);
        for (; i < f->words.count; i++)
            if (rows[row].words[i] == NULL || !bytes_equal_text(word(f, i), rows[row].words[i]))
                fail_msg("%s: unexpected word %zu: %s", line, i, word(f, i).data);
        assert_null(rows[row].words[i]);
    }
}

TEST(step_error_reports_column, struct fixture *f)
{
    static const struct {
        const char *line;
        int column;
    } rows[] = {{"fault A : reply [1, $absent]", 21},
                {"fault A : reply +$absent", 18},
                {"fault A : reply \"${absent}\"", 18},
                {"expect A PING $absent", 15},
                {"crash \"A", 7},
                {"crash $absent", 7}};

    FOR_EACH_ROW (i, rows) {
        const char *line = rows[i].line;

        f->words = (struct words){0};
        f->cursor = (struct cursor){line, line + strlen(line), &f->arena, &f->names, true, NULL, ""};
        assert_false(words_parse_step_args(&f->words, &f->cursor));
        assert_int_equal(f->cursor.error_at - line + 1, rows[i].column);
    }
}

TEST(dollar_is_literal_without_variables, struct fixture *f)
{
    f->cursor.names = NULL;
    assert_words(f, "$job ${job} \"${job}\" \\$job", WORDS("$job", "${job}", "${job}", "$job"));
}

TEST(number_must_be_within_range, struct fixture *f)
{
    static const struct {
        const char *text;
        bool is_valid;
    } rows[] = {{"-2", true},  {"3", true}, {"007", false}, {"-3", false}, {"4", false},
                {"+1", false}, {"", false}, {"1x", false},  {"0", true},   {"-", false}};
    int64_t number;

    FOR_EACH_ROW (i, rows) {
        f->cursor.error_at = NULL;
        assert_int_equal(
            cursor_parse_bounded_integer(&f->cursor, bytes_of(rows[i].text), "count", -2, 3, &number),
            rows[i].is_valid);
    }
    f->cursor.error_at = NULL;
    assert_false(cursor_parse_bounded_integer(&f->cursor, bytes_of("4"), "count", -2, 3, &number));
    assert_false(cursor_parse_bounded_integer(&f->cursor, bytes_of("5"), "other", -2, 3, &number));
    assert_contains(f->cursor.error, "count"); /* only the first error is kept */
    assert_contains(strstr(f->cursor.error, "-2 to 3"), "\"4\"");
}

TEST(client_name_starts_with_lowercase_letter)
{
    static const struct {
        const char *text;
        size_t size;
    } rows[] = {{"w", 1},  {"w-1_b: x", 5}, {"wX", 1}, {"W", 0},  {"1w", 0},
                {"_w", 0}, {"-w", 0},       {"", 0},   {"a.b", 1}};

    FOR_EACH_ROW (i, rows)
        assert_int_equal(scan_lowercase_name(rows[i].text), rows[i].size);
}

TEST(string_parse_requires_exactly_one_string, struct fixture *f)
{
    struct bytes text;

    assert_true(string_parse("\"a \\x41$job\"", &f->arena, &text) && bytes_equal_text(text, "a A$job"));
    assert_false(string_parse("\"a\" ", &f->arena, &text));
    assert_false(string_parse("\"a", &f->arena, &text));
}

RUN_TESTS
