/* SPDX-License-Identifier: MIT */
/* Tests listening sockets without a cluster. The range 198.51.100.0/24 is reserved for documentation (RFC
 * 5737), so its addresses are never local. */
#include "mockd/host/net/listener.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "tests/support/capture.h"
#include "tests/support/sockets.h"

#include <errno.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

enum { ANY_PORT = 0, ERROR_SIZE = 256, LISTENERS_MAX = 2, WAIT_LIMIT_S = 60 };

struct fixture {
    struct loop *loop;
    struct listener *listeners[LISTENERS_MAX]; /* freed after the test */
    int listener_count;
};

/* The number of connections that a listener accepted, and the source address of the most recent one. */
struct accepted {
    int count;
    char from[INET6_ADDRSTRLEN];
};

/* Connects to an IPv4 or IPv6 address and disconnects again. Returns false if the attempt failed. */
static bool try_connect(const char *host, int port)
{
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
    struct addrinfo *address;

    assert_int_equal(getaddrinfo(host, formatted("%d", port), &hints, &address), 0);

    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    int rc = connect(fd, address->ai_addr, address->ai_addrlen);

    close(fd);
    freeaddrinfo(address);
    return rc == 0;
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->loop = loop_new();
}

static void free_listeners(struct fixture *f)
{
    while (f->listener_count > 0)
        listener_free(f->listeners[--f->listener_count]);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    free_listeners(f);
    loop_free(f->loop);
}

/* Asserts that TCP_NODELAY is set, so that Nagle's algorithm does not delay small messages. */
static void assert_nodelay(int fd)
{
    assert_int_not_equal(get_option(fd, IPPROTO_TCP, TCP_NODELAY), 0);
}

static void on_accept(struct loop *loop, void *ctx, int fd)
{
    struct accepted *accepted = ctx;
    struct sockaddr_storage storage;
    struct sockaddr *peer = (struct sockaddr *)&storage;
    socklen_t size = sizeof(storage);

    accepted->count++;
    assert_nodelay(fd);
    assert_int_equal(getpeername(fd, peer, &size), 0);
    getnameinfo(peer, size, accepted->from, sizeof(accepted->from), NULL, 0, NI_NUMERICHOST);
    close(fd);
}

static struct listener *listen_on(struct fixture *f, const char *hosts, int port)
{
    char error[ERROR_SIZE] = "";
    struct listener *listener = listener_bind(f->loop, hosts, port, on_accept, error, sizeof(error));

    assert_string_equal(error, "");
    assert_true(f->listener_count < LISTENERS_MAX);
    f->listeners[f->listener_count++] = listener;
    return listener;
}

static void assert_bind_fails(struct fixture *f, const char *hosts, int port, const char *expected)
{
    char error[ERROR_SIZE] = "";

    assert_null(listener_bind(f->loop, hosts, port, on_accept, error, sizeof(error)));
    assert_contains(error, expected);
}

/* Runs the event loop until `count` connections have been accepted, and asserts that no others are pending.
 * On a busy machine, connect may return before the listener becomes readable. */
static void accept_exactly(struct fixture *f, const struct accepted *accepted, int count)
{
    struct event_base *base = host_get_event_base(f->loop);

    event_base_loopexit(base, &(struct timeval){.tv_sec = WAIT_LIMIT_S});
    while (accepted->count < count) {
        event_base_loop(base, EVLOOP_ONCE);
        assert_false(event_base_got_exit(base)); /* the time limit has not passed */
    }
    event_base_loop(base, EVLOOP_NONBLOCK);
    assert_int_equal(accepted->count, count);
}

/* ---- Ports ---- */

TEST(local_clients_use_first_address, struct fixture *f)
{
    static const struct {
        const char *hosts; /* a leading "-" marks an address as optional */
        const char *first;
        const char *reachable[3]; /* NULL-terminated */
        bool needs_v6;
    } rows[] = {
        {"127.0.0.1", .first = "127.0.0.1", .reachable = {"127.0.0.1"}},
        {"0.0.0.0", .first = "127.0.0.1", .reachable = {"127.0.0.1", "127.0.0.2"}},
        {"127.0.0.3, 127.0.0.2", .first = "127.0.0.3", .reachable = {"127.0.0.2", "127.0.0.3"}},
        {"-198.51.100.1 127.0.0.2,-198.51.100.2", .first = "127.0.0.2", .reachable = {"127.0.0.2"}},
        {"::", .first = "::1", .reachable = {"::1"}, .needs_v6 = true},
        {"-::1,127.0.0.1", .first = "::1", .reachable = {"::1", "127.0.0.1"}, .needs_v6 = true},
        {"0.0.0.0 -::", .first = "127.0.0.1", .reachable = {"127.0.0.2", "::1"}, .needs_v6 = true},
        {"localhost ::1", .first = "127.0.0.1", .reachable = {"127.0.0.1", "::1"}, .needs_v6 = true},
    };

    FOR_EACH_ROW (i, rows) {
        if (rows[i].needs_v6 && !has_ipv6())
            continue;

        struct listener *listener = listen_on(f, rows[i].hosts, ANY_PORT);
        struct accepted accepted = {0};
        int count;

        assert_string_equal(listener->host, rows[i].first);

        listener_open(listener, &accepted);
        for (count = 0; rows[i].reachable[count] != NULL; count++)
            assert_true(try_connect(rows[i].reachable[count], listener->port));
        accept_exactly(f, &accepted, count);
        free_listeners(f);
    }
}

TEST(error_names_unusable_address, struct fixture *f)
{
    const char *error = "198.51.100.1 port 0: Cannot assign requested address";

    assert_bind_fails(f, "198.51.100.1", ANY_PORT, error);
    assert_bind_fails(f, "127.0.0.1,198.51.100.1", ANY_PORT, error);
}

TEST(bind_fails_if_no_optional_address_is_available, struct fixture *f)
{
    assert_bind_fails(f, "-198.51.100.1", ANY_PORT, "198.51.100.1 port 0: address not available");
    assert_bind_fails(f, "-198.51.100.1,-198.51.100.2", ANY_PORT,
                      "198.51.100.2 port 0: address not available");
}

/* Returns "127.0.0.1 127.0.0.2 ..." with `count` addresses. */
static const char *list_loopback_addresses(int count)
{
    const char *hosts = "127.0.0.1";

    for (int i = 2; i <= count; i++)
        hosts = formatted("%s 127.0.0.%d", hosts, i);
    return hosts;
}

TEST(bind_fails_with_more_than_16_addresses, struct fixture *f)
{
    assert_bind_fails(f, list_loopback_addresses(17), ANY_PORT, "127.0.0.17 port 0: too many addresses");
}

TEST(bind_fails_if_optional_address_is_in_use, struct fixture *f)
{
    struct listener *owner = listen_on(f, list_loopback_addresses(16), ANY_PORT);

    assert_bind_fails(f, "127.0.0.17,-127.0.0.16", owner->port,
                      formatted("127.0.0.16 port %d: Address already in use", owner->port));
}

/* Each call is made twice, because repeating it must have no effect. */
TEST(port_can_be_closed_and_reopened, struct fixture *f)
{
    struct listener *listener = listen_on(f, "127.0.0.1 127.0.0.2", ANY_PORT);
    const int port = listener->port;

    for (int cycle = 0; cycle < 3; cycle++) {
        struct accepted accepted = {0};

        listener_open(listener, &accepted);
        listener_open(listener, &accepted);
        assert_true(try_connect("127.0.0.1", port));
        assert_true(try_connect("127.0.0.2", port));
        accept_exactly(f, &accepted, 2);

        listener_refuse(listener);
        listener_refuse(listener);
        assert_false(try_connect("127.0.0.1", port));
        assert_false(try_connect("127.0.0.2", port));
    }
}

TEST(second_open_replaces_context, struct fixture *f)
{
    struct listener *listener = listen_on(f, "127.0.0.1 127.0.0.2", ANY_PORT);
    struct accepted replaced = {0};
    struct accepted current = {0};

    listener_open(listener, &replaced);
    listener_open(listener, &current);
    assert_true(try_connect("127.0.0.1", listener->port));

    accept_exactly(f, &current, 1);
    assert_int_equal(replaced.count, 0);
}

TEST(port_of_freed_listener_can_be_bound_again, struct fixture *f)
{
    struct listener *listener = listen_on(f, "127.0.0.1 127.0.0.2", ANY_PORT);
    const int port = listener->port;
    struct accepted accepted = {0};

    /* Closing and reopening must not leave behind a socket that holds the port. */
    listener_open(listener, &accepted);
    listener_refuse(listener);
    listener_open(listener, &accepted);
    assert_true(try_connect("127.0.0.2", port));
    accept_exactly(f, &accepted, 1);

    free_listeners(f);
    assert_int_equal(listen_on(f, "127.0.0.2", port)->port, port);
}

TEST(listener_matches_only_bound_addresses, struct fixture *f)
{
    struct listener *listener = listen_on(f, "127.0.0.1,127.0.0.2,127.0.0.3", ANY_PORT);

    assert_true(listener_is_bound_to(listener, "127.0.0.1"));
    assert_true(listener_is_bound_to(listener, "127.0.0.2"));
    assert_true(listener_is_bound_to(listener, "127.0.0.3"));
    assert_false(listener_is_bound_to(listener, "127.0.0.4"));
    assert_false(listener_is_bound_to(listener, "::1"));
    assert_false(listener_is_bound_to(listener, "localhost")); /* host names are not resolved */
}

TEST(wildcard_matches_only_local_addresses_of_its_family, struct fixture *f)
{
    struct listener *listener = listen_on(f, "0.0.0.0", ANY_PORT);

    assert_true(listener_is_bound_to(listener, "127.0.0.9"));
    assert_false(listener_is_bound_to(listener, "198.51.100.1"));
    assert_false(listener_is_bound_to(listener, "::1"));
}

/* ---- Outgoing connections ---- */

static const struct {
    const char *hosts; /* addresses of the listener that connects */
    const char *to;
    const char *from; /* expected source address */
    bool needs_v6;
} routes[] = {
    {.hosts = "127.0.0.2 127.0.0.3", .to = "127.0.0.1", .from = "127.0.0.2"},
    {.hosts = "0.0.0.0", .to = "127.0.0.1", .from = "127.0.0.1"},
    {.hosts = "::1 127.0.0.4", .to = "127.0.0.1", .from = "127.0.0.4", .needs_v6 = true},
    {.hosts = "127.0.0.4 ::1", .to = "::1", .from = "::1", .needs_v6 = true},
    {.hosts = "::1", .to = "127.0.0.1", .from = "127.0.0.1", .needs_v6 = true},
};

/* Peers identify a connecting node by its source address, so the node must be listening there. */
TEST(connect_uses_first_address_of_same_family, struct fixture *f)
{
    FOR_EACH_ROW (i, routes) {
        if (routes[i].needs_v6 && !has_ipv6())
            continue;

        struct listener *listener = listen_on(f, routes[i].hosts, ANY_PORT);
        struct listener *peer = listen_on(f, routes[i].to, ANY_PORT);
        struct accepted accepted = {0};

        listener_open(peer, &accepted);
        int fd = listener_connect(listener, routes[i].to, peer->port);

        assert_true(fd >= 0);
        assert_nodelay(fd);
        accept_exactly(f, &accepted, 1);
        assert_string_equal(accepted.from, routes[i].from);
        close(fd);
        free_listeners(f);
    }
}

TEST(connect_rejects_oversized_port_and_host_name, struct fixture *f)
{
    FOR_EACH_ROW (i, routes) {
        if (routes[i].needs_v6 && !has_ipv6())
            continue;

        struct listener *listener = listen_on(f, routes[i].hosts, ANY_PORT);
        struct listener *peer = listen_on(f, routes[i].to, ANY_PORT);
        const int oversized_port = peer->port + (1 << 16); /* valid if truncated to 16 bits */
        struct accepted accepted = {0};

        listener_open(peer, &accepted);
        errno = 0;
        assert_int_equal(listener_connect(listener, routes[i].to, oversized_port), -1);
        assert_int_equal(errno, EADDRNOTAVAIL);
        assert_int_equal(listener_connect(listener, "localhost", peer->port), -1);
        free_listeners(f);
    }
}

/* ---- Running out of descriptors ---- */

static int is_waiting_for_connection(const struct event_base *base, const struct event *event, void *ctx)
{
    const struct listener *listener = ctx;

    return event_get_fd(event) == evconnlistener_get_fd(listener->sockets[0]);
}

TEST(listener_pauses_until_descriptor_is_free, struct fixture *f)
{
    enum { STANDARD_STREAMS = 3, FAILED_ACCEPTS = 2 };
    struct event_base *base = host_get_event_base(f->loop);
    struct listener *listener = listen_on(f, "127.0.0.1", ANY_PORT);
    struct accepted accepted = {0};
    struct rlimit saved;
    int pauses = 0;

    listener_open(listener, &accepted);
    assert_true(try_connect("127.0.0.1", listener->port));

    struct capture capture = capture_start();

    /* The iterations alternate between a failed accept and the end of the pause. */
    getrlimit(RLIMIT_NOFILE, &saved);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){STANDARD_STREAMS, saved.rlim_max});
    for (int i = 0; i < 2 * FAILED_ACCEPTS; i++) {
        event_base_loop(base, EVLOOP_ONCE);
        if (event_base_foreach_event(base, is_waiting_for_connection, listener) == 0)
            pauses++;
    }
    setrlimit(RLIMIT_NOFILE, &saved);

    capture_stop(&capture);
    assert_int_equal(capture.lines, 1);
    assert_contains(capture.text, formatted(" %d open files", STANDARD_STREAMS));
    assert_int_equal(pauses, FAILED_ACCEPTS);
    accept_exactly(f, &accepted, 1);
}

RUN_TESTS
