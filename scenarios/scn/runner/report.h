/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_REPORT_H
#define SCN_RUNNER_REPORT_H

/* Prints the results: a line for each scenario, why it failed, and totals. */

#include "scenarios/scn/runner/run.h"

enum outcome {
    RESULT_PASSED,
    RESULT_FAILED,
    RESULT_SKIPPED,
    RESULT_COUNT,
};

/* Test cases as JUnit's XML: junit_report.c. All zero is none. */
struct junit_cases {
    struct buffer text;
    size_t counts[RESULT_COUNT];
};

/* Adds a test case, for a scenario or anything else. */
void junit_add_case(struct junit_cases *cases, struct bytes name, const char *file, int64_t real_us,
                    enum outcome outcome, const char *explanation);

/* Prints the report with all test cases, and frees them. */
void junit_print(struct junit_cases *cases, int64_t real_us, FILE *out);

/* The caller sets the first fields. */
struct report {
    FILE *out;
    FILE *log;          /* gets all events of simulated clusters, or NULL */
    FILE *html;         /* gets all results too, see html_report.h; or NULL */
    bool is_junit;      /* print JUnit's XML, with all results */
    bool is_quiet;      /* print only failures and totals */
    bool has_colours;   /* people read it on a terminal */
    bool uses_libevent; /* add --transport libevent to the commands that reproduce a run */

    /* The rest must be zero at first. */
    size_t counts[RESULT_COUNT]; /* how many scenarios had each result */
    int64_t cluster_us;          /* the cluster time of all scenarios */

    uint64_t seed; /* the seed of the present scenario */
    int64_t real_start_us;
    struct junit_cases junit_cases;
    struct buffer hint; /* the command that shows the first failure in a browser */
};

/* Receives the events of a simulated cluster: a mockd_options.on_event, whose context is the report. */
void report_event(void *report, const char *line);

/* Call this before a cluster is created for the scenario, with its seed. */
void report_start(struct report *report, const struct scenario *scenario, uint64_t seed);

/* Call one of these for each scenario. report_run finds out why it failed. Without a run, the scenario was
 * skipped, or its cluster could not be created. */
void report_run(struct report *report, const struct run *run);
void report_add(struct report *report, const struct scenario *scenario, const struct run *run,
                enum outcome outcome, const char *explanation);

/* Prints the totals. real_us is how long everything took. */
void report_end(struct report *report, int64_t real_us);

/* ---- For html_report.c ---- */

struct result {
    const struct scenario *scenario;
    const struct run *run; /* NULL if it was skipped or aborted */
    enum outcome outcome;
    const char *explanation; /* why it failed or was skipped, or what a scenario that passed has noted */
    const char *command;     /* repeats the run; "" if nothing does */
    uint64_t seed;
    int64_t real_us;
};

#endif
