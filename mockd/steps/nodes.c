/* SPDX-License-Identifier: MIT */
/* Steps that act on nodes, such as `crash A`. */
#include "mockd/node/nodes_conf.h"
#include "mockd/steps/deferred_steps.h"
#include "mockd/steps/step.h"

#include <ctype.h>

#define SKEW_MAX_US (3650 * INT64_C(86400000000))

static void restart_node(struct process *process, bool argument)
{
    process_start(process);
}

static void mark_node_leaving(struct process *process, bool argument)
{
    process->node->self->is_leaving = true;
    nodes_conf_save(process->node);
}

static void refuse_connections(struct process *process, bool is_ignoring)
{
    if (process->node->is_refusing)
        process_set_refusing_clients(process, false);
    process->node->is_ignoring = is_ignoring;
    process_set_refusing_clients(process, true);
}

/* When adding a node fault, also update heal_all_faults (settle.c), is_fault_free_since (cluster.c) and the
 * diagnosis of unread requests (why/history.c). Otherwise `why` will report the wrong cause. */
static const struct node_action {
    const char *name;
    void (*apply)(struct process *process, bool argument);
    bool argument;    /* passed to `apply` as is_crash, is_frozen, is_refusing or is_ignoring */
    const char *undo; /* step that reverses the action when `for D` expires, or NULL */
} node_actions[] = {
    {"crash", process_stop, true, "restart"},
    {"stop", process_stop, false, "restart"},
    {"freeze", process_set_frozen, true, "thaw"},
    {"thaw", process_set_frozen, false, NULL},
    {"refuse", refuse_connections, false, "accept"},
    {"ignore", refuse_connections, true, "accept"},
    {"accept", process_set_refusing_clients, false, NULL},
    {"restart", restart_node, false, NULL},
    {"leave", mark_node_leaving, false, NULL},
};

struct nodes_data {
    const struct node_action *action;
    int count;
    int nodes[]; /* node indexes, without duplicates */
};

bool step_parse_nodes(struct args *args, struct mockd_step *step)
{
    struct nodes_data *data =
        step_alloc_data(step, sizeof(*data) + (size_t)args->argc * sizeof(data->nodes[0]));

    data->action = node_actions;
    while (strcmp(data->action->name, step->kind->name) != 0)
        data->action++;
    do {
        if (data->count > 0 && data->action->undo != NULL && isdigit((unsigned char)args_peek(args)[0]))
            return args_fail_expected(args,
                                      "another node, or `for` before the duration, as in crash A for 1s");
        if (!args_parse_node(args, &data->nodes[data->count++]) || !args_check_unique(args, 1))
            return false;
    } while (args_peek(args) != NULL && !(data->action->undo != NULL && args_next_equals(args, "for")));
    return true;
}

/* Applies the action to every listed node. Fails without side effects unless all nodes are up (or down, for
 * `restart`). The action replaces any pending undo, so the latest `crash` determines when a node restarts. */
int step_run_nodes(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct nodes_data *data = step->data;
    const struct node_action *action = data->action;

    for (int i = 0; i < data->count; i++)
        if (mockd_node_is_up(cluster, data->nodes[i]) == (action->apply == restart_node))
            return step_fail(outcome, MOCKD_FAILED, "%s is %s", mockd_node_name(cluster, data->nodes[i]),
                             action->apply == restart_node ? "up" : "down");
    for (int i = 0; i < data->count; i++) {
        struct process *process = &cluster->processes[data->nodes[i]];

        action->apply(process, action->argument);
        if (process->error != NULL)
            return step_fail(outcome, MOCKD_FAILED, "%s cannot start: %s",
                             mockd_node_name(cluster, data->nodes[i]), process->error);
    }
    for (int i = 0; i < data->count && action->undo != NULL; i++)
        step_schedule_undo(cluster, step->for_us, action->undo, mockd_node_name(cluster, data->nodes[i]));
    return 0;
}

struct skew_step {
    int node;
    int64_t skew_us;
};

bool step_parse_skew(struct args *args, struct mockd_step *step)
{
    struct skew_step *data = step_alloc_data(step, sizeof(*data));
    const char *offset;

    if (!args_parse_node(args, &data->node))
        return false;
    offset = args_peek(args);
    if (offset == NULL || (offset[0] != '+' && offset[0] != '-'))
        return args_fail_expected(args, "a clock offset such as +3s or -3s");
    if (!args_convert_duration(args, bytes_of(offset + 1), &data->skew_us))
        return false;
    if (data->skew_us > SKEW_MAX_US)
        return args_fail_expected(args, "a skew of at most 3650d");
    if (offset[0] == '-')
        data->skew_us = -data->skew_us;
    return args_advance_if(args, true);
}

int step_run_skew(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct skew_step *data = step->data;

    if (!mockd_node_is_up(cluster, data->node))
        return step_fail(outcome, MOCKD_FAILED, "%s is down", mockd_node_name(cluster, data->node));
    process_set_clock_skew(&cluster->processes[data->node], data->skew_us);
    return 0;
}

struct announce_step {
    int node; /* node index, or -1 to clear all announced addresses, including for future clusters */
    struct address address;
};

bool step_parse_announce(struct args *args, struct mockd_step *step)
{
    struct announce_step *data = step_alloc_data(step, sizeof(*data));

    data->node = -1;
    return args_consume_keyword(args, "none") ||
           (args_parse_node(args, &data->node) && args_parse_address(args, &data->address));
}

int step_run_announce(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct announce_step *data = step->data;

    for (int i = 0; i < CLUSTER_NODES_MAX; i++)
        if (data->node == -1 || data->node == i)
            cluster->announced[i] = data->address;
    return 0;
}
