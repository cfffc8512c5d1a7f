/* SPDX-License-Identifier: MIT */
#include "mockd/harness/steps/faults/timed_faults.h"

#include "mockd/harness/cluster/node_action.h"
#include "mockd/harness/steps/step.h"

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

struct search {
    const char *(*find_fault)(const struct mockd *cluster, const struct mockd_step *step);
    int64_t latest_us;
    bool accepts_any; /* true if the fault need not be the longest */
};

/* Replaces `found` with any longer fault that a deferred step of the given kind will end. */
static void search_steps(const struct mockd *cluster, const struct search *search, const char *kind,
                         struct timed_fault *found)
{
    struct list_node *steps = multimap_find(&cluster->deferred_steps_by_kind, bytes_of(kind));

    if (steps == NULL)
        return;

    LIST_FOR_EACH (const struct deferred_step, deferred, steps, by_kind.in_group) {
        int64_t due_at_us = deferred->timer.at_us;

        if (search->accepts_any && found->text != NULL)
            return;
        if (due_at_us <= found->ends_at_us || due_at_us > search->latest_us)
            continue;

        const char *text = search->find_fault(cluster, deferred->step);

        if (text != NULL)
            *found = (struct timed_fault){text, due_at_us};
    }
}

static bool affects_any_node(const struct mockd *cluster, const struct node_action *fault)
{
    for (int i = 0; i < cluster->process_count; i++) {
        if (fault->is_in_effect(&cluster->processes[i]))
            return true;
    }
    return false;
}

/* A long timeline has thousands of deferred steps, so this visits only the kinds that end a current fault. */
static struct timed_fault run_search(const struct mockd *cluster, struct search search)
{
    struct timed_fault found = {.ends_at_us = mockd_now_us(cluster)};

    if (cluster->chaos_ends_at_us > found.ends_at_us && cluster->chaos_ends_at_us <= search.latest_us)
        found = (struct timed_fault){"chaos", cluster->chaos_ends_at_us};
    if (list_is_empty(&cluster->deferred_steps))
        return found;

    for (size_t i = 0; i < node_action_count; i++) {
        if (node_actions[i].undo != NULL && affects_any_node(cluster, &node_actions[i]))
            search_steps(cluster, &search, node_actions[i].undo, &found);
    }
    if (link_faults_find_active(cluster->link_faults) != NULL) {
        search_steps(cluster, &search, "heal", &found);
        search_steps(cluster, &search, "release", &found);
    }
    search_steps(cluster, &search, "cancel", &found);
    return found;
}

struct timed_fault timed_faults_find_longest(const struct mockd *cluster)
{
    return run_search(cluster, (struct search){find_any_fault, .latest_us = CLOCK_NEVER});
}

struct timed_fault timed_faults_find_longest_in_cluster(const struct mockd *cluster)
{
    return run_search(cluster, (struct search){find_cluster_fault, .latest_us = CLOCK_NEVER});
}

bool timed_faults_exist(const struct mockd *cluster, int64_t latest_us)
{
    return run_search(cluster, (struct search){find_any_fault, latest_us, .accepts_any = true}).text != NULL;
}

bool timed_faults_exist_in_cluster(const struct mockd *cluster)
{
    return run_search(cluster, (struct search){find_cluster_fault, CLOCK_NEVER, .accepts_any = true}).text !=
           NULL;
}
