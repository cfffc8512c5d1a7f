/* SPDX-License-Identifier: MIT */
/* Steps that act on nodes, such as `crash A`. */
#include "mockd/base/duration.h"
#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/deferred_steps.h"
#include "mockd/harness/steps/step.h"

#include <assert.h>

#define SKEW_MAX_US (3650 * DAY_US)

struct nodes_step {
    const struct node_action *action;
    bool was_restarted[CLUSTER_NODES_MAX]; /* by node index; see step_supersede_restart */
    int count;
    int nodes[]; /* node indexes, without duplicates */
};

/* Parses `NODE ...`, a list of one or more different nodes. */
bool step_parse_nodes(struct args *args, struct mockd_step *step)
{
    size_t nodes_size = (size_t)args->argc * sizeof(int);
    struct nodes_step *data = step_alloc_data(step, sizeof(*data) + nodes_size);
    bool accepts_duration = (step->flags & ACCEPTS_FOR) != 0;
    int first_node_arg = args->index;

    data->action = node_action_find(step->kind->name);

    for (;;) {
        if (!args_parse_node(args, &data->nodes[data->count]) || !args_check_unique(args, first_node_arg))
            return false;
        data->count++;

        if (args_peek(args) == NULL)
            return true;
        if (accepts_duration && args_next_equals(args, "for"))
            return true; /* the caller parses `for D` */
        if (accepts_duration && is_digit(args_peek(args)[0]))
            return args_fail_expected(args,
                                      "another node, or `for` before the duration, as in crash A for 1s");
    }
}

struct mockd_node_step mockd_step_get_nodes(const struct mockd_step *step)
{
    const struct nodes_step *data = step->data;

    assert(step->kind->parse == step_parse_nodes);
    return (struct mockd_node_step){step->kind->name, data->nodes, data->count, data->action->undo,
                                    step->for_us};
}

/* Starts or ends the node's pinned refusal, if the step does so; see struct process. */
static void update_pinned_refusal(struct process *process, const struct mockd_step *step)
{
    /* These flags mark the steps that a timer or `settle` runs. */
    bool is_explicit = !step_has_flag(step, UNRECORDED) && !step_has_flag(step, UNLOGGED);

    if (process->pinned_refusal == NULL)
        return;

    if (strcmp(step->text, process->pinned_refusal) == 0)
        process->pinned_until_real_us = process->cluster->loop->real_us + step->for_us;
    else if (is_explicit && strcmp(step->kind->name, "accept") == 0)
        process->pinned_until_real_us = 0;
}

static bool is_timed_restart(const struct mockd_step *step)
{
    const struct nodes_step *data = step->data;

    if (step->kind->run != step_run_nodes || !data->action->needs_down_node)
        return false;
    return step_has_flag(step, RUN_BY_TIMER) || step_has_flag(step, FROM_CHAOS);
}

bool step_starts_loading(const struct mockd *cluster, const struct mockd_step *step)
{
    const struct nodes_step *data = step->data;

    return is_timed_restart(step) &&
           disk_get_contents(cluster->processes[data->nodes[0]].disk, DISK_JOBS).size > 0;
}

/* Applies the action to every listed node, and schedules its undo if the step has `for D`. */
int step_run_nodes(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct nodes_step *data = step->data;
    const struct node_action *action = data->action;

    /* The test cannot know that a node has just crashed by itself, so that must not fail the step. */
    for (int i = 0; i < data->count && !action->needs_down_node; i++)
        process_hasten_restart(&cluster->processes[data->nodes[i]]);

    /* Check all nodes first, so that a node in the wrong state leaves the others untouched. */
    for (int i = 0; i < data->count; i++) {
        const char *name = mockd_node_name(cluster, data->nodes[i]);
        bool is_up = mockd_node_is_up(cluster, data->nodes[i]);

        if (is_up && action->needs_down_node && !data->was_restarted[data->nodes[i]])
            return step_fail(outcome, MOCKD_FAILED, "%s is up", name);
        if (!is_up && !action->needs_down_node)
            return step_fail(outcome, MOCKD_FAILED, "%s is down", name);
    }

    for (int i = 0; i < data->count; i++) {
        struct process *process = &cluster->processes[data->nodes[i]];
        const char *name = mockd_node_name(cluster, data->nodes[i]);

        if (data->was_restarted[data->nodes[i]] && mockd_node_is_up(cluster, data->nodes[i]))
            continue;

        if (action->blocks_connections)
            process->exempts_helper = step->exempts_helper;
        if (action->halts_node)
            process->is_halted_by_chaos = step_has_flag(step, FROM_CHAOS);
        update_pinned_refusal(process, step);
        node_action_apply(action, process, step->text);
        if (process->error != NULL)
            return step_fail(outcome, MOCKD_FAILED, "%s cannot start: %s", name, process->error);
        if (action->needs_down_node)
            deferred_steps_supersede_restarts(cluster, data->nodes[i]);
        if (is_timed_restart(step))
            process_begin_loading(process);
    }

    /* This replaces any pending undo, so the latest `crash` determines when a node restarts. */
    if (action->undo != NULL) {
        for (int i = 0; i < data->count; i++)
            step_schedule_undo(cluster, step->for_us, action->undo, mockd_node_name(cluster, data->nodes[i]));
    }
    return 0;
}

bool step_supersede_restart(struct mockd_step *step, int node)
{
    struct nodes_step *data = step->data;

    if (step->kind->run != step_run_nodes || !data->action->needs_down_node)
        return false;

    data->was_restarted[node] = true;
    for (int i = 0; i < data->count; i++) {
        if (!data->was_restarted[data->nodes[i]])
            return false;
    }
    return true;
}

struct skew_step {
    int node;
    int64_t skew_us;
};

/* Parses `NODE +D` or `NODE -D`. */
bool step_parse_skew(struct args *args, struct mockd_step *step)
{
    struct skew_step *data = step_alloc_data(step, sizeof(*data));
    const char *offset;
    int64_t magnitude_us;

    if (!args_parse_node(args, &data->node))
        return false;

    /* Consume the offset only once it is known to be valid, so that errors point at it. */
    offset = args_peek(args);
    if (offset == NULL || (offset[0] != '+' && offset[0] != '-'))
        return args_fail_expected(args, "a clock offset such as +3s or -3s");
    if (!args_convert_duration(args, bytes_of(offset + 1), &magnitude_us))
        return false;
    if (magnitude_us > SKEW_MAX_US)
        return args_fail_expected(args, "a skew of at most 3650d");
    args_next(args);

    data->skew_us = offset[0] == '-' ? -magnitude_us : magnitude_us;
    return true;
}

int step_run_skew(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct skew_step *data = step->data;

    process_hasten_restart(&cluster->processes[data->node]);
    if (!mockd_node_is_up(cluster, data->node))
        return step_fail(outcome, MOCKD_FAILED, "%s is down", mockd_node_name(cluster, data->node));
    process_set_clock_skew(&cluster->processes[data->node], data->skew_us);
    return 0;
}

struct announce_step {
    bool is_none; /* true for `announce none`, which uses neither `node` nor `address` */
    int node;
    struct address address;
};

bool step_parse_announce(struct args *args, struct mockd_step *step)
{
    struct announce_step *data = step_alloc_data(step, sizeof(*data));

    if (args_consume_keyword(args, "none")) {
        data->is_none = true;
        return true;
    }

    if (!args_parse_node(args, &data->node))
        return false;
    return args_parse_address(args, &data->address);
}

int step_run_announce(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct announce_step *data = step->data;

    if (data->is_none) {
        /* Also clear the entries beyond this cluster's size, because future clusters inherit them. */
        for (size_t i = 0; i < cluster->announced_count; i++)
            cluster->announced[i] = (struct address){0};
        return 0;
    }

    cluster->announced[data->node] = data->address;
    return 0;
}
