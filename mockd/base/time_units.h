/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_BASE_TIME_UNITS_H
#define MOCKD_BASE_TIME_UNITS_H

#include <stdint.h>

constexpr int64_t SECOND_US = 1000000;
constexpr int64_t MINUTE_US = 60 * SECOND_US;
constexpr int64_t HOUR_US = 60 * MINUTE_US;
constexpr int64_t DAY_US = 24 * HOUR_US;

#endif
