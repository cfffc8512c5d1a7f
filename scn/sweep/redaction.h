/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_REDACTION_H
#define SCN_SWEEP_REDACTION_H

/* Keeps passwords out of a sweep's reports. A sweep knows those in --cluster, in the test's command line and
 * in the variables DISQUE_PASSWORD and REDISCLI_AUTH. */

#include "scn/sweep/sweep.h"

/* Appends the test's command line, quoted for the shell, without its passwords. */
void sweep_add_redacted_command(const struct sweep *sweep, struct buffer *out);

/* Redacts text that quotes a command line or cluster options, in place. */
void sweep_redact_text(const struct sweep *sweep, struct buffer *text);

/* Appends a redacted, NUL-terminated shell command. Where an environment variable such as DISQUE_PASSWORD
 * holds a password, a reference to it replaces the placeholder, so that the command runs as printed. */
void sweep_add_runnable_command(const struct sweep *sweep, struct bytes command, struct buffer *out);

void sweep_redact_error(struct sweep *sweep);

/* Redacts the test's output in place. Its syntax is unknown, so only known passwords are replaced. */
void sweep_redact_output(const struct sweep *sweep, struct buffer *output);

#endif
