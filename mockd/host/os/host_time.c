/* SPDX-License-Identifier: MIT */
#include "mockd/host/os/host_time.h"

#include "mockd/base/time_units.h"

#include <time.h>

static int64_t read_clock_us(clockid_t id)
{
    struct timespec now;

    clock_gettime(id, &now);
    return (int64_t)now.tv_sec * SECOND_US + now.tv_nsec / 1000;
}

int64_t host_monotonic_us(void)
{
    return read_clock_us(CLOCK_MONOTONIC);
}

struct real_time host_sample_real_time(double speed)
{
    return (struct real_time){
        .speed = speed, .unix_time_us = read_clock_us(CLOCK_REALTIME), .real_us = host_monotonic_us()};
}
