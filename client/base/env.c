/* SPDX-License-Identifier: MIT */
/* The default environment: sockets, the monotonic clock and the kernel's random numbers. */
#include "client/base/env.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

enum { FEW_HANDLES = 16 }; /* polled without allocating */

/* All sockets block for this long in recv. Most replies come sooner, and then one system call both waits for
 * and reads them; with poll it would take two. */
#define RECEIVE_TIMEOUT_US INT64_C(100000)

/* How long an event loop may wait for a name at a time. Those in /etc/hosts take less. */
enum { LOOKUP_WAIT_US = 4000 };

static int64_t now_us(void *ctx)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

/* getentropy fails only where the kernel is too old. The client does not need secure numbers, only different
 * ones. */
static uint64_t random_bits(void *ctx)
{
    uint64_t bits;

    if (getentropy(&bits, sizeof(bits)) != 0)
        bits = (uint64_t)now_us(ctx) * UINT64_C(0x9e3779b97f4a7c15) + (uint64_t)getpid();
    return bits;
}

/* Makes recv block for RECEIVE_TIMEOUT_US. Calls that must not block pass MSG_DONTWAIT. If this fails, recv
 * returns at once and the client polls. */
static void make_blocking(int fd)
{
    const struct timeval timeout = {.tv_usec = RECEIVE_TIMEOUT_US};

    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout)) == 0)
        fcntl(fd, F_SETFL, 0); /* O_NONBLOCK is the only flag of the socket */
}

/* Returns a socket or an error. */
static int start_connecting(const struct sockaddr *address, socklen_t size)
{
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return errno == ENOMEM || errno == ENOBUFS ? DISQ_NO_MEMORY : DISQ_REFUSED;
    if (connect(fd, address, size) == 0 || errno == EINPROGRESS || errno == EINTR) {
        make_blocking(fd);
        return fd;
    }
    close(fd);
    return DISQ_REFUSED;
}

static int connect_unix(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};

    if (path[0] == '\0' || strlen(path) >= sizeof(address.sun_path))
        return DISQ_INVALID;
    strcpy(address.sun_path, path);
    return start_connecting((const struct sockaddr *)&address, sizeof(address));
}

/* Copies "host:port" or "[ipv6]:port" to `text` and splits it there. Without a port it is Disque's. */
static bool split(const char *address, char text[DISQ_ADDRESS_SIZE], const char **host, const char **port)
{
    char *colon, *bracket;

    if (strlen(address) >= DISQ_ADDRESS_SIZE)
        return false;
    strcpy(text, address);
    *host = text;
    *port = "7711";
    colon = strrchr(text, ':');
    if (colon != NULL && strchr(colon, ']') == NULL) { /* else it is a part of the IPv6 address */
        *colon = '\0';
        *port = colon + 1;
    }
    bracket = strchr(text, ']');
    if (text[0] == '[' && bracket != NULL && bracket[1] == '\0') {
        *bracket = '\0';
        *host = text + 1;
    }
    return **host != '\0' && **port != '\0';
}

/* The path in "unix:/path", or NULL. */
static const char *path_in(const char *address)
{
    return strncmp(address, "unix:", 5) == 0 ? address + 5 : NULL;
}

bool disq_env_is_address(const char *address)
{
    const char *path = path_in(address);
    char text[DISQ_ADDRESS_SIZE];
    const char *host, *port;
    long number;

    if (path != NULL)
        return path[0] != '\0' && strlen(address) < sizeof(text);
    if (!split(address, text, &host, &port) || port[strspn(port, "0123456789")] != '\0')
        return false;
    number = strtol(port, NULL, 10);
    return number >= 1 && number <= UINT16_MAX && host[strcspn(host, "[]; \t\r\n")] == '\0';
}

/* `flags` may be AI_NUMERICHOST, which accepts no names. */
static int look_up(const char *address, int flags, struct addrinfo **found)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV | flags};
    char text[DISQ_ADDRESS_SIZE];
    const char *host, *port;
    int rc;

    if (!split(address, text, &host, &port))
        return DISQ_INVALID;
    rc = getaddrinfo(host, port, &hints, found);
    if (rc != 0)
        return rc == EAI_MEMORY ? DISQ_NO_MEMORY : rc == EAI_SERVICE ? DISQ_INVALID : DISQ_REFUSED;
    return 0;
}

/* Keepalive detects within two minutes that a node has vanished while a GETJOB waits for a job. */
static int start_connect(void *ctx, const char *address)
{
    static const struct {
        int level;
        int name;
        int value;
    } options[] = {
        {IPPROTO_TCP, TCP_NODELAY, 1},    {SOL_SOCKET, SO_KEEPALIVE, 1}, {IPPROTO_TCP, TCP_KEEPIDLE, 60},
        {IPPROTO_TCP, TCP_KEEPINTVL, 20}, {IPPROTO_TCP, TCP_KEEPCNT, 3},
    };
    struct addrinfo *found;
    int fd = DISQ_REFUSED, rc;

    if (path_in(address) != NULL)
        return connect_unix(path_in(address));
    if ((rc = look_up(address, 0, &found)) != 0)
        return rc;
    for (const struct addrinfo *one = found; one != NULL && fd < 0; one = one->ai_next)
        fd = start_connecting(one->ai_addr, one->ai_addrlen);
    freeaddrinfo(found);
    for (size_t i = 0; fd >= 0 && i < sizeof(options) / sizeof(options[0]); i++)
        setsockopt(fd, options[i].level, options[i].name, &options[i].value, sizeof(options[i].value));
    return fd;
}

static int resolve_as(const char *address, int flags, char (*found)[DISQ_ADDRESS_SIZE], int size)
{
    char host[64], port[8]; /* an IPv6 address may contain the name of an interface */
    struct addrinfo *list;
    int count = 0, rc;

    if (path_in(address) != NULL) {
        snprintf(found[0], DISQ_ADDRESS_SIZE, "%s", address);
        return 1;
    }
    if ((rc = look_up(address, flags, &list)) != 0)
        return rc;
    for (const struct addrinfo *one = list; one != NULL && count < size; one = one->ai_next)
        if (getnameinfo(one->ai_addr, one->ai_addrlen, host, sizeof(host), port, sizeof(port),
                        NI_NUMERICHOST | NI_NUMERICSERV) == 0)
            snprintf(found[count++], DISQ_ADDRESS_SIZE, strchr(host, ':') != NULL ? "[%s]:%s" : "%s:%s", host,
                     port);
    freeaddrinfo(list);
    return count > 0 ? count : DISQ_REFUSED;
}

static int resolve(void *ctx, const char *address, char (*found)[DISQ_ADDRESS_SIZE], int size)
{
    return resolve_as(address, 0, found, size);
}

/* ---- Resolving on a thread ---- */

/* The thread resolves the address, and sends all this to the client, which may have closed the other end. */
struct lookup {
    int socket;
    int rc;
    char address[DISQ_ADDRESS_SIZE];
    char found[DISQ_HOSTS_MAX][DISQ_ADDRESS_SIZE];
};

static void *run_lookup(void *ctx)
{
    struct lookup *lookup = ctx;

    lookup->rc = resolve(NULL, lookup->address, lookup->found, DISQ_HOSTS_MAX);
    send(lookup->socket, lookup, sizeof(*lookup), MSG_NOSIGNAL);
    close(lookup->socket);
    free(lookup);
    return NULL;
}

/* Returns a socket that receives the result, or an error. The program's signals are left to its threads. */
static int start_lookup(const char *address)
{
    const struct timeval timeout = {.tv_usec = LOOKUP_WAIT_US};
    struct lookup *lookup = calloc(1, sizeof(*lookup));
    sigset_t all, before;
    pthread_t thread;
    int ends[2], rc;

    if (lookup == NULL || socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        free(lookup);
        return DISQ_NO_MEMORY;
    }
    setsockopt(ends[0], SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    strcpy(lookup->address, address);
    lookup->socket = ends[1];
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    rc = pthread_create(&thread, NULL, run_lookup, lookup);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc == 0) {
        pthread_detach(thread);
        return ends[0];
    }
    close(ends[0]);
    close(ends[1]);
    free(lookup);
    return DISQ_NO_MEMORY;
}

int disq_env_resolve_later(int *pending, const char *address, char (*found)[DISQ_ADDRESS_SIZE])
{
    int rc = resolve_as(address, AI_NUMERICHOST, found, DISQ_HOSTS_MAX);
    struct lookup lookup;
    ssize_t n;

    if (rc != DISQ_REFUSED) /* it is no name */
        return rc;
    if (*pending < 0 && (*pending = start_lookup(address)) < 0)
        return *pending;
    n = recv(*pending, &lookup, sizeof(lookup), 0);
    if (n < 0)
        return DISQ_AGAIN;
    disq_env_end_lookup(*pending);
    *pending = -1;
    if (n != sizeof(lookup) || strcmp(lookup.address, address) != 0)
        return DISQ_REFUSED;
    memcpy(found, lookup.found, sizeof(lookup.found));
    return lookup.rc;
}

void disq_env_end_lookup(int pending)
{
    if (pending >= 0)
        close(pending);
}

static int code_of(int error)
{
    if (error == EAGAIN || error == EINTR)
        return DISQ_AGAIN;
    return error == ECONNREFUSED || error == EHOSTUNREACH || error == ENETUNREACH ? DISQ_REFUSED : DISQ_RESET;
}

static ssize_t send_some(void *ctx, int handle, const void *bytes, size_t size)
{
    ssize_t n = send(handle, bytes, size, MSG_NOSIGNAL | MSG_DONTWAIT);

    return n >= 0 ? n : code_of(errno);
}

static ssize_t receive_some(void *ctx, int handle, void *bytes, size_t size)
{
    ssize_t n = recv(handle, bytes, size, MSG_DONTWAIT);

    return n >= 0 ? n : code_of(errno);
}

static void close_handle(void *ctx, int handle)
{
    close(handle);
}

/* Rounds up. Otherwise poll would return shortly before the deadline, and be called again with a timeout of
 * 0. */
static int timeout_ms(int64_t deadline_us)
{
    int64_t left_us = deadline_us - now_us(NULL);
    int64_t left_ms = left_us > 0 ? (left_us - 1) / 1000 + 1 : 0;

    if (deadline_us == DISQ_NEVER)
        return -1;
    return left_ms < INT_MAX ? (int)left_ms : INT_MAX;
}

static int wait_ready(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    struct pollfd few[FEW_HANDLES];
    struct pollfd *polled = count > FEW_HANDLES ? calloc(count, sizeof(*polled)) : few;
    int n;

    if (polled == NULL)
        return DISQ_NO_MEMORY;
    for (size_t i = 0; i < count; i++)
        polled[i] = (struct pollfd){
            .fd = ready[i].handle,
            .events = (short)((ready[i].events & DISQ_READABLE ? POLLIN : 0) |
                              (ready[i].events & DISQ_WRITABLE ? POLLOUT : 0)),
        };
    n = poll(polled, count, timeout_ms(deadline_us));
    if (n < 0)
        n = errno == EINTR ? 0 : errno == ENOMEM ? DISQ_NO_MEMORY : DISQ_INVALID;
    for (size_t i = 0; i < count; i++) {
        short events = n > 0 ? polled[i].revents : 0;

        ready[i].revents = (events & (POLLIN | POLLHUP | POLLERR | POLLNVAL) ? DISQ_READABLE : 0) |
                           (events & (POLLOUT | POLLHUP | POLLERR | POLLNVAL) ? DISQ_WRITABLE : 0);
    }
    if (polled != few)
        free(polled);
    return n;
}

/* A signal interrupts recv, so that a worker notices a disq_worker_stop in a signal handler at once. */
static ssize_t receive_until(void *ctx, int handle, void *bytes, size_t size, int64_t deadline_us)
{
    struct disq_ready ready = {.handle = handle, .events = DISQ_READABLE};
    int rc;

    if (deadline_us - now_us(ctx) >= RECEIVE_TIMEOUT_US) {
        ssize_t n = recv(handle, bytes, size, 0);

        if (n >= 0)
            return n;
        if (errno != EAGAIN)
            return code_of(errno);
    }
    rc = wait_ready(ctx, &ready, 1, deadline_us);
    if (rc > 0)
        return receive_some(ctx, handle, bytes, size);
    return rc == 0 ? DISQ_AGAIN : rc;
}

void disq_env_default(struct disq_env *env)
{
    *env = (struct disq_env){
        .now_us = now_us,
        .random = random_bits,
        .connect = start_connect,
        .send = send_some,
        .recv = receive_some,
        .close = close_handle,
        .wait = wait_ready,
        .resolve = resolve,
        .recv_until = receive_until,
    };
}
