/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/process_pool.h"

#include "scenarios/scn/runner/options.h"
#include "scenarios/scn/runner/run.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WATCH_S = 60, LOOK_EVERY_MS = 10 };

/* The processes share it. */
struct pool_state {
    const struct process_pool *processes;
    uint64_t from, to;
    uint64_t next;              /* the number that is tried next */
    uint64_t tried;             /* how many were tried */
    bool done;                  /* the processes must end */
    uint64_t numbers[JOBS_MAX]; /* the number that each process tries */
    pid_t pids[JOBS_MAX];       /* 0: it has ended */
};

void *shared_new(size_t size)
{
    void *shared = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    if (shared == MAP_FAILED)
        abort();
    return shared;
}

uint64_t process_pool_default_size(void)
{
    long count = sysconf(_SC_NPROCESSORS_ONLN);

    return count < 1 ? 1 : count > JOBS_MAX ? JOBS_MAX : (uint64_t)count;
}

void process_pool_watch(void)
{
    alarm(WATCH_S);
}

static bool is_over(const struct pool_state *state)
{
    int64_t over_at_us = state->processes->over_at_us;

    return state->done || (over_at_us > 0 && real_now_us() >= over_at_us);
}

/* Tries numbers until there are none left, until one fails, or until the parent has ended. */
static _Noreturn void try_numbers(struct pool_state *state, int index, pid_t parent)
{
    while (!is_over(state) && getppid() == parent) {
        uint64_t number = __atomic_fetch_add(&state->next, 1, __ATOMIC_RELAXED);

        if (number > state->to || number < state->from)
            break;
        process_pool_watch();
        state->numbers[index] = number;
        __atomic_fetch_add(&state->tried, 1, __ATOMIC_RELAXED);
        if (!state->processes->try(state->processes->ctx, number))
            exit(1);
    }
    exit(0);
}

static bool start_process(struct pool_state *state, int index)
{
    pid_t parent = getpid(), child;

    fflush(stdout);
    child = fork();
    if (child == 0) {
        if (freopen("/dev/null", "w", stderr) == NULL) /* what a crash says is read when it is repeated */
            _exit(0);
        try_numbers(state, index, parent);
    }
    state->pids[index] = child > 0 ? child : 0;
    if (child < 0)
        fprintf(stderr, "scn: cannot start a process: %s\n", strerror(errno));
    return child > 0;
}

/* Waits until a process ends, or for a short time. Returns its index, or -1. */
static int wait_for_process(const struct pool_state *state, int *status)
{
    pid_t child = waitpid(-1, status, WNOHANG);

    if (child == 0)
        poll(NULL, 0, LOOK_EVERY_MS);
    for (int i = 0; i < (int)state->processes->count && child > 0; i++)
        if (state->pids[i] == child)
            return i;
    return -1;
}

/* Returns false if no process can be started. */
static bool run_crew(struct pool_state *state)
{
    const struct process_pool *processes = state->processes;
    int running = 0, status;

    for (int i = 0; i < (int)processes->count; i++)
        running += start_process(state, i);
    if (running == 0)
        return false;
    while (running > 0) {
        int index = wait_for_process(state, &status);
        uint64_t number;

        processes->on_progress(processes->ctx, state->tried);
        if (index < 0)
            continue;
        running--;
        if (status == 0)
            continue;
        number = state->numbers[index];
        state->done |= processes->ends_early;
        if (!is_over(state))
            running += start_process(state, index);
        processes->on_failure(processes->ctx, number);
    }
    return true;
}

int64_t process_pool_run(const struct process_pool *processes, uint64_t from, uint64_t to)
{
    struct pool_state *state = shared_new(sizeof(*state));
    int64_t tried;

    *state = (struct pool_state){.processes = processes, .from = from, .to = to, .next = from};
    tried = run_crew(state) ? (int64_t)state->tried : -1;
    munmap(state, sizeof(*state));
    return tried;
}
