/* SPDX-License-Identifier: MIT */
#ifndef DISQ_WORKER_BACKOFF_H
#define DISQ_WORKER_BACKOFF_H

/* A worker's reaction to a failed GETJOB or acknowledgment. */

#include "client/worker/held.h"

/* Pauses new calls after one has failed with `rc`, or stops the worker if that error is permanent. */
void disq_worker_back_off(struct disq_worker *worker, int rc);

/* Starts or ends the pause, depending on a call's result. */
static inline void disq_worker_update_backoff(struct disq_worker *worker, int rc)
{
    if (rc != 0) {
        disq_worker_back_off(worker, rc);
        return;
    }
    worker->failures = 0;
    worker->pause_until_us = 0;
}

#endif
