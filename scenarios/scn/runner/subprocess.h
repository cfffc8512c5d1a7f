/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_SUBPROCESS_H
#define SCN_RUNNER_SUBPROCESS_H

/* Runs a program, and ends whatever it has started, even if scn is killed. */

#include "mockd/base/arena.h"
#include "mockd/base/vars.h"

#include <sys/types.h>

struct exit_info {
    int error;  /* errno if the program could not be started; then the status is 0 */
    int status; /* see waitpid */
    bool done;  /* the supervisor has nothing left to do but to end */
};

struct cpu_usage {
    bool is_ready;  /* a thread runs, or would if it had a processor or its data from the disk */
    int64_t ran_us; /* how long all threads have run, except those that have ended */
};

/* All zero: no program runs. */
struct subprocess {
    pid_t supervisor;            /* the process that starts and ends it */
    struct exit_info *exit_info; /* how the last one has ended; the supervisor writes it */
    int output_fd;               /* from which to read what the program prints; -1: nowhere */
    struct buffer output;        /* the last 64 KB or more of it */
};

/* Returns a copy of a command line, in which each name in braces, such as {port}, is replaced by its value.
 * Both end with NULL. */
char **subprocess_expand(const struct vars *places, char *const *argv, struct arena *arena);

/* Starts a program, which prints to these descriptors, or where scn does if output_fd is -1. It has a process
 * group of its own, because scripts end theirs by `kill 0`. Returns 0 or an errno. */
int subprocess_spawn(char *const *argv, int output_fd, int error_fd, pid_t *pid);

/* Starts a program. argv ends with NULL. Its output is read, unless `shows_output`. Returns 0 or an errno. */
int subprocess_start(struct subprocess *program, char *const *argv, bool shows_output);

/* Returns true once the program has ended, and so have all processes that it had started. */
bool subprocess_has_exited(struct subprocess *program);

/* Adds what a process and all that it has started do now. */
void subprocess_observe(pid_t process, struct cpu_usage *activity);

/* Kills the program and all that it has started. subprocess_has_exited is soon true. */
void subprocess_kill(const struct subprocess *program);

/* Kills the program if it runs, and waits for its end. */
void subprocess_fini(struct subprocess *program);

#endif
