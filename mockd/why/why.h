/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_H
#define MOCKD_WHY_WHY_H

#include "mockd/base/bytes.h"

struct log;

/* Why jobs were delivered twice, were lost, or are left over: the sentences at the end of the event log.
 * docs/troubleshooting.md explains each. No node needs any of this. A cause is found in four steps:
 *
 * 1. job_events.c sorts the events of the log by job: its states on each node, and the requests and messages
 *    about it.
 * 2. why.c takes the events of one job, and what happened to nodes meanwhile, and asks one of two questions.
 * 3. why_duplicate.c: why did the node that delivered the job again not know that it was acknowledged?
 *    why_undelivered.c: what kept the job from the clients that asked for one?
 * 4. history.c answers for a single message or request: which fault stopped it, and would it have arrived
 *    otherwise? Only a fault without which the result would be another one is named.
 *
 * why_clients.c tells why clients still wait, what their errors mean, and which jobs they added twice. */

/* Appends a line "twice ID: SENTENCE", or likewise with `lost` or `leftover`, for each job with something to
 * explain; or only for one job, if `id` is not empty. The log may lack the oldest events. If it then has too
 * little of that one job, the line is "unknown ID: SENTENCE".
 * Returns false if there is no such job. */
bool why_explain(const struct log *log, struct bytes id, struct buffer *out);

/* Appends the lines with which the event log ends: notes about clients, then those of why_explain. Each is
 * followed by a line "events TIME ..." with the events that it speaks of, as history_cite writes them. For a
 * job, that line may end with "advice=TOPIC"; see history_advise. */
void why_explain_all(const struct log *log, struct buffer *out);

#endif
