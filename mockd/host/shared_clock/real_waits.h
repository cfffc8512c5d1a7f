/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_REAL_WAITS_H
#define MOCKD_HOST_SHARED_CLOCK_REAL_WAITS_H

/* Keeps the shared clock from expiring a deadline on a child process or a thread, which run in real time.
 *
 * The clock may skip while they are idle (see proc_scan.h), because only the program can wake them.
 * Otherwise:
 * - A child that the test started fails the test if it waits for a timer or a server. As long as it only
 *   works, we wait for it to exit or become idle, so that its speed does not matter.
 * - A timed poll for the output of a child that exits fails the test, even if the child is already done.
 * - A timed wait or poll that another thread could end first waits for that in real time. Unlike a sleep, it
 *   usually ends early, and then takes no virtual time. The test fails if too many such waits run to their
 *   end.
 *
 * Orphaned descendants go unnoticed. Adopting them would change what the program's own `wait` returns. */

#include "mockd/host/shared_clock/proc_scan.h"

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

/* The limit on waiting for threads, or for a child that computes. Only tests change it. */
extern int64_t real_waits_limit_us;

/* Borrows `watchdog`, which fails the test. */
void real_waits_init(struct real_waits *waits, struct watchdog *watchdog);
void real_waits_fini(struct real_waits *waits);

/* Returns true if the process has a child that has not exited. This takes one system call. */
bool real_waits_has_running_child(void);

/* Returns once every child of the test is idle or has exited, and otherwise fails the test. */
void real_waits_await_children(struct real_waits *waits);

/* Like real_waits_await_children, but also fails the test if has_hung_up(ctx) then returns true and one of
 * its children has exited without being reaped. */
void real_waits_await_output(struct real_waits *waits, bool (*has_hung_up)(void *ctx), void *ctx);

/* Returns true if all other threads of this process are idle. This reads /proc. */
bool real_waits_are_threads_idle(const struct real_waits *waits);

/* Waits until is_over(ctx) returns true, and then returns true. Returns false once all other threads are
 * idle, or `timeout_us` of real time has passed. May fail the test instead. */
bool real_waits_await_threads(struct real_waits *waits, bool (*is_over)(void *ctx), void *ctx,
                              int64_t timeout_us);

#endif
