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

#define REAL_LIMIT_US     MINUTE_US
#define REAL_EXTRA_MAX_US (5 * MINUTE_US)  /* what skips and timed faults may add to it */
#define IDLE_LIMIT_US     (20 * MINUTE_US) /* four times the default RETRY */
#define WAITS_LIMIT_US    (30 * DAY_US)

/* Recognizing a wait takes a pass over the jobs, so it is sampled. The odd interval keeps the samples from
 * all falling on the instants at which a worker is between two polls. */
#define SAMPLE_INTERVAL_US (MINUTE_US + 13000)

#define LAST_SECONDS_US      (5 * SECOND_US)
#define HOLD_MIN_US          (SECOND_US / 2) /* a quick handler may be about to end a younger hold */
#define EXTRA_MINUTE_HOLD_US (10 * SECOND_US)

enum { WAITS_MAX = 100, HANDLED_JOBS_MAX = 10000 };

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

/* ---- Real time ---- */

static double get_speed(const struct mockd *cluster, const struct mockd_step *step)
{
    return step->time_mode == TIME_WALL ? cluster->clock->speed : 1;
}

/* Returns the cluster time by which a timed fault must end in order to suspend the real-time limit. */
static int64_t get_fault_horizon_us(const struct mockd *cluster, const struct mockd_step *step)
{
    int64_t allowed_us = step->progress.stall.started_real_us + REAL_EXTRA_MAX_US - cluster->loop->real_us;

    if (step->time_mode == TIME_MANUAL)
        return mockd_now_us(cluster); /* no fault ends by itself */
    return mockd_now_us(cluster) + (int64_t)((double)allowed_us * get_speed(cluster, step));
}

/* Accounts for the real time since the previous update. */
static void postpone_real_limit(const struct mockd *cluster, struct mockd_step *step)
{
    struct progress *progress = &step->progress;
    struct stall *stall = &progress->stall;
    int64_t elapsed_us = cluster->loop->real_us - progress->updated_real_us;
    int64_t latest_us = stall->started_real_us + REAL_EXTRA_MAX_US;

    if (!counts_real_time(step))
        stall->real_limit_starts_us += elapsed_us;
    else if (progress->is_in_fault) /* the workers get a whole minute to recover */
        stall->real_limit_starts_us = MIN(cluster->loop->real_us, latest_us);
    else if (step->is_skipping)
        stall->real_limit_starts_us = MIN(stall->real_limit_starts_us + elapsed_us, latest_us);
}

static int64_t get_real_deadline_us(const struct mockd_step *step)
{
    const struct stall *stall = &step->progress.stall;

    if (step->has_within)
        return step->real_deadline_us;
    return stall->real_limit_starts_us + REAL_LIMIT_US + (stall->has_extra_minute ? MINUTE_US : 0);
}

static bool is_out_of_real_time(const struct mockd *cluster, const struct mockd_step *step)
{
    return counts_real_time(step) && cluster->loop->real_us >= get_real_deadline_us(step);
}

/* Gives the retry of an abandoned job real time, where the step would otherwise fail. */
static void allow_extra_minute(const struct mockd *cluster, struct mockd_step *step)
{
    if (step->time_mode != TIME_AUTO || !is_out_of_real_time(cluster, step))
        return;

    /* A worker that adds each job again always holds a new one, and needs no retry. */
    if (auto_clock_has_unlimited_hold(cluster->auto_clock, mockd_now_us(cluster) - EXTRA_MINUTE_HOLD_US))
        step->progress.stall.has_extra_minute = true;
}

int64_t progress_get_hold_limit_us(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!step->has_within)
        return step->progress.stall.has_extra_minute ? EXTRA_MINUTE_HOLD_US : CLOCK_NEVER;

    int64_t remaining_us = get_real_deadline_us(step) - cluster->loop->real_us;

    return remaining_us <= MIN(LAST_SECONDS_US, step->within_us / 4) ? HOLD_MIN_US : CLOCK_NEVER;
}

/* ---- Cluster time ---- */

static int64_t get_idle_limit_us(const struct stall *stall)
{
    int64_t idle_from_us = stall->is_in_wait ? stall->wait_ends_at_us : stall->sampled_at_us;

    return idle_from_us + IDLE_LIMIT_US - stall->idle_us;
}

static int64_t get_next_sample_us(const struct stall *stall)
{
    return MIN(stall->sampled_at_us + SAMPLE_INTERVAL_US, get_idle_limit_us(stall));
}

/* Returns the end of the current wait, or the present if there is none. */
static int64_t find_wait_end_us(const struct mockd *cluster, struct mockd_step *step)
{
    struct stall *stall = &step->progress.stall;
    int64_t fault_ends_at_us = timed_faults_find_longest(cluster, CLOCK_NEVER).ends_at_us;
    bool have_jobs_changed = cluster->ledger->last_event_at_us >= stall->sampled_at_us;

    if (have_jobs_changed || stall->jobs_wait_until_us <= mockd_now_us(cluster))
        stall->jobs_wait_until_us = job_wait_find(cluster, step).ends_at_us;
    return MAX(stall->jobs_wait_until_us, fault_ends_at_us);
}

static void count_wait(const struct mockd *cluster, struct mockd_step *step)
{
    struct progress *progress = &step->progress;

    if (step->has_within)
        return;

    progress->stall.wait_count++;
    if (progress->stall.wait_count > WAITS_MAX)
        progress->state = PROGRESS_OUT_OF_WAITS;
    else if (mockd_now_us(cluster) - progress->stall.started_at_us > WAITS_LIMIT_US)
        progress->state = PROGRESS_OUT_OF_DAYS;
}

static void sample_waits(const struct mockd *cluster, struct mockd_step *step)
{
    struct stall *stall = &step->progress.stall;
    int64_t now_us = mockd_now_us(cluster);

    if (!tracks_waits(step) || now_us < get_next_sample_us(stall))
        return;

    int64_t ends_at_us = find_wait_end_us(cluster, step);
    bool is_in_wait = ends_at_us > now_us;

    /* An interval is idle only if no wait touches it, so that sampling never shortens the limit. */
    if (!is_in_wait && !stall->is_in_wait)
        stall->idle_us = MIN(stall->idle_us + now_us - stall->sampled_at_us, IDLE_LIMIT_US);
    stall->sampled_at_us = now_us;
    stall->is_in_wait = is_in_wait;
    if (!is_in_wait)
        return;

    /* A timer may fire a little early, so the next wait can begin before the expected end of this one. */
    if (ends_at_us > stall->wait_ends_at_us)
        count_wait(cluster, step);
    stall->wait_ends_at_us = ends_at_us;
}

int64_t progress_get_cluster_limit_us(const struct mockd_step *step)
{
    const struct progress *progress = &step->progress;

    if (step->has_within)
        return progress->cluster_time_counts_from_us + step->within_us;
    return MAX(get_idle_limit_us(&progress->stall), progress->cluster_time_counts_from_us + IDLE_LIMIT_US);
}

bool progress_allows_skip(const struct mockd *cluster, const struct mockd_step *step)
{
    return counts_cluster_time(step) || mockd_now_us(cluster) < get_idle_limit_us(&step->progress.stall);
}

/* ---- Progress ---- */

static void start_stall(const struct mockd *cluster, struct progress *progress)
{
    progress->stall = (struct stall){
        .started_at_us = mockd_now_us(cluster),
        .sampled_at_us = mockd_now_us(cluster),
        .started_real_us = cluster->loop->real_us,
        .real_limit_starts_us = cluster->loop->real_us,
    };
}

static void start_limit(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    struct progress *progress = &step->progress;
    int64_t now_us = mockd_now_us(cluster);

    *progress = (struct progress){
        .state = PROGRESS_WAITING,
        .low = counts,
        .cluster_time_counts_from_us = now_us,
        .updated_real_us = cluster->loop->real_us,
    };
    start_stall(cluster, progress);
    step->real_deadline_us = cluster->loop->real_us + step->within_us; /* only `within` keeps it there */

    /* An outage may keep the workers from starting. */
    struct timed_fault outage = timed_faults_find_longest(cluster, get_fault_horizon_us(cluster, step));
    int64_t outage_real_us = (int64_t)((double)(outage.ends_at_us - now_us) / get_speed(cluster, step));

    progress->first_minute_ends_real_us = cluster->loop->real_us + outage_real_us + MINUTE_US;
    progress->first_minute_ends_at_us =
        timed_faults_find_longest(cluster, CLOCK_NEVER).ends_at_us + MINUTE_US;
}

static bool is_in_first_minute(const struct mockd *cluster, const struct mockd_step *step)
{
    if (counts_real_time(step))
        return cluster->loop->real_us < step->progress.first_minute_ends_real_us;
    return mockd_now_us(cluster) < step->progress.first_minute_ends_at_us;
}

static void track_jobs(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    struct progress *progress = &step->progress;
    bool has_progressed = counts.left < progress->low.left;

    if (has_progressed)
        start_stall(cluster, progress);
    else if (counts.handled > progress->low.handled)
        progress->stall.has_handled_jobs = true;

    int64_t horizon_us = counts_real_time(step) ? get_fault_horizon_us(cluster, step) : CLOCK_NEVER;

    progress->is_in_fault = timed_faults_exist(cluster, horizon_us);
    if (has_progressed || is_in_first_minute(cluster, step))
        progress->low = counts;
    else if (progress->is_in_fault)
        progress->low.handled = counts.handled;
    else if (!step->has_within && counts.handled >= progress->low.handled + HANDLED_JOBS_MAX)
        progress->state = PROGRESS_OUT_OF_JOBS;
}

static void update_deadline(const struct mockd *cluster, struct mockd_step *step)
{
    struct progress *progress = &step->progress;
    int64_t now_us = mockd_now_us(cluster);
    int64_t sample_at_us = get_next_sample_us(&progress->stall);

    if (!counts_cluster_time(step))
        progress->cluster_time_counts_from_us = now_us;
    step->deadline_us = progress_get_cluster_limit_us(step);
    step->real_deadline_us = get_real_deadline_us(step);

    if (is_out_of_real_time(cluster, step))
        progress->state = PROGRESS_OUT_OF_REAL_TIME;
    else if (now_us >= step->deadline_us)
        progress->state = PROGRESS_OUT_OF_CLUSTER_TIME;

    /* The step is retried at its deadline at the latest, and the update then moves that. */
    if (progress->state != PROGRESS_WAITING)
        step->deadline_us = now_us;
    else if (tracks_waits(step) && sample_at_us > now_us)
        step->deadline_us = MIN(step->deadline_us, sample_at_us);
}

void progress_update(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    if (step->progress.state == PROGRESS_NOT_STARTED)
        start_limit(cluster, step, counts);

    postpone_real_limit(cluster, step);
    step->progress.updated_real_us = cluster->loop->real_us;

    track_jobs(cluster, step, counts);
    sample_waits(cluster, step);
    allow_extra_minute(cluster, step);
    update_deadline(cluster, step);
}

/* ---- Failures ---- */

static void blame_endless_work(const struct mockd *cluster, const struct mockd_step *step,
                               struct step_outcome *outcome)
{
    const struct ledger_job *job = job_wait_find(cluster, step).job;
    [[gnu::cleanup(buffer_fini)]] struct buffer queue = {0};

    /* The waits may instead be timed faults, or one job whose RETRY a worker keeps postponing. */
    if (job == NULL || !step->progress.stall.has_handled_jobs)
        return;

    word_print(buffer_bytes(&job->queue->name), &queue);
    step_add_remedy(outcome, "Check why jobs keep coming in queue %s.", queue.data);
}

static void report_limit(const struct mockd *cluster, const struct progress *progress,
                         struct step_outcome *outcome)
{
    static const char *const limits[] = {
        [PROGRESS_OUT_OF_REAL_TIME] = "a minute",
        [PROGRESS_OUT_OF_CLUSTER_TIME] = "20 virtual minutes",
        [PROGRESS_OUT_OF_WAITS] = "100 waits for a DELAY, RETRY or timed fault",
        [PROGRESS_OUT_OF_DAYS] = "30 virtual days",
        [PROGRESS_OUT_OF_JOBS] = "10,000 finished or redelivered jobs",
    };
    int real_minutes = (int)((cluster->loop->real_us - progress->stall.started_real_us) / MINUTE_US);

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
        report_limit(cluster, progress, outcome);
    if (progress->state == PROGRESS_OUT_OF_WAITS || progress->state == PROGRESS_OUT_OF_DAYS)
        blame_endless_work(cluster, step, outcome);

    bool has_held_manual_clock =
        progress->state == PROGRESS_OUT_OF_REAL_TIME && step->time_mode == TIME_MANUAL;

    if (has_held_manual_clock && drain_count_jobs(cluster, step).outstanding > 0)
        step_add_remedy(outcome, "On the manual clock, `advance` past a DELAY, RETRY or TTL first.");
}
