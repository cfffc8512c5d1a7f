/* SPDX-License-Identifier: MIT */
/* Steps that disturb the links between nodes. */
#include "mockd/node/message.h"
#include "mockd/steps/step.h"

/* Returns the rule, or NULL. */
static struct link_rule *take_link(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = step_data_new(step, sizeof(*rule));

    rule->kinds = LINK_ALL_KINDS;
    return args_take_link(args, &rule->from, &rule->to, &rule->is_both_ways) ? rule : NULL;
}

/* Takes "SETACK" or "SETACK,GOTACK": one bit for each message between nodes. */
static bool take_kinds(struct args *args, uint32_t *kinds)
{
    struct bytes rest = bytes_of(args_peek(args) != NULL ? args_peek(args) : ""), name;
    bool has_more = true;

    for (*kinds = 0; has_more;) {
        int type;

        has_more = bytes_split(&rest, ',', &name);
        type = message_find(name);
        if (type < 0)
            return args_fail(args, "there is no message \"%.*s\" between nodes", BYTES_ARG(name));
        *kinds |= UINT32_C(1) << type;
    }
    return args_advance(args, true);
}

static bool take_option(struct args *args, struct link_rule *rule)
{
    if (args_take_key(args, "only"))
        return take_kinds(args, &rule->kinds);
    if (args_take_key(args, "delay")) {
        rule->effects |= LINK_EFFECT(DELAYS);
        return args_take_durations(args, &rule->delay_min_us, &rule->delay_max_us);
    }
    if (!args_take_key(args, "loss"))
        return args_expected(args, "delay=, loss= or only=");
    rule->effects |= LINK_EFFECT(LOSES);
    return args_take_probability(args, &rule->loss);
}

bool step_link_parse(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = take_link(args, step);

    if (rule == NULL)
        return false;
    while (args_peek(args) != NULL && !args_is_next(args, "for"))
        if (!take_option(args, rule))
            return false;
    return rule->effects != 0 || args_expected(args, "what the link does, such as loss=10%");
}

bool step_hold_parse(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = take_link(args, step);

    if (rule == NULL)
        return false;
    rule->effects = LINK_EFFECT(HOLDS);
    return !args_take_key(args, "only") || take_kinds(args, &rule->kinds);
}

bool step_release_parse(struct args *args, struct mockd_step *step)
{
    return take_link(args, step) != NULL;
}

bool step_drop_parse(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = take_link(args, step);

    if (rule == NULL)
        return false;
    if (args_peek(args) == NULL)
        return args_expected(args, "a message between nodes, such as SETACK");
    rule->effects = LINK_EFFECT(DROPS);
    return take_kinds(args, &rule->kinds) && args_take_times(args, 1, &rule->left);
}

int step_link_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    link_fault_add(cluster->link_faults, step->data, step->name, step->text);
    return 0;
}

int step_release_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    link_fault_release(cluster->link_faults, step->data);
    return 0;
}

/* The rule has the group of each node, from 1; 0: it is in none. */
bool step_partition_parse(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = step_data_new(step, sizeof(*rule));
    int group = 1, size = 0, first = args->at, node;

    rule->kinds = LINK_ALL_KINDS;
    rule->effects = LINK_EFFECT(PARTS);
    rule->groups = arena_new(args->arena, (size_t)args->nodes, sizeof(*rule->groups));
    while (args_peek(args) != NULL && !(group > 1 && size > 0 && args_is_next(args, "for"))) {
        if (size == 0 && args_is_next(args, "|"))
            return args_fail(args, "there is no node before this |");
        if (args_take(args, "|")) {
            group++;
            size = 0;
            continue;
        }
        if (!args_take_node(args, &node) || !args_check_once(args, first))
            return false;
        rule->groups[node] = group;
        size++;
    }
    return (group > 1 && size > 0) || args_expected(args, "groups of nodes, such as A B | C");
}

int step_heal_run(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome)
{
    link_fault_heal(cluster->link_faults);
    return 0;
}
