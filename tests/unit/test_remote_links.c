/* SPDX-License-Identifier: MIT */
/* The port of the cluster bus, at which a node hears those of other processes (docs/bus.md), in virtual time.
 * The stranger is this test. */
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

enum { MB = 1 << 20, PART = 1 << 15, LONG_MS = 3600000, BUS_PORT_OFFSET = 10000, HEADER_SIZE = 144 };
enum { PING = 0, PONG = 1, MEET = 2, REPLJOB = 4 };

#define STRANGER "0123456789012345678901234567890123456789"

struct world {
    struct event_base *base;
    struct loop *loop;
    struct listen_options where;
    struct mockd_options options;
    struct node_ports *listeners;
    struct mockd *cluster;
    struct buffer log;
};

static void keep_event(void *ctx, const char *line)
{
    buffer_printf(ctx, "%s\n", line);
}

static int set_up_nodes(void **state, int nodes)
{
    struct world *world = xcalloc(1, sizeof(*world));
    char error[NODE_PORTS_ERROR_SIZE];
    struct cluster_options all;

    world->base = event_base_new();
    world->loop = loop_new();
    world->where = (struct listen_options){.hosts = "127.0.0.1 127.0.0.2", .has_bus = true};
    world->options = (struct mockd_options){.nodes = nodes, .on_event = keep_event, .event_ctx = &world->log};
    assert_null(host_attach(world->loop, world->base, mockd_set_clock, 1));
    world->listeners = node_ports_new(&world->where, &world->options, world->loop);
    assert_true(node_ports_reserve(world->listeners, world->options.nodes, error));
    all = (struct cluster_options){.options = world->options, .time = host_time(1)};
    all.time.is_exact = true;
    node_ports_describe(world->listeners, &all);
    world->cluster = cluster_new(&all);
    node_ports_open(world->listeners, world->cluster);
    *state = world;
    return 0;
}

static int set_up_one(void **state)
{
    return set_up_nodes(state, 1);
}

static int set_up_two(void **state)
{
    return set_up_nodes(state, 2);
}

static int tear_down(void **state)
{
    struct world *world = *state;

    mockd_free(world->cluster);
    node_ports_free(world->listeners);
    loop_free(world->loop);
    event_base_free(world->base);
    buffer_fini(&world->log);
    free(world);
    return 0;
}

/* ---- Time ---- */

static int64_t now_us(void)
{
    return host_time(1).since_1970_us;
}

static void note_event(evutil_socket_t fd, short what, void *happened)
{
    *(short *)happened = what;
}

/* Runs the cluster until the descriptor is ready, or for this long. Returns whether it is ready. */
static bool wait_for(struct world *world, int fd, short events, int ms)
{
    short happened = 0;
    struct event *event = event_new(world->base, fd, events, note_event, &happened);

    event_add(event, &(struct timeval){ms / 1000, ms % 1000 * 1000});
    while (happened == 0)
        event_base_loop(world->base, EVLOOP_ONCE);
    event_free(event);
    return happened != EV_TIMEOUT;
}

static void pass_time(struct world *world, int ms)
{
    assert_false(wait_for(world, -1, 0, ms));
}

/* ---- Talking ---- */

static struct sockaddr_in address_of(int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static int dial_port(int port)
{
    struct sockaddr_in address = address_of(port);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), few_bytes = 65536;

    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &few_bytes, sizeof(few_bytes)), 0);
    assert_int_equal(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
    return fd;
}

/* Connects to the bus port of a node. */
static int dial(const struct world *world, int node)
{
    return dial_port(mockd_node_port(world->cluster, node) + BUS_PORT_OFFSET);
}

/* The cluster reads each part at once, so no time passes. Returns false if the connection has ended. */
static bool try_to_send(struct world *world, int fd, const char *bytes, size_t size)
{
    while (size > 0) {
        ssize_t count = send(fd, bytes, size < PART ? size : PART, MSG_DONTWAIT | MSG_NOSIGNAL);

        if (count < 0 && errno != EAGAIN)
            return false;
        event_base_loop(world->base, EVLOOP_ONCE);
        bytes += count > 0 ? count : 0;
        size -= count > 0 ? (size_t)count : 0;
    }
    return true;
}

static void say(struct world *world, int fd, const char *bytes, size_t size)
{
    assert_true(try_to_send(world, fd, bytes, size));
}

static void hear(struct world *world, int fd, char *bytes, size_t size)
{
    while (size > 0) {
        ssize_t count;

        assert_true(wait_for(world, fd, EV_READ, LONG_MS));
        count = recv(fd, bytes, size, MSG_DONTWAIT);
        assert_true(count > 0);
        bytes += count;
        size -= (size_t)count;
    }
}

/* The cluster closes the connection after exactly this time, without a word. */
static void assert_ends_after(struct world *world, int fd, int ms)
{
    int64_t began_us = now_us();
    char byte;

    assert_true(wait_for(world, fd, EV_READ, LONG_MS));
    assert_true(recv(fd, &byte, 1, MSG_DONTWAIT) <= 0);
    assert_int_equal(now_us() - began_us, (int64_t)ms * 1000);
    close(fd);
}

static void write_start(char start[8], uint32_t size)
{
    size = htonl(size);
    memcpy(start, "DbuZ", 4);
    memcpy(start + 4, &size, 4);
}

/* A message without a body, from a stranger that listens at this port. */
static void write_header(char message[HEADER_SIZE], int type, int port)
{
    memset(message, 0, HEADER_SIZE);
    write_start(message, HEADER_SIZE);
    message[9] = 1; /* the version */
    message[13] = (char)type;
    memcpy(message + 16, STRANGER, 40);
    message[136] = (char)(port >> 8);
    message[137] = (char)port;
}

static void send_header(struct world *world, int fd, int type, int port)
{
    char message[HEADER_SIZE];

    write_header(message, type, port);
    say(world, fd, message, sizeof(message));
}

/* Gets a message without a body, of this type, from this node. */
static void assert_hears(struct world *world, int fd, int type, int node)
{
    char message[HEADER_SIZE], expected[HEADER_SIZE];

    hear(world, fd, message, sizeof(message));
    write_header(expected, type, mockd_node_port(world->cluster, node));
    memcpy(expected + 16, mockd_node_id(world->cluster, node), 40);
    expected[139] = 4; /* its flags: myself */
    assert_memory_equal(message, expected, sizeof(message));
}

/* ---- Messages in parts ---- */

#define SET_UP    set_up_two
#define TEAR_DOWN tear_down

TEST(a_message_may_come_in_any_pieces, struct world *world)
{
    char messages[2 * HEADER_SIZE];
    int stranger = dial(world, 0);

    write_header(messages, PING, 1);
    write_header(messages + HEADER_SIZE, PING, 1);
    for (size_t i = 0; i < HEADER_SIZE; i++) {
        say(world, stranger, messages + i, 1);
        pass_time(world, 50);
    }
    assert_hears(world, stranger, PONG, 0);
    pass_time(world, 60000); /* the next message may come at any time */
    say(world, stranger, messages, sizeof(messages));
    assert_hears(world, stranger, PONG, 0);
    assert_hears(world, stranger, PONG, 0);
    close(stranger);
}

/* A process that was stopped may find messages on two connections of the same node. Those on the older one
 * come first. */
TEST(a_connection_is_read_to_its_end_before_the_next_one, struct world *world)
{
    enum { COUNT = 60 };
    char messages[COUNT * HEADER_SIZE];
    int first = dial(world, 0), second = dial(world, 0);

    for (int i = 0; i < COUNT; i++)
        write_header(messages + i * HEADER_SIZE, PING, 1);
    assert_int_equal(send(first, messages, sizeof(messages), 0), sizeof(messages));
    assert_int_equal(send(second, messages, HEADER_SIZE, 0), HEADER_SIZE);
    assert_hears(world, second, PONG, 0);
    assert_int_equal(recv(first, messages, sizeof(messages), MSG_DONTWAIT), sizeof(messages));
    close(first);
    close(second);
}

TEST(what_is_no_message_ends_the_connection, struct world *world)
{
    static const uint32_t sizes[] = {0, HEADER_SIZE - 1, (513 << 20) + 1, UINT32_MAX};
    char start[8];

    for (size_t i = 0; i < ARRAY_LEN(sizes); i++) {
        int stranger = dial(world, 0);

        send_header(world, stranger, PING, 1);
        assert_hears(world, stranger, PONG, 0);
        write_start(start, sizes[i]);
        say(world, stranger, start, sizeof(start));
        assert_ends_after(world, stranger, 0);
    }
}

/* ---- What strangers can do ---- */

/* The nodes of other processes are known by their ports. */
TEST(a_stranger_can_be_10000_nodes_at_most, struct world *world)
{
    enum { MOST = 10000, AT_ONCE = 100 };
    char messages[AT_ONCE * HEADER_SIZE];
    int stranger = dial(world, 0);

    for (int port = 1; port <= MOST; port += AT_ONCE) {
        for (int i = 0; i < AT_ONCE; i++)
            write_header(messages + i * HEADER_SIZE, PING, port + i);
        say(world, stranger, messages, sizeof(messages));
        hear(world, stranger, messages, sizeof(messages));
    }
    send_header(world, stranger, PING, MOST + 1); /* is ignored */
    pass_time(world, 1000);
    assert_int_equal(recv(stranger, &(char){0}, 1, MSG_DONTWAIT), -1);
    send_header(world, stranger, PING, MOST);
    assert_hears(world, stranger, PONG, 0);
    close(stranger);
}

TEST(a_crash_ends_only_connections_to_its_node, struct world *world)
{
    int strangers[] = {dial(world, 0), dial(world, 0), dial(world, 1), dial(world, 1)};

    for (int i = 0; i < 2; i++) {
        send_header(world, strangers[2 * i], PING, 1);
        assert_hears(world, strangers[2 * i], PONG, i);
    }
    assert_int_equal(mockd_step(world->cluster, "crash A"), 0);
    for (int i = 0; i < 2; i++)
        assert_ends_after(world, strangers[i], 0);
    for (int i = 2; i < 4; i++) {
        send_header(world, strangers[i], PING, 1);
        assert_hears(world, strangers[i], PONG, 1);
        close(strangers[i]);
    }
}

/* ---- Strangers that join ---- */

/* Listens at the bus port of a stranger. Returns the port for its clients; 0 chooses one. */
static int listen_again(int *fd, int port)
{
    struct sockaddr_in address = address_of(port != 0 ? port + BUS_PORT_OFFSET : 0);
    socklen_t size = sizeof(address);

    *fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    /* With this option, Linux chooses only ports of the lower half, which may all be too low. */
    assert_int_equal(setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &(int){port != 0}, sizeof(int)), 0);
    assert_int_equal(bind(*fd, (struct sockaddr *)&address, size), 0);
    assert_int_equal(setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), 0);
    assert_int_equal(listen(*fd, 8), 0);
    assert_int_equal(getsockname(*fd, (struct sockaddr *)&address, &size), 0);
    return ntohs(address.sin_port) - BUS_PORT_OFFSET;
}

/* The system may also choose a port that is too low for one of the bus. */
static int listen_as_stranger(int *fd)
{
    int port;

    while ((port = listen_again(fd, 0)) <= 0)
        close(*fd);
    return port;
}

/* Accepts a connection of the node. */
static int take_call(struct world *world, int listener)
{
    int fd;

    assert_true(wait_for(world, listener, EV_READ, LONG_MS));
    fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    assert_true(fd >= 0);
    return fd;
}

/* Joins the cluster, which has one node (docs/bus.md, §2). Returns the connection that the node has opened,
 * and `own` is the one to the node. */
static int join(struct world *world, int listener, int port, int *own)
{
    int call;

    *own = dial(world, 0);
    send_header(world, *own, MEET, port);
    assert_hears(world, *own, PONG, 0);
    call = take_call(world, listener);
    assert_hears(world, call, PING, 0);
    send_header(world, call, PONG, port);
    pass_time(world, 200); /* then it counts who can be reached */
    return call;
}

TEST_WITH(a_node_calls_a_member_at_the_port_of_its_last_heartbeat, set_up_one, tear_down, struct world *world)
{
    int first, second, own, call, first_port = listen_as_stranger(&first),
                                  second_port = listen_as_stranger(&second);

    call = join(world, first, first_port, &own);
    send_header(world, own, PING, second_port);
    assert_hears(world, own, PONG, 0);
    assert_ends_after(world, call, 0);
    call = take_call(world, second);
    assert_hears(world, call, PING, 0);
    close(call);
    close(own);
    close(first);
    close(second);
}

/* How often this text is in the event log. */
static int count_events(const struct world *world, const char *text)
{
    int count = 0;

    for (const char *at = world->log.data; (at = strstr(at, text)) != NULL; at++)
        count++;
    return count;
}

TEST_WITH(a_node_calls_again_at_its_next_tick, set_up_one, tear_down, struct world *world)
{
    enum { TICK_MS = 100 };
    int listener, own, port = listen_as_stranger(&listener), call = join(world, listener, port, &own);
    int64_t began_us = now_us();

    close(call);
    call = take_call(world, listener);
    assert_in_range(now_us() - began_us, 1, TICK_MS * 1000);
    assert_hears(world, call, PING, 0);
    send_header(world, call, PONG, port);
    assert_int_equal(count_events(world, " lost\n"), 1);

    close(listener); /* nobody is there for a while */
    close(call);
    pass_time(world, 20 * TICK_MS);
    assert_int_equal(count_events(world, " lost\n"), 2);
    assert_int_equal(listen_again(&listener, port), port);
    began_us = now_us();
    call = take_call(world, listener);
    assert_in_range(now_us() - began_us, 1, TICK_MS * 1000);
    assert_hears(world, call, PING, 0);
    close(listener);
    close(call);
    close(own);
}

/* The node shows itself at this address. */
static void assert_is_at(struct world *world, const char *host)
{
    int client = dial_port(mockd_node_port(world->cluster, 0));
    char expected[64], nodes[512] = "";

    say(world, client, "CLUSTER NODES\r\n", 15);
    snprintf(expected, sizeof(expected), " %s:%d myself ", host, mockd_node_port(world->cluster, 0));
    assert_true(wait_for(world, client, EV_READ, LONG_MS));
    assert_true(recv(client, nodes, sizeof(nodes) - 1, MSG_DONTWAIT) > 0);
    if (strstr(nodes, expected) == NULL)
        fail_msg("no \"%s\" in %s", expected, nodes);
    close(client);
}

/* It takes the address of its own end of that connection, whichever side has opened it. */
TEST_WITH(a_node_has_the_address_at_which_it_was_met_last, set_up_one, tear_down, struct world *world)
{
    int listener, own, port = listen_as_stranger(&listener), call = join(world, listener, port, &own);
    struct sockaddr_in second = address_of(mockd_node_port(world->cluster, 0) + BUS_PORT_OFFSET);
    int other = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    second.sin_addr.s_addr = htonl(INADDR_LOOPBACK + 1);
    assert_int_equal(connect(other, (struct sockaddr *)&second, sizeof(second)), 0);
    for (int i = 0; i < 2; i++) {
        assert_is_at(world, "127.0.0.1");
        send_header(world, other, MEET, port);
        assert_hears(world, other, PONG, 0);
        assert_is_at(world, "127.0.0.2");
        send_header(world, call, MEET, port);
        assert_hears(world, call, PONG, 0);
    }
    close(other);
    close(own);
    close(call);
    close(listener);
}

/* Adds a job with a copy. It is longer than what the system keeps for a connection. Returns the client. */
static int add_long_job(struct world *world, bool is_async)
{
    enum { SIZE = 8 * MB };
    int client = dial_port(mockd_node_port(world->cluster, 0));
    struct buffer request = {0};

    buffer_printf(&request, "*%d\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$%d\r\n%0*d\r\n$1\r\n0\r\n", is_async ? 7 : 6,
                  SIZE, SIZE, 0);
    buffer_printf(&request, "$9\r\nREPLICATE\r\n$1\r\n2\r\n%s", is_async ? "$5\r\nASYNC\r\n" : "");
    say(world, client, request.data, request.size);
    buffer_fini(&request);
    return client;
}

/* Reads a message. Returns its type, or -1 at the end of the connection. */
static int hear_message(struct world *world, int fd)
{
    static char rest[16 * MB];
    char start[8];
    uint32_t size;

    assert_true(wait_for(world, fd, EV_READ, LONG_MS));
    if (recv(fd, start, 1, MSG_PEEK) <= 0)
        return -1;
    hear(world, fd, start, sizeof(start));
    assert_memory_equal(start, "DbuZ", 4);
    memcpy(&size, start + 4, 4);
    assert_in_range(ntohl(size), HEADER_SIZE, sizeof(rest));
    hear(world, fd, rest, ntohl(size) - sizeof(start));
    return rest[13 - sizeof(start)];
}

TEST_WITH(what_a_node_has_sent_arrives_though_it_has_crashed, set_up_one, tear_down, struct world *world)
{
    int listener, own, port = listen_as_stranger(&listener), call = join(world, listener, port, &own);
    int client = add_long_job(world, true), jobs = 0, type;
    char reply[3], start[8];

    hear(world, client, reply, sizeof(reply));
    assert_memory_equal(reply, "+D-", 3);
    write_start(start, HEADER_SIZE);
    say(world, call, start, sizeof(start)); /* the rest of this message never comes */
    assert_int_equal(mockd_step(world->cluster, "crash A"), 0);
    pass_time(world, 60000);
    while ((type = hear_message(world, call)) >= 0)
        jobs += type == REPLJOB;
    assert_int_equal(jobs, 1);
    close(client);
    close(own);
    close(call);
    close(listener);
}

TEST_WITH(a_copy_is_not_sent_again_while_it_waits_to_be_read, set_up_one, tear_down, struct world *world)
{
    int listener, own, port = listen_as_stranger(&listener), call = join(world, listener, port, &own);
    int client = add_long_job(world, false), type;

    pass_time(world, 5000);
    assert_int_equal(count_events(world, " REPLJOB "), 2); /* it leaves, and arrives */
    for (int copies = 0; copies < 2; copies += type == REPLJOB)
        type = hear_message(world, call);
    assert_true(count_events(world, " REPLJOB ") > 2);
    close(client);
    close(own);
    close(call);
    close(listener);
}

RUN_TESTS
