/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/activity.h"

#include "mockd/model/sim/clock.h"
#include "mockd/model/sim/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void free_entry(struct activity *entry)
{
    list_remove(&entry->in_list);
    multimap_remove(&entry->list->by_name, &entry->by_name);
    free(entry->name);
    free(entry->text);
    buffer_fini(&entry->failure);
    buffer_fini(&entry->last_error);
    free(entry);
}

void activity_list_fini(struct activity_list *activity)
{
    LIST_FOR_EACH_SAFE (struct activity, entry, &activity->entries, in_list)
        free_entry(entry);
}

struct activity *activity_find(const struct activity_list *activity, const char *name)
{
    const struct list_node *named = multimap_find(&activity->by_name, bytes_of(name));

    return named != NULL ? container_of(named->prev, struct activity, by_name.in_group) : NULL;
}

struct activity *activity_find_running(const struct activity_list *activity, const char *text)
{
    LIST_FOR_EACH (struct activity, entry, &activity->entries, in_list)
        if (!entry->done && strcmp(entry->text, text) == 0)
            return entry;
    return NULL;
}

struct activity *activity_find_running_by_number(const struct activity_list *activity, uint64_t number)
{
    LIST_FOR_EACH (struct activity, entry, &activity->entries, in_list)
        if (entry->number == number)
            return entry->done ? NULL : entry;
    return NULL;
}

static void log_activity(const struct activity *entry, const char *what, const char *text)
{
    char fault[32];

    snprintf(fault, sizeof(fault), "fault %" PRIu64, entry->number);
    log_event(entry->list->log, EVENT_FAULT, .from = fault, .word = what, .text = text);
}

struct activity *activity_add(struct activity_list *activity, const char *name, const char *text,
                              const char *unfinished, void *owner, void (*stop)(void *owner))
{
    struct activity *entry = xcalloc(1, sizeof(*entry));
    struct activity *older = name != NULL ? activity_find(activity, name) : NULL;

    /* The new entry shadows any older entry with the same name, so free the older one if it is done. */
    if (older != NULL && older->done && older->unfinished == NULL)
        free_entry(older);

    entry->list = activity;
    entry->name = name != NULL ? xmemdup(name, strlen(name) + 1) : NULL;
    entry->text = xmemdup(text, strlen(text) + 1);
    entry->unfinished = unfinished;
    entry->owner = owner;
    entry->stop = stop;
    entry->number = ++activity->count;

    list_prepend(&activity->entries, &entry->in_list);
    if (name != NULL)
        multimap_add(&activity->by_name, bytes_of(name), &entry->by_name);
    log_activity(entry, "begins", text);
    return entry;
}

void activity_require_hits(struct activity *entry, uint64_t count)
{
    assert(entry->hits == 0 && count > 0);
    entry->required_hits = count;
    entry->unfinished = "it was never triggered";
}

void activity_finish(struct activity *entry)
{
    if (entry->unfinished == NULL)
        return;
    entry->unfinished = NULL;
    entry->list->finished_at_us = clock_now_us(entry->list->log->clock);
}

void activity_record_hit(struct activity *entry)
{
    entry->hits++;
    if (entry->hits >= entry->required_hits) {
        activity_finish(entry);
        return;
    }
    snprintf(entry->shortfall, sizeof(entry->shortfall), "it triggered only %" PRIu64 " of %" PRIu64 " times",
             entry->hits, entry->required_hits);
    entry->unfinished = entry->shortfall;
}

void activity_stop(struct activity *entry)
{
    if (!entry->done && entry->stop != NULL)
        entry->stop(entry->owner);
}

void activity_list_stop_all(struct activity_list *activity)
{
    struct list_node pending;

    /* Stopping an entry can free any other, so no pointer to an entry is kept across the call. */
    list_move_all(&pending, &activity->entries);
    while (!list_is_empty(&pending)) {
        struct activity *entry = container_of(pending.next, struct activity, in_list);

        list_remove(&entry->in_list);
        list_append(&activity->entries, &entry->in_list);
        activity_stop(entry);
    }
}

void activity_end(struct activity *entry)
{
    assert(!entry->done);
    entry->done = true;
    log_activity(entry, "ends", "");
    if (entry->name == NULL && entry->unfinished == NULL)
        free_entry(entry);
}

const struct activity *activity_find_oldest_unfinished(const struct activity_list *activity)
{
    const struct activity *oldest = NULL;

    LIST_FOR_EACH (struct activity, entry, &activity->entries, in_list)
        if (entry->unfinished != NULL)
            oldest = entry;
    return oldest;
}
