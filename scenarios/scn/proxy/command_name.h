/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_COMMAND_NAME_H
#define SCN_PROXY_COMMAND_NAME_H

/* Assigns names such as LPUSH or BRPOP to the commands that a test sends.
 *
 * Redis queue libraries rely on scripts, so each script counts as a separate command, whether it is run with
 * EVAL or EVALSHA. A script is named TITLE#HASH after its first words and four digits of its SHA-1, as in
 * adds-a-job-to-the-queue#3f2a. If its first argument selects a subcommand, that is appended, as in
 * dispatch#77d0:fetch. Blocking pops include the key, to distinguish BRPOP:orders from BRPOP:replies.
 *
 * A full name never depends on other commands. Reports show only the components needed to make a name unique
 * within the test, and users may abbreviate names in the same way. */

#include "mockd/base/arena.h"

struct script {
    char hash[41];
    struct bytes name; /* name in the form TITLE#HASH */
    struct bytes text;
};

/* The scripts that a test has sent so far. A zero-initialized list is empty. */
struct scripts {
    struct script *list;
    size_t count;
};

/* Returns an uppercase copy of `word`, allocated in `arena`. Command names are case-insensitive. */
struct bytes command_uppercase(struct arena *arena, struct bytes word);

/* Returns the request's command name, allocated in `arena`. Adds any script in the request to `scripts`. */
struct bytes command_derive_name(struct scripts *scripts, struct arena *arena, const struct bytes *argv,
                                 size_t argc);

bool command_is_pop(struct bytes name);

bool command_is_script(struct bytes name);

/* Returns `name` without its #HASH, :WORD or :KEY suffixes. */
struct bytes command_get_base_name(struct bytes name);

/* Returns true if `name` matches `wanted`, which may omit the #HASH, :WORD or :KEY suffixes. */
bool command_matches(struct bytes name, struct bytes wanted);

/* Returns `name` without the suffixes that are not needed to distinguish it from the other `names`. For
 * example, returns "dispatch:fetch" if the test also sends "dispatch:ack", and "dispatch" otherwise. */
struct bytes command_shorten(struct arena *arena, struct bytes name, const struct bytes *names, size_t count);

#endif
