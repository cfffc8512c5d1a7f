/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_PRINTABLE_H
#define MOCKD_BASE_PRINTABLE_H

/* Output of users' text. Scenarios, paths, arguments and replies may contain terminal escape sequences, so
 * print them only with these functions. */

#include "mockd/base/bytes.h"

#include <stdio.h>

/* Appends `bytes` as valid UTF-8. Whatever utf8_visible_size rejects, other than LF, tab and CRLF, is
 * escaped as \xHH. */
void text_add_printable(struct buffer *text, struct bytes bytes);

/* Like text_add_printable, but also escapes line breaks. */
void text_add_printable_line(struct buffer *text, struct bytes bytes);

/* These functions print with the same escaping as text_add_printable. */
void text_print(struct bytes bytes, FILE *out);
[[gnu::format(printf, 2, 3)]]
void text_printf(FILE *out, const char *format, ...);

/* Appends `word` as a single shell argument of printable characters, quoting it if necessary. */
void buffer_add_shell_word(struct buffer *buffer, const char *word);

#endif
