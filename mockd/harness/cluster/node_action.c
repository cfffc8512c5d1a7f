/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/node_action.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/node.h"

#include <assert.h>
#include <stdlib.h>

/* ---- Actions ---- */

static void crash_node(struct process *process)
{
    process_stop(process, true /* is_crash */);
}

static void stop_node(struct process *process)
{
    process_stop(process, false /* is_crash */);
}

static void freeze_node(struct process *process)
{
    process_set_frozen(process, true);
}

static void thaw_node(struct process *process)
{
    process_set_frozen(process, false);
}

static void refuse_connections(struct process *process)
{
    process_stop_accepting(process, false /* should_ignore */);
}

static void ignore_connections(struct process *process)
{
    process_stop_accepting(process, true /* should_ignore */);
}

static void mark_node_leaving(struct process *process)
{
    process->node->engine->leave(process->node);
}

/* ---- Faults in effect ---- */

static bool is_down(const struct process *process)
{
    return process->node == NULL;
}

static bool is_frozen(const struct process *process)
{
    return process->node != NULL && process->node->is_frozen;
}

static bool is_refusing(const struct process *process)
{
    return process->node != NULL && process->node->is_refusing && !process->node->is_ignoring;
}

static bool is_ignoring(const struct process *process)
{
    return process->node != NULL && process->node->is_refusing && process->node->is_ignoring;
}

static bool is_skewed(const struct process *process)
{
    return process->node != NULL && process->node->skew_us != 0;
}

/* ---- The table ---- */

const struct node_action node_actions[] = {
    /* clang-format off */
    /* The faults that take a node down come first, because the others can be cleared only while it is up. */
    {"crash", crash_node, .is_in_effect = is_down, .undo = "restart", .excuses_redelivery = true,
     .halts_node = true},
    {"stop", stop_node, .is_in_effect = is_down, .undo = "restart", .excuses_redelivery = true,
     .halts_node = true},
    {"freeze", freeze_node, .is_in_effect = is_frozen, .undo = "thaw", .excuses_redelivery = true,
     .halts_node = true},
    {"refuse", refuse_connections, .is_in_effect = is_refusing, .undo = "accept", .blocks_connections = true},
    {"ignore", ignore_connections, .is_in_effect = is_ignoring, .undo = "accept", .blocks_connections = true},
    {"skew", NULL, .is_in_effect = is_skewed, .undo = "skew", .undo_argument = "+0s",
     .excuses_redelivery = true},

    {"restart", process_start, .needs_down_node = true},
    {"thaw", thaw_node, .needs_down_node = false},
    {"accept", process_resume_accepting, .needs_down_node = false},
    {"leave", mark_node_leaving, .needs_down_node = false},
    /* clang-format on */
};

const size_t node_action_count = ARRAY_LEN(node_actions);

const struct node_action *node_action_find(const char *name)
{
    size_t i = 0;

    while (strcmp(node_actions[i].name, name) != 0) {
        i++;
        assert(i < node_action_count);
    }
    return &node_actions[i];
}

void node_action_apply(const struct node_action *action, struct process *process, const char *step_text)
{
    bool was_up = process->node != NULL;

    /* Forget the faults that have ended. Otherwise, an old `crash` would seem in effect after a `stop`. */
    for (size_t i = 0; i < node_action_count; i++) {
        if (&node_actions[i] == action || node_action_get_step(&node_actions[i], process) == NULL) {
            free(process->fault_steps[i]);
            process->fault_steps[i] = NULL;
        }
    }

    if (action->is_in_effect != NULL)
        process->fault_steps[action - node_actions] = xmemdup(step_text, strlen(step_text) + 1);
    action->apply(process);

    if (was_up != (process->node != NULL))
        process->transitions++;
}

uint64_t mockd_node_transitions(const struct mockd *cluster, int node)
{
    return cluster->processes[node].transitions;
}

const char *node_action_get_step(const struct node_action *action, const struct process *process)
{
    const char *step_text = process->fault_steps[action - node_actions];

    return step_text != NULL && action->is_in_effect(process) ? step_text : NULL;
}

bool node_was_disrupted_since(const struct process *process, int64_t since_us)
{
    for (size_t i = 0; i < node_action_count; i++) {
        if (node_actions[i].excuses_redelivery && node_actions[i].is_in_effect(process))
            return true;
    }

    /* DEBUG SLEEP is a command rather than an action, but it suspends the node just as `freeze` does. */
    if (process->node != NULL && process->node->wake_at_us >= since_us)
        return true;
    return process->last_fault_at_us >= since_us;
}
