/* SPDX-License-Identifier: MIT */
#include "mockd/steps/timed_faults.h"

#include "mockd/cluster/node_action.h"
#include "mockd/steps/step.h"

/* Returns the text of a fault that a step such as `restart A B` would clear now, or NULL. */
static const char *find_node_fault(const struct mockd *cluster, const struct mockd_step *step)
{
    const struct mockd_node_step undo = mockd_step_get_nodes(step);

    for (size_t i = 0; i < node_action_count; i++) {
        const struct node_action *fault = &node_actions[i];

        if (fault->undo == NULL || strcmp(fault->undo, undo.name) != 0)
            continue;

        for (int j = 0; j < undo.count; j++) {
            const char *text = node_action_get_step(fault, &cluster->processes[undo.nodes[j]]);

            if (text != NULL)
                return text;
        }
    }
    return NULL;
}

/* Returns the text of a fault that the step would clear now, or NULL. */
static const char *find_any_fault(const struct mockd *cluster, const struct mockd_step *step)
{
    step_run_fn *run = step->kind->run;

    if (run == step_run_nodes)
        return find_node_fault(cluster, step);
    if (run == step_run_heal || run == step_run_release)
        return link_faults_find_active(cluster->link_faults);
    if (run != step_run_cancel)
        return NULL;

    const struct activity *fault = activity_find(&cluster->activities, step->name);

    return fault != NULL && !fault->done ? fault->text : NULL;
}

static bool is_pinned_refusal(const struct mockd *cluster, const char *text)
{
    for (int i = 0; i < mockd_node_count(cluster); i++) {
        const char *pinned = cluster->processes[i].pinned_refusal;

        if (pinned != NULL && strcmp(pinned, text) == 0)
            return true;
    }
    return false;
}

/* Like find_any_fault, but only for the faults that `settle` waits for. */
static const char *find_cluster_fault(const struct mockd *cluster, const struct mockd_step *step)
{
    if (step->kind->run == step_run_cancel) {
        const struct activity *fault = activity_find(&cluster->activities, step->name);

        if (fault == NULL || !link_fault_owns_activity(fault))
            return NULL;
    }

    /* Clearing a sweep's refusal leaves the port closed, whereas waiting would use the refusal up. */
    const char *text = find_any_fault(cluster, step);

    return text != NULL && is_pinned_refusal(cluster, text) ? NULL : text;
}

typedef const char *find_fault_fn(const struct mockd *cluster, const struct mockd_step *step);

static struct timed_fault find_longest(const struct mockd *cluster, int64_t latest_us,
                                       find_fault_fn *find_fault)
{
    struct timed_fault longest = {.ends_at_us = mockd_now_us(cluster)};

    if (cluster->chaos_ends_at_us > longest.ends_at_us && cluster->chaos_ends_at_us <= latest_us)
        longest = (struct timed_fault){"chaos", cluster->chaos_ends_at_us};

    LIST_FOR_EACH (const struct deferred_step, deferred, &cluster->deferred_steps, in_list) {
        int64_t due_at_us = deferred->timer.at_us;

        if (due_at_us <= longest.ends_at_us || due_at_us > latest_us)
            continue;

        const char *text = find_fault(cluster, deferred->step);

        if (text != NULL)
            longest = (struct timed_fault){text, due_at_us};
    }
    return longest;
}

struct timed_fault timed_faults_find_longest(const struct mockd *cluster, int64_t latest_us)
{
    return find_longest(cluster, latest_us, find_any_fault);
}

struct timed_fault timed_faults_find_longest_in_cluster(const struct mockd *cluster)
{
    return find_longest(cluster, CLOCK_NEVER, find_cluster_fault);
}

bool timed_faults_exist(const struct mockd *cluster, int64_t latest_us)
{
    return timed_faults_find_longest(cluster, latest_us).text != NULL;
}

bool timed_faults_exist_in_cluster(const struct mockd *cluster)
{
    return timed_faults_find_longest_in_cluster(cluster).text != NULL;
}
