/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_WHY_FAILURES_H
#define MOCKD_HARNESS_WHY_WHY_FAILURES_H

#include "mockd/base/diagnosis.h"
#include "mockd/model/sim/log.h"

struct ledger_job;
struct mockd;

/* Notes that explain obscure error replies. See docs/troubleshooting.md. */

/* Appends a note for each blocked ADDJOB, for each distinct error in the log (most recent first) and for each
 * job that was added twice (why_addjob.h). A note about a request that has ended is in the past tense, and
 * says how long ago that last happened. A producer that is blocked for the same reason that made it fail gets
 * one note for both. */
void why_explain_failures(const struct mockd *cluster, struct diagnosis_list *out);

/* The following searches return a request that no node executed, or NULL if there is none. */

/* Finds an ACKJOB or FASTACK with the job's ID during the job's last two attempts. */
const struct log_event *why_find_failed_ack(const struct log *log, const struct ledger_job *job);

/* Finds the last ACKJOB or FASTACK that was rejected and has no valid ID, and so belongs to no known job. */
const struct log_event *why_find_malformed_ack(const struct log *log);

/* Finds the last GETJOB for the job's queue, provided that it was rejected. */
const struct log_event *why_find_rejected_getjob(const struct log *log, const struct ledger_job *job);

/* Appends a clause that says who sent such a request, and quotes the error or the fault that stopped it. */
void why_print_failed_request(const struct log *log, const struct log_event *request, struct buffer *out);

#endif
