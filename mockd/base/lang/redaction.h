/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_LANG_REDACTION_H
#define MOCKD_BASE_LANG_REDACTION_H

/* Keeps passwords out of reports. Code that knows the syntax of a text marks each password in it. On output,
 * a placeholder replaces the password at that position, and elsewhere if it is a whole word of six or more
 * bytes. A position is an address, so marked text must outlive the redaction, and a copy has no marks. */

#include "mockd/base/lang/passwords.h"
#include "mockd/base/lang/words.h"
#include "mockd/base/table.h"

struct redaction {
    struct vars passwords; /* see password_add */
    struct table marks;    /* indexed by address */
    struct table kept;     /* see redaction_keep */
    struct arena arena;
};

/* Starts with the passwords in `known`, which keep their placeholders. */
void redaction_init(struct redaction *redaction, const struct vars *known);
void redaction_fini(struct redaction *redaction);

/* Marks `source` as the place of `password`, unless that is empty. */
void redaction_mark(struct redaction *redaction, struct bytes source, struct bytes password);

/* Marks the word that `text` starts with, unless it is a variable or a wildcard. Its quotes remain. */
void redaction_mark_word(struct redaction *redaction, struct bytes text);

/* Marks the passwords in the words of a request. */
void redaction_mark_request(struct redaction *redaction, struct bytes request);

/* Marks all of `source` if a request in its decoded form, `input`, has a password, even an incomplete one. */
void redaction_mark_resp(struct redaction *redaction, struct bytes source, struct bytes input);

/* Marks the password and returns true if `value`, which is written as `source`, is NAME=PASSWORD. */
bool redaction_mark_option(struct redaction *redaction, struct bytes source, struct bytes value);

/* Marks the passwords in a list of options and URLs, such as a command line. */
void redaction_mark_options(struct redaction *redaction, struct bytes options);

/* Keeps redaction_apply from changing copies of a path or command, and of its directory, in which a password
 * occurs by chance. It must have no password of its own. Call this after marking all passwords. */
void redaction_keep(struct redaction *redaction, struct bytes text);

/* Returns the placeholder of the password that was marked at the start of *text, and consumes that password.
 * Returns NULL if there is none. */
const char *redaction_consume_mark(const struct redaction *redaction, struct bytes *text);

/* Returns a NUL-terminated copy of `text` without passwords, which is allocated in `arena`. */
struct bytes redaction_apply(const struct redaction *redaction, struct bytes text, struct arena *arena);

#endif
