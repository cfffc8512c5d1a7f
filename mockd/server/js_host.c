/* SPDX-License-Identifier: MIT */
/* The host of mockd as WebAssembly, in place of daemon.c, host.c, listener.c, socket.c and http.c. JavaScript
 * carries the bytes, and calls at the right time: see host.js of the npm package, which defines the functions
 * js_* and calls the functions on_*. */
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

/* ---- What JavaScript offers. `fd` is its number for a connection ---- */

int js_listen(struct listener *listener, const char *host, int port); /* returns the port, or -errno */
void js_close_port(struct listener *listener);
void js_accept(struct listener *listener, bool is_accepting);
bool js_hears(const struct listener *listener, const char *host);

/* From now on, gives the socket what arrives. Writes the address of the client. */
void js_open(int fd, struct socket *socket, char *address, size_t size);
size_t js_send(int fd, const char *bytes, size_t size); /* returns how many bytes it has taken */
void js_set_reading(int fd, bool is_reading);
void js_close(int fd, bool is_reset);

void js_serve_browser(struct http_server *server, int fd);
void js_begin_answer(int request, int code, const char *headers);
void js_add_answer(int request, const char *bytes, size_t size);
void js_end_answer(int request);

void js_stop(void);
int js_pid(void);

/* ---- Time ---- */

void host_enter(struct loop *loop)
{
    loop_keep_time(loop, host_real_us());
}

void host_stop(struct loop *loop)
{
    js_stop();
}

/* INFO shows this process ID, and scripts may use it to end mockd. */
pid_t getpid(void)
{
    return js_pid();
}

/* ---- Ports ---- */

struct listener *listener_new(struct loop *loop, listener_fn *serve)
{
    return xmemdup(&(struct listener){.loop = loop, .serve = serve}, sizeof(struct listener));
}

/* Node cannot look up a name at once. */
int listener_add_host(struct listener *listener, const char *host, int port, const char **problem)
{
    int result;

    if (!listener_is_address(host)) {
        *problem = "expected an IP address; only the native program takes names";
        return EADDRNOTAVAIL;
    }
    result = js_listen(listener, host, port);
    if (result < 0) {
        *problem = strerror(-result);
        return -result;
    }
    if (listener->port == 0)
        snprintf(listener->host, sizeof(listener->host), "%s",
                 strcmp(host, "0.0.0.0") == 0 ? "127.0.0.1"
                 : strcmp(host, "::") == 0    ? "::1"
                                              : host);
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

bool listener_hears(const struct listener *listener, const char *host)
{
    return js_hears(listener, host);
}

void listener_open(struct listener *listener, void *ctx)
{
    if ((listener->ctx == NULL) != (ctx == NULL))
        js_accept(listener, ctx != NULL);
    listener->ctx = ctx;
}

/* Node accepts all clients of a port that is open. */
void listener_ignore(struct listener *listener)
{
}

EMSCRIPTEN_KEEPALIVE void on_client(struct listener *listener, int fd)
{
    host_enter(listener->loop);
    if (listener->ctx != NULL)
        listener->serve(listener->loop, listener->ctx, fd);
    else
        js_close(fd, true);
}

/* ---- Clients ---- */

struct socket {
    struct session session;
    int fd;
};

static void socket_send(struct session *session)
{
    struct socket *socket = container_of(session, struct socket, session);
    struct bytes output = session_output(session);

    if (session_can_send(session) && output.size > 0)
        session_sent(session, js_send(socket->fd, output.data, output.size));
    if (session_can_send(session))
        js_set_reading(socket->fd, !session->has_input_ended && session_takes_input(session));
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
    host_enter(socket->session.loop);
    session_feed(&socket->session, bytes, size);
    if (!session_takes_input(&socket->session))
        js_set_reading(socket->fd, false);
}

EMSCRIPTEN_KEEPALIVE void on_input_end(struct socket *socket)
{
    host_enter(socket->session.loop);
    session_end_input(&socket->session);
}

EMSCRIPTEN_KEEPALIVE void on_lost(struct socket *socket)
{
    host_enter(socket->session.loop);
    session_lose(&socket->session);
}

/* More can be sent. */
EMSCRIPTEN_KEEPALIVE void on_writable(struct socket *socket)
{
    host_enter(socket->session.loop);
    loop_wake(socket->session.loop, &socket->session);
}

/* ---- The web page ---- */

struct http_server {
    struct loop *loop;
    struct listener *listener;
    struct http_site site;
    struct list_node answers;
};

struct http_answer {
    struct list_node in_server;
    int request;
    void (*on_gone)(void *ctx);
    void *ctx;
};

static void serve_browser(struct loop *loop, void *server, int fd)
{
    js_serve_browser(server, fd);
}

struct http_server *http_new(struct loop *loop, const char *hosts, int port, const struct http_site *site,
                             char *error, size_t error_size)
{
    struct listener *listener = listener_at_port(loop, hosts, port, serve_browser, error, error_size);
    struct http_server *server;

    if (listener == NULL)
        return NULL;
    server = xcalloc(1, sizeof(*server));
    *server = (struct http_server){loop, listener, *site, {0}};
    list_init(&server->answers);
    listener_open(listener, server);
    return server;
}

int http_port(const struct http_server *server)
{
    return server->listener->port;
}

struct http_answer *http_answer_new(struct http_server *server, void *number, int code, const char *type)
{
    struct http_answer *answer = xcalloc(1, sizeof(*answer));
    struct buffer headers = {0};

    answer->request = *(int *)number;
    list_append(&server->answers, &answer->in_server);
    buffer_printf(&headers, "Content-Type: %s", type);
    for (size_t i = 0; http_headers[i][0] != NULL; i++)
        buffer_printf(&headers, "\n%s: %s", http_headers[i][0], http_headers[i][1]);
    js_begin_answer(answer->request, code, headers.data);
    buffer_fini(&headers);
    return answer;
}

void http_answer_add(struct http_answer *answer, struct bytes part)
{
    js_add_answer(answer->request, part.data, part.size);
}

void http_answer_end(struct http_answer *answer)
{
    list_remove(&answer->in_server);
    js_end_answer(answer->request);
    free(answer);
}

void http_answer_watch(struct http_answer *answer, void (*on_gone)(void *ctx), void *ctx)
{
    answer->on_gone = on_gone;
    answer->ctx = ctx;
}

static void lose_answer(struct http_answer *answer)
{
    if (answer->on_gone != NULL)
        answer->on_gone(answer->ctx);
    http_answer_end(answer);
}

void http_free(struct http_server *server)
{
    if (server == NULL)
        return;
    LIST_FOR_EACH_SAFE (struct http_answer, answer, &server->answers, in_server)
        lose_answer(answer);
    listener_free(server->listener);
    free(server);
}

/* Headers that the request lacks are NULL. */
EMSCRIPTEN_KEEPALIVE void on_request(struct http_server *server, int number, bool is_post, const char *path,
                                     const char *host, const char *origin, const char *content_type,
                                     const char *posted, size_t size)
{
    const struct http_request request = {is_post, path, host, origin, content_type, {posted, size}};

    host_enter(server->loop);
    http_answer_request(&server->site, &request, server, &number);
}

/* The browser has closed its connection. */
EMSCRIPTEN_KEEPALIVE void on_answer_lost(struct http_server *server, int request)
{
    LIST_FOR_EACH_SAFE (struct http_answer, answer, &server->answers, in_server)
        if (answer->request == request)
            lose_answer(answer);
}

/* ---- From start to end ---- */

struct js_host {
    struct settings settings;
    struct service service;
    struct buffer ready;
};

enum { SERVES = -1, EXIT_USAGE = 2 };

/* --dir: Node cannot lock the files. */
#define NATIVE_OPTIONS "--dir --ready-fd --daemonize --pidfile"

static bool read_options(struct settings *settings, char **words)
{
    const char *native;

    settings->bus = "no";
    if (!settings_read_options(settings, words))
        return false;
    native = settings->directory != NULL   ? "--dir"
             : settings->ready_fd >= 0     ? "--ready-fd"
             : settings->is_background     ? "--daemonize"
             : settings->pidfile != NULL   ? "--pidfile"
             : settings->listening.has_bus ? "--bus yes"
                                           : NULL;
    return native == NULL || print_error("%s needs the native program", native);
}

static bool show(const struct settings *settings)
{
    if (!settings_show(settings))
        return false;
    if (settings->shows_help)
        puts("\nOnly the native program has: " NATIVE_OPTIONS
             " --bus yes, and names at --bind and --control-bind");
    fflush(stdout);
    return true;
}

EMSCRIPTEN_KEEPALIVE struct js_host *on_load(void)
{
    return xcalloc(1, sizeof(struct js_host));
}

/* Takes the words of the command line, up to a NULL, which must stay. Returns SERVES, or an exit code. */
EMSCRIPTEN_KEEPALIVE int on_start(struct js_host *host, char **words)
{
    settings_init(&host->settings);
    if (!read_options(&host->settings, words))
        return EXIT_USAGE;
    if (show(&host->settings))
        return EXIT_SUCCESS;
    if (!service_start(&host->service, &host->settings)) {
        service_end(&host->service);
        return EXIT_FAILURE;
    }
    service_describe(&host->service, &host->ready);
    return SERVES;
}

/* The line of JSON. */
EMSCRIPTEN_KEEPALIVE const char *ready_line(const struct js_host *host)
{
    return host->ready.data;
}

EMSCRIPTEN_KEEPALIVE bool ends_with_parent(const struct js_host *host)
{
    return host->settings.is_bound_to_parent;
}

/* Serves the cluster. Returns after how many milliseconds to call it again. Call it earlier after any other
 * function. */
EMSCRIPTEN_KEEPALIVE double on_time(struct js_host *host)
{
    int64_t again_at_us = host_serve_now(host->service.loop);

    return (double)(again_at_us - host_real_us()) / 1000;
}

/* Returns an exit code. */
EMSCRIPTEN_KEEPALIVE int on_end(struct js_host *host)
{
    int code = service_save(&host->service) ? EXIT_SUCCESS : EXIT_FAILURE;

    return service_end(&host->service) ? code : EXIT_FAILURE;
}
