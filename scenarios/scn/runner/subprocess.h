/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_SUBPROCESS_H
#define SCN_RUNNER_SUBPROCESS_H

/* Runs a program, and ends whatever it has started, even if scn is killed. */

#include "mockd/base/arena.h"
#include "mockd/base/vars.h"

#include <sys/types.h>

struct ending {
    int error;    /* errno if the program could not be started; then the status is 0 */
    int status;   /* see waitpid */
    bool is_over; /* the supervisor has nothing left to do but to end */
};

struct activity {
    bool is_ready;  /* a thread runs, or would if it had a processor or its data from the disk */
    int64_t ran_us; /* how long all threads have run, except those that have ended */
};

/* All zero: no program runs. */
struct program {
    pid_t supervisor;      /* the process that starts and ends it */
    struct ending *ending; /* how the last one has ended; the supervisor writes it */
    int output_fd;         /* from which to read what the program prints; -1: nowhere */
    struct buffer output;  /* the last 64 KB or more of it */
};

/* Returns a copy of a command line, in which each name in braces, such as {port}, is replaced by its value.
 * Both end with NULL. */
char **program_fill_in(const struct vars *places, char *const *argv, struct arena *arena);

/* Starts a program, which prints to these descriptors, or where scn does if output_fd is -1. It has a process
 * group of its own, because scripts end theirs by `kill 0`. Returns 0 or an errno. */
int program_spawn(char *const *argv, int output_fd, int error_fd, pid_t *pid);

/* Starts a program. argv ends with NULL. Its output is read, unless `shows_output`. Returns 0 or an errno. */
int program_start(struct program *program, char *const *argv, bool shows_output);

/* Returns true once the program has ended, and so have all processes that it had started. */
bool program_has_ended(struct program *program);

/* Adds what a process and all that it has started do now. */
void program_observe(pid_t process, struct activity *activity);

/* Kills the program and all that it has started. program_has_ended is soon true. */
void program_kill(const struct program *program);

/* Kills the program if it runs, and waits for its end. */
void program_fini(struct program *program);

#endif
