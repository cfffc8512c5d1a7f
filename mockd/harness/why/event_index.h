/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_EVENT_INDEX_H
#define MOCKD_HARNESS_WHY_EVENT_INDEX_H

/* Sorts events into the groups of a struct job_events. Only job_events.c uses this. */

#include "mockd/harness/why/job_events.h"

/* Adds an event to the groups that it belongs to. Events must be added in log order. */
void event_index_add(struct job_events *events, const struct log_event *event);

/* Returns the group of the GETJOBs that `node` has executed for a queue, or NULL. */
struct job_event_group *event_index_find_getjobs(const struct job_event_group *queue, const char *node);

#endif
