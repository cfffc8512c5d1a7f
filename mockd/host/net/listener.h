/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_LISTENER_H
#define MOCKD_HOST_NET_LISTENER_H

#include <stddef.h>

struct evconnlistener;
struct event;
struct loop;

enum {
    LISTENER_HOST_SIZE = 256,
    LISTENER_HOSTS_MAX = 16,    /* same limit as in Disque */
    LISTENER_RETRY_US = 100000, /* pause after accept(2) fails, usually because no descriptor is free */
};

/* Callback for an accepted connection. Takes ownership of `fd`. */
typedef void listener_fn(struct loop *loop, void *ctx, int fd);

/* What happens to a new connection. The port stays bound in every mode. */
enum listener_mode {
    LISTENER_QUEUING, /* it waits in the kernel's queue; this is the initial mode */
    LISTENER_ACCEPTING,
    LISTENER_REFUSING,
    LISTENER_IGNORING, /* it is never answered, so the client times out */
};

/* A TCP listening port. The port is bound on creation, because a node must know its port number before it
 * starts. */
struct listener {
    struct loop *loop;
    listener_fn *serve;
    void *ctx;                     /* context passed to `serve`; NULL unless the listener is accepting */
    char host[LISTENER_HOST_SIZE]; /* IP address that local clients should connect to */
    int port;
    enum listener_mode mode;

    /* The remaining fields are private to listener.c. */
    bool needs_unused_port; /* true if binding fails for a port that is bound but not listening */
    const char *path;       /* path of the Unix socket, or NULL */
    unsigned path_mode;     /* permissions of the Unix socket, or 0 to follow the umask */
    bool is_path_open;      /* true if the Unix socket is listening; it is then the last entry in `sockets` */
    struct event *retry;    /* timer that resumes accepting after an error; NULL until the first error */
    size_t socket_count;
    struct evconnlistener *sockets[LISTENER_HOSTS_MAX + 1];
};

/* Binds `port` on each of `hosts`, a list of IP addresses or names separated by spaces or commas. A host
 * prefixed with "-" is skipped if it is unavailable on this machine. Port 0 selects a free port. `loop` must
 * outlive the listener. On failure, returns NULL and writes a message to `error`. */
struct listener *listener_bind(struct loop *loop, const char *hosts, int port, listener_fn *serve,
                               char *error, size_t error_size);

/* Like listener_bind, but selects the first unused port after `previous_port` in the kernel's range of
 * ephemeral ports, and wraps around at its end. The kernel's own choice is random, so it soon repeats. */
struct listener *listener_bind_after(struct loop *loop, const char *hosts, int previous_port,
                                     listener_fn *serve, char *error, size_t error_size);

/* Creates a listener without a TCP port, for listener_add_path. */
struct listener *listener_new(struct loop *loop, listener_fn *serve);

/* Adds a Unix socket at `path`, replacing any existing socket file. Borrows `path`. A nonzero `mode` sets the
 * socket's permissions. Returns 0 or an errno value. */
int listener_add_path(struct listener *listener, const char *path, unsigned mode);

/* Removes one socket from the listener and transfers ownership to the caller. Returns NULL if none remain. */
struct evconnlistener *listener_detach_socket(struct listener *listener);

/* Returns true if the listener is bound to the local IP address `host`, either directly or by wildcard. */
bool listener_is_bound_to(const struct listener *listener, const char *host);

/* Returns true if the listener is bound to an address of `family`, such as AF_INET6. */
bool listener_has_family(const struct listener *listener, int family);

/* Reports on stderr that a connection could not be accepted because of the errno value `error`. Only the
 * first call prints anything, because descriptors run out for the whole process. Preserves errno. */
void listener_report_accept_error(int error);

/* Keeps one descriptor in reserve for good, so that a client gets an error instead of waiting once the others
 * have run out. Only for a program whose listeners all run on one thread. */
void listener_reserve_descriptor(void);

/* These functions set the mode. listener_open passes each connection to `serve` with `ctx`. */
void listener_open(struct listener *listener, void *ctx);
void listener_refuse(struct listener *listener);
void listener_ignore(struct listener *listener);

/* Calls `visit` for the descriptor of each of the listener's sockets. */
void listener_visit_sockets(const struct listener *listener, void (*visit)(void *ctx, int fd), void *ctx);

/* Accepts the connections in the kernel's queue without running the event loop, if the listener is open. */
void listener_accept_queued(struct listener *listener);

/* Starts connecting to an IP address and port, using the listener's first address of the same family as the
 * source address. Returns a non-blocking socket, or -1 with errno set. */
int listener_connect(const struct listener *listener, const char *host, int port);

/* Closes the port and frees the listener. Accepted connections stay open. `listener` may be NULL. */
void listener_free(struct listener *listener);

#endif
