/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_HTTP_H
#define MOCKD_HOST_DAEMON_HTTP_H

#include "mockd/base/bytes.h"

struct loop;

/* An HTTP server for the local web UI. It rejects cross-site requests. */
struct http_server;

/* An HTTP response, which may be streamed in multiple chunks. */
struct http_response;

struct http_resource {
    const char *path;
    const char *request_type;  /* content type required for a POST; NULL for a GET resource */
    const char *response_type; /* content type of the response */
    /* Handles a request. The handler must write and end the response, but may do so after it returns. */
    void (*on_request)(void *ctx, struct http_response *response, struct bytes body);
};

/* The resources that a server provides and the host names that it accepts. */
struct http_site {
    const char *names;                     /* additional host names, comma-separated; may be NULL */
    const struct http_resource *resources; /* array terminated by an entry with a NULL path */
    void *ctx;                             /* context passed to on_request */
};

/* Creates a server that listens on `hosts` and `port`. See listener_bind for the arguments and errors.
 * Requests must be addressed to localhost, an IP address or one of the site's host names. Borrows `loop` and
 * the data that `site` points to. */
struct http_server *http_server_new(struct loop *loop, const char *hosts, int port,
                                    const struct http_site *site, char *error, size_t error_size);

/* Closes the port and all connections. The loop must not run afterwards. Does nothing if `server` is NULL. */
void http_server_free(struct http_server *server);

int http_server_port(const struct http_server *server);

/* Appends a copy of `chunk` to the response. Data is buffered for 100 ms before it is sent. */
void http_response_write(struct http_response *response, struct bytes chunk);

/* Sends any buffered data, then finishes and frees the response. */
void http_response_end(struct http_response *response);

/* Registers a callback that runs just before an aborted response is freed. A response is aborted when the
 * browser disconnects or the server is freed. The response with the largest backlog is also aborted when
 * browsers have left more than 64 MB unread in total. */
void http_response_set_abort_cb(struct http_response *response, void (*on_abort)(void *ctx), void *ctx);

#endif
