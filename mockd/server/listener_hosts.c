/* SPDX-License-Identifier: MIT */
/* Parses a list of hosts and binds a listener to each of them. */
#include "mockd/server/listener.h"

#include "mockd/base/bytes.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define SEPARATORS ", "

enum { BIND_ATTEMPTS_MAX = 100 }; /* maximum number of attempts to find a port that is free on all hosts */

/* Parses the next host and advances `*hosts` past it. Returns false at the end of the list. */
static bool next_host(const char **hosts, char host[LISTENER_HOST_SIZE], bool *is_optional)
{
    const char *token = *hosts + strspn(*hosts, SEPARATORS);
    size_t size = strcspn(token, SEPARATORS);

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

bool listener_is_ip_address(const char *host)
{
    struct in6_addr address;

    return inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1;
}

/* Listens on each of `hosts`, skipping optional hosts that are unavailable on this machine. Returns 0 on
 * success. On failure, returns an errno value and sets `host` and `*reason` to describe the error. */
static int listen_on_all_hosts(struct listener *listener, const char *hosts, int port,
                               char host[LISTENER_HOST_SIZE], const char **reason)
{
    bool is_optional;

    while (next_host(&hosts, host, &is_optional)) {
        /* Once one host is bound, the others must use the same port. */
        int error = listener_add_host(listener, host, listener->port > 0 ? listener->port : port, reason);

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

/* Retries if `port` is 0, because the port assigned for the first host may be in use on another host. */
struct listener *listener_bind(struct loop *loop, const char *hosts, int port, listener_fn *serve,
                               char *error, size_t error_size)
{
    struct listener *listener = xcalloc(1, sizeof(*listener));
    int attempts = port == 0 ? BIND_ATTEMPTS_MAX : 1;
    char host[LISTENER_HOST_SIZE] = "";
    const char *reason = "";

    listener->loop = loop;
    listener->serve = serve;

    for (int i = 0; i < attempts; i++) {
        int rc;

        listener_close(listener); /* release whatever the previous attempt bound */
        rc = listen_on_all_hosts(listener, hosts, port, host, &reason);
        if (rc == 0)
            return listener;
        if (rc != EADDRINUSE)
            break;
    }

    snprintf(error, error_size, "cannot listen on %s port %d: %s", host, port, reason);
    listener_free(listener);
    return NULL;
}
