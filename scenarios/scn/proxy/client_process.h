/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_CLIENT_PROCESS_H
#define SCN_PROXY_CLIENT_PROCESS_H

/* The processes of a test that have connected to the proxy: which of them are workers, and how to kill one.
 * /proc tells. */

#include "mockd/base/bytes.h"

#include <sys/types.h>

enum { PARENTS_MAX = 16 };

struct client_process {
    pid_t pid;
    int handle; /* its pidfd, which never means another process that gets the same PID later */
    pid_t parents[PARENTS_MAX]; /* who has started it, who has started that, and so on, up to scn; then 0 */
};

/* In the order of their first connections. All zero: none. */
struct client_processes {
    struct client_process *list;
    size_t count;
};

/* True if this system tells which process has opened a connection. */
bool client_processes_are_known(void);

/* Returns the index of the process at the other end of a connection to 127.0.0.1, which it adds if it is new;
 * or -1 if it was not started by `root`, or has gone. Of several that share the socket, it is the one that
 * has started the others. */
int client_processes_find(struct client_processes *processes, int fd, pid_t root);

/* How many of those that have started this process have connected too: 0 is the test itself, 1 a worker that
 * it has started. */
int client_processes_depth(const struct client_processes *processes, int index);

/* Kills a process, and all that it has started. */
void client_process_kill(const struct client_process *process);

void client_processes_fini(struct client_processes *processes);

#endif
