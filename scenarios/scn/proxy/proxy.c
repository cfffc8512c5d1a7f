/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/proxy/proxy.h"

#include "mockd/base/reply.h"
#include "scenarios/scn/runner/run.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define CALM_US 100000  /* how long nothing arrives before a connection breaks, see `may_break` */
#define BUSY_US 1000000 /* the same, if something always arrives */
#define LATE_US 130000  /* a request that comes sooner after a late reply was sent without waiting for it */
#define LAST_US 5000000 /* how late a reply can be, if the client waits for it */

enum {
    WAITING_MAX_BYTES = 1 << 20, /* for one side to read them, before nothing more is read from the other */
    REPLY_KEPT = 250,            /* bytes of a string in a reply */
    KNOWN_LINKS_MAX = 64,        /* see needs_processes */
};

/* ---- Connections ---- */

static bool is_over(const struct link *link)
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
    const struct linger at_once = {.l_onoff = 1};

    if (link->client.state == CONN_OPEN)
        setsockopt(link->client.handle, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
    if (!is_over(link))
        link->state = LINK_CLOSING;
}

void link_release(struct proxy *proxy, struct link *link)
{
    if (link->requests != REQUESTS_HELD)
        return;
    link->requests = REQUESTS_PARSED;
    proxy->has_released = true;
}

/* A fault ends a connection or the server only once nothing has arrived for a while. Else it would depend on
 * chance what a program that has several of them has read before: of two that become ready at once, it reads
 * either. */
static bool may_break(const struct proxy *proxy)
{
    return proxy->is_calm || real_now_us() - proxy->injected_at_us > BUSY_US;
}

/* The kernel drops what clients send to connect while another connection waits to be accepted. */
static void ignore_clients(struct proxy *proxy)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    struct sockaddr_in own = {0};

    listen(proxy->listener, 0);
    getsockname(proxy->listener, (struct sockaddr *)&own, &(socklen_t){sizeof(own)});
    connect(fd, (struct sockaddr *)&own, sizeof(own));
    close(fd);
}

/* A port that refuses connections stays bound. */
void proxy_open_or_close(struct proxy *proxy)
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
        ignore_clients(proxy);
    proxy->port_state = state;
}

/* It takes milliseconds to find out who connects. That is done in runs that kill a worker, and in those
 * without a fault; there, of very many connections only for the first. */
static bool needs_processes(const struct proxy *proxy)
{
    const struct waiting_step *step = proxy->exchanges.is_for_fixture ? NULL : proxy->exchanges.steps;

    if (step == NULL)
        return proxy->link_count < KNOWN_LINKS_MAX;
    while (step != NULL && !step->step.action->hits_workers)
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
        link->sender.opened_after = proxy->exchanges.count;
        link->sender.process =
            needs_processes(proxy) ? client_processes_find(&proxy->clients, fd, proxy->root) : -1;
        link->client = (struct conn){.env = env, .state = CONN_OPEN, .handle = fd, .may_end_first = true};
        conn_open(&link->server, env, proxy->server.address);
        list_append(&proxy->links, &link->in_list);
    }
}

/* ---- Requests and replies ---- */

/* Returns the oldest exchange of the connection that is not over; or NULL. */
static struct exchange *find_oldest(const struct proxy *proxy, struct link *link)
{
    for (; link->answered < proxy->exchanges.count; link->answered++) {
        struct exchange *exchange = proxy->exchanges.list[link->answered];

        if (exchange->sender.connection == link->sender.connection && !exchange->done)
            return exchange;
    }
    return NULL;
}

void link_reply(struct link *link, struct bytes reply)
{
    if (link->late_at_us > 0)
        buffer_add_bytes(&link->late, reply);
    else
        conn_write(&link->client, reply);
}

/* Sends the replies that were kept, if the first of them has waited for so long. */
static void deliver_late(struct link *link, int64_t after_us)
{
    if (link->late_for_us > 0)
        after_us = link->late_for_us;
    if (link->late_at_us == 0 || real_now_us() - link->late_at_us < after_us)
        return;
    conn_write(&link->client, buffer_bytes(&link->late));
    link->late.size = 0;
    link->late_at_us = link->late_for_us = 0;
}

/* If it is the turn of a request that the server did not get, the fault decides what comes of it. */
static void end_unseen(struct proxy *proxy, struct link *link)
{
    struct exchange *exchange = find_oldest(proxy, link);

    if (exchange == NULL || exchange->action == NULL || exchange->action->instead == NULL ||
        exchange->action->instead[0] != '\0')
        return;
    exchange->done = true;
    proxy->injected_at_us = real_now_us();
    exchange->action->on_reply(proxy, link, exchange, bytes_of(""));
}

/* `bytes` is the request as the client has sent it. */
static void take_request(struct proxy *proxy, struct link *link, struct bytes bytes)
{
    const struct exchange *exchange;
    const struct action *action;

    /* In a fixture the test itself has started the proxy, so all that `root` has started are workers. */
    link->sender.depth = client_processes_depth(&proxy->clients, link->sender.process) +
                         (proxy->exchanges.is_for_fixture && link->sender.process >= 0);
    exchange = exchanges_add(&proxy->exchanges, real_now_us(), &link->sender, proxy->request.argv,
                             proxy->request.argc);
    action = exchange->action;
    if (exchange->is_undecided)
        link->requests = REQUESTS_HELD;
    deliver_late(link, LATE_US);
    if (proxy->saves_before_requests || (action != NULL && action->on_request != NULL))
        conn_send(&link->server); /* what came before it in the same pipeline is not hit */
    if (action != NULL && action->on_request != NULL) {
        action->on_request(proxy, link, &exchange->cause->step);
        proxy_open_or_close(proxy); /* before the client gets a reply and connects again */
    }
    if (proxy->saves_before_requests)
        real_server_save(&proxy->server, &proxy->error);
    if (action != NULL && action->instead != NULL)
        bytes = bytes_of(action->instead);
    conn_write(&link->server, bytes);
    if (action != NULL && action->instead != NULL && bytes.size > 0)
        conn_write(&link->server, bytes_of("\r\n"));
    if (action != NULL && action->drops_rest)
        link->requests = REQUESTS_DROPPED;
    end_unseen(proxy, link);
}

/* True if this is a reply to the request, not a message to a subscriber. But what SUBSCRIBE gets looks like
 * one, and comes for each channel. PING is the only other command between messages in version 2. */
static bool is_reply_to(const struct exchange *exchange, struct bytes reply, struct bytes version2)
{
    bool is_list = reply.data[0] == '*' || reply.data[0] == '>';

    if (memmem(exchange->name.data, exchange->name.size, "SUBSCRIBE", 9) != NULL)
        return !is_list ||
               memmem(version2.data, version2.size < 21 ? version2.size : 21, "subscribe", 9) != NULL;
    return reply.data[0] != '>' &&
           !(is_list && bytes_is(exchange->name, "PING") && !bytes_has_prefix(reply, "*2"));
}

/* Redis Cluster and Sentinel tell clients where to connect. Who then goes past the proxy meets no fault. */
static void check_addresses(struct proxy *proxy, const struct exchange *exchange, struct bytes version2)
{
    bool is_moved = bytes_has_prefix(version2, "-MOVED ") || bytes_has_prefix(version2, "-ASK ");

    const char *port = strchr(proxy->server.address, ':'); /* a node may not know its own host */
    bool names_server = memmem(version2.data, version2.size, "127.0.0.1", 9) != NULL ||
                        memmem(version2.data, version2.size, port, strlen(port)) != NULL;

    if (!is_moved &&
        (!names_server || (!bytes_is(exchange->name, "CLUSTER") && !bytes_is(exchange->name, "SENTINEL"))))
        return;
    proxy->error.size = 0;
    buffer_printf(
        &proxy->error,
        "the server tells the test another address than {port}, in its reply to %.*s: the test then "
        "connects there, past the faults. Let the test connect to a single server, without Redis "
        "Cluster and Sentinel",
        BYTES_ARG(exchange->name));
}

static void take_reply(struct proxy *proxy, struct link *link, struct bytes reply)
{
    struct exchange *exchange = find_oldest(proxy, link);
    struct buffer version2 = {0}; /* as people read it */

    resp3_convert(reply, REPLY_KEPT, &version2);
    if (exchange == NULL || !is_reply_to(exchange, reply, buffer_bytes(&version2))) {
        link_reply(link, reply);
    } else {
        exchanges_end(&proxy->exchanges, exchange, buffer_bytes(&version2));
        if (exchange->is_undecided)
            link_release(proxy, link);
        check_addresses(proxy, exchange, buffer_bytes(&version2));
        if (exchange->action != NULL && exchange->action->on_reply != NULL) {
            proxy->injected_at_us = real_now_us();
            exchange->action->on_reply(proxy, link, exchange, reply);
        } else {
            link_reply(link, reply);
        }
        end_unseen(proxy, link);
    }
    buffer_fini(&version2);
}

static void pass_replies(struct proxy *proxy, struct link *link)
{
    struct bytes replies;
    size_t size;

    conn_process(&link->server);
    replies = buffer_bytes(&link->server.in);
    while (link->state == LINK_OPEN && proxy->restart != RESTART_FROM_SAVED &&
           (size = resp3_read(&link->reader, replies)) > 0) {
        take_reply(proxy, link, (struct bytes){replies.data, size});
        replies = bytes_after(replies, size);
    }
    buffer_consume(&link->server.in, link->server.in.size - replies.size);
    deliver_late(link, LAST_US);
    conn_send(&link->client); /* conn_process would take a request too, and nothing would end the next wait */
    if ((link->client.state != CONN_OPEN && !is_over(link)) ||
        (link->server.state != CONN_OPEN && link->state == LINK_OPEN && link->late_at_us == 0))
        link->state = LINK_CLOSING;
}

/* Waits until the server has replied to the request that `forget` may undo, or lets its client wait.
 * Only then may another request come: the server saves its data before that. A client that does not read its
 * replies is not waited for. */
static void answer_held(struct proxy *proxy)
{
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list)
        while (link->requests == REQUESTS_HELD && !is_over(link) && !link->server.is_paused &&
               !real_server_blocks(&proxy->server, link->server.handle))
            pass_replies(proxy, link);
}

void proxy_answer_last(struct proxy *proxy)
{
    const struct exchange *last = proxy->exchanges.list[proxy->exchanges.count - 1];

    LIST_FOR_EACH (struct link, link, &proxy->links, in_list)
        while (link->sender.connection == last->sender.connection && !last->done && !is_over(link) &&
               !link->server.is_paused && !real_server_blocks(&proxy->server, link->server.handle))
            pass_replies(proxy, link);
}

static void pass_requests(struct proxy *proxy, struct link *link)
{
    struct bytes rest;
    ssize_t size = 0;

    conn_process(&link->client);
    rest = buffer_bytes(&link->client.in);
    if (rest.size > 1 && rest.data[0] == 0x16 && rest.data[1] == 3 && proxy->error.size == 0)
        buffer_add_text(&proxy->error,
                        "the test speaks TLS, which the sweep cannot read: let it connect to {port} without");
    while (link->requests == REQUESTS_PARSED && !is_over(link) &&
           (size = redis_request_read(&proxy->request, rest)) > 0) {
        struct bytes request = {rest.data, (size_t)size};

        if (proxy->saves_before_requests)
            answer_held(proxy);
        if (proxy->restart == RESTART_FROM_SAVED)
            break;
        rest = bytes_after(rest, request.size);
        if (proxy->request.argc > 0)
            take_request(proxy, link, request);
    }
    if (size < 0)
        link->requests = REQUESTS_RAW;
    if (is_over(link) || link->requests == REQUESTS_DROPPED)
        rest.size = 0;
    if (link->requests == REQUESTS_RAW) {
        conn_write(&link->server, rest);
        rest.size = 0;
    }
    buffer_consume(&link->client.in, link->client.in.size - rest.size);
    conn_send(&link->server);
    if (link->client.has_ended && (link->requests != REQUESTS_HELD || rest.size == 0) &&
        link->server.state == CONN_OPEN && link->server.out.size == 0)
        shutdown(link->server.handle, SHUT_WR); /* it replies to the rest, then closes the connection */
}

/* The server has no scripts afterwards. If it keeps its data, it has replied to all that it did before it has
 * saved them. */
static void restart_server(struct proxy *proxy)
{
    bool has_data = proxy->restart == RESTART_WITH_DATA;

    if (has_data)
        real_server_save(&proxy->server, &proxy->error);
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list) {
        if (has_data)
            pass_replies(proxy, link);
        link_reset(link);
    }
    subprocess_fini(&proxy->server.process);
    proxy->restart = NO_RESTART;
    proxy->restart_at_us = real_now_us() + (has_data ? proxy->restart_lasts_us : 0);
}

void proxy_begin(struct proxy *proxy)
{
    LIST_FOR_EACH_SAFE (struct link, link, &proxy->links, in_list)
        close_link(link);
    proxy->link_count = 0;
    client_processes_fini(&proxy->clients);
    proxy->refused_us = proxy->ignored_until_us = proxy->restart_at_us = proxy->full_until_us = 0;
    proxy->restart = NO_RESTART;
    proxy->saves_before_requests = proxy->has_released = false;
    proxy->error.size = 0;
    real_server_renew(&proxy->server, &proxy->error);
    for (const struct waiting_step *each = proxy->exchanges.steps; each != NULL; each = each->next)
        if (!each->step.needs_request)
            proxy_take_step(proxy, &each->step);
    proxy_open_or_close(proxy);
}

void proxy_take_step(struct proxy *proxy, const struct proxy_step *step)
{
    step->action->on_request(proxy, NULL, step);
    if (proxy->restart != NO_RESTART)
        restart_server(proxy);
    proxy_open_or_close(proxy);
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
    proxy_open_or_close(proxy);
}

void proxy_restart(struct proxy *proxy)
{
    if (proxy->restart_at_us > 0)
        real_server_start(&proxy->server, &proxy->error);
    proxy->restart_at_us = 0;
    proxy_open_or_close(proxy);
}

/* ---- The process ---- */

/* Finds out whether clients and server have been silent for a while. */
static void wait_for_input(struct proxy *proxy, int signals, struct disq_ready *ready)
{
    const bool has_more = proxy->has_released; /* requests that have arrived before */
    int64_t until_us = real_now_us() + (has_more ? 0 : CALM_US);
    size_t count = control_wants(&proxy->control, ready), first = count + 1;

    ready[count++] = (struct disq_ready){.handle = signals, .events = DISQ_READABLE};
    if (proxy->port_state == PORT_OPEN)
        ready[count++] = (struct disq_ready){.handle = proxy->listener, .events = DISQ_READABLE};
    LIST_FOR_EACH (struct link, link, &proxy->links, in_list) {
        const struct conn *const sides[] = {&link->client, &link->server};

        if (link->late_for_us > 0 && link->late_at_us + link->late_for_us < until_us)
            until_us = link->late_at_us + link->late_for_us;
        link->client.is_paused =
            link->server.out.size > WAITING_MAX_BYTES || proxy->restart == RESTART_FROM_SAVED;
        link->server.is_paused =
            link->state == LINK_HANGING || link->client.out.size + link->late.size > WAITING_MAX_BYTES;
        for (int i = 0; i < 2; i++)
            if (sides[i]->state == CONN_OPEN && conn_wants(sides[i]).events != 0)
                ready[count++] = conn_wants(sides[i]);
    }
    proxy->has_released = false;
    proxy->server.env.wait(NULL, ready, count, until_us);
    for (size_t i = first; i < count; i++)
        if (ready[i].revents != 0 || has_more)
            proxy->heard_at_us = real_now_us();
    proxy->is_calm = real_now_us() - proxy->heard_at_us >= CALM_US;
}

static bool has_input(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) > 0;
}

/* Closes the connections that are over. */
static void end_links(struct proxy *proxy)
{
    LIST_FOR_EACH_SAFE (struct link, link, &proxy->links, in_list) {
        if (!is_over(link) || link->client.out.size + link->server.out.size > 0 ||
            (link->requests == REQUESTS_DROPPED && link->client.state == CONN_OPEN && !may_break(proxy)))
            continue;
        if (link->state == LINK_KILLING && link->sender.process >= 0)
            client_process_kill(&proxy->clients.list[link->sender.process]);
        close_link(link);
    }
}

/* For as many connections as the server takes. */
static void raise_descriptor_limit(void)
{
    struct rlimit limit;

    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        return;
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
}

void proxy_run(struct proxy *proxy, const sigset_t *ends)
{
    enum { LISTENERS = 3 };
    int signals = signalfd(-1, ends, SFD_CLOEXEC);
    struct disq_ready *ready = NULL;

    while (!has_input(signals)) {
        size_t count = 2 * proxy->link_count + proxy->control.conn_count + LISTENERS;

        ready = xrealloc(ready, count * sizeof(*ready));
        wait_for_input(proxy, signals, ready);
        control_read(&proxy->control, &proxy->server.env); /* questions about all that has arrived before */
        if (proxy->exchanges.is_for_fixture)
            proxy->refused_us -= real_now_us() - proxy->turned_at_us;
        proxy->turned_at_us = real_now_us();
        accept_clients(proxy);
        LIST_FOR_EACH (struct link, link, &proxy->links, in_list) {
            pass_requests(proxy, link);
            pass_replies(proxy, link);
        }
        if (proxy->restart != NO_RESTART && may_break(proxy))
            restart_server(proxy);
        if (proxy->restart_at_us > 0 && real_now_us() >= proxy->restart_at_us)
            proxy_restart(proxy);
        if (proxy->full_until_us > 0 && real_now_us() >= proxy->full_until_us) {
            proxy->full_until_us = 0;
            real_server_give_memory(&proxy->server, &proxy->error);
        }
        proxy_open_or_close(proxy); /* before clients see that their connection is closed */
        end_links(proxy);
        real_server_drain(&proxy->server);
        control_answer(proxy);
    }
    free(ready);
    close(signals);
}

void proxy_init(struct proxy *proxy, const char *spawn)
{
    raise_descriptor_limit();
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
    setpgid(0, 0); /* a terminal's signals are for scn */
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    prctl(PR_SET_PDEATHSIG, SIGTERM);
    if (getppid() == proxy.root) {
        proxy_init(&proxy, spawn);
        proxy_run(&proxy, &signals);
        proxy_fini(&proxy);
    }
    exit(0); /* _exit would lose the counts of `make coverage` */
}
