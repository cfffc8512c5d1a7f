/* SPDX-License-Identifier: MIT */
/* Tests name resolution and socket I/O in the default environment. Overrides getaddrinfo, recv and poll. */
#include "disq/disq.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

enum { MAX_ADDRESSES = 2 };

static sem_t resolver_gate; /* posted to let the lookup of "slow" finish */

/* Resolves "many", "slow" and the loopback addresses to more addresses than the caller has room for. Other
 * names fail to resolve. */
int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found)
{
    static struct sockaddr_in v4 = {.sin_family = AF_INET};
    static struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    static struct addrinfo list[] = {
        {.ai_family = AF_INET,
         .ai_addr = (struct sockaddr *)&v4,
         .ai_addrlen = sizeof(v4),
         .ai_next = &list[1]},
        {.ai_family = AF_INET6,
         .ai_addr = (struct sockaddr *)&v6,
         .ai_addrlen = sizeof(v6),
         .ai_next = &list[2]},
        {.ai_family = AF_INET, .ai_addr = (struct sockaddr *)&v4, .ai_addrlen = sizeof(v4)},
    };

    assert_int_equal(hints->ai_socktype, SOCK_STREAM); /* avoids one result per socket type */
    if (hints->ai_flags & AI_NUMERICHOST)
        return EAI_NONAME;
    if (strcmp(host, "slow") == 0)
        sem_wait(&resolver_gate);
    v4.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    v4.sin_port = v6.sin6_port = htons((in_port_t)atoi(port));
    *found = list;
    if (strcmp(host, "127.0.0.1") == 0 || strcmp(host, "::1") == 0)
        return 0;
    return strcmp(host, "many") == 0 || strcmp(host, "slow") == 0 ? 0 : EAI_NONAME;
}

void freeaddrinfo(struct addrinfo *found)
{
}

static int blocking_calls;  /* number of recv calls without MSG_DONTWAIT */
static bool recv_times_out; /* if true, blocking recv calls fail with EAGAIN */
static int poll_timeout;    /* timeout passed to the last poll call */

ssize_t recv(int fd, void *bytes, size_t size, int flags)
{
    bool may_block = (flags & MSG_DONTWAIT) == 0;

    blocking_calls += may_block;
    errno = EAGAIN;
    return may_block && recv_times_out ? -1 : recvfrom(fd, bytes, size, flags, NULL, NULL);
}

int poll(struct pollfd *fds, nfds_t count, int timeout)
{
    const struct timespec remaining = {.tv_sec = timeout / 1000, .tv_nsec = timeout % 1000 * 1000000};

    poll_timeout = timeout;
    return ppoll(fds, count, timeout >= 0 ? &remaining : NULL, NULL);
}

static int resolve(const char *address, char (*found)[DISQ_ADDRESS_SIZE])
{
    struct disq_env env;

    disq_env_default(&env);
    return env.resolve(env.ctx, address, found, MAX_ADDRESSES);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST_NO_FIXTURE(host_name_resolves_to_addresses_in_order)
{
    char found[MAX_ADDRESSES][DISQ_ADDRESS_SIZE];

    assert_int_equal(resolve("many:7711", found), MAX_ADDRESSES);
    assert_string_equal(found[0], "127.0.0.1:7711");
    assert_string_equal(found[1], "[::1]:7711");
}

TEST_NO_FIXTURE(resolver_strips_brackets_from_address)
{
    char found[MAX_ADDRESSES][DISQ_ADDRESS_SIZE];

    assert_int_equal(resolve("[many]:7711", found), MAX_ADDRESSES);
    assert_string_equal(found[0], "127.0.0.1:7711");
    assert_int_equal(resolve("[manyx:7711", found), DISQ_UNRESOLVED);
}

TEST_NO_FIXTURE(port_defaults_to_7711)
{
    char found[MAX_ADDRESSES][DISQ_ADDRESS_SIZE];

    assert_int_equal(resolve("many", found), MAX_ADDRESSES);
    assert_string_equal(found[0], "127.0.0.1:7711");
    assert_int_equal(resolve("[many]", found), MAX_ADDRESSES);
}

TEST_NO_FIXTURE(unix_path_resolves_to_itself)
{
    char found[MAX_ADDRESSES][DISQ_ADDRESS_SIZE];

    assert_int_equal(resolve("unix:/run/disque", found), 1);
    assert_string_equal(found[0], "unix:/run/disque");
}

/* Like glibc's with some NSS configurations, the getaddrinfo above fails without setting errno to EMFILE. */
TEST_NO_FIXTURE(failed_lookup_reports_lack_of_descriptors)
{
    char found[MAX_ADDRESSES][DISQ_ADDRESS_SIZE];
    struct rlimit saved;
    int rc;

    getrlimit(RLIMIT_NOFILE, &saved);
    setrlimit(RLIMIT_NOFILE, &(struct rlimit){0, saved.rlim_max});
    rc = resolve("unknown:7711", found);
    setrlimit(RLIMIT_NOFILE, &saved);

    assert_int_equal(rc, DISQ_NO_DESCRIPTORS);
    assert_int_equal(resolve("unknown:7711", found), DISQ_UNRESOLVED);
}

TEST_NO_FIXTURE(resolver_rejects_invalid_address)
{
    char found[MAX_ADDRESSES][DISQ_ADDRESS_SIZE];

    assert_int_equal(resolve("unknown:7711", found), DISQ_UNRESOLVED);
    assert_int_equal(resolve("many:", found), DISQ_INVALID);
    assert_int_equal(resolve(":7711", found), DISQ_INVALID);
}

TEST_NO_FIXTURE(error_names_unresolvable_host)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = "unknown:7711", .connect_attempts = 1});

    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_contains(disq_error_text(client), disq_strerror(DISQ_UNRESOLVED));
    assert_contains(disq_error_text(client), "unknown:7711");

    assert_int_equal(disq_use_event_loop(client), 0);
    assert_int_equal(disq_ping(client), DISQ_CANNOT_CONNECT);
    assert_contains(disq_error_text(client), disq_strerror(DISQ_UNRESOLVED));
    disq_free(client);
}

/* No server listens on this port, so the call fails as soon as the name is resolved. */
TEST_NO_FIXTURE(name_lookup_does_not_block_event_loop)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = "slow:1", .connect_attempts = 1});

    sem_init(&resolver_gate, 0, 0);
    assert_int_equal(disq_use_event_loop(client), 0);
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN);
    assert_true(disq_next_deadline(client) > disq_now_us(client) - 1000000);
    sem_post(&resolver_gate);
    disq_wait(client);
    assert_int_equal(disq_finish(client), DISQ_CANNOT_CONNECT);
    assert_string_equal(disq_error_text(client), disq_strerror(DISQ_REFUSED));
    disq_free(client);

    client = disq_new(&(struct disq_options){.nodes = "slow:1"});
    assert_int_equal(disq_use_event_loop(client), 0);
    assert_int_equal(disq_ping_start(client), 0);
    assert_int_equal(disq_process(client), DISQ_AGAIN);
    disq_free(client); /* the resolver thread is still blocked */
    sem_post(&resolver_gate);
}

/* A Unix socket connection opened through the environment, along with its server end. */
struct pair {
    struct disq_env env;
    char dir[TEMP_DIR_SIZE];
    char path[64];
    int listener;
    int handle;
    int peer;
};

static int setup(void **state)
{
    struct pair *pair = calloc(1, sizeof(*pair));
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    temp_dir_create(pair->dir);
    snprintf(pair->path, sizeof(pair->path), "unix:%s/socket", pair->dir);
    strcpy(address.sun_path, pair->path + 5);
    pair->listener = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(pair->listener, (struct sockaddr *)&address, sizeof(address)), 0);
    assert_int_equal(listen(pair->listener, 1), 0);
    disq_env_default(&pair->env);
    pair->handle = pair->env.connect(pair->env.ctx, pair->path);
    assert_true(pair->handle >= 0);
    pair->peer = accept(pair->listener, NULL, NULL);
    *state = pair;
    return 0;
}

static int teardown(void **state)
{
    struct pair *pair = *state;

    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
    signal(SIGALRM, SIG_DFL);
    recv_times_out = false;

    pair->env.close(pair->env.ctx, pair->handle);
    close(pair->peer);
    close(pair->listener);
    temp_dir_remove(pair->dir);
    free(pair);
    return 0;
}

/* Binds a TCP socket to an ephemeral port and writes "many:PORT" to `text`. Returns the socket. */
static int bind_ephemeral_port(char *text)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM, 0);

    assert_int_equal(bind(listener, (struct sockaddr *)&address, size), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
    snprintf(text, DISQ_ADDRESS_SIZE, "many:%d", ntohs(address.sin_port));
    return listener;
}

static int sockopt(int handle, int level, int name)
{
    socklen_t size = sizeof(int);
    int value = 0;

    assert_int_equal(getsockopt(handle, level, name, &value, &size), 0);
    return value;
}

TEST_NO_FIXTURE(connect_enables_keepalive_and_nodelay)
{
    char text[DISQ_ADDRESS_SIZE];
    int listener = bind_ephemeral_port(text), handle;
    struct disq_env env;

    assert_int_equal(listen(listener, 1), 0);
    disq_env_default(&env);
    handle = env.connect(env.ctx, text);

    assert_true(handle >= 0);
    assert_true(fcntl(handle, F_GETFD) & FD_CLOEXEC);
    assert_int_equal(sockopt(handle, SOL_SOCKET, SO_KEEPALIVE), 1);
    assert_int_equal(sockopt(handle, IPPROTO_TCP, TCP_KEEPIDLE) +
                         sockopt(handle, IPPROTO_TCP, TCP_KEEPINTVL) *
                             sockopt(handle, IPPROTO_TCP, TCP_KEEPCNT),
                     120); /* seconds */
    assert_int_equal(sockopt(handle, IPPROTO_TCP, TCP_NODELAY), 1);
    env.close(env.ctx, handle);
    close(listener);
}

/* The socket is bound but not listening, so the kernel refuses the connection. */
TEST_NO_FIXTURE(closed_port_reports_connection_refused)
{
    char text[DISQ_ADDRESS_SIZE], byte;
    int port = bind_ephemeral_port(text);
    struct disq_ready ready = {.events = DISQ_READABLE};
    struct disq_env env;
    ssize_t rc;

    disq_env_default(&env);
    rc = ready.handle = env.connect(env.ctx, text);
    if (rc >= 0) { /* a non-blocking connect may report the error later */
        assert_int_equal(env.wait(env.ctx, &ready, 1, DISQ_NEVER), 1);
        assert_true(ready.revents & DISQ_READABLE);
        rc = env.recv(env.ctx, ready.handle, &byte, 1);
        env.close(env.ctx, ready.handle);
    }
    assert_int_equal(rc, DISQ_REFUSED);
    close(port);
}

TEST_NO_FIXTURE(connect_checks_unix_path_length)
{
    enum { PATH_SIZE = sizeof(((struct sockaddr_un *)NULL)->sun_path) };
    char text[5 + PATH_SIZE + 1];
    struct disq_env env;

    disq_env_default(&env);
    snprintf(text, sizeof(text), "unix:/%0*d", PATH_SIZE - 1, 0);
    assert_int_equal(env.connect(env.ctx, text), DISQ_INVALID);
    text[strlen(text) - 1] = '\0';
    assert_int_equal(env.connect(env.ctx, text), DISQ_REFUSED); /* the path fits but does not exist */
    assert_int_equal(env.connect(env.ctx, "unix:"), DISQ_INVALID);
}

static ssize_t receive_until(const struct pair *pair, char bytes[8], int64_t deadline_us)
{
    return pair->env.recv_until(pair->env.ctx, pair->handle, bytes, 8, deadline_us);
}

TEST(recv_until_returns_available_bytes)
{
    const struct pair *pair = *state;
    char bytes[8];

    assert_int_equal(send(pair->peer, "hello", 5, 0), 5);
    assert_int_equal(receive_until(pair, bytes, DISQ_NEVER), 5);
    assert_memory_equal(bytes, "hello", 5);
    assert_int_equal(send(pair->peer, "more than 8", 11, 0), 11);
    assert_int_equal(receive_until(pair, bytes, 0), 8);
    assert_memory_equal(bytes, "more tha", 8);
    assert_int_equal(receive_until(pair, bytes, 0), 3);
    assert_memory_equal(bytes, "n 8", 3);
}

TEST(recv_until_returns_on_deadline_or_eof, struct pair *pair)
{
    char bytes[8];

    assert_int_equal(receive_until(pair, bytes, pair->env.now_us(pair->env.ctx)), DISQ_AGAIN);
    close(pair->peer);
    pair->peer = -1;
    assert_int_equal(receive_until(pair, bytes, DISQ_NEVER), 0);
}

/* A blocking recv could take 100 ms, which would overrun the 20 ms deadline. */
TEST(recv_until_does_not_block_past_deadline, struct pair *pair)
{
    char bytes[8];

    blocking_calls = 0;
    assert_int_equal(receive_until(pair, bytes, pair->env.now_us(pair->env.ctx) + 20000), DISQ_AGAIN);
    assert_int_equal(blocking_calls, 0);
    assert_int_equal(send(pair->peer, "x", 1, 0), 1);
    assert_int_equal(receive_until(pair, bytes, DISQ_NEVER), 1);
    assert_int_equal(blocking_calls, 1); /* a single system call both waits and receives */
}

TEST(recv_until_retries_after_recv_timeout, struct pair *pair)
{
    char bytes[8];

    assert_int_equal(send(pair->peer, "x", 1, 0), 1);
    recv_times_out = true;
    assert_int_equal(receive_until(pair, bytes, DISQ_NEVER), 1);
}

TEST(wait_clamps_poll_timeout)
{
    const struct pair *pair = *state;
    struct disq_ready ready = {.handle = pair->handle, .events = DISQ_WRITABLE}; /* already writable */
    const int64_t year_us = INT64_C(365) * 86400 * 1000000;

    assert_int_equal(pair->env.wait(pair->env.ctx, &ready, 1, DISQ_NEVER), 1);
    assert_int_equal(poll_timeout, -1);
    assert_int_equal(pair->env.wait(pair->env.ctx, &ready, 1, pair->env.now_us(pair->env.ctx) + year_us), 1);
    assert_int_equal(poll_timeout, INT_MAX);
    assert_int_equal(pair->env.wait(pair->env.ctx, &ready, 1, 0), 1);
    assert_int_equal(poll_timeout, 0);
}

TEST(wait_supports_many_handles, const struct pair *pair)
{
    enum { COUNT = 100 };
    struct disq_ready ready[COUNT];

    for (int i = 0; i < COUNT; i++)
        ready[i] = (struct disq_ready){.handle = pair->handle,
                                       .events = i + 1 < COUNT ? DISQ_READABLE : DISQ_WRITABLE};
    assert_int_equal(pair->env.wait(pair->env.ctx, ready, COUNT, DISQ_NEVER), 1);
    assert_int_equal(ready[COUNT - 2].revents, 0);
    assert_int_equal(ready[COUNT - 1].revents, DISQ_WRITABLE);
    assert_int_equal(send(pair->peer, "x", 1, 0), 1);
    assert_int_equal(pair->env.wait(pair->env.ctx, ready, COUNT, DISQ_NEVER), COUNT);
    assert_int_equal(ready[COUNT - 2].revents, DISQ_READABLE);
    assert_int_equal(ready[COUNT - 1].revents, DISQ_WRITABLE);
}

TEST(wait_reports_ready_events, struct pair *pair)
{
    struct disq_ready ready[2] = {{.handle = pair->handle, .events = DISQ_READABLE | DISQ_WRITABLE},
                                  {.handle = pair->handle, .events = DISQ_READABLE}};

    assert_int_equal(pair->env.wait(pair->env.ctx, ready, 2, 0), 1);
    assert_int_equal(ready[0].revents, DISQ_WRITABLE);
    assert_int_equal(ready[1].revents, 0);
    assert_int_equal(send(pair->peer, "x", 1, 0), 1);
    assert_int_equal(pair->env.wait(pair->env.ctx, ready, 2, DISQ_NEVER), 2);
    assert_int_equal(ready[0].revents, DISQ_READABLE | DISQ_WRITABLE);
    assert_int_equal(ready[1].revents, DISQ_READABLE);
}

static void ignore_signal(int signal)
{
}

/* Signals must interrupt the wait so that a signal handler can stop a worker with disq_worker_stop. */
TEST(signal_interrupts_wait_without_error, struct pair *pair)
{
    const struct itimerval soon = {.it_interval.tv_usec = 1000, .it_value.tv_usec = 1000};
    struct disq_ready ready = {.handle = pair->handle, .events = DISQ_READABLE};
    char bytes[8];

    assert_int_equal(sigaction(SIGALRM, &(struct sigaction){.sa_handler = ignore_signal}, NULL), 0);
    setitimer(ITIMER_REAL, &soon, NULL);
    assert_int_equal(receive_until(pair, bytes, DISQ_NEVER), DISQ_AGAIN);
    assert_int_equal(pair->env.wait(pair->env.ctx, &ready, 1, DISQ_NEVER), 0);
    assert_int_equal(ready.revents, 0);
}

TEST(send_and_recv_do_not_block)
{
    const struct pair *pair = *state;
    static char block[65536];
    ssize_t n;

    assert_int_equal(pair->env.recv(pair->env.ctx, pair->handle, block, sizeof(block)), DISQ_AGAIN);
    do {
        n = pair->env.send(pair->env.ctx, pair->handle, block, sizeof(block));
    } while (n > 0);
    assert_int_equal(n, DISQ_AGAIN);
}

TEST(send_to_closed_peer_avoids_sigpipe, struct pair *pair)
{
    close(pair->peer);
    pair->peer = -1;
    assert_int_equal(pair->env.send(pair->env.ctx, pair->handle, "x", 1), DISQ_RESET);
}

/* The timeout must be rounded up because poll has millisecond resolution. */
TEST_NO_FIXTURE(wait_does_not_return_early)
{
    struct disq_env env;
    int64_t deadline_us;

    disq_env_default(&env);
    deadline_us = env.now_us(env.ctx) + 900;
    assert_int_equal(env.wait(env.ctx, NULL, 0, deadline_us), 0);
    assert_true(env.now_us(env.ctx) >= deadline_us);
}

RUN_TESTS
