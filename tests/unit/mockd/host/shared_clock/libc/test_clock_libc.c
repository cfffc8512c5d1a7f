/* SPDX-License-Identifier: MIT */
/* Compares libmockd-clock's functions with Linux. Each probe notes what its calls return. It runs once over
 * TCP to a server thread, where the library passes those calls on, and once on the shared clock. */
#include "mockd/clock.h"
#include "tests/support/durations.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/random.h>
#include <sys/select.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>

enum { WAIT_LIMIT_MS = 10000, PONG_SIZE = sizeof("+PONG\r\n") - 1 };

struct probe {
    struct event_base *base;
    struct mockd_server *server;
    struct sockaddr_in node;
    int fd; /* a blocking TCP socket, not yet connected */
    char bytes[256];
    const char *notes;
};

static void set_timeout(int fd, int name, int timeout_ms)
{
    const struct timeval timeout = {.tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000};

    assert_int_equal(setsockopt(fd, SOL_SOCKET, name, &timeout, sizeof(timeout)), 0);
}

static const char *run_probe(void (*run)(struct probe *p), bool shares_clock)
{
    struct probe p = {.base = event_base_new(), .notes = ""};
    struct mockd_serve_options options = {0};

    if (shares_clock) {
        options.base = p.base;
        options.set_clock = mockd_set_clock;
    }
    p.server = mockd_serve(&options, NULL, 0);
    assert_non_null(p.server);
    p.node = loopback_address(mockd_server_port(p.server, 0));
    p.fd = socket(AF_INET, SOCK_STREAM, 0);
    set_timeout(p.fd, SO_RCVTIMEO, WAIT_LIMIT_MS);

    run(&p);

    close(p.fd);
    assert_int_equal(mockd_server_free(p.server), 0);
    event_base_free(p.base);
    return p.notes;
}

#define PROBE(name)                                                                                          \
    static void probe_##name(struct probe *p);                                                               \
    TEST_NO_FIXTURE(name)                                                                                    \
    {                                                                                                        \
        const char *on_linux = run_probe(probe_##name, false);                                               \
                                                                                                             \
        assert_string_not_equal(on_linux, "");                                                               \
        assert_string_equal(run_probe(probe_##name, true), on_linux);                                        \
    }                                                                                                        \
    static void probe_##name(struct probe *p)

static void note(struct probe *p, long result)
{
    if (result < 0)
        p->notes = formatted("%s[%s] ", p->notes, strerror(errno));
    else
        p->notes = formatted("%s%ld ", p->notes, result);
}

static int dial(const struct probe *p, int fd)
{
    return connect(fd, (const struct sockaddr *)&p->node, sizeof(p->node));
}

/* Connects, adds a fault unless it is NULL, and sends PING. */
static void ping(struct probe *p, const char *fault)
{
    assert_int_equal(dial(p, p->fd), 0);
    if (fault != NULL)
        run_server_steps(p->server, formatted("fault A on PING : %s", fault));
    write_text(p->fd, "PING\r\n");
}

static void wait_for(int fd, short events)
{
    assert_int_equal(poll(&(struct pollfd){.fd = fd, .events = events}, 1, WAIT_LIMIT_MS), 1);
}

/* ---- Reading ---- */

PROBE(timeout_covers_whole_waitall)
{
    ping(p, "dribble 1 every 100ms");
    wait_for(p->fd, POLLIN);
    set_timeout(p->fd, SO_RCVTIMEO, 120);
    note(p, recv(p->fd, p->bytes, PONG_SIZE, MSG_WAITALL) < PONG_SIZE);
}

PROBE(waitall_leaves_reset_for_next_call)
{
    ping(p, NULL);
    wait_for(p->fd, POLLIN);
    run_server_steps(p->server, "fault A on TIME : reset");
    write_text(p->fd, "TIME\r\n");
    note(p, recv(p->fd, p->bytes, sizeof(p->bytes), MSG_WAITALL));
    note(p, recv(p->fd, p->bytes, sizeof(p->bytes), MSG_WAITALL));
}

PROBE(peek_with_waitall_waits_for_all)
{
    ping(p, "dribble 1 every 2ms");
    note(p, recv(p->fd, p->bytes, PONG_SIZE, MSG_WAITALL | MSG_PEEK));
    note(p, recv(p->fd, p->bytes, PONG_SIZE, MSG_DONTWAIT));
}

PROBE(peek_with_waitall_returns_part_at_timeout)
{
    ping(p, NULL);
    wait_for(p->fd, POLLIN);
    set_timeout(p->fd, SO_RCVTIMEO, 10);
    note(p, recv(p->fd, p->bytes, sizeof(p->bytes), MSG_WAITALL | MSG_PEEK));
}

PROBE(peek_with_waitall_returns_part_at_eof)
{
    ping(p, "truncate 3");
    note(p, recv(p->fd, p->bytes, PONG_SIZE, MSG_WAITALL | MSG_PEEK));
}

PROBE(reads_without_input)
{
    note(p, dial(p, p->fd));
    set_timeout(p->fd, SO_RCVTIMEO, 10);
    note(p, read(p->fd, p->bytes, 0));
    note(p, recv(p->fd, p->bytes, 0, 0));
    note(p, recv(p->fd, p->bytes, 2, MSG_WAITALL));
    note(p, recv(p->fd, p->bytes, 1, MSG_TRUNC | MSG_DONTWAIT));
}

PROBE(trunc_discards_input)
{
    ping(p, NULL);
    note(p, recv(p->fd, p->bytes, 2, MSG_TRUNC | MSG_PEEK));
    note(p, recv(p->fd, p->bytes, 3, MSG_TRUNC));
    note(p, p->bytes[0]);
    note(p, recv(p->fd, p->bytes, sizeof(p->bytes), 0));
}

PROBE(error_queue_is_empty)
{
    ping(p, NULL);
    wait_for(p->fd, POLLIN);
    note(p, recv(p->fd, p->bytes, sizeof(p->bytes), MSG_ERRQUEUE));
}

PROBE(read_waits_for_low_water_mark)
{
    const int mark = 3;

    set_option(p->fd, SOL_SOCKET, SO_RCVLOWAT, mark);
    ping(p, "dribble 1 every 2ms");
    note(p, read(p->fd, p->bytes, sizeof(p->bytes)) >= mark);
}

PROBE(poll_waits_for_low_water_mark)
{
    set_option(p->fd, SOL_SOCKET, SO_RCVLOWAT, PONG_SIZE);
    ping(p, "dribble 1 every 2ms");
    wait_for(p->fd, POLLIN);
    note(p, recv(p->fd, p->bytes, sizeof(p->bytes), MSG_DONTWAIT));
}

PROBE(select_ignores_input_below_low_water_mark)
{
    fd_set reads;

    ping(p, NULL);
    wait_for(p->fd, POLLIN);
    set_option(p->fd, SOL_SOCKET, SO_RCVLOWAT, PONG_SIZE + 1);
    FD_ZERO(&reads);
    FD_SET(p->fd, &reads);
    note(p, select(p->fd + 1, &reads, NULL, NULL, &(struct timeval){.tv_usec = 1000}));
    note(p, FD_ISSET(p->fd, &reads));
}

/* ---- Writing ---- */

PROBE(too_many_parts_are_rejected)
{
    static struct iovec parts[IOV_MAX + 1];
    volatile int negative = -1; /* hides the mistake from the compiler */

    for (size_t i = 0; i < ARRAY_LEN(parts); i++)
        parts[i] = (struct iovec){.iov_base = "\n", .iov_len = 1};
    note(p, dial(p, p->fd));
    note(p, writev(p->fd, parts, IOV_MAX));
    note(p, writev(p->fd, parts, IOV_MAX + 1));
    note(p, writev(p->fd, parts, 0));
    note(p, writev(p->fd, parts, negative));
    note(p, sendmsg(p->fd, &(struct msghdr){.msg_iov = parts, .msg_iovlen = IOV_MAX + 1}, 0));
}

PROBE(sendmsg_ignores_address)
{
    struct iovec part = {.iov_base = "\n", .iov_len = 1};
    const struct msghdr message = {
        .msg_name = &p->node, .msg_namelen = sizeof(p->node), .msg_iov = &part, .msg_iovlen = 1};

    note(p, dial(p, p->fd));
    note(p, sendmsg(p->fd, &message, 0));
}

/* ---- Descriptors ---- */

PROBE(duplicate_outlives_many_later_connections)
{
    int first = p->fd;

    note(p, dial(p, first));
    p->fd = dup(first);
    close(first);
    for (int i = 0; i < 100; i++)
        close(connect_to_served_node(p->server, 0));

    write_text(p->fd, "PING\r\n");
    note(p, read(p->fd, p->bytes, sizeof(p->bytes)));
}

PROBE(duplicate_made_before_connect_is_connected)
{
    int copy = fcntl(p->fd, F_DUPFD_CLOEXEC, 0);

    ping(p, NULL);
    note(p, read(copy, p->bytes, sizeof(p->bytes)));
    note(p, fcntl(copy, F_GETFD));
    close(copy);
}

PROBE(duplicate_sees_reset)
{
    int first = p->fd;

    ping(p, "reset");
    p->fd = dup(first);
    close(first);
    note(p, read(p->fd, p->bytes, sizeof(p->bytes)));
}

static void count_call(evutil_socket_t fd, short what, void *count)
{
    ++*(int *)count;
}

/* Adds an event before connecting, and notes whether it fires. Does not read the reply to PING. */
static void note_calls_of_early_event(struct probe *p, short what)
{
    int calls = 0;

    evutil_make_socket_nonblocking(p->fd);

    struct event *event = event_new(p->base, p->fd, what | EV_PERSIST, count_call, &calls);

    event_add(event, NULL);
    note(p, dial(p, p->fd));
    wait_for(p->fd, POLLOUT);
    write_text(p->fd, "PING\r\n");
    wait_for(p->fd, POLLIN);
    for (int i = 0; i < 3; i++) {
        event_base_loopexit(p->base, &(struct timeval){.tv_usec = 1});
        event_base_loop(p->base, EVLOOP_ONCE);
    }
    event_free(event);
    note(p, calls > 0);
    note(p, calls > 2);
}

PROBE(early_event_of_every_kind_fires)
{
    note_calls_of_early_event(p, EV_READ | EV_WRITE | EV_CLOSED);
}

PROBE(early_event_stays_edge_triggered)
{
    note_calls_of_early_event(p, EV_READ | EV_ET);
}

/* ---- Connecting ---- */

PROBE(address_of_other_family_is_rejected)
{
    int fd = socket(AF_INET6, SOCK_STREAM, 0);

    note(p, dial(p, fd));
    close(fd);
}

PROBE(ipv6_only_socket_rejects_mapped_address)
{
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_port = p->node.sin_port};
    int fd = socket(AF_INET6, SOCK_STREAM, 0);

    inet_pton(AF_INET6, "::ffff:127.0.0.1", &address.sin6_addr);
    note(p, setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){1}, sizeof(int)));
    note(p, connect(fd, (struct sockaddr *)&address, sizeof(address)));
    close(fd);
}

PROBE(connected_socket_can_only_be_disconnected)
{
    const struct sockaddr_in other = make_address("127.0.0.2", ntohs(p->node.sin_port));

    note(p, dial(p, p->fd));
    note(p, connect(p->fd, (const struct sockaddr *)&other, sizeof(other)));
    note(p, connect(p->fd, &(struct sockaddr){.sa_family = AF_UNSPEC}, sizeof(struct sockaddr)));
    note(p, send(p->fd, "\n", 1, MSG_NOSIGNAL) < 0);
}

static void note_connection_state(struct probe *p)
{
    struct sockaddr_in address;
    struct tcp_info info;

    note(p, getpeername(p->fd, (struct sockaddr *)&address, &(socklen_t){sizeof(address)}));
    note(p, getsockname(p->fd, (struct sockaddr *)&address, &(socklen_t){sizeof(address)}));
    note(p, getsockopt(p->fd, IPPROTO_TCP, TCP_INFO, &info, &(socklen_t){sizeof(info)}));
    note(p, info.tcpi_state);
}

PROBE(state_of_open_connection)
{
    ping(p, NULL);
    note_connection_state(p);
    note(p, getsockname(p->fd, (struct sockaddr *)p->bytes, &(socklen_t){(socklen_t)-1}));
}

PROBE(state_after_close)
{
    ping(p, "close");
    wait_for(p->fd, POLLIN);
    note_connection_state(p);
}

PROBE(state_after_reset)
{
    ping(p, "reset");
    wait_for(p->fd, POLLIN);
    note_connection_state(p);
}

/* ---- Options ---- */

PROBE(invalid_options_are_rejected)
{
    enum { UNKNOWN = 9999 };

    note(p, dial(p, p->fd));
    note(p, setsockopt(p->fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){0}, sizeof(int)));
    note(p, setsockopt(p->fd, IPPROTO_TCP, TCP_NODELAY, "", 1));
    note(p, setsockopt(p->fd, IPPROTO_TCP, UNKNOWN, &(int){1}, sizeof(int)));
    note(p, getsockopt(p->fd, IPPROTO_TCP, UNKNOWN, &(int){0}, &(socklen_t){sizeof(int)}));
    note(p, get_option(p->fd, IPPROTO_TCP, TCP_KEEPINTVL));
}

PROBE(options_read_back)
{
    set_option(p->fd, SOL_SOCKET, SO_RCVBUF, 65536);
    set_option(p->fd, SOL_SOCKET, SO_REUSEPORT, 1);
    note(p, dial(p, p->fd));
    set_option(p->fd, IPPROTO_TCP, TCP_NODELAY, 7);
    set_option(p->fd, IPPROTO_IP, IP_TTL, 9);

    note(p, get_option(p->fd, SOL_SOCKET, SO_RCVBUF));
    note(p, get_option(p->fd, SOL_SOCKET, SO_REUSEPORT));
    note(p, get_option(p->fd, SOL_SOCKET, SO_PROTOCOL));
    note(p, get_option(p->fd, IPPROTO_TCP, TCP_NODELAY));
    note(p, get_option(p->fd, IPPROTO_TCP, TCP_SYNCNT));
    note(p, get_option(p->fd, IPPROTO_IP, IP_TTL));
}

/* ---- Clocks and random bytes ---- */

PROBE(invalid_arguments_are_rejected)
{
    enum { UNKNOWN = 0x4000 };
    struct timespec now;
    struct pollfd *volatile unmapped = NULL;

    note(p, clock_gettime(UNKNOWN, &now));
    note(p, timespec_get(&now, UNKNOWN));
    note(p, getrandom(p->bytes, 1, UNKNOWN));
    note(p, poll(unmapped, 1, WAIT_LIMIT_MS));
}

/* Newer versions of glibc add TIME_MONOTONIC, TIME_ACTIVE and TIME_THREAD_ACTIVE. */
PROBE(timespec_get_has_bases_of_libc)
{
    static const clockid_t clocks[] = {CLOCK_REALTIME, CLOCK_MONOTONIC, CLOCK_PROCESS_CPUTIME_ID,
                                       CLOCK_THREAD_CPUTIME_ID};

    FOR_EACH_ROW (i, clocks) {
        struct timespec by_base = {0};
        struct timespec by_clock;

        note(p, timespec_get(&by_base, TIME_UTC + (int)i));
        clock_gettime(clocks[i], &by_clock);
        if (by_base.tv_sec + by_base.tv_nsec > 0)
            assert_in_range(by_clock.tv_sec - by_base.tv_sec, 0, WAIT_LIMIT_MS / 1000);
    }
}

#ifdef __GLIBC__
TEST_NO_FIXTURE(gettimeofday_clears_time_zone)
{
    struct timezone zone = {.tz_minuteswest = 1};
    struct timeval now;

    assert_int_equal(gettimeofday(&now, &zone), 0);
    assert_int_equal(zone.tz_minuteswest, 0);
}
#endif

static uint64_t draw(void)
{
    uint64_t value = 0;

    return getrandom(&value, sizeof(value), 0) == sizeof(value) ? value : 0;
}

static uint64_t draw_in_child(void)
{
    uint64_t value = 0;
    int ends[2];

    assert_int_equal(pipe(ends), 0);

    pid_t child = fork();

    if (child == 0) {
        value = draw();
        _exit(write(ends[1], &value, sizeof(value)) < 0);
    }
    close(ends[1]);
    assert_int_equal(read(ends[0], &value, sizeof(value)), sizeof(value));
    close(ends[0]);
    waitpid(child, NULL, 0);
    return value;
}

PROBE(forked_children_draw_their_own_bytes)
{
    uint64_t first = draw_in_child();
    uint64_t second = draw_in_child();
    uint64_t parent = draw();

    note(p, first == second);
    note(p, first == parent || second == parent);
}

static void note_bytes_of_child(struct probe *p)
{
    note(p, (long)(draw_in_child() % LONG_MAX));
}

TEST_NO_FIXTURE(bytes_of_forked_child_repeat_with_seed)
{
    const char *first = run_probe(note_bytes_of_child, true);

    assert_string_equal(run_probe(note_bytes_of_child, true), first);
}

PROBE(sleep_advances_clock_in_forked_child)
{
    int status = -1;
    pid_t child = fork();

    if (child == 0) {
        struct timeval before;
        struct timeval after;

        gettimeofday(&before, NULL);
        usleep(1 * MILLISECONDS);
        gettimeofday(&after, NULL);
        _exit(timercmp(&after, &before, >) ? 0 : 1);
    }
    waitpid(child, &status, 0);
    note(p, status);
}

/* ---- Other threads ---- */

static void *write_after_cancellation(void *ctx)
{
    pthread_cancel(pthread_self());
    return write(-1, "", 0) < 0 ? NULL : ctx;
}

TEST_NO_FIXTURE(write_is_cancellation_point)
{
    pthread_t thread;
    void *result = NULL;

    assert_int_equal(pthread_create(&thread, NULL, write_after_cancellation, NULL), 0);
    pthread_join(thread, &result);
    assert_ptr_equal(result, PTHREAD_CANCELED);
}

RUN_TESTS
