/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/http.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/listener.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    REQUEST_BYTES_MAX = 65536,
    UNREAD_BYTES_MAX = 64 << 20, /* limit on unread response bytes, summed over all connections */
    FLUSH_DELAY_US = 100000,     /* how long response data is buffered before it is sent */
};

struct http_server {
    struct loop *loop;
    struct evhttp *http;
    int port;
    struct http_site site;
    struct list_node responses;
};

struct http_response {
    struct list_node in_list;
    struct http_server *server;
    struct evhttp_request *request;
    struct evbuffer *pending;  /* response data that has not been sent yet */
    struct event *flush_timer; /* timer that flushes the pending data */
    void (*on_abort)(void *ctx);
    void *ctx;
};

static const char *get_header(struct evhttp_request *request, const char *name)
{
    return evhttp_find_header(evhttp_request_get_input_headers(request), name);
}

/* ---- Responses ---- */

static void response_free(struct http_response *response)
{
    list_remove(&response->in_list);
    evbuffer_free(response->pending);
    event_free(response->flush_timer);
    free(response);
}

static void abort_response(struct http_response *response)
{
    if (response->on_abort != NULL)
        response->on_abort(response->ctx);
    response_free(response);
}

/* Handles a broken connection. libevent does not free the request in this case, so it is freed here. */
static void on_connection_closed(struct evhttp_connection *connection, void *ctx)
{
    struct http_response *response = ctx;

    evhttp_request_free(response->request);
    abort_response(response);
}

/* Closes the response's connection, which also makes libevent free the request. */
static void disconnect(struct http_response *response)
{
    struct evhttp_connection *connection = evhttp_request_get_connection(response->request);

    evhttp_connection_set_closecb(connection, NULL, NULL);
    evhttp_connection_free(connection);
    abort_response(response);
}

/* Disconnects the client with the most unread data if all clients together exceed UNREAD_BYTES_MAX. */
static void enforce_unread_limit(struct http_server *server)
{
    struct http_response *slowest = NULL;
    size_t max_unread = 0;
    size_t total_unread = 0;

    LIST_FOR_EACH (struct http_response, response, &server->responses, in_list) {
        struct evhttp_connection *connection = evhttp_request_get_connection(response->request);
        struct bufferevent *stream = evhttp_connection_get_bufferevent(connection);
        size_t unread = evbuffer_get_length(bufferevent_get_output(stream));

        total_unread += unread;
        if (unread > max_unread) {
            slowest = response;
            max_unread = unread;
        }
    }

    if (total_unread > UNREAD_BYTES_MAX)
        disconnect(slowest);
}

static void on_flush(evutil_socket_t fd, short what, void *ctx)
{
    struct http_response *response = ctx;

    evhttp_send_reply_chunk(response->request, response->pending);
    enforce_unread_limit(response->server);
}

/* Sends the headers immediately, because libevent cannot detect a disconnect until they have been sent. */
static struct http_response *response_new(struct http_server *server, struct evhttp_request *request,
                                          int code, const char *type)
{
    struct http_response *response = xcalloc(1, sizeof(*response));
    struct evkeyvalq *headers = evhttp_request_get_output_headers(request);

    *response = (struct http_response){
        .server = server, .request = request, .pending = abort_if_null(evbuffer_new())};
    response->flush_timer = abort_if_null(evtimer_new(host_get_event_base(server->loop), on_flush, response));
    list_append(&server->responses, &response->in_list);
    evhttp_connection_set_closecb(evhttp_request_get_connection(request), on_connection_closed, response);

    evhttp_add_header(headers, "Content-Type", type);
    evhttp_add_header(headers, "Cache-Control", "no-store");
    evhttp_add_header(headers, "Connection", "close");
    evhttp_add_header(headers, "Cross-Origin-Resource-Policy", "same-origin");
    evhttp_add_header(headers, "X-Content-Type-Options", "nosniff");
    evhttp_add_header(headers, "X-Frame-Options", "DENY");
    evhttp_send_reply_start(request, code, NULL);
    return response;
}

void http_response_write(struct http_response *response, struct bytes chunk)
{
    evbuffer_add(response->pending, chunk.data, chunk.size);
    if (!evtimer_pending(response->flush_timer, NULL))
        event_add(response->flush_timer, &(struct timeval){.tv_usec = FLUSH_DELAY_US});
}

void http_response_end(struct http_response *response)
{
    evhttp_connection_set_closecb(evhttp_request_get_connection(response->request), NULL, NULL);
    evhttp_send_reply_chunk(response->request, response->pending);
    evhttp_send_reply_end(response->request);
    response_free(response);
}

void http_response_set_abort_cb(struct http_response *response, void (*on_abort)(void *ctx), void *ctx)
{
    response->on_abort = on_abort;
    response->ctx = ctx;
}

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
    char name[LISTENER_HOST_SIZE];

    /* Extract the name from "[name]:port" or "name:port". */
    if (is_v6)
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(host + 1, "]"), host + 1);
    else
        snprintf(name, sizeof(name), "%.*s", (int)strcspn(host, ":"), host);

    if (strcmp(name, "localhost") == 0)
        return true;
    for (struct bytes rest = bytes_of(names != NULL ? names : ""); rest.size > 0;) {
        if (bytes_equal_text_nocase(bytes_trim(bytes_next_token(&rest, ',')), name))
            return true;
    }
    return inet_pton(is_v6 ? AF_INET6 : AF_INET, name, &address) == 1;
}

/* Returns true if `origin` consists of `scheme`, such as "http://", followed by `host`. */
static bool origin_equals(const char *origin, const char *scheme, const char *host)
{
    size_t scheme_size = strlen(scheme);

    return strncmp(origin, scheme, scheme_size) == 0 && strcmp(origin + scheme_size, host) == 0;
}

/* Returns true if the request's Host is allowed and its Origin, if any, is that same host. */
static bool is_same_origin(const char *names, struct evhttp_request *request)
{
    const char *host = get_header(request, "Host");
    const char *origin = get_header(request, "Origin");

    if (host == NULL || !is_allowed_host(names, host))
        return false;
    if (origin == NULL)
        return true;

    /* A server with configured host names may be behind a TLS-terminating proxy. */
    if (names != NULL && origin_equals(origin, "https://", host))
        return true;
    return origin_equals(origin, "http://", host);
}

/* ---- Requests ---- */

static void send_error(struct http_server *server, struct evhttp_request *request, int code,
                       const char *message)
{
    struct http_response *response = response_new(server, request, code, "text/plain; charset=utf-8");

    http_response_write(response, bytes_of(message));
    http_response_end(response);
}

/* Returns the resource with the request's path and method, or NULL. */
static const struct http_resource *find_resource(const struct http_site *site, struct evhttp_request *request)
{
    const char *path = evhttp_uri_get_path(evhttp_request_get_evhttp_uri(request));
    bool is_post = evhttp_request_get_command(request) == EVHTTP_REQ_POST;

    for (const struct http_resource *resource = site->resources; resource->path != NULL; resource++) {
        bool expects_post = resource->request_type != NULL;

        if (strcmp(resource->path, path) == 0 && expects_post == is_post)
            return resource;
    }
    return NULL;
}

static bool has_content_type(struct evhttp_request *request, const char *expected)
{
    const char *type = get_header(request, "Content-Type");

    return type != NULL && strcmp(type, expected) == 0;
}

/* Passes the request to the matching resource's handler, or rejects it with a 4xx response. */
static void on_request(struct evhttp_request *request, void *ctx)
{
    struct http_server *server = ctx;
    const struct http_resource *resource = find_resource(&server->site, request);
    struct evbuffer *input = evhttp_request_get_input_buffer(request);
    struct bytes body = {(const char *)evbuffer_pullup(input, -1), evbuffer_get_length(input)};

    host_begin_callback(server->loop);

    if (!is_same_origin(server->site.names, request)) {
        send_error(server, request, 403,
                   "host or origin not allowed; use localhost, an IP address or a name in --web-hosts\n");
        return;
    }
    if (resource == NULL) {
        send_error(server, request, 404, "not found\n");
        return;
    }
    if (resource->request_type != NULL && !has_content_type(request, resource->request_type)) {
        send_error(server, request, 415, "unsupported content type\n");
        return;
    }

    resource->on_request(server->site.ctx, response_new(server, request, 200, resource->response_type), body);
}

/* ---- Server ---- */

static void resume_accepting(evutil_socket_t fd, short what, void *socket)
{
    evconnlistener_enable(socket);
}

/* Pauses the socket as a listener would. libevent owns the socket and replaces `ctx`, so we cannot keep the
 * timer. It needs no canceling, because the server is freed only after the loop has stopped. */
static void on_accept_error(struct evconnlistener *socket, void *ctx)
{
    const struct timeval pause = {.tv_usec = LISTENER_RETRY_US};

    listener_report_accept_error(errno);
    evconnlistener_disable(socket);
    event_base_once(evconnlistener_get_base(socket), -1, EV_TIMEOUT, resume_accepting, socket, &pause);
}

struct http_server *http_server_new(struct loop *loop, const char *hosts, int port,
                                    const struct http_site *site, char *error, size_t error_size)
{
    struct listener *listener = listener_bind(loop, hosts, port, NULL, error, error_size);
    struct http_server *server;

    if (listener == NULL)
        return NULL;

    server = xcalloc(1, sizeof(*server));
    server->loop = loop;
    server->port = listener->port;
    server->site = *site;
    list_init(&server->responses);

    server->http = evhttp_new(host_get_event_base(loop));
    evhttp_set_allowed_methods(server->http, EVHTTP_REQ_GET | EVHTTP_REQ_POST);
    evhttp_set_max_headers_size(server->http, REQUEST_BYTES_MAX);
    evhttp_set_max_body_size(server->http, REQUEST_BYTES_MAX);
    evhttp_set_gencb(server->http, on_request, server);

    /* The listener was needed only to bind the sockets. libevent now takes ownership of them. */
    while (listener->socket_count > 0) {
        struct evconnlistener *socket = listener_detach_socket(listener);

        evhttp_bind_listener(server->http, socket);
        evconnlistener_set_error_cb(socket, on_accept_error);
        evconnlistener_enable(socket);
    }
    listener_free(listener);
    return server;
}

void http_server_free(struct http_server *server)
{
    if (server == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct http_response, response, &server->responses, in_list)
        disconnect(response);
    evhttp_free(server->http);
    free(server);
}

int http_server_port(const struct http_server *server)
{
    return server->port;
}
