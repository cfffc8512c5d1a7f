/* SPDX-License-Identifier: MIT */
#include "mockd/server/node_ports.h"

#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
#include "mockd/node/node.h"
#include "mockd/server/host.h"
#include "mockd/server/listener.h"
#include "mockd/server/remote_links.h"
#include "mockd/server/socket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TRIES_MAX = 1000 };

struct node_listeners {
    struct listener *port;
    struct listener *bus; /* accepts nodes of other processes; NULL: the node has no port for them */
};

struct node_ports {
    const struct listen_options *where;
    const struct mockd_options *options;
    struct loop *loop;
    struct mockd *cluster;             /* NULL until node_ports_open */
    struct remote_links *remote_links; /* NULL without where->has_bus */
    int size;
    int ports[CLUSTER_NODES_MAX];
    struct node_listeners of[CLUSTER_NODES_MAX];
};

struct node_ports *node_ports_new(const struct listen_options *where, const struct mockd_options *options,
                                  struct loop *loop)
{
    struct node_ports *listeners = xcalloc(1, sizeof(*listeners));

    listeners->where = where;
    listeners->options = options;
    listeners->loop = loop;
    if (where->has_bus)
        listeners->remote_links = remote_links_new(loop);
    return listeners;
}

static void serve_node_client(struct loop *loop, void *node, int fd)
{
    socket_start_session(loop, node, fd, "");
}

static void close_port(struct node_listeners *own)
{
    listener_free(own->port);
    listener_free(own->bus);
    own->port = own->bus = NULL;
}

/* Listens at the node's port, and at that of the cluster bus. The system may choose a port that is too high,
 * or whose port of the cluster bus is in use. Then it is asked again. */
static bool open_port(struct node_ports *listeners, int node, char error[NODE_PORTS_ERROR_SIZE])
{
    const char *hosts = listeners->where->hosts;
    struct node_listeners *own = &listeners->of[node];
    int base = listeners->options->base_port, port = base != 0 ? base + node : 0;

    for (int i = 0; i < (port == 0 ? TRIES_MAX : 1); i++) {
        close_port(own);
        own->port =
            listener_at_port(listeners->loop, hosts, port, serve_node_client, error, NODE_PORTS_ERROR_SIZE);
        if (own->port == NULL)
            return false;
        listeners->ports[node] = own->port->port;
        if (listeners->remote_links == NULL)
            return true;
        snprintf(error, NODE_PORTS_ERROR_SIZE, "no free port up to %d, and higher ones need --bus no",
                 CLUSTER_PORT_MAX);
        if (own->port->port <= CLUSTER_PORT_MAX)
            own->bus = listener_at_port(listeners->loop, hosts, own->port->port + BUS_PORT_OFFSET,
                                        remote_links_accept, error, NODE_PORTS_ERROR_SIZE);
        if (own->bus != NULL)
            return true;
    }
    return false;
}

/* The port of the first node has the Unix socket too. */
static bool open_path(struct node_ports *listeners, char error[NODE_PORTS_ERROR_SIZE])
{
    const char *path = listeners->where->unixsocket;
    int problem = path != NULL && listeners->size == 1 ? listener_add_path(listeners->of[0].port, path) : 0;

    if (problem != 0)
        snprintf(error, NODE_PORTS_ERROR_SIZE, "cannot listen at %s: %s", path, strerror(problem));
    return problem == 0;
}

bool node_ports_reserve(struct node_ports *listeners, int nodes, char error[NODE_PORTS_ERROR_SIZE])
{
    int size = listeners->size;

    while (listeners->size < nodes) {
        if (open_port(listeners, listeners->size++, error) && open_path(listeners, error))
            continue;
        while (listeners->size > size)
            close_port(&listeners->of[--listeners->size]);
        return false;
    }
    return true;
}

void node_ports_free(struct node_ports *listeners)
{
    if (listeners == NULL)
        return;
    while (listeners->size > 0)
        close_port(&listeners->of[--listeners->size]);
    free(listeners->remote_links);
    free(listeners);
}

static bool is_here(void *ctx, const char *host)
{
    const struct node_ports *listeners = ctx;

    return listener_hears(listeners->of[0].port, host);
}

void node_ports_describe(struct node_ports *listeners, struct cluster_options *options)
{
    options->host =
        listeners->where->announced != NULL ? listeners->where->announced : listeners->of[0].port->host;
    options->is_here = is_here;
    options->here_ctx = listeners;
    options->ports = listeners->ports;
    options->loop = listeners->loop;
    if (listeners->remote_links != NULL) {
        listeners->remote_links->source = listeners->of[0].bus;
        options->transport = &listeners->remote_links->transport;
    }
}

/* True if clients have shut down all nodes, and none will restart. */
static bool have_all_ended(const struct mockd *cluster)
{
    for (int i = 0; i < cluster->process_count; i++)
        if (!cluster->processes[i].has_ended)
            return false;
    return true;
}

/* A node that only refuses clients still accepts other nodes. There may be more ports than nodes. */
static void on_accepting(void *ctx, int index, bool is_accepting)
{
    struct node_ports *listeners = ctx;
    const struct mockd *cluster = listeners->cluster;
    struct node_listeners *own = &listeners->of[index];
    struct node *node = cluster_has_node(cluster, index) ? cluster->processes[index].node : NULL;

    if (node == NULL && cluster_has_node(cluster, index) && cluster->processes[index].error != NULL)
        fprintf(stderr, "mockd: node %s is down: %s\n", mockd_node_name(cluster, index),
                cluster->processes[index].error);
    listener_open(own->port, is_accepting ? node : NULL);
    if (node != NULL && !is_accepting && node->is_ignoring)
        listener_ignore(own->port);
    if (own->bus != NULL)
        listener_open(own->bus, node);
    if (own->bus != NULL && node == NULL)
        remote_links_end_silent(listeners->remote_links, index);
    if (listeners->where->ends_loop && have_all_ended(cluster))
        host_stop(listeners->loop);
}

void node_ports_open(struct node_ports *listeners, struct mockd *cluster)
{
    listeners->cluster = cluster;
    cluster->on_accepting = on_accepting;
    cluster->accepting_ctx = listeners;
    for (int i = 0; i < listeners->size; i++)
        on_accepting(listeners, i, mockd_node_is_up(cluster, i));
}
