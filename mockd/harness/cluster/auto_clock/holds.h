/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CLUSTER_AUTO_CLOCK_HOLDS_H
#define MOCKD_HARNESS_CLUSTER_AUTO_CLOCK_HOLDS_H

/* The jobs that live clients hold, which keep the automatic clock from skipping.
 *
 * A client holds a job from when it receives it, or sends WORKING for it, until any node executes its
 * acknowledgment or queues it again, or the job is no longer outstanding, or the client is a service that has
 * ended. Nothing else shows that the client has let go. It may resend an ACKJOB that was lost, outlive its
 * node, use any connection for any command, and fetch more jobs before it has finished this one. */

#include "mockd/base/list.h"
#include "mockd/model/node/job_id.h"

struct ledger;
struct loop;
struct session;
struct supervised_service;

struct hold {
    struct job_id id;
    int64_t received_real_us;
    int64_t started_real_us; /* the latest real time at which the job's handler may have started */

    /* The holder's values of session->connection and session->input_count when the hold began. */
    uint64_t connection;
    uint64_t input_count;
    const struct supervised_service *service; /* the holder's service, or NULL */

    /* The connection that last sent WORKING: the index of its node, and its number there. The number is 0 if
     * there is none. */
    int working_node;
    uint32_t working_client;

    struct list_node by_receipt;
    struct list_node by_start;
    char holder[]; /* name of the connection that received the job, which may since have closed */
};

/* At most one hold per job. Both lists begin with the earliest. */
struct holds {
    struct ledger *ledger; /* its records point to the holds */
    struct list_node by_receipt;
    struct list_node by_start;
};

/* `ledger` is borrowed. A hold must end no later than the event that closes its job's record. */
void holds_init(struct holds *holds, struct ledger *ledger);

/* Frees the holds without updating their records, so call it only when the ledger is freed too. */
void holds_fini(struct holds *holds);

/* Returns the hold whose handler may have started last, or NULL if there are no holds. */
const struct hold *holds_find_latest(const struct holds *holds);

/* Returns true if a holder's connection is still open, and has sent nothing since its hold began. */
bool holds_have_silent_holder(const struct holds *holds, const struct loop *loop);

/* Records that `session` holds a job from `real_us` on, in place of any earlier holder. */
struct hold *holds_add(struct holds *holds, const struct job_id *id, const struct session *session,
                       int64_t real_us);

/* Ends a hold whose client has acknowledged or NACKed the job at `real_us`, and frees it. A worker that
 * fetches several jobs at once may only now start the handler of the next. */
void holds_finish(struct holds *holds, struct hold *hold, int64_t real_us);

/* Ends a hold for any other reason, and frees it. */
void holds_remove(struct holds *holds, struct hold *hold);

#endif
