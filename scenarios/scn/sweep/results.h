/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_RESULTS_H
#define SCN_SWEEP_RESULTS_H

/* What a sweep prints at its end. */

#include "scenarios/scn/sweep/sweep.h"

/* Marks the failures that --allow and the file of --allow-file name. Returns false and sets sweep->error if
 * an entry makes no sense. */
bool results_accept_known(struct sweep *sweep);

/* Returns how many trials failed that are not accepted. */
size_t results_count_new(const struct plan *plan);

/* Sets trial->group of all trials to the first one that looks alike; to NULL if it is accepted. */
void results_find_groups(const struct plan *plan);

/* Returns the first trial of each group that has failed, the worst first: silent losses, as nobody else tells
 * of them, then what was sent again. Stores their number. The caller frees the list. */
const struct trial **results_list_failures(const struct plan *plan, size_t *count);

/* Appends what was wrong in a trial that has failed, in one line. */
void results_add_why(struct buffer *out, const struct trial *trial);

/* Appends the address of a trial in the page: "#reply-lost-at-ADDJOB-2". */
void results_add_address(struct buffer *out, const struct trial *trial);

/* Appends the command line that repeats a trial. */
void results_add_command(struct buffer *out, const struct sweep *sweep, const struct trial *trial);

/* Appends a pytest or Jest test that reproduces a failure on a real server, or nothing if a fixture cannot
 * inject the trial's fault. */
void results_add_regression_test(struct buffer *out, const struct sweep *sweep, const struct trial *trial);

/* Appends sentences on what the sweep has left out, one a line. */
void results_add_omissions(struct buffer *out, const struct sweep *sweep);

/* Appends a table of faults and commands, the new failures (those that look alike as one), and the totals. */
void results_write(const struct sweep *sweep, struct buffer *out);

/* The same as JUnit's XML: a test case for each pair of a fault and a command. */
void results_print_junit(const struct sweep *sweep, FILE *out);

enum { OUTPUT_LINES = 8 }; /* how many lines of what the test has printed are shown */

#endif
