/* SPDX-License-Identifier: MIT */
/* Steps that inject faults into the links between nodes. */
#include "mockd/node/message.h"
#include "mockd/steps/step.h"

static struct link_rule *parse_link_rule(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = step_alloc_data(step, sizeof(*rule));

    rule->kinds = LINK_ALL_KINDS;
    return args_parse_link(args, &rule->from, &rule->to, &rule->is_both_ways) ? rule : NULL;
}

/* Parses a comma-separated list of message types, such as "SETACK,GOTACK", into a bit mask. */
static bool parse_message_types(struct args *args, uint32_t *kinds)
{
    struct bytes rest = bytes_of(args_peek(args) != NULL ? args_peek(args) : ""), name;
    bool has_more = true;

    for (*kinds = 0; has_more;) {
        int type;

        has_more = bytes_split(&rest, ',', &name);
        type = message_find(name);
        if (type < 0)
            return args_fail(args, "unknown message type \"%.*s\"", BYTES_ARG(name));
        *kinds |= UINT32_C(1) << type;
    }
    return args_advance_if(args, true);
}

static bool parse_option(struct args *args, struct link_rule *rule)
{
    if (args_consume_key(args, "only"))
        return parse_message_types(args, &rule->kinds);
    if (args_consume_key(args, "delay")) {
        rule->effects |= LINK_EFFECT(DELAY);
        return args_parse_duration_range(args, &rule->delay_min_us, &rule->delay_max_us);
    }
    if (!args_consume_key(args, "loss"))
        return args_fail_expected(args, "delay=, loss= or only=");
    rule->effects |= LINK_EFFECT(LOSS);
    return args_parse_probability(args, &rule->loss);
}

bool step_parse_link(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = parse_link_rule(args, step);

    if (rule == NULL)
        return false;
    while (args_peek(args) != NULL && !args_next_equals(args, "for"))
        if (!parse_option(args, rule))
            return false;
    return rule->effects != 0 || args_fail_expected(args, "a link effect such as loss=10%");
}

bool step_parse_hold(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = parse_link_rule(args, step);

    if (rule == NULL)
        return false;
    rule->effects = LINK_EFFECT(HOLD);
    return !args_consume_key(args, "only") || parse_message_types(args, &rule->kinds);
}

bool step_parse_release(struct args *args, struct mockd_step *step)
{
    return parse_link_rule(args, step) != NULL;
}

bool step_parse_drop(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = parse_link_rule(args, step);

    if (rule == NULL)
        return false;
    if (args_peek(args) == NULL)
        return args_fail_expected(args, "a message type such as SETACK");
    rule->effects = LINK_EFFECT(DROP);
    return parse_message_types(args, &rule->kinds) && args_parse_repeat(args, 1, &rule->left);
}

int step_run_link(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    struct link_rule *rule = step->data;

    rule->is_timed = step->for_us > 0;
    link_faults_add_rule(cluster->link_faults, rule, step->name, step->text);
    return 0;
}

int step_run_release(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    link_faults_release_holds(cluster->link_faults, step->data);
    return 0;
}

/* Parses groups such as `A B | C`. rule->groups holds each node's 1-based group number, or 0 if unlisted. */
bool step_parse_partition(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = step_alloc_data(step, sizeof(*rule));
    int group = 1, size = 0, first = args->index, node;

    rule->kinds = LINK_ALL_KINDS;
    rule->effects = LINK_EFFECT(PARTITION);
    rule->groups = arena_new(args->arena, (size_t)args->nodes, sizeof(*rule->groups));
    while (args_peek(args) != NULL && !(group > 1 && size > 0 && args_next_equals(args, "for"))) {
        if (size == 0 && args_next_equals(args, "|"))
            return args_fail(args, "expected a node before |");
        if (args_consume_keyword(args, "|")) {
            group++;
            size = 0;
            continue;
        }
        if (!args_parse_node(args, &node) || !args_check_unique(args, first))
            return false;
        rule->groups[node] = group;
        size++;
    }
    return (group > 1 && size > 0) || args_fail_expected(args, "groups of nodes such as A B | C");
}

int step_run_heal(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    link_faults_heal_all(cluster->link_faults);
    return 0;
}
