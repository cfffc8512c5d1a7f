/* SPDX-License-Identifier: MIT */
/* For each effect, the newest rule that has the effect and matches the message is applied, but among
 * partitions the oldest. Rules with the same scope form a stack, of which a message meets only the top. */
#include "mockd/model/sim/link_fault.h"

#include "mockd/base/bytes.h"
#include "mockd/model/sim/rng.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct rule {
    struct link_faults *faults;
    struct link_rule spec;
    struct list_node in_list;
    struct list_node in_stack; /* ring of the rules with the same scope, newest first */
    struct list_node in_tops;  /* unlinked while a newer rule hides this one */
    struct activity *entry;
};

struct link_faults {
    struct bus *bus;
    struct activity_list *activity;
    uint64_t seed;
    struct rng *link_rngs;  /* one random stream per link, allocated on first use */
    struct list_node rules; /* active rules, newest first, followed by the partitions */
    struct list_node tops;  /* the rules that no other one hides, in any order */
    int64_t ended_at_us;    /* time at which a rule last ended */
};

struct link_faults *link_faults_new(struct bus *bus, uint64_t seed, struct activity_list *activity)
{
    struct link_faults *faults = xcalloc(1, sizeof(*faults));

    *faults = (struct link_faults){.bus = bus, .activity = activity, .seed = seed};
    list_init(&faults->rules);
    list_init(&faults->tops);
    return faults;
}

/* Returns true if two rules have the same effects on the same messages. Partitions never count as such. */
static bool has_same_scope(const struct link_rule *a, const struct link_rule *b)
{
    bool has_same_links = a->from == b->from && a->to == b->to && a->is_both_ways == b->is_both_ways;
    bool has_same_effects = a->effects == b->effects && a->kinds == b->kinds;

    return has_same_links && has_same_effects && a->groups == NULL;
}

static void push_rule(struct rule *rule)
{
    list_init(&rule->in_stack);
    LIST_FOR_EACH (struct rule, top, &rule->faults->tops, in_tops) {
        if (has_same_scope(&top->spec, &rule->spec)) {
            list_append(&top->in_stack, &rule->in_stack);
            list_remove(&top->in_tops);
            break;
        }
    }
    list_append(&rule->faults->tops, &rule->in_tops);
}

static void remove_rule_from_stack(struct rule *rule)
{
    struct rule *older = container_of(rule->in_stack.next, struct rule, in_stack);

    if (older != rule && !list_is_empty(&rule->in_tops))
        list_append(&rule->faults->tops, &older->in_tops);
    list_remove(&rule->in_tops);
    list_remove(&rule->in_stack);
}

/* Ends and frees a rule. If the rule can hold messages, the caller must then call bus_update_held_messages.
 */
static void free_rule(struct rule *rule)
{
    rule->faults->ended_at_us = clock_now_us(rule->faults->bus->clock);
    activity_end(rule->entry);
    list_remove(&rule->in_list);
    remove_rule_from_stack(rule);
    free(rule->spec.groups);
    free(rule);
}

static void cancel_rule(void *owner)
{
    struct rule *rule = owner;
    struct bus *bus = rule->faults->bus;

    bus_cancel_delay(bus, rule);
    free_rule(rule);
    bus_update_held_messages(bus);
}

void link_faults_free(struct link_faults *faults)
{
    LIST_FOR_EACH_SAFE (struct rule, rule, &faults->rules, in_list)
        free_rule(rule);
    free(faults->link_rngs);
    free(faults);
}

/* Returns true if two endpoints can refer to the same node. A negative endpoint stands for any node. */
static bool endpoints_overlap(int one, int other)
{
    return one < 0 || other < 0 || one == other;
}

/* Returns true if the rule's forward direction includes a link from `from` to `to`. */
static bool matches_link(const struct link_rule *rule, int from, int to)
{
    return endpoints_overlap(rule->from, from) && endpoints_overlap(rule->to, to);
}

/* A BUS_SIGNAL has no message type, so only a rule for all types matches it. */
static bool matches_kind(const struct link_rule *rule, int kind)
{
    if (kind == BUS_SIGNAL)
        return rule->kinds == LINK_ALL_KINDS;
    return (rule->kinds & (1u << kind)) != 0;
}

static bool matches_message(const struct rule *rule, const struct bus_message *message)
{
    const struct link_rule *spec = &rule->spec;

    /* A partition separates different groups, except that group 0 can reach every node. */
    if (spec->groups != NULL) {
        int from_group = spec->groups[message->from];
        int to_group = spec->groups[message->to];

        return from_group != 0 && to_group != 0 && from_group != to_group;
    }

    if (!matches_kind(spec, message->kind))
        return false;
    if (matches_link(spec, message->from, message->to))
        return true;
    return spec->is_both_ways && matches_link(spec, message->to, message->from);
}

static bool takes_precedence(const struct rule *rule, const struct rule *other)
{
    bool is_newer = rule->entry->number > other->entry->number;

    return rule->spec.groups != NULL ? !is_newer : is_newer;
}

static struct rule *find_rule(const struct link_faults *faults, enum link_effect effect,
                              const struct bus_message *message)
{
    struct rule *found = NULL;

    LIST_FOR_EACH (struct rule, rule, &faults->tops, in_tops) {
        if ((rule->spec.effects & (1u << effect)) == 0 || !matches_message(rule, message))
            continue;
        if (found == NULL || takes_precedence(rule, found))
            found = rule;
    }
    return found;
}

/* Returns a random number below `bound`. Each link has its own stream, so that traffic on one link does not
 * change what happens on another. */
static uint64_t next_random_for_link(struct link_faults *faults, const struct bus_message *message,
                                     uint64_t bound)
{
    size_t count = (size_t)faults->bus->node_count;

    if (faults->link_rngs == NULL) {
        faults->link_rngs = xcalloc(count * count, sizeof(*faults->link_rngs));
        for (size_t i = 0; i < count * count; i++)
            faults->link_rngs[i] = rng_derive_stream(faults->seed, "link", i);
    }
    return rng_next_below(&faults->link_rngs[(size_t)message->from * count + (size_t)message->to], bound);
}

static void record_hit(const struct rule *rule, enum link_effect effect, const struct bus_message *message)
{
    static const char *const words[] = {[LINK_LOSS] = "lost",
                                        [LINK_DELAY] = "late",
                                        [LINK_HOLD] = "held",
                                        [LINK_DROP] = "lost",
                                        [LINK_PARTITION] = "held"};
    char cause[32];

    activity_record_hit(rule->entry);
    snprintf(cause, sizeof(cause), "fault %" PRIu64, rule->entry->number);
    bus_log_message(message, words[effect], cause);
}

/* Finds the rule that applies `effect` to the message and records a hit. Returns NULL if no rule matches, or
 * if a loss rule happens to spare the message. */
static struct rule *try_trigger_rule(struct link_faults *faults, enum link_effect effect,
                                     const struct bus_message *message)
{
    struct rule *rule = find_rule(faults, effect, message);

    if (rule == NULL)
        return NULL;

    /* Draw a random number only if the outcome is uncertain. */
    if (effect == LINK_LOSS && rule->spec.loss < PROBABILITY_ONE) {
        activity_finish(rule->entry); /* a random rule only needs to have had a chance */
        if (rule->spec.loss == 0)
            return NULL;
        if (next_random_for_link(faults, message, PROBABILITY_ONE) >= rule->spec.loss)
            return NULL;
    }

    record_hit(rule, effect, message);
    return rule;
}

/* Returns the partition or, failing that, the hold rule that holds the message. Returns NULL if none does. */
static const void *find_rule_holding_message(void *ctx, const struct bus_message *message)
{
    static const enum link_effect holders[] = {LINK_PARTITION, LINK_HOLD};

    for (size_t i = 0; i < ARRAY_LEN(holders); i++) {
        const struct rule *rule = find_rule(ctx, holders[i], message);

        if (rule == NULL)
            continue;

        /* A held message is checked again whenever the faults change, which is not another hit. */
        if (rule != message->held_by && message->kind != BUS_SIGNAL)
            record_hit(rule, holders[i], message);
        return rule;
    }
    return NULL;
}

/* Applies the drop, loss and delay rules to a message, in that order, counting and logging each hit.
 * `bus_delay_us` is the message's latency in the absence of faults. */
static struct message_verdict apply_rules(void *ctx, const struct bus_message *message, int64_t bus_delay_us)
{
    struct link_faults *faults = ctx;
    struct rule *drop = try_trigger_rule(faults, LINK_DROP, message);
    struct rule *delay;
    int64_t delay_us;
    int64_t range_us;

    if (drop != NULL) {
        drop->spec.left--;
        if (drop->spec.left == 0)
            free_rule(drop);
        return (struct message_verdict){.is_lost = true};
    }

    if (try_trigger_rule(faults, LINK_LOSS, message) != NULL)
        return (struct message_verdict){.is_lost = true};

    delay = try_trigger_rule(faults, LINK_DELAY, message);
    if (delay == NULL)
        return (struct message_verdict){0};

    delay_us = delay->spec.delay_min_us;
    range_us = delay->spec.delay_max_us - delay->spec.delay_min_us;
    if (range_us > 0)
        delay_us += (int64_t)next_random_for_link(faults, message, (uint64_t)range_us + 1);

    /* The rule's delay replaces the normal latency instead of adding to it. */
    return (struct message_verdict){.late = {.cause = delay, .us = delay_us - bus_delay_us}};
}

/* Real nodes lose the messages about as often as not. A `hold` promises to deliver them, so it is exempt. */
static enum close_verdict judge_close(void *ctx, const struct bus_message *first)
{
    const struct rule *holder = first->held_by;

    if ((holder->spec.effects & LINK_EFFECT(PARTITION)) == 0)
        return CLOSE_KEEPS_ALL;
    return next_random_for_link(ctx, first, 2) == 0 ? CLOSE_RETRANSMITS_FIRST : CLOSE_RETRANSMITS_ALL;
}

void link_faults_add_rule(struct link_faults *faults, const struct link_rule *spec, const char *name,
                          const char *text)
{
    struct rule *rule = xcalloc(1, sizeof(*rule));
    bool is_random = (spec->effects & LINK_EFFECT(LOSS)) && spec->loss != PROBABILITY_ONE;

    assert(spec->effects != 0 && spec->delay_min_us <= spec->delay_max_us);
    *rule = (struct rule){.faults = faults, .spec = *spec};
    if (spec->groups != NULL)
        rule->spec.groups = xmemdup(spec->groups, (size_t)faults->bus->node_count * sizeof(*spec->groups));
    rule->entry = activity_add(faults->activity, name, text, NULL, rule, cancel_rule);

    /* A rule for specific message types is expected to trigger, or to match if it drops them at random. */
    if (spec->kinds != LINK_ALL_KINDS && is_random) {
        rule->entry->unfinished = "it matched no message";
    } else if (spec->kinds != LINK_ALL_KINDS && !is_random) {
        bool must_reach_count = spec->left > 0 && !spec->is_timed;

        activity_require_hits(rule->entry, must_reach_count ? spec->left : 1);
    }

    push_rule(rule);
    if (spec->effects & LINK_EFFECT(PARTITION))
        list_append(&faults->rules, &rule->in_list);
    else
        list_prepend(&faults->rules, &rule->in_list);

    faults->bus->faults = (struct bus_faults){.ctx = faults,
                                              .find_holder = find_rule_holding_message,
                                              .apply = apply_rules,
                                              .judge_close = judge_close};
    bus_update_held_messages(faults->bus);
}

bool link_is_blocked(const struct link_faults *faults, int from, int to)
{
    /* Only the rules that apply to every message type match a BUS_SIGNAL. */
    const struct bus_message probe = {.from = from, .to = to, .kind = BUS_SIGNAL};
    const struct rule *loss = find_rule(faults, LINK_LOSS, &probe);

    if (loss != NULL && loss->spec.loss == PROBABILITY_ONE)
        return true;
    return find_rule(faults, LINK_PARTITION, &probe) != NULL || find_rule(faults, LINK_HOLD, &probe) != NULL;
}

bool link_faults_are_inactive_since(const struct link_faults *faults, int64_t since_us)
{
    return list_is_empty(&faults->rules) && faults->ended_at_us < since_us;
}

const char *link_faults_find_active(const struct link_faults *faults)
{
    if (list_is_empty(&faults->rules))
        return NULL;
    return container_of(faults->rules.next, struct rule, in_list)->entry->text;
}

bool link_fault_owns_activity(const struct activity *entry)
{
    return entry->stop == cancel_rule;
}

/* Like matches_link, but a link from a node to itself does not count. Otherwise, `A->*` would overlap `*->A`,
 * because both include A->A. */
static bool shares_link(const struct link_rule *rule, int from, int to)
{
    int shared_from = from >= 0 ? from : rule->from;
    int shared_to = to >= 0 ? to : rule->to;
    bool is_self_link = shared_from >= 0 && shared_from == shared_to;

    return matches_link(rule, from, to) && !is_self_link;
}

/* Returns true if there is a link that both rules apply to. */
static bool links_overlap(const struct link_rule *a, const struct link_rule *b)
{
    if (shares_link(a, b->from, b->to))
        return true;
    return (a->is_both_ways || b->is_both_ways) && shares_link(a, b->to, b->from);
}

void link_faults_release_holds(struct link_faults *faults, const struct link_rule *link)
{
    LIST_FOR_EACH_SAFE (struct rule, rule, &faults->rules, in_list)
        if ((rule->spec.effects & LINK_EFFECT(HOLD)) && links_overlap(&rule->spec, link))
            free_rule(rule);
    bus_update_held_messages(faults->bus);
}

void link_faults_heal_all(struct link_faults *faults)
{
    LIST_FOR_EACH_SAFE (struct rule, rule, &faults->rules, in_list)
        free_rule(rule);
    faults->bus->faults = (struct bus_faults){0};
    bus_cancel_delay(faults->bus, NULL);
    bus_update_held_messages(faults->bus);
}
