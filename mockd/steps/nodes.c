/* SPDX-License-Identifier: MIT */
/* Steps on nodes, such as `crash A`. */
#include "mockd/node/nodes_conf.h"
#include "mockd/steps/deferred_steps.h"
#include "mockd/steps/step.h"

#include <ctype.h>

#define SKEW_MAX_US (3650 * INT64_C(86400000000))

static void restart(struct process *process, bool argument)
{
    process_start(process);
}

static void leave(struct process *process, bool argument)
{
    process->node->self->is_leaving = true;
    nodes_conf_save(process->node);
}

static void refuse(struct process *process, bool is_ignoring)
{
    if (process->node->is_refusing)
        process_set_refusing(process, false);
    process->node->is_ignoring = is_ignoring;
    process_set_refusing(process, true);
}

/* A new fault also ends in heal_all of settle.c, and had_no_fault in cluster.c and say_unread in
 * why/history.c know of it: else `why` blames something else. */
static const struct node_action {
    const char *name;
    void (*act)(struct process *process, bool argument);
    bool argument;    /* is_crash, is_frozen, is_refusing or is_ignoring */
    const char *undo; /* the step that undoes it after some time; or NULL */
} node_actions[] = {
    {"crash", process_end, true, "restart"},
    {"stop", process_end, false, "restart"},
    {"freeze", process_set_frozen, true, "thaw"},
    {"thaw", process_set_frozen, false, NULL},
    {"refuse", refuse, false, "accept"},
    {"ignore", refuse, true, "accept"},
    {"accept", process_set_refusing, false, NULL},
    {"restart", restart, false, NULL},
    {"leave", leave, false, NULL},
};

struct nodes_data {
    const struct node_action *action;
    int count;
    int nodes[]; /* their indexes, without duplicates */
};

bool step_nodes_parse(struct args *args, struct mockd_step *step)
{
    struct nodes_data *data =
        step_data_new(step, sizeof(*data) + (size_t)args->argc * sizeof(data->nodes[0]));

    data->action = node_actions;
    while (strcmp(data->action->name, step->kind->name) != 0)
        data->action++;
    do {
        if (data->count > 0 && data->action->undo != NULL && isdigit((unsigned char)args_peek(args)[0]))
            return args_expected(args, "another node, or `for` before a time, as in: crash A for 1s");
        if (!args_take_node(args, &data->nodes[data->count++]) || !args_check_once(args, 1))
            return false;
    } while (args_peek(args) != NULL && !(data->action->undo != NULL && args_is_next(args, "for")));
    return true;
}

/* If one of the nodes is not up, or not down for `restart`, acts on none. If A is restarted before the time
 * of `crash A for 5s` is over, and ends again, only the later step decides when it is back. */
int step_nodes_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct nodes_data *data = step->data;
    const struct node_action *action = data->action;

    for (int i = 0; i < data->count; i++)
        if (mockd_node_is_up(cluster, data->nodes[i]) == (action->act == restart))
            return step_fail(outcome, MOCKD_FAILED, "%s is %s", mockd_node_name(cluster, data->nodes[i]),
                             action->act == restart ? "up" : "down");
    for (int i = 0; i < data->count; i++) {
        struct process *process = &cluster->processes[data->nodes[i]];

        action->act(process, action->argument);
        if (process->error != NULL)
            return step_fail(outcome, MOCKD_FAILED, "%s cannot start: %s",
                             mockd_node_name(cluster, data->nodes[i]), process->error);
    }
    for (int i = 0; i < data->count && action->undo != NULL; i++)
        step_defer_undo(cluster, step->for_us, action->undo, mockd_node_name(cluster, data->nodes[i]));
    return 0;
}

struct skew_step {
    int node;
    int64_t skew_us;
};

bool step_skew_parse(struct args *args, struct mockd_step *step)
{
    struct skew_step *data = step_data_new(step, sizeof(*data));
    const char *offset;

    if (!args_take_node(args, &data->node))
        return false;
    offset = args_peek(args);
    if (offset == NULL || (offset[0] != '+' && offset[0] != '-'))
        return args_expected(args, "how far the clock is ahead or behind, such as +3s or -3s");
    if (!args_read_duration(args, bytes_of(offset + 1), &data->skew_us))
        return false;
    if (data->skew_us > SKEW_MAX_US)
        return args_expected(args, "a skew of at most 3650d");
    if (offset[0] == '-')
        data->skew_us = -data->skew_us;
    return args_advance(args, true);
}

int step_skew_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct skew_step *data = step->data;

    if (!mockd_node_is_up(cluster, data->node))
        return step_fail(outcome, MOCKD_FAILED, "%s is down", mockd_node_name(cluster, data->node));
    process_skew(&cluster->processes[data->node], data->skew_us);
    return 0;
}

struct announce_step {
    int node; /* -1: no node is announced elsewhere any more, also in later clusters */
    struct address address;
};

bool step_announce_parse(struct args *args, struct mockd_step *step)
{
    struct announce_step *data = step_data_new(step, sizeof(*data));

    data->node = -1;
    return args_take(args, "none") ||
           (args_take_node(args, &data->node) && args_take_announced(args, &data->address));
}

int step_announce_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    const struct announce_step *data = step->data;

    for (int i = 0; i < CLUSTER_NODES_MAX; i++)
        if (data->node == -1 || data->node == i)
            cluster->announced[i] = data->address;
    return 0;
}
