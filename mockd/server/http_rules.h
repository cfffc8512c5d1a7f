/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SERVER_HTTP_RULES_H
#define MOCKD_SERVER_HTTP_RULES_H

/* Request validation and routing for the web UI, independent of the HTTP backend. */

#include "mockd/server/http.h"

struct http_request {
    bool is_post;
    const char *path;
    const char *host, *origin, *content_type; /* header values; NULL if absent */
    struct bytes body;
};

/* Passes the request to the matching resource's handler, or rejects it with a 4xx response. `ctx` is
 * forwarded to http_response_new. */
void http_dispatch_request(const struct http_site *site, const struct http_request *request,
                           struct http_server *server, void *ctx);

/* Starts a response with the given status code and content type. Implemented by http.c. */
struct http_response *http_response_new(struct http_server *server, void *ctx, int code, const char *type);

struct http_header {
    const char *name;
    const char *value;
};

/* The headers sent with every response, terminated by a NULL name. */
extern const struct http_header http_headers[];

#endif
