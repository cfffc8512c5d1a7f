/* SPDX-License-Identifier: MIT */
/* Tests the cluster bus port, which accepts connections from nodes in other processes (docs/bus.md). The
 * tests run in virtual time and act as the remote peer. */
#include "mockd/clock.h"
#include "mockd/cluster/cluster.h"
#include "mockd/conn/loop.h"
#include "mockd/server/host.h"
#include "mockd/server/host_time.h"
#include "mockd/server/node_ports.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { MB = 1 << 20, CHUNK_SIZE = 1 << 15, LONG_MS = 3600000, BUS_PORT_OFFSET = 10000, HEADER_SIZE = 144 };
enum { PING = 0, PONG = 1, MEET = 2, REPLJOB = 4 };

#define PEER_ID "0123456789012345678901234567890123456789"

struct fixture {
    struct event_base *base;
    struct loop *loop;
    struct listen_options listening;
    struct mockd_options options;
    struct node_ports *listeners;
    struct mockd *cluster;
    struct buffer log;
};

static void record_event(void *ctx, const char *line)
{
    buffer_printf(ctx, "%s\n", line);
}

static int set_up_nodes(void **state, int nodes)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    char error[NODE_PORTS_ERROR_SIZE];
    struct cluster_options cluster_options;

    f->base = event_base_new();
    f->loop = loop_new();
    f->listening = (struct listen_options){.hosts = "127.0.0.1 127.0.0.2", .has_bus = true};
    f->options = (struct mockd_options){.nodes = nodes, .on_event = record_event, .event_ctx = &f->log};
    assert_null(host_attach(f->loop, f->base, mockd_set_clock, 1));
    f->listeners = node_ports_new(&f->listening, &f->options, f->loop);
    assert_true(node_ports_reserve(f->listeners, f->options.nodes, error));
    cluster_options = (struct cluster_options){.options = f->options, .time = host_sample_real_time(1)};
    cluster_options.time.is_exact = true;
    node_ports_configure_cluster(f->listeners, &cluster_options);
    f->cluster = cluster_new(&cluster_options);
    node_ports_open(f->listeners, f->cluster);
    *state = f;
    return 0;
}

static int set_up_one_node(void **state)
{
    return set_up_nodes(state, 1);
}

static int set_up_two_nodes(void **state)
{
    return set_up_nodes(state, 2);
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    mockd_free(f->cluster);
    node_ports_free(f->listeners);
    loop_free(f->loop);
    event_base_free(f->base);
    buffer_fini(&f->log);
    free(f);
    return 0;
}

/* ---- Virtual time ---- */

static int64_t now_us(void)
{
    return host_sample_real_time(1).unix_time_us;
}

static void on_ready(evutil_socket_t fd, short what, void *revents)
{
    *(short *)revents = what;
}

/* Runs the cluster until `fd` is ready or `ms` milliseconds have elapsed. Returns true if `fd` is ready. */
static bool wait_for(struct fixture *f, int fd, short events, int ms)
{
    short revents = 0;
    struct event *event;

    if (fd >= 0)
        evutil_make_socket_nonblocking(fd);
    event = event_new(f->base, fd, events, on_ready, &revents);
    event_add(event, &(struct timeval){ms / 1000, ms % 1000 * 1000});
    while (revents == 0)
        event_base_loop(f->base, EVLOOP_ONCE);
    event_free(event);
    return revents != EV_TIMEOUT;
}

static void advance_ms(struct fixture *f, int ms)
{
    assert_false(wait_for(f, -1, 0, ms));
}

/* ---- Socket I/O ---- */

static struct sockaddr_in loopback_address(int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int connect_port(int port)
{
    struct sockaddr_in address = loopback_address(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), rcvbuf_size = 65536;

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &rcvbuf_size, sizeof(rcvbuf_size)), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

/* Connects to the node's bus port and returns the socket. */
static int connect_bus(const struct fixture *f, int node)
{
    return connect_port(mockd_node_port(f->cluster, node) + BUS_PORT_OFFSET);
}

/* Sends `bytes` in chunks. The cluster reads each chunk immediately, so the virtual clock does not advance.
 * Returns false if the connection was closed. */
static bool try_send(struct fixture *f, int fd, const char *bytes, size_t size)
{
    while (size > 0) {
        ssize_t count = send(fd, bytes, size < CHUNK_SIZE ? size : CHUNK_SIZE, MSG_DONTWAIT | MSG_NOSIGNAL);

        if (count < 0 && errno != EAGAIN)
            return false;
        event_base_loop(f->base, EVLOOP_ONCE);
        bytes += count > 0 ? count : 0;
        size -= count > 0 ? (size_t)count : 0;
    }
    return true;
}

static void send_all(struct fixture *f, int fd, const char *bytes, size_t size)
{
    assert_true(try_send(f, fd, bytes, size));
}

static void recv_all(struct fixture *f, int fd, char *bytes, size_t size)
{
    while (size > 0) {
        ssize_t count;

        assert_true(wait_for(f, fd, EV_READ, LONG_MS));
        count = recv(fd, bytes, size, MSG_DONTWAIT);
        assert_true(count > 0);
        bytes += count;
        size -= (size_t)count;
    }
}

/* Asserts that the cluster closes the connection after exactly `ms` milliseconds without sending data. */
static void assert_closed_after(struct fixture *f, int fd, int ms)
{
    int64_t start_us = now_us();
    char byte;

    assert_true(wait_for(f, fd, EV_READ, LONG_MS));
    assert_true(recv(fd, &byte, 1, MSG_DONTWAIT) <= 0);
    assert_int_equal(now_us() - start_us, (int64_t)ms * 1000);
    close(fd);
}

static void write_prefix(char prefix[8], uint32_t size)
{
    size = htonl(size);
    memcpy(prefix, "DbuZ", 4);
    memcpy(prefix + 4, &size, 4);
}

/* Builds a header-only message from a remote peer whose client port is `port`. */
static void write_header(char message[HEADER_SIZE], int type, int port)
{
    memset(message, 0, HEADER_SIZE);
    write_prefix(message, HEADER_SIZE);
    message[9] = 1; /* protocol version */
    message[13] = (char)type;
    memcpy(message + 16, PEER_ID, 40);
    message[136] = (char)(port >> 8);
    message[137] = (char)port;
}

static void send_header(struct fixture *f, int fd, int type, int port)
{
    char message[HEADER_SIZE];

    write_header(message, type, port);
    send_all(f, fd, message, sizeof(message));
}

/* Asserts that the next message on `fd` is a header-only message of the given type from `node`. */
static void assert_receives(struct fixture *f, int fd, int type, int node)
{
    char message[HEADER_SIZE], expected[HEADER_SIZE];

    recv_all(f, fd, message, sizeof(message));
    write_header(expected, type, mockd_node_port(f->cluster, node));
    memcpy(expected + 16, mockd_node_id(f->cluster, node), 40);
    expected[139] = 4; /* sender flags: MYSELF */
    assert_memory_equal(message, expected, sizeof(message));
}

/* ---- Message framing ---- */

#define SET_UP    set_up_two_nodes
#define TEAR_DOWN tear_down

TEST(fragmented_message_is_reassembled, struct fixture *f)
{
    char messages[2 * HEADER_SIZE];
    int peer = connect_bus(f, 0);

    write_header(messages, PING, 1);
    write_header(messages + HEADER_SIZE, PING, 1);
    for (size_t i = 0; i < HEADER_SIZE; i++) {
        send_all(f, peer, messages + i, 1);
        advance_ms(f, 50);
    }
    assert_receives(f, peer, PONG, 0);
    advance_ms(f, 60000); /* no timeout applies between messages */
    send_all(f, peer, messages, sizeof(messages));
    assert_receives(f, peer, PONG, 0);
    assert_receives(f, peer, PONG, 0);
    close(peer);
}

/* A process that resumes after a pause may have unread messages on two connections from the same node. The
 * messages on the older connection must be processed first. */
TEST(older_connection_is_drained_first, struct fixture *f)
{
    enum { COUNT = 60 };
    char messages[COUNT * HEADER_SIZE];
    int first = connect_bus(f, 0), second = connect_bus(f, 0);

    for (int i = 0; i < COUNT; i++)
        write_header(messages + i * HEADER_SIZE, PING, 1);
    assert_int_equal(send(first, messages, sizeof(messages), 0), sizeof(messages));
    assert_int_equal(send(second, messages, HEADER_SIZE, 0), HEADER_SIZE);
    assert_receives(f, second, PONG, 0);
    assert_int_equal(recv(first, messages, sizeof(messages), MSG_DONTWAIT), sizeof(messages));
    close(first);
    close(second);
}

TEST(invalid_message_size_closes_connection, struct fixture *f)
{
    static const uint32_t sizes[] = {0, HEADER_SIZE - 1, (513 << 20) + 1, UINT32_MAX};
    char prefix[8];

    FOR_EACH_ROW (i, sizes) {
        int peer = connect_bus(f, 0);

        send_header(f, peer, PING, 1);
        assert_receives(f, peer, PONG, 0);
        write_prefix(prefix, sizes[i]);
        send_all(f, peer, prefix, sizeof(prefix));
        assert_closed_after(f, peer, 0);
    }
}

/* ---- Unknown peers ---- */

/* Remote nodes are identified by port, so each port counts as a separate node. */
TEST(remote_nodes_are_limited_to_10000, struct fixture *f)
{
    enum { MAX_NODES = 10000, BATCH_SIZE = 100 };
    char messages[BATCH_SIZE * HEADER_SIZE];
    int peer = connect_bus(f, 0);

    for (int port = 1; port <= MAX_NODES; port += BATCH_SIZE) {
        for (int i = 0; i < BATCH_SIZE; i++)
            write_header(messages + i * HEADER_SIZE, PING, port + i);
        send_all(f, peer, messages, sizeof(messages));
        recv_all(f, peer, messages, sizeof(messages));
    }
    send_header(f, peer, PING, MAX_NODES + 1); /* ignored because it exceeds the limit */
    advance_ms(f, 1000);
    assert_int_equal(recv(peer, &(char){0}, 1, MSG_DONTWAIT), -1);
    send_header(f, peer, PING, MAX_NODES);
    assert_receives(f, peer, PONG, 0);
    close(peer);
}

TEST(crash_closes_only_crashed_node_connections, struct fixture *f)
{
    int peers[] = {connect_bus(f, 0), connect_bus(f, 0), connect_bus(f, 1), connect_bus(f, 1)};

    for (int i = 0; i < 2; i++) {
        send_header(f, peers[2 * i], PING, 1);
        assert_receives(f, peers[2 * i], PONG, i);
    }
    assert_int_equal(mockd_step(f->cluster, "crash A", NULL), 0);
    for (int i = 0; i < 2; i++)
        assert_closed_after(f, peers[i], 0);
    for (int i = 2; i < 4; i++) {
        send_header(f, peers[i], PING, 1);
        assert_receives(f, peers[i], PONG, 1);
        close(peers[i]);
    }
}

/* ---- Peers that join the cluster ---- */

/* Listens on the bus port for client port `port`, or on any free port if it is 0. Returns the client port. */
static int listen_on_bus_port(int *fd, int port)
{
    struct sockaddr_in address = loopback_address(port != 0 ? port + BUS_PORT_OFFSET : 0);
    socklen_t size = sizeof(address);

    *fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    /* Skip SO_REUSEADDR for port 0, because Linux would then favor low ports, which may all be unusable. */
    assert_int_equal(setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &(int){port != 0}, sizeof(int)), 0);
    assert_int_equal(bind(*fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(listen(*fd, 8), 0);
    assert_int_equal(getsockname(*fd, (struct sockaddr *)&address, &size), 0);
    return ntohs(address.sin_port) - BUS_PORT_OFFSET;
}

/* Listens on a free bus port, retrying until the port exceeds BUS_PORT_OFFSET. Returns the client port. */
static int peer_listen(int *fd)
{
    int port;

    while ((port = listen_on_bus_port(fd, 0)) <= 0)
        close(*fd);
    return port;
}

/* Waits for the node to connect to `listener` and returns the accepted socket. */
static int accept_from_node(struct fixture *f, int listener)
{
    int fd;

    assert_true(wait_for(f, listener, EV_READ, LONG_MS));
    fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    assert_true(fd >= 0);
    return fd;
}

/* Joins the single-node cluster as a remote peer (docs/bus.md, §2). Returns the connection opened by the
 * node, and stores the connection opened by the test in `to_node`. */
static int peer_join(struct fixture *f, int listener, int port, int *to_node)
{
    int conn;

    *to_node = connect_bus(f, 0);
    send_header(f, *to_node, MEET, port);
    assert_receives(f, *to_node, PONG, 0);
    conn = accept_from_node(f, listener);
    assert_receives(f, conn, PING, 0);
    send_header(f, conn, PONG, port);
    advance_ms(f, 200); /* let the node update its list of reachable peers */
    return conn;
}

TEST_WITH(node_reconnects_to_port_from_latest_heartbeat, set_up_one_node, tear_down, struct fixture *f)
{
    int first, second, to_node, conn, first_port = peer_listen(&first), second_port = peer_listen(&second);

    conn = peer_join(f, first, first_port, &to_node);
    send_header(f, to_node, PING, second_port);
    assert_receives(f, to_node, PONG, 0);
    assert_closed_after(f, conn, 0);
    conn = accept_from_node(f, second);
    assert_receives(f, conn, PING, 0);
    close(conn);
    close(to_node);
    close(first);
    close(second);
}

/* Returns the number of occurrences of `text` in the event log. */
static int count_events(const struct fixture *f, const char *text)
{
    int count = 0;

    for (const char *at = f->log.data; (at = strstr(at, text)) != NULL; at++)
        count++;
    return count;
}

enum { TICK_MS = 100 };

TEST_WITH(node_reconnects_on_next_tick, set_up_one_node, tear_down, struct fixture *f)
{
    int listener, to_node, port = peer_listen(&listener), conn = peer_join(f, listener, port, &to_node);
    int64_t start_us = now_us();

    close(conn);
    conn = accept_from_node(f, listener);
    assert_in_range(now_us() - start_us, 1, TICK_MS * 1000);
    assert_receives(f, conn, PING, 0);
    send_header(f, conn, PONG, port);
    assert_int_equal(count_events(f, " lost\n"), 1);
    close(listener);
    close(conn);
    close(to_node);
}

/* Closes `fd` without leaving it in TIME_WAIT. Otherwise, an attempt from the same source port would be
 * refused only after a SYN retransmission, which takes real time. */
static void reset_connection(int fd)
{
    struct linger linger = {.l_onoff = 1, .l_linger = 0};

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)), 0);
    close(fd);
}

TEST_WITH(node_retries_refused_connection_on_next_tick, set_up_one_node, tear_down, struct fixture *f)
{
    int listener, to_node, port = peer_listen(&listener), conn = peer_join(f, listener, port, &to_node);
    int64_t start_us;

    /* Refuse connections but keep the port, or the node could get it as a source port and connect to itself.
     * Only a port that was bound by number stays reserved after shutdown. */
    close(listener);
    assert_int_equal(listen_on_bus_port(&listener, port), port);
    assert_int_equal(shutdown(listener, SHUT_RD), 0);
    reset_connection(conn);
    advance_ms(f, 20 * TICK_MS);
    assert_int_equal(count_events(f, " lost\n"), 1);

    assert_int_equal(listen(listener, 8), 0);
    start_us = now_us();
    conn = accept_from_node(f, listener);
    assert_in_range(now_us() - start_us, 1, TICK_MS * 1000);
    assert_receives(f, conn, PING, 0);
    close(listener);
    close(conn);
    close(to_node);
}

/* Asserts that the node reports `host` as its own address in CLUSTER NODES. */
static void assert_node_address(struct fixture *f, const char *host)
{
    int client = connect_port(mockd_node_port(f->cluster, 0));
    char expected[64], nodes[512] = "";

    send_all(f, client, "CLUSTER NODES\r\n", 15);
    snprintf(expected, sizeof(expected), " %s:%d myself ", host, mockd_node_port(f->cluster, 0));
    assert_true(wait_for(f, client, EV_READ, LONG_MS));
    assert_true(recv(client, nodes, sizeof(nodes) - 1, MSG_DONTWAIT) > 0);
    assert_contains(nodes, expected);
    close(client);
}

/* A node adopts the local address of the inbound or outbound connection that carried the latest MEET. */
TEST_WITH(node_learns_own_address_from_latest_meet, set_up_one_node, tear_down, struct fixture *f)
{
    int listener, to_node, port = peer_listen(&listener), conn = peer_join(f, listener, port, &to_node);
    struct sockaddr_in second = loopback_address(mockd_node_port(f->cluster, 0) + BUS_PORT_OFFSET);
    int other = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    second.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
    assert_int_equal(connect(other, (struct sockaddr *)&second, sizeof(second)), 0);
    for (int i = 0; i < 2; i++) {
        assert_node_address(f, "127.0.0.1");
        send_header(f, other, MEET, port);
        assert_receives(f, other, PONG, 0);
        assert_node_address(f, "127.0.0.2");
        send_header(f, conn, MEET, port);
        assert_receives(f, conn, PONG, 0);
    }
    close(other);
    close(to_node);
    close(conn);
    close(listener);
}

/* Sends ADDJOB with REPLICATE 2 and a body too large for the socket buffers. Returns the client socket. */
static int add_large_job(struct fixture *f, bool is_async)
{
    enum { SIZE = 8 * MB };
    int client = connect_port(mockd_node_port(f->cluster, 0));
    struct buffer request = {0};

    buffer_printf(&request, "*%d\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n%0*d\r\n$1\r\n0\r\n", is_async ? 7 : 6,
                  SIZE, SIZE, 0);
    buffer_printf(&request, "$9\r\nREPLICATE\r\n$1\r\n2\r\n%s", is_async ? "$5\r\nASYNC\r\n" : "");
    send_all(f, client, request.data, request.size);
    buffer_fini(&request);
    return client;
}

/* Reads one bus message and returns its type, or -1 if the connection was closed. */
static int recv_message(struct fixture *f, int fd)
{
    static char rest[16 * MB];
    char prefix[8];
    uint32_t size;

    assert_true(wait_for(f, fd, EV_READ, LONG_MS));
    if (recv(fd, prefix, 1, MSG_PEEK) <= 0)
        return -1;
    recv_all(f, fd, prefix, sizeof(prefix));
    assert_memory_equal(prefix, "DbuZ", 4);
    memcpy(&size, prefix + 4, 4);
    assert_in_range(ntohl(size), HEADER_SIZE, sizeof(rest));
    recv_all(f, fd, rest, ntohl(size) - sizeof(prefix));
    return rest[13 - sizeof(prefix)];
}

TEST_WITH(sent_data_is_delivered_after_crash, set_up_one_node, tear_down, struct fixture *f)
{
    int listener, to_node, port = peer_listen(&listener), conn = peer_join(f, listener, port, &to_node);
    int client = add_large_job(f, true), jobs = 0, type;
    char reply[3], prefix[8];

    recv_all(f, client, reply, sizeof(reply));
    assert_memory_equal(reply, "+D-", 3);
    write_prefix(prefix, HEADER_SIZE);
    send_all(f, conn, prefix, sizeof(prefix)); /* send only the start of a message */
    assert_int_equal(mockd_step(f->cluster, "crash A", NULL), 0);
    advance_ms(f, 60000);
    while ((type = recv_message(f, conn)) >= 0)
        jobs += type == REPLJOB;
    assert_int_equal(jobs, 1);
    close(client);
    close(to_node);
    close(conn);
    close(listener);
}

TEST_WITH(replica_is_not_resent_during_backlog, set_up_one_node, tear_down, struct fixture *f)
{
    int listener, to_node, port = peer_listen(&listener), conn = peer_join(f, listener, port, &to_node);
    int client = add_large_job(f, false), type;

    advance_ms(f, 5000);
    assert_int_equal(count_events(f, " REPLJOB "), 2); /* logged on send and on delivery */
    for (int replicas = 0; replicas < 2; replicas += type == REPLJOB) {
        type = recv_message(f, conn);
        assert_true(type >= 0);
    }
    assert_true(count_events(f, " REPLJOB ") > 2);
    close(client);
    close(to_node);
    close(conn);
    close(listener);
}

RUN_TESTS
