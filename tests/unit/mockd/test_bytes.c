/* SPDX-License-Identifier: MIT */
#include "mockd/base/bytes.h"
#include "mockd/base/duration.h"
#include "tests/support/test.h"

TEST_NO_FIXTURE(parses_integers_like_strtoll)
{
    static const struct {
        const char *text;
        int64_t value;
    } rows[] = {
        {"0", 0},
        {"42", 42},
        {"-7", -7},
        {"+1", 1},
        {"007", 7},
        {"", 0},
        {"00000000000000000000000000000000000000012", 12},
        {"9223372036854775807", INT64_MAX},
        {"-9223372036854775808", INT64_MIN},
    };

    FOR_EACH_ROW (i, rows) {
        int64_t value = 99;

        assert_true(bytes_to_integer(bytes_of(rows[i].text), &value));
        assert_true(value == rows[i].value);
    }
}

TEST_NO_FIXTURE(rejects_invalid_integers)
{
    static const char *const texts[] = {" 1",  "1 ", "1.5", "0x10", "one", "-", "9223372036854775808",
                                        "\t1", "1\n"};
    int64_t value;

    FOR_EACH_ROW (i, texts)
        assert_false(bytes_to_integer(bytes_of(texts[i]), &value));
    assert_false(bytes_to_integer((struct bytes){"1 \0", 3}, &value));
}

TEST_NO_FIXTURE(word_match_ignores_case_and_rejects_prefixes)
{
    assert_true(bytes_equal_text_nocase(bytes_of("FroM"), "from"));
    assert_false(bytes_equal_text_nocase(bytes_of("fro"), "from"));
    assert_false(bytes_equal_text_nocase(bytes_of("fromage"), "from"));
    assert_false(bytes_equal_text_nocase(bytes_of(""), "from"));
}

TEST_NO_FIXTURE(words_differing_by_one_typo_are_similar)
{
    static const struct {
        const char *a, *b;
        bool are_similar;
    } rows[] = {
        {"jbo", "job", true},
        {"jb", "job", true},
        {"partiton", "partition", true},
        {"reply-lsot", "reply-lost", true},
        {"ojb", "job", true},
        {"ob", "job", true},
        {"job", "job", false},
        {"job", "jobs", false},
        {"job1", "job2", false},
        {"job12", "job2", false},
        {"job12", "job21", false},
        {"job_a", "job_b", false},
        {"job_a", "job1_a", false},
        {"joba1", "job1a", false},
        {"jo", "jobs", false},
        {"boj", "job", false},
        {"", "j", false},
        {"crsah", "crasy", false},
        {"job", "jxoy", false},
        {"xab", "yxb", false},
        {"abx", "bax", true},
        {"a", "b", false},
        {"crosh", "crash", true},
        {"a_job", "b_job", false},
    };

    FOR_EACH_ROW (i, rows) {
        assert_int_equal(bytes_differ_by_typo(bytes_of(rows[i].a), bytes_of(rows[i].b)), rows[i].are_similar);
        assert_int_equal(bytes_differ_by_typo(bytes_of(rows[i].b), bytes_of(rows[i].a)), rows[i].are_similar);
    }
}

TEST_NO_FIXTURE(regex_match_stops_at_first_nul)
{
    char error[REGEX_ERROR_SIZE];

    assert_true(bytes_match((struct bytes){"a12b", 3}, "[0-9]+$", error));
    assert_string_equal(error, "");
    assert_false(bytes_match((struct bytes){"a\0b", 3}, "b", error));
    assert_string_equal(error, "");
    assert_true(bytes_match(bytes_of("a\nb"), "^a.b$", error));
    assert_false(bytes_match(bytes_of("a\nb"), "^b", error));
    assert_false(bytes_match(bytes_of("("), "(", error));
    assert_string_not_equal(error, "");
}

TEST_NO_FIXTURE(buffer_is_nul_terminated)
{
    struct buffer buffer = {0};

    buffer_add(&buffer, "", 0);
    assert_string_equal(buffer.data, "");
    for (int i = 0; i < 64; i++)
        buffer_add_char(&buffer, 'x');
    assert_int_equal(strlen(buffer.data), 64);
    buffer_consume(&buffer, 63);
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
        char text[CAPACITY] = "";

        memset(text, 'x', lengths[i]);
        buffer_add_text(&buffer, "ab");
        assert_int_equal(buffer.capacity - buffer.size, SPARE);

        buffer_printf(&buffer, "%s", text);

        assert_int_equal(buffer.size, strlen("ab") + lengths[i]);
        assert_memory_equal(buffer.data, "ab", strlen("ab"));
        assert_string_equal(buffer.data + strlen("ab"), text);
        buffer_fini(&buffer);
    }
}

TEST_NO_FIXTURE(empty_buffer_has_non_null_data)
{
    const struct buffer buffer = {0};

    assert_true(bytes_equal_text(buffer_bytes(&buffer), ""));
    assert_non_null(buffer_bytes(&buffer).data);
}

TEST_NO_FIXTURE(quoted_bytes_are_escaped)
{
    static const char bytes[] = "a \"b\" \\ \n\r\t\0\x1f\x7f\xff~";
    struct buffer text = {0};

    buffer_add_quoted(&text, (struct bytes){bytes, sizeof(bytes) - 1}, SIZE_MAX);

    assert_string_equal(text.data, "\"a \\\"b\\\" \\\\ \\n\\r\\t\\x00\\x1f\\x7f\\xff~\"");
    buffer_fini(&text);
}

TEST_NO_FIXTURE(json_strings_are_safe_in_script_tags)
{
    struct buffer text = {0};

    buffer_add_json(&text, bytes_of("\"a\" \\ \n\x1f </script> \xe2\x80\xa8"));

    assert_string_equal(text.data, "\"\\\"a\\\" \\\\ \\u000a\\u001f \\u003c/script> \xe2\x80\xa8\"");
    buffer_fini(&text);
}

TEST_NO_FIXTURE(truncated_quote_ends_with_ellipsis)
{
    struct buffer text = {0};

    buffer_add_quoted(&text, bytes_of("a\nc"), 4);
    buffer_add_quoted(&text, bytes_of("a\nc"), 3);
    buffer_add_quoted(&text, bytes_of("a\nc"), 2);

    assert_string_equal(text.data, "\"a\\nc\"\"a\\nc\"\"a\\n\"...");
    buffer_fini(&text);
}

TEST_NO_FIXTURE(splits_bytes_at_separator)
{
    struct bytes rest = bytes_of("a,,b"), part;

    assert_true(bytes_equal_text(bytes_next_token(&rest, ','), "a") && bytes_equal_text(rest, ",b"));
    assert_true(bytes_split(&rest, ',', &part) && bytes_equal_text(part, "") && bytes_equal_text(rest, "b"));
    assert_false(bytes_split(&rest, ',', &part));
    assert_true(bytes_equal_text(part, "b") && bytes_equal_text(rest, ""));
    assert_false(bytes_split(&rest, ',', &part));
    rest = bytes_of("c,");
    assert_true(bytes_split(&rest, ',', &part) && bytes_equal_text(part, "c") && bytes_equal_text(rest, ""));
}

TEST_NO_FIXTURE(unquoted_token_ignores_quoted_separators)
{
    struct bytes rest = bytes_of("in \"a:\\\":\\\\\": \"b:");

    assert_true(bytes_equal_text(bytes_next_unquoted_token(&rest, ':'), "in \"a:\\\":\\\\\""));
    assert_true(bytes_equal_text(bytes_next_unquoted_token(&rest, ':'), " \"b:"));
    assert_int_equal(rest.size, 0);
}

TEST_NO_FIXTURE(list_lookup_matches_whole_words)
{
    struct bytes list = bytes_of("maxmemory,Dir");

    assert_true(bytes_list_contains(list, ',', "MAXMEMORY") && bytes_list_contains(list, ',', "dir"));
    assert_false(bytes_list_contains(list, ',', "max") || bytes_list_contains(list, ',', "directory"));
    assert_false(bytes_list_contains(list, ',', "maxmemory-policy") || bytes_list_contains(list, ' ', "dir"));
}

TEST_NO_FIXTURE(wraps_text_at_width_limit)
{
    static const struct {
        const char *text, *wrapped;
    } rows[] = {{"12 456", ">12 456"},          {"12 4567", ">12\n  4567"},
                {"12  56 89", ">12  56\n  89"}, {"1234567890 2", ">\n  1234567890\n  2"},
                {"1 2\n3 4", ">1 2\n  3 4"},    {"\xc3\xa4\xc3\xb6 456", ">\xc3\xa4\xc3\xb6 456"},
                {"12\n 34", ">12\n  34"}};

    FOR_EACH_ROW (i, rows) {
        struct buffer text = {0};

        buffer_add_text(&text, "before\n>");
        buffer_add_wrapped_text(&text, rows[i].text, 2, 7);
        assert_string_equal(text.data + strlen("before\n"), rows[i].wrapped);
        buffer_fini(&text);
    }
}

TEST_NO_FIXTURE(duration_prints_largest_exact_unit)
{
    static const struct {
        int64_t us;
        const char *text;
    } rows[] = {{0, "0ms"},
                {1, "1us"},
                {1000, "1ms"},
                {1500, "1500us"},
                {1000000, "1s"},
                {90000000, "90s"},
                {60000000, "1m"},
                {7200000000, "2h"},
                {86400000000, "1d"},
                {90000000000, "25h"},
                {3153600000000000, "36500d"}};

    FOR_EACH_ROW (i, rows) {
        struct buffer text = {0};
        int64_t us = -1;

        duration_print(rows[i].us, &text);
        assert_string_equal(text.data, rows[i].text);
        assert_true(duration_parse(buffer_bytes(&text), &us) && us == rows[i].us);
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
    static const char *const longest[][2] = {{"36500d", "36501d"},
                                             {"876000h", "876001h"},
                                             {"52560000m", "52560001m"},
                                             {"3153600000s", "3153600001s"},
                                             {"3153600000000ms", "3153600000001ms"},
                                             {"3153600000000000us", "3153600000000001us"}};
    int64_t us;

    FOR_EACH_ROW (i, longest) {
        assert_true(duration_parse(bytes_of(longest[i][0]), &us) && us == 3153600000000000);
        assert_false(duration_parse(bytes_of(longest[i][1]), &us));
    }
}

TEST_NO_FIXTURE(shell_word_is_quoted_when_needed)
{
    static const char *const words[][2] = {{"a/b-c_1.scn", "a/b-c_1.scn"},
                                           {"", "''"},
                                           {"a b", "'a b'"},
                                           {"it's", "'it'\\''s'"},
                                           {"$x", "'$x'"},
                                           {"~", "'~'"},
                                           {"a;b", "'a;b'"},
                                           {"*", "'*'"},
                                           {"\n", "'\n'"},
                                           {"+,:@%", "+,:@%"},
                                           {"\xc3\xa9", "'\xc3\xa9'"}};

    FOR_EACH_ROW (i, words) {
        struct buffer text = {0};

        buffer_add_shell_word(&text, words[i][0]);
        assert_string_equal(text.data, words[i][1]);
        buffer_fini(&text);
    }
}

RUN_TESTS
