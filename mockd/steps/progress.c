/* SPDX-License-Identifier: MIT */
#include "mockd/steps/progress.h"

#include "mockd/conn/loop.h"
#include "mockd/steps/step.h"
#include "mockd/steps/timed_faults.h"

#include <sys/param.h>

#define SECOND_US INT64_C(1000000)
#define MINUTE_US (60 * SECOND_US)

#define REAL_LIMIT_US     MINUTE_US
#define VIRTUAL_LIMIT_US  (20 * MINUTE_US) /* four times the default RETRY */
#define REAL_FAULT_MAX_US (5 * MINUTE_US)
#define LAST_SECONDS_US   (5 * SECOND_US)

enum { HANDLED_JOBS_MAX = 10000 };

/* The shared clock has live clients too, but they run in its virtual time. */
static bool has_live_clock(const struct mockd *cluster, const struct mockd_step *step)
{
    return step->has_live_clients && !cluster->clock->is_exact;
}

static int64_t read_step_time_us(const struct mockd *cluster, const struct mockd_step *step)
{
    return has_live_clock(cluster, step) ? cluster->loop->real_us : mockd_now_us(cluster);
}

static void postpone_cluster_limit(struct progress *progress, int64_t until_us)
{
    progress->cluster_limit_starts_at_us = MAX(progress->cluster_limit_starts_at_us, until_us);
}

/* ---- Timed faults ---- */

/* Returns the cluster time for which the timed faults suspend a limit in virtual time. */
static int64_t get_virtual_suspension_us(const struct mockd *cluster, const struct progress *progress)
{
    int64_t now_us = mockd_now_us(cluster);
    bool is_overdue = now_us >= progress->progressed_cluster_us + VIRTUAL_LIMIT_US;

    /* A connection fault such as `always : crash here for 1s` can start timed faults forever. */
    if (is_overdue && client_faults_find_ongoing(cluster->client_faults) != NULL)
        return 0;
    return timed_faults_find_longest(cluster, CLOCK_NEVER).ends_at_us - now_us;
}

/* Returns the real time for which the timed faults suspend a limit in real time. */
static int64_t get_real_suspension_us(const struct mockd *cluster, const struct progress *progress)
{
    if (cluster->options.clock == MOCKD_CLOCK_MANUAL)
        return 0; /* no fault ends by itself */

    double speed = clock_is_real(cluster->clock) ? cluster->clock->speed : 1;
    int64_t now_us = mockd_now_us(cluster);
    int64_t allowed_us = progress->progressed_at_us + REAL_FAULT_MAX_US - cluster->loop->real_us;
    struct timed_fault fault =
        timed_faults_find_longest(cluster, now_us + (int64_t)((double)allowed_us * speed));

    return (int64_t)((double)(fault.ends_at_us - now_us) / speed);
}

static void track_faults(const struct mockd *cluster, struct mockd_step *step)
{
    struct progress *progress = &step->progress;
    int64_t now_us = read_step_time_us(cluster, step);
    int64_t suspension_us = get_virtual_suspension_us(cluster, progress);

    if (suspension_us > 0)
        postpone_cluster_limit(progress, mockd_now_us(cluster) + suspension_us);
    if (has_live_clock(cluster, step))
        suspension_us = get_real_suspension_us(cluster, progress);

    if (suspension_us > 0)
        progress->suspended_until_us = now_us + suspension_us;
    else if (progress->suspended_until_us > now_us)
        progress->suspended_until_us = now_us; /* the fault has ended early */
}

/* ---- Jobs ---- */

static void track_jobs(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    struct progress *progress = &step->progress;
    int64_t now_us = read_step_time_us(cluster, step);
    bool has_progressed = counts.left < progress->low.left;

    if (has_progressed) {
        progress->progressed_at_us = now_us;
        progress->progressed_cluster_us = mockd_now_us(cluster);
        postpone_cluster_limit(progress, mockd_now_us(cluster));
    }

    if (has_progressed || now_us < progress->first_minute_ends_at_us)
        progress->low = counts;
    else if (now_us < progress->suspended_until_us)
        progress->low.handled = counts.handled;
    else if (counts.handled >= progress->low.handled + HANDLED_JOBS_MAX)
        progress->state = PROGRESS_OUT_OF_JOBS;
}

/* ---- Deadlines ---- */

static int64_t get_real_limit_us(const struct mockd_step *step)
{
    return step->has_within ? step->within_us : REAL_LIMIT_US;
}

static bool has_real_limit(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!has_live_clock(cluster, step))
        return false;

    /* The wall clock may run at any speed, and `within` is in its time. */
    if (clock_is_real(cluster->clock))
        return !step->has_within;

    /* The result of advancing the manual clock must not depend on the speed of the machine. */
    return cluster->auto_clock != NULL || !step->needs_cluster_time;
}

static bool has_cluster_limit(const struct mockd *cluster, const struct mockd_step *step)
{
    if (!has_real_limit(cluster, step))
        return true;

    /* If a skip for a live worker counted, one RETRY could leave it no time. */
    return cluster->auto_clock != NULL && step->needs_cluster_time;
}

static void update_deadlines(const struct mockd *cluster, struct mockd_step *step)
{
    struct progress *progress = &step->progress;
    int64_t now_us = mockd_now_us(cluster);

    if (!has_cluster_limit(cluster, step))
        postpone_cluster_limit(progress, now_us);
    step->deadline_us =
        progress->cluster_limit_starts_at_us + (step->has_within ? step->within_us : VIRTUAL_LIMIT_US);
    step->real_deadline_us =
        MAX(progress->progressed_at_us, progress->suspended_until_us) + get_real_limit_us(step);

    if (has_real_limit(cluster, step) && cluster->loop->real_us >= step->real_deadline_us)
        progress->state = PROGRESS_OUT_OF_REAL_TIME;
    else if (now_us >= step->deadline_us)
        progress->state = PROGRESS_OUT_OF_CLUSTER_TIME;

    if (progress->state != PROGRESS_WAITING)
        step->deadline_us = now_us;
}

static void start_limit(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    struct progress *progress = &step->progress;
    int64_t now_us = read_step_time_us(cluster, step);

    *progress = (struct progress){
        .state = PROGRESS_WAITING,
        .low = counts,
        .progressed_at_us = now_us,
        .suspended_until_us = now_us,
        .progressed_cluster_us = mockd_now_us(cluster),
        .cluster_limit_starts_at_us = mockd_now_us(cluster),
    };

    /* An outage may keep the workers from starting. */
    if (!step->has_within)
        track_faults(cluster, step);
    progress->first_minute_ends_at_us = progress->suspended_until_us + MINUTE_US;
}

void progress_update(const struct mockd *cluster, struct mockd_step *step, struct progress_counts counts)
{
    if (step->progress.state == PROGRESS_NOT_STARTED) {
        start_limit(cluster, step, counts);
    } else if (!step->has_within) {
        track_faults(cluster, step);
        track_jobs(cluster, step, counts);
    }
    update_deadlines(cluster, step);
}

bool progress_is_about_to_fail(const struct mockd *cluster, const struct mockd_step *step)
{
    int64_t remaining_us = step->real_deadline_us - cluster->loop->real_us;

    return remaining_us <= MIN(LAST_SECONDS_US, get_real_limit_us(step) / 4);
}

void progress_explain_limit(const struct mockd_step *step, struct step_outcome *outcome)
{
    static const char *const limits[] = {
        [PROGRESS_OUT_OF_REAL_TIME] = "a minute",
        [PROGRESS_OUT_OF_CLUSTER_TIME] = "20 virtual minutes",
        [PROGRESS_OUT_OF_JOBS] = "10,000 finished or redelivered jobs",
    };
    const char *limit = limits[step->progress.state];

    if (limit != NULL && !step->has_within)
        step_append_actual(outcome, "; no progress in %s, which is the limit without `within`", limit);
}
