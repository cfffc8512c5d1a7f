/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_PROCESS_POOL_H
#define TESTS_SUPPORT_PROCESS_POOL_H

#include <stdint.h>

/* A pool of worker processes that run one task for each number in a range. A worker exits if its task fails
 * or crashes, and a replacement continues with the next number. */
struct process_pool {
    uint64_t count;       /* number of workers, at most JOBS_MAX */
    int64_t deadline_us;  /* real time at which to stop, or 0 for no deadline */
    bool stop_on_failure; /* stop after the first failed task */
    void *ctx;

    /* Runs the task for `number` in a worker process. Returns false if the task fails. */
    bool (*run_task)(void *ctx, uint64_t number);

    /* Called in the parent process when the task for `number` fails or crashes. */
    void (*on_failure)(void *ctx, uint64_t number);

    /* Called periodically in the parent process with the number of tasks started so far. */
    void (*on_progress)(void *ctx, uint64_t started);
};

/* Runs tasks `from` through `to`. Returns the number of tasks started, or -1 if no worker could start. */
int64_t process_pool_run(const struct process_pool *pool, uint64_t from, uint64_t to);

/* Arms a watchdog that kills this process after 60 seconds of real time, to catch infinite loops. Each call
 * restarts the timer. If it kills a worker, the pool says so on stderr before it calls on_failure. */
void process_pool_arm_watchdog(void);

#endif
