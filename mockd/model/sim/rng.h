/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_RNG_H
#define MOCKD_MODEL_SIM_RNG_H

#include <stdint.h>

/* A pseudorandom number stream derived from the cluster's seed. Each node has a separate stream for each
 * purpose, so that an extra draw from one stream does not affect the others. */
struct rng {
    uint64_t state;
};

/* Creates a deterministic stream. The same arguments always produce the same sequence. */
struct rng rng_derive_stream(uint64_t seed, const char *purpose, uint64_t number);

uint64_t rng_next(struct rng *rng);

/* Returns a uniformly distributed integer from 0 to bound - 1. `bound` must be nonzero. */
uint64_t rng_next_below(struct rng *rng, uint64_t bound);

/* Probabilities are represented as integers from 0 to PROBABILITY_ONE. */
enum { PROBABILITY_ONE = 1000000 };

#endif
