/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_SLOT_H
#define SCN_SWEEP_SLOT_H

/* A slot runs the test for one trial after the other, each time on a new cluster or server. A sweep has
 * several slots, which run at the same time. */

#include "scenarios/scn/runner/subprocess.h"
#include "scenarios/scn/sweep/server.h"
#include "scenarios/scn/sweep/sweep.h"

struct slot {
    struct server server;
    struct subprocess test;
    struct trial *trial; /* the trial that it runs; NULL: none */
    int64_t start_us;
    int64_t passed_us;    /* how far the cluster's time was advanced, see let_time_pass */
    int64_t checked_us;   /* when stalled_us was last measured */
    int64_t ran_us;       /* see struct activity */
    int64_t worked_at_us; /* when the test or its server last used a processor for a while */
    int64_t stalled_us;   /* for how long the machine was busy with something else */
    int64_t progress_us;  /* how long it had run when it last did anything new, without stalled_us */
    uint64_t progress;    /* see measure_progress */
    size_t request_count; /* how many requests the test had sent */
    int64_t connect_us;   /* how long the test had run when its first request was seen; 0: it has sent none
                             yet */
    bool is_asking;       /* it has sent more since the check before */
    bool has_jumped;      /* the cluster's time has jumped since progress_us */
    bool is_late;         /* the test was killed */
    bool is_endless;      /* because it had done far more than usual */
    bool has_flooded;     /* it has sent more requests than mockd keeps */
};

/* Begins to run a trial. Returns false and sets sweep->error if that cannot be done. */
bool slot_start(struct sweep *sweep, struct slot *slot, struct trial *trial);

/* True if it runs a trial that has done something new lately; with a real server, one that uses a processor.
 * With a real server and `--jobs 1`, any trial: none may disturb another. */
bool slot_is_busy(const struct sweep *sweep, const struct slot *slot);

/* Returns true once the trial has ended, with its result. Call it often. Sets sweep->error if the sweep
 * cannot go on. */
bool slot_is_done(struct sweep *sweep, struct slot *slot);

#endif
