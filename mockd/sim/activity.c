/* SPDX-License-Identifier: MIT */
#include "mockd/sim/activity.h"

#include "mockd/sim/log.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void free_entry(struct active *entry)
{
    list_remove(&entry->in_list);
    free(entry->name);
    free(entry->text);
    free(entry);
}

void active_list_fini(struct active_list *active)
{
    LIST_FOR_EACH_SAFE (struct active, entry, &active->entries, in_list)
        free_entry(entry);
}

struct active *active_find(const struct active_list *active, const char *name)
{
    LIST_FOR_EACH (struct active, entry, &active->entries, in_list)
        if (entry->name != NULL && strcmp(entry->name, name) == 0)
            return entry;
    return NULL;
}

static void tell(const struct active *entry, const char *what, const char *text)
{
    char fault[32];

    snprintf(fault, sizeof(fault), "fault %" PRIu64, entry->number);
    log_event(entry->log, EVENT_FAULT, .from = fault, .word = what, .text = text);
}

struct active *active_add(struct active_list *active, const char *name, const char *text,
                          const char *unfinished, void *owner, void (*stop)(void *owner))
{
    struct active *entry = xcalloc(1, sizeof(*entry));
    struct active *older = name != NULL ? active_find(active, name) : NULL;

    /* The new entry hides the older one from active_find. */
    if (older != NULL && older->is_over && older->unfinished == NULL)
        free_entry(older);
    entry->log = active->log;
    entry->name = name != NULL ? xmemdup(name, strlen(name) + 1) : NULL;
    entry->text = xmemdup(text, strlen(text) + 1);
    entry->unfinished = unfinished;
    entry->owner = owner;
    entry->stop = stop;
    list_prepend(&active->entries, &entry->in_list);
    entry->number = ++active->count;
    tell(entry, "begins", text);
    return entry;
}

void active_hit(struct active *entry)
{
    entry->hits++;
    entry->unfinished = NULL;
}

void active_stop(struct active *entry)
{
    if (!entry->is_over && entry->stop != NULL)
        entry->stop(entry->owner);
}

void active_end(struct active *entry)
{
    assert(!entry->is_over);
    entry->is_over = true;
    tell(entry, "ends", "");
    if (entry->name == NULL && entry->unfinished == NULL)
        free_entry(entry);
}

const struct active *active_first_unfinished(const struct active_list *active)
{
    const struct active *oldest = NULL;

    LIST_FOR_EACH (struct active, entry, &active->entries, in_list)
        if (entry->unfinished != NULL)
            oldest = entry;
    return oldest;
}
