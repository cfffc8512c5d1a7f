/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SIM_RNG_H
#define MOCKD_SIM_RNG_H

#include <stdint.h>

/* A stream of random numbers. All randomness of a cluster comes from its seed. Each purpose of each node has
 * its own stream, so that one more draw for one purpose does not change the others. */
struct rng {
    uint64_t state;
};

/* The same arguments give the same stream. */
struct rng rng_stream(uint64_t seed, const char *purpose, uint64_t number);

uint64_t rng_next(struct rng *rng);

/* A number from 0 to bound - 1. All are equally likely. `bound` must not be 0. */
uint64_t rng_below(struct rng *rng, uint64_t bound);

/* Chances are integers from 0 to this. */
enum { PROBABILITY_ONE = 1000000 };

#endif
