/* SPDX-License-Identifier: MIT */
#ifndef SCN_BENCH_LIMITS_H
#define SCN_BENCH_LIMITS_H

/* The limits on the cost of a job, and the rule for system calls that scenarios and commands share. */

#include "scn/bench/interval.h"

struct limit_option {
    bool is_set;
    double per_job; /* a negative limit requires --compare to show a saving */
};

struct limits {
    struct limit_option instructions; /* --limit */
    struct limit_option system_calls; /* --syscall-limit */
};

bool limits_are_set(const struct limits *limits);

/* Returns true if a difference in system calls per job is clear of zero. */
bool limits_changes_system_calls(struct interval difference);

/* Prints the system calls per job, which are a difference if `is_comparison` is true. */
void limits_print_system_calls(struct interval calls, bool is_comparison);

/* Applies --syscall-limit. Without it, a comparison with --limit fails if the whole range is above 0. Prints
 * any error, after `subject` unless that is NULL, and returns an exit_code. */
int limits_check_system_calls(const struct limits *limits, struct interval calls, bool is_comparison,
                              const char *subject);

/* Combines the exit_codes of both limits. One that is exceeded decides, even if the other has no verdict. */
int limits_combine_verdicts(int a, int b);

#endif
