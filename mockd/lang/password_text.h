/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_LANG_PASSWORD_TEXT_H
#define MOCKD_LANG_PASSWORD_TEXT_H

/* Redacts passwords in text that a user wrote, such as a step, a scenario or a command line. `names` is the
 * table of password_print_placeholder. Redacting the result again does not change it. */

#include "mockd/base/arena.h"
#include "mockd/lang/vars.h"

/* Returns `text` without the passwords that its syntax marks, and adds them to `names`. These are:
 * - a value, as in config.requirepass=VALUE, password=VALUE or --password VALUE;
 * - the password in a URL;
 * - the passwords of a request in a step or a redis-cli command.
 * If `names` is NULL, each becomes "(password)". The result is NUL-terminated, and allocated in `arena`. */
struct bytes password_text_redact_marked(struct vars *names, struct bytes text, struct arena *arena);

/* Like password_text_redact_marked, but replaces the passwords in `names` wherever they form a whole word.
 * Those with fewer than six characters are kept, because they also occur by chance. */
struct bytes password_text_redact_known(const struct vars *names, struct bytes text, struct arena *arena);

/* Applies both of the above. */
struct bytes password_text_redact(struct vars *names, struct bytes text, struct arena *arena);

#endif
