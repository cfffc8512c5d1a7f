/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/deferred_steps.h"

#include <assert.h>
#include <stdlib.h>

#define FAILURE_PREFIX "the scheduled step failed: "

static void free_scheduled_step(struct deferred_step *scheduled)
{
    clock_disarm(scheduled->cluster->clock, &scheduled->timer);
    list_remove(&scheduled->in_list);
    multimap_remove(&scheduled->cluster->undo_steps, &scheduled->by_subject);
    multimap_remove(&scheduled->cluster->deferred_steps_by_kind, &scheduled->by_kind);
    mockd_step_free(scheduled->step);
    free(scheduled);
}

/* No caller is waiting for the result of a deferred step, so keep its failure for `check finished`. The
 * cluster keeps only the first one. */
static void keep_failure(struct mockd *cluster, struct mockd_scheduled_step step,
                         const struct step_outcome *outcome)
{
    /* `check finished NAME` needs the fault's own failure, even if another step failed first. */
    LIST_FOR_EACH (struct activity, entry, &cluster->activities.entries, in_list) {
        if (entry->number == step.fault)
            buffer_printf(&entry->failure, "its step failed: %s", outcome->message);
    }

    if (cluster->failed_step.size > 0)
        return;
    cluster->failed_after_number = step.after_number;
    cluster->failed_fault_number = step.fault;
    buffer_add_text(&cluster->failed_step, step.text);
    buffer_printf(&cluster->failed_step_reason, FAILURE_PREFIX "%s", outcome->message);
}

const char *mockd_find_failed_scheduled_step(const struct mockd *cluster, struct mockd_scheduled_step *step)
{
    if (cluster->failed_step.size == 0)
        return NULL;

    *step = (struct mockd_scheduled_step){cluster->failed_step.data, cluster->failed_after_number,
                                          cluster->failed_fault_number};
    return cluster->failed_step_reason.data + strlen(FAILURE_PREFIX);
}

static struct mockd_scheduled_step describe_step(const struct deferred_step *scheduled)
{
    return (struct mockd_scheduled_step){scheduled->step->text, scheduled->after_number,
                                         scheduled->fault_number};
}

bool mockd_find_pending_scheduled_step(const struct mockd *cluster, struct mockd_scheduled_step *step)
{
    LIST_FOR_EACH (const struct deferred_step, scheduled, &cluster->deferred_steps, in_list) {
        if (scheduled->text != NULL && scheduled->after_number != 0) {
            *step = describe_step(scheduled);
            return true;
        }
    }
    return false;
}

/* Runs a scheduled step that has become due, and frees it. */
static void on_timer(struct timer *timer)
{
    struct deferred_step *scheduled = container_of(timer, struct deferred_step, timer);
    struct mockd *cluster = scheduled->cluster;
    struct step_outcome outcome;
    int rc = mockd_step_run(cluster, scheduled->step, &outcome);

    cluster->deferred_step_ran_at_us = clock_now_us(cluster->clock);
    if (rc != 0 && scheduled->must_succeed)
        keep_failure(cluster, describe_step(scheduled), &outcome);
    free_scheduled_step(scheduled);
}

/* Arms a timer that runs `step` after `after_us`. Takes ownership of the step. */
static struct deferred_step *schedule_step(struct mockd *cluster, int64_t after_us, struct mockd_step *step)
{
    struct deferred_step *scheduled = xcalloc(1, sizeof(*scheduled));

    scheduled->free = free_scheduled_step;
    scheduled->cluster = cluster;
    scheduled->timer.fire = on_timer;
    scheduled->step = step;
    step->flags |= RUN_BY_TIMER | UNRECORDED; /* a replay schedules it again */

    list_append(&cluster->deferred_steps, &scheduled->in_list);
    multimap_add(&cluster->deferred_steps_by_kind, bytes_of(step->kind->name), &scheduled->by_kind);
    clock_arm(cluster->clock, &scheduled->timer, clock_now_us(cluster->clock) + after_us);
    return scheduled;
}

struct mockd_step *step_run_deferred(struct mockd *cluster, int64_t after_us,
                                     struct mockd_scheduled_step source, bool must_succeed)
{
    struct step_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, source.text, &outcome);
    struct deferred_step *scheduled;

    /* Replacing `here` can invalidate a fault's step, as in `partition here | B` on node B. */
    if (step == NULL) {
        if (must_succeed)
            keep_failure(cluster, source, &outcome);
        return NULL;
    }

    scheduled = schedule_step(cluster, after_us, step);
    scheduled->text = step->text;
    scheduled->must_succeed = must_succeed;
    scheduled->after_number = source.after_number;
    scheduled->fault_number = source.fault;
    return step;
}

void deferred_steps_exempt_helper(struct mockd *cluster)
{
    LIST_FOR_EACH (struct deferred_step, scheduled, &cluster->deferred_steps, in_list)
        scheduled->step->exempts_helper = true;
}

void deferred_steps_supersede_restarts(struct mockd *cluster, int node)
{
    LIST_FOR_EACH (struct deferred_step, scheduled, &cluster->deferred_steps, in_list) {
        if (step_supersede_restart(scheduled->step, node))
            scheduled->text = NULL; /* `check finished` no longer requires the step to run */
    }
}

/* Returns the pending undo step, or NULL. There is at most one, because step_schedule_undo replaces it. */
static struct deferred_step *find_pending_undo(struct mockd *cluster, const char *undo, const char *subject)
{
    struct list_node *steps = multimap_find(&cluster->undo_steps, bytes_of(subject));

    if (steps == NULL)
        return NULL;

    LIST_FOR_EACH (struct deferred_step, scheduled, steps, by_subject.in_group) {
        if (strcmp(scheduled->step->kind->name, undo) == 0)
            return scheduled;
    }
    return NULL;
}

void step_schedule_undo(struct mockd *cluster, int64_t after_us, const char *undo, const char *subject)
{
    const char *const words[] = {undo, subject};
    struct deferred_step *replaced = find_pending_undo(cluster, undo, subject);
    struct step_outcome outcome;
    struct mockd_step *step;
    struct deferred_step *scheduled;

    if (replaced != NULL)
        free_scheduled_step(replaced);
    if (after_us == 0)
        return;

    step = mockd_step_new(cluster->process_count, ARRAY_LEN(words), words, NULL, &outcome);
    assert(step != NULL);

    scheduled = schedule_step(cluster, after_us, step);
    multimap_add(&cluster->undo_steps, bytes_of(subject), &scheduled->by_subject);
}

void step_postpone_undo(struct mockd *cluster, int64_t by_us, const char *undo, const char *subject)
{
    struct deferred_step *scheduled = find_pending_undo(cluster, undo, subject);

    if (scheduled != NULL)
        clock_arm(cluster->clock, &scheduled->timer, scheduled->timer.at_us + by_us);
}

bool step_parse_deferred(struct args *args, const char *line)
{
    struct mockd_step *step = step_parse_line(args->nodes, line, args->outcome);

    if (step == NULL) {
        args->outcome->word += args->index; /* make the error's position relative to the enclosing step */
        return false;
    }

    /* The line is parsed again when it is scheduled. */
    mockd_step_free(step);
    args->index = args->argc;
    return true;
}

/* Parses `D STEP`. step->data points to a struct mockd_scheduled_step. */
bool step_parse_after(struct args *args, struct mockd_step *step)
{
    struct mockd_scheduled_step *scheduled = step_alloc_data(step, sizeof(*scheduled));

    if (!args_parse_duration(args, &step->for_us))
        return false;
    if (!step_is_cluster_action(args_peek(args)))
        return args_fail_unknown(args, "a node or link step such as crash A", mockd_step_usage);

    scheduled->text = step_join_args(args, args->arena);
    return step_parse_deferred(args, scheduled->text);
}

int step_run_after(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct mockd_scheduled_step *scheduled = step->data;

    scheduled->after_number = ++cluster->after_count;
    step_run_deferred(cluster, step->for_us, *scheduled, true /* must_succeed */);
    return 0;
}

uint64_t mockd_step_after_number(const struct mockd_step *step)
{
    const struct mockd_scheduled_step *scheduled = step->data;

    return step->kind->run == step_run_after ? scheduled->after_number : 0;
}
