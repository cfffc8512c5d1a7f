/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/watchdog.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/serve.h"

/* These are half a virtual second, so a loop is also detected beside traffic of one job per second. */
enum { SPINS_MAX = 50000 };

/* This is twelve times Disque's default RETRY. A day of polling would take many seconds, and would push the
 * start of the test out of the event log and the saved scenario. */
#define BLOCKED_MAX_US HOUR_US

static bool is_enabled(const struct watchdog *watchdog)
{
    return !watchdog->cluster->options.no_watchdog;
}

/* Returns the time at which the current series of blocking calls counts as stuck. */
static int64_t get_deadline_us(const struct watchdog *watchdog)
{
    return is_enabled(watchdog) ? watchdog->blocked_since_us + BLOCKED_MAX_US : INT64_MAX;
}

static void reset_spins(struct watchdog *watchdog)
{
    watchdog->spins = 0;
    watchdog->program_spins = 0;
}

/* Restarts both limits if there has been progress since the last call. An ADDJOB that gets no ID and a
 * redelivery do not count, because a stuck program can repeat those forever. */
static void note_progress(struct watchdog *watchdog)
{
    const struct ledger_totals *totals = &watchdog->cluster->ledger->totals;
    uint64_t progress = totals->id_returned + totals->reached_client + totals->in_state[LEDGER_COMPLETED];

    if (progress == watchdog->progress)
        return;
    watchdog->progress = progress;
    reset_spins(watchdog);
    watchdog->blocked_since_us = host_monotonic_us();
}

/* Counts an iteration in `spins`, which is one of the watchdog's counters. Returns true at the limit. */
static bool count_spin(struct watchdog *watchdog, int *spins)
{
    if (!is_enabled(watchdog) || watchdog->time->busy_iterations == 0)
        reset_spins(watchdog);
    note_progress(watchdog);

    if (++*spins < SPINS_MAX)
        return false;
    reset_spins(watchdog); /* gives a teardown the full limit */
    return true;
}

bool watchdog_detect_busy_loop(struct watchdog *watchdog)
{
    return count_spin(watchdog, &watchdog->spins);
}

int64_t watchdog_begin_blocked_iteration(struct watchdog *watchdog)
{
    int64_t now_us = host_monotonic_us();

    /* If time has passed since the last blocking call, the event loop has run, so this is a new series. */
    if (now_us != watchdog->blocked_until_us)
        watchdog->blocked_since_us = now_us;
    watchdog->is_step_waiting = loop_has_tasks(watchdog->cluster->loop);
    return get_deadline_us(watchdog);
}

void watchdog_end_blocked_iteration(struct watchdog *watchdog)
{
    watchdog->blocked_until_us = host_monotonic_us();
    if (watchdog_detect_busy_loop(watchdog))
        watchdog->give_up(watchdog, MOCKD_INTERNAL_BUSY_LOOP);

    /* A waiting step has a time limit of its own, which may be longer than ours. */
    if (watchdog->is_step_waiting)
        watchdog->blocked_since_us = watchdog->blocked_until_us;

    if (watchdog->blocked_until_us >= get_deadline_us(watchdog)) {
        watchdog->blocked_since_us = watchdog->blocked_until_us; /* lets a teardown block again */
        watchdog->give_up(watchdog, "the program blocked for a virtual hour without adding or completing a "
                                    "job (see cluster.no_watchdog)");
    }
}

void watchdog_count_program_iteration(struct watchdog *watchdog)
{
    if (count_spin(watchdog, &watchdog->program_spins))
        watchdog->give_up(watchdog, MOCKD_INTERNAL_BUSY_LOOP);
}

int64_t watchdog_check_shutdown(struct watchdog *watchdog, int64_t stopped_at_us)
{
    int64_t deadline_us = is_enabled(watchdog) ? stopped_at_us + BLOCKED_MAX_US : CLOCK_NEVER;

    if (mockd_now_us(watchdog->cluster) >= deadline_us) {
        watchdog->give_up(
            watchdog, "the program was still running a virtual hour after it was asked to stop; if it is "
                      "blocked, give that call a timeout, and if it needs longer, set cluster.no_watchdog");
    }
    return deadline_us;
}
