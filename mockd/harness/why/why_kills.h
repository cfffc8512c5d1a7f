/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_WHY_KILLS_H
#define MOCKD_HARNESS_WHY_WHY_KILLS_H

#include "mockd/base/diagnosis.h"

struct mockd;

/* Appends a note for each service that has exited by itself, and for each that a fault killed after an
 * acknowledgment. That happens to a correct worker too, so only the test can tell whether the job's work is
 * missing. */
void why_explain_kills(const struct mockd *cluster, struct diagnosis_list *out);

#endif
