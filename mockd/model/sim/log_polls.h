/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_LOG_POLLS_H
#define MOCKD_MODEL_SIM_LOG_POLLS_H

/* Selects the events of idle polls that the log can omit without changing a diagnosis. They come in pairs:
 *
 * - a polling request that no fault hit, and its idle reply (base/polling.h);
 * - a NEEDJOBS message that was not held, and its arrival or loss;
 * - the removal of an unused queue, and its creation by the next request;
 * - the start and the end of a connection that has no other event left.
 *
 * Diagnoses ask who was waiting for a queue before and after a job changed. So of the pairs about a queue
 * that repeat while no job changes, the first and the last are not selected. */

#include "mockd/base/polling.h"
#include "mockd/base/table.h"
#include "mockd/model/sim/log.h"

/* Initialize is_idle, and zero the rest. */
struct log_polls {
    bool *is_idle; /* borrowed; has an element for each event, which starts out false */
    size_t count;  /* number of events so far */
    uint64_t job_changes;
    struct table subjects; /* struct subject, by client, message or queue */
    struct table series;   /* struct series, by what its pairs have in common */
    struct arena arena;    /* owns each struct connection */
    struct buffer key;
};

/* Examines the next event, as log_store_read returns it. May set is_idle for this and for earlier events. */
void log_polls_add(struct log_polls *polls, const struct log_event *event);

void log_polls_fini(struct log_polls *polls);

/* A cheap test that holds for the end of every idle request or message, and for few events about jobs. */
static inline bool log_polls_may_end_poll(const struct log_event *event)
{
    if (event->kind == EVENT_REPLY)
        return is_idle_reply(event->reply);
    if (event->kind != EVENT_ARRIVED && event->kind != EVENT_LOST)
        return false;
    return event->job == NULL || event->job[0] == '\0';
}

#endif
