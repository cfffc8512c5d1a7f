/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_OPTIONS_H
#define SCN_RUNNER_OPTIONS_H

/* The command line of scn. */

#include "mockd/server/cli.h"
#include "scenarios/scn/runner/report.h"

struct options {
    bool shows_help;
    bool shows_version;
    uint64_t seed; /* 0: the scenario's */
    bool is_junit;
    FILE *out;          /* where the results are printed */
    const char *target; /* addresses of a running cluster, or NULL */
    bool deletes_jobs;  /* the jobs that the real cluster holds are deleted first */
    const char
        *spawn;       /* a command that starts a cluster, or NULL. If both are NULL, clusters are simulated */
    const char *log;  /* a file for events, or NULL */
    const char *html; /* a file for a report, or NULL */
    /* If the files are cases of scn survive: its table of results, for the report. Or NULL. */
    const char *table;
    int64_t timeout_us; /* how much real time each scenario may take; 0: no limit */
    bool shows_steps;
    bool is_quiet;
    bool uses_libevent; /* --transport libevent */
    char **files;       /* the arguments that name files and folders, in argv */
    int file_count;
};

enum exit_code {
    EXIT_PASSED = 0,
    EXIT_FAILED = 1,
    EXIT_INVALID = 2,
};

enum { JOBS_MAX = 1024 }; /* processes at a time */

/* What option_read_html accepts. */
#define OPTION_HTML "a new file in an existing folder, or an older report"

#define OPTION_TRANSPORT_HELP "memory (default), or libevent: socket pairs served by a libevent loop"

/* Read a value into a field, whose type is in the comment. */
bool option_read_number(const char *value, void *field);    /* uint64_t, above 0 */
bool option_read_jobs(const char *value, void *field);      /* uint64_t, from 1 to JOBS_MAX */
bool option_read_faults(const char *value, void *field);    /* uint64_t, 1 or 2 */
bool option_read_duration(const char *value, void *field);  /* int64_t, in us, above 0 */
bool option_read_dir(const char *value, void *field);       /* const char *; creates the folder */
bool option_read_html(const char *value, void *field);      /* const char *, where a report can be written */
bool option_read_junit(const char *value, void *field);     /* bool: junit, or plain */
bool option_read_transport(const char *value, void *field); /* bool: libevent, or memory */

/* The commands `scn survive`, `scn sweep`, `scn proxy` and `scn bench`: survive/survive.c, sweep/sweep.c,
 * proxy/proxy_command.c, bench/bench.c. argv[0] is their name, and `run` does what `scn run` does. Return the
 * exit status of scn. */
int survive(char **argv, int (*run)(const struct options *options));
int sweep(char **argv);
int proxy(char **argv);
int bench(char **argv);

/* Parses the command line of `scn run`; reorders argv. Returns false and prints an error if
 * it is invalid. */
bool options_parse(struct options *options, char **argv, FILE *errors);

/* Prints the help, which lists all options and steps. */
void options_help(FILE *out);

/* Prints the location of the documentation that was installed or packaged with this executable. */
void options_print_docs_dir(FILE *out);

#endif
