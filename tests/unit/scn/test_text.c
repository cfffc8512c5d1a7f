/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/text.h"
#include "tests/support/test.h"

TEST_NO_FIXTURE(control_characters_and_invalid_utf8_are_escaped)
{
    static const char bytes[] = "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\n\t\r\n" /* printable */
                                "\r\x00\x7f\x1b\xc2\x9b"                       /* control characters */
                                "\xc3|\xe2\x82|\xff|\x80|"                     /* truncated or invalid */
                                "\xc0\x80|\xed\xa0\x80|\xef\xbf\xbe"; /* overlong, surrogate, U+FFFE */
    struct buffer text = {0};

    text_add_printable(&text, (struct bytes){bytes, sizeof(bytes) - 1});

    assert_string_equal(text.data, "\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80\n\t\r\n"
                                   "\\x0d\\x00\\x7f\\x1b\\xc2\\x9b"
                                   "\\xc3|\\xe2\\x82|\\xff|\\x80|"
                                   "\\xc0\\x80|\\xed\\xa0\\x80|\\xef\\xbf\\xbe");
    buffer_fini(&text);
}

/* Tests the code points on both sides of each boundary of the printable ranges. */
TEST_NO_FIXTURE(printable_range_boundaries_are_exact)
{
    static const char printable[] =
        " ~\xc2\xa0\xdf\xbf\xe0\xa0\x80\xed\x9f\xbf\xee\x80\x80\xef\xbf\xbd\xf0\x90\x80\x80\xf4\x8f\xbf\xbf";
    static const char *const unprintable[] = {
        "\x1f",         "\xc2\x80",         "\xc1\xbf",         "\xe0\x9f\xbf",    "\xed\xbf\xbf",
        "\xef\xbf\xbf", "\xf0\x8f\xbf\xbf", "\xf4\x90\x80\x80", "\xf8\x88\x80\x80"};
    struct buffer text = {0};

    text_add_printable(&text, bytes_of(printable));
    assert_string_equal(text.data, printable);
    FOR_EACH_ROW (i, unprintable) {
        text.size = 0;
        text_add_printable(&text, bytes_of(unprintable[i]));
        assert_int_equal(text.size, strlen("\\xff") * strlen(unprintable[i]));
    }
    text.size = 0;
    text_add_printable(&text, (struct bytes){"\xe2\x82\xac", 2}); /* the last byte is cut off */
    assert_string_equal(text.data, "\\xe2\\x82");
    buffer_fini(&text);
}

TEST_NO_FIXTURE(duration_prints_hours_minutes_and_seconds)
{
    struct buffer text = {0};

    text_add_duration(&text, 1999);
    buffer_add_char(&text, '|');
    text_add_duration(&text, INT64_C(61500000));
    buffer_add_char(&text, '|');
    text_add_duration(&text, INT64_C(7200000000));
    buffer_add_char(&text, '|');
    text_add_duration(&text, INT64_C(59999000));
    buffer_add_char(&text, '|');
    text_add_duration(&text, INT64_C(60000000));
    buffer_add_char(&text, '|');
    text_add_duration(&text, INT64_C(3600000000));

    assert_string_equal(text.data,
                        "0.001 s|1 min 1.500 s|2 h 0 min 0.000 s|59.999 s|1 min 0.000 s|1 h 0 min 0.000 s");
    buffer_fini(&text);
}

RUN_TESTS
