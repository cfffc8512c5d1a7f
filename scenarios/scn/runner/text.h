/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_TEXT_H
#define SCN_RUNNER_TEXT_H

/* Text for people, reports and shells. */

#include "mockd/base/arena.h"

#include <stdio.h>

/* Adds the bytes as valid UTF-8, with \xHH for invalid bytes and for control characters except \n, \t and
 * \r\n. */
void text_add_printable(struct buffer *text, struct bytes bytes);

/* Prints them so. What scenarios, paths and servers say must not reach a terminal in another way: it could
 * have commands for it. */
void text_print(struct bytes bytes, FILE *out);

/* Adds a word as a shell reads it, in quotes if it needs them. */
void text_add_shell_word(struct buffer *text, const char *word);

/* Adds a duration for people to read: "1 h 2 min 3.500 s". */
void text_add_duration(struct buffer *text, int64_t duration_us);

/* Appends the last `max` lines of a text, each with a margin: there a test says what is wrong. Before them it
 * says how many are left out. */
void text_add_lines(struct buffer *out, struct bytes text, size_t max, const char *margin);

#endif
