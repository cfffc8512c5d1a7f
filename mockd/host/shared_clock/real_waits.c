/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/real_waits.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/net/hang_monitor.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/host/shared_clock/watchdog.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/wait.h>

enum {
    PAUSE_MIN_US = 50,
    PAUSE_MAX_US = 2000,
};

/* Equal to the hang monitor's limit, so that a wait fails equally soon with or without a timeout. */
int64_t real_waits_limit_us = 10 * SECOND_US;

#define REMEDY "use a server thread (.server_thread = true with cmocka)"

/* Sleeps in real time, for longer the longer the caller has already waited. Returns the new total. */
static int64_t pause_briefly(const struct real_waits *waits, int64_t waited_us)
{
    int64_t pause_us = waited_us < PAUSE_MAX_US ? waited_us + PAUSE_MIN_US : PAUSE_MAX_US;
    const struct timespec pause = {.tv_nsec = (long)pause_us * 1000};

    hang_monitor_reset(&waits->watchdog->time->monitor); /* our own limits have better messages */

    /* libmockd-clock does not override ppoll. If a signal ends it early, the pause does not count. */
    return ppoll(NULL, 0, &pause, NULL) == 0 ? waited_us + pause_us : waited_us;
}

/* ---- Children ---- */

/* Without WEXITED, Linux neither reaps nor counts zombies, so waitid fails unless a child is still alive. */
bool real_waits_has_running_child(void)
{
    siginfo_t info;

    return waitid(P_ALL, 0, &info, WCONTINUED | WNOHANG | WNOWAIT) == 0;
}

/* Unlike real_waits_has_running_child, this counts zombies. */
static bool has_child(void)
{
    siginfo_t info;

    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT) == 0;
}

static bool is_zombie_child(pid_t pid)
{
    siginfo_t info = {0};

    return waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == pid;
}

void real_waits_init(struct real_waits *waits, struct watchdog *watchdog)
{
    *waits = (struct real_waits){.watchdog = watchdog};
    if (has_child())
        proc_scan_list_descendants(&waits->old_children, &(struct id_list){0});
}

void real_waits_fini(struct real_waits *waits)
{
    free(waits->old_children.ids);
    free(waits->children.ids);
}

static void list_children(struct real_waits *waits)
{
    long last_pid = proc_scan_read_last_pid();

    if (last_pid == 0 || last_pid != waits->last_pid)
        proc_scan_list_descendants(&waits->children, &waits->old_children);
    waits->last_pid = last_pid;
}

static struct proc_scan scan_children(struct real_waits *waits)
{
    struct proc_scan scan = {.children = &waits->children};

    list_children(waits);
    for (size_t i = 0; i < waits->children.count; i++)
        proc_scan_add_process(&scan, waits->children.ids[i]);

    /* There is a child that /proc does not show. */
    if (waits->children.count + waits->old_children.count == 0)
        scan.state = PROC_WORKING;
    return scan;
}

/* Returns false if a child neither exits nor becomes idle. */
static bool settle_children(struct real_waits *waits)
{
    int64_t waited_us = 0;

    while (real_waits_has_running_child()) {
        const struct proc_scan scan = scan_children(waits);

        if (scan.state == PROC_WAITING || waited_us > real_waits_limit_us)
            return false;

        if (scan.state == PROC_IDLE) {
            if (scan.fingerprint == waits->idle_fingerprint)
                return true;
            waits->idle_fingerprint = scan.fingerprint;

            /* A fork takes its ID before it appears in /proc, so the list may have missed one. */
            waits->last_pid = 0;
        }
        waited_us = pause_briefly(waits, waited_us);
    }
    return true;
}

static void refuse_child(struct real_waits *waits)
{
    /* After the failure, the teardown must be able to wait although the child is still there. */
    waits->has_refused_child = true;
    waits->watchdog->give_up(
        waits->watchdog, "cannot wait in virtual time for a child process, which runs in real time; block in "
                         "read or waitpid instead, start it before the test, or " REMEDY);
}

void real_waits_await_children(struct real_waits *waits)
{
    if (!waits->has_refused_child && !settle_children(waits))
        refuse_child(waits);
}

void real_waits_await_output(struct real_waits *waits, bool (*has_hung_up)(void *ctx), void *ctx)
{
    if (waits->has_refused_child || !has_child())
        return;

    real_waits_await_children(waits);
    if (!has_hung_up(ctx))
        return;

    list_children(waits);
    for (size_t i = 0; i < waits->children.count; i++) {
        if (is_zombie_child(waits->children.ids[i]))
            refuse_child(waits);
    }
}

/* ---- Threads ---- */

static struct proc_scan scan_threads(const struct real_waits *waits)
{
    struct proc_scan scan = {.children = &waits->children};

    proc_scan_add_other_threads(&scan, hang_monitor_get_tid(&waits->watchdog->time->monitor));
    return scan;
}

bool real_waits_are_threads_idle(const struct real_waits *waits)
{
    const struct proc_scan first = scan_threads(waits);

    if (first.state != PROC_IDLE)
        return false;
    if (first.fingerprint == 0) /* there are none */
        return true;

    const struct proc_scan second = scan_threads(waits);

    return second.state == PROC_IDLE && second.fingerprint == first.fingerprint;
}

bool real_waits_await_threads(struct real_waits *waits, bool (*is_over)(void *ctx), void *ctx,
                              int64_t timeout_us)
{
    bool has_limit = !waits->watchdog->cluster->options.no_watchdog;
    int64_t waited_us = 0;

    while (!real_waits_are_threads_idle(waits)) {
        if (is_over(ctx))
            return true;
        if (waited_us >= timeout_us) {
            waits->expired_us += timeout_us;
            return false;
        }

        if (has_limit && waits->expired_us + waited_us > real_waits_limit_us) {
            waits->expired_us = 0; /* lets a teardown wait again */
            waits->watchdog->give_up(waits->watchdog,
                                     "timed waits have taken 10 seconds of real time, because virtual time "
                                     "cannot pass while another thread might end them; " REMEDY);
        }
        waited_us = pause_briefly(waits, waited_us);
    }
    return is_over(ctx);
}
