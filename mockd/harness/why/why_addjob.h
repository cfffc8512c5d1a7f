/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_WHY_ADDJOB_H
#define MOCKD_HARNESS_WHY_WHY_ADDJOB_H

/* Notes about jobs that were added twice or not at all. */

#include "mockd/base/diagnosis.h"

struct job_history;
struct log_event;
struct mockd;

/* A producer that gets no timely reply to ADDJOB may resend the request and add the job twice. Writes a note
 * if the event `creation` created the first of two such jobs. Counts each lost reply in *lost_replies. */
void why_note_resent_job(const struct job_history *history, const struct log_event *creation, int64_t now_us,
                         int *lost_replies, struct diagnosis_list *out);

/* Appends one note if an ADDJOB failed and no job with its queue and body has ever been added. A later resend
 * would make this note false, so why_explain_failures, whose notes the web UI shows live, omits it. */
void why_explain_unadded_jobs(const struct mockd *cluster, struct diagnosis_list *out);

#endif
