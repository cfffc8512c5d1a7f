/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_CONNECT_COUNTS_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_CONNECT_COUNTS_H

/* The counts behind mockd_count_connects. They are kept on the client's side, because the kernel does not
 * tell a server about the connections that it refuses. */

/* Records a call of connect for a loopback address with this port. Thread-safe. */
void connect_counts_record(int port);

#endif
