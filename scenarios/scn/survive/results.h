/* SPDX-License-Identifier: MIT */
#ifndef SCN_SURVIVE_RESULTS_H
#define SCN_SURVIVE_RESULTS_H

/* Prints the table of results, and writes a scenario for each bad one. */

#include "scenarios/scn/survive/survive.h"

/* The names of fates and kinds, NULL after the last. */
const char *job_outcome_name(int index);
const char *kind_name(int index);

/* Prints the results, and writes a case of each bad one to the folder of --output-dir. Returns false if there
 * is a bad one. */
bool results_show(const struct search *search);

#endif
