/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_WHY_CLIENTS_H
#define MOCKD_HARNESS_WHY_WHY_CLIENTS_H

#include "mockd/base/diagnosis.h"
#include "mockd/harness/cluster/cluster.h"

/* An idle worker is blocked in a GETJOB whose queues are empty on every node. */
enum why_idle_workers {
    WHY_LIST_IDLE_WORKERS,
    WHY_OMIT_IDLE_WORKERS,
};

/* Returns the label of a client whose requests are waiting behind its own blocked GETJOB, or NULL. Ignores
 * frozen nodes, and any GETJOB that will time out within a second. */
const char *why_find_requests_behind_getjob(const struct mockd *cluster);

/* Appends the notes from why_addjob.h and why_failures.h, and then one for each frozen node and blocked
 * GETJOB. The latter describe the current state, so they cite no events. */
void why_explain_client_problems(const struct mockd *cluster, enum why_idle_workers mode,
                                 struct diagnosis_list *out);

#endif
