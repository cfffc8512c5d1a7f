/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_STEP_H
#define MOCKD_STEPS_STEP_H

/* Steps: what a line such as `crash A for 5s` does, in a scenario, at the control port and in mockd_step. The
 * table is in step.c; this header declares the functions of its rows, by file. */

#include "mockd/cluster/cluster.h"
#include "mockd/conn/client_fault.h"
#include "mockd/sim/link_fault.h"
#include "mockd/steps/args.h"

/* Reads the words after the name of a step, but not `NAME =`, `for D` and `within D`. Returns false if one is
 * wrong; see args.h. */
typedef bool step_parse_fn(struct args *args, struct mockd_step *step);

/* Runs a step once; see mockd_step_run. */
typedef int step_run_fn(struct mockd *cluster, struct mockd_step *step, struct mockd_outcome *outcome);

enum step_flag {
    BEGINS_FAULT = 1,    /* or a background client: it can be ended */
    HAS_END = 2,         /* `for D` can follow: then it is undone */
    ON_CLUSTER = 4,      /* does something to nodes or links at once, so faults and `after` can run it */
    WAITS = 8,           /* `within D` can follow: it waits that long; else not at all */
    WAITS_A_MINUTE = 16, /* likewise; else for a minute */
    NEEDS_CLIENTS = 32,  /* they get real time before a virtual clock moves */
    IN_REAL_TIME = 64,   /* no virtual clock moves for the step: after that time it has failed */
    UNRECORDED = 128,    /* a recording has what `chaos` runs, and the time that passes, without this step */
};

/* A row of the table in step.c. */
struct step_kind {
    const char *name;
    const char *usage;
    step_parse_fn *parse; /* NULL: it has no words */
    step_run_fn *run;
    unsigned flags;
};

/* A step that was read. */
struct mockd_step {
    const struct step_kind *kind;
    struct arena arena; /* keeps the texts and the data */
    const char *text;   /* the whole step, as a line of a scenario */
    const char *name;   /* the name of the fault that it begins, ends or asks about; or NULL */
    bool was_run;
    uint64_t fault;   /* the number of the fault or background client that it has begun; 0: none */
    bool is_unlogged; /* it only looks at the event log, or `settle` or `advance` runs it */
    bool is_by_chaos; /* the step `chaos` runs it */

    /* Of steps that wait for something. */
    int64_t within_us;       /* how long they may wait */
    int64_t deadline_us;     /* 0 until they begin to wait */
    int64_t real_until_us;   /* the end of the real time that clients get; 0 until it begins */
    int64_t again_at_us;     /* step_run_with_clients runs them again then */
    bool needs_cluster_time; /* waiting for background clients, which act only when the clock advances */

    int64_t for_us; /* after this time the step is undone; 0: never. In `after`: its delay */

    struct mockd_step *next; /* next step of a script or a `then` sequence, or NULL */
    int line;                /* 1-based line number in a script */

    void *data; /* what only its kind knows; see step_data_new */
};

/* Gives a step the data that only its kind knows, all zero. It is in the step's arena. */
void *step_data_new(struct mockd_step *step, size_t size);

/* For a step that waits: its condition is not met yet. Returns MOCKD_AGAIN and sets outcome->again_at_us;
 * after within_us it returns MOCKD_FAILED. */
step_run_fn step_wait;

/* Like mockd_step_run, for clients in other threads or processes, which need real time: a step that waits for
 * them lets real time pass before the cluster's clock moves. If outcome->again_at_us is TASK_WAITS, the step
 * must be run again after any event. */
step_run_fn step_run_with_clients;

/* Returns the words of a step as a line of a scenario, in the arena. */
const char *step_join(int argc, const char *const *argv, struct arena *arena);

/* Like mockd_step_parse, for a cluster of that many nodes. */
struct mockd_step *step_from_line(int nodes, const char *line, struct mockd_outcome *outcome);

/* Parses a script with one step per line, skipping blank lines and comments. Sets *steps to the first step
 * (NULL if there is none), which the caller frees even on error. Returns 0, or MOCKD_INVALID with the error
 * in `outcome`. */
int step_parse_script(int nodes, const char *script, struct mockd_step **steps,
                      struct mockd_outcome *outcome);

/* Prints the failed line of a script and the reason to stderr. */
void step_print_failure(const char *script, int rc, const struct mockd_outcome *outcome);

/* True if this is the name of a step that does something to nodes or links at once. */
bool step_is_on_cluster(const char *name);

/* Writes why a step has failed, and returns `rc`. */
int step_fail(struct mockd_outcome *outcome, int rc, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* After `chaos` this entry keeps the run unfinished until `settle`. */
#define CHAOS_ENTRY "(chaos)"

/* nodes.c */
step_parse_fn step_nodes_parse, step_skew_parse, step_announce_parse;
step_run_fn step_nodes_run, step_skew_run, step_announce_run;

/* links.c */
step_parse_fn step_link_parse, step_hold_parse, step_release_parse, step_drop_parse, step_partition_parse;
step_run_fn step_link_run, step_release_run, step_heal_run;

/* fault.c. step_take_command takes the name of a command of Disque. */
bool step_take_command(struct args *args, const struct command **command);
step_parse_fn step_fault_parse, step_cancel_parse, step_hits_parse;
step_run_fn step_fault_run, step_cancel_run, step_hits_run;

/* background.c */
step_parse_fn step_background_parse;
step_run_fn step_background_run;

/* chaos.c */
step_parse_fn step_chaos_parse;
step_run_fn step_chaos_run;

/* settle.c. step_converged_run waits until all nodes that are up know each other, and no job is in a
 * transient state. */
step_parse_fn step_wait_parse;
step_run_fn step_wait_run, step_settle_run, step_converged_run;

/* deferred_steps.c */
step_parse_fn step_after_parse;
step_run_fn step_after_run;

/* expect.c */
step_parse_fn step_expect_parse;
step_run_fn step_expect_run;

/* checks.c */
step_parse_fn step_check_parse;
step_run_fn step_check_run;

/* Answers a question of the control port. Returns false if its words are wrong; see args.h. */
typedef bool query_fn(struct mockd *cluster, struct buffer *out, struct args *args);

/* queries.c. The first three take no words. */
query_fn query_nodes, query_faults, query_requests, query_log, query_why, query_transcript;

/* queries.c. Appends what a failed test should show: see mockd_server_report. */
void report_write(struct mockd *cluster, struct buffer *out);

/* jobs.c */
query_fn query_jobs;
step_parse_fn step_drain_parse;
step_run_fn step_drain_run;

#endif
