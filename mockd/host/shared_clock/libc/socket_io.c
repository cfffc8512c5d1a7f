/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/libc/socket_io.h"

#include "mockd/host/shared_clock/libc/connection.h"
#include "mockd/host/shared_clock/libc/libc.h"
#include "mockd/host/shared_clock/libc/socket_options.h"
#include "mockd/host/shared_clock/libc/timespec.h"
#include "mockd/host/shared_clock/virtual_net.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/time.h>
#include <sys/uio.h>

/* ---- Waiting ---- */

/* The waits of one blocking call, which share the socket's timeout. */
struct socket_wait {
    int fd;
    short event;         /* POLLIN or POLLOUT */
    size_t wanted_bytes; /* amount of input that ends the wait */
    int64_t deadline_us; /* -1 if the socket has no timeout */
    bool is_over;        /* the latest result of check_socket */
};

bool socket_io_is_blocking(int fd)
{
    return (fcntl(fd, F_GETFL) & O_NONBLOCK) == 0;
}

void socket_io_yield(void)
{
    mockd_internal_block(&(struct blocking_call){0});
}

static size_t count_unread_bytes(int fd)
{
    int count = 0;

    ioctl(fd, FIONREAD, &count);
    return (size_t)count;
}

/* The end of the input also counts, because no more can arrive. */
static bool has_enough_input(int fd, size_t wanted_bytes)
{
    return count_unread_bytes(fd) >= wanted_bytes || connection_get_state(fd) != CONNECTION_ESTABLISHED;
}

bool socket_io_is_below_low_water_mark(int fd)
{
    size_t mark = socket_options_get_low_water_mark(fd);

    return mark > 1 && !has_enough_input(fd, mark);
}

static struct socket_wait start_wait(int fd, short event)
{
    struct socket_wait wait = {.fd = fd, .event = event, .deadline_us = -1};
    struct timeval timeout = {0};

    socket_options_get(fd, SOL_SOCKET, event == POLLIN ? SO_RCVTIMEO : SO_SNDTIMEO, &timeout,
                       &(socklen_t){sizeof(timeout)});
    if (timerisset(&timeout))
        wait.deadline_us = timespec_now_us() + timespec_to_us(&(struct timespec){.tv_sec = timeout.tv_sec}) +
                           timeout.tv_usec;
    return wait;
}

static bool is_ready(const struct socket_wait *wait)
{
    if (connection_poll(wait->fd, wait->event, 0) == 0)
        return false;
    return wait->wanted_bytes <= 1 || has_enough_input(wait->fd, wait->wanted_bytes);
}

static bool check_socket(void *ctx)
{
    struct socket_wait *wait = ctx;

    wait->is_over = is_ready(wait);
    return wait->is_over;
}

/* Runs the cluster until the socket is ready. Returns false with errno set if its timeout expires first, or
 * if the cluster cannot run. */
static bool wait_for_node(struct socket_wait *wait)
{
    struct blocking_call call = {.is_over = check_socket, .ctx = wait, .timeout_us = -1};

    if (wait->deadline_us >= 0)
        call.timeout_us = timespec_get_left_us(wait->deadline_us);

    bool has_run = mockd_internal_block(&call);

    if (has_run ? wait->is_over : is_ready(wait))
        return true;
    errno = has_run ? EAGAIN : EDEADLK; /* a caller might retry forever after EAGAIN */
    return false;
}

void socket_io_wait_until_writable(int fd)
{
    struct socket_wait wait = start_wait(fd, POLLOUT);

    wait_for_node(&wait);
}

/* ---- Reading ---- */

static size_t min_size(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* Implements MSG_TRUNC, with which TCP discards the input, whereas a Unix socket would store it. */
static ssize_t discard_input(int fd, size_t size, int flags)
{
    char bytes[4096];
    size_t total = min_size(size, count_unread_bytes(fd));

    if (total == 0) /* reports an error or the end of the input */
        return LIBC(recv)(fd, bytes, min_size(size, 1), flags | MSG_DONTWAIT);
    if ((flags & MSG_PEEK) != 0)
        return (ssize_t)total;

    for (size_t done = 0; done < total; done += sizeof(bytes))
        LIBC(recv)(fd, bytes, min_size(total - done, sizeof(bytes)), MSG_DONTWAIT);
    return (ssize_t)total;
}

/* Receives without waiting into the part of a buffer that starts at `offset`. */
static ssize_t receive_now(int fd, char *bytes, size_t size, size_t offset, int flags)
{
    if ((flags & MSG_TRUNC) != 0)
        return discard_input(fd, size - offset, flags);

    /* With MSG_WAITALL, a short read would clear an error that belongs to the next call. */
    return LIBC(recv)(fd, bytes + offset, size - offset, (flags | MSG_DONTWAIT) & ~MSG_WAITALL);
}

static ssize_t receive_blocking(int fd, char *bytes, size_t size, int flags)
{
    struct socket_wait wait = start_wait(fd, POLLIN);
    size_t wanted = size;
    size_t total = 0;

    if ((flags & MSG_WAITALL) == 0)
        wanted = min_size(size, socket_options_get_low_water_mark(fd));

    /* A peek leaves the input in the socket. */
    if ((flags & MSG_PEEK) != 0 || wanted <= 1) {
        wait.wanted_bytes = wanted;
        if (!wait_for_node(&wait) && count_unread_bytes(fd) == 0)
            return size > 0 ? -1 : 0;
        return receive_now(fd, bytes, size, 0, flags);
    }

    if (!wait_for_node(&wait))
        return -1;

    /* Once there is input to return, the next call reports any error, so read only if more has arrived. */
    do {
        ssize_t received = receive_now(fd, bytes, size, total, flags);

        if (received <= 0)
            return received;
        total += (size_t)received;
    } while (total < wanted && wait_for_node(&wait) && count_unread_bytes(fd) > 0);
    return (ssize_t)total;
}

static bool may_wait(int fd, int flags)
{
    return (flags & (MSG_DONTWAIT | MSG_OOB)) == 0 && socket_io_is_blocking(fd);
}

bool socket_io_handles_receive(int fd, int flags)
{
    if (!connection_any_exists())
        return false;

    bool has_tcp_flag = (flags & (MSG_TRUNC | MSG_ERRQUEUE)) != 0;

    return (has_tcp_flag || may_wait(fd, flags)) && connection_find(fd) != NULL;
}

ssize_t socket_io_receive(int fd, void *bytes, size_t size, int flags)
{
    /* The error queue is always empty. A Unix socket would ignore the flag, and return the input. */
    if ((flags & MSG_ERRQUEUE) != 0) {
        errno = EAGAIN;
        return -1;
    }

    /* Without MSG_TRUNC, socket_io_handles_receive has already asked the kernel. */
    if ((flags & MSG_TRUNC) == 0 || may_wait(fd, flags))
        return receive_blocking(fd, bytes, size, flags);
    return receive_now(fd, bytes, size, 0, flags);
}

/* ---- Writing ---- */

/* Sends the rest of `part`, running the cluster whenever the buffer is full. Returns the new offset, and sets
 * errno if that is not the end of the part. */
static size_t finish_part(struct socket_wait *wait, const struct iovec *part, size_t offset, int flags)
{
    const char *bytes = part->iov_base;

    /* With TCP, a reset that interrupts a write raises no SIGPIPE. */
    int send_flags = flags | MSG_DONTWAIT | MSG_NOSIGNAL;

    while (offset < part->iov_len) {
        ssize_t sent = LIBC(sendto)(wait->fd, bytes + offset, part->iov_len - offset, send_flags, NULL, 0);

        if (sent >= 0)
            offset += (size_t)sent;
        else if (errno != EAGAIN || !wait_for_node(wait))
            break;
    }
    return offset;
}

/* Sends what follows the first `sent_bytes` of a message. Returns the result of the whole call. */
static ssize_t finish_message(int fd, const struct msghdr *message, size_t sent_bytes, int flags)
{
    struct socket_wait wait = start_wait(fd, POLLOUT);
    size_t total = 0;

    for (size_t i = 0; i < (size_t)message->msg_iovlen; i++) {
        const struct iovec *part = &message->msg_iov[i];
        size_t start = min_size(sent_bytes, part->iov_len);
        size_t end = finish_part(&wait, part, start, flags);

        sent_bytes -= start;
        total += end;
        if (end < part->iov_len) {
            socket_io_yield();
            return total > 0 ? (ssize_t)total : -1;
        }
    }
    return (ssize_t)total;
}

static size_t get_message_size(const struct msghdr *message)
{
    size_t size = 0;

    for (size_t i = 0; i < (size_t)message->msg_iovlen; i++)
        size += message->msg_iov[i].iov_len;
    return size;
}

/* Returns the socket's pending error, or 0, and clears it. */
static int take_error(int fd)
{
    int error = 0;

    socket_options_get(fd, SOL_SOCKET, SO_ERROR, &error, &(socklen_t){sizeof(error)});
    return error;
}

/* The kernel checks the arguments, and usually accepts the whole message, even if the socket is blocking. */
static ssize_t send_message(int fd, const struct msghdr *message, int flags)
{
    ssize_t sent = LIBC(sendmsg)(fd, message, flags | MSG_DONTWAIT | MSG_NOSIGNAL);

    /* TCP reports a reset to the next read or write. A Unix socket reports it only to a read, and answers a
     * write with SIGPIPE. */
    if (sent < 0 && errno == EPIPE) {
        int error = take_error(fd);

        if (error != 0) {
            errno = error;
            return -1;
        }
        sent =
            LIBC(sendmsg)(fd, message, flags | MSG_DONTWAIT); /* raises the signal, if the caller wants it */
    }

    if (sent >= 0 && (size_t)sent == get_message_size(message))
        return sent;
    if ((flags & MSG_DONTWAIT) != 0 || !socket_io_is_blocking(fd))
        return sent;
    if (sent >= 0 || errno == EAGAIN)
        return finish_message(fd, message, sent > 0 ? (size_t)sent : 0, flags);

    socket_io_yield();
    return -1;
}

bool socket_io_can_send_directly(int flags)
{
    return connection_any_exists() && (flags & MSG_DONTWAIT) != 0 && !mockd_internal_has_half_closed_pair();
}

ssize_t socket_io_send(int fd, const struct msghdr *message, int flags)
{
    /* A connected TCP socket ignores the address, whereas a Unix socket would reject it. */
    const struct msghdr data = {.msg_iov = message->msg_iov, .msg_iovlen = message->msg_iovlen};
    ssize_t sent = send_message(fd, &data, flags);

    if (sent <= 0 || !mockd_internal_has_half_closed_pair())
        return sent;

    /* A closed TCP peer answers the first write with a reset, so the next one fails with EPIPE. */
    if (connection_get_state(fd) == CONNECTION_CLOSED_BY_NODE)
        shutdown(fd, SHUT_WR);
    return sent;
}
