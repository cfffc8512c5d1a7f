/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_HOST_PROCESSES_H
#define MOCKD_REAL_HOST_PROCESSES_H

/* Implements struct real_host with processes and temporary directories. */

#include "mockd/real/engine/host.h"

enum real_parentage {
    REAL_CHILDREN, /* the processes are children of this one, which reaps them */
    REAL_DETACHED, /* each has a keeper, because the program under test may wait for its own children */
};

struct process_host {
    struct real_host base;
    const char *executable;
    enum real_parentage parentage;
};

/* `executable` is borrowed. It must be an absolute path, or a name to search for in PATH. */
void process_host_init(struct process_host *host, const char *executable, enum real_parentage parentage);

/* The preloaded library. It is embedded, so that no program has to find a file of the right build, and a
 * static executable needs nothing beside it. */
extern const unsigned char real_library[];
extern const size_t real_library_size;

#endif
