/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_UTF8_H
#define MOCKD_BASE_UTF8_H

/* Decides which of a user's bytes can be shown as text, and where they can be cut. Nothing here depends on
 * the locale or on the C library's version of Unicode, so every host produces the same output. */

#include "mockd/base/bytes.h"

/* The largest result of utf8_visible_size, which is that of a flag with seven tags. */
enum { UTF8_VISIBLE_SIZE_MAX = 32 };

/* Returns the size of the character at the start of `text`, which must not be empty, together with any
 * variation selector, joiner or tags that determine how it is drawn. Returns 0 if the first byte has to be
 * escaped: it is invalid, or starts a control character, an invisible character or a space other than ' '.
 * mockd/web/report/text.js has a copy of this rule. */
size_t utf8_visible_size(struct bytes text);

/* Returns true if no byte of `text` has to be escaped. */
bool utf8_is_visible(struct bytes text);

/* Returns the first valid character that has to be escaped, or an empty string. */
struct bytes utf8_find_invisible(struct bytes text);

/* Returns the first code point of `text`, or an empty string if `text` does not start with a valid one. */
struct bytes utf8_first(struct bytes text);

/* Returns the number of code points in `text`. */
size_t utf8_count(struct bytes text);

/* These return the start or the end of `text`, in at most `limit` bytes. They do not split a character or a
 * joined emoji, or separate a letter from its accent. */
struct bytes utf8_head(struct bytes text, size_t limit);
struct bytes utf8_tail(struct bytes text, size_t limit);

/* Like utf8_head, but for text with C escapes such as \xff, which it does not split either. */
struct bytes utf8_head_escaped(struct bytes text, size_t limit);

/* Appends the code points of `text`, such as "U+0065 U+0301", up to its first invalid byte. */
void utf8_print_code_points(struct bytes text, struct buffer *out);

/* Like vsnprintf, but truncates the result as utf8_head does. `size` must not be 0. */
[[gnu::format(printf, 3, 0)]]
void utf8_vformat(char *text, size_t size, const char *format, va_list args);

#endif
