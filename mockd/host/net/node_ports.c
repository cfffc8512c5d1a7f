/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/node_ports.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/listener.h"
#include "mockd/host/net/peer_owner.h"
#include "mockd/host/net/remote_links.h"
#include "mockd/host/net/socket.h"
#include "mockd/model/node/node.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { BIND_ATTEMPTS_MAX = 1000 };

struct node_listeners {
    struct listener *port;
    struct listener *bus;    /* cluster bus listener for remote nodes; NULL if the bus port is disabled */
    struct listener *helper; /* NULL until node_ports_open_helper is called */
};

struct node_ports {
    const struct listen_options *config;
    const struct mockd_options *options;
    struct loop *loop;
    struct mockd *cluster;             /* NULL until node_ports_open is called */
    struct remote_links *remote_links; /* NULL if the cluster bus port is disabled */
    struct event *pin_timer;           /* reopens ports after a pinned refusal; NULL until it is needed */
    int *last_port;                    /* see node_ports_rotate; NULL if the kernel chooses every free port */
    int size;
    int numbers[CLUSTER_NODES_MAX];
    struct node_listeners nodes[CLUSTER_NODES_MAX];
};

struct node_ports *node_ports_new(const struct listen_options *config, const struct mockd_options *options,
                                  struct loop *loop)
{
    struct node_ports *ports = xcalloc(1, sizeof(*ports));

    ports->config = config;
    ports->options = options;
    ports->loop = loop;
    if (config->has_bus)
        ports->remote_links = remote_links_new(loop);
    return ports;
}

void node_ports_rotate(struct node_ports *ports, int *last_port)
{
    ports->last_port = last_port;
}

static void serve_node_client(struct loop *loop, void *node, int fd)
{
    socket_start_session(loop, node, fd, peer_owner_find_service(loop, fd));
}

static void serve_helper(struct loop *loop, void *node, int fd)
{
    socket_start_session(loop, node, fd, SESSION_HELPER_NAME);
}

static void close_helper_port(struct node_listeners *entry)
{
    listener_free(entry->helper);
    entry->helper = NULL;
}

static void close_port(struct node_listeners *entry)
{
    close_helper_port(entry);
    listener_free(entry->port);
    listener_free(entry->bus);
    entry->port = entry->bus = NULL;
}

/* Binds a client port, which is any free one if `port` is 0. */
static struct listener *bind_client_port(struct node_ports *ports, int port,
                                         char error[NODE_PORTS_ERROR_SIZE])
{
    const char *hosts = ports->config->hosts;
    int previous = ports->last_port != NULL ? *ports->last_port : 0;
    struct listener *listener;

    /* The bus port of any higher one would be out of range, so wrap around. */
    if (ports->remote_links != NULL && previous >= CLUSTER_PORT_MAX)
        previous = UINT16_MAX;

    if (port == 0 && previous != 0)
        listener = listener_bind_after(ports->loop, hosts, previous, serve_node_client, error,
                                       NODE_PORTS_ERROR_SIZE);
    else
        listener = listener_bind(ports->loop, hosts, port, serve_node_client, error, NODE_PORTS_ERROR_SIZE);

    if (listener != NULL && ports->last_port != NULL)
        *ports->last_port = listener->port;
    return listener;
}

/* Binds the node's client port and cluster bus port. If any client port will do, retries until the
 * corresponding bus port is in range and free. */
static bool open_port(struct node_ports *ports, int node, char error[NODE_PORTS_ERROR_SIZE])
{
    const char *hosts = ports->config->hosts;
    struct node_listeners *entry = &ports->nodes[node];
    int base_port = ports->options->base_port;
    int requested_port = base_port != 0 ? base_port + node : 0;
    int attempts = requested_port == 0 ? BIND_ATTEMPTS_MAX : 1;
    bool has_bus = ports->remote_links != NULL;

    for (int i = 0; i < attempts; i++) {
        close_port(entry); /* release whatever the previous attempt bound */
        entry->port = bind_client_port(ports, requested_port, error);
        if (entry->port == NULL)
            return false;

        int port = entry->port->port;

        ports->numbers[node] = port;
        if (port > CLUSTER_PORT_MAX && (has_bus || ports->config->has_real_nodes)) {
            snprintf(error, NODE_PORTS_ERROR_SIZE, "no free port up to %d; higher ports require %s",
                     CLUSTER_PORT_MAX, ports->config->has_real_nodes ? "unsetting MOCKD_REAL" : "--bus no");
            continue;
        }
        if (!has_bus)
            return true;

        entry->bus = listener_bind(ports->loop, hosts, port + BUS_PORT_OFFSET, remote_links_accept, error,
                                   NODE_PORTS_ERROR_SIZE);
        if (entry->bus != NULL)
            return true;
    }
    return false;
}

/* Prepares a node that takes no TCP clients. It has no bus either, because no peer can meet port 0. */
static bool open_without_port(struct node_ports *ports, int node, char error[NODE_PORTS_ERROR_SIZE])
{
    if (node > 0) {
        snprintf(error, NODE_PORTS_ERROR_SIZE, "port 0 with unixsocket serves only one node");
        return false;
    }

    ports->nodes[node].port = listener_new(ports->loop, serve_node_client);
    return true;
}

bool node_ports_add_unix_socket(struct node_ports *ports, char error[NODE_PORTS_ERROR_SIZE])
{
    const char *path = ports->config->unixsocket;
    int rc;

    if (path == NULL)
        return true;

    rc = listener_add_path(ports->nodes[0].port, path, ports->config->unixsocket_mode);
    if (rc != 0) {
        snprintf(error, NODE_PORTS_ERROR_SIZE, "cannot listen on %s: %s", path, strerror(rc));
        return false;
    }
    return true;
}

bool node_ports_reserve(struct node_ports *ports, int nodes, char error[NODE_PORTS_ERROR_SIZE])
{
    int old_size = ports->size;

    for (int node = old_size; node < nodes; node++) {
        ports->size++; /* count the node first, so that a failure also closes its ports */

        bool is_open = ports->config->is_unix_only ? open_without_port(ports, node, error)
                                                   : open_port(ports, node, error);

        if (!is_open)
            goto fail;
    }
    return true;

fail:
    while (ports->size > old_size)
        close_port(&ports->nodes[--ports->size]);
    return false;
}

void node_ports_free(struct node_ports *ports)
{
    if (ports == NULL)
        return;
    while (ports->size > 0)
        close_port(&ports->nodes[--ports->size]);
    if (ports->pin_timer != NULL)
        event_free(ports->pin_timer);
    free(ports->remote_links);
    free(ports);
}

struct listener *node_ports_find(const struct node_ports *ports, int port)
{
    for (int i = 0; i < ports->size; i++)
        if (ports->numbers[i] == port)
            return ports->nodes[i].port;
    return NULL;
}

void node_ports_accept_queued(struct node_ports *ports)
{
    for (int i = 0; i < ports->size; i++)
        listener_accept_queued(ports->nodes[i].port);
}

void node_ports_visit_sockets(const struct node_ports *ports, void (*visit)(void *ctx, int fd), void *ctx)
{
    for (int i = 0; i < ports->size; i++)
        listener_visit_sockets(ports->nodes[i].port, visit, ctx);
}

static bool is_local_host(void *ctx, const char *host)
{
    const struct node_ports *ports = ctx;

    return listener_is_bound_to(ports->nodes[0].port, host);
}

void node_ports_configure_cluster(struct node_ports *ports, struct cluster_options *options)
{
    options->host = ports->config->announced != NULL ? ports->config->announced : ports->nodes[0].port->host;
    options->is_local_host = is_local_host;
    options->local_host_ctx = ports;
    options->ports = ports->numbers;
    options->loop = ports->loop;
    if (ports->remote_links != NULL) {
        ports->remote_links->source = ports->nodes[0].bus;
        options->transport = &ports->remote_links->transport;
    }
}

static bool is_cluster_shut_down(const struct mockd *cluster)
{
    for (int i = 0; i < cluster->process_count; i++)
        if (!cluster->processes[i].has_exited)
            return false;
    return true;
}

/* Makes a listener accept, refuse or ignore connections. `node` is NULL if the node is down. */
static void update_listener(struct listener *listener, struct node *node, bool is_accepting)
{
    if (is_accepting)
        listener_open(listener, node);
    else if (node != NULL && node->is_ignoring)
        listener_ignore(listener);
    else
        listener_refuse(listener);
}

static void update_helper_listener(struct node_ports *ports, int index)
{
    const struct process *process = &ports->cluster->processes[index];

    update_listener(ports->nodes[index].helper, process->node,
                    process_accepts_client(process, true /* is_helper */));
}

int node_ports_open_helper(struct node_ports *ports, int node, char error[NODE_PORTS_ERROR_SIZE])
{
    struct node_listeners *entry = &ports->nodes[node];

    if (ports->config->is_unix_only) {
        snprintf(error, NODE_PORTS_ERROR_SIZE, "port 0 with unixsocket allows no TCP clients");
        return -1;
    }

    if (entry->helper == NULL)
        entry->helper = listener_bind(ports->loop, ports->config->hosts, 0 /* any port */, serve_helper,
                                      error, NODE_PORTS_ERROR_SIZE);
    if (entry->helper == NULL)
        return -1;

    update_helper_listener(ports, node);
    return entry->helper->port;
}

static void on_pin_timer(evutil_socket_t fd, short what, void *ctx);

/* Returns false if a pinned refusal keeps the node's port closed, and then checks again when that ends. */
static bool check_pin_has_ended(struct node_ports *ports, const struct process *process)
{
    int64_t left_us = process->pinned_until_real_us - ports->loop->real_us;

    if (process->pinned_until_real_us == 0 || left_us <= 0)
        return true;

    struct timeval left = {.tv_sec = left_us / SECOND_US, .tv_usec = left_us % SECOND_US};

    if (ports->pin_timer == NULL)
        ports->pin_timer = abort_if_null(evtimer_new(host_get_event_base(ports->loop), on_pin_timer, ports));
    evtimer_add(ports->pin_timer, &left);
    return false;
}

static void on_pin_timer(evutil_socket_t fd, short what, void *ctx)
{
    struct node_ports *ports = ctx;

    host_begin_callback(ports->loop);
    for (int i = 0; i < mockd_node_count(ports->cluster); i++) {
        const struct process *process = &ports->cluster->processes[i];

        if (process_accepts_client(process, false /* is_helper */) && check_pin_has_ended(ports, process))
            listener_open(ports->nodes[i].port, process->node);
    }
}

/* Opens or closes a node's listeners when its state changes. A node that refuses clients still accepts bus
 * connections. `index` may refer to a reserved port that has no node. */
static void on_accept_state_change(void *ctx, int index, bool is_accepting)
{
    struct node_ports *ports = ctx;
    const struct mockd *cluster = ports->cluster;
    struct node_listeners *entry = &ports->nodes[index];
    struct node *node = NULL;

    if (index < mockd_node_count(cluster)) {
        const struct process *process = &cluster->processes[index];

        node = process->node;
        if (node == NULL && process->post_mortem != NULL)
            fprintf(stderr, "mockd: %s\n", process->post_mortem);
        else if (node == NULL && process->error != NULL)
            fprintf(stderr, "mockd: node %s is down: %s\n", mockd_node_name(cluster, index), process->error);
        if (is_accepting)
            is_accepting = check_pin_has_ended(ports, process);
    }

    update_listener(entry->port, node, is_accepting);
    if (entry->helper != NULL)
        update_helper_listener(ports, index);

    if (entry->bus != NULL) {
        update_listener(entry->bus, node, node != NULL);
        if (node == NULL)
            remote_links_close_unidentified(ports->remote_links, index);
    }

    if (ports->config->stop_on_shutdown && is_cluster_shut_down(cluster))
        host_stop(ports->loop);
}

void node_ports_open(struct node_ports *ports, struct mockd *cluster)
{
    ports->cluster = cluster;
    cluster->on_accepting = on_accept_state_change;
    cluster->accepting_ctx = ports;
    for (int i = 0; i < ports->size; i++) {
        close_helper_port(&ports->nodes[i]);
        on_accept_state_change(ports, i, mockd_node_is_up(cluster, i));
    }
}
