/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_LINK_FAULT_H
#define MOCKD_MODEL_SIM_LINK_FAULT_H

#include "mockd/model/sim/activity.h"
#include "mockd/model/sim/bus.h"

/* Faults on the links between nodes, such as message loss, delays and partitions. These faults determine how
 * the bus handles each message. */
struct link_faults;

enum link_effect {
    LINK_LOSS, /* drops messages at random, with probability `loss` */
    LINK_DELAY,
    LINK_HOLD,
    LINK_DROP,      /* drops the next `left` messages */
    LINK_PARTITION, /* holds all messages between groups of nodes (see link_rule.groups) */
};

#define LINK_EFFECT(kind) (1u << LINK_##kind)
#define LINK_ALL_KINDS    UINT32_MAX

/* A link fault rule with one or more effects. If matching rules share an effect, the newest one applies. */
struct link_rule {
    int from; /* index of the sending node, or -1 for any node */
    int to;
    bool is_both_ways;
    uint32_t kinds; /* message types to match, as a mask of 1 << bus_message.kind, or LINK_ALL_KINDS */

    unsigned effects;     /* bitmask of LINK_EFFECT values */
    uint32_t loss;        /* loss probability for LINK_LOSS, out of PROBABILITY_ONE */
    int64_t delay_min_us; /* minimum delay for LINK_DELAY */
    int64_t delay_max_us;
    uint64_t left; /* number of messages that LINK_DROP has yet to drop */
    bool is_timed; /* the rule ends after a duration, possibly before `left` reaches 0 */

    int *groups; /* partition group of each node for LINK_PARTITION; group 0 can reach every node */
};

/* Creates an empty set of link faults. `bus` and `activity` are borrowed and must outlive the set. */
struct link_faults *link_faults_new(struct bus *bus, uint64_t seed, struct activity_list *activity);

void link_faults_free(struct link_faults *faults);

/* Adds a copy of `rule` and registers it in the activity list with `name` (which may be NULL) and `text`.
 * Stopping that activity removes the rule and releases the messages it held. */
void link_faults_add_rule(struct link_faults *faults, const struct link_rule *rule, const char *name,
                          const char *text);

/* Removes every hold rule that overlaps `link`, even if the rule also applies to other links. */
void link_faults_release_holds(struct link_faults *faults, const struct link_rule *link);

/* Removes all rules and partitions, and releases all held messages. */
void link_faults_heal_all(struct link_faults *faults);

/* Returns true if faults block every message from node `from` to node `to`. */
bool link_is_blocked(const struct link_faults *faults, int from, int to);

bool link_faults_are_inactive_since(const struct link_faults *faults, int64_t since_us);

/* Returns the text of the step that started one of the active rules, or NULL if there are none. */
const char *link_faults_find_active(const struct link_faults *faults);

/* Returns true if the entry is that of a link fault. */
bool link_fault_owns_activity(const struct activity *entry);

#endif
