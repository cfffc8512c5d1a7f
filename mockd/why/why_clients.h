/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_CLIENTS_H
#define MOCKD_WHY_WHY_CLIENTS_H

#include "mockd/cluster/cluster.h"

/* An idle worker is blocked in a GETJOB whose queues are empty on every node. */
enum why_idle_workers {
    WHY_LIST_IDLE_WORKERS,
    WHY_OMIT_IDLE_WORKERS,
};

/* Appends the notes from why_explain_failures, followed by a note for each blocked client. Each note is one
 * line of the form "note CLIENT: TEXT". See docs/troubleshooting.md. */
void why_explain_client_problems(const struct mockd *cluster, enum why_idle_workers mode, struct buffer *out);

#endif
