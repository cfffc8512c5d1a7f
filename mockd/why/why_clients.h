/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_CLIENTS_H
#define MOCKD_WHY_WHY_CLIENTS_H

#include "mockd/cluster/cluster.h"

/* Why clients wait for a reply, what to do about errors whose text does not say it, and which clients added a
 * job twice. Each sentence is appended as a line "note CLIENT: SENTENCE". docs/troubleshooting.md explains
 * them. */

/* Appends a note for each kind of error in the event log, and for each job that was added again. With
 * `tells_events`, each has a line "events TIME ..." behind it: see why_explain_all. */
void why_explain_failures(const struct log *log, bool tells_events, struct buffer *out);

/* These, after one for each client that waits. */
void why_explain_clients(const struct mockd *cluster, struct buffer *out);

#endif
