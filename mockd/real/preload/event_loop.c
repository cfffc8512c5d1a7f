/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/event_loop.h"

#include "mockd/base/time_units.h"
#include "mockd/real/preload/disque.h"
#include "mockd/real/preload/observer.h"
#include "mockd/real/preload/override.h"
#include "mockd/real/preload/rewrite.h"
#include "mockd/real/preload/sockets.h"
#include "mockd/real/preload/turn.h"

#include <time.h>

enum { TICK_TIMER_ID, JOB_TIMER_ID };
enum { FIRST_DELAY_MS = 1, CLUSTER_TICK_MS = 100 };

static enum { STAGE_STARTING, STAGE_LOADING, STAGE_SERVING } stage;

static int64_t tick_at_ms;
static int64_t job_timer_at_ms;
static int64_t tick_count = 1; /* Disque runs its first tick directly, before it enters the loop */

int64_t event_loop_now_us(void)
{
    /* The timers then fire in the first turn. Also, the times in nodes.conf must precede the first PING, or
     * Disque would never replace a connection that loses its PONG. */
    return stage == STAGE_STARTING ? turn.now_us - FIRST_DELAY_MS * INT64_C(1000) : turn.now_us;
}

static int on_tick(void *loop, long long id, void *ctx)
{
    int period_ms = disque.serverCron(loop, id, ctx);
    bool has_checked_peers = period_ms >= CLUSTER_TICK_MS || tick_count % (CLUSTER_TICK_MS / period_ms) == 0;

    tick_count++;
    tick_at_ms = turn.now_us / 1000 + period_ms;
    if (has_checked_peers)
        turn.needs_peers = true;
    observer_report_step(has_checked_peers ? REAL_STEP_CLUSTER_TICK : REAL_STEP_TICK);
    return period_ms;
}

/* A thawed Disque reads all its connections in one pass, and only then serves the blocked clients. Here, that
 * pass takes a turn for each message. */
static void before_sleep(void *loop)
{
    if (!turn.is_in_backlog) {
        disque.beforeSleep(loop);
        return;
    }
    disque.flushAppendOnlyFile(false);
    disque.handleClientsWithPendingWrites();
}

static int on_job_timer(void *loop, long long id, void *ctx)
{
    if (stage == STAGE_LOADING)
        disque.aeSetBeforeSleepProc(loop, before_sleep);
    stage = STAGE_SERVING;

    observer_report_step(REAL_STEP_OTHER);
    observer_note_due_jobs(turn.now_us / 1000);

    int period_ms = disque.processJobs(loop, id, ctx);

    job_timer_at_ms = turn.now_us / 1000 + period_ms;
    observer_report_step(REAL_STEP_JOB_TIMERS);
    return period_ms;
}

void event_loop_attach(int client_listener)
{
    void *loop = disque_get_loop();

    if (loop == NULL || disque.aeGetFileEvents(loop, client_listener) == 0)
        turn_refuse("its event loop is not where Disque 1.0-rc1 has it");
    if (disque.aeDeleteTimeEvent(loop, TICK_TIMER_ID) != 0 ||
        disque.aeDeleteTimeEvent(loop, JOB_TIMER_ID) != 0)
        turn_refuse("it lacks one of the two timers of Disque 1.0-rc1");

    /* Keep Disque's order, which decides which of two due timers fires first. */
    disque.aeCreateTimeEvent(loop, FIRST_DELAY_MS, on_tick, NULL, NULL);
    disque.aeCreateTimeEvent(loop, FIRST_DELAY_MS, on_job_timer, NULL, NULL);
    observer_start();
    stage = STAGE_LOADING;
}

void event_loop_finish_rewrite(void)
{
    if (strcmp(disque.aofGetStateString(), "wait-rewrite") == 0)
        disque.serverCron(disque_get_loop(), TICK_TIMER_ID, NULL);
}

static int64_t get_wake_time_ms(void)
{
    int64_t jobs_at_ms = observer_get_next_job_time_ms();

    if (jobs_at_ms < job_timer_at_ms)
        jobs_at_ms = job_timer_at_ms;
    return jobs_at_ms < tick_at_ms ? jobs_at_ms : tick_at_ms;
}

OVERRIDE(int, epoll_wait, (int epoll_fd, struct epoll_event *events, int capacity, int timeout_ms))
{
    /* Disque also polls while it loads its jobs. */
    if (stage != STAGE_SERVING)
        return 0;

    observer_report_step(REAL_STEP_OTHER);

    int count = sockets_get_events(events, capacity);

    if (count > 0)
        return count;
    if (rewrite_await_event(events))
        return 1;

    observer_report_status();
    turn_yield(YIELD_IDLE, get_wake_time_ms());
    return 0;
}

OVERRIDE(int, epoll_ctl, (int epoll_fd, int operation, int fd, struct epoll_event *event))
{
    uint32_t events = operation == EPOLL_CTL_DEL ? 0 : event->events;

    if (!sockets_watch(fd, events))
        rewrite_watch_pipe(fd, events);
    return 0;
}

/* Only DEBUG SLEEP sleeps. */
OVERRIDE(int, nanosleep, (const struct timespec *duration, struct timespec *remaining))
{
    enum { SLEEP_MAX_S = INT32_MAX };
    int64_t seconds = duration->tv_sec < SLEEP_MAX_S ? duration->tv_sec : SLEEP_MAX_S;

    if (seconds < 0 || duration->tv_nsec < 0)
        return -1;

    int64_t duration_us = seconds * SECOND_US + duration->tv_nsec / 1000;

    if (duration_us > 0)
        turn_yield(YIELD_SLEEP, duration_us);
    return 0;
}
