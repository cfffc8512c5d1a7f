/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_REFUSAL_H
#define SCN_SWEEP_REFUSAL_H

/* Decides whether the client met a refusal. The kernel refuses a connection without telling mockd, so a sweep
 * makes the refusal cover the time at which the baseline connected (see plan.c), keeps the test's steps from
 * shortening it (see `pin-refusal`), and then looks for evidence that the client got past it anyway. */

#include "scn/base/tcp_counters.h"
#include "scn/sweep/plan.h"

/* Returns true if no connection attempt has failed during a run that has just ended. `before` holds the
 * counters from its start. */
bool refusal_met_no_attempt(struct tcp_counters before);

/* Returns true if the client did not meet the refusal that `trial` injected. `requests` is the run's reply to
 * `requests`, and `before` is as above. */
bool refusal_was_missed(const struct trial *trial, const struct value *requests, struct tcp_counters before);

/* Returns true if the client went on without waiting for a refusing node. It may have failed over or never
 * have tried that node, which refusal_was_missed can tell only if no other run overlaps this one. */
bool refusal_was_bypassed(const struct trial *trial, const struct value *requests);

#endif
