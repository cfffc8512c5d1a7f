/* SPDX-License-Identifier: MIT */
#ifndef TESTS_EXPLORE_COMPARISON_H
#define TESTS_EXPLORE_COMPARISON_H

/* Compares the model with the real Disque that MOCKD_REAL names, in lockstep.
 *
 * The outcome of a run is its verdict, the replies to job commands on each connection, and the final state
 * and number of deliveries of each job. It has no times, and numbers each node's jobs instead of using their
 * IDs.
 *
 * The two implementations make different random choices, for example of a job's replicas. A scenario
 * therefore differs only if they have no outcome in common on several seeds. */

#include "tests/explore/trial.h"

/* Prints an error and returns false if MOCKD_REAL is unset or refused. */
bool comparison_check_server(void);

/* Runs the scenario on both implementations, and reports the first difference on the scenario's own seed. */
trial_fn comparison_run;

#endif
