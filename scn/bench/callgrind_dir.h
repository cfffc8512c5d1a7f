/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_CALLGRIND_DIR_H
#define SCN_BENCH_CALLGRIND_DIR_H

/* The temporary directory in which the processes of a command leave their profiles and valgrind's log.
 *
 * The log is a FIFO that carries a trace of the system calls. Only their arguments distinguish a read of CPU
 * time, which is a system call natively too, from the clock reads that valgrind turns into one. */

#include "mockd/base/bytes.h"

#include <glob.h>

struct callgrind_dir {
    struct buffer profile_option; /* the two options that make callgrind write here */
    struct buffer log_option;
    int64_t kernel_clock_reads; /* reads of a clock that the vDSO does not provide */
    struct buffer messages;     /* the log without the trace */

    /* The remaining fields are private. */
    char path[32];
    int log_fd;
    struct buffer unparsed; /* the log's incomplete last line */
    size_t moved_count;
};

/* Creates the directory. Returns 0, or an errno value. Call callgrind_dir_fini in either case. */
int callgrind_dir_init(struct callgrind_dir *dir);

/* Reads the log, and keeps new profiles from being overwritten. Call this every CALLGRIND_DIR_POLL_MS while
 * the command runs, and once more when it has ended. */
void callgrind_dir_poll(struct callgrind_dir *dir);
enum { CALLGRIND_DIR_POLL_MS = 10 };

/* Lists the profiles. The caller must free `paths` with globfree. */
void callgrind_dir_list_profiles(const struct callgrind_dir *dir, glob_t *paths);

/* Removes the directory and its contents. */
void callgrind_dir_fini(struct callgrind_dir *dir);

#endif
