/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_REDACTION_H
#define MOCKD_HARNESS_CONN_REDACTION_H

/* Replaces the passwords in clients' traffic with placeholders, for the event log and recordings. `names` is
 * the table of password_add. */

#include "mockd/base/arena.h"
#include "mockd/base/lang/vars.h"

struct client;

/* Returns `argv` itself if the request has no password, and otherwise a redacted copy in `arena`. */
const struct bytes *redact_request(struct vars *names, const struct bytes *argv, size_t argc,
                                   struct arena *arena);

/* Returns `input`, which causes a protocol error. If it may have a password, returns other input in `arena`
 * that causes the same error. */
struct bytes redact_invalid_input(struct bytes input, struct arena *arena);

/* Returns false if the client's latest output cannot contain a password, which is the usual case. */
bool reply_needs_redaction(const struct client *client);

/* Returns a redacted copy of `output` in `arena`. It may hold several replies, and may be truncated. */
struct bytes redact_reply(struct vars *names, struct bytes output, struct arena *arena);

#endif
