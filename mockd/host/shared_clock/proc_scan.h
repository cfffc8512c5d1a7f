/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_PROC_SCAN_H
#define MOCKD_HOST_SHARED_CLOCK_PROC_SCAN_H

/* Reads from /proc what a group of threads or processes is doing.
 *
 * A scan is not atomic: a thread that it has already read can be woken by one that it has not. A group is
 * therefore idle only if two scans in a row say so, and have the same fingerprint. */

#include "mockd/host/os/process_tree.h"
#include "mockd/host/shared_clock/idle_call.h"

#include <stdint.h>

/* Set `children` and zero the rest to get the scan of an empty group. */
struct proc_scan {
    const struct id_list *children; /* the processes that belong to the test, apart from this one */
    enum proc_state state;
    uint64_t fingerprint; /* changes whenever a thread has run */
};

/* Adds the threads of a process, which may have ended. */
void proc_scan_add_process(struct proc_scan *scan, pid_t pid);

/* Adds the threads of this process, except for the calling one and `ignored_tid`. */
void proc_scan_add_other_threads(struct proc_scan *scan, pid_t ignored_tid);

/* Replaces the contents of `list` with this process's descendants, apart from those in `ignored` and their
 * own descendants. This reads every process on the machine. */
void proc_scan_list_descendants(struct id_list *list, const struct id_list *ignored);

/* Returns a number that changes whenever a process is created, or 0 if the system does not provide it. */
long proc_scan_read_last_pid(void);

#endif
