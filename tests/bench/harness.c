/* SPDX-License-Identifier: MIT */
/* Measures a workload's time, allocations and I/O calls. Instructions are counted separately by callgrind. */
#include "tests/bench/workloads.h"

#include <inttypes.h>
#include <stdalign.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* Prevents the compiler from inlining or cloning a function that callgrind must find by name. */
#if defined(__clang__)
#define MEASURED __attribute__((noinline))
#else
#define MEASURED __attribute__((noipa))
#endif

MEASURED void measured(void (*work)(void *ctx, int64_t units), void *ctx, int64_t units);

void measured(void (*work)(void *ctx, int64_t units), void *ctx, int64_t units)
{
    work(ctx, units);
}

static int64_t now_ns(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return now.tv_sec * INT64_C(1000000000) + now.tv_nsec;
}

void workload_measure(const char *name, void (*work)(void *ctx, int64_t units), void *ctx, int64_t units,
                      size_t (*held_bytes)(void *ctx))
{
    int64_t started_ns = now_ns(CLOCK_MONOTONIC), took_ns;
    int64_t cpu_ns = now_ns(CLOCK_PROCESS_CPUTIME_ID);
    struct tally tally;

    tally_start();
    measured(work, ctx, units);
    tally = tally_stop();
    cpu_ns = now_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_ns;
    took_ns = now_ns(CLOCK_MONOTONIC) - started_ns;
    printf("{\"name\": \"%s\", \"units\": %" PRId64 ", \"took_ns\": %" PRId64 ", \"cpu_ns\": %" PRId64
           ", \"allocations\": %" PRId64 ", \"sends\": %" PRId64 ", \"receives\": %" PRId64
           ", \"waits\": %" PRId64 ", \"clock_reads\": %" PRId64 ", \"held_bytes\": %zu}\n",
           name, units, took_ns, cpu_ns, tally.allocations, tally.sends, tally.receives, tally.waits,
           tally.clock_reads, held_bytes != NULL ? held_bytes(ctx) : 0);
}

void require(bool condition, const char *message)
{
    if (condition)
        return;
    fprintf(stderr, "bench: %s\n", message);
    exit(1);
}

void run_on_aligned_stack(workload_fn *run, int64_t units)
{
    alignas(4096) volatile char page[4096];

    page[0] = 'x';
    run(units);
    require(page[0] == 'x', "stack was overwritten"); /* keeps `page` alive during the call */
}

int workload_main(const struct workload *workloads, int argc, char **argv)
{
    for (const struct workload *workload = workloads; workload->name != NULL; workload++) {
        if (argc < 2) {
            printf("{\"name\": \"%s\", \"what\": \"%s\"}\n", workload->name, workload->description);
        } else if (strcmp(argv[1], workload->name) == 0) {
            run_on_aligned_stack(workload->run, argc > 2 ? atoll(argv[2]) : workload->units);
            return 0;
        }
    }
    require(argc < 2, "unknown workload; run without arguments for a list");
    return 0;
}
