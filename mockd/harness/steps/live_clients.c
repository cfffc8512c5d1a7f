/* SPDX-License-Identifier: MIT */
/* Runs the steps of a served cluster, whose clients act in real time. Decides when a waiting step gives them
 * that time, and when it lets the clock skip ahead. */
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/background.h"
#include "mockd/harness/steps/faults/timed_faults.h"
#include "mockd/harness/steps/step.h"
#include "mockd/harness/steps/supervision.h"
#include "mockd/model/node/node.h"

#include <sys/param.h>

enum {
    CLIENT_POLL_US = 10000,            /* polling interval while clients can act at any time */
    IN_FLIGHT_US = 10000,              /* real time that `drain` allows for requests that were already sent */
    REAL_WAIT_MAX_US = 10 * SECOND_US, /* maximum real time to wait for clients before advancing the clock */
};

/* Returns how much real time `hits` or `expect` gives external clients to satisfy its condition. */
static int64_t get_grace_period_us(const struct mockd *cluster, const struct mockd_step *step)
{
    if (step->time_mode == TIME_AUTO)
        return step->within_us;

    /* Background clients act only when the cluster's clock advances, so waiting would just delay them. */
    if (background_find_unfinished(cluster) != NULL)
        return 0;
    return step->within_us < REAL_WAIT_MAX_US ? step->within_us : REAL_WAIT_MAX_US;
}

/* Returns the time that a clock which follows real time will show after `delay_us` of it. */
static int64_t get_time_after_us(const struct mockd *cluster, int64_t delay_us)
{
    return mockd_now_us(cluster) + MAX((int64_t)((double)delay_us * cluster->clock->speed), 1);
}

/* Makes the caller retry a step after `delay_us` of real time, without skipping ahead. A virtual clock also
 * retries it after every event. Returns MOCKD_AGAIN. */
static int retry_in_real_time(struct mockd *cluster, const struct mockd_step *step, int64_t delay_us,
                              struct step_outcome *outcome)
{
    outcome->again_at_us = step_steers_clock(step) ? TASK_WAITING : get_time_after_us(cluster, delay_us);
    loop_run_tasks_at(cluster->loop, cluster->loop->real_us + delay_us);
    return MOCKD_AGAIN;
}

/* Returns true if a node is loading its append-only file, or is about to be restarted after a crash. */
static bool has_restarting_node(const struct mockd *cluster)
{
    for (int i = 0; i < cluster->process_count; i++) {
        const struct process *process = &cluster->processes[i];

        if (timer_is_armed(&process->restart_timer))
            return true;
        if (process->node != NULL && !process->node->is_frozen && aof_is_loading(&process->node->aof))
            return true;
    }
    return false;
}

static bool may_request_skip(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!step_has_flag(step, NEEDS_PROGRESS) || step->needs_program)
        return false;
    if (!progress_allows_skip(cluster, step))
        return false;

    if (cluster->options.idle_timeout_us != 0)
        return true;

    /* A program that slept through an outage has not shown that it can survive one. */
    return !timed_faults_exist(cluster, CLOCK_NEVER) && !has_restarting_node(cluster);
}

/* Lets a waiting step skip the automatic clock ahead only as far as is safe for a live program. */
static void limit_skip(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int64_t limit_us = 0;

    if (may_request_skip(cluster, step)) {
        if (auto_clock_give_up_on_holds(cluster->auto_clock, progress_get_hold_limit_us(cluster, step)))
            step->has_ended_holds = true;
        limit_us = auto_clock_request_skip(cluster->auto_clock).at_us;
    }

    step->is_skipping = limit_us > mockd_now_us(cluster);
    if (step->is_skipping) {
        outcome->again_at_us = MIN(outcome->again_at_us, limit_us);
        return;
    }

    int64_t delay_us = MIN(outcome->again_at_us - mockd_now_us(cluster), CLIENT_POLL_US);

    retry_in_real_time(cluster, step, MAX(delay_us, STEP_POLL_US), outcome);
}

/* Returns true if the step asks to be retried at the next timer, but would not notice a tick. */
static bool may_sleep_through_ticks(const struct mockd *cluster, const struct mockd_step *step,
                                    int64_t again_at_us)
{
    return step_has_flag(step, IGNORES_TICKS) && again_at_us == clock_next_deadline_us(cluster->clock);
}

static void sleep_through_ticks(const struct mockd *cluster, struct mockd_step *step,
                                struct step_outcome *outcome)
{
    /* The shared clock passes over idle ticks only, because the program may react to what the others log. */
    if (step->time_mode == TIME_SHARED) {
        int64_t work_at_us = clock_next_work_us(cluster->clock);

        step->timer_at_us = MIN(work_at_us, step->deadline_us);
        return;
    }

    /* Except on the automatic clock, nothing retries a step before this time, even if a client has finished
     * its jobs. */
    if (step->time_mode == TIME_AUTO || !step_has_flag(step, NEEDS_CLIENTS)) {
        int64_t event_at_us = clock_next_event_us(cluster->clock);

        outcome->again_at_us = MIN(event_at_us, step->deadline_us);
    }
}

/* Returns true if polling is pointless, because no timer that matters has fired and the program has not run
 * since the step's last attempt. Only the shared clock can tell, because its host sees all of the program's
 * events. */
static bool is_unchanged(const struct mockd *cluster, const struct mockd_step *step)
{
    return step->time_mode == TIME_SHARED && step->seen_activity == cluster->loop->activity &&
           mockd_now_us(cluster) < step->timer_at_us;
}

/* Lets the clock jump to that timer instead of the next poll. Returns MOCKD_AGAIN. */
static int skip_polls(const struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int64_t next_timer_us = MIN(clock_next_deadline_us(cluster->clock), step->timer_at_us);

    /* The step has slept through a tick, at which an attempt would have restarted the interval. */
    if (cluster->clock->fired_at_us > step->polled_from_us) {
        step->polled_from_us = cluster->clock->fired_at_us;
        step->again_at_us =
            step_has_flag(step, NEEDS_CLIENTS) ? step->polled_from_us + CLIENT_POLL_US : next_timer_us;
    }

    int64_t overdue_us = mockd_now_us(cluster) - step->again_at_us;

    /* The program may wake before that timer, and polling then resumes. Move the next poll by whole
     * intervals, so that the step returns at the same time as if it had never stopped polling. */
    if (overdue_us >= 0)
        step->again_at_us += (overdue_us / CLIENT_POLL_US + 1) * CLIENT_POLL_US;
    if (step->again_at_us > next_timer_us)
        step->again_at_us = next_timer_us;

    outcome->again_at_us = step->timer_at_us;
    return MOCKD_AGAIN;
}

/* Holds back the virtual clock for `hits` or `expect` until the clients' grace period is over, by replacing
 * the retry time in `outcome`. Returns MOCKD_AGAIN, or the step's final result if it times out in real time.
 */
static int wait_for_clients(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    int64_t real_now_us = cluster->loop->real_us;

    if (step->real_deadline_us == 0)
        step->real_deadline_us = real_now_us + get_grace_period_us(cluster, step);

    if (real_now_us < step->real_deadline_us) {
        step->deadline_us = 0; /* start the `within` timeout only after the grace period */
        if (step->time_mode == TIME_AUTO)
            return MOCKD_AGAIN; /* limit_skip decides */
        return retry_in_real_time(cluster, step, step->real_deadline_us - real_now_us, outcome);
    }

    /* A manual clock now advances. Otherwise, run the step with no time left, so that it describes its
     * failure. */
    if (step->time_mode == TIME_AUTO) {
        step->deadline_us = 0;
        step->within_us = 0;
        return mockd_step_run(cluster, step, outcome);
    }
    return MOCKD_AGAIN;
}

/* Keeps the manual clock still while `drain` or `settle` waits for live clients. */
static void hold_manual_clock(struct mockd *cluster, const struct mockd_step *step,
                              struct step_outcome *outcome)
{
    int64_t remaining_us = step->real_deadline_us - cluster->loop->real_us;

    retry_in_real_time(cluster, step, MIN(remaining_us, CLIENT_POLL_US), outcome);
}

/* Returns true if the step is a `drain` that has only just started. Requests that the program sent earlier
 * use other connections, so they may arrive after the step does. */
static bool awaits_earlier_requests(const struct mockd *cluster, const struct mockd_step *step)
{
    if (step->kind->run != step_run_drain || !step_may_take_time(step))
        return false;
    return cluster->loop->real_us - step->started_real_us < IN_FLIGHT_US;
}

/* Replaces the handler of a waiting step once a node or service has died, so that the recording has the
 * cause. */
static int fail_doomed_step(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    step_abandon(cluster, step);
    return supervision_check(cluster, outcome);
}

static enum time_mode get_time_mode(const struct mockd *cluster)
{
    if (cluster->clock->is_exact)
        return TIME_SHARED;
    if (clock_is_real(cluster->clock))
        return TIME_WALL;
    return cluster->auto_clock != NULL ? TIME_AUTO : TIME_MANUAL;
}

int step_run_with_clients(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    if (step->time_mode == TIME_SIMULATED) {
        step->time_mode = get_time_mode(cluster);
        step->started_real_us = cluster->loop->real_us;
        cluster->loop->activity++; /* whoever runs a step is not idle */
    }

    /* Other steps still work after a service has failed, because a test may use them to clean up. */
    bool takes_time = step->was_run && !step_has_flag(step, ALWAYS_SKIPS);
    bool is_waiting = takes_time || step_has_flag(step, NEEDS_CLIENTS);

    if (is_waiting && supervision_check(cluster, outcome) != 0)
        return step_run_with(cluster, step, fail_doomed_step, outcome);
    if (awaits_earlier_requests(cluster, step)) {
        /* Any timer restarts this interval, so the shared clock must not pass over an idle tick. */
        retry_in_real_time(cluster, step, STEP_POLL_US, outcome);
        outcome->again_at_us = MIN(outcome->again_at_us, clock_next_deadline_us(cluster->clock));
        return MOCKD_AGAIN;
    }

    if (is_unchanged(cluster, step))
        return skip_polls(cluster, step, outcome);
    if (mockd_now_us(cluster) < step->again_at_us) {
        outcome->again_at_us = step->again_at_us;
        return MOCKD_AGAIN;
    }

    int rc = mockd_step_run(cluster, step, outcome);
    bool has_described_wait = rc == MOCKD_AGAIN && outcome->message[0] != '\0';

    if (has_described_wait && progress_is_notice_due(step))
        progress_give_notice(cluster, step, outcome);

    step->timer_at_us = outcome->again_at_us;
    step->polled_from_us = mockd_now_us(cluster);
    step->seen_activity = cluster->loop->activity;

    /* A step that only lets the cluster react resumes after one pass, before any time passes or any input
     * arrives. The exception is the first attempt in mockd_server_step, which runs outside loop_run_once. */
    if (rc == MOCKD_AGAIN && outcome->again_at_us <= mockd_now_us(cluster)) {
        cluster->loop->has_yielded = true;
        return rc;
    }

    if (rc == MOCKD_AGAIN && may_sleep_through_ticks(cluster, step, outcome->again_at_us))
        sleep_through_ticks(cluster, step, outcome);

    if (rc == MOCKD_AGAIN && step_has_flag(step, NEEDS_CLIENTS)) {
        if (!step_steers_clock(step)) /* a client may act before the next timer fires */
            outcome->again_at_us = MIN(outcome->again_at_us, get_time_after_us(cluster, CLIENT_POLL_US));
        else if (!step_has_flag(step, NEEDS_PROGRESS))
            rc = wait_for_clients(cluster, step, outcome);
        else if (step->time_mode == TIME_MANUAL && !step->needs_cluster_time)
            hold_manual_clock(cluster, step, outcome);
    }

    /* On the automatic clock, any request can make a skip unsafe, so every call has to decide anew. */
    if (rc == MOCKD_AGAIN && step->time_mode == TIME_AUTO && !step_has_flag(step, ALWAYS_SKIPS))
        limit_skip(cluster, step, outcome);
    else
        step->again_at_us = outcome->again_at_us;
    return rc;
}

bool steps_have_ended_holds(const struct mockd_step *steps)
{
    for (const struct mockd_step *step = steps; step != NULL; step = step->next) {
        if (step->has_ended_holds)
            return true;
    }
    return false;
}

int step_run_advance(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    if (get_time_mode(cluster) == TIME_WALL) {
        return step_fail(outcome, MOCKD_INVALID,
                         "cannot advance the wall clock; use --clock manual or --clock auto");
    }
    return step_run_wait(cluster, step, outcome);
}
