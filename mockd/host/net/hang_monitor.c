/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/hang_monitor.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { TICKS_MAX = 10 };

/* Wakes the monitor's thread. Programs hardly ever use this signal, and ignore it by default. */
enum { WAKE_SIGNAL = SIGURG };

int hang_monitor_tick_ms = 1000;

/* Returns true after a whole tick, or false if the thread was woken or the process was stopped. Unlike most
 * waits, sigtimedwait reveals such a stop, because it fails with EINTR even without a handler. */
static bool wait_for_tick(void)
{
    const struct timespec tick = {.tv_sec = hang_monitor_tick_ms / 1000,
                                  .tv_nsec = hang_monitor_tick_ms % 1000 * 1000000L};
    sigset_t wake;

    sigemptyset(&wake);
    sigaddset(&wake, WAKE_SIGNAL);
    return sigtimedwait(&wake, NULL, &tick) < 0 && errno == EAGAIN;
}

static void abort_program(const struct hang_monitor *monitor)
{
    static const char message[] =
        "mockd: virtual time has stood still for 10 seconds of real time, so the test is aborted\n"
        "The program is probably in one of these:\n"
        "- a loop that never waits, such as one that reuses a hiredis context after an error;\n"
        "- a wait that the clock cannot see, such as in epoll_wait, in stdio or for a thread or process.\n"
        "A debugger shows where. If the program has threads of its own, use a server thread\n"
        "(.server_thread = true with cmocka). If it only needs more time, set cluster.no_watchdog.\n";

    /* The watched thread may hold the lock of stderr. */
    (void)!write(STDERR_FILENO, message, sizeof(message) - 1);

    /* A debugger or core dump shows the thread that receives the signal, but that may block or ignore it. */
    pthread_kill(monitor->watched_thread, SIGABRT);
    wait_for_tick();
    abort();
}

/* Gives the calling thread a descriptor table of its own, with nothing but stderr. While threads share a
 * table, the kernel counts references in every system call on a descriptor, which slows the program down. */
static void unshare_descriptors(void)
{
#ifdef CLOSE_RANGE_UNSHARE /* since glibc 2.34 */
    if (close_range(STDERR_FILENO + 1, ~0U, CLOSE_RANGE_UNSHARE) == 0)
        close_range(STDIN_FILENO, STDOUT_FILENO, 0);
#endif
}

static void *run_monitor(void *ctx)
{
    struct hang_monitor *monitor = ctx;

    unshare_descriptors();
    monitor->tid = gettid();
    pthread_barrier_wait(&monitor->started);
    while (!monitor->is_stopping) {
        if (!wait_for_tick())
            monitor->ticks = 0;
        else if (!monitor->is_paused)
            monitor->ticks++;

        /* The first tick may have begun before the clock stopped. */
        if (monitor->ticks > TICKS_MAX)
            abort_program(monitor);
    }
    return NULL;
}

/* valgrind's header would tell us too, but it may not be installed when mockd is built. */
static bool is_under_valgrind(void)
{
    const char *preloaded = getenv("LD_PRELOAD");

    return preloaded != NULL && strstr(preloaded, "vgpreload") != NULL;
}

void hang_monitor_start(struct hang_monitor *monitor)
{
    sigset_t all;
    sigset_t saved;

    /* valgrind slows a program down many times over. A thread would also change the instruction counts that
     * it measures, because glibc then starts to lock its heap. */
    if (is_under_valgrind())
        return;

    monitor->watched_thread = pthread_self();
    pthread_barrier_init(&monitor->started, NULL, 2);

    /* The new thread inherits our mask, and must not receive the program's signals. */
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &saved);
    if (pthread_create(&monitor->thread, NULL, run_monitor, monitor) == 0) {
        monitor->pid = getpid();

        /* A starting thread holds locks of the sanitizers, which a fork would leave locked in the child. */
        pthread_barrier_wait(&monitor->started);
    }
    pthread_sigmask(SIG_SETMASK, &saved, NULL);
}

void hang_monitor_stop(struct hang_monitor *monitor)
{
    /* A forked child does not have the thread. */
    if (monitor->pid != getpid())
        return;

    monitor->is_stopping = true;
    pthread_kill(monitor->thread, WAKE_SIGNAL);
    pthread_join(monitor->thread, NULL);
    pthread_barrier_destroy(&monitor->started);
    monitor->pid = 0;
}

pid_t hang_monitor_get_tid(const struct hang_monitor *monitor)
{
    return monitor->tid;
}

/* The cluster calls this and the next function for every timer. They order no other accesses, so they avoid
 * the cost of a memory barrier. */
void hang_monitor_reset(struct hang_monitor *monitor)
{
    atomic_store_explicit(&monitor->ticks, 0, memory_order_relaxed);
}

bool hang_monitor_set_paused(struct hang_monitor *monitor, bool is_paused)
{
    bool was_paused = atomic_load_explicit(&monitor->is_paused, memory_order_relaxed);

    atomic_store_explicit(&monitor->is_paused, is_paused, memory_order_relaxed);
    return was_paused;
}
