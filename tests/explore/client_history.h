/* SPDX-License-Identifier: MIT */
#ifndef TESTS_EXPLORE_CLIENT_HISTORY_H
#define TESTS_EXPLORE_CLIENT_HISTORY_H

/* What the clients of a cluster know about each job. The history is built only from the bytes that they send
 * and receive, so it is independent of the ledger and the event log.
 *
 * The linker redirects the functions of in-memory connections to client_history.c, which therefore sees every
 * kind of client, including those of `produce` and `consume`. A reply counts as received once all of it has
 * arrived, even if the client closes the connection without reading it. */

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/model/node/job_id.h"

struct mockd;

/* A job whose ID appeared in a request or reply. */
struct observed_job {
    struct job_id id;
    bool was_added;         /* an ADDJOB reply contained it */
    bool was_received;      /* a GETJOB reply contained it */
    bool was_ack_sent;      /* ACKJOB or FASTACK was sent for it */
    bool was_ack_confirmed; /* one of those commands counted it in its reply */
    bool was_deljob_sent;
    int64_t received_at_us;  /* time of the last GETJOB reply that contained it */
    struct buffer receivers; /* comma-separated clients that received it, such as "A.worker,B" */

    struct map_link by_id;
    struct list_node in_list;
};

struct client_history {
    const struct mockd *cluster;
    struct list_node jobs; /* in order of first appearance */
    struct map jobs_by_id;
    struct list_node conns; /* connections that are open */
};

/* Starts observing the connections that are opened to `cluster`. Only one history can be active at a time. */
void client_history_start(struct client_history *history, const struct mockd *cluster);

/* Stops observing, after taking in the replies that have arrived but were not read. */
void client_history_stop(struct client_history *history);

/* Frees a history that has been stopped. */
void client_history_fini(struct client_history *history);

/* Returns what is known about a job, which is nothing if no client has seen its ID. Never returns NULL. */
const struct observed_job *client_history_get_job(const struct client_history *history,
                                                  const struct job_id *id);

#endif
