/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_LISTENER_H
#define MOCKD_SERVER_LISTENER_H

#include <stdbool.h>
#include <stddef.h>

struct evconnlistener;
struct loop;

enum {
    LISTENER_HOST_SIZE = 256,
    LISTENER_HOSTS_MAX = 16, /* as in Disque */
};

/* Takes the descriptor of a new client. */
typedef void listener_fn(struct loop *loop, void *ctx, int fd);

/* A TCP port that clients connect to. It is bound when it is made, because a node must know its port before
 * it starts, and accepts clients only while it is open. */
struct listener {
    struct loop *loop;
    listener_fn *serve;
    void *ctx;                     /* NULL: it refuses clients */
    char host[LISTENER_HOST_SIZE]; /* the IP address at which programs on this machine reach it */
    int port;

    /* The rest is used by listener.c only. */
    const char *path;  /* of its Unix socket; NULL: it has none */
    bool is_path_open; /* the Unix socket is listening, and is the last of `sockets` */
    bool is_ignoring;  /* see listener_ignore */
    size_t socket_count;
    struct evconnlistener *sockets[LISTENER_HOSTS_MAX];
};

/* Binds a port at these hosts: IP addresses or names with spaces or commas between them. A host that starts
 * with "-" is skipped if this machine does not have it. With port 0 the system chooses a port. Borrows the
 * loop, which must outlive the listener. On an error returns NULL, with the reason in `error`. */
struct listener *listener_at_port(struct loop *loop, const char *hosts, int port, listener_fn *serve,
                                  char *error, size_t error_size);

/* Also listens at a Unix socket, in place of one that is there. Borrows the path. Returns 0 or an errno. */
int listener_add_path(struct listener *listener, const char *path);

/* Removes a socket from the listener, for a library that accepts clients itself. NULL: no socket is left. */
struct evconnlistener *listener_take_socket(struct listener *listener);

/* True if connections to the listener's port at this IP address arrive here. */
bool listener_hears(const struct listener *listener, const char *host);

/* Accepts clients and passes them to `serve` with this ctx. NULL closes the listener again: the port stays
 * bound but refuses clients. A new listener is closed. */
void listener_open(struct listener *listener, void *ctx);

/* A closed port no longer refuses clients: they get no answer, and wait until they give up. Ends with
 * listener_open. */
void listener_ignore(struct listener *listener);

/* Begins to connect to this IP address and port, from the listener's first address of the same kind. Returns
 * a non-blocking socket, or -1 with errno. */
int listener_connect(const struct listener *listener, const char *host, int port);

/* Closes the port. Clients that were accepted stay connected. NULL is fine. */
void listener_free(struct listener *listener);

/* ---- What listener_hosts.c needs of whoever carries the bytes: listener.c or js_host.c ---- */

/* Returns a listener that has no port yet. */
struct listener *listener_new(struct loop *loop, listener_fn *serve);

/* Listens at one more host. Returns 0, or an errno and what the problem is. */
int listener_add_host(struct listener *listener, const char *host, int port, const char **problem);

/* Leaves all hosts and the port. */
void listener_close(struct listener *listener);

bool listener_is_address(const char *host);

#endif
