/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_OVERLAP_H
#define SCN_SWEEP_OVERLAP_H

/* Finds out whether runs of the test disturb each other, for example through a fixed file or port.
 *
 * Two fault-free runs start together, and both must pass. That is not enough for a test that resets a file
 * and later checks it, because each run supplies what the other has erased. More runs therefore start at
 * intervals, on frozen clusters, where they do their setup but no work. They are thawed afterward rather than
 * killed, so that they can clean up, and their results are ignored. */

#include "scn/sweep/sweep.h"

/* Tries fault-free runs side by side, and limits the sweep to one run at a time if they disturb each other.
 * Requires the baseline. May set sweep->error. */
void overlap_check(struct sweep *sweep);

#endif
