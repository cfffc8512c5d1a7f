/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_QUEUE_CHECKS_H
#define DISQ_WORKER_QUEUE_CHECKS_H

/* Sends the QSTAT requests that find jobs on other nodes; see visits.h. They are not calls, which finish in
 * order, so a node that hangs delays nothing. Their replies are read whenever a call is in progress. */

#include "client/worker/held.h"

/* Returns the time of the next check, or DISQ_NEVER if the worker is not asking for jobs or has one node. */
static inline int64_t disq_queue_checks_deadline(const struct disq_worker *worker)
{
    if (worker->fetch == NULL || !worker->client->expects_cluster)
        return DISQ_NEVER;
    return disq_visits_get_check_time(&worker->visits, worker->fetch->started_at_us,
                                      worker->fetch_timeout_us);
}

/* Buffers the requests of a check, or starts connecting to the nodes that need it. */
void disq_queue_checks_send(struct disq_worker *worker);

/* Discards the outstanding replies. Call this before the worker gives up its client. */
void disq_queue_checks_abandon(struct disq *client);

#endif
