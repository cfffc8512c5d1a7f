/* SPDX-License-Identifier: MIT */
#include "mockd/server/virtual_net.h"

#include "mockd/clock.h"
#include "mockd/server/listener.h"
#include "mockd/server/node_ports.h"

#include <errno.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Per-thread state. It must be global because connect(2) takes no context argument. */
static _Thread_local struct node_ports *cluster_ports;

void virtual_net_start(struct node_ports *ports)
{
    cluster_ports = ports;
}

void virtual_net_stop(const struct node_ports *ports)
{
    if (ports == cluster_ports)
        cluster_ports = NULL;
}

/* Waits up to `seconds` of real time for `fd` to become writable or fail, and returns its poll events. */
static int wait_until_writable(int fd, int seconds)
{
    struct pollfd entry = {.fd = fd, .events = POLLOUT};
    struct timespec timeout = {.tv_sec = seconds};

    while (ppoll(&entry, 1, &timeout, NULL) < 0 && errno == EINTR)
        continue;
    return entry.revents;
}

/* Returns the listener at `address` if `fd` is a TCP socket that has not started connecting, or NULL. */
static struct listener *find_listener(int fd, const struct sockaddr *address, socklen_t size)
{
    const struct sockaddr_in *v4 = (const void *)address;
    const struct sockaddr_in6 *v6 = (const void *)address;
    int port = 0, protocol = 0;

    if (size >= sizeof(*v4) && v4->sin_family == AF_INET && v4->sin_addr.s_addr == htonl(INADDR_LOOPBACK))
        port = ntohs(v4->sin_port);
    if (size >= sizeof(*v6) && v6->sin6_family == AF_INET6 && IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr))
        port = ntohs(v6->sin6_port);
    getsockopt(fd, SOL_SOCKET, SO_PROTOCOL, &protocol, &(socklen_t){sizeof(protocol)});
    if (cluster_ports == NULL || protocol != IPPROTO_TCP || wait_until_writable(fd, 0) != (POLLOUT | POLLHUP))
        return NULL;
    return node_ports_find(cluster_ports, port);
}

int mockd_clock_connect(int fd, const struct sockaddr *address, unsigned size)
{
    static struct sock_filter drop_all = BPF_STMT(BPF_RET | BPF_K, 0);
    struct listener *listener = find_listener(fd, address, size);
    int rc;

    /* An ignored attempt must stay unanswered, or a SYN retransmission would complete it in real time. */
    if (listener != NULL && listener->is_ignoring)
        setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &(struct sock_fprog){1, &drop_all},
                   sizeof(struct sock_fprog));
    rc = (int)syscall(SYS_connect, fd, address, size);
    /* A SYN that meets a socket in TIME_WAIT is refused only after it has been retransmitted. */
    if (rc != 0 && errno == EINPROGRESS && listener != NULL && !listener->is_ignoring) {
        wait_until_writable(fd, 5);
        errno = EINPROGRESS;
    }
    return rc;
}
