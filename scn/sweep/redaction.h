/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_REDACTION_H
#define SCN_SWEEP_REDACTION_H

#include "scn/sweep/sweep.h"

/* Initializes sweep->redaction with the passwords in --cluster, in the test's command line and in the
 * variables DISQUE_PASSWORD and REDISCLI_AUTH. */
void sweep_find_passwords(struct sweep *sweep);

/* Redacts `text` in place. */
void sweep_redact(const struct sweep *sweep, struct buffer *text);

/* These functions append an argument or the test's command line, quoted for the shell. They replace a
 * password only where it was parsed or is a whole argument or word of a script, and refer to any environment
 * variable that holds it, so that the command runs as printed. `is_script` is for the argument of `sh -c`. */
void sweep_add_shell_word(const struct sweep *sweep, const char *word, bool is_script, struct buffer *out);
void sweep_add_test_command(const struct sweep *sweep, struct buffer *out);

#endif
