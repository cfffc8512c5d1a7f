/* SPDX-License-Identifier: MIT */
/* SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators", 2014). */
#include "mockd/model/sim/rng.h"

#include <assert.h>

static uint64_t splitmix64_mix(uint64_t z)
{
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

struct rng rng_derive_stream(uint64_t seed, const char *purpose, uint64_t number)
{
    uint64_t state = splitmix64_mix(seed + UINT64_C(0x9e3779b97f4a7c15));

    for (; *purpose != '\0'; purpose++)
        state = splitmix64_mix(state ^ (unsigned char)*purpose);
    return (struct rng){splitmix64_mix(state ^ (number + 1) * UINT64_C(0x9e3779b97f4a7c15))};
}

uint64_t rng_next(struct rng *rng)
{
    rng->state += UINT64_C(0x9e3779b97f4a7c15);
    return splitmix64_mix(rng->state);
}

/* Uses rejection sampling to avoid modulo bias. The first comparison in the loop condition is only an
 * optimization: it almost always avoids the division in the second. */
uint64_t rng_next_below(struct rng *rng, uint64_t bound)
{
    uint64_t draw;

    assert(bound > 0);
    do
        draw = rng_next(rng);
    while (draw > UINT64_MAX - bound && draw >= UINT64_MAX - UINT64_MAX % bound);
    return draw % bound;
}
