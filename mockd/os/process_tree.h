/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_OS_PROCESS_TREE_H
#define MOCKD_OS_PROCESS_TREE_H

/* Starts, inspects and kills trees of processes, for scn and for `mockd supervise`. */

#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

/* Spawns a program with the given stdout and stderr, which are inherited if `output_fd` is -1. The program
 * gets its own process group, because scripts often clean up with `kill 0`. Returns 0 or an errno value. */
int process_tree_spawn(char *const *argv, int output_fd, int error_fd, pid_t *pid);

/* Reaps all exited children. Returns true if any children are still running. */
bool process_tree_has_children(void);

/* Kills and reaps all descendants. The caller must be a subreaper with one thread, and block SIGCHLD. */
void process_tree_kill_descendants(void);

/* Closes all close-on-exec descriptors except `kept`, as exec would. */
void process_tree_close_cloexec_fds(int kept);

/* Opens a file in a thread's directory in /proc for reading. Returns NULL if the thread is gone. */
FILE *process_tree_open_thread_file(pid_t process, pid_t thread, const char *name);

#endif
