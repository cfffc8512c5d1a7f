/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_NODE_ACTION_H
#define MOCKD_HARNESS_CLUSTER_NODE_ACTION_H

/* The actions that steps perform on a node, such as `crash` and `restart`. The row of an action that injects
 * a fault also describes that fault to `settle`, `chaos` and the ledger. */

#include "mockd/harness/cluster/process.h"

struct node_action {
    const char *name;                       /* name of the step */
    void (*apply)(struct process *process); /* NULL if the step has an argument and its own handler */
    bool needs_down_node;                   /* true if the node must be down, false if it must be up */

    /* The remaining fields are set only for a fault. */
    bool (*is_in_effect)(const struct process *process);
    const char *undo;          /* name of the step that clears the fault */
    const char *undo_argument; /* argument that follows the node in that step, or NULL */

    /* True if the fault can keep an acknowledgment from spreading in time, so that a redelivery is not
     * Disque's failure. Clearing such a fault must set process->last_fault_at_us. */
    bool excuses_redelivery;

    bool blocks_connections; /* true if the node keeps running, but accepts no new clients */
    bool halts_node;         /* true if the node stops running */
};

/* All actions. `settle` clears faults in this order. */
extern const struct node_action node_actions[];
extern const size_t node_action_count;

/* Returns the action with the given name, which must exist. */
const struct node_action *node_action_find(const char *name);

/* Applies the action to a node on behalf of the step with the given text, which is copied. */
void node_action_apply(const struct node_action *action, struct process *process, const char *step_text);

/* Returns the text of the step that injected this fault into the node, or NULL if it is not in effect. */
const char *node_action_get_step(const struct node_action *action, const struct process *process);

/* Returns true if a fault that excuses a redelivery has been in effect at or after `since_us`. */
bool node_was_disrupted_since(const struct process *process, int64_t since_us);

#endif
