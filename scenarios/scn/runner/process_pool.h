/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_PROCESS_POOL_H
#define SCN_RUNNER_PROCESS_POOL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Processes that try numbers, one after the other. One that fails or crashes ends, and another one goes on
 * with the next number. */
struct process_pool {
    uint64_t count;     /* how many processes there are, at most JOBS_MAX */
    int64_t over_at_us; /* the real time at which it is over; 0: when all numbers were tried */
    bool ends_early;    /* it is over at the first failure */
    void *ctx;

    /* Tries a number, in a process of its own. Returns false if that fails. */
    bool (*try)(void *ctx, uint64_t number);

    /* Called in this process when trying the number has failed, or has crashed. */
    void (*on_failure)(void *ctx, uint64_t number);

    /* Called now and then. */
    void (*on_progress)(void *ctx, uint64_t tried);
};

/* Tries the numbers from `from` to `to`. Returns how many it has tried, or -1 if there can be no process. */
int64_t process_pool_run(const struct process_pool *processes, uint64_t from, uint64_t to);

/* Ends this process after a minute of real time, which only an endless loop takes. Each call begins a new
 * minute. */
void process_pool_watch(void);

/* Memory that is shared with all processes that begin later, zeroed. munmap frees it. */
void *shared_new(size_t size);

/* As many as there are processors. */
uint64_t process_pool_default_size(void);

#endif
