/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_WHY_WHY_CLIENTS_H
#define MOCKD_WHY_WHY_CLIENTS_H

#include "mockd/cluster/cluster.h"

/* Appends the notes from why_explain_failures, followed by a note for each blocked client. Each note is one
 * line of the form "note CLIENT: TEXT". See docs/troubleshooting.md. */
void why_explain_client_problems(const struct mockd *cluster, struct buffer *out);

#endif
