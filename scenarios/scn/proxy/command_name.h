/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_COMMAND_NAME_H
#define SCN_PROXY_COMMAND_NAME_H

/* How the commands of a test are called: LPUSH, BRPOP. Libraries for queues on Redis do most by scripts, so
 * each script is a command of its own, whichever of EVAL and EVALSHA runs it. Its name is TITLE#HASH, the
 * first words of the script and four digits of its SHA-1: adds-a-job-to-the-queue#3f2a. If the script does
 * several things, and its first argument tells which, that follows: dispatch#77d0:fetch.
 *
 * A client may wait for jobs, and for replies of other clients: BRPOP:orders is told from BRPOP:answers.
 *
 * A name does not depend on other commands. People see only what tells it from the other commands of the
 * test, and may leave out the same. */

#include "mockd/base/arena.h"

struct script {
    char hash[41];
    struct bytes name; /* TITLE#HASH */
    struct bytes text;
};

/* The scripts that a test has sent so far. All zero: none. */
struct scripts {
    struct script *list;
    size_t count;
};

/* Returns the word in capital letters, as clients may write a command in either way. */
struct bytes capitals(struct arena *arena, struct bytes word);

/* Returns the name of the command in this request, in the arena. Notes the script that the request has. */
struct bytes command_name(struct scripts *scripts, struct arena *arena, const struct bytes *argv,
                          size_t argc);

/* True if the command waits until there is something in one of its keys, and then takes it. */
bool command_is_pop(struct bytes name);

/* True if that is the name of a script. */
bool command_is_script(struct bytes name);

/* The name without #HASH and :WORD or :KEY. */
struct bytes command_title(struct bytes name);

/* True if `wanted`, in which #HASH and what follows a colon may be left out, is a name of this command. */
bool command_is(struct bytes name, struct bytes wanted);

/* Returns what people need of a name, to tell it from the `count` names of a test: "adds-a-job-to-the-queue"
 * if no other script has this title, "dispatch:fetch" if the test also sends "dispatch:ack". */
struct bytes command_shorten(struct arena *arena, struct bytes name, const struct bytes *names, size_t count);

#endif
