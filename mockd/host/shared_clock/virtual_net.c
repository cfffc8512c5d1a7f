/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/virtual_net.h"

#include "mockd/base/bytes.h"
#include "mockd/base/list.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/listener.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/net/node_ports.h"
#include "mockd/host/net/socket.h"
#include "mockd/host/os/descriptors.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/os/kernel_io.h"
#include "mockd/host/shared_clock/event_peek.h"
#include "mockd/host/shared_clock/ready_set.h"
#include "mockd/host/shared_clock/real_waits.h"
#include "mockd/host/shared_clock/socket_swap.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/host/shared_clock/watchdog.h"

#include <assert.h>
#include <errno.h>
#include <event2/event.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

struct virtual_net {
    const struct node_ports *ports;
    struct virtual_time *time;
    struct watchdog *watchdog;
    struct list_node pairs;
    struct ready_set node_ends; /* those of `pairs` */
    pid_t pid;                  /* the process that runs the cluster */
    size_t half_closed_count;   /* number of `pairs` whose session has ended */

    struct real_waits real_waits;
    uint64_t checked_activity; /* the loop's `activity` when we last examined the children */
    struct buffer known_fds;   /* for watches_other_descriptors: a Boolean byte for each descriptor */
};

/* A socket pair whose node's end is still open. */
struct pair {
    struct list_node in_net;
    struct virtual_net *net;
    struct session *session; /* NULL once the session has ended */
    int node_fd;
    struct ready_member in_node_ends;
    int client_fd;            /* owned by the program, which may close it at any time */
    ino_t client_inode;       /* identifies the program's end, in case client_fd has been reused */
    struct event *late_input; /* pending from the end of the session until the client writes or closes */
};

/* This must be global because connect(2) takes no context argument. */
static thread_local struct virtual_net *thread_net;

/* A forked child inherits thread_net, but nothing runs its copy of the cluster. */
static bool is_cluster_on_this_thread(void)
{
    return thread_net != NULL && thread_net->pid == getpid();
}

/* ---- Closing ---- */

/* Returns true if the program has closed its end, or shut down both directions. */
static bool pair_has_hung_up(const struct pair *pair)
{
    return kernel_poll(pair->node_fd, 0) != 0;
}

static void adopt_if_client_end(void *ctx, int fd)
{
    struct pair *pair = ctx;

    if (descriptor_get_socket_inode(fd) == pair->client_inode)
        pair->client_fd = fd;
}

/* Returns true if the program's end is still open, and then makes client_fd one of its descriptors. */
static bool pair_find_client_end(struct pair *pair)
{
    if (descriptor_get_socket_inode(pair->client_fd) == pair->client_inode)
        return true;
    if (pair_has_hung_up(pair))
        return false;

    descriptors_visit(adopt_if_client_end, pair);
    return descriptor_get_socket_inode(pair->client_fd) == pair->client_inode;
}

/* Closes the node's end. If it has unread input, the kernel reports a reset to the client. */
static void pair_free(struct pair *pair)
{
    if (pair->session == NULL)
        pair->net->half_closed_count--;

    event_free(pair->late_input);
    ready_set_remove(&pair->net->node_ends, &pair->in_node_ends);
    shutdown(pair->node_fd, SHUT_RDWR); /* a forked child may hold the socket open */
    close(pair->node_fd);
    list_remove(&pair->in_net);
    free(pair);
}

/* Returns true if there was any input to discard. */
static bool pair_discard_input(const struct pair *pair)
{
    char bytes[4096];
    bool had_input = false;

    while (kernel_recv(pair->node_fd, bytes, sizeof(bytes), MSG_DONTWAIT) > 0)
        had_input = true;
    return had_input;
}

/* Closes the node's end without a reset. The client reads EOF, and its next write fails with EPIPE. */
static void pair_drain_and_free(struct pair *pair)
{
    pair_discard_input(pair);
    pair_free(pair);
}

static void on_late_input(evutil_socket_t fd, short what, void *pair)
{
    METER_PAUSE(METER_FREE);
    pair_drain_and_free(pair);
}

static void on_session_closed(void *ctx, bool is_reset)
{
    struct pair *pair = ctx;

    pair->session = NULL;
    pair->net->half_closed_count++;

    if (is_reset) {
        /* Unix sockets ignore SO_LINGER, so cause the reset by leaving a byte of input unread. */
        if (pair_find_client_end(pair))
            send(pair->client_fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL);
        pair_free(pair);
        return;
    }

    /* With TCP, the first write to a closed peer succeeds, whereas a Unix socket would raise SIGPIPE. Send
     * EOF now, but stay open for that write. */
    shutdown(pair->node_fd, SHUT_WR);
    event_add(pair->late_input, NULL);
}

static bool poll_session(struct ready_member *member)
{
    const struct pair *pair = container_of(member, struct pair, in_node_ends);

    return pair->session != NULL && socket_poll(pair->session);
}

bool virtual_net_notice_closes(struct virtual_net *net)
{
    return ready_set_visit_closed(&net->node_ends, poll_session);
}

bool mockd_internal_has_half_closed_pair(void)
{
    return thread_net == NULL || thread_net->half_closed_count > 0;
}

/* ---- Connecting ---- */

static void on_socket_full(void *ctx)
{
    struct pair *pair = ctx;

    ready_set_await_room(&pair->net->node_ends, &pair->in_node_ends);
}

/* Starts a session on a socket pair that replaces `client_fd`. Returns NULL with errno set on failure. */
static struct session *start_session(struct virtual_net *net, const struct listener *listener, int client_fd)
{
    static const struct socket_hooks hooks = {.on_full = on_socket_full, .on_close = on_session_closed};
    struct event_base *base = net->time->base;
    int node_fd = socket_swap_for_pair(base, client_fd);

    if (node_fd < 0)
        return NULL;

    struct pair *pair = xcalloc(1, sizeof(*pair));

    pair->net = net;
    pair->node_fd = node_fd;
    pair->client_fd = client_fd;
    pair->client_inode = descriptor_get_socket_inode(client_fd);
    pair->late_input = abort_if_null(event_new(base, node_fd, EV_READ, on_late_input, pair));
    list_append(&net->pairs, &pair->in_net);
    ready_set_add(&net->node_ends, &pair->in_node_ends, node_fd);

    host_begin_direct_call(listener->loop);

    struct node *node = listener->ctx;

    pair->session = socket_start_session(listener->loop, node, node_fd, "");
    socket_set_hooks(pair->session, &hooks, pair);
    return pair->session;
}

enum virtual_net_answer mockd_internal_get_connect_answer(int family, int port)
{
    if (!is_cluster_on_this_thread())
        return VIRTUAL_NET_UNKNOWN_PORT;

    const struct listener *listener = node_ports_find(thread_net->ports, port);

    if (listener == NULL || !listener_has_family(listener, family))
        return VIRTUAL_NET_UNKNOWN_PORT;
    if (listener->mode == LISTENER_IGNORING)
        return VIRTUAL_NET_IGNORED;
    return listener->mode == LISTENER_ACCEPTING ? VIRTUAL_NET_ACCEPTED : VIRTUAL_NET_REFUSED;
}

int mockd_internal_connect(int fd, int family, int port)
{
    const struct listener *listener = node_ports_find(thread_net->ports, port);

    assert(listener != NULL && listener->mode == LISTENER_ACCEPTING);

    struct session *session = start_session(thread_net, listener, fd);

    if (session == NULL) {
        listener_report_accept_error(errno);
        return -1;
    }

    struct client *client = &session->client;
    int local_port = client_get_synthetic_port(client);

    if (family == AF_INET6) /* the synthetic address is IPv4 */
        snprintf(client->address, sizeof(client->address), "[::1]:%d", local_port);
    return local_port;
}

/* ---- Blocking ---- */

static bool poll_pair(struct ready_member *member)
{
    struct pair *pair = container_of(member, struct pair, in_node_ends);

    if (pair->session != NULL)
        return socket_poll(pair->session);
    if (pair_discard_input(pair))
        return true; /* stays open, because the client may be in a large write */

    if (kernel_poll(pair->node_fd, POLLIN) != 0)
        pair_free(pair);
    return false;
}

/* Handles the nodes' ends that are ready, as the event base would. Returns true if there were any. */
static bool poll_pairs(struct virtual_net *net)
{
    return ready_set_visit(&net->node_ends, poll_pair);
}

bool virtual_net_run_once(struct virtual_net *net, int64_t limit_us)
{
    bool has_io = poll_pairs(net);

    virtual_time_run_blocked(net->time, has_io, limit_us);
    return has_io;
}

static bool is_call_over(const struct blocking_call *call)
{
    return call->is_over != NULL && call->is_over(call->ctx);
}

/* Gives children and threads the chance to end a call before the clock skips. Returns true if it is over. */
static bool await_real_time(struct virtual_net *net, const struct blocking_call *call)
{
    if (call->awaits == AWAITS_NODE || call->timeout_us == 0)
        return false;

    if (call->awaits != AWAITS_OUTPUT)
        real_waits_await_children(&net->real_waits);
    if (call->awaits == AWAITS_CHILD || call->includes_node)
        return is_call_over(call);
    return real_waits_await_threads(&net->real_waits, call->is_over, call->ctx, call->timeout_us);
}

/* A node may end the call as soon as the cluster next wakes up, so the threads get only as long as the coming
 * skip, which ends by `limit_us`. Returns true if the call is over. */
static bool await_threads_beside_node(struct virtual_net *net, const struct blocking_call *call,
                                      int64_t limit_us)
{
    int64_t wakeup_at_us = loop_next_wakeup_us(net->time->loop);
    int64_t skip_us = (wakeup_at_us < limit_us ? wakeup_at_us : limit_us) - host_monotonic_us();

    return skip_us > 0 && real_waits_await_threads(&net->real_waits, call->is_over, call->ctx, skip_us);
}

/* Any of the event loop's events could be for a child. Returns false if there is no child. */
static bool await_children(struct virtual_net *net)
{
    uint64_t activity = net->time->loop->activity;

    /* Children that were idle stay so until the program has run. */
    if (activity == net->checked_activity)
        return true;
    if (!real_waits_has_running_child())
        return false;

    if (is_cluster_on_this_thread()) {
        net->checked_activity = activity;
        real_waits_await_children(&net->real_waits);
    }
    return true;
}

static void add_known_descriptor(void *ctx, int fd)
{
    struct buffer *known = ctx;

    while (known->size <= (size_t)fd)
        buffer_add_char(known, false);
    known->data[fd] = true;
}

static bool has_unknown_descriptor(const struct event *event, void *ctx)
{
    const struct buffer *known = ctx;
    int fd = event_get_fd(event);

    if (event_peek_is_internal(event) || (event_get_events(event) & (EV_READ | EV_WRITE | EV_CLOSED)) == 0)
        return false;
    return (size_t)fd >= known->size || !known->data[fd];
}

/* Returns true if the event loop watches anything but the nodes' ports and socket pairs. */
static bool watches_other_descriptors(struct virtual_net *net)
{
    struct buffer *known = &net->known_fds;

    if (known->size > 0)
        memset(known->data, false, known->size);

    node_ports_visit_sockets(net->ports, add_known_descriptor, known);
    LIST_FOR_EACH (struct pair, pair, &net->pairs, in_net) {
        add_known_descriptor(known, pair->node_fd);

        /* The program may have reused the number of a descriptor that it has closed. */
        if (pair->session != NULL && !pair->session->has_input_ended)
            add_known_descriptor(known, pair->client_fd);
    }
    return event_peek_has_descriptor(net->time->base, has_unknown_descriptor, known);
}

bool virtual_net_prepare_to_skip(struct virtual_net *net)
{
    bool has_child = await_children(net);
    bool has_other_descriptor = watches_other_descriptors(net);

    if (has_other_descriptor)
        virtual_time_flush_loopback(net->time);
    net->time->is_flushed = true;
    return has_child || has_other_descriptor;
}

/* Runs the cluster until the call is over or has timed out. `is_ready` is true if it is over already. */
static void run_until_over(struct virtual_net *net, const struct blocking_call *call, bool is_ready)
{
    int64_t deadline_us = call->timeout_us < 0 ? INT64_MAX : host_monotonic_us() + call->timeout_us;

    /* Threads that are idle stay so until the program has run, so a long wait examines them only once. */
    bool may_race_node = !is_ready && call->awaits == AWAITS_OUTPUT && call->includes_node;
    bool has_active_thread = may_race_node && !real_waits_are_threads_idle(&net->real_waits);

    /* A thread may have answered just before it became idle. */
    if (may_race_node)
        is_ready = is_call_over(call);

    /* Run at least once, so that a program whose calls all return at once cannot stop the clock. */
    do {
        int64_t limit_us = watchdog_begin_blocked_iteration(net->watchdog);
        bool has_io = poll_pairs(net) || is_ready;

        if (deadline_us < limit_us)
            limit_us = deadline_us;
        if (has_active_thread && !has_io)
            has_io = await_threads_beside_node(net, call, limit_us);

        virtual_time_run_blocked(net->time, has_io, limit_us);
        watchdog_end_blocked_iteration(net->watchdog);
        is_ready = is_call_over(call);
    } while (!is_ready && host_monotonic_us() < deadline_us);
}

bool mockd_internal_block(const struct blocking_call *call)
{
    if (!is_cluster_on_this_thread() || thread_net->watchdog->cluster->log.in_callback)
        return false;

    int saved_errno = errno;

    thread_net->time->may_be_polling = true;

    /* This comes first, because whether the output has already arrived depends on the child's speed. */
    if (call->awaits == AWAITS_OUTPUT)
        real_waits_await_output(&thread_net->real_waits, call->has_hung_up, call->ctx);

    bool is_ready = is_call_over(call) || await_real_time(thread_net, call);

    /* The program may now hold a lock that its `stop` function needs. */
    if (is_ready && call->awaits == AWAITS_THREAD) {
        errno = saved_errno;
        return true;
    }

    /* If this reads a client's last requests, poll_pairs reads the close before they are served. */
    virtual_net_notice_closes(thread_net);
    run_until_over(thread_net, call, is_ready);

    errno = saved_errno; /* a program may sleep before it examines an earlier error */
    return true;
}

/* ---- Construction and destruction ---- */

struct virtual_net *virtual_net_new(const struct node_ports *ports, struct watchdog *watchdog)
{
    struct virtual_net *net = xcalloc(1, sizeof(*net));

    assert(thread_net == NULL);
    if (!ready_set_init(&net->node_ends)) {
        free(net);
        return NULL;
    }

    net->ports = ports;
    net->time = watchdog->time;
    net->watchdog = watchdog;
    net->pid = getpid();
    list_init(&net->pairs);
    real_waits_init(&net->real_waits, watchdog);
    net->checked_activity = UINT64_MAX;
    thread_net = net;
    return net;
}

void virtual_net_free(struct virtual_net *net)
{
    if (net == NULL)
        return;

    assert(net == thread_net);
    LIST_FOR_EACH_SAFE (struct pair, pair, &net->pairs, in_net)
        pair_drain_and_free(pair);
    ready_set_fini(&net->node_ends);
    real_waits_fini(&net->real_waits);
    buffer_fini(&net->known_fds);
    thread_net = NULL;
    free(net);
}
