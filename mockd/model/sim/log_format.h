/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_LOG_FORMAT_H
#define MOCKD_MODEL_SIM_LOG_FORMAT_H

#include "mockd/base/bytes.h"

/* Converts log events to text, in the format of docs/reference/reports.md. */

struct log;
struct log_event;

/* Limit for a queue name, and for an argument that follows a long one. */
enum { LOG_QUOTED_SIZE_MAX = 64 };

/* Returns a prefix of `reply` that has the same text as the whole, and is all that the log has to store. */
struct bytes log_shorten_reply(struct bytes reply);

/* Replaces the contents of `text` with the text of an event that comes from log_store_read. OS-assigned ports
 * vary between runs, so they become placeholders such as $A.port. */
void log_generate_text(const struct log *log, const struct log_event *event, struct buffer *text);

/* Appends the line of an event that comes from log_events, without a newline. Truncates long text, and
 * replaces control characters with spaces. */
void log_print_event(const struct log_event *event, struct buffer *out);

#endif
