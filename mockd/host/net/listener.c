/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/listener.h"
#include "mockd/base/printable.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/meter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/event.h>
#include <event2/listener.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define HOST_SEPARATORS ", "

enum {
    BACKLOG = 511,           /* Disque's default tcp-backlog */
    BIND_ATTEMPTS_MAX = 100, /* maximum number of attempts to find a port that is free on all hosts */
};

/* ---- Addresses ---- */

/* Resolves `host` and `port`. Host names resolve to IPv4 only. Returns NULL, or an error message. */
static const char *resolve_address(const char *host, int port, struct addrinfo **address)
{
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    char service[16];
    int rc;

    snprintf(service, sizeof(service), "%d", port);
    hints.ai_family = strchr(host, ':') != NULL ? AF_INET6 : AF_INET;
    rc = getaddrinfo(host, service, &hints, address);
    return rc != 0 ? gai_strerror(rc) : NULL;
}

/* Stores the socket's local address in `address`, and its text form in `host`. Returns the address length. */
static socklen_t get_local_address(int fd, struct sockaddr_storage *address, char host[LISTENER_HOST_SIZE])
{
    socklen_t size = sizeof(*address);

    host[0] = '\0';
    getsockname(fd, (struct sockaddr *)address, &size);
    getnameinfo((struct sockaddr *)address, size, host, LISTENER_HOST_SIZE, NULL, 0, NI_NUMERICHOST);
    return size;
}

static in_port_t *sockaddr_port_ptr(struct sockaddr_storage *address)
{
    return address->ss_family == AF_INET ? &((struct sockaddr_in *)address)->sin_port
                                         : &((struct sockaddr_in6 *)address)->sin6_port;
}

static bool is_ip_address(const char *host)
{
    struct in6_addr address;

    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

static bool is_wildcard_address(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

/* Closes `fd` unless it is negative. Preserves errno. */
static void close_if_open(int fd)
{
    int error = errno;

    if (fd >= 0)
        close(fd);
    errno = error;
}

/* Returns a socket bound to `address`, or -1 with errno set. IPv6 sockets do not accept IPv4 clients. */
static int bind_socket(const struct sockaddr *address, socklen_t size)
{
    const int on = 1;
    int fd = socket(address->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;

    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0)
        goto fail;
    if (address->sa_family == AF_INET6 && setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on)) != 0)
        goto fail;
    if (bind(fd, address, size) != 0)
        goto fail;
    return fd;

fail:
    close_if_open(fd);
    return -1;
}

/* Returns a socket bound to a free port. Linux releases an automatically assigned port when its socket stops
 * listening, so we find the port with a temporary socket and then bind a second socket to it explicitly. */
static int bind_ephemeral_port(const struct addrinfo *address)
{
    struct sockaddr_storage chosen;
    socklen_t size = sizeof(chosen);
    int first = bind_socket(address->ai_addr, address->ai_addrlen);
    int fd;

    if (first < 0)
        return -1;
    getsockname(first, (struct sockaddr *)&chosen, &size);
    fd = bind_socket((struct sockaddr *)&chosen, size);
    close_if_open(first);
    return fd;
}

/* Returns true if another socket is bound to `address`. With SO_REUSEADDR, bind would overlook one that is
 * not listening, such as that of a crashed node in another mockd. */
static bool is_address_in_use(const struct addrinfo *address)
{
    int fd = socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    bool is_in_use = fd >= 0 && bind(fd, address->ai_addr, address->ai_addrlen) != 0 && errno == EADDRINUSE;

    close_if_open(fd);
    return is_in_use;
}

/* ---- Clients ---- */

static void serve_connection(struct listener *listener, int fd)
{
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    listener->serve(listener->loop, listener->ctx, fd);
}

static void on_accept(struct evconnlistener *socket, int fd, struct sockaddr *address, int size, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct listener *listener = ctx;

    host_begin_callback(listener->loop);
    serve_connection(listener, fd);
}

void listener_accept_queued(struct listener *listener)
{
    if (listener->mode != LISTENER_ACCEPTING)
        return;

    for (size_t i = 0; i < listener->socket_count; i++) {
        int listening_fd = evconnlistener_get_fd(listener->sockets[i]);
        int fd;

        /* After an error, the connection stays queued, so on_accept_error still gets to report it. */
        while ((fd = accept4(listening_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0)
            serve_connection(listener, fd);
    }
}

void listener_visit_sockets(const struct listener *listener, void (*visit)(void *ctx, int fd), void *ctx)
{
    for (size_t i = 0; i < listener->socket_count; i++)
        visit(ctx, evconnlistener_get_fd(listener->sockets[i]));
}

/* Descriptors run out for the whole process, so all listeners share the one that is kept in reserve. */
static int reserved_fd = -1;

void listener_reserve_descriptor(void)
{
    if (reserved_fd < 0)
        reserved_fd = open("/", O_PATH | O_CLOEXEC);
}

static void describe_accept_error(int error, struct buffer *out)
{
    struct rlimit limit;

    buffer_add_text(out, "cannot accept a connection: ");
    if (error == EMFILE && getrlimit(RLIMIT_NOFILE, &limit) == 0)
        buffer_printf(out, "the process has reached its limit of %llu open files; raise it with `ulimit -n`",
                      (unsigned long long)limit.rlim_cur);
    else
        buffer_add_text(out, strerror(error));
}

void listener_report_accept_error(int error)
{
    static atomic_flag has_reported = ATOMIC_FLAG_INIT;
    int saved_errno = errno;
    struct buffer reason = {0};

    if (atomic_flag_test_and_set(&has_reported))
        return;

    describe_accept_error(error, &reason);
    fprintf(stderr, "mockd: %s\n", reason.data);
    buffer_fini(&reason);
    errno = saved_errno;
}

/* Uses the reserved descriptor to send `error` to the next client and disconnect it, as Disque does at
 * maxclients. Returns false if the connection is still queued. */
static bool reject_connection(int listening_fd, int error)
{
    if (reserved_fd < 0)
        return false;
    close(reserved_fd);
    reserved_fd = -1;

    int fd = accept4(listening_fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

    if (fd >= 0) {
        [[gnu::cleanup(buffer_fini)]] struct buffer reply = {0};

        buffer_add_text(&reply, "-ERR mockd ");
        describe_accept_error(error, &reply);
        buffer_add_text(&reply, "\r\n");
        send(fd, reply.data, reply.size, MSG_NOSIGNAL);
        close(fd);
    }
    listener_reserve_descriptor();
    return fd >= 0;
}

static void resume_accepting(evutil_socket_t fd, short what, void *ctx)
{
    struct listener *listener = ctx;

    if (listener->mode != LISTENER_ACCEPTING) /* the mode has changed during the pause */
        return;
    for (size_t i = 0; i < listener->socket_count; i++)
        evconnlistener_enable(listener->sockets[i]);
}

static void on_accept_error(struct evconnlistener *socket, void *ctx)
{
    struct listener *listener = ctx;
    int error = errno;

    listener_report_accept_error(error);
    if (reject_connection(evconnlistener_get_fd(socket), error))
        return;

    /* Pause the socket, because the connection stays in its queue and would fail again immediately. */
    evconnlistener_disable(socket);
    if (listener->retry == NULL)
        listener->retry =
            abort_if_null(evtimer_new(host_get_event_base(listener->loop), resume_accepting, listener));
    evtimer_add(listener->retry, &(struct timeval){.tv_usec = LISTENER_RETRY_US});
}

/* ---- Binding ---- */

static void add_socket(struct listener *listener, int fd)
{
    struct evconnlistener *socket = abort_if_null(
        evconnlistener_new(host_get_event_base(listener->loop), on_accept, listener,
                           LEV_OPT_CLOSE_ON_EXEC | LEV_OPT_CLOSE_ON_FREE | LEV_OPT_DISABLED, 0, fd));

    evconnlistener_set_error_cb(socket, on_accept_error);
    listener->sockets[listener->socket_count++] = socket;
}

/* Starts listening on an additional host. Returns 0, or an errno value with a message in `*reason`. */
static int listen_on_host(struct listener *listener, const char *host, int port, const char **reason)
{
    struct addrinfo *address;
    int fd;

    *reason = resolve_address(host, port, &address);
    if (*reason != NULL)
        return EADDRNOTAVAIL;
    if (listener->socket_count == LISTENER_HOSTS_MAX) {
        freeaddrinfo(address);
        *reason = "too many addresses";
        return EADDRNOTAVAIL;
    }

    if (port == 0)
        fd = bind_ephemeral_port(address);
    else if (listener->needs_unused_port && listener->socket_count == 0 && is_address_in_use(address))
        fd = -1;
    else
        fd = bind_socket(address->ai_addr, address->ai_addrlen);
    freeaddrinfo(address);
    if (fd < 0 || listen(fd, BACKLOG) != 0) {
        int error = errno;

        close_if_open(fd);
        *reason = strerror(error);
        return error;
    }

    /* Local clients connect to the first address, or to the loopback address if that is a wildcard. */
    if (listener->socket_count == 0) {
        struct sockaddr_storage bound;

        get_local_address(fd, &bound, listener->host);
        if (is_wildcard_address(listener->host))
            strcpy(listener->host, bound.ss_family == AF_INET ? "127.0.0.1" : "::1");
        listener->port = ntohs(*sockaddr_port_ptr(&bound));
    }
    add_socket(listener, fd);
    return 0;
}

static void close_sockets(struct listener *listener)
{
    while (listener->socket_count > 0)
        evconnlistener_free(listener_detach_socket(listener));
    if (listener->path != NULL)
        unlink(listener->path);
    listener->path = NULL;
    listener->is_path_open = false;
    listener->port = 0;
}

/* Parses the next host and advances `*hosts` past it. Returns false at the end of the list. */
static bool next_host(const char **hosts, char host[LISTENER_HOST_SIZE], bool *is_optional)
{
    const char *token = *hosts + strspn(*hosts, HOST_SEPARATORS);
    size_t size = strcspn(token, HOST_SEPARATORS);

    *hosts = token + size;
    if (size == 0)
        return false;

    *is_optional = token[0] == '-';
    if (*is_optional) {
        token++;
        size--;
    }
    snprintf(host, LISTENER_HOST_SIZE, "%.*s", (int)size, token);
    return true;
}

/* Listens on each of `hosts`, skipping optional hosts that are unavailable on this machine. Returns 0 on
 * success. On failure, returns an errno value and sets `host` and `*reason` to describe the error. */
static int listen_on_all_hosts(struct listener *listener, const char *hosts, int port,
                               char host[LISTENER_HOST_SIZE], const char **reason)
{
    bool is_optional;

    close_sockets(listener); /* release whatever the previous attempt bound */
    while (next_host(&hosts, host, &is_optional)) {
        /* Once one host is bound, the others must use the same port. */
        int error = listen_on_host(listener, host, listener->port > 0 ? listener->port : port, reason);

        if (error == 0)
            continue;

        /* These errors do not mean that the host is unavailable, so they matter even if it is optional. */
        bool is_port_unusable = error == EADDRINUSE || error == EACCES;
        bool is_out_of_descriptors = error == EMFILE || error == ENFILE;

        if (!is_optional || is_port_unusable || is_out_of_descriptors)
            return error;
    }

    if (listener->port == 0) { /* every host was skipped */
        *reason = "address not available";
        return EADDRNOTAVAIL;
    }
    return 0;
}

struct listener *listener_new(struct loop *loop, listener_fn *serve)
{
    struct listener *listener = xcalloc(1, sizeof(*listener));

    *listener = (struct listener){.loop = loop, .serve = serve, .host = "127.0.0.1"};
    return listener;
}

/* Retries if `port` is 0, because the port assigned for the first host may be in use on another host. */
struct listener *listener_bind(struct loop *loop, const char *hosts, int port, listener_fn *serve,
                               char *error, size_t error_size)
{
    struct listener *listener = listener_new(loop, serve);
    int attempts = port == 0 ? BIND_ATTEMPTS_MAX : 1;
    char host[LISTENER_HOST_SIZE] = "";
    const char *reason = "";
    int rc = EADDRINUSE;

    for (int i = 0; i < attempts && rc == EADDRINUSE; i++)
        rc = listen_on_all_hosts(listener, hosts, port, host, &reason);
    if (rc == 0)
        return listener;

    snprintf(error, error_size, "cannot listen on %s port %d: %s", host, port, reason);
    listener_free(listener);
    return NULL;
}

struct port_range {
    int first;
    int last;
};

static struct port_range get_ephemeral_ports(void)
{
    struct port_range range = {32768, 60999}; /* Linux's default */
    FILE *file = fopen("/proc/sys/net/ipv4/ip_local_port_range", "re");
    struct port_range configured;

    if (file == NULL)
        return range;
    if (fscanf(file, "%d %d", &configured.first, &configured.last) == 2)
        range = configured;
    fclose(file);
    return range;
}

struct listener *listener_bind_after(struct loop *loop, const char *hosts, int previous_port,
                                     listener_fn *serve, char *error, size_t error_size)
{
    struct listener *listener = listener_new(loop, serve);
    struct port_range range = get_ephemeral_ports();
    char host[LISTENER_HOST_SIZE] = "";
    const char *reason = "";
    int port = previous_port;
    int rc = EADDRINUSE;

    listener->needs_unused_port = true;
    for (int i = range.first; i <= range.last && rc == EADDRINUSE; i++) {
        port = port >= range.first && port < range.last ? port + 1 : range.first;
        rc = listen_on_all_hosts(listener, hosts, port, host, &reason);
    }
    if (rc == 0)
        return listener;

    snprintf(error, error_size, "cannot listen on %s port 0: %s", host, reason);
    listener_free(listener);
    return NULL;
}

int listener_add_path(struct listener *listener, const char *path, unsigned mode)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct stat status;
    int fd;

    if (strlen(path) >= sizeof(address.sun_path))
        return ENAMETOOLONG;
    strcpy(address.sun_path, path);

    /* bind(2) fails if the path exists. Remove an old socket, but never another kind of file. */
    if (lstat(path, &status) == 0 && S_ISSOCK(status.st_mode))
        unlink(path);

    fd = bind_socket((struct sockaddr *)&address, sizeof(address));
    if (fd < 0)
        return errno;

    /* Set the permissions before a client can connect. */
    bool has_mode = mode == 0 || chmod(path, mode) == 0;

    if (!has_mode || listen(fd, BACKLOG) != 0) {
        close_if_open(fd);
        return errno;
    }

    add_socket(listener, fd);
    listener->path = path;
    listener->path_mode = mode;
    listener->is_path_open = true;
    return 0;
}

struct evconnlistener *listener_detach_socket(struct listener *listener)
{
    if (listener->socket_count == 0)
        return NULL;

    struct evconnlistener *socket = listener->sockets[--listener->socket_count];

    evconnlistener_set_error_cb(socket, NULL);
    return socket;
}

/* Checks that `host` is local by binding a probe socket to it, since bind(2) fails for remote addresses. */
bool listener_is_bound_to(const struct listener *listener, const char *host)
{
    struct addrinfo *address;
    struct sockaddr_storage probed;
    char probed_host[LISTENER_HOST_SIZE];
    int probe;

    if (!is_ip_address(host) || resolve_address(host, 0, &address) != NULL)
        return false;

    probe = bind_socket(address->ai_addr, address->ai_addrlen);
    freeaddrinfo(address);
    if (probe < 0)
        return false;
    get_local_address(probe, &probed, probed_host);
    close(probe);

    for (size_t i = 0; i < listener->socket_count; i++) {
        struct sockaddr_storage local;
        char local_host[LISTENER_HOST_SIZE];

        get_local_address(evconnlistener_get_fd(listener->sockets[i]), &local, local_host);
        if (local.ss_family != probed.ss_family)
            continue;
        if (is_wildcard_address(local_host) || strcmp(local_host, probed_host) == 0)
            return true;
    }
    return false;
}

bool listener_has_family(const struct listener *listener, int family)
{
    for (size_t i = 0; i < listener->socket_count; i++) {
        struct sockaddr_storage local;
        char host[LISTENER_HOST_SIZE];

        get_local_address(evconnlistener_get_fd(listener->sockets[i]), &local, host);
        if (local.ss_family == family)
            return true;
    }
    return false;
}

/* ---- Outbound connections ---- */

/* Creates an outbound socket, bound to the listener's first non-wildcard address in `family`, if any. */
static int open_outbound_socket(const struct listener *listener, int family)
{
    struct sockaddr_storage local;
    char host[LISTENER_HOST_SIZE];

    for (size_t i = 0; i < listener->socket_count; i++) {
        socklen_t size = get_local_address(evconnlistener_get_fd(listener->sockets[i]), &local, host);

        if (local.ss_family != family || is_wildcard_address(host))
            continue;
        *sockaddr_port_ptr(&local) = 0;
        return bind_socket((struct sockaddr *)&local, size);
    }
    return socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
}

int listener_connect(const struct listener *listener, const char *host, int port)
{
    struct addrinfo *address;
    int fd;

    if (port > UINT16_MAX || !is_ip_address(host) || resolve_address(host, port, &address) != NULL) {
        errno = EADDRNOTAVAIL;
        return -1;
    }

    fd = open_outbound_socket(listener, address->ai_family);
    if (fd >= 0) {
        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        if (connect(fd, address->ai_addr, address->ai_addrlen) != 0 && errno != EINPROGRESS) {
            close_if_open(fd);
            fd = -1;
        }
    }
    freeaddrinfo(address);
    return fd;
}

/* ---- Modes ---- */

/* shutdown(2) stops a TCP socket from listening, but keeps its port bound. The Unix socket is closed instead,
 * because it could not listen again. */
void listener_refuse(struct listener *listener)
{
    if (listener->mode == LISTENER_REFUSING)
        return;
    listener->mode = LISTENER_REFUSING;
    listener->ctx = NULL;

    for (size_t i = 0; i < listener->socket_count; i++) {
        shutdown(evconnlistener_get_fd(listener->sockets[i]), SHUT_RDWR);
        evconnlistener_disable(listener->sockets[i]);
    }

    if (listener->is_path_open) {
        evconnlistener_free(listener_detach_socket(listener));
        listener->is_path_open = false;
    }
}

static void reopen_path(struct listener *listener)
{
    if (listener->path == NULL || listener->is_path_open)
        return;

    int error = listener_add_path(listener, listener->path, listener->path_mode);

    if (error != 0)
        text_printf(stderr, "mockd: cannot reopen the Unix socket %s: %s\n", listener->path, strerror(error));
}

/* Fills each accept queue with a dummy connection, so that the kernel drops further SYN packets. */
void listener_ignore(struct listener *listener)
{
    if (listener->mode == LISTENER_IGNORING)
        return;
    listener_refuse(listener);
    listener->mode = LISTENER_IGNORING;

    for (size_t i = 0; i < listener->socket_count; i++) {
        struct sockaddr_storage local;
        char host[LISTENER_HOST_SIZE];
        int fd = evconnlistener_get_fd(listener->sockets[i]);

        listen(fd, 0); /* with a backlog of 0, the queue holds one connection */
        get_local_address(fd, &local, host);
        close_if_open(listener_connect(listener, host, listener->port));
    }

    /* A Unix socket has no handshake to drop, so its connections wait in the accept queue instead. */
    reopen_path(listener);
}

void listener_open(struct listener *listener, void *ctx)
{
    if (listener->mode == LISTENER_IGNORING)
        listener_refuse(listener); /* discards the dummy connections */

    listener->ctx = ctx;
    if (listener->mode == LISTENER_ACCEPTING)
        return;
    listener->mode = LISTENER_ACCEPTING;

    reopen_path(listener);
    for (size_t i = 0; i < listener->socket_count; i++) {
        listen(evconnlistener_get_fd(listener->sockets[i]), BACKLOG);
        evconnlistener_enable(listener->sockets[i]);
    }
}

void listener_free(struct listener *listener)
{
    if (listener == NULL)
        return;
    close_sockets(listener);
    if (listener->retry != NULL)
        event_free(listener->retry);
    free(listener);
}
