/* SPDX-License-Identifier: MIT */
/* Tests the cluster bus port, which accepts connections from nodes in other processes
 * (docs/internals/bus-protocol.md). The tests run in virtual time and act as the remote peer. */
#include "mockd/clock.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/node_ports.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/shared_clock/program_loop.h"
#include "mockd/host/shared_clock/virtual_net.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/host/shared_clock/watchdog.h"
#include "tests/support/bus_message.h"
#include "tests/support/cluster_output.h"
#include "tests/support/served.h"

#include <errno.h>
#include <event2/event.h>
#include <netinet/tcp.h>
#include <unistd.h>

enum {
    MB = 1 << 20,
    CHUNK_SIZE = 32 * 1024,
    RECEIVE_BUFFER_SIZE = 64 * 1024,
    LISTEN_BACKLOG = 8,
    SOCKETS_MAX = 8,
    BUS_PORT_OFFSET = 10000, /* distance from a node's client port to its bus port */
    STRANGER_PORT = 1,       /* client port announced by a peer that never joins */
};

#define TIMEOUT_US (1 * HOURS)
#define SIGNATURE  "DbuZ"
#define PEER_ID    "0123456789012345678901234567890123456789"

enum { PREFIX_SIZE = offsetof(struct bus_header, version) }; /* a node validates these bytes first */
enum { PING = 0, PONG = 1, MEET = 2, REPLJOB = 4 };
enum { FLAG_MYSELF = 4 };

struct fixture {
    struct event_base *base;
    struct loop *loop;
    struct listen_options listening;
    struct mockd_options options;
    struct node_ports *listeners;
    struct mockd *cluster;
    struct virtual_time time;
    struct watchdog watchdog;
    struct virtual_net *net;
    struct program_loop program;
    struct buffer log;
    int sockets[SOCKETS_MAX]; /* closed after the test */
    int socket_count;
};

static void set_up_nodes(void **state, int nodes)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    char error[NODE_PORTS_ERROR_SIZE];
    struct cluster_options cluster_options;

    f->base = event_base_new();
    f->loop = loop_new();
    f->listening = (struct listen_options){.hosts = "127.0.0.1 127.0.0.2", .has_bus = true};
    f->options = (struct mockd_options){.nodes = nodes, .on_event = collect_event, .event_ctx = &f->log};
    host_attach(f->loop, f->base);
    assert_null(virtual_time_start(&f->time, f->loop, mockd_set_clock, 1));
    f->listeners = node_ports_new(&f->listening, &f->options, f->loop);
    assert_true(node_ports_reserve(f->listeners, f->options.nodes, error));

    cluster_options = (struct cluster_options){.options = f->options, .time = host_sample_real_time(1)};
    cluster_options.time.is_exact = true;
    node_ports_configure_cluster(f->listeners, &cluster_options);
    f->cluster = cluster_new(&cluster_options);
    node_ports_open(f->listeners, f->cluster);

    f->watchdog = (struct watchdog){.cluster = f->cluster, .time = &f->time};
    f->net = virtual_net_new(f->listeners, &f->watchdog);
    program_loop_start(&f->program, &f->time, f->net, &f->cluster->log);
}

static void set_up_one_node(void **state)
{
    set_up_nodes(state, 1);
}

static void set_up(void **state)
{
    set_up_nodes(state, 2);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < f->socket_count; i++)
        close(f->sockets[i]);
    mockd_free(f->cluster);
    node_ports_free(f->listeners);
    loop_free(f->loop);
    virtual_time_stop(&f->time);
    virtual_net_free(f->net);
    event_base_free(f->base);
    buffer_fini(&f->log);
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

/* Runs the cluster until `fd` is ready or the timeout expires. Returns true if `fd` is ready. */
static bool wait_for(struct fixture *f, int fd, short events, int64_t timeout_us)
{
    short revents = 0;
    struct event *event = event_new(f->base, fd, events, on_ready, &revents);

    event_add(event, &(struct timeval){.tv_sec = timeout_us / SECONDS, .tv_usec = timeout_us % SECONDS});
    while (revents == 0)
        event_base_loop(f->base, EVLOOP_ONCE);
    event_free(event);
    return revents != EV_TIMEOUT;
}

static void wait_until_readable(struct fixture *f, int fd)
{
    evutil_make_socket_nonblocking(fd);
    assert_true(wait_for(f, fd, EV_READ, TIMEOUT_US));
}

static void run_for(struct fixture *f, int64_t duration_us)
{
    assert_false(wait_for(f, -1, 0, duration_us));
}

/* ---- Socket I/O ---- */

/* Returns a connected socket, which the fixture closes. */
static int connect_to(struct fixture *f, const char *host, int port)
{
    struct sockaddr_in address = make_address(host, port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(f->socket_count < SOCKETS_MAX);
    f->sockets[f->socket_count++] = fd;

    set_option(fd, SOL_SOCKET, SO_RCVBUF, RECEIVE_BUFFER_SIZE);
    set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

static int connect_bus(struct fixture *f, int node)
{
    return connect_to(f, "127.0.0.1", mockd_node_port(f->cluster, node) + BUS_PORT_OFFSET);
}

/* Sends `data` in chunks. The cluster reads each chunk immediately, so the virtual clock does not advance. */
static void send_all(struct fixture *f, int fd, const void *data, size_t size)
{
    for (size_t sent = 0; sent < size;) {
        size_t chunk_size = size - sent < CHUNK_SIZE ? size - sent : CHUNK_SIZE;
        ssize_t count = send(fd, (const char *)data + sent, chunk_size, MSG_DONTWAIT | MSG_NOSIGNAL);

        if (count >= 0)
            sent += (size_t)count;
        else
            assert_int_equal(errno, EAGAIN);
        event_base_loop(f->base, EVLOOP_ONCE);
    }
}

static void recv_all(struct fixture *f, int fd, void *data, size_t size)
{
    for (size_t received = 0; received < size;) {
        wait_until_readable(f, fd);
        ssize_t count = recv(fd, (char *)data + received, size - received, MSG_DONTWAIT);

        assert_true(count > 0);
        received += (size_t)count;
    }
}

/* Waits until the cluster sends data or closes the connection. Returns false if it was closed. */
static bool wait_for_data(struct fixture *f, int fd)
{
    char byte;

    wait_until_readable(f, fd);
    return recv(fd, &byte, 1, MSG_PEEK) > 0;
}

static void assert_closed_immediately(struct fixture *f, int fd)
{
    int64_t start_us = now_us();

    assert_false(wait_for_data(f, fd));
    assert_int_equal(now_us(), start_us);
}

/* Builds a header-only message from a remote peer whose client port is `port`. */
static struct bus_header make_header(uint16_t type, int port)
{
    struct bus_header header = make_heartbeat(type);

    header.sender_port = htons((uint16_t)port);
    memcpy(header.sender_id, PEER_ID, sizeof(header.sender_id));
    return header;
}

static void send_header(struct fixture *f, int fd, uint16_t type, int port)
{
    const struct bus_header header = make_header(type, port);

    send_all(f, fd, &header, sizeof(header));
}

/* Sends only the signature and size of a message. */
static void send_prefix(struct fixture *f, int fd, uint32_t message_size)
{
    struct bus_header header = make_header(PING, STRANGER_PORT);

    header.size = htonl(message_size);
    send_all(f, fd, &header, PREFIX_SIZE);
}

/* Asserts that the next message on `fd` is a header-only message of the given type from `node`. */
static void assert_receives(struct fixture *f, int fd, uint16_t type, int node)
{
    struct bus_header expected = make_header(type, mockd_node_port(f->cluster, node));
    struct bus_header actual;

    memcpy(expected.sender_id, mockd_node_id(f->cluster, node), sizeof(expected.sender_id));
    expected.sender_flags = htons(FLAG_MYSELF);

    recv_all(f, fd, &actual, sizeof(actual));
    assert_memory_equal(&actual, &expected, sizeof(actual));
}

static void ping_node(struct fixture *f, int fd, int node)
{
    send_header(f, fd, PING, STRANGER_PORT);
    assert_receives(f, fd, PONG, node);
}

/* ---- Message framing ---- */

TEST(fragmented_message_is_reassembled, struct fixture *f)
{
    const struct bus_header ping = make_header(PING, STRANGER_PORT);
    const struct bus_header two_pings[] = {ping, ping};
    int peer = connect_bus(f, NODE_A);

    for (size_t i = 0; i < sizeof(ping); i++) {
        send_all(f, peer, (const char *)&ping + i, 1);
        run_for(f, 50 * MILLISECONDS);
    }
    assert_receives(f, peer, PONG, NODE_A);

    /* The fragments must leave behind no timeout or partial input that affects later messages. */
    run_for(f, 1 * MINUTES);
    send_all(f, peer, two_pings, sizeof(two_pings));
    assert_receives(f, peer, PONG, NODE_A);
    assert_receives(f, peer, PONG, NODE_A);
}

/* A process that resumes after a pause may have unread messages on two connections from the same node. The
 * messages on the older connection must be processed first. */
TEST(older_connection_is_drained_first, struct fixture *f)
{
    enum { COUNT = 60 };
    struct bus_header pings[COUNT];
    struct bus_header pongs[COUNT];
    int older = connect_bus(f, NODE_A);
    int newer = connect_bus(f, NODE_A);

    for (int i = 0; i < COUNT; i++)
        pings[i] = make_header(PING, STRANGER_PORT);
    assert_int_equal(send(older, pings, sizeof(pings), 0), sizeof(pings));
    assert_int_equal(send(newer, &pings[0], sizeof(pings[0]), 0), sizeof(pings[0]));

    assert_receives(f, newer, PONG, NODE_A);
    assert_int_equal(recv(older, pongs, sizeof(pongs), MSG_DONTWAIT), sizeof(pongs));
}

TEST(invalid_message_size_closes_connection, struct fixture *f)
{
    enum { LARGEST_VALID_SIZE = 513 * MB };
    static const uint32_t sizes[] = {0, sizeof(struct bus_header) - 1, LARGEST_VALID_SIZE + 1, UINT32_MAX};

    FOR_EACH_ROW (i, sizes) {
        int peer = connect_bus(f, NODE_A);

        ping_node(f, peer, NODE_A);
        send_prefix(f, peer, sizes[i]);
        assert_closed_immediately(f, peer);
    }
}

/* ---- Unknown peers ---- */

/* Remote nodes are identified by port, so each port counts as a separate node. */
TEST(remote_nodes_are_limited_to_10000, struct fixture *f)
{
    enum { MAX_NODES = 10000, BATCH_SIZE = 100 };
    struct bus_header pings[BATCH_SIZE];
    struct bus_header pongs[BATCH_SIZE];
    int peer = connect_bus(f, NODE_A);

    for (int port = 1; port <= MAX_NODES; port += BATCH_SIZE) {
        for (int i = 0; i < BATCH_SIZE; i++)
            pings[i] = make_header(PING, port + i);
        send_all(f, peer, pings, sizeof(pings));
        recv_all(f, peer, pongs, sizeof(pongs));
    }

    /* One more node is ignored, but a known one still gets a reply. */
    send_header(f, peer, PING, MAX_NODES + 1);
    assert_false(wait_for(f, peer, EV_READ, 1 * SECONDS));
    send_header(f, peer, PING, MAX_NODES);
    assert_receives(f, peer, PONG, NODE_A);
}

/* The bus learns of a connection only with its first message, so silent ones are closed separately. */
TEST(crash_closes_only_crashed_node_connections, struct fixture *f)
{
    int active_to_a = connect_bus(f, NODE_A);
    int silent_to_a = connect_bus(f, NODE_A);
    int active_to_b = connect_bus(f, NODE_B);
    int silent_to_b = connect_bus(f, NODE_B);

    ping_node(f, active_to_a, NODE_A);
    ping_node(f, active_to_b, NODE_B);
    run_passing_steps(f->cluster, "crash A");

    assert_closed_immediately(f, active_to_a);
    assert_closed_immediately(f, silent_to_a);
    ping_node(f, active_to_b, NODE_B);
    ping_node(f, silent_to_b, NODE_B);
}

/* ---- Peers that join the cluster ---- */

/* A remote node, played by the test. */
struct remote_peer {
    int port;      /* client port that it announces */
    int listener;  /* socket that listens on the corresponding bus port */
    int to_node;   /* connection opened by the peer, which the fixture closes */
    int from_node; /* connection opened by node A */
};

/* Listens on `port`, or on any free port if it is 0, and returns the socket. */
static int listen_on(int port)
{
    struct sockaddr_in address = loopback_address(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    /* For port 0, SO_REUSEADDR must follow the bind, or Linux would favor ports that are too low to use. */
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, port != 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    set_option(fd, SOL_SOCKET, SO_REUSEADDR, 1);
    assert_int_equal(listen(fd, LISTEN_BACKLOG), 0);
    return fd;
}

/* Returns a peer that listens on a free bus port. Retries until the port exceeds BUS_PORT_OFFSET. */
static struct remote_peer peer_listen(void)
{
    for (;;) {
        struct remote_peer peer = {.listener = listen_on(0)};

        peer.port = get_local_port(peer.listener) - BUS_PORT_OFFSET;
        if (peer.port > 0)
            return peer;
        close(peer.listener);
    }
}

/* Waits for node A to connect to the peer and send its first PING. */
static void peer_accept(struct fixture *f, struct remote_peer *peer)
{
    wait_until_readable(f, peer->listener);
    peer->from_node = accept4(peer->listener, NULL, NULL, SOCK_CLOEXEC);
    assert_true(peer->from_node >= 0);
    assert_receives(f, peer->from_node, PING, NODE_A);
}

/* Returns a peer that has joined the single-node cluster (docs/internals/bus-protocol.md, §2). */
static struct remote_peer peer_join(struct fixture *f)
{
    struct remote_peer peer = peer_listen();

    peer.to_node = connect_bus(f, NODE_A);
    send_header(f, peer.to_node, MEET, peer.port);
    assert_receives(f, peer.to_node, PONG, NODE_A);

    peer_accept(f, &peer);
    send_header(f, peer.from_node, PONG, peer.port);
    run_for(f, 2 * TICK_US); /* let the node update its list of reachable peers */
    return peer;
}

static void peer_close(const struct remote_peer *peer)
{
    close(peer->from_node);
    close(peer->listener);
}

TEST_WITH(node_reconnects_to_port_from_latest_heartbeat, set_up_one_node, tear_down, struct fixture *f)
{
    struct remote_peer peer = peer_join(f);
    struct remote_peer moved = peer_listen();

    send_header(f, peer.to_node, PING, moved.port);
    assert_receives(f, peer.to_node, PONG, NODE_A);

    assert_closed_immediately(f, peer.from_node);
    peer_accept(f, &moved);
    peer_close(&peer);
    peer_close(&moved);
}

static void assert_reconnects_on_next_tick(struct fixture *f, struct remote_peer *peer)
{
    int64_t start_us = now_us();

    wait_until_readable(f, peer->listener);
    assert_in_range(now_us() - start_us, 1, TICK_US);
    peer_accept(f, peer);
}

TEST_WITH(node_reconnects_on_next_tick, set_up_one_node, tear_down, struct fixture *f)
{
    struct remote_peer peer = peer_join(f);

    close(peer.from_node);
    assert_reconnects_on_next_tick(f, &peer);

    send_header(f, peer.from_node, PONG, peer.port);
    assert_int_equal(count_occurrences(f->log.data, " lost\n"), 1);
    peer_close(&peer);
}

/* Closes `fd` without leaving it in TIME_WAIT. Otherwise, an attempt from the same source port would be
 * refused only after a SYN retransmission, which takes real time. */
static void reset_connection(int fd)
{
    enable_reset_on_close(fd);
    close(fd);
}

TEST_WITH(node_retries_refused_connection_on_next_tick, set_up_one_node, tear_down, struct fixture *f)
{
    struct remote_peer peer = peer_join(f);

    /* Refuse connections but keep the port, or the node could get it as a source port and connect to itself.
     * Only a port that was bound by number stays reserved after shutdown. */
    close(peer.listener);
    peer.listener = listen_on(peer.port + BUS_PORT_OFFSET);
    assert_int_equal(shutdown(peer.listener, SHUT_RD), 0);

    reset_connection(peer.from_node);
    run_for(f, 20 * TICK_US);
    assert_int_equal(count_occurrences(f->log.data, " lost\n"), 1);

    assert_int_equal(listen(peer.listener, LISTEN_BACKLOG), 0);
    assert_reconnects_on_next_tick(f, &peer);
    peer_close(&peer);
}

/* Sends a request to node A on a new client connection, and returns its socket. */
static int send_request(struct fixture *f, const char *request)
{
    int client = connect_to(f, "127.0.0.1", mockd_node_port(f->cluster, NODE_A));

    send_all(f, client, request, strlen(request));
    return client;
}

static const char *read_reply(struct fixture *f, int client)
{
    char reply[512] = "";

    wait_until_readable(f, client);
    assert_true(recv(client, reply, sizeof(reply) - 1, MSG_DONTWAIT) > 0);
    return formatted("%s", reply);
}

/* Asserts that node A reports `host` as its own address. */
static void assert_node_address(struct fixture *f, const char *host)
{
    int client = send_request(f, "CLUSTER NODES\r\n");

    assert_contains(read_reply(f, client),
                    formatted(" %s:%d myself ", host, mockd_node_port(f->cluster, NODE_A)));
    shutdown(client, SHUT_RDWR);
}

/* A node adopts the local address of the inbound or outbound connection that carried the latest MEET. */
TEST_WITH(node_learns_own_address_from_latest_meet, set_up_one_node, tear_down, struct fixture *f)
{
    struct remote_peer peer = peer_join(f);
    int to_second_address = connect_to(f, "127.0.0.2", mockd_node_port(f->cluster, NODE_A) + BUS_PORT_OFFSET);

    assert_node_address(f, "127.0.0.1");

    /* Repeat the exchange, because every MEET on a connection counts, not just the first. */
    for (int i = 0; i < 2; i++) {
        send_header(f, to_second_address, MEET, peer.port);
        assert_receives(f, to_second_address, PONG, NODE_A);
        assert_node_address(f, "127.0.0.2");

        send_header(f, peer.from_node, MEET, peer.port);
        assert_receives(f, peer.from_node, PONG, NODE_A);
        assert_node_address(f, "127.0.0.1");
    }
    peer_close(&peer);
}

enum { LARGE_BODY_SIZE = 8 * MB }; /* too large for the socket buffers */

static const char *large_body(void)
{
    return formatted("%0*d", LARGE_BODY_SIZE, 0);
}

/* Reads bus messages up to and including the next REPLJOB. Returns false if the connection closes first. */
static bool receive_next_replica(struct fixture *f, int fd)
{
    static char payload[2 * LARGE_BODY_SIZE];
    struct bus_header header;

    while (wait_for_data(f, fd)) {
        recv_all(f, fd, &header, sizeof(header));
        assert_memory_equal(header.signature, SIGNATURE, sizeof(header.signature));
        assert_in_range(ntohl(header.size), sizeof(header), sizeof(payload));

        recv_all(f, fd, payload, ntohl(header.size) - sizeof(header));
        if (ntohs(header.type) == REPLJOB)
            return true;
    }
    return false;
}

TEST_WITH(sent_data_is_delivered_after_crash, set_up_one_node, tear_down, struct fixture *f)
{
    struct remote_peer peer = peer_join(f);
    int client = send_request(f, RESP_REQUEST("ADDJOB", "q", large_body(), "0", "REPLICATE", "2", "ASYNC"));

    assert_starts_with(read_reply(f, client), "+D-");

    /* An incomplete incoming message must not make the link close before it has flushed its output. */
    send_prefix(f, peer.from_node, sizeof(struct bus_header));
    run_passing_steps(f->cluster, "crash A");
    run_for(f, 1 * MINUTES);

    assert_true(receive_next_replica(f, peer.from_node));
    assert_false(receive_next_replica(f, peer.from_node));
    peer_close(&peer);
}

TEST_WITH(replica_is_not_resent_during_backlog, set_up_one_node, tear_down, struct fixture *f)
{
    enum { EVENTS_PER_MESSAGE = 2 }; /* logged on send and on delivery */
    struct remote_peer peer = peer_join(f);

    send_request(f, RESP_REQUEST("ADDJOB", "q", large_body(), "0", "REPLICATE", "2"));
    run_for(f, 5 * SECONDS);
    assert_int_equal(count_occurrences(f->log.data, " REPLJOB "), EVENTS_PER_MESSAGE);

    /* Reading the replica clears the backlog. The peer never confirms it, so the node then resends it. */
    assert_true(receive_next_replica(f, peer.from_node));
    assert_true(receive_next_replica(f, peer.from_node));
    assert_true(count_occurrences(f->log.data, " REPLJOB ") > EVENTS_PER_MESSAGE);
    peer_close(&peer);
}

RUN_TESTS
