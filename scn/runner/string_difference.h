/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_STRING_DIFFERENCE_H
#define SCN_RUNNER_STRING_DIFFERENCE_H

/* Shows where two strings first differ, even if they are long or look alike. */

#include "mockd/base/bytes.h"

struct string_difference {
    size_t offset; /* of the first character that differs; a character includes its accents */
    bool is_ascii; /* true if neither string has a non-ASCII character there */
};

struct string_difference string_difference_find(struct bytes first, struct bytes second);

/* Appends a quoted excerpt of `text`, which is one of the two strings, around the difference. Unless the
 * difference is in ASCII, the character's code points follow, as in `"été" (with U+0065 U+0301)`. */
void string_difference_print(const struct string_difference *difference, struct bytes text,
                             struct buffer *out);

#endif
