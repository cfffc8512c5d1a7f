/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_SWEEP_PAGE_H
#define SCN_SWEEP_SWEEP_PAGE_H

/* The page of `scn sweep --html`, in a file that needs no other: mockd/html/sweep.html, followed by a
 * JSON object with the results. mockd/html/sweep.js lists its members. */

#include "scenarios/scn/sweep/sweep.h"

/* Writes it to the path of --html, after results_find_groups. Sets sweep->error if that fails. */
void sweep_page_write(struct sweep *sweep);

#endif
