/* SPDX-License-Identifier: MIT */
/* Tests what a client observes on a connection in virtual time. Unless a test says otherwise, the expected
 * results are those of a TCP socket on Linux. */
#include "mockd/clock.h"
#include "tests/support/capture.h"
#include "tests/support/durations.h"
#include "tests/support/idle_child.h"
#include "tests/support/served.h"

#include <event2/event.h>

#include <errno.h>
#include <fcntl.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <unistd.h>

#define assert_fails(call, error)                                                                            \
    do {                                                                                                     \
        assert_int_equal(call, -1);                                                                          \
        assert_int_equal(errno, error);                                                                      \
    } while (0)

enum { TEXT_SIZE = 1000, OVERSIZED_BYTES = 1 << 20, FIRST_LOCAL_PORT = 40001 };

struct fixture {
    struct event_base *base;
    struct mockd_server *server;
    struct sockaddr_in node;
    int fd;                /* a non-blocking TCP socket, not yet connected */
    char reply[TEXT_SIZE]; /* set by receive_reply */
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));
    const struct mockd_serve_options options = {.base = event_base_new(), .set_clock = mockd_set_clock};

    f->base = options.base;
    f->server = mockd_serve(&options, NULL, 0);
    assert_non_null(f->server);
    f->node = loopback_address(mockd_server_port(f->server, 0));
    f->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;
    int rc = mockd_server_free(f->server);

    close(f->fd);
    event_base_free(f->base);
    assert_int_equal(rc, 0);
}

static int connect_to_node(const struct fixture *f, int fd)
{
    return connect(fd, (const struct sockaddr *)&f->node, sizeof(f->node));
}

static void open_connection(struct fixture *f)
{
    assert_fails(connect_to_node(f, f->fd), EINPROGRESS);
    run_server_steps(f->server, "wait 1ms");
}

static ssize_t send_text(const struct fixture *f, const char *text)
{
    return send(f->fd, text, strlen(text), MSG_NOSIGNAL);
}

/* Lets the node run, and then reads its reply into f->reply. Returns like recv. */
static ssize_t receive_reply(struct fixture *f)
{
    run_server_steps(f->server, "wait 1ms");
    memset(f->reply, 0, sizeof(f->reply));
    return recv(f->fd, f->reply, sizeof(f->reply) - 1, MSG_DONTWAIT);
}

static void make_blocking(int fd)
{
    assert_int_equal(fcntl(fd, F_SETFL, 0), 0);
}

/* ---- Connecting ---- */

TEST(repeated_connect_reports_progress, struct fixture *f)
{
    assert_fails(connect_to_node(f, f->fd), EINPROGRESS);
    assert_int_equal(get_option(f->fd, SOL_SOCKET, SO_ERROR), 0);
    assert_int_equal(connect_to_node(f, f->fd), 0);
    assert_fails(connect_to_node(f, f->fd), EISCONN);
}

TEST(connect_keeps_descriptor_flags, struct fixture *f)
{
    int blocking_fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    open_connection(f);
    assert_int_equal(fcntl(f->fd, F_GETFL) & O_NONBLOCK, O_NONBLOCK);
    assert_int_equal(fcntl(f->fd, F_GETFD), 0);

    assert_int_equal(connect_to_node(f, blocking_fd), 0);
    assert_int_equal(fcntl(blocking_fd, F_GETFL) & O_NONBLOCK, 0);
    assert_int_equal(fcntl(blocking_fd, F_GETFD), FD_CLOEXEC);
    close(blocking_fd);
}

TEST(event_added_before_connect_fires, struct fixture *f)
{
    bool is_writable = false;
    struct event *event = event_new(f->base, f->fd, EV_WRITE, set_flag, &is_writable);

    event_add(event, NULL);
    open_connection(f);
    assert_true(is_writable);
    event_free(event);
}

TEST(crashed_node_refuses_connection, struct fixture *f)
{
    run_server_steps(f->server, "crash A");
    assert_fails(connect_to_node(f, f->fd), EINPROGRESS);
    assert_int_equal(get_option(f->fd, SOL_SOCKET, SO_ERROR), ECONNREFUSED);
}

/* The node closes first, so TCP would leave its end in TIME_WAIT. A new attempt from the same port would then
 * be refused only after a retransmission in real time. */
TEST(reconnect_from_same_port_is_refused_at_once, struct fixture *f)
{
    struct sockaddr_in local = {.sin_family = AF_INET, .sin_addr = f->node.sin_addr};
    socklen_t size = sizeof(local);

    set_option(f->fd, SOL_SOCKET, SO_REUSEADDR, 1);
    assert_int_equal(bind(f->fd, (struct sockaddr *)&local, size), 0);
    assert_int_equal(getsockname(f->fd, (struct sockaddr *)&local, &size), 0);

    /* Reserves the port, so that no other process can take it between the two attempts. */
    int reservation = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);

    set_option(reservation, SOL_SOCKET, SO_REUSEADDR, 1);
    assert_int_equal(bind(reservation, (struct sockaddr *)&local, size), 0);

    open_connection(f);
    run_server_steps(f->server, LINES("crash A", "wait 1ms"));
    close(f->fd);
    run_server_steps(f->server, "wait 1ms");

    f->fd = reservation;
    assert_fails(connect_to_node(f, f->fd), EINPROGRESS);
    assert_int_equal(get_option(f->fd, SOL_SOCKET, SO_ERROR), ECONNREFUSED);
}

TEST(ignored_attempt_stays_in_progress, struct fixture *f)
{
    run_server_steps(f->server, "ignore A");
    open_connection(f);
    run_server_steps(f->server, LINES("accept A", "wait 1m"));
    assert_fails(connect_to_node(f, f->fd), EALREADY);
}

TEST(attempt_is_refused_after_ignoring_node_crashes, struct fixture *f)
{
    run_server_steps(f->server, LINES("ignore A", "crash A"));
    assert_fails(connect_to_node(f, f->fd), EINPROGRESS);
    assert_int_equal(get_option(f->fd, SOL_SOCKET, SO_ERROR), ECONNREFUSED);
}

/* The socket is shared with the child, so it would stay unconnected here if the child had replaced it. */
TEST(forked_child_connects_over_tcp, struct fixture *f)
{
    int status = -1;

    make_blocking(f->fd);

    pid_t child = fork();

    if (child == 0)
        _exit(connect_to_node(f, f->fd) == 0 ? 0 : 1);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    assert_int_equal(send_text(f, "PING\r\n"), strlen("PING\r\n"));
}

TEST(udp_socket_is_not_replaced, struct fixture *f)
{
    int fd = socket(AF_INET, SOCK_DGRAM, 0);

    assert_int_equal(connect_to_node(f, fd), 0);
    assert_int_equal(get_option(fd, SOL_SOCKET, SO_TYPE), SOCK_DGRAM);
    close(fd);
}

TEST(descriptor_limit_is_reported_once, struct fixture *f)
{
    struct capture capture = capture_start();
    struct rlimit saved;
    int errors[2];

    /* The three standard streams use up the limit, which leaves no descriptor free. */
    getrlimit(RLIMIT_NOFILE, &saved);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, saved.rlim_max});
    for (size_t i = 0; i < ARRAY_LEN(errors); i++)
        errors[i] = connect_to_node(f, f->fd) == 0 ? 0 : errno;
    setrlimit(RLIMIT_NOFILE, &saved);

    capture_stop(&capture);
    assert_int_equal(capture.lines, 1);
    assert_contains(capture.text, " 3 open files");
    assert_int_equal(errors[0], EMFILE);
    assert_int_equal(errors[1], EMFILE);
    open_connection(f);
}

/* ---- Options and addresses ---- */

TEST(options_can_be_set_before_and_after_connect, struct fixture *f)
{
    struct timeval timeout = {.tv_sec = 7};
    socklen_t size = sizeof(timeout);

    set_option(f->fd, IPPROTO_TCP, TCP_NODELAY, 1);
    set_option(f->fd, SOL_SOCKET, SO_KEEPALIVE, 1);
    assert_int_equal(setsockopt(f->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, size), 0);
    open_connection(f);
    set_option(f->fd, IPPROTO_TCP, TCP_KEEPIDLE, 15);
    set_option(f->fd, IPPROTO_IP, IP_TOS, IPTOS_LOWDELAY);

    assert_int_equal(get_option(f->fd, IPPROTO_TCP, TCP_NODELAY), 1);
    assert_int_equal(get_option(f->fd, SOL_SOCKET, SO_KEEPALIVE), 1);
    assert_int_equal(get_option(f->fd, IPPROTO_TCP, TCP_KEEPIDLE), 15);
    assert_int_equal(get_option(f->fd, SOL_SOCKET, SO_DOMAIN), AF_INET);
    assert_int_equal(getsockopt(f->fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, &size), 0);
    assert_int_equal(timeout.tv_sec, 7);
}

/* The Unix socket gets the descriptor of a closed connection, which must not be mistaken for it. */
TEST(other_unix_sockets_are_not_disguised, struct fixture *f)
{
    struct sockaddr_storage address;
    socklen_t size = sizeof(address);
    int unix_fd = socket(AF_UNIX, SOCK_STREAM, 0);

    open_connection(f);
    dup2(unix_fd, f->fd);
    close(unix_fd);

    assert_int_equal(getsockname(f->fd, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(address.ss_family, AF_UNIX);
    assert_fails(setsockopt(f->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), EOPNOTSUPP);
}

/* Asserts that CLIENT LIST shows the connection as coming from `host` and `port`. */
static void assert_listed_as(struct fixture *f, const char *host, in_port_t port)
{
    send_text(f, "CLIENT LIST\r\n");
    receive_reply(f);
    assert_contains(f->reply, formatted(" addr=%s:%d ", host, ntohs(port)));
}

TEST(addresses_match_node_and_client_list, struct fixture *f)
{
    struct sockaddr_in address;
    socklen_t size = sizeof(address);

    open_connection(f);
    assert_int_equal(getpeername(f->fd, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(size, sizeof(address));
    assert_memory_equal(&address, &f->node, size);

    assert_int_equal(getsockname(f->fd, (struct sockaddr *)&address, &size), 0);
    assert_int_equal(address.sin_addr.s_addr, htonl(INADDR_LOOPBACK));
    assert_listed_as(f, "127.0.0.1", address.sin_port);
}

TEST(ipv6_addresses_reach_node, struct fixture *f)
{
    static const struct {
        const char *host;
        const char *listed_host;
    } rows[] = {{"::1", "[::1]"}, {"::", "[::1]"}, {"::ffff:127.0.0.1", "127.0.0.1"}};
    struct sockaddr_in6 address = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    socklen_t size = sizeof(address);

    close(f->fd);
    f->fd = socket(AF_INET6, SOCK_STREAM, 0);
    if (bind(f->fd, (struct sockaddr *)&address, size) != 0)
        skip();

    FOR_EACH_ROW (i, rows) {
        close(f->fd);
        f->fd = socket(AF_INET6, SOCK_STREAM, 0);
        address.sin6_port = f->node.sin_port;
        assert_int_equal(inet_pton(AF_INET6, rows[i].host, &address.sin6_addr), 1);
        assert_int_equal(connect(f->fd, (struct sockaddr *)&address, size), 0);

        /* Unlike TCP's, the local ports are sequential. */
        assert_int_equal(getsockname(f->fd, (struct sockaddr *)&address, &size), 0);
        assert_int_equal(ntohs(address.sin6_port), FIRST_LOCAL_PORT + i);
        assert_listed_as(f, rows[i].listed_host, address.sin6_port);
    }
}

/* ---- Closing ---- */

/* Sends a GETJOB for a job with RETRY 0, which the node reads only in the next step. */
static void request_job(struct fixture *f)
{
    open_connection(f);
    send_text(f, "ADDJOB mail x 0 RETRY 0\r\n");
    assert_true(receive_reply(f) > 0);
    send_text(f, "GETJOB FROM mail\r\n");
}

TEST(job_reaches_half_closed_client, struct fixture *f)
{
    request_job(f);
    shutdown(f->fd, SHUT_WR);

    assert_true(receive_reply(f) > 0);
    run_server_steps(f->server, "drain mail within 1s");
}

TEST(job_does_not_reach_closed_client, struct fixture *f)
{
    request_job(f);
    close(f->fd);
    f->fd = -1;

    run_server_steps(f->server, "drain mail lost=1 within 1s");
}

TEST(reset_fails_next_read_and_write, struct fixture *f)
{
    open_connection(f);
    run_server_steps(f->server, "fault any : reset");
    send_text(f, "PING\r\n");
    assert_fails(receive_reply(f), ECONNRESET);
    assert_fails(send_text(f, "PING\r\n"), EPIPE);
}

/* Failing with EPIPE instead would raise SIGPIPE, which kills a hiredis client that survives with TCP. */
TEST(reset_fails_first_write_without_signal, struct fixture *f)
{
    open_connection(f);
    run_server_steps(f->server, "fault any : reset");
    send_text(f, "PING\r\n");
    run_server_steps(f->server, "wait 1ms");
    assert_fails(write(f->fd, "PING\r\n", strlen("PING\r\n")), ECONNRESET);
    assert_int_equal(receive_reply(f), 0);
    assert_fails(send_text(f, "PING\r\n"), EPIPE);
}

TEST(truncated_reply_is_followed_by_eof, struct fixture *f)
{
    open_connection(f);
    run_server_steps(f->server, "fault any : truncate 3");
    send_text(f, "PING\r\n");
    receive_reply(f);
    assert_string_equal(f->reply, "+PO");
    assert_int_equal(receive_reply(f), 0);
}

TEST(only_first_write_after_crash_succeeds, struct fixture *f)
{
    open_connection(f);
    run_server_steps(f->server, LINES("crash A", "wait 1ms"));
    assert_int_equal(send_text(f, "PING\r\n"), strlen("PING\r\n"));
    assert_int_equal(receive_reply(f), 0);
    assert_fails(send_text(f, "PING\r\n"), EPIPE);
}

TEST(second_write_after_crash_fails_before_loop_runs, struct fixture *f)
{
    open_connection(f);
    run_server_steps(f->server, "crash A");
    assert_int_equal(send_text(f, "PING\r\n"), strlen("PING\r\n"));
    assert_fails(send_text(f, "PING\r\n"), EPIPE);
}

TEST(forked_child_does_not_hide_crash, struct fixture *f)
{
    open_connection(f);

    struct idle_child child = idle_child_start();

    run_server_steps(f->server, "crash A");
    assert_int_equal(receive_reply(f), 0);
    idle_child_stop(&child);
}

/* With TCP, the read would fail with ECONNRESET. */
TEST(forked_child_turns_reset_into_eof, struct fixture *f)
{
    open_connection(f);

    struct idle_child child = idle_child_start();

    run_server_steps(f->server, "fault any : reset");
    send_text(f, "PING\r\n");
    assert_int_equal(receive_reply(f), 0);
    idle_child_stop(&child);
}

/* ---- Blocking calls ---- */

static char oversized[OVERSIZED_BYTES];

static int64_t get_cluster_time_us(const struct fixture *f)
{
    return mockd_now_us(get_served_cluster(f->server));
}

TEST(blocking_write_can_exceed_buffer, struct fixture *f)
{
    char header[] = "*4\r\n$6\r\nADDJOB\r\n$1\r\nq\r\n$1048576\r\n";
    char trailer[] = "\r\n$1\r\n0\r\n";
    const struct iovec parts[] = {
        {header, strlen(header)}, {oversized, sizeof(oversized)}, {trailer, strlen(trailer)}};

    open_connection(f);
    make_blocking(f->fd);
    assert_int_equal(writev(f->fd, parts, ARRAY_LEN(parts)),
                     strlen(header) + sizeof(oversized) + strlen(trailer));
    receive_reply(f);
    assert_contains(f->reply, "+D-");
}

/* A Unix socket charges each write several hundred bytes, so small writes soon fill its buffer. */
TEST(many_small_blocking_writes_succeed, struct fixture *f)
{
    const char *request = "ADDJOB q x 0\r\n";

    open_connection(f);
    make_blocking(f->fd);
    for (int i = 0; i < 1000; i++)
        assert_int_equal(send_text(f, request), strlen(request));
    run_server_steps(f->server, "wait 1ms");

    close(f->fd);
    f->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    open_connection(f);
    send_text(f, "QLEN q\r\n");
    receive_reply(f);
    assert_string_equal(f->reply, ":1000\r\n");
}

/* The node restarts during one of the refused attempts. If the kernel completed that attempt, the client
 * would have a TCP connection, which a blocking read cannot serve. */
TEST(blocking_redial_gets_socket_pair_after_restart, struct fixture *f)
{
    run_server_steps(f->server, "crash A for 1ms");
    do {
        close(f->fd);
        f->fd = socket(AF_INET, SOCK_STREAM, 0);
    } while (connect_to_node(f, f->fd) != 0);

    assert_int_equal(get_local_port(f->fd), FIRST_LOCAL_PORT);
}

/* With TCP, the write would return a short count. The client learns of the crash from its next call. */
TEST(large_blocking_write_after_crash_is_discarded, struct fixture *f)
{
    open_connection(f);
    make_blocking(f->fd);
    run_server_steps(f->server, LINES("crash A", "wait 1ms"));
    assert_int_equal(write(f->fd, oversized, sizeof(oversized)), sizeof(oversized));
}

/* TCP would accept a write of this size at once, because its buffer is larger. */
TEST(blocking_write_waits_for_frozen_node, struct fixture *f)
{
    open_connection(f);
    make_blocking(f->fd);
    run_server_steps(f->server, "freeze A for 10s");
    write_text(f->fd, "*2\r\n$4\r\nPING\r\n$1048576\r\n");

    int64_t start_us = get_cluster_time_us(f);

    assert_int_equal(write(f->fd, oversized, sizeof(oversized)), sizeof(oversized));
    assert_int_equal(get_cluster_time_us(f) - start_us, 10 * SECONDS);
}

/* SIGPIPE would end the test program. */
TEST(crash_ends_blocked_write_with_short_count, struct fixture *f)
{
    open_connection(f);
    make_blocking(f->fd);
    run_server_steps(f->server, LINES("freeze A", "after 10s crash A"));
    assert_in_range(write(f->fd, oversized, sizeof(oversized)), 1, sizeof(oversized) - 1);
}

/* A write cannot hang if the socket is non-blocking, the call has MSG_DONTWAIT, or a send timeout is set. */
TEST(write_that_cannot_hang_fails_with_eagain, struct fixture *f)
{
    const struct timeval timeout = {.tv_usec = 1};

    open_connection(f);
    assert_true(write(f->fd, oversized, sizeof(oversized)) > 0);
    assert_fails(write(f->fd, oversized, sizeof(oversized)), EAGAIN);

    make_blocking(f->fd);
    assert_fails(send(f->fd, oversized, sizeof(oversized), MSG_DONTWAIT), EAGAIN);

    run_server_steps(f->server, "freeze A");
    assert_int_equal(setsockopt(f->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)), 0);
    assert_fails(write(f->fd, oversized, sizeof(oversized)), EAGAIN);
}

TEST(poll_without_timeout_waits_until_node_has_read, struct fixture *f)
{
    struct pollfd entry = {.fd = f->fd, .events = POLLOUT};

    open_connection(f);
    write_text(f->fd, "*2\r\n$4\r\nPING\r\n$1048576\r\n");
    assert_true(write(f->fd, oversized, sizeof(oversized)) > 0);
    assert_int_equal(poll(&entry, 1, 0), 0);

    assert_int_equal(poll(&entry, 1, -1), 1);
    assert_int_equal(entry.revents, POLLOUT);
}

/* ---- Skipping ahead ---- */

/* Number of datagrams that the server has sent itself in order to flush the loopback interface. */
static int flush_count;

int __real_sendmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags);
int __wrap_sendmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags);

int __wrap_sendmmsg(int fd, struct mmsghdr *messages, unsigned count, int flags)
{
    if (get_option(fd, SOL_SOCKET, SO_TYPE) == SOCK_DGRAM)
        flush_count++;
    return __real_sendmmsg(fd, messages, count, flags);
}

static int count_flushes_while_watching(struct fixture *f, int fd)
{
    bool is_readable = false;
    struct event *event = event_new(f->base, fd, EV_READ, set_flag, &is_readable);

    event_add(event, NULL);
    flush_count = 0;
    run_server_steps(f->server, "wait 1s");
    event_free(event);
    return flush_count;
}

TEST(cluster_follows_program_that_sets_clock, struct fixture *f)
{
    mockd_server_command(f->server, "A", "ADDJOB mail hello 0 DELAY 30");
    mockd_set_clock(MOCKD_EPOCH_US + 60 * INT64_C(1000000), 0);
    assert_string_equal(mockd_server_command(f->server, "A", "QLEN mail"), "1");
}

TEST(connection_to_node_needs_no_loopback_flush, struct fixture *f)
{
    open_connection(f);
    assert_int_equal(count_flushes_while_watching(f, f->fd), 0);
}

TEST(other_socket_needs_loopback_flush_even_with_reused_number, struct fixture *f)
{
    int old_fd = f->fd;

    open_connection(f);
    run_server_steps(f->server, "freeze A"); /* keeps the node's end open */
    close(f->fd);
    f->fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    assert_int_equal(f->fd, old_fd);

    assert_true(count_flushes_while_watching(f, f->fd) > 0);
}

RUN_TESTS
