/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/log_names.h"

#include "mockd/model/sim/clock.h"
#include "mockd/model/sim/log.h"

#include <stdlib.h>

enum { NAME_SIZE_MAX = 128 };

struct list_node *log_names_get_list(const struct log *log)
{
    struct list_node *names = (struct list_node *)&log->names;

    /* A log starts out zero-initialized. */
    if (names->next == NULL)
        list_init(names);
    return names;
}

static struct log_position get_position(const struct log *log)
{
    return (struct log_position){log->count, clock_now_us(log->clock)};
}

void log_names_open(const struct log *log, struct log_naming *naming)
{
    if (log_is_enabled(log))
        naming->begin = get_position(log);
}

void log_names_end(struct log *log, struct log_naming *naming)
{
    struct log_name *entry = naming->current;

    if (entry == NULL)
        return;

    entry->end = get_position(log);
    entry->has_ended = true;
    entry->is_published = false;
    list_remove(&entry->in_list);
    list_append(log_names_get_list(log), &entry->in_list);
    *naming = (struct log_naming){.begin = entry->end};
}

void log_names_set(struct log *log, struct log_naming *naming, const char *label, struct bytes name)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    /* A connection that was opened while the log was disabled has no label. */
    if (!log_is_enabled(log) || label == NULL)
        return;
    log_names_end(log, naming);
    if (name.size == 0)
        return;

    if (name.size > NAME_SIZE_MAX)
        buffer_printf(&text, "%.*s...", NAME_SIZE_MAX, name.data);
    else
        buffer_printf(&text, "%.*s", BYTES_ARG(name));

    struct log_name *entry = xmalloc(sizeof(*entry));

    *entry = (struct log_name){
        .label = xmemdup(label, strlen(label) + 1),
        .name = xmemdup(text.data, text.size + 1),
        .begin = naming->begin,
    };
    list_append(log_names_get_list(log), &entry->in_list);
    naming->current = entry;
}

static void free_name(struct log_name *entry)
{
    list_remove(&entry->in_list);
    free(entry->label);
    free(entry->name);
    free(entry);
}

void log_names_prune(struct log *log, uint64_t event_count)
{
    LIST_FOR_EACH_SAFE (struct log_name, entry, log_names_get_list(log), in_list) {
        if (entry->has_ended && entry->end.count <= event_count)
            free_name(entry);
    }
}

void log_names_fini(struct log *log)
{
    LIST_FOR_EACH_SAFE (struct log_name, entry, log_names_get_list(log), in_list)
        free_name(entry);
}
