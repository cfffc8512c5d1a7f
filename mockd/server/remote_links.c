/* SPDX-License-Identifier: MIT */
#include "mockd/server/remote_links.h"

#include "mockd/conn/loop.h"
#include "mockd/node/node.h"
#include "mockd/node/wire.h"
#include "mockd/server/host.h"
#include "mockd/server/listener.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/socket.h>

enum { WRITTEN_AT_ONCE = 1 << 20 }; /* in bytes; then other links have their turn */

struct foreign_link {
    struct remote_links *links;
    struct list_node in_links;
    struct bufferevent *stream; /* NULL: it could not connect, or has ended */

    struct bus *bus;
    struct connection *connection; /* NULL: it has ended, or the foreign node has said nothing yet */

    /* If the foreign node has opened the link. */
    struct channel own;
    int node;                /* the node of this process that it has connected to; else -1 */
    int port;                /* where it listens, by its last message; -1: no message yet */
    char host[HOST_SIZE];    /* its address */
    char reached[HOST_SIZE]; /* the IP address at which the other end has reached this one */
};

static void hang_up(struct foreign_link *link)
{
    if (link->stream != NULL)
        bufferevent_free(link->stream);
    link->stream = NULL;
}

static void free_link(struct foreign_link *link)
{
    hang_up(link);
    list_remove(&link->in_links);
    free(link);
}

/* Ends a connection that is broken, or that breaks the rules. The link remains until the bus has no use for
 * the connection: a node must be told, or messages that have come are still held. */
static void end_link(struct foreign_link *link)
{
    hang_up(link);
    if (link->connection == NULL)
        free_link(link);
    else if (link->node < 0)
        bus_lose(link->connection);
    else
        bus_close(&link->own);
}

/* Writes the address that getpeername or getsockname gives. Returns false if the connection is reset already.
 */
static bool write_host(int fd, int (*get)(int fd, struct sockaddr *address, socklen_t *size),
                       char host[HOST_SIZE])
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);

    return get(fd, (struct sockaddr *)&address, &size) == 0 &&
           getnameinfo((struct sockaddr *)&address, size, host, HOST_SIZE, NULL, 0, NI_NUMERICHOST) == 0;
}

static void on_event(struct bufferevent *stream, short what, void *ctx)
{
    struct foreign_link *link = ctx;

    host_enter(link->links->loop);
    if (what & BEV_EVENT_CONNECTED)
        write_host(bufferevent_getfd(stream), getsockname, link->reached);
    if (what & (BEV_EVENT_EOF | BEV_EVENT_ERROR))
        end_link(link);
}

/* ---- Messages to foreign nodes ---- */

static void send_message(struct connection *connection, struct bus_message *base)
{
    struct foreign_link *link = connection->link;
    const struct message *message = container_of(base, struct message, base);
    struct buffer bytes = {0};

    message_log_arrival(message, link->bus->log);
    wire_write(&bytes, message);
    bufferevent_write(link->stream, bytes.data, bytes.size);
    buffer_fini(&bytes);
    base->free(base);
}

static bool is_behind(const struct connection *connection)
{
    const struct foreign_link *link = connection->link;

    return link->stream != NULL && evbuffer_get_length(bufferevent_get_output(link->stream)) > 0;
}

static void on_written(struct bufferevent *stream, void *link)
{
    free_link(link);
}

/* What the node has sent is still written. */
static void close_link(struct connection *connection)
{
    struct foreign_link *link = connection->link;

    link->connection = NULL;
    if (!is_behind(connection)) {
        free_link(link);
        return;
    }
    bufferevent_disable(link->stream, EV_READ);
    bufferevent_setcb(link->stream, NULL, on_written, on_event, link);
}

/* ---- Messages from foreign nodes ---- */

/* A foreign node is known by its address and the port in its messages, not by that of its connection. Returns
 * false if there are too many foreign nodes. */
static bool note_sender(struct foreign_link *link, int port)
{
    int index;

    if (port == link->port)
        return true;
    index = bus_find_or_add_remote(link->bus, link->host, port);
    if (index < 0)
        return false;
    link->port = port;
    if (link->connection == NULL) {
        bus_open(link->bus, &link->own, index, link->node);
        link->connection = link->own.connection;
        link->connection->link = link;
    }
    link->connection->from = index;
    return true;
}

/* Receives the messages that are complete. Returns false if the link must end. */
static bool receive_all(struct foreign_link *link, struct evbuffer *input)
{
    char start[WIRE_START_SIZE];
    struct message *message;
    size_t size;

    for (;;) {
        if (evbuffer_get_length(input) < sizeof(start))
            return true;
        evbuffer_copyout(input, start, sizeof(start));
        size = wire_size(start);
        if (size == 0 || evbuffer_get_length(input) < size)
            return size != 0;
        message = wire_read((struct bytes){(const char *)evbuffer_pullup(input, (ssize_t)size), size});
        evbuffer_drain(input, size);
        if (link->node < 0 || note_sender(link, message->sender_port))
            message_receive(message, link->connection, link->reached);
        else
            message->base.free(&message->base);
    }
}

/* libevent reads 4 KB in each turn of its loop, and keeps others from adding to its buffer. */
static bool read_more(struct evbuffer *input, int fd)
{
    int size;

    evbuffer_unfreeze(input, 0);
    size = evbuffer_read(input, fd, -1);
    evbuffer_freeze(input, 0);
    return size > 0;
}

/* Reads all that has arrived, as Disque does. A process that was stopped may find two links of the same node,
 * and must not read the rest of the older one last. */
static void on_readable(struct bufferevent *stream, void *ctx)
{
    struct foreign_link *link = ctx;
    struct evbuffer *input = bufferevent_get_input(stream);
    bool is_good;

    host_enter(link->links->loop);
    do
        is_good = receive_all(link, input);
    while (is_good && read_more(input, bufferevent_getfd(stream)));
    if (!is_good)
        end_link(link);
}

/* ---- Connections ---- */

static struct foreign_link *link_new(struct remote_links *links, struct bus *bus, int fd)
{
    struct foreign_link *link = xcalloc(1, sizeof(*link));

    *link = (struct foreign_link){.links = links, .bus = bus, .node = -1, .port = -1};
    list_append(&links->links, &link->in_links);
    if (fd < 0)
        return link;
    link->stream = bufferevent_socket_new(host_base(links->loop), fd, BEV_OPT_CLOSE_ON_FREE);
    bufferevent_setcb(link->stream, on_readable, NULL, on_event, link);
    bufferevent_set_max_single_write(link->stream, WRITTEN_AT_ONCE);
    return link;
}

static void connect_link(void *ctx, struct connection *connection)
{
    struct remote_links *links = ctx;
    struct bus *bus = connection->bus;
    int fd = listener_connect(links->source, bus->nodes[connection->to].host,
                              bus->nodes[connection->to].port + BUS_PORT_OFFSET);
    struct foreign_link *link = link_new(links, bus, fd);

    link->connection = connection;
    connection->link = link;
    if (fd >= 0 && bufferevent_socket_connect(link->stream, NULL, 0) == 0)
        bufferevent_enable(link->stream, EV_READ | EV_WRITE);
    else
        bus_lose(connection);
}

void remote_links_accept(struct loop *loop, void *ctx, int fd)
{
    struct node *node = ctx;
    struct remote_links *links = node->bus->transport->ctx;
    struct foreign_link *link = link_new(links, node->bus, fd);

    link->node = node->self->address.bus_index;
    if (write_host(fd, getpeername, link->host) && write_host(fd, getsockname, link->reached))
        bufferevent_enable(link->stream, EV_READ | EV_WRITE);
    else
        free_link(link);
}

void remote_links_end_silent(struct remote_links *links, int node)
{
    LIST_FOR_EACH_SAFE (struct foreign_link, link, &links->links, in_links)
        if (link->connection == NULL && link->node == node)
            end_link(link);
}

/* Channels of this process's nodes are closed already. */
static void end_all(void *ctx)
{
    struct remote_links *links = ctx;

    LIST_FOR_EACH_SAFE (struct foreign_link, link, &links->links, in_links)
        end_link(link);
}

struct remote_links *remote_links_new(struct loop *loop)
{
    struct remote_links *links = xcalloc(1, sizeof(*links));

    links->loop = loop;
    links->transport = (struct bus_transport){.ctx = links,
                                              .open = connect_link,
                                              .close = close_link,
                                              .send = send_message,
                                              .is_behind = is_behind,
                                              .end = end_all};
    list_init(&links->links);
    return links;
}
