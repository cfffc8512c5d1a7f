/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_HOST_TIME_H
#define MOCKD_HOST_OS_HOST_TIME_H

/* Access to the system clock. */

#include "mockd/model/sim/clock.h"

/* Returns the monotonic system time in microseconds. */
int64_t host_monotonic_us(void);

/* Returns the parameters for a cluster clock that runs at `speed` times real time. */
struct real_time host_sample_real_time(double speed);

#endif
