/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_LANG_PASSWORDS_H
#define MOCKD_LANG_PASSWORDS_H

/* Password redaction. Recordings and reports may be shared, so passwords are replaced with placeholders such
 * as password1. Equal passwords share a placeholder, so that AUTH gives the same results on replay. */

#include "mockd/lang/vars.h"

/* Returns true if `text`, such as the name of a parameter, suggests that a password follows. */
bool mentions_password(struct bytes text);

/* Returns true for the name of a command whose arguments can include a password. */
bool is_password_command(struct bytes name);

/* Returns the index from which a request's arguments may be passwords, or `argc` if none may be. */
size_t find_first_password(const struct bytes *argv, size_t argc);

/* Returns true for a whole request that was sent as one word, such as "AUTH secret". */
bool is_unsplit_password_request(struct bytes word);

/* Assigns a placeholder to `password`, unless it has one. `names` records the placeholders assigned so far
 * and must be zero-initialized before the first call. */
void password_add(struct vars *names, struct bytes password);

/* Like password_add, but also appends the placeholder. */
void password_print_placeholder(struct vars *names, struct bytes password, struct buffer *out);

/* Returns true for password1 to password99. A higher number is more likely a real password. */
bool password_is_placeholder(struct bytes word);

/* Assigns a placeholder to any password in `config`, whose lines have the form "NAME VALUE". */
void password_add_configured(struct vars *names, struct bytes config);

/* Appends each word of a request after a space, omitting passwords and shortening long words. */
void request_print_redacted(const struct bytes *argv, size_t argc, struct buffer *out);

#endif
