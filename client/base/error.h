/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_ERROR_H
#define DISQ_BASE_ERROR_H

/* What errors mean: those that stand for an error reply of Disque, and texts about arguments. */

#include "client/disq.h"

enum { DISQ_ERROR_TEXT_SIZE = 256 };

/* Writes why there is an error to `text`, which has room for DISQ_ERROR_TEXT_SIZE bytes or is NULL. Returns
 * the error. */
int disq_explain(char *text, int error, const char *format, ...) __attribute__((format(printf, 3, 4)));

/* The code for the text of an error reply, such as "NOJOB unknown job". DISQ_ERR if it has no code. */
int disq_error_of_reply(const char *line, size_t size);

/* True for the codes that disq_error_of_reply returns. */
bool disq_error_is_reply(int error);

#endif
