/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_DUPLICATE_ACK_H
#define MOCKD_WHY_DUPLICATE_ACK_H

#include "mockd/why/history.h"

/* Explains why an acknowledgment did not reach every node that held the job. */

/* Explains why `replica`, a state change of the job, outlived the executed request `deljob`. */
void explain_partial_deletion(const struct job_history *history, const struct log_event *deljob,
                              const struct log_event *replica);

/* Explains why `delivery` happened even though a node had already executed `ack`. */
void explain_unpropagated_ack(const struct job_history *history, const struct log_event *ack,
                              const struct log_event *delivery);

/* Explains why a node queued the job at `requeue` even though another node had already executed `ack`. */
void explain_requeue_after_ack(const struct job_history *history, const struct log_event *ack,
                               const struct log_event *requeue);

#endif
