/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_REDACTION_H
#define SCN_RUNNER_REDACTION_H

/* Keeps a scenario's passwords out of its reports, using the same placeholders as its event log. */

#include "mockd/base/arena.h"
#include "mockd/lang/vars.h"

struct failure;
struct run;
struct scenario;

struct redaction {
    struct vars passwords;
    struct arena arena; /* owns the redacted text */
};

/* Collects the passwords in the scenario's source, and those that `run`, which may be NULL, has sent. */
void redaction_init(struct redaction *redaction, const struct scenario *scenario, const struct run *run);

/* Like redaction_init, but skips the source. This suffices if none of the steps will be shown. */
void redaction_init_from_run(struct redaction *redaction, const struct run *run);

void redaction_fini(struct redaction *redaction);

/* These functions return a copy without passwords. Its text is NUL-terminated. redaction_apply takes text in
 * a scenario's syntax, whereas in other output, only the collected passwords are recognized. */
struct bytes redaction_apply(struct redaction *redaction, struct bytes text);
struct bytes redaction_apply_to_output(struct redaction *redaction, struct bytes text);
struct failure redaction_apply_to_failure(struct redaction *redaction, const struct failure *failure);

#endif
