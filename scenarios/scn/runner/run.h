/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_RUN_H
#define SCN_RUNNER_RUN_H

/* Runs a scenario. All clients wait in one loop: run_wait. */

#include "scenarios/scn/runner/conn.h"
#include "scenarios/scn/runner/scenario.h"
#include "scenarios/scn/runner/target.h"

#include <stdio.h>

/* Why a scenario failed: a reply that was not expected, or an error. */
struct failure {
    const struct step *step;  /* the step that failed */
    const struct step *found; /* the later step at which this was noticed, or NULL */
    int64_t at_us;            /* cluster time */

    /* Texts, which are valid until the next step runs. */
    const char *error; /* what went wrong, if it is not a reply; then the three below are empty */
    const char *expected;
    const char *got;
    const char *difference; /* where expected and got differ; empty if that is easy to see */
};

/* A connection to a node, or a client of the library. */
struct run_client {
    const struct step *blocked; /* the command or call that is blocked, or NULL */

    struct conn conn;
    bool is_raw; /* raw bytes were sent on the connection: unexpected replies may follow */

    struct disq *handle;     /* the library's client; NULL: the client's step was not run yet */
    const struct call *call; /* the call that is in progress, or NULL */
    struct work *work;       /* if that is `work`, or the last one was */
};

/* A fault, or a client in the background, that must be used or ended before the scenario ends. */
struct run_fault {
    const struct step *step; /* the step that began it */
    uint64_t fault;          /* see mockd_step_fault */
};

/* The caller may set the first fields, up to `scenario`; everything else must be zero. */
struct run {
    FILE *steps_out;    /* where each step is printed as it runs, or NULL */
    int64_t timeout_us; /* how much real time the scenario may take; 0: any */

    /* Of `scn survive`, whose scenarios go on after a reply that is not expected; otherwise NULL. */
    bool (*run_step)(struct run *run, const struct step *step); /* in place of what run_steps does */
    /* Takes each reply and result. Returns true if it is accepted, whatever is expected. */
    bool (*take_value)(struct run *run, const struct step *step, const struct value *value);

    /* Set by `scn bench`; otherwise NULL. */
    void (*on_step)(struct run *run, const struct step *step); /* called before each step */
    const char *client_option; /* NAME=VALUE that overrides the options of every `client` step, or "" */

    const struct scenario *scenario;
    struct target *target;
    int64_t reply_timeout_us;
    int64_t start_us;
    int64_t real_start_us;
    struct vars vars;
    struct arena arena;         /* what the present step needs; freed before the next */
    struct run_client *clients; /* one for each of scenario->clients */
    struct run_fault *faults;   /* the oldest first */
    size_t fault_count;
    const struct step *step;           /* the present one; NULL after the last */
    struct buffer notes;               /* messages of steps that passed, one a line */
    int64_t jobs_added, jobs_received; /* through the client library */
    bool has_failed;
    bool is_stuck; /* it failed because the cluster does not come to rest */
    struct failure failure;
};

/* Runs the scenario on a new target. Returns whether it passed; run->failure says why not. Call run_fini in
 * either case, before the target is freed. */
bool run_scenario(struct run *run, const struct scenario *scenario, struct target *target);
void run_fini(struct run *run);

/* Prepares a run without running a step. */
void run_begin(struct run *run, const struct scenario *scenario, struct target *target);

/* Runs the steps from index `begin` up to, but not including, `end`. False if one fails. */
bool run_steps(struct run *run, size_t begin, size_t end);

static inline int64_t earlier(int64_t a_us, int64_t b_us)
{
    return a_us < b_us ? a_us : b_us;
}

/* The cluster's time. */
int64_t run_now_us(const struct run *run);

/* The time of this machine. It is read only for timeouts, and to say how long something took. */
int64_t real_now_us(void);

/* Fails the run if it has taken more real time than run->timeout_us. Returns false then. */
bool run_has_time(struct run *run);

/* Lets cluster time pass until done(ctx) is true, at most for duration_us. Meanwhile all clients send and
 * receive. `done` may be NULL. A duration of 0 lets a simulated cluster finish its work without letting time
 * pass. Returns the last result of `done`; false also if the run has failed. */
bool run_wait(struct run *run, int64_t duration_us, bool (*done)(void *ctx), void *ctx);

/* Fails the run, unless it has failed already. Returns false. */
bool run_fail(struct run *run, const struct step *step, const char *expected, const char *got);

/* Fails the run with an error message, unless it has failed already. Returns false. */
bool run_error(struct run *run, const struct step *step, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* True if the value is what the step expects. Its new names are bound then. */
bool run_accepts(struct run *run, const struct step *step, const struct value *value);

/* The same, but fails the run if the value is not what the step expects. */
bool run_expect(struct run *run, const struct step *step, const struct value *value);

/* What is written under the step, without indentation, or "no error". Valid until the next step. */
const char *run_expected(struct run *run, const struct step *step);

/* The word with the values of its variables, and a NUL after its last byte. Valid until the next step. */
struct bytes run_word(struct run *run, const struct word *word);

/* Applies NAME=VALUE, which must outlive the options. Returns false if it is invalid. */
bool run_set_client_option(struct disq_options *options, const char *option);

#endif
