/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_SCHEDULER_H
#define SCN_SWEEP_SCHEDULER_H

/* Runs the trials of a sweep, several at a time.
 *
 * With a real server, what is likely to lose a job comes first. On a busy machine a test may be too late for
 * its own timeouts, so one of the failures that look alike is repeated with no other run beside it that uses
 * a processor. If it passes then, another one is repeated. */

#include "scenarios/scn/sweep/sweep.h"

/* True once a signal has come, or the time of --budget is over. */
bool scheduler_is_stopped(const struct sweep *sweep);

/* Runs a single trial. Returns false if the sweep was stopped meanwhile, or sets sweep->error. */
bool scheduler_run_one(struct sweep *sweep, struct trial *trial);

/* Runs the trials of the plan, and prints each new kind of failure when it is found. Those that a stop has
 * prevented are TRIAL_CANCELLED then. May set sweep->error. */
void scheduler_run_all(struct sweep *sweep);

#endif
