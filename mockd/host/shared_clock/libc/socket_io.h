/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_SOCKET_IO_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_SOCKET_IO_H

/* Reads and writes a connection as if it were a TCP socket, and runs the cluster instead of blocking. */

#include <sys/socket.h>
#include <sys/types.h>

bool socket_io_is_blocking(int fd);

/* Runs the cluster once. A call that fails at once must do so, or a retry loop would stop the clock. */
void socket_io_yield(void);

/* Runs the cluster until a blocking socket is writable, or its SO_SNDTIMEO expires. */
void socket_io_wait_until_writable(int fd);

/* Returns true if `fd` is an open connection with less input than its SO_RCVLOWAT. Unlike a TCP socket, a
 * Unix socket is then reported as readable. */
bool socket_io_is_below_low_water_mark(int fd);

/* Returns true if `fd` is a connection, and the kernel alone cannot serve a read with these flags. */
bool socket_io_handles_receive(int fd, int flags);

/* Returns true if the kernel alone can serve a write to any connection with these flags and no address,
 * unless it fails with EPIPE. Returns false if there are no connections. */
bool socket_io_can_send_directly(int flags);

/* Implement recv and sendmsg for a connection. Call the first only if socket_io_handles_receive says so. */
ssize_t socket_io_receive(int fd, void *bytes, size_t size, int flags);
ssize_t socket_io_send(int fd, const struct msghdr *message, int flags);

#endif
