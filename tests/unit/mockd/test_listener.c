/* SPDX-License-Identifier: MIT */
/* Tests listening sockets without a cluster. The range 198.51.100.0/24 is reserved for documentation (RFC
 * 5737), so its addresses are never local. */
#include "mockd/server/listener.h"

#include "mockd/base/bytes.h"
#include "mockd/conn/loop.h"
#include "mockd/server/host.h"
#include "tests/support/capture.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

struct fixture {
    struct loop *loop;
    bool has_v6;
};

/* The number of connections that a listener accepted, and the source address of the most recent one. */
struct accepted {
    int count;
    char from[INET6_ADDRSTRLEN];
};

static int connect_to(const char *host, int port)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port)};
    bool is_v6 = inet_pton(AF_INET6, host, &v6.sin6_addr) == 1;
    int fd = socket(is_v6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_true(is_v6 || inet_pton(AF_INET, host, &v4.sin_addr) == 1);
    if (connect(fd, is_v6 ? (struct sockaddr *)&v6 : (struct sockaddr *)&v4,
                is_v6 ? sizeof(v6) : sizeof(v4)) == 0)
        return fd;
    close(fd);
    return -1;
}

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    struct sockaddr_in6 loopback = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

    f->has_v6 = fd >= 0 && bind(fd, (struct sockaddr *)&loopback, sizeof(loopback)) == 0;
    close(fd);
    f->loop = loop_new();
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    loop_free(f->loop);
    free(f);
    return 0;
}

/* Asserts that TCP_NODELAY is set, so that Nagle's algorithm does not delay small messages. */
static void assert_nodelay(int fd)
{
    int is_set = 0;
    socklen_t size = sizeof(is_set);

    assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &is_set, &size), 0);
    assert_int_not_equal(is_set, 0);
}

static void on_accept(struct loop *loop, void *ctx, int fd)
{
    struct accepted *accepted = ctx;
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    const struct sockaddr_in *v4 = (const struct sockaddr_in *)&address;
    const struct sockaddr_in6 *v6 = (const struct sockaddr_in6 *)&address;

    accepted->count++;
    assert_int_equal(getpeername(fd, (struct sockaddr *)&address, &size), 0);
    assert_nodelay(fd);
    inet_ntop(address.ss_family, address.ss_family == AF_INET6 ? (const void *)&v6->sin6_addr : &v4->sin_addr,
              accepted->from, sizeof(accepted->from));
    close(fd);
}

static struct listener *listen_on(struct fixture *f, const char *hosts, int port)
{
    char error[256] = "";
    struct listener *listener = listener_bind(f->loop, hosts, port, on_accept, error, sizeof(error));

    assert_string_equal(error, "");
    return listener;
}

/* Runs the event loop until `count` connections have been accepted, then accepts any others that are pending.
 * On a busy machine, connect may return before the listener becomes readable. */
static void accept_all(struct fixture *f, const struct accepted *accepted, int count)
{
    while (accepted->count < count)
        event_base_loop(host_get_event_base(f->loop), EVLOOP_ONCE);
    event_base_loop(host_get_event_base(f->loop), EVLOOP_NONBLOCK);
}

/* ---- Ports ---- */

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(local_clients_use_first_address, struct fixture *f)
{
    static const struct {
        const char *hosts, *first, *reachable[3];
        bool needs_v6;
    } rows[] = {
        {"127.0.0.1", "127.0.0.1", {"127.0.0.1"}, false},
        {"0.0.0.0", "127.0.0.1", {"127.0.0.1", "127.0.0.2"}, false},
        {"127.0.0.3, 127.0.0.2", "127.0.0.3", {"127.0.0.2", "127.0.0.3"}, false},
        {"-198.51.100.1 127.0.0.2,-198.51.100.2", "127.0.0.2", {"127.0.0.2"}, false},
        {"::", "::1", {"::1"}, true},
        {"-::1,127.0.0.1", "::1", {"::1", "127.0.0.1"}, true},
        {"0.0.0.0 -::", "127.0.0.1", {"127.0.0.2", "::1"}, true},
        {"localhost ::1", "127.0.0.1", {"127.0.0.1", "::1"}, true},
    };

    FOR_EACH_ROW (i, rows) {
        struct accepted accepted = {0};
        struct listener *listener;
        int count = 0;

        if (rows[i].needs_v6 && !f->has_v6)
            continue;
        listener = listen_on(f, rows[i].hosts, 0);
        assert_string_equal(listener->host, rows[i].first);
        listener_open(listener, &accepted);
        for (; count < 3 && rows[i].reachable[count] != NULL; count++)
            close(connect_to(rows[i].reachable[count], listener->port));
        accept_all(f, &accepted, count);
        assert_int_equal(accepted.count, count);
        listener_free(listener);
    }
}

TEST(error_names_unusable_address, struct fixture *f)
{
#define ADDRESSES_16                                                                                         \
    "127.0.0.1 127.0.0.2 127.0.0.3 127.0.0.4 127.0.0.5 127.0.0.6 127.0.0.7 127.0.0.8 127.0.0.9 127.0.0.10 "  \
    "127.0.0.11 127.0.0.12 127.0.0.13 127.0.0.14 127.0.0.15 127.0.0.16"
    static const struct {
        const char *hosts, *error;
    } rows[] = {
        {"198.51.100.1", "198.51.100.1 port 0: Cannot assign requested address"},
        {"127.0.0.1,198.51.100.1", "198.51.100.1 port 0: Cannot assign requested address"},
        {"-198.51.100.1", "198.51.100.1 port 0: address not available"},
        {"-198.51.100.1,-198.51.100.2", "198.51.100.2 port 0: address not available"},
        {ADDRESSES_16 " 127.0.0.17", "127.0.0.17 port 0: too many addresses"},
    };
    struct listener *listener;
    char expected[256], error[256];

    FOR_EACH_ROW (i, rows) {
        assert_null(listener_bind(f->loop, rows[i].hosts, 0, on_accept, error, sizeof(error)));
        assert_contains(error, rows[i].error);
    }
    listener = listen_on(f, ADDRESSES_16, 0);
    snprintf(expected, sizeof(expected), "127.0.0.16 port %d: Address already in use", listener->port);
    assert_null(
        listener_bind(f->loop, "127.0.0.17,-127.0.0.16", listener->port, on_accept, error, sizeof(error)));
    assert_contains(error, expected); /* an optional address that is in use is still an error */
    listener_free(listener);
}

TEST(port_can_be_closed_and_reopened, struct fixture *f)
{
    struct listener *listener = listen_on(f, "127.0.0.1 127.0.0.2", 0);
    struct accepted accepted[2] = {0};
    int port = listener->port;

    for (int i = 0; i < 2; i++) {
        listener_open(listener, &accepted[i]);
        listener_open(listener, &accepted[i]);
        close(connect_to("127.0.0.1", port));
        close(connect_to("127.0.0.2", port));
        accept_all(f, &accepted[i], 2);
        assert_int_equal(accepted[i].count, 2);
        listener_open(listener, NULL);
        listener_open(listener, NULL);
        assert_int_equal(connect_to("127.0.0.1", port), -1);
        assert_int_equal(connect_to("127.0.0.2", port), -1);
    }
    listener_open(listener, &accepted[0]);
    listener_open(listener, &accepted[1]); /* replaces the previous context */
    close(connect_to("127.0.0.1", port));
    accept_all(f, &accepted[1], 3);
    assert_int_equal(accepted[0].count, 2);
    assert_int_equal(accepted[1].count, 3);
    listener_free(listener);
    listener_free(listen_on(f, "127.0.0.2", port));
}

TEST(listener_matches_only_bound_addresses, struct fixture *f)
{
    static const struct {
        const char *hosts, *host;
        bool is_bound;
    } rows[] = {
        {"127.0.0.1,127.0.0.2,127.0.0.3", "127.0.0.1", true},
        {"127.0.0.1,127.0.0.2,127.0.0.3", "127.0.0.2", true},
        {"127.0.0.1,127.0.0.2,127.0.0.3", "127.0.0.3", true},
        {"127.0.0.1,127.0.0.2,127.0.0.3", "127.0.0.4", false},
        {"127.0.0.1", "::1", false},
        {"127.0.0.1", "localhost", false}, /* host names are not resolved */
        {"0.0.0.0", "127.0.0.9", true},
        {"0.0.0.0", "198.51.100.1", false},
        {"0.0.0.0", "::1", false},
    };

    FOR_EACH_ROW (i, rows) {
        struct listener *listener = listen_on(f, rows[i].hosts, 0);

        assert_int_equal(listener_is_bound_to(listener, rows[i].host), rows[i].is_bound);
        listener_free(listener);
    }
}

/* Peers identify a connecting node by its source address, so the node must be listening there. */
TEST(connect_uses_first_address_of_same_family, struct fixture *f)
{
    static const struct {
        const char *hosts, *to, *from;
        bool needs_v6;
    } rows[] = {
        {"127.0.0.2 127.0.0.3", "127.0.0.1", "127.0.0.2", false},
        {"0.0.0.0", "127.0.0.1", "127.0.0.1", false},
        {"::1 127.0.0.4", "127.0.0.1", "127.0.0.4", true},
        {"127.0.0.4 ::1", "::1", "::1", true},
        {"::1", "127.0.0.1", "127.0.0.1", true},
    };

    FOR_EACH_ROW (i, rows) {
        struct accepted accepted = {0};
        struct listener *listener, *other;
        int fd;

        if (rows[i].needs_v6 && !f->has_v6)
            continue;
        listener = listen_on(f, rows[i].hosts, 0);
        other = listen_on(f, rows[i].to, 0);
        listener_open(other, &accepted);
        fd = listener_connect(listener, rows[i].to, other->port);
        assert_true(fd >= 0);
        assert_nodelay(fd);
        accept_all(f, &accepted, 1);
        assert_int_equal(accepted.count, 1);
        assert_string_equal(accepted.from, rows[i].from);
        close(fd);
        errno = 0;
        assert_int_equal(listener_connect(listener, rows[i].to, other->port + 65536), -1);
        assert_int_equal(errno, EADDRNOTAVAIL);
        assert_int_equal(listener_connect(listener, "localhost", other->port), -1);
        listener_free(other);
        listener_free(listener);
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
    struct event_base *base = host_get_event_base(f->loop);
    struct listener *listener = listen_on(f, "127.0.0.1", 0);
    struct accepted accepted = {0};
    struct rlimit saved;
    char text[1000];
    int pauses = 0;

    listener_open(listener, &accepted);

    int fd = connect_to("127.0.0.1", listener->port);
    struct capture capture = capture_start();

    /* The iterations alternate between a failed accept and the end of the pause. */
    getrlimit(RLIMIT_NOFILE, &saved);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, saved.rlim_max});
    for (int i = 0; i < 4; i++) {
        event_base_loop(base, EVLOOP_ONCE);
        if (event_base_foreach_event(base, is_waiting_for_connection, listener) == 0)
            pauses++;
    }
    setrlimit(RLIMIT_NOFILE, &saved);

    assert_int_equal(capture_stop(&capture, text, sizeof(text)), 1);
    assert_contains(text, " 3 open files");
    assert_int_equal(pauses, 2);
    accept_all(f, &accepted, 1);
    close(fd);
    listener_free(listener);
}

RUN_TESTS
