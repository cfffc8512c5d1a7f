/* SPDX-License-Identifier: MIT */
#include "mockd/server/http_rules.h"

#include <arpa/inet.h>
#include <stdio.h>

enum { HOST_SIZE = 256 };

const struct http_header http_headers[] = {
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

    /* Extract the name from "[name]:port" or "name:port". */
    if (is_v6)
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(host + 1, "]"), host + 1);
    else
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(host, ":"), host);

    if (strcmp(name, "localhost") == 0)
        return true;
    if (names != NULL && bytes_list_contains(bytes_of(names), ',', name))
        return true;
    return inet_pton(is_v6 ? AF_INET6 : AF_INET, name, &address) == 1;
}

/* Returns true if `origin` consists of `scheme`, such as "http://", followed by `host`. */
static bool origin_equals(const char *origin, const char *scheme, const char *host)
{
    size_t scheme_size = strlen(scheme);

    return strncmp(origin, scheme, scheme_size) == 0 && strcmp(origin + scheme_size, host) == 0;
}

/* Returns true if the request's Host is allowed and its Origin, if any, is that same host. */
static bool is_same_origin(const char *names, const struct http_request *request)
{
    if (request->host == NULL || !is_allowed_host(names, request->host))
        return false;
    if (request->origin == NULL)
        return true;

    /* A server with configured host names may be behind a TLS-terminating proxy. */
    if (names != NULL && origin_equals(request->origin, "https://", request->host))
        return true;
    return origin_equals(request->origin, "http://", request->host);
}

static void send_error(struct http_server *server, void *ctx, int code, const char *message)
{
    struct http_response *response = http_response_new(server, ctx, code, "text/plain; charset=utf-8");

    http_response_write(response, bytes_of(message));
    http_response_end(response);
}

/* Returns the resource with the request's path and method, or NULL. */
static const struct http_resource *find_resource(const struct http_site *site,
                                                 const struct http_request *request)
{
    for (const struct http_resource *resource = site->resources; resource->path != NULL; resource++) {
        bool is_post = resource->request_type != NULL;

        if (strcmp(resource->path, request->path) == 0 && is_post == request->is_post)
            return resource;
    }
    return NULL;
}

void http_dispatch_request(const struct http_site *site, const struct http_request *request,
                           struct http_server *server, void *ctx)
{
    const struct http_resource *resource = find_resource(site, request);
    const char *type = request->content_type;
    struct http_response *response;

    if (!is_same_origin(site->names, request)) {
        send_error(server, ctx, 403,
                   "host or origin not allowed; use localhost, an IP address or a name in --web-hosts\n");
        return;
    }
    if (resource == NULL) {
        send_error(server, ctx, 404, "not found\n");
        return;
    }
    if (request->is_post && (type == NULL || strcmp(type, resource->request_type) != 0)) {
        send_error(server, ctx, 415, "unsupported content type\n");
        return;
    }

    response = http_response_new(server, ctx, 200, resource->response_type);
    resource->on_request(site->ctx, response, request->body);
}
