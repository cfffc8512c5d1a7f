/* SPDX-License-Identifier: MIT */
#ifndef SCN_BASE_TCP_COUNTERS_H
#define SCN_BASE_TCP_COUNTERS_H

/* The kernel's counts of outgoing TCP connections, for all processes in scn's network namespace. */

#include <stdint.h>

struct tcp_counters {
    uint64_t attempts;
    uint64_t failures; /* attempts that were refused, or that were never answered */
};

/* Returns the current counts, or zeros if the kernel does not provide them. */
struct tcp_counters tcp_counters_read(void);

#endif
