/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/remote_links.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/listener.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/wire.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/socket.h>

enum { WRITE_BYTES_MAX = 1 << 20 }; /* maximum bytes per write, so that one link cannot starve the others */

struct remote_link {
    struct remote_links *links;
    struct list_node in_links;
    struct bufferevent *stream; /* NULL if the connection failed or was closed */

    struct bus *bus;
    struct connection *connection; /* bus connection; NULL until the first message, or if closed */

    /* The following fields describe inbound links, which are opened by the remote node. */
    struct channel channel;
    int node;                   /* index of the local node that accepted the link; -1 if outbound */
    int port;                   /* client port advertised in the latest message, or -1 */
    char host[HOST_SIZE];       /* IP address of the remote node */
    char local_host[HOST_SIZE]; /* local IP address of the socket (also set for outbound links) */
};

static void close_stream(struct remote_link *link)
{
    if (link->stream != NULL)
        bufferevent_free(link->stream);
    link->stream = NULL;
}

static void free_link(struct remote_link *link)
{
    close_stream(link);
    list_remove(&link->in_links);
    free(link);
}

/* Closes the socket after a connection or protocol error. The link is not freed until the bus releases the
 * connection, because the bus may still have to notify a node or deliver held messages. */
static void abort_link(struct remote_link *link)
{
    close_stream(link);
    if (link->connection == NULL)
        free_link(link);
    else if (link->node < 0) /* outbound */
        bus_report_connection_lost(link->connection);
    else
        bus_close(&link->channel);
}

/* Stores the IP address reported by `get` (getpeername or getsockname) in `host`. Returns false if the
 * connection has already been reset. */
static bool get_socket_host(int fd, int (*get)(int fd, struct sockaddr *address, socklen_t *size),
                            char host[HOST_SIZE])
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);

    if (get(fd, (struct sockaddr *)&address, &size) != 0)
        return false;
    return getnameinfo((struct sockaddr *)&address, size, host, HOST_SIZE, NULL, 0, NI_NUMERICHOST) == 0;
}

static void on_event(struct bufferevent *stream, short what, void *ctx)
{
    struct remote_link *link = ctx;

    host_begin_callback(link->links->loop);
    if (what & BEV_EVENT_CONNECTED)
        get_socket_host(bufferevent_getfd(stream), getsockname, link->local_host);
    if (what & (BEV_EVENT_EOF | BEV_EVENT_ERROR))
        abort_link(link);
}

/* ---- Messages to remote nodes ---- */

static void send_message(struct connection *connection, struct bus_message *base)
{
    struct remote_link *link = connection->link;
    const struct message *message = container_of(base, struct message, base);
    [[gnu::cleanup(buffer_fini)]] struct buffer bytes = {0};

    message_log_arrival(message, link->bus->log);
    wire_write_message(&bytes, message);
    bufferevent_write(link->stream, bytes.data, bytes.size);
    base->free(base);
}

static bool has_backlog(const struct connection *connection)
{
    const struct remote_link *link = connection->link;

    return link->stream != NULL && evbuffer_get_length(bufferevent_get_output(link->stream)) > 0;
}

static void on_link_drained(struct bufferevent *stream, void *link)
{
    free_link(link);
}

/* Closes a link on behalf of the bus, first flushing any data that the node has already sent. */
static void close_link(struct connection *connection)
{
    struct remote_link *link = connection->link;

    link->connection = NULL;
    if (!has_backlog(connection)) {
        free_link(link);
        return;
    }
    bufferevent_disable(link->stream, EV_READ);
    bufferevent_setcb(link->stream, NULL, on_link_drained, on_event, link);
}

/* ---- Messages from remote nodes ---- */

/* Identifies the remote node by its IP address and the port advertised in its message, rather than the TCP
 * source port. Returns false if there are too many remote nodes. */
static bool identify_sender(struct remote_link *link, int port)
{
    int index;

    if (port == link->port)
        return true;

    index = bus_find_or_add_remote_node(link->bus, link->host, port);
    if (index < 0)
        return false;
    link->port = port;

    /* The bus connection cannot be opened until the first message tells us the sender. */
    if (link->connection == NULL) {
        bus_open(link->bus, &link->channel, index, link->node);
        link->connection = link->channel.connection;
        link->connection->link = link;
    }
    link->connection->from = index;
    return true;
}

/* Processes all complete messages in `input`. Returns false on a protocol error. */
static bool process_received_messages(struct remote_link *link, struct evbuffer *input)
{
    bool is_outbound = link->node < 0;

    while (evbuffer_get_length(input) >= WIRE_START_SIZE) {
        char start[WIRE_START_SIZE];
        size_t size;

        evbuffer_copyout(input, start, sizeof(start));
        size = wire_message_size(start);
        if (size == 0)
            return false;
        if (evbuffer_get_length(input) < size)
            break;

        const char *data = (const char *)evbuffer_pullup(input, (ssize_t)size);
        struct message *message = wire_read_message((struct bytes){data, size});

        evbuffer_drain(input, size);

        /* The sender on an outbound link is already known: it is the node that we connected to. */
        if (is_outbound || identify_sender(link, message->sender_port))
            message_receive_remote(message, link->connection, link->local_host);
        else
            message->base.free(&message->base);
    }
    return true;
}

/* Reads more data into `input`, bypassing libevent's limit of 4 KB per loop iteration. The buffer must be
 * unfrozen first, because a bufferevent does not let other code append to it. */
static bool read_more_input(struct evbuffer *input, int fd)
{
    int size;

    evbuffer_unfreeze(input, 0);
    size = evbuffer_read(input, fd, -1);
    evbuffer_freeze(input, 0);
    return size > 0;
}

/* Reads all available data, as Disque does. A process that resumes after being stopped may have two links
 * from the same node, and must finish reading the older link before the newer one. */
static void on_readable(struct bufferevent *stream, void *ctx)
{
    struct remote_link *link = ctx;
    struct evbuffer *input = bufferevent_get_input(stream);

    host_begin_callback(link->links->loop);
    do {
        if (!process_received_messages(link, input)) {
            abort_link(link);
            return;
        }
    } while (read_more_input(input, bufferevent_getfd(stream)));
}

/* ---- Connections ---- */

/* Creates a link that owns the socket `fd`. If `fd` is negative, the link has no stream. */
static struct remote_link *link_new(struct remote_links *links, struct bus *bus, int fd)
{
    struct remote_link *link = xcalloc(1, sizeof(*link));

    *link = (struct remote_link){.links = links, .bus = bus, .node = -1, .port = -1};
    list_append(&links->links, &link->in_links);
    if (fd < 0)
        return link;
    link->stream =
        abort_if_null(bufferevent_socket_new(host_get_event_base(links->loop), fd, BEV_OPT_CLOSE_ON_FREE));
    bufferevent_setcb(link->stream, on_readable, NULL, on_event, link);
    bufferevent_set_max_single_write(link->stream, WRITE_BYTES_MAX);
    return link;
}

/* Starts connecting to a remote node on behalf of the bus. The link is created even if that fails at once,
 * because the bus will close it. */
static void connect_link(void *ctx, struct connection *connection)
{
    struct remote_links *links = ctx;
    struct bus *bus = connection->bus;
    const char *host = bus->nodes[connection->to].host;
    int bus_port = bus->nodes[connection->to].port + BUS_PORT_OFFSET;
    int fd = listener_connect(links->source, host, bus_port);
    struct remote_link *link = link_new(links, bus, fd);

    link->connection = connection;
    connection->link = link;

    /* Without an address, libevent waits for the connect that is already in progress. */
    if (fd >= 0 && bufferevent_socket_connect(link->stream, NULL, 0) == 0)
        bufferevent_enable(link->stream, EV_READ | EV_WRITE);
    else
        bus_report_connection_lost(connection);
}

void remote_links_accept(struct loop *loop, void *ctx, int fd)
{
    struct node *node = ctx;
    struct remote_links *links = node->bus->transport->ctx;
    struct remote_link *link = link_new(links, node->bus, fd);

    link->node = node->self->address.bus_index;
    if (get_socket_host(fd, getpeername, link->host) && get_socket_host(fd, getsockname, link->local_host))
        bufferevent_enable(link->stream, EV_READ | EV_WRITE);
    else
        free_link(link);
}

void remote_links_close_unidentified(struct remote_links *links, int node)
{
    LIST_FOR_EACH_SAFE (struct remote_link, link, &links->links, in_links)
        if (link->connection == NULL && link->node == node)
            abort_link(link);
}

/* Closes all remaining links. By now, the local nodes have closed their own bus channels. */
static void abort_all_links(void *ctx)
{
    struct remote_links *links = ctx;

    LIST_FOR_EACH_SAFE (struct remote_link, link, &links->links, in_links)
        abort_link(link);
}

struct remote_links *remote_links_new(struct loop *loop)
{
    struct remote_links *links = xcalloc(1, sizeof(*links));

    links->loop = loop;
    links->transport = (struct bus_transport){.ctx = links,
                                              .open = connect_link,
                                              .close = close_link,
                                              .send = send_message,
                                              .has_backlog = has_backlog,
                                              .shutdown = abort_all_links};
    list_init(&links->links);
    return links;
}
