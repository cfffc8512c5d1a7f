/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/socket.h"

#include "mockd/harness.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/os/kernel_io.h"

#include <errno.h>
#include <event2/event.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

/* A larger read would execute requests that Disque drops if their client closes the connection. */
enum { READ_SIZE = RESP_READ_AHEAD_SIZE };

enum { DRAIN_READS_MAX = 128 };

/* A writable TCP socket has at least a third of its send buffer free, which is more than this. */
enum { BATCH_BYTES_MAX = 8192 };

/* How long a reset may take to arrive. On the loopback interface, it normally does before send(2) returns. */
static const struct timespec reset_timeout = {.tv_nsec = 50 * 1000 * 1000};

struct socket {
    struct session session;
    int fd;
    struct event *readable;
    struct event *writable;
    bool is_reading; /* true if the `readable` event is enabled */
    bool is_tcp;
    bool has_awaited_reset; /* true once detect_reset has had to wait */

    struct batch batch;
    struct buffer batched; /* replies that count as sent, but that the kernel does not have yet */

    const struct socket_hooks *hooks; /* may be NULL */
    void *hooks_ctx;
};

static void set_read_enabled(struct socket *socket, bool is_reading)
{
    if (is_reading == socket->is_reading)
        return;
    socket->is_reading = is_reading;
    if (is_reading)
        event_add(socket->readable, NULL);
    else
        event_del(socket->readable);
}

static void await_writable(struct socket *socket)
{
    event_add(socket->writable, NULL);
    if (socket->hooks != NULL)
        socket->hooks->on_full(socket->hooks_ctx);
}

/* This is faster than kernel_send. With MSG_DONTWAIT, libmockd-clock usually passes it straight on. */
static ssize_t send_bytes(const struct socket *socket, struct bytes bytes)
{
    return send(socket->fd, bytes.data, bytes.size, MSG_DONTWAIT | MSG_NOSIGNAL);
}

static bool is_transient_error(int error)
{
    return error == EAGAIN || error == EWOULDBLOCK || error == EINTR;
}

/* Handles the result of recv(2), whose `error` applies if `size` is negative. */
static void handle_input(struct socket *socket, const char *bytes, ssize_t size, int error)
{
    struct session *session = &socket->session;

    if (size > 0) {
        session_feed(session, bytes, (size_t)size);
        set_read_enabled(socket, session_accepts_input(session));
    } else if (size == 0) {
        set_read_enabled(socket, false);
        session_end_input(session);
    } else if (!is_transient_error(error)) {
        set_read_enabled(socket, false);
        session_report_disconnect(session);
    }
}

static void on_readable(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct socket *socket = ctx;
    char bytes[READ_SIZE];
    ssize_t size;

    host_begin_callback(socket->session.loop); /* requests are executed after the current callback returns */
    size = kernel_recv(socket->fd, bytes, sizeof(bytes), MSG_DONTWAIT);
    handle_input(socket, bytes, size, errno);
}

static void on_writable(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct socket *socket = ctx;

    host_begin_callback(socket->session.loop);
    loop_wake(socket->session.loop, &socket->session);
}

bool socket_poll(struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);
    bool is_writing = event_pending(socket->writable, EV_WRITE, NULL) != 0;

    if (is_writing && kernel_poll(socket->fd, POLLOUT) != 0) {
        event_del(socket->writable);
        host_begin_direct_call(session->loop);
        loop_wake(session->loop, session);
        return true;
    }
    if (!socket->is_reading)
        return false;

    char bytes[READ_SIZE];
    ssize_t size = kernel_recv(socket->fd, bytes, sizeof(bytes), MSG_DONTWAIT);
    int error = errno;

    if (size < 0 && is_transient_error(error))
        return false;
    host_begin_direct_call(session->loop);
    handle_input(socket, bytes, size, error);
    return true;
}

/* ---- Batches ---- */

static bool is_batch_open(const struct socket *socket)
{
    return !list_is_empty(&socket->batch.in_loop);
}

/* Opens a batch if more requests are waiting. Returns true if one is open. */
static bool open_batch(struct socket *socket)
{
    struct session *session = &socket->session;

    if (is_batch_open(socket))
        return true;

    /* On the shared clock, the sizes of the writes to a socket pair affect the order of events. */
    if (!socket->is_tcp || !loop_allows_batches(session->loop))
        return false;
    if (session_unread_size(session) == 0 || socket->batched.size > 0)
        return false;

    /* Jobs must not count as delivered to a client that has left; see send_output. */
    if (kernel_poll(socket->fd, POLLOUT | POLLRDHUP) != POLLOUT)
        return false;

    loop_open_batch(session->loop, &socket->batch);
    return true;
}

/* Returns false if the output must be sent by itself. */
static bool add_to_batch(struct socket *socket, struct bytes output)
{
    if (socket->batched.size + output.size > BATCH_BYTES_MAX)
        loop_flush_batches(socket->session.loop);
    if (output.size > BATCH_BYTES_MAX || !open_batch(socket))
        return false;
    buffer_add(&socket->batched, output.data, output.size);
    return true;
}

static void flush_batch(struct batch *batch)
{
    struct socket *socket = container_of(batch, struct socket, batch);

    if (socket->batched.size == 0)
        return;

    ssize_t size = send_bytes(socket, buffer_bytes(&socket->batched));

    if (size >= 0)
        buffer_consume(&socket->batched, (size_t)size);
    else if (!is_transient_error(errno))
        socket->batched.size = 0; /* the next read or write fails too, and tells the session */

    if (socket->batched.size > 0) /* the kernel is short of memory */
        await_writable(socket);
}

/* ---- Sending ---- */

static bool is_peer_shut_down(const struct socket *socket)
{
    return kernel_poll(socket->fd, POLLRDHUP) != 0;
}

/* Returns true if the client has closed the connection or shut down its sending side. The node may not have
 * read that far yet. The poll that opens a batch answers this for all of its requests. */
static bool has_peer_shut_down(const struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);

    return !open_batch(socket) && is_peer_shut_down(socket);
}

/* Returns true if the client answers the data that was just sent with a reset instead of accepting it. */
static bool detect_reset(struct socket *socket)
{
    struct pollfd pollfd = {.fd = socket->fd}; /* a reset is reported without being requested */
    struct timespec timeout = {0};
    int unacknowledged_bytes;

    if (ioctl(socket->fd, TIOCOUTQ, &unacknowledged_bytes) == 0 && unacknowledged_bytes == 0)
        return false;

    /* Waiting stalls the whole cluster, so wait at most once per connection. */
    if (!socket->has_awaited_reset)
        timeout = reset_timeout;
    socket->has_awaited_reset = true;

    /* libmockd-clock would turn the timeout of poll(2) into virtual time. */
    return ppoll(&pollfd, 1, &timeout, NULL) > 0;
}

/* Like send(2), but fails with EPIPE if a job or its ID is written after the client closed the connection.
 *
 * A Unix socket does that by itself, whereas TCP accepts the first such write. End-of-file proves nothing,
 * because a client that has shut down only its sending side still receives replies. Only the reset that
 * follows the write tells the two apart. */
static ssize_t send_output(struct socket *socket, struct bytes output)
{
    bool needs_proof = socket->is_tcp && receipts_are_pending(&socket->session.client.receipts);

    /* Test for a shutdown before sending. Afterwards, a reset could also come from a client that has read the
     * reply and then closed the connection. */
    bool may_be_closed = needs_proof && is_peer_shut_down(socket);
    ssize_t size = send_bytes(socket, output);

    if (size > 0 && may_be_closed && detect_reset(socket)) {
        errno = EPIPE;
        return -1;
    }
    return size;
}

static void send_without_batch(struct socket *socket, struct bytes output)
{
    struct session *session = &socket->session;

    loop_flush_batches(session->loop);
    if (socket->batched.size > 0)
        return;

    ssize_t size = send_output(socket, output);

    if (size >= 0)
        session_consume_output(session, (size_t)size);
    else if (!is_transient_error(errno))
        session_report_failed_write(session);

    if (session_peek_output(session).size > 0 && session_can_send(session))
        await_writable(socket);
}

/* Sends as much pending output as the socket accepts, then pauses or resumes reading as the session needs. */
static void socket_send(struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);
    struct bytes output = session_peek_output(session);

    session->loop->outputs++;
    if (!is_batch_open(socket))
        flush_batch(&socket->batch); /* whatever the kernel left over */

    if (session_can_send(session) && output.size > 0) {
        if (add_to_batch(socket, output))
            session_consume_output(session, output.size);
        else
            send_without_batch(socket, output);
    }

    /* Check again, because sending may have ended the session. */
    if (session_can_send(session))
        set_read_enabled(socket, !session->has_input_ended && session_accepts_input(session));
}

/* ---- Closing and opening ---- */

/* Discards unread input, which would make the kernel reset the connection on close. The client could then
 * lose the last replies. */
static void discard_input(int fd)
{
    char bytes[READ_SIZE];

    for (int i = 0; i < DRAIN_READS_MAX; i++)
        if (kernel_recv(fd, bytes, sizeof(bytes), MSG_DONTWAIT) <= 0)
            break;
}

static bool is_unix_socket(int fd)
{
    int family = AF_UNSPEC;

    getsockopt(fd, SOL_SOCKET, SO_DOMAIN, &family, &(socklen_t){sizeof(family)});
    return family == AF_UNIX;
}

/* Ends the connection and closes `fd`. close(2) alone would leave the connection open for as long as a forked
 * child of the program has a copy of the descriptor. */
static void close_connection(int fd, bool is_reset)
{
    const struct sockaddr no_address = {.sa_family = AF_UNSPEC};

    if (is_reset && !is_unix_socket(fd)) {
        /* shutdown(2) would send a FIN, whereas connecting to no address sends a reset. On kernels that do
         * not support this, SO_LINGER makes close(2) send it. */
        (void)connect(fd, &no_address, sizeof(no_address));
        setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    } else {
        shutdown(fd, SHUT_RDWR);
    }
    close(fd);
}

static void socket_free(struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);
    bool is_reset = session->end == SESSION_RESET;

    session->loop->outputs++;
    loop_flush_batches(session->loop);
    buffer_fini(&socket->batched);
    event_free(socket->readable);
    event_free(socket->writable);

    if (!is_reset)
        discard_input(socket->fd);
    if (socket->hooks != NULL)
        socket->hooks->on_close(socket->hooks_ctx, is_reset);
    else
        close_connection(socket->fd, is_reset);
    free(socket);
}

/* Records the peer address for CLIENT LIST and CLIENT KILL. Unix sockets have no such address. */
static void set_peer_address(struct client *client, int fd)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    char host[NI_MAXHOST], port[NI_MAXSERV];

    if (getpeername(fd, (struct sockaddr *)&address, &size) != 0 || address.ss_family == AF_UNIX)
        return;
    if (getnameinfo((struct sockaddr *)&address, size, host, sizeof(host), port, sizeof(port),
                    NI_NUMERICHOST | NI_NUMERICSERV) != 0)
        return;

    bool is_v6 = strchr(host, ':') != NULL;

    snprintf(client->address, sizeof(client->address), is_v6 ? "[%s]:%s" : "%s:%s", host, port);
}

struct session *socket_start_session(struct loop *loop, struct node *node, int fd, const char *name)
{
    static const struct transport transport = {
        .send = socket_send, .free = socket_free, .has_peer_shut_down = has_peer_shut_down};
    struct socket *socket = xcalloc(1, sizeof(*socket));

    evutil_make_socket_nonblocking(fd);
    socket->fd = fd;
    socket->is_tcp = !is_unix_socket(fd);
    socket->batch.flush = flush_batch;
    list_init(&socket->batch.in_loop);
    socket->readable =
        abort_if_null(event_new(host_get_event_base(loop), fd, EV_READ | EV_PERSIST, on_readable, socket));
    socket->writable = abort_if_null(event_new(host_get_event_base(loop), fd, EV_WRITE, on_writable, socket));

    session_init(&socket->session, loop, node, &transport, name);
    session_report_change(&socket->session, SESSION_OPENED);
    if (node != NULL)
        set_peer_address(&socket->session.client, fd);
    set_read_enabled(socket, true);
    return &socket->session;
}

void socket_set_hooks(struct session *session, const struct socket_hooks *hooks, void *ctx)
{
    struct socket *socket = container_of(session, struct socket, session);

    socket->hooks = hooks;
    socket->hooks_ctx = ctx;
}

int mockd_connect_fd(struct mockd *cluster, const char *name)
{
    int index = mockd_node_index(cluster, name);
    const char *conn_name = cluster_conn_name(name);
    bool is_helper = session_is_helper_name(conn_name);
    int ends[2];

    if (index < 0)
        return -1;

    const struct process *process = &cluster->processes[index];
    bool is_ignored = process_ignores_client(process, is_helper);

    if (!is_ignored && !process_accepts_client(process, is_helper))
        return -1;
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0) {
        cluster->socket_pair_error = errno;
        return -1;
    }

    if (is_ignored)
        socket_start_session(cluster->loop, NULL, ends[1], "")->end = SESSION_HUNG;
    else
        socket_start_session(cluster->loop, process->node, ends[1], conn_name);
    return ends[0];
}

int mockd_socket_pair_error(const struct mockd *cluster)
{
    return cluster->socket_pair_error;
}
