/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_PROCESS_TREE_H
#define MOCKD_HOST_OS_PROCESS_TREE_H

/* Starts, inspects and kills trees of processes. */

#include <stdio.h>
#include <sys/types.h>

/* A list of process or thread IDs. A zero-initialized list is empty. The owner frees `ids`. */
struct id_list {
    pid_t *ids;
    size_t count;
};

struct proc_stat {
    pid_t id;
    char state; /* a letter from proc(5), such as 'R' */
    pid_t parent;
    unsigned flags;
    long cpu_ticks;  /* includes the children that have been reaped */
    int exit_signal; /* unless this is SIGCHLD, an ordinary wait does not see the process */
};

/* The owner frees `items`. */
struct process_list {
    struct proc_stat *items;
    size_t count;
};

enum { WHOLE_PROCESS = 0 }; /* in place of a thread ID */

void id_list_add(struct id_list *list, pid_t id);

/* Returns the numbered entries of a directory, or none if it is gone. */
struct id_list process_tree_list_ids(const char *path);
struct id_list process_tree_list_threads(pid_t process);

/* Returns zeros if the process or thread is gone. */
struct proc_stat process_tree_read_stat(pid_t process, pid_t thread);

/* Reads every process on the machine, because not every kernel has /proc/PID/task/TID/children. That file can
 * also omit a child while another exits. */
struct process_list process_tree_list_all(void);

/* These functions return the descendants of `root`, including zombies, with parents before their children. */
struct process_list process_tree_select_descendants(const struct process_list *all, pid_t root);
struct process_list process_tree_list_descendants(pid_t root);

/* Returns a descriptor of the thread for the socket, or -1. A process ID stands for its main thread. */
int process_tree_find_socket(pid_t thread, ino_t inode);
bool process_tree_has_socket_at(pid_t thread, int fd, ino_t inode);

/* Returns true if the caller is not permitted to see the thread's descriptors. */
bool process_tree_is_hidden(pid_t thread);

/* Spawns a program with the given stdout and stderr, which are inherited if `output_fd` is -1. The program
 * gets its own process group, because scripts often clean up with `kill 0`. Returns 0 or an errno value. */
int process_tree_spawn(char *const *argv, int output_fd, int error_fd, pid_t *pid);

/* Spawns a program that inherits stderr, and returns its stdout. Returns NULL and sets errno on failure. */
FILE *process_tree_spawn_piped(char *const *argv, pid_t *pid);

/* Reaps all exited children. Returns true if any children are still running. */
bool process_tree_has_children(void);

/* Kills and reaps all descendants. The caller must be a subreaper with one thread, and block SIGCHLD. */
void process_tree_kill_descendants(void);

/* Closes all close-on-exec descriptors except `kept`, as exec would. */
void process_tree_close_cloexec_fds(int kept);

#endif
