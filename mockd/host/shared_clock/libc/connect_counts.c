/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/connect_counts.h"

#include "mockd/clock.h"

/* By port, so that recording needs neither a server nor a lock. Only the pages in use take any memory. */
static _Atomic unsigned long counts[UINT16_MAX + 1];

void connect_counts_record(int port)
{
    counts[port]++;
}

int64_t mockd_count_connects(const struct mockd_server *server)
{
    int64_t total = 0;

    for (int node = 0; mockd_server_port(server, node) >= 0; node++)
        total += (int64_t)counts[mockd_server_port(server, node)];
    return total;
}
