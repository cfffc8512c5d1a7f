/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_RESULTS_H
#define SCN_SURVIVE_RESULTS_H

/* Reports the results of `scn survive` and saves scenarios that reproduce its failures. */

#include "scenarios/scn/survive/survive.h"

/* These functions return the name at `index`, or NULL if `index` is past the last name. */
const char *job_outcome_name(int index);
const char *injection_kind_name(int index);

/* Prints the results table, and writes the reproducers and the HTML report if they were requested. Returns
 * false if the simulation crashed or any run had a failure that --allow does not permit. */
bool results_report(const struct search *search);

#endif
