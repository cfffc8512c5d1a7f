/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_REAL_WAITS_H
#define MOCKD_SERVER_REAL_WAITS_H

/* Keeps the shared clock from expiring a deadline on a child process or a thread, which run in real time.
 *
 * The clock may skip while they are idle (see proc_scan.h), because only the program can wake them.
 * Otherwise:
 * - A child that the test started fails the test, unless it exits or becomes idle after a little computation,
 *   as it does while it starts.
 * - A timed wait that another thread could end first waits for that in real time. Unlike a sleep, it usually
 *   ends early, and then takes no virtual time. The test fails if too many such waits run to their end. */

#include "mockd/server/proc_scan.h"

#include <stdbool.h>

struct watchdog;

/* The fields are private to real_waits.c. */
struct real_waits {
    struct watchdog *watchdog;
    struct id_list old_children; /* predate the test, such as the tee in `./test > >(tee log)` */
    struct id_list children;     /* the test's descendants, as of `last_pid` */
    long last_pid;
    uint64_t idle_fingerprint; /* of the last scan that found the children idle */
    int64_t expired_us;        /* total length of the waits for threads that have run to their end */
    bool has_refused_child;
};

/* The limit on waiting for threads. Only tests change it. */
extern int64_t real_waits_thread_limit_us;

/* Borrows `watchdog`, which fails the test. */
void real_waits_init(struct real_waits *waits, struct watchdog *watchdog);
void real_waits_fini(struct real_waits *waits);

/* Returns true if the process has a child that has not exited. This takes one system call. */
bool real_waits_has_running_child(void);

/* Returns once every child of the test is idle or has exited, and otherwise fails the test. */
void real_waits_await_children(struct real_waits *waits);

/* Waits until is_over(ctx) returns true, and then returns true. Returns false once all other threads are
 * idle, or `timeout_us` of real time has passed. May fail the test instead. */
bool real_waits_await_threads(struct real_waits *waits, bool (*is_over)(void *ctx), void *ctx,
                              int64_t timeout_us);

#endif
