/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_ERROR_H
#define DISQ_BASE_ERROR_H

/* Helpers for formatting error messages and mapping Disque's error replies to error codes. */

#include "disq/disq.h"

enum { DISQ_ERROR_TEXT_SIZE = 256 };

/* Formats an error message into `text`, which must be NULL or hold DISQ_ERROR_TEXT_SIZE bytes. Returns
 * `error` so that the caller can set the message and return in one statement. */
[[gnu::format(printf, 3, 4)]]
int disq_format_error(char *text, int error, const char *format, ...);

/* Returns the error code for a reply such as "NOJOB unknown job", or DISQ_SERVER_ERROR if it is not
 * recognized. */
int disq_error_from_reply(const char *line, size_t size);

/* Returns true if `error` represents an error reply from Disque rather than a client-side error. */
bool disq_error_is_from_server(int error);

#endif
