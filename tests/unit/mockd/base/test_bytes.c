/* SPDX-License-Identifier: MIT */
#include "mockd/base/bytes.h"
#include "mockd/base/duration.h"
#include "mockd/base/printable.h"
#include "tests/support/byte_strings.h"
#include "tests/support/capture.h"
#include "tests/support/durations.h"

#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static int64_t parse_integer(const char *text)
{
    int64_t value = 99; /* differs from every expected value */

    assert_true(bytes_to_integer(bytes_of(text), &value));
    return value;
}

TEST_NO_FIXTURE(parses_integers_like_strtoll)
{
    assert_int_equal(parse_integer("0"), 0);
    assert_int_equal(parse_integer("42"), 42);
    assert_int_equal(parse_integer("-7"), -7);
    assert_int_equal(parse_integer("+1"), 1);
    assert_int_equal(parse_integer("007"), 7);
    assert_int_equal(parse_integer(""), 0);
    assert_int_equal(parse_integer("00000000000000000000000000000000000000012"), 12);
    assert_int_equal(parse_integer("9223372036854775807"), INT64_MAX);
    assert_int_equal(parse_integer("-9223372036854775808"), INT64_MIN);
}

TEST_NO_FIXTURE(rejects_invalid_integers)
{
    static const char *const texts[] = {" 1",  "1 ", "1.5", "0x10", "one", "-", "9223372036854775808",
                                        "\t1", "1\n"};
    int64_t value;

    FOR_EACH_ROW (i, texts)
        assert_false(bytes_to_integer(bytes_of(texts[i]), &value));
    assert_false(bytes_to_integer(LITERAL_BYTES("1 \0"), &value));
}

TEST_NO_FIXTURE(word_match_ignores_case_and_rejects_prefixes)
{
    assert_true(bytes_equal_text_nocase(bytes_of("FroM"), "from"));
    assert_false(bytes_equal_text_nocase(bytes_of("fro"), "from"));
    assert_false(bytes_equal_text_nocase(bytes_of("fromage"), "from"));
    assert_false(bytes_equal_text_nocase(bytes_of(""), "from"));
}

/* Returns the result of bytes_differ_by_typo, which must not depend on the order of the words. */
static bool is_typo(const char *a, const char *b)
{
    bool result = bytes_differ_by_typo(bytes_of(a), bytes_of(b));

    assert_int_equal(bytes_differ_by_typo(bytes_of(b), bytes_of(a)), result);
    return result;
}

TEST_NO_FIXTURE(transposed_missing_or_wrong_letter_is_typo)
{
    assert_true(is_typo("jbo", "job"));
    assert_true(is_typo("ojb", "job"));
    assert_true(is_typo("abx", "bax"));
    assert_true(is_typo("reply-lsot", "reply-lost"));
    assert_true(is_typo("jb", "job"));
    assert_true(is_typo("ob", "job"));
    assert_true(is_typo("partiton", "partition"));
    assert_true(is_typo("crosh", "crash"));
}

/* Related names often differ in these ways on purpose. */
TEST_NO_FIXTURE(different_digit_initial_or_suffix_is_not_typo)
{
    static const char *const pairs[][2] = {
        {"job1", "job2"},   {"job12", "job2"}, {"job12", "job21"}, {"job_a", "job1_a"},
        {"joba1", "job1a"}, {"a", "b"},        {"a_job", "b_job"}, {"job_a", "job_b"},
        {"job", "jobs"},    {"jo", "jobs"},    {"", "j"},
    };

    FOR_EACH_ROW (i, pairs)
        assert_false(is_typo(pairs[i][0], pairs[i][1]));
}

TEST_NO_FIXTURE(typo_is_exactly_one_mistake)
{
    assert_false(is_typo("job", "job"));
    assert_false(is_typo("boj", "job"));
    assert_false(is_typo("crsah", "crasy"));
    assert_false(is_typo("job", "jxoy"));
    assert_false(is_typo("xab", "yxb"));
}

TEST_NO_FIXTURE(regex_subject_ends_at_size_or_nul_but_not_at_newline)
{
    char error[REGEX_ERROR_SIZE];

    assert_true(bytes_match((struct bytes){"a12b", strlen("a12")}, "[0-9]+$", error));
    assert_string_equal(error, "");
    assert_false(bytes_match(LITERAL_BYTES("a\0b"), "b", error));
    assert_string_equal(error, "");
    assert_true(bytes_match(bytes_of("a\nb"), "^a.b$", error));
    assert_false(bytes_match(bytes_of("a\nb"), "^b", error));
}

TEST_NO_FIXTURE(invalid_regex_is_reported)
{
    char error[REGEX_ERROR_SIZE] = "";

    assert_false(bytes_match(bytes_of("("), "(", error));
    assert_string_not_equal(error, "");
}

TEST_NO_FIXTURE(buffer_is_nul_terminated)
{
    enum { INITIAL_CAPACITY = 64 };
    struct buffer buffer = {0};

    buffer_add(&buffer, "", 0);
    assert_string_equal(buffer.data, "");
    for (int i = 0; i < INITIAL_CAPACITY; i++)
        buffer_add_char(&buffer, 'x');
    assert_int_equal(strlen(buffer.data), INITIAL_CAPACITY);
    buffer_consume(&buffer, INITIAL_CAPACITY - 1);
    assert_string_equal(buffer.data, "x");
    buffer_consume(&buffer, 1);
    assert_string_equal(buffer.data, "");
    buffer_fini(&buffer);
}

/* The first length leaves exactly one byte for the NUL, so the others make the buffer grow. */
TEST_NO_FIXTURE(printf_keeps_text_that_fills_or_exceeds_spare_capacity)
{
    enum { CAPACITY = 64, SPARE = CAPACITY - 2 };
    static const size_t lengths[] = {SPARE - 1, SPARE, SPARE + 1};

    FOR_EACH_ROW (i, lengths) {
        struct buffer buffer = {0};
        const char *text = repeated("x", lengths[i]);

        buffer_add_text(&buffer, "ab");
        assert_int_equal(buffer.capacity - buffer.size, SPARE);

        buffer_printf(&buffer, "%s", text);

        assert_int_equal(buffer.size, strlen("ab") + lengths[i]);
        assert_string_equal(buffer.data, formatted("ab%s", text));
        buffer_fini(&buffer);
    }
}

TEST_NO_FIXTURE(empty_buffer_has_non_null_data)
{
    const struct buffer buffer = {0};

    assert_bytes_equal_text(buffer_bytes(&buffer), "");
    assert_non_null(buffer_bytes(&buffer).data);
}

static const char *quote(struct bytes bytes, size_t limit)
{
    struct buffer text = {0};

    buffer_add_quoted(&text, bytes, limit);
    return free_after_test(text.data);
}

TEST_NO_FIXTURE(quoted_bytes_are_escaped)
{
    assert_string_equal(quote(LITERAL_BYTES("a \"b\" \\ \n\r\t\0\x1f\x7f\xff~"), SIZE_MAX),
                        "\"a \\\"b\\\" \\\\ \\n\\r\\t\\x00\\x1f\\x7f\\xff~\"");
}

TEST_NO_FIXTURE(truncated_quote_ends_with_ellipsis)
{
    assert_string_equal(quote(bytes_of("a\nc"), 4), "\"a\\nc\"");
    assert_string_equal(quote(bytes_of("a\nc"), 3), "\"a\\nc\"");
    assert_string_equal(quote(bytes_of("a\nc"), 2), "\"a\\n\"...");
}

TEST_NO_FIXTURE(json_strings_are_safe_in_script_tags)
{
    struct buffer text = {0};

    buffer_add_json(&text, bytes_of("\"a\" \\ \n\x1f </script> \xe2\x80\xa8"));

    assert_string_equal(text.data, "\"\\\"a\\\" \\\\ \\u000a\\u001f \\u003c/script> \xe2\x80\xa8\"");
    buffer_fini(&text);
}

TEST_NO_FIXTURE(splits_bytes_at_separator)
{
    static const struct {
        const char *input;
        const char *part;
        const char *rest;
        bool has_separator;
    } rows[] = {
        {.input = ",b", .part = "", .rest = "b", .has_separator = true},
        {.input = "c,", .part = "c", .rest = "", .has_separator = true},
        {.input = "b", .part = "b", .rest = ""},
        {.input = "", .part = "", .rest = ""},
    };

    FOR_EACH_ROW (i, rows) {
        struct bytes rest = bytes_of(rows[i].input);
        struct bytes part;

        assert_int_equal(bytes_split(&rest, ',', &part), rows[i].has_separator);
        assert_bytes_equal_text(part, rows[i].part);
        assert_bytes_equal_text(rest, rows[i].rest);
    }
}

TEST_NO_FIXTURE(next_token_consumes_one_separator)
{
    struct bytes rest = bytes_of("a,,b");

    assert_bytes_equal_text(bytes_next_token(&rest, ','), "a");
    assert_bytes_equal_text(rest, ",b");
}

TEST_NO_FIXTURE(unquoted_token_ignores_quoted_separators)
{
    struct bytes rest = bytes_of("in \"a:\\\":\\\\\": \"b:");

    assert_bytes_equal_text(bytes_next_unquoted_token(&rest, ':'), "in \"a:\\\":\\\\\"");
    assert_bytes_equal_text(bytes_next_unquoted_token(&rest, ':'), " \"b:");
    assert_int_equal(rest.size, 0);
}

TEST_NO_FIXTURE(list_lookup_matches_whole_words)
{
    struct bytes list = bytes_of("maxmemory,Dir");

    assert_true(bytes_list_contains(list, ',', "MAXMEMORY"));
    assert_true(bytes_list_contains(list, ',', "dir"));
    assert_false(bytes_list_contains(list, ',', "max"));
    assert_false(bytes_list_contains(list, ',', "directory"));
    assert_false(bytes_list_contains(list, ',', "maxmemory-policy"));
    assert_false(bytes_list_contains(list, ' ', "dir"));
}

TEST_NO_FIXTURE(next_word_skips_any_whitespace)
{
    struct bytes line = bytes_of(" \tadded-twice \t at ");

    assert_true(bytes_equal_text(bytes_next_word(&line), "added-twice"));
    assert_true(bytes_equal_text(line, "at"));
    assert_true(bytes_equal_text(bytes_next_word(&line), "at"));
    assert_int_equal(bytes_next_word(&line).size, 0);
}

/* Wraps `text` on a line that already starts with ">", and returns the result from that line on. */
static const char *wrap_after_prompt(const char *text)
{
    enum { INDENT = 2, WIDTH = 7 };
    struct buffer out = {0};

    buffer_add_text(&out, "before\n>");
    buffer_add_wrapped_text(&out, text, INDENT, WIDTH);
    return text_after(free_after_test(out.data), "before\n");
}

TEST_NO_FIXTURE(wraps_text_at_width_limit)
{
    assert_string_equal(wrap_after_prompt("12 456"), ">12 456");
    assert_string_equal(wrap_after_prompt("äö 456"), ">äö 456"); /* the width is in characters, not bytes */
    assert_string_equal(wrap_after_prompt("12 4567"), ">12\n  4567");
    assert_string_equal(wrap_after_prompt("12  56 89"), ">12  56\n  89");
    assert_string_equal(wrap_after_prompt("1234567890 2"), ">\n  1234567890\n  2");
    assert_string_equal(wrap_after_prompt("1 2\n3 4"), ">1 2\n  3 4");
    assert_string_equal(wrap_after_prompt("12\n 34"), ">12\n  34");
}

TEST_NO_FIXTURE(duration_prints_largest_exact_unit)
{
    static const struct {
        int64_t us;
        const char *text;
    } rows[] = {
        {0, "0ms"},
        {1, "1us"},
        {1500, "1500us"},
        {1 * MILLISECONDS, "1ms"},
        {1 * SECONDS, "1s"},
        {90 * SECONDS, "90s"},
        {1 * MINUTES, "1m"},
        {2 * HOURS, "2h"},
        {24 * HOURS, "1d"},
        {25 * HOURS, "25h"},
        {36500 * 24 * HOURS, "36500d"},
    };

    FOR_EACH_ROW (i, rows) {
        struct buffer text = {0};
        int64_t us = -1;

        duration_print(rows[i].us, &text);
        assert_string_equal(text.data, rows[i].text);
        assert_true(duration_parse(buffer_bytes(&text), &us));
        assert_int_equal(us, rows[i].us);
        buffer_fini(&text);
    }
}

TEST_NO_FIXTURE(rejects_invalid_durations)
{
    static const char *const texts[] = {"", "5", "s", "-5s", "1.5s", "5 s", "5S", "99999999999999999999s"};
    int64_t us;

    FOR_EACH_ROW (i, texts)
        assert_false(duration_parse(bytes_of(texts[i]), &us));
}

TEST_NO_FIXTURE(maximum_duration_is_36500_days)
{
    static const struct {
        const char *name;
        int64_t us;
    } units[] = {{"d", 24 * HOURS}, {"h", HOURS},         {"m", MINUTES},
                 {"s", SECONDS},    {"ms", MILLISECONDS}, {"us", 1}};
    const int64_t max_us = 36500 * 24 * HOURS;

    FOR_EACH_ROW (i, units) {
        long long max_count = max_us / units[i].us;
        int64_t us;

        assert_true(duration_parse(bytes_of(formatted("%lld%s", max_count, units[i].name)), &us));
        assert_int_equal(us, max_us);
        assert_false(duration_parse(bytes_of(formatted("%lld%s", max_count + 1, units[i].name)), &us));
    }
}

static const char *to_shell_word(const char *word)
{
    struct buffer text = {0};

    buffer_add_shell_word(&text, word);
    return free_after_test(text.data);
}

TEST_NO_FIXTURE(shell_word_is_quoted_when_needed)
{
    static const char *const safe[] = {"a/b-c_1.scn", "+,:@%"};
    static const char *const unsafe[] = {"", "a b", "$x", "~", "a;b", "*", "\n", "é"};

    FOR_EACH_ROW (i, safe)
        assert_string_equal(to_shell_word(safe[i]), safe[i]);
    FOR_EACH_ROW (i, unsafe)
        assert_string_equal(to_shell_word(unsafe[i]), formatted("'%s'", unsafe[i]));
    assert_string_equal(to_shell_word("it's"), "'it'\\''s'");
}

TEST_NO_FIXTURE(failed_allocation_is_reported)
{
    struct capture capture = capture_start();
    int status = 0;

    if (fork() == 0) {
        setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        abort_if_null(NULL);
        _exit(0);
    }
    wait(&status);
    capture_stop(&capture);

    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_contains(capture.text, "out of memory");
}

RUN_TESTS
