/* SPDX-License-Identifier: MIT */
/* Steps that act on nodes, such as `crash A`. */
#include "mockd/node/nodes_conf.h"
#include "mockd/steps/deferred_steps.h"
#include "mockd/steps/step.h"

#define DAY_US      INT64_C(86400000000)
#define SKEW_MAX_US (3650 * DAY_US)

static void crash_node(struct process *process)
{
    process_stop(process, true /* is_crash */);
}

static void stop_node(struct process *process)
{
    process_stop(process, false /* is_crash */);
}

static void restart_node(struct process *process)
{
    process_start(process); /* a failure is left in process->error */
}

static void freeze_node(struct process *process)
{
    process_set_frozen(process, true);
}

static void thaw_node(struct process *process)
{
    process_set_frozen(process, false);
}

static void accept_connections(struct process *process)
{
    process_set_refusing_clients(process, false);
}

/* Makes the node refuse new connections, or leave them unanswered if `is_ignoring` is set. */
static void stop_accepting(struct process *process, bool is_ignoring)
{
    /* End an earlier `refuse` or `ignore` first, so that the new mode takes effect. */
    if (process->node->is_refusing)
        accept_connections(process);

    process->node->is_ignoring = is_ignoring;
    process_set_refusing_clients(process, true);
}

static void refuse_connections(struct process *process)
{
    stop_accepting(process, false /* is_ignoring */);
}

static void ignore_connections(struct process *process)
{
    stop_accepting(process, true /* is_ignoring */);
}

static void mark_node_leaving(struct process *process)
{
    process->node->self->is_leaving = true;
    nodes_conf_save(process->node);
}

struct node_action {
    const char *name;
    void (*apply)(struct process *process);
    const char *undo;     /* step that reverses the action when `for D` expires, or NULL */
    bool needs_down_node; /* true if the node must be down, false if it must be up */
};

/* When adding a node fault, also update heal_all_faults (settle.c), is_fault_free_since (cluster.c) and the
 * diagnosis of unread requests (why/history_requests.c), or `why` will report the wrong cause. */
static const struct node_action node_actions[] = {
    {"crash", crash_node, .undo = "restart"},
    {"stop", stop_node, .undo = "restart"},
    {"restart", restart_node, .needs_down_node = true},
    {"freeze", freeze_node, .undo = "thaw"},
    {"thaw", thaw_node, .undo = NULL},
    {"refuse", refuse_connections, .undo = "accept"},
    {"ignore", ignore_connections, .undo = "accept"},
    {"accept", accept_connections, .undo = NULL},
    {"leave", mark_node_leaving, .undo = NULL},
};

/* Returns the action with the given name, which must exist. */
static const struct node_action *find_node_action(const char *name)
{
    const struct node_action *action = node_actions;

    while (strcmp(action->name, name) != 0)
        action++;
    return action;
}

struct nodes_step {
    const struct node_action *action;
    int count;
    int nodes[]; /* node indexes, without duplicates */
};

/* Parses `NODE ...`, a list of one or more different nodes. */
bool step_parse_nodes(struct args *args, struct mockd_step *step)
{
    size_t nodes_size = (size_t)args->argc * sizeof(int);
    struct nodes_step *data = step_alloc_data(step, sizeof(*data) + nodes_size);
    bool accepts_duration = (step->kind->flags & ACCEPTS_FOR) != 0;
    int first_node_arg = args->index;

    data->action = find_node_action(step->kind->name);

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

/* Applies the action to every listed node, and schedules its undo if the step has `for D`. */
int step_run_nodes(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    const struct nodes_step *data = step->data;
    const struct node_action *action = data->action;

    /* Check all nodes first, so that a node in the wrong state leaves the others untouched. */
    for (int i = 0; i < data->count; i++) {
        const char *name = mockd_node_name(cluster, data->nodes[i]);
        bool is_up = mockd_node_is_up(cluster, data->nodes[i]);

        if (is_up && action->needs_down_node)
            return step_fail(outcome, MOCKD_FAILED, "%s is up", name);
        if (!is_up && !action->needs_down_node)
            return step_fail(outcome, MOCKD_FAILED, "%s is down", name);
    }

    for (int i = 0; i < data->count; i++) {
        struct process *process = &cluster->processes[data->nodes[i]];
        const char *name = mockd_node_name(cluster, data->nodes[i]);

        action->apply(process);
        if (process->error != NULL)
            return step_fail(outcome, MOCKD_FAILED, "%s cannot start: %s", name, process->error);
    }

    /* This replaces any pending undo, so the latest `crash` determines when a node restarts. */
    if (action->undo != NULL) {
        for (int i = 0; i < data->count; i++)
            step_schedule_undo(cluster, step->for_us, action->undo, mockd_node_name(cluster, data->nodes[i]));
    }
    return 0;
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
        for (int i = 0; i < CLUSTER_NODES_MAX; i++)
            cluster->announced[i] = (struct address){0};
        return 0;
    }

    cluster->announced[data->node] = data->address;
    return 0;
}
