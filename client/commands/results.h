/* SPDX-License-Identifier: MIT */
#ifndef DISQ_COMMANDS_RESULTS_H
#define DISQ_COMMANDS_RESULTS_H

/* Fetches the results of calls. Blocking calls are defined in results.c. */

#include "client/state/call.h"

/* The blocking half of a call: rc is the result of its disq_…_start. If that is 0, waits until the call is
 * done and writes its result to `to`, unless that is NULL. */
int disq_call_wait(struct disq *client, int rc, enum disq_result result, void *to);

/* For an error that is found in the result of the call that finished last: sets its text. Returns rc. */
int disq_finished_error(struct disq *client, int rc);

#endif
