/* SPDX-License-Identifier: MIT */
/* Steps that inject faults into the links between nodes. */
#include "mockd/harness/steps/step.h"
#include "mockd/model/node/message.h"

/* Parses a link into a new rule for all message types, which the step owns. Returns NULL if it is invalid. */
static struct link_rule *parse_link_rule(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = step_alloc_data(step, sizeof(*rule));

    rule->kinds = LINK_ALL_KINDS;
    if (!args_parse_link(args, &rule->from, &rule->to, &rule->is_both_ways))
        return NULL;
    return rule;
}

/* Parses a comma-separated list of message types, such as "SETACK,GOTACK", into a bit mask. */
static bool parse_message_types(struct args *args, uint32_t *kinds)
{
    struct bytes rest = args_peek_bytes(args);
    bool has_more = true;

    *kinds = 0;
    while (has_more) {
        struct bytes name;
        int type;

        has_more = bytes_split(&rest, ',', &name);
        name = bytes_trim(name);
        type = message_find(name);
        if (type < 0)
            return args_fail(args, "unknown message type \"%.*s\"", BYTES_ARG(name));
        *kinds |= UINT32_C(1) << type;
    }

    args_next(args);
    return true;
}

/* Parses one KEY=VALUE option of a `link` step. */
static bool parse_option(struct args *args, struct link_rule *rule)
{
    if (args_consume_key(args, "only"))
        return parse_message_types(args, &rule->kinds);
    if (args_consume_key(args, "delay")) {
        rule->effects |= LINK_EFFECT(DELAY);
        return args_parse_duration_range(args, &rule->delay_min_us, &rule->delay_max_us);
    }
    if (args_consume_key(args, "loss")) {
        rule->effects |= LINK_EFFECT(LOSS);
        return args_parse_probability(args, &rule->loss);
    }
    return args_fail_expected(args, "delay=, loss= or only=");
}

/* Parses `LINK [delay=D[..D]] [loss=P%] [only=MESSAGE,...]`, which needs a delay, a loss or both. */
bool step_parse_link(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = parse_link_rule(args, step);

    if (rule == NULL)
        return false;

    while (args_peek(args) != NULL && !args_next_equals(args, "for")) {
        if (!parse_option(args, rule))
            return false;
    }

    if (rule->effects == 0)
        return args_fail_expected(args, "a link effect such as loss=10%");
    return true;
}

/* Parses `LINK [only=MESSAGE,...]`. */
bool step_parse_hold(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = parse_link_rule(args, step);

    if (rule == NULL)
        return false;
    rule->effects = LINK_EFFECT(HOLD);

    if (args_consume_key(args, "only"))
        return parse_message_types(args, &rule->kinds);
    return true;
}

bool step_parse_release(struct args *args, struct mockd_step *step)
{
    return parse_link_rule(args, step) != NULL;
}

/* Parses `LINK MESSAGE[,...] [xN]`. */
bool step_parse_drop(struct args *args, struct mockd_step *step)
{
    struct link_rule *rule = parse_link_rule(args, step);

    if (rule == NULL)
        return false;
    rule->effects = LINK_EFFECT(DROP);

    if (args_peek(args) == NULL)
        return args_fail_expected(args, "a message type such as SETACK");
    if (!parse_message_types(args, &rule->kinds))
        return false;
    return args_parse_repeat(args, 1, &rule->left);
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
    int first_node_arg = args->index;
    int group = 1;
    bool is_group_empty = true;

    rule->kinds = LINK_ALL_KINDS;
    rule->effects = LINK_EFFECT(PARTITION);
    rule->groups = arena_new(args->arena, (size_t)args->nodes, sizeof(*rule->groups));

    while (args_peek(args) != NULL) {
        int node;

        if (group > 1 && !is_group_empty && args_next_equals(args, "for"))
            break; /* the caller parses `for D` */

        if (args_consume_keyword(args, "|")) {
            if (is_group_empty)
                return args_fail(args_unget(args), "expected a node before |");
            group++;
            is_group_empty = true;
            continue;
        }

        if (!args_parse_node(args, &node) || !args_check_unique(args, first_node_arg))
            return false;
        rule->groups[node] = group;
        is_group_empty = false;
    }

    if (group == 1 || is_group_empty)
        return args_fail_expected(args, "groups of nodes such as A B | C");
    return true;
}

int step_run_heal(struct mockd *cluster, struct mockd_step *step, struct step_outcome *outcome)
{
    link_faults_heal_all(cluster->link_faults);
    return 0;
}
