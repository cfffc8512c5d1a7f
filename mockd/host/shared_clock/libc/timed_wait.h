/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_TIMED_WAIT_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_TIMED_WAIT_H

/* Overrides the timed waits for a condition variable, a semaphore, a lock, a thread or a futex, whose
 * deadlines the kernel would compare with real time. In virtual time, such a wait runs the cluster, and keeps
 * trying the operation until it succeeds or the deadline passes. */

/* Selects virtual or real time for the calling thread's waits. */
void clock_timed_waits_set_virtual(bool is_virtual);

#endif
