/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/proxy.h"

#include "mockd/server/cli.h"
#include "scenarios/scn/runner/run.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define IDLE_US          100000  /* idle time required before a fault breaks a connection */
#define IDLE_WAIT_MAX_US 1000000 /* maximum time to wait for traffic to become idle */
#define LATE_MIN_US      130000  /* minimum delay before a new request can release a late reply */
#define LATE_MAX_US      5000000 /* maximum delay of a late reply if the client keeps waiting */

enum {
    BACKLOG_MAX_BYTES = 1 << 20, /* stop reading from one side when the other has this much unsent data */
    REPLY_STRING_MAX = 250,      /* maximum recorded length of a string in a reply, in bytes */
    PID_LOOKUPS_MAX = 64,        /* maximum number of PID lookups in a baseline or fixture run */
};

/* ---- Connections ---- */

static bool is_closing(const struct link *link)
{
    return link->state == LINK_CLOSING || link->state == LINK_KILLING;
}

static void close_link(struct link *link)
{
    conn_close(&link->client);
    conn_close(&link->server);
    buffer_fini(&link->late);
    list_remove(&link->in_list);
    free(link);
}

void link_reset(struct link *link)
{
    const struct linger no_linger = {.l_onoff = 1};

    if (link->client.state == CONN_OPEN)
        setsockopt(link->client.handle, SOL_SOCKET, SO_LINGER, &no_linger, sizeof(no_linger));
    if (!is_closing(link))
        link->state = LINK_CLOSING;
}

void link_release(struct proxy *proxy, struct link *link)
{
    if (link->requests != REQUESTS_HELD)
        return;
    link->requests = REQUESTS_PARSED;
    proxy->has_released = true;
}

/* Returns true if a fault may now close a connection or stop the server. Waiting until traffic is idle keeps
 * runs reproducible, because a program with multiple ready connections may read them in any order. */
static bool can_disconnect(const struct proxy *proxy)
{
    return proxy->is_idle || real_now_us() - proxy->injected_at_us > IDLE_WAIT_MAX_US;
}

/* Makes connection attempts hang by filling the listen backlog, so that the kernel drops further SYNs. */
static void fill_listen_backlog(struct proxy *proxy)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct sockaddr_in local = {0};

    listen(proxy->listener, 0);
    getsockname(proxy->listener, (struct sockaddr *)&local, &(socklen_t){sizeof(local)});
    connect(fd, (struct sockaddr *)&local, sizeof(local));
    close(fd);
}

/* The socket stays bound while it refuses connections, so that no other process can claim the port. */
void proxy_update_listener(struct proxy *proxy)
{
    enum port_state state = PORT_OPEN;

    if (real_now_us() < proxy->ignored_until_us)
        state = PORT_IGNORING;
    else if (proxy->refused_us > 0 || proxy->restart_at_us > 0)
        state = PORT_REFUSING;
    if (state == proxy->port_state)
        return;
    if (proxy->port_state != PORT_REFUSING)
        shutdown(proxy->listener, SHUT_RDWR);
    if (state == PORT_OPEN)
        listen(proxy->listener, SOMAXCONN);
    else if (state == PORT_IGNORING)
        fill_listen_backlog(proxy);
    proxy->port_state = state;
}

/* Returns true if a new connection's process should be identified. The lookup takes milliseconds, so it is
 * limited to runs that kill a worker and to the first connections of a baseline or fixture run. */
static bool needs_pid_lookup(const struct proxy *proxy)
{
    const struct active_step *step = proxy->exchanges.is_for_fixture ? NULL : proxy->exchanges.steps;

    if (step == NULL)
        return proxy->link_count < PID_LOOKUPS_MAX;
    while (step != NULL && !step->step.action->workers_only)
        step = step->next;
    return step != NULL;
}

static void accept_clients(struct proxy *proxy)
{
    const struct disq_env *env = &proxy->server.env;
    int fd;

    while (proxy->port_state == PORT_OPEN && (fd = accept4(proxy->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0) {
        struct link *link = xcalloc(1, sizeof(*link));

        setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        link->sender.connection = ++proxy->link_count;
        link->first_pending = link->sender.opened_after = proxy->exchanges.count;
        link->sender.process =
            needs_pid_lookup(proxy) ? client_processes_find(&proxy->clients, fd, proxy->root) : -1;
        link->client = (struct conn){.env = env, .state = CONN_OPEN, .handle = fd, .allow_half_close = true};
        conn_open(&link->server, env, proxy->server.address);
        list_append(&proxy->links, &link->in_list);
    }
}

/* ---- Requests and replies ---- */

static struct exchange *find_oldest_pending(const struct proxy *proxy, struct link *link)
{
    for (; link->first_pending < proxy->exchanges.count; link->first_pending++) {
        struct exchange *exchange = proxy->exchanges.list[link->first_pending];

        if (exchange->sender.connection == link->sender.connection && !exchange->done)
            return exchange;
    }
    return NULL;
}

void link_send_reply(struct link *link, struct bytes reply)
{
    if (link->late_at_us > 0)
        buffer_add_bytes(&link->late, reply);
    else
        conn_write(&link->client, reply);
}

/* Sends the delayed replies once the link's fixed delay (or `after_us`, if there is none) has elapsed. */
static void flush_late_replies(struct link *link, int64_t after_us)
{
    if (link->reply_delay_us > 0)
        after_us = link->reply_delay_us;
    if (link->late_at_us == 0 || real_now_us() - link->late_at_us < after_us)
        return;
    conn_write(&link->client, buffer_bytes(&link->late));
    link->late.size = 0;
    link->late_at_us = link->reply_delay_us = 0;
}

/* Runs the fault's reply handler if the oldest pending request was never forwarded to the server. */
static void complete_dropped_request(struct proxy *proxy, struct link *link)
{
    struct exchange *exchange = find_oldest_pending(proxy, link);

    if (exchange == NULL || exchange->action == NULL || exchange->action->replacement == NULL ||
        exchange->action->replacement[0] != '\0')
        return;
    exchange->done = true;
    proxy->injected_at_us = real_now_us();
    exchange->action->on_reply(proxy, link, exchange, bytes_of(""));
}

/* Records a request, applies any fault and forwards the request. `bytes` holds the raw request. */
static void handle_request(struct proxy *proxy, struct link *link, struct bytes bytes)
{
    const struct exchange *exchange;
    const struct action *action;

    /* With a fixture, `root` is the test process itself, so all of its descendants are workers. */
    link->sender.depth = client_processes_depth(&proxy->clients, link->sender.process) +
                         (proxy->exchanges.is_for_fixture && link->sender.process >= 0);
    exchange = exchanges_add(&proxy->exchanges, real_now_us(), &link->sender, proxy->request.argv,
                             proxy->request.argc);
    action = exchange->action;
    if (exchange->is_undecided)
        link->requests = REQUESTS_HELD;
    flush_late_replies(link, LATE_MIN_US);
    if (proxy->saves_before_requests || (action != NULL && action->on_request != NULL))
        conn_send(&link->server); /* flush earlier pipelined requests, which the fault must not affect */
    if (action != NULL && action->on_request != NULL) {
        action->on_request(proxy, link, &exchange->cause->step);
        proxy_update_listener(proxy); /* update the port before the client can reconnect */
    }
    if (proxy->saves_before_requests)
        real_server_save(&proxy->server, &proxy->error);
    if (action != NULL && action->replacement != NULL)
        bytes = bytes_of(action->replacement);
    conn_write(&link->server, bytes);
    if (action != NULL && action->replacement != NULL && bytes.size > 0)
        conn_write(&link->server, bytes_of("\r\n"));
    if (action != NULL && action->drops_rest)
        link->requests = REQUESTS_DROPPED;
    complete_dropped_request(proxy, link);
}

/* Returns true if `reply` answers the request, as opposed to being a Pub/Sub message. SUBSCRIBE replies look
 * like messages and arrive once per channel. The only other command a RESP2 subscriber sends is PING. */
static bool is_matching_reply(const struct exchange *exchange, struct bytes reply, struct bytes resp2)
{
    bool is_list = reply.data[0] == '*' || reply.data[0] == '>';

    if (memmem(exchange->name.data, exchange->name.size, "SUBSCRIBE", 9) != NULL)
        return !is_list || memmem(resp2.data, resp2.size < 21 ? resp2.size : 21, "subscribe", 9) != NULL;
    return reply.data[0] != '>' &&
           !(is_list && bytes_equal_text(exchange->name, "PING") && !bytes_has_prefix(reply, "*2"));
}

/* Reports an error if Redis Cluster or Sentinel redirects the client, which would then bypass the proxy. */
static void check_redirect(struct proxy *proxy, const struct exchange *exchange, struct bytes resp2)
{
    bool is_moved = bytes_has_prefix(resp2, "-MOVED ") || bytes_has_prefix(resp2, "-ASK ");

    const char *port = strchr(proxy->server.address, ':'); /* a node may advertise only its port */
    bool mentions_server = memmem(resp2.data, resp2.size, "127.0.0.1", 9) != NULL ||
                           memmem(resp2.data, resp2.size, port, strlen(port)) != NULL;

    if (!is_moved && (!mentions_server || (!bytes_equal_text(exchange->name, "CLUSTER") &&
                                           !bytes_equal_text(exchange->name, "SENTINEL"))))
        return;
    proxy->error.size = 0;
    buffer_printf(
        &proxy->error,
        "the server's reply to %.*s redirects the test away from {port}, which bypasses fault injection; "
        "use a standalone server instead of Redis Cluster or Sentinel",
        BYTES_ARG(exchange->name));
}

static void handle_reply(struct proxy *proxy, struct link *link, struct bytes reply)
{
    struct exchange *exchange = find_oldest_pending(proxy, link);
    struct buffer resp2 = {0}; /* RESP2 form of the reply, for the transcript */

    resp3_convert(reply, REPLY_STRING_MAX, &resp2);
    if (exchange == NULL || !is_matching_reply(exchange, reply, buffer_bytes(&resp2))) {
        link_send_reply(link, reply);
    } else {
        exchanges_record_reply(&proxy->exchanges, exchange, buffer_bytes(&resp2));
        if (exchange->is_undecided)
            link_release(proxy, link);
        check_redirect(proxy, exchange, buffer_bytes(&resp2));
        if (exchange->action != NULL && exchange->action->on_reply != NULL) {
            proxy->injected_at_us = real_now_us();
            exchange->action->on_reply(proxy, link, exchange, reply);
        } else {
            link_send_reply(link, reply);
        }
        complete_dropped_request(proxy, link);
    }
    buffer_fini(&resp2);
}

static void forward_replies(struct proxy *proxy, struct link *link)
{
    struct bytes replies;
    size_t size;

    conn_process(&link->server);
    replies = buffer_bytes(&link->server.in);
    while (link->state == LINK_OPEN && proxy->restart != RESTART_FROM_SAVED &&
           (size = resp3_scan_reply(&link->reader, replies)) > 0) {
        handle_reply(proxy, link, (struct bytes){replies.data, size});
        replies = bytes_skip_prefix(replies, size);
    }
    buffer_consume(&link->server.in, link->server.in.size - replies.size);
    flush_late_replies(link, LATE_MAX_US);
    conn_send(&link->client); /* do not read here, or the next poll would miss the request */
    if ((link->client.state != CONN_OPEN && !is_closing(link)) ||
        (link->server.state != CONN_OPEN && link->state == LINK_OPEN && link->late_at_us == 0))
        link->state = LINK_CLOSING;
}

/* Waits until each request that `lose-write` may undo has completed or blocked. Call this before forwarding
 * the next request, which triggers a SAVE. Skips clients that are not reading their replies. */
static void await_held_replies(struct proxy *proxy)
{
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list)
        while (link->requests == REQUESTS_HELD && !is_closing(link) && !link->server.is_paused &&
               !real_server_is_client_blocked(&proxy->server, link->server.handle))
            forward_replies(proxy, link);
}

void proxy_await_last_reply(struct proxy *proxy)
{
    const struct exchange *last = proxy->exchanges.list[proxy->exchanges.count - 1];

    LIST_FOR_EACH (struct link, link, &proxy->links, in_list)
        while (link->sender.connection == last->sender.connection && !last->done && !is_closing(link) &&
               !link->server.is_paused && !real_server_is_client_blocked(&proxy->server, link->server.handle))
            forward_replies(proxy, link);
}

static void forward_requests(struct proxy *proxy, struct link *link)
{
    struct bytes rest;
    ssize_t size = 0;

    conn_process(&link->client);
    rest = buffer_bytes(&link->client.in);
    if (rest.size > 1 && rest.data[0] == 0x16 && rest.data[1] == 3 && proxy->error.size == 0)
        buffer_add_text(&proxy->error,
                        "the test uses TLS, which is not supported; connect to {port} without TLS");
    while (link->requests == REQUESTS_PARSED && !is_closing(link) &&
           (size = redis_request_parse(&proxy->request, rest)) > 0) {
        struct bytes request = {rest.data, (size_t)size};

        if (proxy->saves_before_requests)
            await_held_replies(proxy);
        if (proxy->restart == RESTART_FROM_SAVED)
            break;
        rest = bytes_skip_prefix(rest, request.size);
        if (proxy->request.argc > 0)
            handle_request(proxy, link, request);
    }
    if (size < 0)
        link->requests = REQUESTS_RAW;
    if (is_closing(link) || link->requests == REQUESTS_DROPPED)
        rest.size = 0;
    if (link->requests == REQUESTS_RAW) {
        conn_write(&link->server, rest);
        rest.size = 0;
    }
    buffer_consume(&link->client.in, link->client.in.size - rest.size);
    conn_send(&link->server);
    if (link->client.received_eof && (link->requests != REQUESTS_HELD || rest.size == 0) &&
        link->server.state == CONN_OPEN && link->server.out.size == 0)
        shutdown(link->server.handle, SHUT_WR); /* the server sends any remaining replies, then closes */
}

/* Stops the server and schedules a restart, which also clears the script cache. If the data is preserved, the
 * replies to all commands executed before the SAVE are forwarded first. */
static void restart_server(struct proxy *proxy)
{
    bool has_data = proxy->restart == RESTART_WITH_DATA;

    if (has_data)
        real_server_save(&proxy->server, &proxy->error);
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list) {
        if (has_data)
            forward_replies(proxy, link);
        link_reset(link);
    }
    subprocess_fini(&proxy->server.process);
    proxy->restart = NO_RESTART;
    proxy->restart_at_us = real_now_us() + (has_data ? proxy->downtime_us : 0);
}

void proxy_start_trial(struct proxy *proxy)
{
    LIST_FOR_EACH_SAFE (struct link, link, &proxy->links, in_list)
        close_link(link);
    proxy->link_count = 0;
    client_processes_fini(&proxy->clients);
    proxy->refused_us = proxy->ignored_until_us = proxy->restart_at_us = proxy->oom_until_us = 0;
    proxy->restart = NO_RESTART;
    proxy->saves_before_requests = proxy->has_released = false;
    proxy->error.size = 0;
    real_server_reset(&proxy->server, &proxy->error);
    for (const struct active_step *each = proxy->exchanges.steps; each != NULL; each = each->next)
        if (!each->step.needs_request)
            proxy_run_step(proxy, &each->step);
    proxy_update_listener(proxy);
}

void proxy_run_step(struct proxy *proxy, const struct proxy_step *step)
{
    step->action->on_request(proxy, NULL, step);
    if (proxy->restart != NO_RESTART)
        restart_server(proxy);
    proxy_update_listener(proxy);
}

void proxy_change_port(struct proxy *proxy)
{
    int old = proxy->listener;

    proxy->listener = bind_free_port(proxy->address);
    proxy->port_state = PORT_REFUSING;
    close(old);
}

void proxy_crash(struct proxy *proxy)
{
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list)
        link_reset(link);
    subprocess_fini(&proxy->server.process);
    proxy->restart_at_us = INT64_MAX;
    proxy_update_listener(proxy);
}

void proxy_restart(struct proxy *proxy)
{
    if (proxy->restart_at_us > 0)
        real_server_start(&proxy->server, &proxy->error);
    proxy->restart_at_us = 0;
    proxy_update_listener(proxy);
}

/* ---- Event loop ---- */

static void wait_for_input(struct proxy *proxy, int signals, struct disq_ready *ready)
{
    const bool has_more = proxy->has_released; /* released requests may already be buffered */
    int64_t until_us = real_now_us() + (has_more ? 0 : IDLE_US);
    size_t count = control_poll_handles(&proxy->control, ready), first = count + 1;

    ready[count++] = (struct disq_ready){.handle = signals, .events = DISQ_READABLE};
    if (proxy->port_state == PORT_OPEN)
        ready[count++] = (struct disq_ready){.handle = proxy->listener, .events = DISQ_READABLE};
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list) {
        const struct conn *const sides[] = {&link->client, &link->server};

        if (link->reply_delay_us > 0 && link->late_at_us + link->reply_delay_us < until_us)
            until_us = link->late_at_us + link->reply_delay_us;
        link->client.is_paused =
            link->server.out.size > BACKLOG_MAX_BYTES || proxy->restart == RESTART_FROM_SAVED;
        link->server.is_paused =
            link->state == LINK_HANGING || link->client.out.size + link->late.size > BACKLOG_MAX_BYTES;
        for (int i = 0; i < 2; i++)
            if (sides[i]->state == CONN_OPEN && conn_poll_events(sides[i]).events != 0)
                ready[count++] = conn_poll_events(sides[i]);
    }
    proxy->has_released = false;
    proxy->server.env.wait(NULL, ready, count, until_us);
    for (size_t i = first; i < count; i++)
        if (ready[i].revents != 0 || has_more)
            proxy->last_activity_at_us = real_now_us();
    proxy->is_idle = real_now_us() - proxy->last_activity_at_us >= IDLE_US;
}

static bool has_input(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0;
}

static void close_finished_links(struct proxy *proxy)
{
    LIST_FOR_EACH_SAFE (struct link, link, &proxy->links, in_list) {
        if (!is_closing(link) || link->client.out.size + link->server.out.size > 0 ||
            (link->requests == REQUESTS_DROPPED && link->client.state == CONN_OPEN && !can_disconnect(proxy)))
            continue;
        if (link->state == LINK_KILLING && link->sender.process >= 0)
            client_process_kill(&proxy->clients.list[link->sender.process]);
        close_link(link);
    }
}

void proxy_run(struct proxy *proxy, const sigset_t *stop_signals)
{
    enum { LISTENERS = 3 };
    int signals = signalfd(-1, stop_signals, SFD_CLOEXEC);
    struct disq_ready *ready = NULL;

    while (!has_input(signals)) {
        size_t count = 2 * proxy->link_count + proxy->control.conn_count + LISTENERS;

        ready = xrealloc(ready, count * sizeof(*ready));
        wait_for_input(proxy, signals, ready);
        control_read(&proxy->control,
                     &proxy->server.env); /* read first so that replies reflect all earlier traffic */
        if (proxy->exchanges.is_for_fixture)
            proxy->refused_us -= real_now_us() - proxy->last_loop_at_us;
        proxy->last_loop_at_us = real_now_us();
        accept_clients(proxy);
        LIST_FOR_EACH (struct link, link, &proxy->links, in_list) {
            forward_requests(proxy, link);
            forward_replies(proxy, link);
        }
        if (proxy->restart != NO_RESTART && can_disconnect(proxy))
            restart_server(proxy);
        if (proxy->restart_at_us > 0 && real_now_us() >= proxy->restart_at_us)
            proxy_restart(proxy);
        if (proxy->oom_until_us > 0 && real_now_us() >= proxy->oom_until_us) {
            proxy->oom_until_us = 0;
            real_server_restore_memory(&proxy->server, &proxy->error);
        }
        proxy_update_listener(proxy); /* update the port before clients see the disconnect */
        close_finished_links(proxy);
        real_server_drain_output(&proxy->server);
        control_dispatch(proxy);
    }
    free(ready);
    close(signals);
}

void proxy_init(struct proxy *proxy, const char *spawn)
{
    cli_raise_file_limit();
    real_server_init(&proxy->server, spawn);
    proxy->listener = bind_free_port(proxy->address);
    list_init(&proxy->links);
    list_init(&proxy->control.conns);
}

void proxy_fini(struct proxy *proxy)
{
    LIST_FOR_EACH_SAFE (struct link, link, &proxy->links, in_list)
        close_link(link);
    control_fini(&proxy->control);
    real_server_fini(&proxy->server);
    exchanges_fini(&proxy->exchanges);
    client_processes_fini(&proxy->clients);
    redis_request_fini(&proxy->request);
    buffer_fini(&proxy->error);
}

int proxy_start(const char *spawn, char control[32], pid_t *pid)
{
    struct proxy proxy = {.root = getpid(), .control.listener = bind_free_port(control)};
    sigset_t signals;

    listen(proxy.control.listener, SOMAXCONN);
    fflush(NULL);
    *pid = fork();
    if (*pid != 0) {
        close(proxy.control.listener);
        return *pid < 0 ? errno : 0;
    }
    setpgid(0, 0); /* leave scn's process group to avoid terminal signals */
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() == proxy.root) {
        proxy_init(&proxy, spawn);
        proxy_run(&proxy, &signals);
        proxy_fini(&proxy);
    }
    exit(0); /* _exit would not write the coverage data */
}
