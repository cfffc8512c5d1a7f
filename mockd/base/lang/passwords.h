/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_PASSWORDS_H
#define MOCKD_BASE_LANG_PASSWORDS_H

/* Password redaction. Recordings and reports may be shared, so passwords are replaced with placeholders such
 * as password1. Equal passwords share a placeholder, so that AUTH gives the same results on replay. */

#include "mockd/base/lang/vars.h"

/* Returns true if `text`, such as the name of a parameter, suggests that a password follows. */
bool mentions_password(struct bytes text);

/* Returns true for the name of a command whose arguments can include a password. */
bool is_password_command(struct bytes name);

/* Returns true for the name of an option that holds a password, such as --password or REDISCLI_AUTH. */
bool is_password_option(struct bytes name);

/* Returns true if a password follows the NUL-terminated `word` on a command line. Call this for each word,
 * in order, with a flag that is initially false. */
bool is_password_flag(struct bytes word, bool *is_redis_cli);

/* Returns the index from which a request's arguments may be passwords, or `argc` if none may be. */
size_t find_first_password(const struct bytes *argv, size_t argc);

/* Returns the placeholder of `password`, which is assigned on first use. `names` records the placeholders,
 * owns the result, and must be zero-initialized before the first call. */
const char *password_add(struct vars *names, struct bytes password);

/* Adds the passwords of another table, in order. */
void password_add_all(struct vars *names, const struct vars *other);

/* Returns true for password1 to password99. A higher number is more likely a real password. */
bool password_is_placeholder(struct bytes word);

/* Appends each word of a request after a space, omitting passwords and shortening long words. */
void request_print_redacted(const struct bytes *argv, size_t argc, struct buffer *out);

#endif
