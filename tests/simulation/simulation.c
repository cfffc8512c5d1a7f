/* SPDX-License-Identifier: MIT */
#include "tests/simulation/simulation.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

int64_t sim_now_us(const struct simulation *sim)
{
    return mockd_now_us(sim->lab->cluster) - MOCKD_EPOCH_US;
}

int64_t sim_running_us(const struct simulation *sim)
{
    return sim_now_us(sim) - sim->stalled_us;
}

void sim_stall(struct simulation *sim, int64_t duration_us)
{
    if (mockd_advance(sim->lab->cluster, duration_us) != 0)
        sim_fail(sim, "the cluster cannot advance by %" PRId64 " us", duration_us);
    sim->stalled_us += duration_us;
}

int64_t sim_between(struct simulation *sim, int64_t min, int64_t max)
{
    assert(min <= max);
    return min + (int64_t)rng_next_below(&sim->rng, (uint64_t)(max - min) + 1);
}

bool sim_chance(struct simulation *sim, int percent)
{
    return sim_between(sim, 1, 100) <= percent;
}

int sim_pick_node(struct simulation *sim)
{
    return (int)sim_between(sim, 0, sim->node_count - 1);
}

void sim_cover(struct simulation *sim, enum coverage situation)
{
    __atomic_fetch_add(&sim->coverage[situation], 1, __ATOMIC_RELAXED);
}

void sim_fail(const struct simulation *sim, const char *format, ...)
{
    va_list args;

    printf("seed %" PRIu64 " at %.6f s: ", sim->seed, (double)sim_now_us(sim) / SECONDS);
    va_start(args, format);
    vprintf(format, args);
    va_end(args);
    putchar('\n');

    /* Skip the leak check at exit, which would report everything that the run still owns. */
    fflush(stdout);
    _Exit(1);
}
