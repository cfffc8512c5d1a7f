/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_WILDCARD_H
#define TESTS_SUPPORT_WILDCARD_H

/* Wildcard patterns, for checking the key words and values of a message without depending on its wording. */

#include "tests/support/test.h"

/* Asserts that all of `text` matches `pattern`, in which `*` matches any text within a line and `**` matches
 * any text, including newlines. */
#define assert_matches(text, pattern) assert_matches_at(text, pattern, __FILE__, __LINE__)

static inline bool wildcard_matches(const char *text, const char *pattern)
{
    bool spans_lines;

    for (; *pattern != '*'; text++, pattern++)
        if (*pattern != *text || *pattern == '\0')
            return *pattern == *text;
    spans_lines = pattern[1] == '*';
    for (; !wildcard_matches(text, pattern + (spans_lines ? 2 : 1)); text++)
        if (*text == '\0' || (*text == '\n' && !spans_lines))
            return false;
    return true;
}

static inline void assert_matches_at(const char *text, const char *pattern, const char *file, int line)
{
    if (!wildcard_matches(text, pattern))
        fail_msg("%s:%d: expected a match for \"%s\", got:\n%s", file, line, pattern, text);
}

#endif
