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
    snprintf(host, LISTENER_HOST_SIZE, "%.*s", (int)size - *is_optional, token + *is_optional);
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
        int error = listener_add_host(listener, host, listener->port > 0 ? listener->port : port, reason);

        if (error != 0 &&
            (!is_optional || error == EADDRINUSE || error == EMFILE || error == ENFILE || error == EACCES))
            return error;
    }
    *reason = "address not available";
    return listener->port == 0 ? EADDRNOTAVAIL : 0;
}

/* Retries if `port` is 0, because the port assigned for the first host may be in use on another host. */
struct listener *listener_bind(struct loop *loop, const char *hosts, int port, listener_fn *serve,
                               char *error, size_t error_size)
{
    struct listener *listener = xmemdup(&(struct listener){.loop = loop, .serve = serve}, sizeof(*listener));
    char host[LISTENER_HOST_SIZE] = "";
    const char *reason;
    int failure, tries = port == 0 ? BIND_ATTEMPTS_MAX : 1;

    do {
        listener_close(listener);
        failure = listen_on_all_hosts(listener, hosts, port, host, &reason);
    } while (failure == EADDRINUSE && --tries > 0);
    if (failure == 0)
        return listener;
    snprintf(error, error_size, "cannot listen on %s port %d: %s", host, port, reason);
    listener_free(listener);
    return NULL;
}
