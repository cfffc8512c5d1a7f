/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_UNDELIVERED_LOST_H
#define MOCKD_WHY_UNDELIVERED_LOST_H

#include "mockd/why/history.h"

enum loss_cause {
    LOSS_EXPIRED_UNDELIVERED, /* the TTL expired before a client had received the job */
    LOSS_EXPIRED_UNACKED,     /* the TTL expired after a client had received the job */
    LOSS_AT_MOST_ONCE,        /* the reply to GETJOB was lost, and the job has RETRY 0 */
    LOSS_IN_TRANSIT,          /* the YOURJOBS message with the only copy was lost */
    LOSS_ALL_REPLICAS_DOWN,
    LOSS_ONLY_REPLICA_DOWN,
    LOSS_UNEXPLAINED, /* for example, the job was evicted */
};

struct loss {
    enum loss_cause cause;

    /* The expiry event for LOSS_EXPIRED_*, the last state change of the first lost replica for LOSS_*_DOWN,
     * and NULL for any other cause. */
    const struct log_event *replica;
};

/* Returns why the job was lost. The ledger must count the job as lost. */
struct loss loss_diagnose(const struct job_history *history);

/* Writes the result of loss_diagnose. */
void loss_print(const struct job_history *history, const struct loss *loss);

#endif
