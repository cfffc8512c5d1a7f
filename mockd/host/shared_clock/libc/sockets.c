/* SPDX-License-Identifier: MIT */

/* With _GNU_SOURCE, glibc declares socket addresses as unions, which would conflict with our definitions. */
#undef _GNU_SOURCE
#define _DEFAULT_SOURCE 1

#include "mockd/host/shared_clock/libc/sockets.h"

#include "mockd/host/net/meter.h"
#include "mockd/host/os/descriptors.h"
#include "mockd/host/shared_clock/libc/connect_counts.h"
#include "mockd/host/shared_clock/libc/connection.h"
#include "mockd/host/shared_clock/libc/libc.h"
#include "mockd/host/shared_clock/libc/socket_io.h"
#include "mockd/host/shared_clock/libc/socket_options.h"
#include "mockd/host/shared_clock/virtual_net.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

enum { REFUSAL_WAIT_S = 5 };    /* long enough for two SYN retransmissions */
enum { UNREACHABLE_TTL = 255 }; /* exceeds the TTL of any packet on the loopback interface */

/* This must be global because the libc functions take no context argument. */
static thread_local bool is_started;

void clock_sockets_start(void)
{
    is_started = true;
}

void clock_sockets_stop(void)
{
    is_started = false;
    connection_forget_all();
}

bool clock_sockets_is_connection(int fd)
{
    return connection_find(fd) != NULL;
}

/* ---- Addresses ---- */

/* Copies `address` to `peer`, and returns true if it leads to 127.0.0.1 or ::1. As in the kernel, a wildcard
 * address stands for the loopback address. */
static bool parse_loopback_address(const struct sockaddr *address, socklen_t size, union address *peer)
{
    if (size >= sizeof(peer->v4) && address->sa_family == AF_INET) {
        memcpy(&peer->v4, address, sizeof(peer->v4));
        if (peer->v4.sin_addr.s_addr == htonl(INADDR_ANY))
            peer->v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        return peer->v4.sin_addr.s_addr == htonl(INADDR_LOOPBACK);
    }

    if (size >= sizeof(peer->v6) && address->sa_family == AF_INET6) {
        static const unsigned char mapped_loopback[16] = {[10] = 0xff, 0xff, 127, 0, 0, 1};
        struct in6_addr *host = &peer->v6.sin6_addr;

        memcpy(&peer->v6, address, sizeof(peer->v6));
        if (IN6_IS_ADDR_UNSPECIFIED(host))
            *host = in6addr_loopback;
        return IN6_IS_ADDR_LOOPBACK(host) || memcmp(host, mapped_loopback, sizeof(*host)) == 0;
    }
    return false;
}

/* Returns the family of the packets sent to `address`, which is AF_INET for an IPv4-mapped address. */
static int get_packet_family(const union address *address)
{
    if (address->any.sa_family == AF_INET6 && !IN6_IS_ADDR_V4MAPPED(&address->v6.sin6_addr))
        return AF_INET6;
    return AF_INET;
}

static in_port_t *address_port_ptr(union address *address)
{
    return address->any.sa_family == AF_INET ? &address->v4.sin_port : &address->v6.sin6_port;
}

/* Implements getsockname and getpeername for a connection. The address is truncated to fit, and `*size`
 * becomes its full size. */
static int report_address(int fd, const union address *from, struct sockaddr *to, socklen_t *size)
{
    socklen_t full_size = from->any.sa_family == AF_INET ? sizeof(from->v4) : sizeof(from->v6);
    socklen_t capacity = size != NULL ? *size : 0;

    /* The kernel checks the arguments. The address of a socket pair is shorter than ours. */
    if (LIBC(syscall)(SYS_getsockname, fd, to, size) != 0 || size == NULL)
        return -1;

    if (capacity > 0)
        memcpy(to, from, capacity < full_size ? capacity : full_size);
    *size = full_size;
    return 0;
}

/* ---- Connecting ---- */

/* Returns -1 if the socket does not have the option. */
static int get_int_option(int fd, int level, int name)
{
    int value = -1;

    getsockopt(fd, level, name, &value, &(socklen_t){sizeof(value)});
    return value;
}

/* Returns true if `fd` is a TCP socket that can reach `peer`, and has not started connecting. */
static bool can_start_connecting(int fd, const union address *peer)
{
    if (get_int_option(fd, SOL_SOCKET, SO_PROTOCOL) != IPPROTO_TCP)
        return false;
    if (get_int_option(fd, SOL_SOCKET, SO_DOMAIN) != peer->any.sa_family)
        return false;

    bool is_mapped = get_packet_family(peer) != peer->any.sa_family;

    if (is_mapped && get_int_option(fd, IPPROTO_IPV6, IPV6_V6ONLY) == 1)
        return false;

    /* Linux reports exactly these events for a TCP socket in the closed state. */
    return connection_poll(fd, POLLOUT, 0) == (POLLOUT | POLLHUP);
}

/* Lets the kernel refuse the connection, and waits until it has. That is normally immediate, but a SYN that
 * meets a socket in TIME_WAIT is refused only after it has been retransmitted. */
static int connect_refused(int fd, const struct sockaddr *address, socklen_t size)
{
    int rc = LIBC(connect)(fd, address, size);
    int error = errno;

    if (rc != 0 && error == EINPROGRESS)
        connection_poll(fd, POLLOUT, REFUSAL_WAIT_S);

    /* Let the cluster run, or a blocking client that redials in a loop would stop the clock. This must follow
     * the refusal, because the node may start listening again. */
    if (socket_io_is_blocking(fd))
        socket_io_yield();
    errno = error;
    return rc;
}

/* Starts an attempt that is never answered. The kernel retransmits the SYN in real time, and the node may be
 * accepting again by then, so the socket discards all replies by demanding a TTL that they do not have. */
static int connect_ignored(int fd, const struct sockaddr *address, socklen_t size)
{
    const int min_ttl = UNREACHABLE_TTL;
    int flags = fcntl(fd, F_GETFL);

    setsockopt(fd, IPPROTO_IP, IP_MINTTL, &min_ttl, sizeof(min_ttl));
    if (address->sa_family == AF_INET6)
        setsockopt(fd, IPPROTO_IPV6, IPV6_MINHOPCOUNT, &min_ttl, sizeof(min_ttl));
    if ((flags & O_NONBLOCK) != 0)
        return LIBC(connect)(fd, address, size);

    /* The kernel would wait in real time. */
    fcntl(fd, F_SETFL, flags | O_NONBLOCK);
    LIBC(connect)(fd, address, size);
    fcntl(fd, F_SETFL, flags);

    socket_io_wait_until_writable(fd);
    errno = EINPROGRESS; /* this is how Linux reports that SO_SNDTIMEO has expired */
    return -1;
}

bool clock_sockets_is_ignored(int fd)
{
    int saved_errno = errno;
    int min_ttl = get_int_option(fd, IPPROTO_IP, IP_MINTTL);

    errno = saved_errno; /* `fd` may not be a socket */
    return min_ttl == UNREACHABLE_TTL;
}

/* Connects `fd` to a node that accepts it, and returns the result of connect. */
static int connect_accepted(int fd, struct connection *connection, int family, int port)
{
    socket_options_save(fd, connection);

    int local_port = mockd_internal_connect(fd, family, port);

    if (local_port < 0)
        return -1;

    connection->inode = descriptor_get_socket_inode(fd);
    connection->local = connection->peer;
    *address_port_ptr(&connection->local) = htons((uint16_t)local_port);
    connection->is_in_progress = !socket_io_is_blocking(fd);
    socket_options_restore(fd, connection);
    connection_add(connection);

    /* A non-blocking TCP connect never succeeds immediately, and clients rely on that. */
    if (connection->is_in_progress) {
        errno = EINPROGRESS;
        return -1;
    }
    return 0;
}

/* Handles connect on a connected socket, which hiredis 1.x calls to learn the result of the first call. */
static int connect_again(int fd, struct connection *connection, const struct sockaddr *address)
{
    if (address->sa_family == AF_UNSPEC)
        return shutdown(fd, SHUT_RDWR);
    if (connection->is_in_progress) {
        connection->is_in_progress = false;
        return 0;
    }
    errno = EISCONN;
    return -1;
}

/* ---- Overrides ---- */

static ssize_t send_bytes(int fd, const void *bytes, size_t size, int flags)
{
    struct iovec part = {.iov_base = (void *)bytes, .iov_len = size};

    return socket_io_send(fd, &(struct msghdr){.msg_iov = &part, .msg_iovlen = 1}, flags);
}

static void check_capacity(const char *function, size_t size, size_t capacity)
{
    if (size <= capacity)
        return;
    fprintf(stderr, "mockd-clock: buffer overflow: %s was given a size of %zu for a buffer of %zu\n",
            function, size, capacity);
    abort();
}

#pragma GCC visibility push(default)

static void count_connect(const struct sockaddr *address, socklen_t size)
{
    union address peer;

    if (address != NULL && parse_loopback_address(address, size, &peer))
        connect_counts_record(ntohs(*address_port_ptr(&peer)));
}

/* In virtual time, connects a TCP socket to a node through a socket pair, which bypasses the kernel's TCP
 * stack. All other connections are left to the kernel. */
int connect(int fd, const struct sockaddr *address, socklen_t size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    count_connect(address, size);
    if (!is_started || address == NULL || size < sizeof(address->sa_family))
        return LIBC(connect)(fd, address, size);

    struct connection *existing = connection_find(fd);
    struct connection connection = {0};

    if (existing != NULL)
        return connect_again(fd, existing, address);
    if (!parse_loopback_address(address, size, &connection.peer) ||
        !can_start_connecting(fd, &connection.peer))
        return LIBC(connect)(fd, address, size);

    int family = get_packet_family(&connection.peer);
    int port = ntohs(*address_port_ptr(&connection.peer));

    switch (mockd_internal_get_connect_answer(family, port)) {
    case VIRTUAL_NET_ACCEPTED:
        return connect_accepted(fd, &connection, family, port);
    case VIRTUAL_NET_REFUSED:
        return connect_refused(fd, address, size);
    case VIRTUAL_NET_IGNORED:
        return connect_ignored(fd, address, size);
    case VIRTUAL_NET_UNKNOWN_PORT:
        break;
    }
    return LIBC(connect)(fd, address, size);
}

int getsockname(int fd, struct sockaddr *restrict address, socklen_t *restrict size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    const struct connection *connection = connection_find(fd);

    if (connection == NULL)
        return (int)LIBC(syscall)(SYS_getsockname, fd, address, size);
    return report_address(fd, &connection->local, address, size);
}

int getpeername(int fd, struct sockaddr *restrict address, socklen_t *restrict size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    const struct connection *connection = connection_find(fd);

    if (connection == NULL)
        return (int)LIBC(syscall)(SYS_getpeername, fd, address, size);
    if (connection_get_state(fd) == CONNECTION_ENDED) {
        errno = ENOTCONN;
        return -1;
    }
    return report_address(fd, &connection->peer, address, size);
}

int getsockopt(int fd, int level, int name, void *restrict value, socklen_t *restrict size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    return socket_options_get(fd, level, name, value, size);
}

int setsockopt(int fd, int level, int name, const void *value, socklen_t size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    return socket_options_set(fd, level, name, value, size);
}

ssize_t sendmsg(int fd, const struct msghdr *message, int flags)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    if (message != NULL && clock_sockets_is_connection(fd))
        return socket_io_send(fd, message, flags);
    return LIBC(sendmsg)(fd, message, flags);
}

ssize_t sendto(int fd, const void *bytes, size_t size, int flags, const struct sockaddr *to,
               socklen_t to_size)
{
    METER_PAUSE(METER_SYSTEM_CALL);

    /* Finding out whether `fd` is a connection costs a system call, so try without knowing. A write that
     * fails with EPIPE has no effect, and can be repeated. */
    if (to == NULL && socket_io_can_send_directly(flags)) {
        ssize_t sent = LIBC(sendto)(fd, bytes, size, flags | MSG_NOSIGNAL, NULL, to_size);

        if (sent >= 0 || errno != EPIPE)
            return sent;
    }

    if (clock_sockets_is_connection(fd))
        return send_bytes(fd, bytes, size, flags);
    return LIBC(sendto)(fd, bytes, size, flags, to, to_size);
}

ssize_t send(int fd, const void *bytes, size_t size, int flags)
{
    return sendto(fd, bytes, size, flags, NULL, 0);
}

ssize_t write(int fd, const void *bytes, size_t size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    if (clock_sockets_is_connection(fd))
        return send_bytes(fd, bytes, size, 0);
    return LIBC(write)(fd, bytes, size);
}

ssize_t writev(int fd, const struct iovec *parts, int count)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    /* With any other count, the kernel returns without using the socket. */
    bool has_parts = count > 0 && count <= UIO_MAXIOV;

    /* msg_iovlen is signed in musl and unsigned in glibc. uint16_t converts to both. */
    const struct msghdr message = {.msg_iov = (struct iovec *)parts, .msg_iovlen = (uint16_t)count};

    if (has_parts && clock_sockets_is_connection(fd))
        return socket_io_send(fd, &message, 0);
    return LIBC(writev)(fd, parts, count);
}

ssize_t recv(int fd, void *bytes, size_t size, int flags)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    if (socket_io_handles_receive(fd, flags))
        return socket_io_receive(fd, bytes, size, flags);
    return LIBC(recv)(fd, bytes, size, flags);
}

ssize_t read(int fd, void *bytes, size_t size)
{
    METER_PAUSE(METER_SYSTEM_CALL);
    /* Unlike recv, a read of no bytes does not wait for input. */
    if (size > 0 && socket_io_handles_receive(fd, 0))
        return socket_io_receive(fd, bytes, size, 0);
    return LIBC(read)(fd, bytes, size);
}

/* With _FORTIFY_SOURCE, glibc's headers can turn those calls into these, which also receive the buffer's
 * size. */
ssize_t __recv_chk(int fd, void *bytes, size_t size, size_t capacity, int flags);
ssize_t __recv_chk(int fd, void *bytes, size_t size, size_t capacity, int flags)
{
    check_capacity("recv", size, capacity);
    return recv(fd, bytes, size, flags);
}

ssize_t __read_chk(int fd, void *bytes, size_t size, size_t capacity);
ssize_t __read_chk(int fd, void *bytes, size_t size, size_t capacity)
{
    check_capacity("read", size, capacity);
    return read(fd, bytes, size);
}

#pragma GCC visibility pop
