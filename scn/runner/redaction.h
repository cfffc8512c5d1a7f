/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_REDACTION_H
#define SCN_RUNNER_REDACTION_H

#include "mockd/base/lang/redaction.h"

struct failure;
struct run;
struct scenario;

/* Initializes `redaction` with the scenario's passwords. Those that `run`, which may be NULL, has sent have
 * the same placeholders as in its event log. */
void redaction_init_scenario(struct redaction *redaction, const struct scenario *scenario,
                             const struct run *run);

/* These functions return a copy without passwords, which is allocated in `arena`. */
const char *redaction_apply_to_reply(struct redaction *redaction, const char *reply, struct arena *arena);
struct failure redaction_apply_to_failure(struct redaction *redaction, const struct failure *failure,
                                          struct arena *arena);

#endif
