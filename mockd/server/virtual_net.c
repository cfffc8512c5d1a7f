/* SPDX-License-Identifier: MIT */
#include "mockd/server/virtual_net.h"

#include "mockd/base/bytes.h"
#include "mockd/base/list.h"
#include "mockd/clock.h"
#include "mockd/server/host.h"
#include "mockd/server/listener.h"
#include "mockd/server/node_ports.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SEND_BUFFER_SIZE = 212992 }; /* the largest size that Linux has always allowed by default */

struct pair {
    struct list_node in_pairs;
    int fd; /* the node's end */
    int client_fd;
    ino_t client_inode;  /* detects that the program has closed and reused client_fd */
    struct event *final; /* pending after the node has closed the connection */
};

/* Per-thread state. It must be global because connect(2) takes no context argument. */
static _Thread_local struct node_ports *cluster_ports;
static _Thread_local struct list_node pairs;

/* Discards any input and closes the node's end, so that the client's next write fails with EPIPE. */
static void free_pair(evutil_socket_t fd, short is_readable, void *ctx)
{
    struct pair *pair = ctx;
    char bytes[4096];

    while (is_readable && recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT) > 0)
        continue;
    event_free(pair->final);
    close(fd);
    list_remove(&pair->in_pairs);
    free(pair);
}

void virtual_net_start(struct node_ports *ports)
{
    cluster_ports = ports;
    list_init(&pairs);
}

void virtual_net_stop(const struct node_ports *ports)
{
    if (ports == NULL || ports != cluster_ports)
        return;
    LIST_FOR_EACH_SAFE (struct pair, pair, &pairs, in_pairs)
        free_pair(pair->fd, true, pair);
    cluster_ports = NULL;
}

static ino_t get_inode(int fd)
{
    struct stat status;

    return fstat(fd, &status) == 0 ? status.st_ino : 0;
}

bool virtual_net_close(int fd, bool is_reset)
{
    if (cluster_ports == NULL)
        return false;
    LIST_FOR_EACH (struct pair, pair, &pairs, in_pairs) {
        if (pair->fd != fd)
            continue;
        if (is_reset) { /* closing a Unix socket that has unread input resets the connection */
            if (get_inode(pair->client_fd) == pair->client_inode)
                send(pair->client_fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
            free_pair(fd, false, pair);
        } else { /* as with TCP, the client reads EOF, but its first write still succeeds */
            shutdown(fd, SHUT_WR);
            event_add(pair->final, NULL);
        }
        return true;
    }
    return false;
}

/* Replaces the TCP socket `fd` with a connection to the listener's node. Returns like connect(2). */
static int connect_pair(struct listener *listener, int fd)
{
    struct event_base *base = host_get_event_base(listener->loop);
    int flags = fcntl(fd, F_GETFL), ends[2];
    struct pair *pair;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return -1;
    for (int i = 0; i < 2; i++)
        setsockopt(ends[i], SOL_SOCKET, SO_SNDBUF, &(int){SEND_BUFFER_SIZE}, sizeof(int));
    dup3(ends[0], fd, fcntl(fd, F_GETFD) & FD_CLOEXEC ? O_CLOEXEC : 0);
    close(ends[0]);
    fcntl(fd, F_SETFL, flags);
    pair = xcalloc(1, sizeof(*pair));
    *pair = (struct pair){.fd = ends[1], .client_fd = fd, .client_inode = get_inode(fd)};
    list_append(&pairs, &pair->in_pairs);

    /* If the program already watches `fd`, changing its events makes libevent register the new socket. */
    pair->final = event_new(base, fd, EV_CLOSED, free_pair, pair);
    event_add(pair->final, NULL);
    event_del(pair->final);
    event_assign(pair->final, base, pair->fd, EV_READ, free_pair, pair);

    host_begin_callback(listener->loop);
    listener->serve(listener->loop, listener->ctx, pair->fd);
    errno = EINPROGRESS;
    return flags & O_NONBLOCK ? -1 : 0;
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
    int rc, domain = 0;

    if (listener != NULL && listener->ctx != NULL)
        return connect_pair(listener, fd);
    getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &domain, &(socklen_t){sizeof(domain)});
    if (domain == AF_UNIX && size >= sizeof(*address) &&
        (address->sa_family == AF_INET || address->sa_family == AF_INET6))
        return 0; /* hiredis repeats the call to find out whether the connection is established */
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
