/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/checks/progress.h"

#include "mockd/base/lang/words.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/auto_clock/auto_clock.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/checks/drain.h"
#include "mockd/harness/steps/checks/job_wait.h"
#include "mockd/harness/steps/faults/timed_faults.h"
#include "mockd/harness/steps/step.h"

#include <sys/param.h>

#define STALL_MAX_US      (32 * DAY_US)    /* a monthly job fits */
#define IDLE_MAX_US       (20 * MINUTE_US) /* four times the default RETRY */
#define FAULT_REAL_MAX_US (5 * MINUTE_US)
#define LONG_HOLD_US      (10 * SECOND_US)
#define NOTICE_AFTER_US   (10 * SECOND_US)

/* Each heartbeat starts another wait for RETRY, so short waits would use up the count during one backoff. */
#define WAIT_MIN_US (5 * MINUTE_US)

/* Recognizing a wait takes a pass over the jobs, so it is sampled. The odd interval keeps the samples from
 * all falling on the instants at which a worker is between two polls. */
#define SAMPLE_INTERVAL_US (MINUTE_US + 13000)

#define LAST_SECONDS_US (5 * SECOND_US)
#define HOLD_MIN_US     (SECOND_US / 2) /* a quick handler may be about to end a younger hold */

enum { WAITS_MAX = 200, HANDLED_JOBS_MAX = 10000 };

/* ---- Whose time counts ---- */

static bool counts_real_time(const struct mockd_step *step)
{
    switch (step->time_mode) {
    case TIME_SIMULATED:
    case TIME_SHARED:
        return false;
    case TIME_WALL:
        return !step->has_within; /* `within` is in the clock's time, which may run at any speed */
    case TIME_MANUAL:
        return !step->needs_cluster_time; /* a verdict in its time must not depend on the machine */
    case TIME_AUTO:
        break;
    }
    return true;
}

static bool counts_cluster_time(const struct mockd_step *step)
{
    /* If a skip for a live worker counted, one RETRY could leave it no time. */
    if (step->time_mode == TIME_AUTO)
        return step->needs_cluster_time;
    return !counts_real_time(step);
}

/* The automatic clock needs the waits even under `within`, to decide when to stop skipping. */
static bool tracks_waits(const struct mockd_step *step)
{
    if (step->time_mode == TIME_AUTO)
        return true;
    return step->time_mode != TIME_WALL && !step->has_within;
}

/* ---- Progress ---- */

static void start_stall(const struct mockd *cluster, struct progress *progress)
{
    progress->stall = (struct stall){
        .started_at_us = mockd_now_us(cluster),
        .wait_ends_at_us = mockd_now_us(cluster),
        .sample_at_us = mockd_now_us(cluster) + SAMPLE_INTERVAL_US,
    };
}

static void start_limit(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    step->progress = (struct progress){
        .state = PROGRESS_WAITING,
        .low = counts,
        .started_at_us = mockd_now_us(cluster),
        .cluster_time_counts_from_us = mockd_now_us(cluster),
        .updated_real_us = cluster->loop->real_us,
    };
    start_stall(cluster, &step->progress);
    step->real_deadline_us = cluster->loop->real_us + step->within_us; /* only `within` keeps it there */
}

static bool is_in_first_minute(const struct mockd *cluster, const struct mockd_step *step)
{
    if (counts_real_time(step))
        return cluster->loop->real_us - step->started_real_us < MINUTE_US;
    return mockd_now_us(cluster) - step->progress.started_at_us < MINUTE_US;
}

/* In the first minute, any decrease is progress, because a job may add many others. After that, only a new
 * low is, or a worker that adds each job again would never fail. */
static void track_jobs(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    struct progress *progress = &step->progress;
    bool has_progressed = counts.left < progress->low.left;

    if (has_progressed)
        start_stall(cluster, progress);

    if (has_progressed || is_in_first_minute(cluster, step))
        progress->low = counts;
    else if (progress->is_in_fault) /* a correct worker may retry its whole backlog during an outage */
        progress->low.handled = counts.handled;
}

/* ---- Waits ---- */

static int64_t get_idle_limit_us(const struct stall *stall)
{
    return stall->wait_ends_at_us + IDLE_MAX_US;
}

static void sample_waits(const struct mockd *cluster, struct mockd_step *step)
{
    struct stall *stall = &step->progress.stall;
    int64_t now_us = mockd_now_us(cluster);

    if (!tracks_waits(step) || now_us < stall->sample_at_us)
        return;

    int64_t fault_ends_at_us = timed_faults_find_longest(cluster).ends_at_us;
    int64_t jobs_wait_until_us = job_wait_find(cluster, step).ends_at_us;
    int64_t ends_at_us = MAX(fault_ends_at_us, jobs_wait_until_us);

    if (ends_at_us <= now_us) {
        /* Past the idle limit, every attempt is a sample, so that a late wait resumes the skips. */
        stall->sample_at_us = MIN(now_us + SAMPLE_INTERVAL_US, get_idle_limit_us(stall));
        return;
    }

    stall->wait_count++;
    stall->wait_ends_at_us = MAX(ends_at_us, now_us + WAIT_MIN_US);
    stall->sample_at_us =
        MIN(stall->wait_ends_at_us + SAMPLE_INTERVAL_US, stall->started_at_us + STALL_MAX_US);
}

int64_t progress_get_cluster_limit_us(const struct mockd_step *step)
{
    const struct progress *progress = &step->progress;

    if (step->has_within)
        return progress->cluster_time_counts_from_us + step->within_us;
    return MAX(get_idle_limit_us(&progress->stall), progress->cluster_time_counts_from_us + IDLE_MAX_US);
}

bool progress_allows_skip(const struct mockd *cluster, const struct mockd_step *step)
{
    return counts_cluster_time(step) || mockd_now_us(cluster) < get_idle_limit_us(&step->progress.stall);
}

/* ---- Real time ---- */

/* In real time, a fault that would outlast the five minutes does not count, so the step fails sooner. */
static bool is_in_timed_fault(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!counts_real_time(step))
        return timed_faults_exist(cluster, CLOCK_NEVER);
    if (step->time_mode == TIME_MANUAL)
        return false; /* no fault ends by itself */

    double speed = step->time_mode == TIME_WALL ? cluster->clock->speed : 1;
    int64_t allowed_us = FAULT_REAL_MAX_US - step->progress.stall.fault_real_us;

    return timed_faults_exist(cluster, mockd_now_us(cluster) + (int64_t)((double)allowed_us * speed));
}

/* Accounts for the real time since the previous update. */
static void spend_real_time(const struct mockd *cluster, struct mockd_step *step)
{
    struct progress *progress = &step->progress;
    int64_t elapsed_us = cluster->loop->real_us - progress->updated_real_us;
    bool waits_in_real_time = counts_real_time(step) || step->time_mode == TIME_WALL;

    progress->updated_real_us = cluster->loop->real_us;
    if (!waits_in_real_time || step->is_skipping)
        return;

    if (progress->is_in_fault)
        progress->stall.fault_real_us += elapsed_us;
    else
        progress->stall.spent_real_us += elapsed_us;
}

int64_t progress_get_hold_limit_us(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!step->has_within)
        return step->progress.stall.spent_real_us >= MINUTE_US ? LONG_HOLD_US : CLOCK_NEVER;

    int64_t remaining_us = step->real_deadline_us - cluster->loop->real_us;

    return remaining_us <= MIN(LAST_SECONDS_US, step->within_us / 4) ? HOLD_MIN_US : CLOCK_NEVER;
}

/* ---- The limits ---- */

static void move_deadlines(const struct mockd *cluster, struct mockd_step *step)
{
    const struct stall *stall = &step->progress.stall;
    int64_t real_limit_us = stall->has_long_hold ? 2 * MINUTE_US : MINUTE_US;

    if (!counts_cluster_time(step))
        step->progress.cluster_time_counts_from_us = mockd_now_us(cluster);
    step->deadline_us = progress_get_cluster_limit_us(step);
    if (!step->has_within)
        step->real_deadline_us = cluster->loop->real_us + real_limit_us - stall->spent_real_us;
}

static enum progress_state check_limits(const struct mockd *cluster, const struct mockd_step *step,
                                        uint64_t handled)
{
    const struct progress *progress = &step->progress;

    if (counts_real_time(step) && cluster->loop->real_us >= step->real_deadline_us)
        return PROGRESS_OUT_OF_REAL_TIME;
    if (mockd_now_us(cluster) >= step->deadline_us)
        return PROGRESS_OUT_OF_CLUSTER_TIME;
    if (step->has_within)
        return PROGRESS_WAITING;

    if (progress->stall.wait_count > WAITS_MAX)
        return PROGRESS_OUT_OF_WAITS;
    if (tracks_waits(step) && mockd_now_us(cluster) - progress->stall.started_at_us >= STALL_MAX_US)
        return PROGRESS_OUT_OF_DAYS;
    if (handled >= progress->low.handled + HANDLED_JOBS_MAX)
        return PROGRESS_OUT_OF_JOBS;
    return PROGRESS_WAITING;
}

void progress_update(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    struct progress *progress = &step->progress;
    int64_t now_us = mockd_now_us(cluster);

    if (progress->state == PROGRESS_NOT_STARTED)
        start_limit(cluster, step, counts);

    spend_real_time(cluster, step);
    track_jobs(cluster, step, counts);
    sample_waits(cluster, step);
    progress->is_in_fault = is_in_timed_fault(cluster, step);
    if (step->time_mode == TIME_AUTO && auto_clock_get_oldest_hold_us(cluster->auto_clock) >= LONG_HOLD_US)
        progress->stall.has_long_hold = true;

    move_deadlines(cluster, step);
    progress->state = check_limits(cluster, step, counts.handled);

    /* The step is retried at its deadline at the latest, and the update then moves that. */
    if (progress->state != PROGRESS_WAITING)
        step->deadline_us = now_us;
    else if (tracks_waits(step) && progress->stall.sample_at_us > now_us)
        step->deadline_us = MIN(step->deadline_us, progress->stall.sample_at_us);
}

/* ---- The notice ---- */

bool progress_is_notice_due(const struct mockd_step *step)
{
    return step->progress.stall.spent_real_us >= NOTICE_AFTER_US && !step->progress.has_given_notice;
}

static int64_t get_real_time_left_us(const struct mockd *cluster, const struct mockd_step *step)
{
    /* The extra minute of a long hold does not count, because any progress takes it away. */
    if (!step->has_within)
        return MINUTE_US - step->progress.stall.spent_real_us;
    if (step->time_mode == TIME_WALL)
        return (int64_t)((double)(step->deadline_us - mockd_now_us(cluster)) / cluster->clock->speed);
    return step->real_deadline_us - cluster->loop->real_us;
}

void progress_give_notice(const struct mockd *cluster, struct mockd_step *step,
                          const struct step_outcome *outcome)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer notice = {0};
    int64_t left_tenths = get_real_time_left_us(cluster, step) / (SECOND_US / 10); /* rounded down */

    step->progress.has_given_notice = true;
    if (cluster->loop->on_stall == NULL)
        return;

    /* Another limit may end the step sooner, so this promises nothing about the step itself. */
    buffer_printf(&notice, "`%s` is still waiting, with at least %.1f s left until its real-time limit\n",
                  step->text, (double)left_tenths / 10);
    buffer_printf(&notice, "expected: %s\nso far: %s\n", outcome->message, outcome->actual);
    if (outcome->remedy[0] != '\0')
        buffer_printf(&notice, "%s\n", outcome->remedy);
    cluster->loop->on_stall(cluster, &notice);
}

/* ---- Failures ---- */

static void blame_endless_work(const struct mockd *cluster, const struct mockd_step *step,
                               struct step_outcome *outcome)
{
    const struct ledger_job *job = job_wait_find(cluster, step).job;
    int64_t halfway_us = (step->progress.stall.started_at_us + mockd_now_us(cluster)) / 2;
    [[gnu::cleanup(buffer_fini)]] struct buffer queue = {0};

    /* The waits may instead be timed faults, or the retries of old jobs. */
    if (job == NULL || job->added_at_us < halfway_us)
        return;

    word_print(buffer_bytes(&job->queue->name), &queue);
    step_add_remedy(outcome, "Check why jobs keep coming in queue %s.", queue.data);
}

static void report_limit(const struct progress *progress, struct step_outcome *outcome)
{
    static const char *const limits[] = {
        [PROGRESS_OUT_OF_REAL_TIME] = "a minute",
        [PROGRESS_OUT_OF_CLUSTER_TIME] = "20 virtual minutes",
        [PROGRESS_OUT_OF_WAITS] = "200 waits for a DELAY, RETRY or timed fault",
        [PROGRESS_OUT_OF_DAYS] = "32 virtual days",
        [PROGRESS_OUT_OF_JOBS] = "10,000 finished or redelivered jobs",
    };
    int real_minutes = (int)((progress->stall.spent_real_us + progress->stall.fault_real_us) / MINUTE_US);

    if (progress->state == PROGRESS_OUT_OF_REAL_TIME && real_minutes > 1)
        step_append_actual(outcome, "; no progress in %d minutes", real_minutes);
    else
        step_append_actual(outcome, "; no progress in %s", limits[progress->state]);
    step_append_actual(outcome, ", which is the limit without `within`");
}

void progress_explain_limit(const struct mockd *cluster, const struct mockd_step *step,
                            struct step_outcome *outcome)
{
    const struct progress *progress = &step->progress;

    if (progress->state != PROGRESS_WAITING && !step->has_within)
        report_limit(progress, outcome);
    if (progress->state == PROGRESS_OUT_OF_WAITS || progress->state == PROGRESS_OUT_OF_DAYS)
        blame_endless_work(cluster, step, outcome);

    bool has_held_manual_clock =
        progress->state == PROGRESS_OUT_OF_REAL_TIME && step->time_mode == TIME_MANUAL;

    if (has_held_manual_clock && drain_count_jobs(cluster, step).outstanding > 0)
        step_add_remedy(outcome, "On the manual clock, `advance` past a DELAY, RETRY or TTL first.");
}
