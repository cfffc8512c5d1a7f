/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/scheduler.h"

#include "scenarios/scn/runner/target.h"
#include "scenarios/scn/sweep/results.h"
#include "scenarios/scn/sweep/slot.h"

#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

/* Timeout for a baseline run, which may include a compile step. */
#define BASELINE_TIMEOUT_US 60000000
#define TIMEOUT_US          10000000 /* no-progress timeout, added to the baseline duration */
#define MARGIN_US           3000000  /* safety margin for a timeout learned from an earlier trial */

enum {
    POLL_INTERVAL_MS = 10, /* interval between checks for finished tests */
};

/* Returns the trial's hang timeout. The first trial that withholds a command's reply reveals how long the
 * client spends waiting and retrying, which can shorten the timeout for later trials. */
static int64_t choose_timeout_us(const struct sweep *sweep, const struct trial *trial)
{
    const struct trial *open_ended = trial->first_open_ended;
    int64_t default_us = TIMEOUT_US + sweep->baseline_us, learned_us;

    if (sweep->options.timeout_us > 0)
        return sweep->options.timeout_us;
    if (sweep->baseline_us == 0)
        return BASELINE_TIMEOUT_US;
    if (open_ended == NULL || open_ended->result == TRIAL_SKIPPED || open_ended->result == TRIAL_HUNG)
        return default_us;
    learned_us = 2 * open_ended->took_us + MARGIN_US;
    return learned_us < default_us ? learned_us : default_us;
}

bool scheduler_is_stopped(const struct sweep *sweep)
{
    int64_t budget_us = sweep->options.budget_us;

    return signals_are_pending(&sweep->blocked_signals) ||
           (budget_us > 0 && real_now_us() - sweep->start_us >= budget_us);
}

bool scheduler_run_one(struct sweep *sweep, struct trial *trial)
{
    struct slot *slot = &sweep->slots[0];

    trial->timeout_us = choose_timeout_us(sweep, trial);
    if (!slot_start(sweep, slot, trial))
        return false;
    while (!slot_is_done(sweep, slot) && !scheduler_is_stopped(sweep))
        poll(NULL, 0, POLL_INTERVAL_MS);
    return sweep->error.size == 0 && slot->trial == NULL;
}

/* ---- Progress output ---- */

static void show_progress(const struct sweep *sweep)
{
    const struct plan *plan = &sweep->plan;
    int64_t real_us = real_now_us() - sweep->start_us;
    size_t left = 0;

    for (size_t i = 0; i < plan->count; i++)
        left += plan->trials[i].result == TRIAL_SKIPPED && !plan_skips(plan, &plan->trials[i]);
    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr);
    if (isatty(STDERR_FILENO) && left > 0)
        fprintf(stderr, "%zu of %zu runs, %zu failed, %" PRId64 " s left", plan->count - left, plan->count,
                results_count_new_failures(plan),
                (int64_t)((double)real_us / 1e6 / (double)(plan->count - left) * (double)left) + 1);
}

static void print_failure(struct sweep *sweep, const struct trial *trial)
{
    FILE *out = sweep->options.is_junit ? stderr : stdout;
    struct buffer message = {0};

    results_add_failure_message(&message, trial);
    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr);
    fprintf(out, "✗ %s: %s%s%s\n", trial->title, trial_result_name((int)trial->result),
            message.size > 0 ? ": " : "", buffer_bytes(&message).data);
    fflush(out);
    sweep->has_announced = true;
    buffer_fini(&message);
}

static void print_new_failure(struct sweep *sweep, struct trial *trial)
{
    const struct plan *plan = &sweep->plan;

    if (!trial_has_failed(trial) || trial->is_allowed)
        return;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->trials[i].is_announced && plan->trials[i].group == trial->group)
            return;
    trial->is_announced = true;
    print_failure(sweep, trial);
}

/* ---- Scheduling ---- */

/* Returns the next runnable trial, or NULL. Each first open-ended trial runs early, because a hang lets the
 * others be skipped; they wait for it to finish. */
static struct trial *next_trial(const struct sweep *sweep)
{
    const struct plan *plan = &sweep->plan;
    struct trial *next = NULL;

    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++) {
        const struct trial *first = trial_is_open_ended(trial) ? trial->first_open_ended : trial;

        if (!trial->started && !plan_skips(plan, trial) &&
            (first == trial || first->result != TRIAL_SKIPPED) &&
            (next == NULL || (trial->first_open_ended == trial && next->first_open_ended != next)))
            next = trial;
    }
    return next;
}

/* Starts the next trial in a free slot, creating a slot if the limit allows. Idle runs, which are usually
 * hung, do not count toward --jobs. Returns true if a trial was started. */
static bool start_next_trial(struct sweep *sweep)
{
    struct trial *trial;
    size_t i = 0, busy = 0;

    for (size_t k = 0; k < sweep->slot_count; k++)
        busy += slot_is_busy(sweep, &sweep->slots[k]);
    while (i < sweep->slot_count && sweep->slots[i].trial != NULL)
        i++;
    if (busy >= sweep->options.jobs || i == SLOTS_PER_JOB * sweep->options.jobs)
        return false;
    trial = next_trial(sweep);
    if (trial == NULL || (i == sweep->slot_count && !server_start(&sweep->slots[i].server, &sweep->error)))
        return false;
    sweep->slot_count += i == sweep->slot_count;
    trial->started = true;
    trial->timeout_us = choose_timeout_us(sweep, trial);
    return slot_start(sweep, &sweep->slots[i], trial);
}

/* ---- Handling results ---- */

static void finish_run(struct sweep *sweep, struct trial *trial)
{
    results_mark_allowed(sweep);
    results_find_groups(&sweep->plan);
    print_new_failure(sweep, trial);
    show_progress(sweep);
}

void scheduler_run_all(struct sweep *sweep)
{
    struct plan *plan = &sweep->plan;
    bool is_running = true;

    while (is_running && sweep->error.size == 0 && !scheduler_is_stopped(sweep)) {
        if (start_next_trial(sweep))
            continue;
        poll(NULL, 0, POLL_INTERVAL_MS);
        is_running = false;
        for (struct slot *slot = sweep->slots; slot < sweep->slots + sweep->slot_count; slot++) {
            struct trial *trial = slot->trial;

            is_running |= trial != NULL;
            if (trial != NULL && slot_is_done(sweep, slot) && sweep->error.size == 0)
                finish_run(sweep, trial);
        }
    }
    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++)
        if (trial->result == TRIAL_SKIPPED && !plan_skips(plan, trial))
            trial->result = TRIAL_CANCELLED;
}
