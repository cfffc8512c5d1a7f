/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/log_filter.h"

#include "mockd/model/command/getjob.h"

void event_list_add(struct event_list *list, const struct log_event *event, struct arena *arena)
{
    list->items = arena_grow(arena, list->items, list->count, sizeof(event));
    list->items[list->count++] = event;
}

bool is_one_of(const char *word, const char *words)
{
    return bytes_list_contains(bytes_of(words), ' ', word);
}

bool has_nohang(const struct log_event *getjob)
{
    struct getjob get;

    return getjob_parse(&get, getjob->argv, getjob->argc) == NULL && get.is_nohang;
}

bool log_event_is_caused_by_fault(const struct log_event *event)
{
    return bytes_has_prefix(bytes_of(event->by), "fault ");
}

bool log_event_is_connection_fault(const struct log_event *fault)
{
    return bytes_has_prefix(bytes_of(fault->text), "fault ");
}

bool log_event_starts_fault(const struct log_event *event)
{
    if (event->kind != EVENT_FAULT || strcmp(event->word, "begins") != 0)
        return false;

    /* These background steps also log an EVENT_FAULT, but are not faults themselves. */
    struct bytes step = bytes_of(event->text);

    return !bytes_has_prefix(step, "produce ") && !bytes_has_prefix(step, "consume ") &&
           !bytes_has_prefix(step, "chaos ");
}

bool log_event_starts_link_fault(const struct log_event *event)
{
    return log_event_starts_fault(event) && !log_event_is_connection_fault(event);
}

bool log_event_is_disturbance(const struct log_event *event)
{
    if (event->kind == EVENT_NODE || event->kind == EVENT_UNREAD || event->kind == EVENT_HIT)
        return true;
    return event->kind == EVENT_LOST || event->kind == EVENT_HELD;
}

bool log_event_matches(const struct log_event *event, const struct log_filter *filter)
{
    if (event->kind != filter->kind)
        return false;
    if (filter->words != NULL && !is_one_of(event->word, filter->words))
        return false;
    if (filter->by != NULL && !is_one_of(event->by, filter->by))
        return false;
    if (filter->node != NULL && strcmp(event->node, filter->node) != 0)
        return false;
    if (filter->from != NULL && strcmp(event->from, filter->from) != 0)
        return false;
    return filter->message == 0 || event->message == filter->message;
}

const struct log_event *log_find_first(const struct log_event *begin, const struct log_event *end,
                                       struct log_filter filter)
{
    for (const struct log_event *event = begin; event < end; event++) {
        if (log_event_matches(event, &filter))
            return event;
    }
    return NULL;
}

const struct log_event *log_find_last(const struct log_event *begin, const struct log_event *end,
                                      struct log_filter filter)
{
    const struct log_event *event = end;

    while (event > begin) {
        event--;
        if (log_event_matches(event, &filter))
            return event;
    }
    return NULL;
}
