/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_SWEEP_PAGE_H
#define SCN_SWEEP_SWEEP_PAGE_H

/* The self-contained HTML report of `scn sweep --html`. It consists of mockd/web/sweep/sweep.html followed by
 * the results as a JSON object, whose members are documented in mockd/web/sweep/sweep.js. */

#include "scn/sweep/sweep.h"

/* Writes the report to the --html path, or sets sweep->error. Call results_find_groups first. */
void sweep_page_write(struct sweep *sweep);

/* Like sweep_page_write, but the report shows only the reason why the sweep could not finish. */
void sweep_page_write_error(struct sweep *sweep, const char *reason);

#endif
