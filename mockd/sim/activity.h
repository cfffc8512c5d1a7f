/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SIM_ACTIVITY_H
#define MOCKD_SIM_ACTIVITY_H

#include "mockd/base/list.h"

#include <stdint.h>

struct log;

/* The faults and the background clients of a run. Steps find them by name, read their hits, and end them. The
 * list owns its entries. An entry may stay after its fault has ended, so that steps can still read its hits.
 */
struct activity_list {
    struct log *log;          /* the event log; the owner sets it, and makes `entries` an empty list */
    uint64_t count;           /* how many entries there were so far */
    struct list_node entries; /* the faults and background clients, newest first */
};

struct activity {
    uint64_t number; /* its number in the event log: "fault 3" */
    struct log *log;
    char *name;             /* what the test calls it; or NULL */
    char *text;             /* the step that began it */
    const char *unfinished; /* why the test must not end yet, such as ACTIVE_NEVER_HIT; NULL: it may */
    bool done;
    uint64_t hits; /* messages or requests that the fault has hit; jobs that the client has handled */
    void *owner;   /* the fault or background client */
    void (*stop)(void *owner); /* ends the owner, which then calls activity_end */
    struct list_node in_list;
};

#define ACTIVE_NEVER_HIT "it was never hit"

void activity_list_fini(struct activity_list *activity);

/* Adds an entry and logs that it begins. Copies name, which may be NULL, and text; `unfinished` is borrowed.
 * `stop` may be NULL. The entry is valid until activity_end. */
struct activity *activity_add(struct activity_list *activity, const char *name, const char *text,
                              const char *unfinished, void *owner, void (*stop)(void *owner));

/* Counts a hit. After one the test may end. */
void activity_hit(struct activity *entry);

/* Ends the fault or background client, unless it is over. May free the entry. */
void activity_stop(struct activity *entry);

/* Owners call this when they have ended. Frees the entry if nothing can refer to it. */
void activity_end(struct activity *entry);

/* The newest entry of this name, or NULL. */
struct activity *activity_find(const struct activity_list *activity, const char *name);

/* The oldest unfinished entry, or NULL. */
const struct activity *activity_first_unfinished(const struct activity_list *activity);

#endif
