/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_OS_KERNEL_IO_H
#define MOCKD_HOST_OS_KERNEL_IO_H

/* I/O on mockd's own sockets, through functions that libmockd-clock does not override. Its send, recv and
 * poll would spend system calls on finding out that the socket is not one of the program's connections. */

#include <poll.h>
#include <sys/socket.h>
#include <sys/types.h>
#include <time.h>

/* Like send(2) with MSG_NOSIGNAL. */
static inline ssize_t kernel_send(int fd, const void *bytes, size_t size)
{
    struct iovec part = {.iov_base = (void *)bytes, .iov_len = size};
    struct mmsghdr message = {.msg_hdr = {.msg_iov = &part, .msg_iovlen = 1}};

    return sendmmsg(fd, &message, 1, MSG_NOSIGNAL) == 1 ? (ssize_t)message.msg_len : -1;
}

static inline ssize_t kernel_recv(int fd, void *bytes, size_t size, int flags)
{
    return recvfrom(fd, bytes, size, flags, NULL, NULL);
}

/* Returns those of `events` that have occurred, without waiting. Errors and hangups are always included. */
static inline int kernel_poll(int fd, short events)
{
    struct pollfd entry = {.fd = fd, .events = events};

    return ppoll(&entry, 1, &(struct timespec){0}, NULL) > 0 ? entry.revents : 0;
}

#endif
