/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/sockets.h"

#include "mockd/base/list.h"
#include "mockd/base/map.h"
#include "mockd/real/preload/disque.h"
#include "mockd/real/preload/event_loop.h"
#include "mockd/real/preload/observer.h"
#include "mockd/real/preload/override.h"
#include "mockd/real/preload/turn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { DESCRIPTORS_MAX = 1 << 17 };

union address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

struct socket {
    int fd;              /* -1 until Disque accepts the connection */
    bool is_connection;  /* false for a listener, and for a new socket */
    struct socket_id id; /* valid for a connection */
    union address peer;
    uint32_t events; /* what Disque awaits */
    struct buffer input;
    size_t input_start;
    bool has_input_ended;
    void *client;             /* Disque's struct, once it has run a wrapped command */
    struct list_node backlog; /* of a listener: the connections to accept */
    struct list_node in_backlog;
    struct list_node in_candidates;
    struct map_link by_id;
};

/* This array never moves, because Disque's threads also close files. */
static struct socket *sockets_by_fd[DESCRIPTORS_MAX];

static struct map connections;
static struct list_node candidates; /* the sockets that may be ready */
static struct socket *client_listener;
static struct socket *bus_listener;
static struct socket *current_client;
static uint32_t outbound_count;

static struct bytes socket_key(const void *entry)
{
    return socket_id_bytes(&((const struct socket *)entry)->id);
}

void sockets_init(void)
{
    map_init(&connections, socket_key, offsetof(struct socket, by_id));
    list_init(&candidates);
}

static int fail(int error)
{
    errno = error;
    return -1;
}

static struct socket *find_socket(int fd)
{
    return fd >= 0 && fd < DESCRIPTORS_MAX ? sockets_by_fd[fd] : NULL;
}

static struct socket *socket_new(void)
{
    struct socket *socket = xcalloc(1, sizeof(*socket));

    socket->fd = -1;
    list_init(&socket->backlog);
    list_init(&socket->in_backlog);
    list_init(&socket->in_candidates);
    return socket;
}

/* Returns a real descriptor, which keeps files from getting its number, and on which fcntl works. */
static int reserve_descriptor(void)
{
    int fd = (int)syscall(SYS_openat, AT_FDCWD, "/dev/null", O_RDWR);

    if (fd < DESCRIPTORS_MAX)
        return fd;
    syscall(SYS_close, fd);
    return fail(EMFILE);
}

static void add_connection(struct socket *socket, struct socket_id id)
{
    socket->is_connection = true;
    socket->id = id;
    map_add(&connections, socket);
}

/* ---- Events ---- */

static void mark_candidate(struct socket *socket)
{
    if (list_is_empty(&socket->in_candidates))
        list_append(&candidates, &socket->in_candidates);
}

bool sockets_watch(int fd, uint32_t events)
{
    struct socket *socket = find_socket(fd);

    if (socket == NULL)
        return false;
    socket->events = events;
    mark_candidate(socket);
    return true;
}

int sockets_get_events(struct epoll_event *events, int capacity)
{
    int count = 0;

    LIST_FOR_EACH_SAFE (struct socket, socket, &candidates, in_candidates) {
        bool is_readable =
            socket->input.size > 0 || socket->has_input_ended || !list_is_empty(&socket->backlog);
        uint32_t ready = socket->events & (is_readable ? EPOLLIN | EPOLLOUT : EPOLLOUT);

        if (ready == 0)
            list_remove(&socket->in_candidates);
        else if (count < capacity)
            events[count++] = (struct epoll_event){.events = ready, .data.fd = socket->fd};
    }
    return count;
}

/* ---- The engine's end ---- */

static union address parse_address(struct bytes host, int64_t port)
{
    char text[INET6_ADDRSTRLEN] = "";
    union address address = {.v6 = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)}};

    memcpy(text, host.data, host.size < sizeof(text) ? host.size : sizeof(text) - 1);
    if (inet_pton(AF_INET6, text, &address.v6.sin6_addr) == 1)
        return address;

    address.v4 = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    inet_pton(AF_INET, text, &address.v4.sin_addr);
    return address;
}

static void add_to_backlog(const struct record *record)
{
    struct socket *listener = record->socket.kind == SOCKET_CLIENT ? client_listener : bus_listener;
    struct socket *socket = socket_new();

    socket->peer = parse_address(record->data, record->value);
    add_connection(socket, record->socket);
    list_append(&listener->backlog, &socket->in_backlog);
    mark_candidate(listener);
}

void sockets_apply_record(const struct record *record)
{
    if (record->type == INPUT_OPEN) {
        add_to_backlog(record);
        return;
    }

    struct socket *socket = map_get(&connections, socket_id_bytes(&record->socket));

    if (socket == NULL)
        return;

    if (record->type == INPUT_DATA)
        buffer_add_bytes(&socket->input, record->data);
    else if (record->type == INPUT_CLOSE)
        socket->has_input_ended = true;
    else
        disque.unblockClient(socket->client);
    mark_candidate(socket);
}

bool sockets_set_current_client(void *client)
{
    if (current_client == NULL)
        return false;
    current_client->client = client;
    return true;
}

/* ---- Disque's end ---- */

OVERRIDE(int, socket, (int domain, int type, int protocol))
{
    int fd = reserve_descriptor();

    if (fd >= 0) {
        sockets_by_fd[fd] = socket_new();
        sockets_by_fd[fd]->fd = fd;
    }
    return fd;
}

OVERRIDE(int, setsockopt, (int fd, int level, int name, const void *value, socklen_t size))
{
    return 0;
}

/* Disque manages without IPv6, which leaves it one listener for each of its two ports. */
OVERRIDE(int, bind, (int fd, const struct sockaddr *address, socklen_t size))
{
    return address->sa_family == AF_INET ? 0 : fail(EAFNOSUPPORT);
}

OVERRIDE(int, listen, (int fd, int backlog))
{
    if (client_listener == NULL) {
        client_listener = find_socket(fd);
        return 0;
    }

    bus_listener = find_socket(fd);
    event_loop_attach(client_listener->fd);
    return 0;
}

static int copy_address(union address address, struct sockaddr *to, socklen_t *size)
{
    socklen_t full_size = address.any.sa_family == AF_INET ? sizeof(address.v4) : sizeof(address.v6);

    memcpy(to, &address, full_size < *size ? full_size : *size);
    *size = full_size;
    return 0;
}

OVERRIDE(int, accept, (int listener_fd, struct sockaddr *address, socklen_t *size))
{
    struct socket *listener = find_socket(listener_fd);

    if (list_is_empty(&listener->backlog))
        return fail(EAGAIN);

    struct socket *socket = container_of(listener->backlog.next, struct socket, in_backlog);

    /* Disque would retry forever, because no time passes in which a descriptor could become free. */
    socket->fd = reserve_descriptor();
    if (socket->fd < 0)
        turn_refuse("it has run out of file descriptors; raise `ulimit -n`");

    list_remove(&socket->in_backlog);
    sockets_by_fd[socket->fd] = socket;
    copy_address(socket->peer, address, size);
    return socket->fd;
}

OVERRIDE(int, connect, (int fd, const struct sockaddr *address, socklen_t size))
{
    struct socket *socket = find_socket(fd);
    union address *peer = &socket->peer;
    char host[INET6_ADDRSTRLEN] = "";

    memcpy(peer, address, size < sizeof(*peer) ? size : sizeof(*peer));
    if (peer->any.sa_family == AF_INET)
        inet_ntop(AF_INET, &peer->v4.sin_addr, host, sizeof(host));
    else
        inet_ntop(AF_INET6, &peer->v6.sin6_addr, host, sizeof(host));

    add_connection(socket, (struct socket_id){SOCKET_OUTBOUND, ++outbound_count});
    turn_add((struct record){OUTPUT_OPEN, socket->id, ntohs(peer->v4.sin_port), bytes_of(host)});
    return fail(EINPROGRESS);
}

OVERRIDE(int, getpeername, (int fd, struct sockaddr *address, socklen_t *size))
{
    const struct socket *socket = find_socket(fd);

    return socket != NULL ? copy_address(socket->peer, address, size) : fail(ENOTSOCK);
}

OVERRIDE(int, getsockname, (int fd, struct sockaddr *address, socklen_t *size))
{
    return copy_address(parse_address(bytes_of(REAL_NODE_HOST), 0), address, size);
}

OVERRIDE(ssize_t, read, (int fd, void *bytes, size_t size))
{
    struct socket *socket = find_socket(fd);

    if (socket == NULL)
        return syscall(SYS_read, fd, bytes, size);

    struct bytes unread = bytes_skip_prefix(buffer_bytes(&socket->input), socket->input_start);

    if (unread.size == 0 && socket->has_input_ended)
        return 0;

    /* Disque reads from a peer until this happens, so it has just handled a message. */
    if (unread.size == 0) {
        observer_report_step(REAL_STEP_MESSAGE);
        return fail(EAGAIN);
    }

    size_t count = size < unread.size ? size : unread.size;

    memcpy(bytes, unread.data, count);
    socket->input_start += count;
    if (count == unread.size) {
        buffer_fini(&socket->input);
        socket->input_start = 0;
    }

    if (socket->id.kind == SOCKET_CLIENT)
        current_client = socket;
    return (ssize_t)count;
}

/* A build with _FORTIFY_SOURCE calls this instead of read. */
OVERRIDE(ssize_t, __read_chk, (int fd, void *bytes, size_t size, size_t capacity))
{
    return override_read(fd, bytes, size);
}

OVERRIDE(ssize_t, write, (int fd, const void *bytes, size_t size))
{
    const struct socket *socket = find_socket(fd);

    if (socket == NULL)
        return syscall(SYS_write, fd, bytes, size);

    turn_add((struct record){OUTPUT_DATA, socket->id, .data = {bytes, size}});
    return (ssize_t)size;
}

OVERRIDE(int, close, (int fd))
{
    struct socket *socket = find_socket(fd);

    if (socket == NULL)
        return (int)syscall(SYS_close, fd);

    if (socket->is_connection) {
        turn_add((struct record){OUTPUT_CLOSE, .socket = socket->id});
        map_remove(&connections, socket);
    }
    if (socket == current_client)
        current_client = NULL;

    sockets_by_fd[fd] = NULL;
    list_remove(&socket->in_candidates);
    buffer_fini(&socket->input);
    free(socket);
    return (int)syscall(SYS_close, fd);
}
