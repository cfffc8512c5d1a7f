/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_TIMESPEC_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_TIMESPEC_H

#include "mockd/base/time_units.h"

#include <stdint.h>
#include <time.h>

static inline bool timespec_has_valid_fraction(const struct timespec *time)
{
    return time->tv_nsec >= 0 && time->tv_nsec < 1000000000;
}

static inline struct timespec timespec_from_us(int64_t us)
{
    return (struct timespec){.tv_sec = (time_t)(us / SECOND_US), .tv_nsec = (long)(us % SECOND_US) * 1000};
}

/* Rounds up, so that no wait ends early. Limits the result to over 60 years, so that it cannot overflow. */
static inline int64_t timespec_to_us(const struct timespec *time)
{
    int64_t seconds = time->tv_sec < INT32_MAX ? time->tv_sec : INT32_MAX;

    return seconds < 0 ? 0 : seconds * SECOND_US + (time->tv_nsec + 999) / 1000;
}

/* Reads the calling thread's monotonic clock, which may be virtual. */
static inline int64_t timespec_now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return timespec_to_us(&now);
}

/* Returns the time that is left until `deadline_us` on that clock, or 0 if it has passed. */
static inline int64_t timespec_get_left_us(int64_t deadline_us)
{
    int64_t left_us = deadline_us - timespec_now_us();

    return left_us > 0 ? left_us : 0;
}

#endif
