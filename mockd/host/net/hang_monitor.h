/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_HANG_MONITOR_H
#define MOCKD_HOST_NET_HANG_MONITOR_H

/* Aborts a program whose virtual clock has stood still for ten seconds of real time.
 *
 * The limits in watchdog.h apply only while the cluster runs. A program that spins without a blocking call,
 * or waits in one that libmockd-clock does not override, never lets it run, so only another thread can
 * notice. That thread cannot safely fail a single test or read the cluster, and therefore aborts.
 *
 * The thread counts ticks of one second. A tick does not count while mockd itself is working, and the count
 * restarts whenever the process has been stopped, as by a debugger, Ctrl-Z or a suspended machine.
 *
 * Where close_range is available, the thread's only descriptor is a copy of stderr, taken when it starts.
 *
 * Call these functions on the thread that runs the cluster. The monitor need not have been started. */

#include <pthread.h>
#include <sys/types.h>

/* The fields are private to hang_monitor.c, and start at zero. */
struct hang_monitor {
    pid_t pid; /* the process in which `thread` runs, or 0 */
    pthread_t thread;
    pid_t tid; /* the kernel's ID of `thread` */
    pthread_t watched_thread;
    pthread_barrier_t started;
    _Atomic int ticks;
    _Atomic bool is_paused;
    _Atomic bool is_stopping;
};

/* The length of a tick. Only tests change it. */
extern int hang_monitor_tick_ms;

/* Starts watching the calling thread. Does nothing under valgrind, or if no thread can be created. */
void hang_monitor_start(struct hang_monitor *monitor);

/* Ends the monitor's thread, without waiting for its next tick. */
void hang_monitor_stop(struct hang_monitor *monitor);

/* Returns the kernel's ID of the monitor's thread, or 0 if it has not been started. */
pid_t hang_monitor_get_tid(const struct hang_monitor *monitor);

/* Restarts the count, because the virtual clock is advancing. */
void hang_monitor_reset(struct hang_monitor *monitor);

/* Pauses the count while mockd works, or resumes it for the program's code. Returns the previous setting. */
bool hang_monitor_set_paused(struct hang_monitor *monitor, bool is_paused);

#endif
