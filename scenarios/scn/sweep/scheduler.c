/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/sweep/scheduler.h"

#include "scenarios/scn/runner/target.h"
#include "scenarios/scn/sweep/results.h"
#include "scenarios/scn/sweep/slot.h"

#include <inttypes.h>
#include <poll.h>
#include <unistd.h>

/* How long a run without a fault may take: it may compile something first. */
#define CLEAN_TIMEOUT_US 60000000
#define TIMEOUT_US       10000000 /* how long other runs may do nothing new; their usual duration is added */
#define REAL_TIMEOUT_US  20000000 /* likewise with a real server, for the whole run */
#define MARGIN_US        3000000  /* added to twice the duration of a run in which no reply came */

enum {
    LOOK_EVERY_MS = 10, /* whether a test has ended */
    REPEATS_MAX = 3,    /* how often a failure is repeated that did not come again alone */
};

/* How long the run may do nothing new. The first run in which a command gets no reply shows how long the
 * client waits for it, and tries again. */
static int64_t patience_us(const struct sweep *sweep, const struct trial *trial)
{
    const struct trial *silent = trial->first_open_ended;
    int64_t baseline_us = TIMEOUT_US + sweep->baseline_us, learned_us;

    if (sweep->options.timeout_us > 0)
        return sweep->options.timeout_us;
    if (sweep->baseline_us == 0)
        return CLEAN_TIMEOUT_US;
    if (sweep->plan.is_real)
        return REAL_TIMEOUT_US + 2 * sweep->baseline_us;
    if (silent == NULL || silent->result == TRIAL_SKIPPED || silent->result == TRIAL_HUNG)
        return baseline_us;
    learned_us = 2 * silent->took_us + MARGIN_US;
    return learned_us < baseline_us ? learned_us : baseline_us;
}

/* True once so much of --budget is over, in percent. */
static bool has_spent(const struct sweep *sweep, int percent)
{
    int64_t budget_us = sweep->options.budget_us;

    return budget_us > 0 && real_now_us() - sweep->start_us >= budget_us / 100 * percent;
}

bool scheduler_is_stopped(const struct sweep *sweep)
{
    return signals_have_come(&sweep->held_signals) || has_spent(sweep, 100);
}

bool scheduler_run_one(struct sweep *sweep, struct trial *trial)
{
    struct slot *slot = &sweep->slots[0];

    trial->timeout_us = patience_us(sweep, trial);
    if (!slot_start(sweep, slot, trial))
        return false;
    while (!slot_is_done(sweep, slot) && !scheduler_is_stopped(sweep))
        poll(NULL, 0, LOOK_EVERY_MS);
    return sweep->error.size == 0 && slot->trial == NULL;
}

/* ---- What is printed meanwhile ---- */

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
                results_count_new(plan),
                (int64_t)((double)real_us / 1e6 / (double)(plan->count - left) * (double)left) + 1);
}

/* Prints a line about a trial. */
static void announce(struct sweep *sweep, const struct trial *trial, const char *sign)
{
    FILE *out = sweep->options.is_junit ? stderr : stdout;
    struct buffer why = {0};

    results_add_why(&why, trial);
    if (isatty(STDERR_FILENO))
        fputs("\r\033[K", stderr);
    fprintf(out, "%s %s: %s%s%s\n", sign, trial->title, trial_result_name((int)trial->result),
            why.size > 0 ? ": " : "", buffer_bytes(&why).data);
    fflush(out);
    sweep->has_announced = true;
    buffer_fini(&why);
}

/* Prints the first of the failures that look alike. */
static void announce_failure(struct sweep *sweep, struct trial *trial)
{
    const struct plan *plan = &sweep->plan;

    if (!trial_has_failed(trial) || trial->is_accepted)
        return;
    for (size_t i = 0; i < plan->count; i++)
        if (plan->trials[i].is_announced && plan->trials[i].group == trial->group)
            return;
    trial->is_announced = true;
    announce(sweep, trial, "✗");
}

/* ---- What comes next ---- */

/* With a real server, first what --quick tries too. Of that first what is likely to lose a job: a command
 * that changes data takes effect, and its client does not know, or the server forgets it. Of the rest first
 * the runs that may wait for long, as the last of them ends the sweep, unless --budget does. In a simulated
 * cluster time is short, and the first run without a reply may show that others are not needed. */
static int priority(const struct sweep *sweep, const struct trial *trial)
{
    const struct plan *plan = &sweep->plan;
    const struct fault_kind *kind = trial->fault.kind;
    bool is_first = plan->sample > 0 || trial->request->rank == 0;
    bool may_wait = kind->site != AT_REQUEST || kind->is_open_ended || (kind->leaves & REPLY) != 0;

    if (!plan->is_real)
        return trial->first_open_ended == trial;
    if (!trial->request->can_write)
        return 4 * is_first + (kind->is_open_ended && sweep->options.budget_us == 0);
    if (!is_first && sweep->options.budget_us == 0)
        return may_wait;
    if (may_wait && kind->leaves != REPLY)
        return 4 * is_first + 1;
    return 4 * is_first + (kind->leaves == EFFECT ? 3 : 2);
}

/* With a real server, each fault strikes all commands before the next one does: two faults that break the
 * connection at the same command mostly show the same failure. */
static bool comes_before(const struct sweep *sweep, const struct trial *trial, const struct trial *other)
{
    int more = priority(sweep, trial) - priority(sweep, other);

    return more > 0 || (more == 0 && sweep->plan.is_real && trial->fault.kind < other->fault.kind);
}

/* Returns the next trial that was not run, or NULL if there is none yet: one with an open-ended fault may be
 * left out if the first has shown that the test waits for ever. */
static struct trial *next_trial(const struct sweep *sweep)
{
    const struct plan *plan = &sweep->plan;
    struct trial *next = NULL;

    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++) {
        const struct trial *first = trial_is_open_ended(trial) ? trial->first_open_ended : trial;

        if (!trial->started && !plan_skips(plan, trial) &&
            (first == trial || first->result != TRIAL_SKIPPED) &&
            (next == NULL || comes_before(sweep, trial, next)))
            next = trial;
    }
    return next;
}

/* Returns the trial of this group that is to be repeated; or NULL if one was, or is being repeated. */
static struct trial *find_unconfirmed(const struct plan *plan, const struct trial *group)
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

static void renew_repetition(struct trial *trial)
{
    trial_reset(trial->rerun);
    *trial->rerun = trial_rerun(trial);
    trial->rerun->original = trial;
}

/* Returns the next repetition, or NULL. Tests that hang are repeated soon, as that takes long, and other runs
 * can be beside them. */
static struct trial *next_repetition(struct plan *plan, bool is_end)
{
    for (size_t i = 0; i < plan->count && plan->is_real; i++) {
        struct trial *trial =
            plan->trials[i].group == &plan->trials[i] ? find_unconfirmed(plan, &plan->trials[i]) : NULL;

        if (trial == NULL || (trial->result != TRIAL_HUNG && !is_end))
            continue;
        if (trial->rerun == NULL) {
            trial->rerun = arena_new(&plan->arena, 1, sizeof(*trial->rerun));
            renew_repetition(trial);
        }
        return trial->rerun;
    }
    return NULL;
}

/* Gives the next run to a slot that has none, and starts a slot if there may be another one. Runs that
 * only wait do not count: most of them hang. */
static bool begin_next(struct sweep *sweep)
{
    struct trial *trial, *repetition;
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
    repetition = next_repetition(&sweep->plan, trial == NULL || has_spent(sweep, 75));
    if (repetition != NULL)
        trial = busy == 0 ? repetition : NULL;
    if (trial == NULL || (i == sweep->slot_count &&
                          !server_start(&sweep->slots[i].server, sweep->options.spawn, &sweep->error)))
        return false;
    sweep->slot_count += i == sweep->slot_count;
    trial->started = true;
    trial->timeout_us = patience_us(sweep, trial);
    return slot_start(sweep, &sweep->slots[i], trial);
}

/* ---- What comes of a run ---- */

/* Replaces the failure by its repetition. If that has passed, it is repeated again: what fails only sometimes
 * then is a race in the program, which loses jobs on the quietest machine. */
static void end_repetition(struct sweep *sweep, struct trial *trial)
{
    struct trial again = *trial->rerun;
    bool has_passed = trial_has_failed(trial) && !trial_has_failed(&again);
    int passed = trial->passed_on_rerun + has_passed;

    if (has_passed && passed <= REPEATS_MAX) {
        trial->passed_on_rerun = passed;
        renew_repetition(trial);
        return;
    }
    again.is_announced = trial->is_announced && again.result == trial->result &&
                         bytes_equal(buffer_bytes(&again.cause), buffer_bytes(&trial->cause));
    again.reproduced = true;
    again.original = NULL;
    if (has_passed) {
        again.result = TRIAL_FLAKY;
        if (trial->is_announced)
            announce(sweep, &again, "~");
    } else if (passed > 0) {
        buffer_printf(&again.failure_summary,
                      "; a race: alone, it passed %d time%s with this fault, then failed again", passed,
                      passed == 1 ? "" : "s");
        again.result = TRIAL_RACE;
    }
    trial_reset(trial);
    *trial = again;
}

static void end_run(struct sweep *sweep, struct trial *trial)
{
    if (trial->original != NULL) {
        trial = trial->original;
        end_repetition(sweep, trial);
    }
    results_accept_known(sweep);
    results_find_groups(&sweep->plan);
    announce_failure(sweep, trial);
    show_progress(sweep);
}

/* True if there is a failure of which none that looks alike was repeated. */
static bool has_unconfirmed(const struct plan *plan)
{
    for (size_t i = 0; i < plan->count && plan->is_real; i++) {
        bool is_confirmed = !trial_has_failed(&plan->trials[i]) || plan->trials[i].is_accepted;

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
        if (begin_next(sweep))
            continue;
        poll(NULL, 0, LOOK_EVERY_MS);
        is_running = false;
        for (struct slot *slot = sweep->slots; slot < sweep->slots + sweep->slot_count; slot++) {
            struct trial *trial = slot->trial;

            is_running |= trial != NULL;
            if (trial != NULL && slot_is_done(sweep, slot) && sweep->error.size == 0)
                end_run(sweep, trial);
        }
    }
    for (struct trial *trial = plan->trials; trial < plan->trials + plan->count; trial++)
        if (trial->result == TRIAL_SKIPPED && !plan_skips(plan, trial))
            trial->result = TRIAL_CANCELLED;
    sweep->is_unconfirmed = has_unconfirmed(plan);
}
