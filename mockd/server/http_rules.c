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

/* ---- Who may ask ----
 *
 * A page of any site can make a browser send requests to this machine. The browser then names that site in
 * the header Origin; or in Host, if the site's name resolves to this machine. */

/* True for localhost, IP addresses and the server's other names, with or without a port. The names have
 * commas between them; NULL: there are none. */
static bool is_own_host(const char *names, const char *host)
{
    bool is_v6 = host[0] == '[';
    struct in6_addr address;
    char name[HOST_SIZE];

    host += is_v6;
    snprintf(name, sizeof(name), "%.*s", (int)strcspn(host, is_v6 ? "]" : ":"), host);
    return strcmp(name, "localhost") == 0 || (names != NULL && bytes_have_word(bytes_of(names), ',', name)) ||
           inet_pton(is_v6 ? AF_INET6 : AF_INET, name, &address) == 1;
}

static bool is_from_own_page(const char *names, const struct http_request *request)
{
    const char *host = request->host, *origin = request->origin;

    if (host == NULL || !is_own_host(names, host))
        return false;
    if (origin == NULL)
        return true;
    /* A server with names of its own may be behind a proxy that speaks TLS. */
    if (names != NULL && strncmp(origin, "https://", 8) == 0)
        return strcmp(origin + 8, host) == 0;
    return strncmp(origin, "http://", 7) == 0 && strcmp(origin + 7, host) == 0;
}

static void refuse(struct http_server *server, void *ctx, int code, const char *why)
{
    struct http_answer *answer = http_answer_new(server, ctx, code, "text/plain; charset=utf-8");

    http_answer_add(answer, bytes_of(why));
    http_answer_end(answer);
}

void http_answer_request(const struct http_site *site, const struct http_request *request,
                         struct http_server *server, void *ctx)
{
    const struct http_resource *resource = site->resources;
    const char *type = request->content_type;

    while (resource->path != NULL &&
           (strcmp(resource->path, request->path) != 0 || request->is_post != (resource->posted != NULL)))
        resource++;
    if (!is_from_own_page(site->names, request))
        refuse(server, ctx, 403,
               "open this page at localhost or at an IP address, or allow its name: --web-hosts\n");
    else if (resource->path == NULL)
        refuse(server, ctx, 404, "there is no such page\n");
    else if (resource->posted != NULL && (type == NULL || strcmp(type, resource->posted) != 0))
        refuse(server, ctx, 415, "this content type is not accepted here\n");
    else
        resource->on_request(site->ctx, http_answer_new(server, ctx, 200, resource->type), request->posted);
}
