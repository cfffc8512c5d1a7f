/* SPDX-License-Identifier: MIT */
#include "mockd/base/utf8.h"
#include "tests/support/byte_strings.h"

#define FAMILY   "👨\u200d👩\u200d👧"
#define SCOTLAND "🏴\U000e0067\U000e0062\U000e0073\U000e0063\U000e0074\U000e007f"

static const char *escape(const char *text)
{
    struct buffer escaped = {0};

    buffer_add_escaped(&escaped, bytes_of(text));
    return free_after_test(escaped.data);
}

TEST_NO_FIXTURE(text_in_any_script_is_visible)
{
    static const char *const rows[] = {
        "Zoë 😀",
        "日本語",
        "e\u0301",                        /* a combining accent */
        "\u0645\u06cc\u200c\u0631\u0648", /* Persian, with a non-joiner */
        "\u0915\u094d\u200d\u0937",       /* Devanagari, with a joiner */
        "葛\U000e0100",                   /* a variant of an ideograph */
        "©\ufe0f",
        "❤\ufe0f\u200d🔥",
        "1\ufe0f\u20e3",
        "👍🏽",
        FAMILY,
        SCOTLAND,
    };

    FOR_EACH_ROW (i, rows) {
        assert_true(utf8_is_visible(bytes_of(rows[i])));
        assert_string_equal(escape(rows[i]), rows[i]);
    }
}

TEST_NO_FIXTURE(invisible_characters_are_escaped)
{
    static const struct {
        const char *text;
        const char *escaped;
    } rows[] = {
        {"é\u00a0", "é\\xc2\\xa0"},                           /* non-breaking space */
        {"é\u00ad", "é\\xc2\\xad"},                           /* soft hyphen */
        {"😀\u200b", "😀\\xe2\\x80\\x8b"},                    /* zero-width space */
        {"é\u2028", "é\\xe2\\x80\\xa8"},                      /* line separator */
        {"\u202eé\u202c", "\\xe2\\x80\\xaeé\\xe2\\x80\\xac"}, /* right-to-left override */
        {"\ufeffé", "\\xef\\xbb\\xbfé"},                      /* byte order mark */
        {"\ue000", "\\xee\\x80\\x80"},                        /* private use */
        {"é\xc3", "é\\xc3"},                                  /* truncated */
    };

    FOR_EACH_ROW (i, rows) {
        assert_false(utf8_is_visible(bytes_of(rows[i].text)));
        assert_string_equal(escape(rows[i].text), rows[i].escaped);
    }
}

TEST_NO_FIXTURE(joiner_selector_or_tag_without_effect_is_escaped)
{
    assert_string_equal(escape("\u200d😀"), "\\xe2\\x80\\x8d😀");
    assert_string_equal(escape("a\u200db"), "a\\xe2\\x80\\x8db");
    assert_string_equal(escape("é\u200c"), "é\\xe2\\x80\\x8c");
    assert_string_equal(escape("é\ufe0f"), "é\\xef\\xb8\\x8f");
    assert_string_equal(escape("😀\u200d\u200d"), "😀\u200d\\xe2\\x80\\x8d");
    assert_string_equal(escape("😀\U000e0067"), "😀\\xf3\\xa0\\x81\\xa7");
    assert_string_equal(escape(SCOTLAND "\U000e0067\U000e0067"), SCOTLAND "\U000e0067\\xf3\\xa0\\x81\\xa7");
}

TEST_NO_FIXTURE(ascii_quoting_escapes_visible_text_too)
{
    struct buffer quoted = {0};

    buffer_add_quoted_ascii(&quoted, bytes_of("é\n"));
    assert_string_equal(take_text(&quoted), "\"\\xc3\\xa9\\n\"");
}

TEST_NO_FIXTURE(character_is_kept_whole_or_left_out)
{
    static const char *const rows[] = {"é", "日", "😀", "e\u0301", "👍🏽", "1\ufe0f\u20e3", FAMILY, SCOTLAND};

    FOR_EACH_ROW (i, rows) {
        struct bytes text = bytes_of(formatted("<%s>", rows[i]));
        size_t needed = text.size - 1;

        for (size_t limit = 1; limit < needed; limit++) {
            assert_true(bytes_equal_text(utf8_head(text, limit), "<"));
            assert_true(bytes_equal_text(utf8_tail(text, limit), ">"));
        }
        assert_true(bytes_equal_text(utf8_head(text, needed), formatted("<%s", rows[i])));
        assert_true(bytes_equal_text(utf8_tail(text, needed), formatted("%s>", rows[i])));
    }
}

TEST_NO_FIXTURE(binary_data_is_cut_at_limit)
{
    struct bytes data = bytes_of(repeated("\x80", 10));

    assert_int_equal(utf8_head(data, 6).size, 6);
    assert_int_equal(utf8_tail(data, 6).size, 6);
}

TEST_NO_FIXTURE(escaped_text_is_cut_between_escapes)
{
    static const char *const rows[] = {"\\xff", "\\n", "\\\\", "é"};

    FOR_EACH_ROW (i, rows) {
        struct bytes text = bytes_of(formatted("<%sx41", rows[i]));
        size_t needed = strlen("<") + strlen(rows[i]);

        for (size_t limit = 1; limit < needed; limit++)
            assert_int_equal(utf8_head_escaped(text, limit).size, strlen("<"));
        for (size_t limit = needed; limit <= text.size; limit++)
            assert_int_equal(utf8_head_escaped(text, limit).size, limit);
    }
}

TEST_NO_FIXTURE(wrapping_counts_characters)
{
    struct buffer text = {0};

    buffer_add_wrapped_text(&text, "été été été", 0, strlen("ete ete"));
    assert_string_equal(take_text(&text), "été été\nété");
}

RUN_TESTS
