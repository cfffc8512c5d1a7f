/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_INTERVAL_H
#define SCN_BENCH_INTERVAL_H

/* The range of a measurement that does not repeat exactly, and the rule for comparing it with a limit. */

/* The lowest and highest of several results, in instructions. */
struct interval {
    double low;
    double high;
};

/* Ends a message about a range that is too wide for a verdict. */
#define INTERVAL_EXACT_ADVICE                                                                                \
    "For an exact figure, handle the jobs on one thread, with blocking calls or in virtual time (see "       \
    "docs/benchmarking.md)"

enum limit_verdict { LIMIT_MET, LIMIT_EXCEEDED, LIMIT_TOO_CLOSE };

void interval_include(struct interval *interval, double value);

/* Returns the extremes of a - b over every pairing of their results. */
struct interval interval_subtract(struct interval a, struct interval b);

double interval_middle(struct interval interval);

/* Returns the uncertainty of a cost per job: 1% or one instruction, whichever is larger. */
double interval_margin(struct interval cost);

/* Returns true if the range is wider than its margin. */
bool interval_is_estimate(struct interval cost);

/* Returns true for an estimate that comes within its margin of zero, or another cost that rounds to zero. */
bool interval_may_be_zero(struct interval cost);

/* Returns the distance from the range that a limit must exceed to get a verdict. This is the margin or, for
 * an estimate, ten times the width of the range. */
double interval_clearance(struct interval cost);

enum limit_verdict interval_check_limit(struct interval cost, double limit);

#endif
