/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_CLIENT_PROCESS_H
#define SCN_PROXY_CLIENT_PROCESS_H

/* Uses /proc to track the proxy's client processes, so that a fault can identify and kill a worker. */

#include "mockd/base/bytes.h"

#include <sys/types.h>

enum { PARENTS_MAX = 16 };

struct client_process {
    pid_t pid;
    int handle;                 /* pidfd, which is safe against PID reuse */
    pid_t parents[PARENTS_MAX]; /* ancestor PIDs below the root process, nearest first; zero-padded */
};

/* Client processes, in the order in which they first connected. A zero-initialized list is empty. */
struct client_processes {
    struct client_process *list;
    size_t count;
};

/* Returns true if /proc is available to determine which process owns a connection. */
bool can_identify_client_processes(void);

/* Returns the index of the process at the other end of the loopback connection `fd`, adding the process to
 * the list if necessary. Returns -1 if the process has exited or is not a descendant of `root`. If a process
 * shares the socket with its children, the parent is chosen. */
int client_processes_find(struct client_processes *processes, int fd, pid_t root);

/* Returns the number of the process's ancestors that are also clients of the proxy. The result is 0 for the
 * test itself and 1 for a worker started by the test. */
int client_processes_depth(const struct client_processes *processes, int index);

/* Kills a process and all of its descendants. */
void client_process_kill(const struct client_process *process);

void client_processes_fini(struct client_processes *processes);

#endif
