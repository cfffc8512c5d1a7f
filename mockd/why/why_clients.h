/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_CLIENTS_H
#define MOCKD_WHY_WHY_CLIENTS_H

#include "mockd/cluster/cluster.h"

/* Notes that explain blocked clients, obscure error replies and jobs that were added twice. Each note is one
 * line of the form "note CLIENT: TEXT". See docs/troubleshooting.md. */

/* Appends a note for each distinct error in the log and for each job that was added twice. If `cite_events`
 * is set, each note is followed by an "events TIME ..." line (see why_explain_failures_and_jobs). */
void why_explain_failures(const struct log *log, bool cite_events, struct buffer *out);

/* Appends a note for each blocked client, followed by the notes from why_explain_failures. */
void why_explain_client_problems(const struct mockd *cluster, struct buffer *out);

#endif
