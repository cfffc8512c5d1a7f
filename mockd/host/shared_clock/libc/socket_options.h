/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_SOCKET_OPTIONS_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_SOCKET_OPTIONS_H

/* Gives a connection the options of a TCP socket. An option that a Unix socket lacks or reports differently
 * is *emulated*: the kernel checks it on a temporary TCP socket, and the connection stores the result, which
 * has no other effect. */

#include "mockd/host/shared_clock/libc/connection.h"

/* Stores the options of the TCP socket `fd`, before it is replaced. */
void socket_options_save(int fd, struct connection *connection);

/* Sets those of the stored options that are not emulated on the Unix socket `fd`. */
void socket_options_restore(int fd, const struct connection *connection);

/* Implement getsockopt and setsockopt for any descriptor. */
int socket_options_get(int fd, int level, int name, void *value, socklen_t *size);
int socket_options_set(int fd, int level, int name, const void *value, socklen_t size);

/* Returns the SO_RCVLOWAT of a connection, or 1 for any other descriptor. */
size_t socket_options_get_low_water_mark(int fd);

#endif
