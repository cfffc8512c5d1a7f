/* SPDX-License-Identifier: MIT */
#include "scn/bench/limits.h"

#include "scn/base/command_line.h"
#include "scn/base/text.h"

#include <math.h>
#include <stdio.h>

/* System calls per job are printed and judged to two decimals, so that the few with which malloc grows the
 * heap do not fail a build. */
static double round_calls(double calls)
{
    double hundredths = (double)(long long)(100 * fabs(calls) + 0.5);

    return calls < 0 && hundredths > 0 ? -hundredths / 100 : hundredths / 100;
}

static struct interval round_interval(struct interval calls)
{
    return (struct interval){round_calls(calls.low), round_calls(calls.high)};
}

bool limits_are_set(const struct limits *limits)
{
    return limits->instructions.is_set || limits->system_calls.is_set;
}

bool limits_changes_system_calls(struct interval difference)
{
    return round_calls(difference.low) > 0 || round_calls(difference.high) < 0;
}

void limits_print_system_calls(struct interval calls, bool is_comparison)
{
    struct interval rounded = round_interval(calls);

    fputs("Kernel:  ", stdout);
    if (rounded.low != rounded.high)
        printf(is_comparison ? "%+.2f to " : "%.2f to ", rounded.low);
    printf(is_comparison ? "%+.2f" : "%.2f", rounded.high);
    puts(" system calls per job");
}

/* Returns the range in which the result of another measurement is likely to fall. */
static struct interval get_likely_range(struct interval calls)
{
    struct interval printed = round_interval(calls);

    /* Threads vary by a few calls per run. That must not affect the verdict if it is too little to print. */
    if (printed.low == printed.high)
        return printed;

    /* A few runs understate how much a noisy program varies, so widen the range by its width. */
    double width = calls.high - calls.low;

    return round_interval((struct interval){calls.low - width, calls.high + width});
}

static void print_error_prefix(const char *subject)
{
    fputs("scn: ", stderr);
    if (subject != NULL)
        text_printf(stderr, "%s: ", subject);
}

static int report_excess(double limit, struct interval likely, const char *subject)
{
    print_error_prefix(subject);
    fprintf(stderr,
            "the result exceeds the limit of %.10g system calls per job; if that is intended, pass "
            "--syscall-limit %.2f\n",
            limit, likely.high);
    return EXIT_FAILED;
}

int limits_check_system_calls(const struct limits *limits, struct interval calls, bool is_comparison,
                              const char *subject)
{
    struct interval likely = get_likely_range(calls);
    double limit = limits->system_calls.per_job;

    /* The user did not ask for the default limit, so it fails only an increase that every run shows. */
    if (!limits->system_calls.is_set) {
        bool has_default = is_comparison && limits->instructions.is_set;

        return has_default && round_calls(calls.low) > 0 ? report_excess(0, likely, subject) : EXIT_PASSED;
    }

    if (likely.high <= limit)
        return EXIT_PASSED;
    if (likely.low > limit)
        return report_excess(limit, likely, subject);

    /* The next measurement has a range of its own, so the top of this one would be too tight a limit. */
    double roomy_limit = likely.high + (calls.high - calls.low);

    print_error_prefix(subject);
    fprintf(
        stderr,
        "no verdict: another run may give anywhere from %.2f to %.2f system calls per job, which includes "
        "the limit of %.10g; try a higher --count, or a --syscall-limit of %.2f. " INTERVAL_EXACT_ADVICE "\n",
        likely.low, likely.high, limit, roomy_limit);
    return EXIT_INVALID;
}

int limits_combine_verdicts(int a, int b)
{
    if (a == EXIT_FAILED || b == EXIT_FAILED)
        return EXIT_FAILED;
    return a != EXIT_PASSED ? a : b;
}
