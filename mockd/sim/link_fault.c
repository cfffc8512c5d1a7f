/* SPDX-License-Identifier: MIT */
/* Rules are stored in a list, newest first. For each effect, the first rule that has the effect and matches
 * the message is applied. */
#include "mockd/sim/link_fault.h"

#include "mockd/base/bytes.h"
#include "mockd/sim/rng.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct rule {
    struct link_faults *faults;
    struct link_rule spec;
    struct list_node in_list;
    struct activity *entry;
};

struct link_faults {
    struct bus *bus;
    struct activity_list *activity;
    uint64_t seed;
    struct rng *link_rngs;  /* one random stream per link, allocated on first use */
    struct list_node rules; /* active rules, newest first, followed by the partitions */
    int64_t ended_at_us;    /* time at which a rule last ended */
};

struct link_faults *link_faults_new(struct bus *bus, uint64_t seed, struct activity_list *activity)
{
    struct link_faults *faults = xcalloc(1, sizeof(*faults));

    *faults = (struct link_faults){.bus = bus, .activity = activity, .seed = seed};
    list_init(&faults->rules);
    return faults;
}

/* Ends and frees a rule. If the rule can hold messages, the caller must then call bus_update_held_messages.
 */
static void free_rule(struct rule *rule)
{
    rule->faults->ended_at_us = clock_now_us(rule->faults->bus->clock);
    activity_end(rule->entry);
    list_remove(&rule->in_list);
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

static bool matches_link(const struct link_rule *rule, int from, int to)
{
    return (rule->from < 0 || rule->from == from) && (rule->to < 0 || rule->to == to);
}

static bool matches_message(const struct rule *rule, const struct bus_message *message)
{
    const struct link_rule *spec = &rule->spec;
    bool kind_matches =
        message->kind == BUS_SIGNAL ? spec->kinds == LINK_ALL_KINDS : (spec->kinds >> message->kind & 1) != 0;

    if (spec->groups != NULL) {
        int from = spec->groups[message->from], to = spec->groups[message->to];

        return from != 0 && to != 0 && from != to;
    }
    return kind_matches && (matches_link(spec, message->from, message->to) ||
                            (spec->is_both_ways && matches_link(spec, message->to, message->from)));
}

static struct rule *find_rule(const struct link_faults *faults, enum link_effect effect,
                              const struct bus_message *message)
{
    LIST_FOR_EACH (struct rule, rule, &faults->rules, in_list)
        if ((rule->spec.effects & (1u << effect)) && matches_message(rule, message))
            return rule;
    return NULL;
}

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

static struct rule *try_trigger_rule(struct link_faults *faults, enum link_effect effect,
                                     const struct bus_message *message)
{
    struct rule *rule = find_rule(faults, effect, message);
    uint32_t probability = effect == LINK_LOSS && rule != NULL ? rule->spec.loss : PROBABILITY_ONE;

    if (rule == NULL || probability == 0 ||
        (probability < PROBABILITY_ONE &&
         next_random_for_link(faults, message, PROBABILITY_ONE) >= probability))
        return NULL;
    record_hit(rule, effect, message);
    return rule;
}

static const void *find_rule_holding_message(void *ctx, const struct bus_message *message)
{
    static const enum link_effect holders[] = {LINK_PARTITION, LINK_HOLD};

    for (size_t i = 0; i < ARRAY_LEN(holders); i++) {
        const struct rule *rule = find_rule(ctx, holders[i], message);

        if (rule == NULL)
            continue;
        if (rule != message->held_by && message->kind != BUS_SIGNAL)
            record_hit(rule, holders[i], message);
        return rule;
    }
    return NULL;
}

/* Applies the drop, loss and delay rules to a message, counting and logging each hit. A drop rule is removed
 * once its count is exhausted. */
static struct message_verdict apply_rules(void *ctx, const struct bus_message *message, int64_t delay_us)
{
    static const enum link_effect losses[] = {LINK_DROP, LINK_LOSS};
    struct link_faults *faults = ctx;
    struct message_verdict verdict = {0};
    struct rule *rule;
    int64_t range_us, late_us;

    for (size_t i = 0; i < ARRAY_LEN(losses); i++) {
        if ((rule = try_trigger_rule(faults, losses[i], message)) == NULL)
            continue;
        if (losses[i] == LINK_DROP && --rule->spec.left == 0)
            free_rule(rule);
        return (struct message_verdict){.is_lost = true};
    }
    if ((rule = try_trigger_rule(faults, LINK_DELAY, message)) != NULL) {
        late_us = rule->spec.delay_min_us - delay_us;
        range_us = rule->spec.delay_max_us - rule->spec.delay_min_us;
        if (range_us > 0)
            late_us += (int64_t)next_random_for_link(faults, message, (uint64_t)range_us + 1);
        verdict.late = (struct message_delay){rule, late_us};
    }
    return verdict;
}

void link_faults_add_rule(struct link_faults *faults, const struct link_rule *spec, const char *name,
                          const char *text)
{
    struct rule *rule = xcalloc(1, sizeof(*rule));
    /* A rule for specific message types is expected to trigger, unless it drops messages at random. */
    bool must_hit = spec->kinds != LINK_ALL_KINDS &&
                    (!(spec->effects & LINK_EFFECT(LOSS)) || spec->loss == PROBABILITY_ONE);

    assert(spec->effects != 0 && spec->delay_min_us <= spec->delay_max_us);
    *rule = (struct rule){.faults = faults, .spec = *spec};
    if (spec->groups != NULL)
        rule->spec.groups = xmemdup(spec->groups, (size_t)faults->bus->node_count * sizeof(*spec->groups));
    rule->entry = activity_add(faults->activity, name, text, NULL, rule, cancel_rule);
    if (must_hit)
        activity_require_hits(rule->entry, spec->left > 0 && !spec->is_timed ? spec->left : 1);
    if (spec->effects & LINK_EFFECT(PARTITION))
        list_append(&faults->rules, &rule->in_list);
    else
        list_prepend(&faults->rules, &rule->in_list);
    faults->bus->faults =
        (struct bus_faults){.ctx = faults, .find_holder = find_rule_holding_message, .apply = apply_rules};
    bus_update_held_messages(faults->bus);
}

bool link_is_blocked(const struct link_faults *faults, int from, int to)
{
    const struct bus_message any = {.from = from, .to = to, .kind = BUS_SIGNAL};
    const struct rule *loss = find_rule(faults, LINK_LOSS, &any);

    return find_rule(faults, LINK_PARTITION, &any) != NULL || find_rule(faults, LINK_HOLD, &any) != NULL ||
           (loss != NULL && loss->spec.loss == PROBABILITY_ONE);
}

bool link_faults_are_inactive_since(const struct link_faults *faults, int64_t since_us)
{
    return list_is_empty(&faults->rules) && faults->ended_at_us < since_us;
}

static bool endpoints_overlap(int one, int other)
{
    return one < 0 || other < 0 || one == other;
}

void link_faults_release_holds(struct link_faults *faults, const struct link_rule *link)
{
    LIST_FOR_EACH_SAFE (struct rule, rule, &faults->rules, in_list) {
        const struct link_rule *held = &rule->spec;

        if ((held->effects & LINK_EFFECT(HOLD)) != 0 &&
            ((endpoints_overlap(held->from, link->from) && endpoints_overlap(held->to, link->to)) ||
             ((held->is_both_ways || link->is_both_ways) && endpoints_overlap(held->from, link->to) &&
              endpoints_overlap(held->to, link->from))))
            free_rule(rule);
    }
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
