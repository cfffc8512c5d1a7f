/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SIM_LINK_FAULT_H
#define MOCKD_SIM_LINK_FAULT_H

#include "mockd/sim/activity.h"
#include "mockd/sim/bus.h"

/* Faults of the links between nodes: loss, delay, partitions. They decide what the bus does with
 * each message. */
struct link_faults;

/* What a rule does to the messages that it matches. */
enum link_effect {
    LINK_LOSES, /* with a chance */
    LINK_DELAYS,
    LINK_HOLDS,
    LINK_DROPS, /* loses the next `left` messages */
    LINK_PARTS, /* holds all between two groups of nodes: see link_rule.groups */
};

#define LINK_EFFECT(kind) (1u << LINK_##kind)
#define LINK_ALL_KINDS    UINT32_MAX

/* A rule can have several effects. If several rules have the same effect on a message, the newest applies. */
struct link_rule {
    int from; /* index of a node; -1: any */
    int to;
    bool is_both_ways;
    uint32_t kinds; /* the messages that it strikes: 1 << bus_message.kind for each kind, or LINK_ALL_KINDS */

    unsigned effects;     /* LINK_EFFECT(...) | ... */
    uint32_t loss;        /* LOSES: the chance, out of PROBABILITY_ONE */
    int64_t delay_min_us; /* DELAYS: the shortest delay */
    int64_t delay_max_us;
    uint64_t left; /* DROPS: how many messages are still to be lost */

    int *groups; /* PARTS: the group of each node. Nodes in group 0 can reach all others */
};

/* `bus` and `active` are borrowed and must outlive the result. */
struct link_faults *link_faults_new(struct bus *bus, uint64_t seed, struct activity_list *activity);

void link_faults_free(struct link_faults *faults);

/* Copies a rule, and adds its entry in the list of active faults, with this name (or NULL) and text. Ending
 * the entry ends the rule and releases the messages that it held. */
void link_fault_add(struct link_faults *faults, const struct link_rule *rule, const char *name,
                    const char *text);

/* Ends each rule that holds messages of this link, also if it holds those of others. */
void link_fault_release(struct link_faults *faults, const struct link_rule *link);

/* Ends all rules and partitions, and delivers all held messages. */
void link_fault_heal(struct link_faults *faults);

/* True if no message from one node to the other can arrive. */
bool link_is_cut(const struct link_faults *faults, int from, int to);

/* True if no link has had a fault since this time. */
bool link_faults_had_none(const struct link_faults *faults, int64_t since_us);

#endif
