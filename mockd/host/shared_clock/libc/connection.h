/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_LIBC_CONNECTION_H
#define MOCKD_HOST_SHARED_CLOCK_LIBC_CONNECTION_H

/* The calling thread's connections to nodes. Each is the program's end of a Unix socket pair, and has a
 * record of what the program would observe if that were a TCP socket. */

#include <netinet/in.h>
#include <stddef.h>
#include <sys/socket.h>
#include <sys/types.h>

enum { CONNECTION_OPTIONS_MAX = 32 };

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct socket_option {
    int level;
    int name;
    socklen_t size;
    char value[16]; /* fits a struct timeval, or the name of a congestion control algorithm */
};

struct connection {
    ino_t inode; /* identifies the socket through any of its descriptors */
    union address local;
    union address peer;
    struct socket_option options[CONNECTION_OPTIONS_MAX]; /* see socket_options.h */
    size_t option_count;
    bool is_in_progress; /* connect has reported EINPROGRESS, but not yet success */
    bool is_open;        /* private to connection.c */
};

/* The states of a TCP socket that a program can tell apart. */
enum connection_state { CONNECTION_ESTABLISHED, CONNECTION_CLOSED_BY_NODE, CONNECTION_ENDED };

/* Adds a copy of `connection`, which invalidates the pointers to all others. */
void connection_add(const struct connection *connection);

/* Returns the connection that `fd` refers to, or NULL. */
struct connection *connection_find(int fd);

/* Returns false if the thread has made no connections, so that a caller can skip its system calls. */
bool connection_any_exists(void);

void connection_forget_all(void);

/* `fd` must be a connection. */
enum connection_state connection_get_state(int fd);

/* Like poll for one socket, but in real time and not a cancellation point. Returns the reported events. */
int connection_poll(int fd, short events, int timeout_s);

#endif
