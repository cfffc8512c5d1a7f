/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_HOST_H
#define MOCKD_REAL_ENGINE_HOST_H

/* The operations on processes and files that the real engine needs. The core performs no I/O, so whoever
 * creates a cluster supplies them; see real/host/processes.h. */

#include "mockd/base/bytes.h"

struct real_process;

enum { REAL_ARGUMENTS_MAX = 3, REAL_FILES_MAX = 3 };

/* Unused entries are zero. */
struct real_launch {
    const char *arguments[REAL_ARGUMENTS_MAX];
    struct {
        const char *name;
        struct bytes contents;
    } files[REAL_FILES_MAX];
};

struct real_host {
    const char *version; /* the first line that the executable prints for --version */

    /* Starts disque-server with the preloaded library, in a new directory with the given files. Returns NULL
     * and appends the reason to `error` if that fails. */
    struct real_process *(*spawn)(const struct real_host *host, const struct real_launch *launch,
                                  struct buffer *error);

    /* Sends the records of one frame (see protocol.h), and appends those of the answer to `output`. Returns
     * false if the process has died or does not answer. */
    bool (*exchange)(struct real_process *process, struct bytes input, struct buffer *output);

    /* Returns true if the process has died since its last answer. Does not wait. */
    bool (*has_died)(const struct real_process *process);

    /* Appends the contents of a file in the process's directory. Returns false if there is no such file. */
    bool (*read_file)(struct real_process *process, const char *name, struct buffer *contents);

    /* Removes the process's directory, kills it and frees `process`. */
    void (*end)(struct real_process *process);
};

#endif
