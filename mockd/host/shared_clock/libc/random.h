/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_RANDOM_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_RANDOM_H

/* Overrides getrandom and getentropy, so that a program's random choices repeat with the cluster's seed. */

#include <stdint.h>

/* Derives the calling thread's random bytes from `seed`. Each forked child gets a sequence of its own. */
void clock_random_start(uint64_t seed);

/* Returns the calling thread to the kernel's random bytes. */
void clock_random_stop(void);

#endif
