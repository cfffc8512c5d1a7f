/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_ACTIVITY_H
#define MOCKD_MODEL_SIM_ACTIVITY_H

#include "mockd/base/multimap.h"

#include <stdint.h>

struct log;

/* Registry of the faults and background clients in a run, which lets steps look them up by name, read their
 * hit counts and stop them. The list owns its entries. An entry can outlive its fault so that the hit count
 * remains available. */
struct activity_list {
    struct log *log;          /* event log; the owner must set this field and initialize `entries` */
    uint64_t count;           /* total number of entries ever added */
    int64_t finished_at_us;   /* when an entry last stopped being unfinished, or 0 */
    struct list_node entries; /* faults and background clients, newest first */
    struct multimap by_name;
};

struct activity {
    uint64_t number; /* number shown in the event log, as in "fault 3" */
    struct activity_list *list;
    char *name;               /* name assigned by the test, or NULL */
    char *text;               /* text of the step that started the activity */
    const char *unfinished;   /* reason the test cannot end yet (e.g. "still running"), or NULL */
    struct buffer failure;    /* error message if the fault's action is a step that failed, otherwise empty */
    struct buffer last_error; /* latest error reply that a background client received, or empty */
    bool done;
    uint64_t hits;             /* number of messages or requests affected, or of jobs handled */
    uint64_t required_hits;    /* see activity_require_hits */
    char shortfall[80];        /* storage for `unfinished` while there are too few hits */
    void *owner;               /* the fault or background client */
    void (*stop)(void *owner); /* stops the owner, which then calls activity_end */
    struct list_node in_list;
    struct multimap_link by_name;
};

void activity_list_fini(struct activity_list *activity);

/* Adds an entry and logs its start. `name` and `text` are copied, and `unfinished` is borrowed. `name` and
 * `stop` may be NULL. The entry remains valid until activity_end is called. */
struct activity *activity_add(struct activity_list *activity, const char *name, const char *text,
                              const char *unfinished, void *owner, void (*stop)(void *owner));

/* Marks a new fault as unfinished until it has `count` hits, which must be positive. */
void activity_require_hits(struct activity *entry, uint64_t count);

/* Clears `unfinished`, so that the entry no longer prevents the test from ending. */
void activity_finish(struct activity *entry);

/* Records a hit of a fault, and clears `unfinished` once it has the required number. */
void activity_record_hit(struct activity *entry);

/* Stops the fault or background client if it is still running. May free the entry, and other entries too:
 * the messages that a partition or hold releases can use up a `drop` rule. */
void activity_stop(struct activity *entry);

/* Stops every fault and background client, newest first. */
void activity_list_stop_all(struct activity_list *activity);

/* Marks the entry as done when its owner stops. Frees the entry unless it is named or unfinished. */
void activity_end(struct activity *entry);

/* Returns the newest entry with the given name, or NULL. */
struct activity *activity_find(const struct activity_list *activity, const char *name);

/* These return the newest entry with the given step or number that is not done, or NULL. */
struct activity *activity_find_running(const struct activity_list *activity, const char *text);
struct activity *activity_find_running_by_number(const struct activity_list *activity, uint64_t number);

/* Returns the oldest unfinished entry, or NULL. */
const struct activity *activity_find_oldest_unfinished(const struct activity_list *activity);

#endif
