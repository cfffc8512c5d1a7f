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
#define REAL_TIMEOUT_US     20000000 /* real-server timeout, added to twice the baseline duration */
#define MARGIN_US           3000000  /* safety margin for a timeout learned from an earlier trial */

enum {
    POLL_INTERVAL_MS = 10, /* interval between checks for finished tests */
    EXTRA_RERUNS_MAX = 3,  /* maximum number of extra reruns if a failure does not reproduce */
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
    if (sweep->plan.is_real)
        return REAL_TIMEOUT_US + 2 * sweep->baseline_us;
    if (open_ended == NULL || open_ended->result == TRIAL_SKIPPED || open_ended->result == TRIAL_HUNG)
        return default_us;
    learned_us = 2 * open_ended->took_us + MARGIN_US;
    return learned_us < default_us ? learned_us : default_us;
}

static bool is_over_budget(const struct sweep *sweep, int percent)
{
    int64_t budget_us = sweep->options.budget_us;

    return budget_us > 0 && real_now_us() - sweep->start_us >= budget_us / 100 * percent;
}

bool scheduler_is_stopped(const struct sweep *sweep)
{
    return signals_are_pending(&sweep->blocked_signals) || is_over_budget(sweep, 100);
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

static void print_result(struct sweep *sweep, const struct trial *trial, const char *marker)
{
    FILE *out = sweep->options.is_junit ? stderr : stdout;
    struct buffer message = {0};

    results_add_failure_message(&message, trial);
    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr);
    fprintf(out, "%s %s: %s%s%s\n", marker, trial->title, trial_result_name((int)trial->result),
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
    print_result(sweep, trial, "✗");
}

/* ---- Scheduling ---- */

/* Returns a trial's priority. Higher priorities run first.
 *
 * With a real server, the --quick subset runs first, starting with the faults most likely to lose a job
 * (unacknowledged and rolled-back writes). Slow trials come next to shorten the sweep, unless --budget is
 * set. With a simulated cluster, each first open-ended trial runs early, as a hang lets others be skipped. */
static int priority(const struct sweep *sweep, const struct trial *trial)
{
    const struct plan *plan = &sweep->plan;
    const struct fault_kind *kind = trial->fault.kind;
    bool is_first = plan->sample > 0 || trial->request->rank == 0;
    bool may_wait = kind->site != AT_REQUEST || kind->is_open_ended || (kind->preserves & REPLY) != 0;

    if (!plan->is_real)
        return trial->first_open_ended == trial;
    if (!trial->request->can_write)
        return 4 * is_first + (kind->is_open_ended && sweep->options.budget_us == 0);
    if (!is_first && sweep->options.budget_us == 0)
        return may_wait;
    if (may_wait && kind->preserves != REPLY)
        return 4 * is_first + 1;
    return 4 * is_first + (kind->preserves == EFFECT ? 3 : 2);
}

/* Returns true if `trial` should run before `other`. With a real server, each fault is tried on all commands
 * before the next fault, because different faults at the same command usually expose the same bug. */
static bool has_higher_priority(const struct sweep *sweep, const struct trial *trial,
                                const struct trial *other)
{
    int difference = priority(sweep, trial) - priority(sweep, other);

    return difference > 0 ||
           (difference == 0 && sweep->plan.is_real && trial->fault.kind < other->fault.kind);
}

/* Returns the next runnable trial, or NULL. Open-ended trials wait for `first_open_ended` to finish. */
static struct trial *next_trial(const struct sweep *sweep)
{
    const struct plan *plan = &sweep->plan;
    struct trial *next = NULL;

    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++) {
        const struct trial *first = trial_is_open_ended(trial) ? trial->first_open_ended : trial;

        if (!trial->started && !plan_skips(plan, trial) &&
            (first == trial || first->result != TRIAL_SKIPPED) &&
            (next == NULL || has_higher_priority(sweep, trial, next)))
            next = trial;
    }
    return next;
}

/* Returns the trial to rerun for this group, or NULL if a rerun has finished or is in progress. */
static struct trial *find_unconfirmed_trial(const struct plan *plan, const struct trial *group)
{
    struct trial *found = NULL;

    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++) {
        if (trial->group != group || (!trial_has_failed(trial) && trial->result != TRIAL_UNSUPERVISED))
            continue;
        if (trial->reproduced || (trial->rerun != NULL && trial->rerun->started))
            return NULL;
        found = found == NULL || trial->rerun != NULL ? trial : found;
    }
    return found;
}

static void prepare_trial_rerun(struct trial *trial)
{
    trial_reset(trial->rerun);
    *trial->rerun = trial_copy_for_rerun(trial);
    trial->rerun->original = trial;
}

/* Returns the next rerun, or NULL. Most reruns wait until the end of the sweep, but hung trials are rerun
 * early because they are slow and can overlap with other trials. */
static struct trial *next_rerun(struct plan *plan, bool is_end)
{
    for (size_t i = 0; i < plan->count && plan->is_real; i++) {
        struct trial *trial =
            plan->trials[i].group == &plan->trials[i] ? find_unconfirmed_trial(plan, &plan->trials[i]) : NULL;

        if (trial == NULL || (trial->result != TRIAL_HUNG && !is_end))
            continue;
        if (trial->rerun == NULL) {
            trial->rerun = arena_new(&plan->arena, 1, sizeof(*trial->rerun));
            prepare_trial_rerun(trial);
        }
        return trial->rerun;
    }
    return NULL;
}

/* Starts the next trial in a free slot, creating a slot if the limit allows. Idle runs, which are usually
 * hung, do not count toward --jobs. Returns true if a trial was started. */
static bool start_next_trial(struct sweep *sweep)
{
    struct trial *trial, *rerun;
    size_t i = 0, busy = 0;

    for (size_t k = 0; k < sweep->slot_count; k++) {
        bool is_busy = slot_is_busy(sweep, &sweep->slots[k]);

        if (is_busy && sweep->slots[k].trial->original != NULL)
            return false;
        busy += is_busy;
    }
    while (i < sweep->slot_count && sweep->slots[i].trial != NULL)
        i++;
    if (busy >= sweep->options.jobs || i == SLOTS_PER_JOB * sweep->options.jobs)
        return false;
    trial = next_trial(sweep);
    rerun = next_rerun(&sweep->plan, trial == NULL || is_over_budget(sweep, 75));
    if (rerun != NULL)
        trial = busy == 0 ? rerun : NULL;
    if (trial == NULL || (i == sweep->slot_count &&
                          !server_start(&sweep->slots[i].server, sweep->options.spawn, &sweep->error)))
        return false;
    sweep->slot_count += i == sweep->slot_count;
    trial->started = true;
    trial->timeout_us = choose_timeout_us(sweep, trial);
    return slot_start(sweep, &sweep->slots[i], trial);
}

/* ---- Handling results ---- */

/* Replaces a failed trial with the result of its rerun. A passing rerun is repeated up to EXTRA_RERUNS_MAX
 * times, because a failure in isolation would indicate a race in the program rather than machine load. */
static void finish_rerun(struct sweep *sweep, struct trial *trial)
{
    struct trial rerun = *trial->rerun;
    bool has_passed = trial_has_failed(trial) && !trial_has_failed(&rerun);
    int passed = trial->passed_on_rerun + has_passed;

    if (has_passed && passed <= EXTRA_RERUNS_MAX) {
        trial->passed_on_rerun = passed;
        prepare_trial_rerun(trial);
        return;
    }
    rerun.is_announced = trial->is_announced && rerun.result == trial->result &&
                         bytes_equal(buffer_bytes(&rerun.signature), buffer_bytes(&trial->signature));
    rerun.reproduced = true;
    rerun.original = NULL;
    if (has_passed) {
        rerun.result = TRIAL_FLAKY;
        if (trial->is_announced)
            print_result(sweep, &rerun, "~");
    } else if (passed > 0) {
        buffer_printf(&rerun.failure_summary,
                      "; in isolation, it passed %d time%s with this fault and then failed again", passed,
                      passed == 1 ? "" : "s");
        rerun.result = TRIAL_RACE;
    }
    trial_reset(trial);
    *trial = rerun;
}

static void finish_run(struct sweep *sweep, struct trial *trial)
{
    if (trial->original != NULL) {
        trial = trial->original;
        finish_rerun(sweep, trial);
    }
    results_mark_allowed(sweep);
    results_find_groups(&sweep->plan);
    print_new_failure(sweep, trial);
    show_progress(sweep);
}

static bool has_unconfirmed_failures(const struct plan *plan)
{
    for (size_t i = 0; i < plan->count && plan->is_real; i++) {
        bool is_confirmed = !trial_has_failed(&plan->trials[i]) || plan->trials[i].is_allowed;

        for (size_t k = 0; k < plan->count && !is_confirmed; k++)
            is_confirmed = plan->trials[k].group == plan->trials[i].group && plan->trials[k].reproduced;
        if (!is_confirmed)
            return true;
    }
    return false;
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
    sweep->is_unconfirmed = has_unconfirmed_failures(plan);
}
