/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_SWEEP_H
#define SCN_SWEEP_SWEEP_H

/* `scn sweep` runs a test once for each fault that can strike one of its requests.
 *
 * struct sweep owns everything: the plan with its trials, and the slots, each with a mockd or a proxy of its
 * own. A slot borrows the trial that it runs. Requests and replies that outlive a run are in the plan's
 * arena. */

#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/sweep/plan.h"
#include "scenarios/scn/sweep/verdict.h"

#include <signal.h>

struct slot;

#define DEFAULT_CLUSTER "3"

enum { SLOTS_PER_JOB = 8 }; /* for each run that uses a processor; the other runs only wait */

struct sweep_options {
    const char *spawn;
    const char *cluster;
    const char *only;
    const char *allow;
    const char *allow_file;
    const char *summary;
    struct buffer fault; /* steps with `then` between them; empty: sweep */
    const char *save;
    const char *html;
    uint64_t jobs;
    uint64_t occurrence;
    int64_t timeout_us; /* 0: the default */
    int64_t budget_us;  /* 0: none */
    bool is_quick;
    bool updates;
    bool is_junit;
    bool shows_help;
};

struct sweep {
    struct sweep_options options;
    char *const *argv; /* the command line of the test */
    struct slot *slots;
    size_t slot_count;
    struct plan plan;
    int64_t start_us;
    sigset_t held_signals; /* they would end scn, and wait until the report is written */
    bool is_unconfirmed;   /* it was stopped before all failures were repeated alone */
    bool has_announced;    /* failures were printed when they were found */
    bool shows_all;        /* print what the test prints, and the whole conversation */
    struct buffer known;   /* the file of --allow-file */
    struct buffer error;   /* why the sweep cannot go on, or empty */

    /* What is known of a run without a fault; all zero at first. */
    int64_t baseline_us;     /* how long a run takes */
    int64_t baseline_cpu_us; /* for how long it uses processors, with its server */
    int64_t connect_us;      /* how long a run takes until it sends the first request */
    struct value jobs;       /* the control port's reply to `jobs`; in the plan's arena */
    struct value transcript; /* likewise to `transcript`; in the plan's arena */
    struct baseline_output output;
    bool has_stable_baseline; /* as many jobs are added and delivered each time */
};

#endif
