/* SPDX-License-Identifier: MIT */
#include "mockd/server/http_rules.h"

#include <arpa/inet.h>
#include <stdio.h>

enum { HOST_SIZE = 256 };

const char *const http_headers[][2] = {
    {"Cache-Control", "no-store"},
    {"Connection", "close"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"X-Content-Type-Options", "nosniff"},
    {"X-Frame-Options", "DENY"},
    {0},
};

/* ---- Cross-site request protection ----
 *
 * Any website can make a browser send requests to this machine. Such a request carries the site's name in the
 * Origin header, or in the Host header if the name resolves to this machine (DNS rebinding). */

/* Returns true if `host`, ignoring any port, is localhost, an IP address or one of `names`. `names` is a
 * comma-separated list and may be NULL. */
static bool is_allowed_host(const char *names, const char *host)
{
    bool is_v6 = host[0] == '[';
    struct in6_addr address;
    char name[HOST_SIZE];

    host += is_v6;
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(host, is_v6 ? "]" : ":"), host);
    return strcmp(name, "localhost") == 0 ||
           (names != NULL && bytes_list_contains(bytes_of(names), ',', name)) ||
           inet_pton(is_v6 ? AF_INET6 : AF_INET, name, &address) == 1;
}

static bool is_same_origin(const char *names, const struct http_request *request)
{
    const char *host = request->host, *origin = request->origin;

    if (host == NULL || !is_allowed_host(names, host))
        return false;
    if (origin == NULL)
        return true;
    /* A server with configured host names may be behind a TLS-terminating proxy. */
    if (names != NULL && strncmp(origin, "https://", 8) == 0)
        return strcmp(origin + 8, host) == 0;
    return strncmp(origin, "http://", 7) == 0 && strcmp(origin + 7, host) == 0;
}

static void send_error(struct http_server *server, void *ctx, int code, const char *message)
{
    struct http_response *response = http_response_new(server, ctx, code, "text/plain; charset=utf-8");

    http_response_write(response, bytes_of(message));
    http_response_end(response);
}

void http_dispatch_request(const struct http_site *site, const struct http_request *request,
                           struct http_server *server, void *ctx)
{
    const struct http_resource *resource = site->resources;
    const char *type = request->content_type;

    while (resource->path != NULL && (strcmp(resource->path, request->path) != 0 ||
                                      request->is_post != (resource->request_type != NULL)))
        resource++;
    if (!is_same_origin(site->names, request))
        send_error(server, ctx, 403,
                   "host or origin not allowed; use localhost, an IP address or a name in --web-hosts\n");
    else if (resource->path == NULL)
        send_error(server, ctx, 404, "not found\n");
    else if (resource->request_type != NULL && (type == NULL || strcmp(type, resource->request_type) != 0))
        send_error(server, ctx, 415, "unsupported content type\n");
    else
        resource->on_request(site->ctx, http_response_new(server, ctx, 200, resource->response_type),
                             request->body);
}
