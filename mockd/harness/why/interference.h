/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_INTERFERENCE_H
#define MOCKD_HARNESS_WHY_INTERFERENCE_H

#include "mockd/harness/why/history.h"

/* Finds faults that interfered with a job, but that the diagnosis written so far does not cite. The log
 * cannot tell what would have happened without the cited cause if such a fault had the same effect or set the
 * stage, so the rules then give up.
 *
 * An outage or a pause counts only on a node that is involved with the job: one that held it, or was sent a
 * request for it or for its queue. A link fault or an outage that ended before the job was first queued
 * counts only if it affected one of the job's messages or replicas. */

/* Returns true if an uncited outage overlaps [begin, end). An outage that a cited fault caused, as in
 * `fault A on GETJOB : crash here`, counts as cited. */
bool interference_has_outage(const struct job_history *history, const struct log_event *begin,
                             const struct log_event *end);

/* Returns true if an uncited link fault was in effect between the job's creation and the event `before`. It
 * need not have stopped anything, because the log names only the first of the faults that match a message. */
bool interference_has_link_fault(const struct job_history *history, const struct log_event *before);

/* Returns true if an uncited PAUSE began before the event `before`, and no client has lifted it. A crash also
 * ends a pause, but only because of another fault. */
bool interference_has_pause(const struct job_history *history, const struct log_event *before);

/* Returns true if the diagnosis cites a fault, but omits a link fault or an outage between the job's creation
 * and the event `end`. */
bool interference_has_second_fault(const struct job_history *history, const struct log_event *end);

#endif
