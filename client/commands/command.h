/* SPDX-License-Identifier: MIT */
#ifndef DISQ_COMMANDS_COMMAND_H
#define DISQ_COMMANDS_COMMAND_H

/* What most commands have in common: one request to the home node, and a reply of a simple type. */

#include "client/state/call.h"

enum { DISQ_NUMBER_SIZE = 24 }; /* room for a number in digits */

/* Creates a call with one request, whose arguments the caller adds to *writer. Returns what disq_call_begin
 * does. */
int disq_call_begin_one(struct disq *client, const struct disq_command *command, struct disq_call **call,
                        struct disq_writer **writer);

/* Does all this for a command to the home node. DISQ_INVALID if an argument is NULL. */
int disq_call_start(struct disq *client, const struct disq_command *command, const struct disq_bytes *args,
                    size_t count);

/* Arguments for disq_call_start. Size 0 means that the queue's name is a C string. */
struct disq_bytes disq_queue_arg(const char *queue, size_t size);
struct disq_bytes disq_text_arg(const char *text);

/* For on_reply: accept the status OK, an integer, a string, or any reply. */
int disq_on_ok(struct disq_request *request, struct disq_conn *conn, const struct disq_reply *reply);
int disq_on_number(struct disq_request *request, struct disq_conn *conn, const struct disq_reply *reply);
int disq_on_string(struct disq_request *request, struct disq_conn *conn, const struct disq_reply *reply);
int disq_on_any(struct disq_request *request, struct disq_conn *conn, const struct disq_reply *reply);

#endif
