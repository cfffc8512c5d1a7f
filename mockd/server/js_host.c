/* SPDX-License-Identifier: MIT */
/* Host layer for the WebAssembly build, replacing daemon.c, host.c, listener.c, socket.c and http.c.
 * JavaScript performs the I/O and drives the timers. host.js in the npm package implements the js_* functions
 * and calls the on_* functions. */
#include "mockd/conn/loop.h"
#include "mockd/conn/session.h"
#include "mockd/server/host.h"
#include "mockd/server/host_time.h"
#include "mockd/server/http.h"
#include "mockd/server/http_rules.h"
#include "mockd/server/listener.h"
#include "mockd/server/service.h"
#include "mockd/server/socket.h"

#include <emscripten.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#pragma clang diagnostic ignored "-Wmissing-prototypes" /* only JavaScript calls the exported functions */

/* ---- Functions imported from JavaScript (`fd` is a connection ID assigned by host.js) ---- */

struct socket;

int js_listen(struct listener *listener, const char *host, int port); /* returns the port, or -errno */
void js_close_port(struct listener *listener);
void js_accept(struct listener *listener, bool is_accepting);
bool js_is_bound_to(const struct listener *listener, const char *host);

/* Starts delivering the connection's events to `socket`, and writes the peer address to `address`. */
void js_open(int fd, struct socket *socket, char *address, size_t size);
size_t js_send(int fd, const char *bytes, size_t size); /* returns the number of bytes accepted */
void js_set_reading(int fd, bool is_reading);
void js_close(int fd, bool is_reset);

void js_serve_http(struct http_server *server, int fd);
void js_start_response(int request, int code, const char *headers);
void js_write_response(int request, const char *bytes, size_t size);
void js_end_response(int request);

void js_stop(void);
int js_pid(void);

/* ---- Time ---- */

void host_begin_callback(struct loop *loop)
{
    loop_sync_clock(loop, host_monotonic_us());
}

void host_stop(struct loop *loop)
{
    js_stop();
}

/* Overrides Emscripten's stub so that INFO reports the real PID, which scripts may use to kill mockd. */
pid_t getpid(void)
{
    return js_pid();
}

/* ---- Listeners ---- */

/* Returns the address at which local clients can reach a port that is bound to `host`. */
static const char *get_connect_address(const char *host)
{
    if (strcmp(host, "0.0.0.0") == 0)
        return "127.0.0.1";
    if (strcmp(host, "::") == 0)
        return "::1";
    return host;
}

/* Accepts only IP addresses, because Node.js cannot resolve host names synchronously. */
int listener_add_host(struct listener *listener, const char *host, int port, const char **reason)
{
    int result;

    if (!listener_is_ip_address(host)) {
        *reason = "expected an IP address; host names require the native build";
        return EADDRNOTAVAIL;
    }

    result = js_listen(listener, host, port); /* the bound port, or a negated errno value */
    if (result < 0) {
        *reason = strerror(-result);
        return -result;
    }

    if (listener->port == 0) /* local clients connect to the first address */
        snprintf(listener->host, sizeof(listener->host), "%s", get_connect_address(host));
    listener->port = result;
    return 0;
}

void listener_close(struct listener *listener)
{
    js_close_port(listener);
    listener->port = 0;
}

void listener_free(struct listener *listener)
{
    if (listener != NULL)
        listener_close(listener);
    free(listener);
}

bool listener_is_bound_to(const struct listener *listener, const char *host)
{
    return js_is_bound_to(listener, host);
}

void listener_open(struct listener *listener, void *ctx)
{
    bool was_open = listener->ctx != NULL;
    bool is_open = ctx != NULL;

    if (is_open != was_open)
        js_accept(listener, is_open);
    listener->ctx = ctx;
}

/* Does nothing, because Node.js cannot make a listening port drop connection attempts. */
void listener_drop_new_connections(struct listener *listener)
{
}

EMSCRIPTEN_KEEPALIVE void on_client(struct listener *listener, int fd)
{
    host_begin_callback(listener->loop);
    if (listener->ctx != NULL)
        listener->serve(listener->loop, listener->ctx, fd);
    else
        js_close(fd, true);
}

/* ---- Client connections ---- */

struct socket {
    struct session session;
    int fd;
};

static void socket_send(struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);
    struct bytes output = session_peek_output(session);

    if (session_can_send(session) && output.size > 0)
        session_consume_output(session, js_send(socket->fd, output.data, output.size));
    if (session_can_send(session))
        js_set_reading(socket->fd, !session->has_input_ended && session_accepts_input(session));
}

static void socket_free(struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);

    js_close(socket->fd, session->end == SESSION_RESET);
    free(socket);
}

struct session *socket_start_session(struct loop *loop, struct node *node, int fd, const char *name)
{
    static const struct transport transport = {.send = socket_send, .free = socket_free};
    struct socket *socket = xcalloc(1, sizeof(*socket));
    struct client *client = &socket->session.client;

    socket->fd = fd;
    session_init(&socket->session, loop, node, &transport, name);
    session_report_change(&socket->session, SESSION_OPENED);
    js_open(fd, socket, client->address, sizeof(client->address));
    return &socket->session;
}

EMSCRIPTEN_KEEPALIVE void on_input(struct socket *socket, const char *bytes, size_t size)
{
    host_begin_callback(socket->session.loop);
    session_feed(&socket->session, bytes, size);
    if (!session_accepts_input(&socket->session))
        js_set_reading(socket->fd, false);
}

EMSCRIPTEN_KEEPALIVE void on_input_end(struct socket *socket)
{
    host_begin_callback(socket->session.loop);
    session_end_input(&socket->session);
}

EMSCRIPTEN_KEEPALIVE void on_disconnect(struct socket *socket)
{
    host_begin_callback(socket->session.loop);
    session_report_disconnect(&socket->session);
}

/* Called when the socket can accept more output. */
EMSCRIPTEN_KEEPALIVE void on_writable(struct socket *socket)
{
    host_begin_callback(socket->session.loop);
    loop_wake(socket->session.loop, &socket->session);
}

/* ---- Web UI ---- */

struct http_server {
    struct loop *loop;
    struct listener *listener;
    struct http_site site;
    struct list_node responses;
};

struct http_response {
    struct list_node in_server;
    int request;
    void (*on_abort)(void *ctx);
    void *ctx;
};

static void accept_http_client(struct loop *loop, void *server, int fd)
{
    js_serve_http(server, fd);
}

struct http_server *http_server_new(struct loop *loop, const char *hosts, int port,
                                    const struct http_site *site, char *error, size_t error_size)
{
    struct listener *listener = listener_bind(loop, hosts, port, accept_http_client, error, error_size);
    struct http_server *server;

    if (listener == NULL)
        return NULL;
    server = xcalloc(1, sizeof(*server));
    *server = (struct http_server){.loop = loop, .listener = listener, .site = *site};
    list_init(&server->responses);
    listener_open(listener, server);
    return server;
}

int http_server_port(const struct http_server *server)
{
    return server->listener->port;
}

struct http_response *http_response_new(struct http_server *server, void *request_id, int code,
                                        const char *type)
{
    struct http_response *response = xcalloc(1, sizeof(*response));
    struct buffer headers = {0};

    response->request = *(int *)request_id;
    list_append(&server->responses, &response->in_server);

    buffer_printf(&headers, "Content-Type: %s", type);
    for (const struct http_header *header = http_headers; header->name != NULL; header++)
        buffer_printf(&headers, "\n%s: %s", header->name, header->value);
    js_start_response(response->request, code, headers.data);
    buffer_fini(&headers);
    return response;
}

void http_response_write(struct http_response *response, struct bytes chunk)
{
    js_write_response(response->request, chunk.data, chunk.size);
}

void http_response_end(struct http_response *response)
{
    list_remove(&response->in_server);
    js_end_response(response->request);
    free(response);
}

void http_response_set_abort_cb(struct http_response *response, void (*on_abort)(void *ctx), void *ctx)
{
    response->on_abort = on_abort;
    response->ctx = ctx;
}

static void abort_response(struct http_response *response)
{
    if (response->on_abort != NULL)
        response->on_abort(response->ctx);
    http_response_end(response);
}

void http_server_free(struct http_server *server)
{
    if (server == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct http_response, response, &server->responses, in_server)
        abort_response(response);
    listener_free(server->listener);
    free(server);
}

/* Handles an HTTP request. `host`, `origin` and `content_type` are NULL if the header is absent. */
EMSCRIPTEN_KEEPALIVE void on_request(struct http_server *server, int request_id, bool is_post,
                                     const char *path, const char *host, const char *origin,
                                     const char *content_type, const char *body, size_t size)
{
    const struct http_request request = {is_post, path, host, origin, content_type, {body, size}};

    host_begin_callback(server->loop);
    http_dispatch_request(&server->site, &request, server, &request_id);
}

/* Called when the browser closes the connection before the response is complete. */
EMSCRIPTEN_KEEPALIVE void on_response_aborted(struct http_server *server, int request)
{
    LIST_FOR_EACH_SAFE (struct http_response, response, &server->responses, in_server)
        if (response->request == request)
            abort_response(response);
}

/* ---- Startup and shutdown ---- */

struct js_host {
    struct settings settings;
    struct service service;
    struct buffer ready;
};

enum { RUNNING = -1, EXIT_USAGE = 2 };

/* Options that require the native build. --dir is included because Node.js cannot lock files. */
#define NATIVE_OPTIONS "--dir --ready-fd --daemonize --pidfile"

/* Returns the first option in use that requires the native build, or NULL. */
static const char *find_native_option(const struct settings *settings)
{
    if (settings->directory != NULL)
        return "--dir";
    if (settings->ready_fd >= 0)
        return "--ready-fd";
    if (settings->daemonize)
        return "--daemonize";
    if (settings->pidfile != NULL)
        return "--pidfile";
    if (settings->listening.has_bus)
        return "--bus yes";
    return NULL;
}

static bool parse_options(struct settings *settings, char **args)
{
    const char *native;

    settings->bus = "no";
    if (!settings_parse_args(settings, args))
        return false;

    native = find_native_option(settings);
    if (native != NULL)
        return print_error("%s requires the native build", native);
    return true;
}

static bool print_info(const struct settings *settings)
{
    if (!settings_print_info(settings))
        return false;
    if (settings->show_help)
        puts("\nThe native build is required for " NATIVE_OPTIONS
             " --bus yes, and for host names in --bind and --control-bind.");
    fflush(stdout);
    return true;
}

EMSCRIPTEN_KEEPALIVE struct js_host *on_load(void)
{
    return xcalloc(1, sizeof(struct js_host));
}

/* Starts mockd with the NULL-terminated `args`, which must outlive `host`. Returns RUNNING or an exit
 * status. */
EMSCRIPTEN_KEEPALIVE int on_start(struct js_host *host, char **args)
{
    settings_init(&host->settings);
    if (!parse_options(&host->settings, args))
        return EXIT_USAGE;
    if (print_info(&host->settings))
        return EXIT_SUCCESS;
    if (!service_start(&host->service, &host->settings)) {
        service_stop(&host->service);
        return EXIT_FAILURE;
    }
    service_describe(&host->service, &host->ready);
    return RUNNING;
}

/* Returns the line of JSON that mockd prints once the nodes are ready. */
EMSCRIPTEN_KEEPALIVE const char *ready_line(const struct js_host *host)
{
    return host->ready.data;
}

EMSCRIPTEN_KEEPALIVE bool exits_with_parent(const struct js_host *host)
{
    return host->settings.exit_with_parent;
}

/* Runs the cluster's pending work and returns the number of milliseconds until the next tick is due.
 * JavaScript must also call this function after delivering any other event. */
EMSCRIPTEN_KEEPALIVE double on_tick(struct js_host *host)
{
    int64_t wakeup_at_us = host_run_loop_once(host->service.loop);

    return (double)(wakeup_at_us - host_monotonic_us()) / 1000;
}

/* Saves the recording and stops the service. Returns the process exit status. */
EMSCRIPTEN_KEEPALIVE int on_end(struct js_host *host)
{
    bool recording_ok = service_save(&host->service);
    bool log_ok = service_stop(&host->service);

    return recording_ok && log_ok ? EXIT_SUCCESS : EXIT_FAILURE;
}
