/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_SOCKETS_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_SOCKETS_H

/* The socket functions that libmockd-clock overrides. In virtual time, a connection to a node is a Unix
 * socket pair (see mockd/host/shared_clock/virtual_net.h). The overrides set up such connections, make them
 * look like TCP sockets, and run the cluster while a read or write blocks. All other descriptors are passed
 * on to the kernel. */

/* Starts intercepting the calling thread's socket calls. */
void clock_sockets_start(void);

/* Stops intercepting the calling thread's socket calls, and forgets its connections. */
void clock_sockets_stop(void);

/* Returns true if `fd` is the program's end of a connection to a node that runs on the calling thread. */
bool clock_sockets_is_connection(int fd);

/* Returns true if `fd` has tried to connect to a node that was ignoring new connections. Changes errno. */
bool clock_sockets_is_ignored(int fd);

#endif
