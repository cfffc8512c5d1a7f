/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_UNDELIVERED_LOST_H
#define MOCKD_WHY_UNDELIVERED_LOST_H

#include "mockd/why/history.h"

/* Diagnoses jobs that no node holds any longer. */

enum loss_cause {
    LOSS_NONE,                /* the producer never got the job's ID, or no cause was found */
    LOSS_EXPIRED_UNREQUESTED, /* the TTL expired while no client was asking for a job */
    LOSS_EXPIRED_UNDELIVERED, /* the TTL expired although a client had asked for a job */
    LOSS_ALL_REPLICAS_DOWN,
    LOSS_ONLY_REPLICA_DOWN,
    LOSS_UNEXPLAINED, /* the job was evicted, or lost on its way to another node */
};

struct loss {
    enum loss_cause cause;

    /* The expiry, or the last state change of the first lost replica; otherwise NULL. */
    const struct log_event *replica;
};

/* Returns why the job was lost. Call only if no replica has survived. */
struct loss loss_diagnose(const struct job_history *history);

/* Writes the result of loss_diagnose. Writes nothing for LOSS_NONE. */
void loss_print(const struct job_history *history, const struct loss *loss);

#endif
