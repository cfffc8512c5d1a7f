/* SPDX-License-Identifier: MIT */
#include "mockd/server/host.h"

#include "mockd/base/bytes.h"
#include "mockd/conn/loop.h"
#include "mockd/mockd.h"
#include "mockd/server/host_time.h"

#include <assert.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    /* After so many turns of a borrowed base without a call of host_enter, the clients only wait. */
    IDLE_TURNS = 3,
    /* After so many turns of a base that shares its clock, at one instant, each takes TURN_US. */
    BUSY_TURNS = 1000,
    TURN_US = 10,
};

#define WAIT_MAX_US (3600 * INT64_C(1000000))

struct host {
    struct loop_host in_loop;
    struct loop *loop;
    struct event_base *base;
    bool is_base_borrowed;
    int idle_turns;
    bool is_stopped;
    struct event *work; /* serves the cluster; NULL: mockd_run does, in virtual time */

    host_set_clock *set_clock; /* sets the clock of the program; NULL: time is that of the machine */
    int64_t again_at_us;       /* on that clock, when the cluster has more to do */
    int echo;                  /* a datagram socket that is connected to itself; or -1 */
    bool has_delivered;        /* all that was sent before has arrived */
    int busy_turns;            /* how many turns there were since time has jumped */
};

/* ---- Making and freeing ---- */

/* libev's compatibility layer defines event_get_version, which returns libev's version, but not
 * event_get_version_number. */
const char *host_check_libevent(void)
{
    if (strtoul(event_get_version(), NULL, 10) == event_get_version_number() >> 24)
        return NULL;
    return "libev overrides libevent's functions in this program; link libevent first: "
           "-Wl,--no-as-needed -levent_core -lev";
}

/* By default libevent's timers are late by up to 4 ms. */
static struct event_base *new_base(void)
{
    struct event_config *config = event_config_new();
    const char *conflict = host_check_libevent();
    struct event_base *base = NULL;

    if (conflict == NULL && config != NULL &&
        event_config_set_flag(config, EVENT_BASE_FLAG_PRECISE_TIMER) == 0)
        base = event_base_new_with_config(config);
    if (config != NULL)
        event_config_free(config);
    if (base != NULL)
        return base;
    fprintf(stderr, "mockd: %s\n", conflict != NULL ? conflict : "libevent cannot start");
    abort();
}

/* Does not run a borrowed base: its owner may use the cluster in a callback of that base, which cannot run
 * then. */
static void poll_sockets(struct loop_host *in_loop)
{
    const struct host *host = container_of(in_loop, struct host, in_loop);

    if (!host->is_base_borrowed)
        event_base_loop(host->base, EVLOOP_NONBLOCK);
}

static void host_free(struct loop_host *in_loop)
{
    struct host *host = container_of(in_loop, struct host, in_loop);

    if (host->work != NULL)
        event_free(host->work);
    if (!host->is_base_borrowed)
        event_base_free(host->base);
    if (host->set_clock != NULL)
        host->set_clock(0, 0);
    if (host->echo >= 0)
        close(host->echo);
    free(host);
}

static struct host *host_new(struct loop *loop, struct event_base *base)
{
    struct host *host = xcalloc(1, sizeof(*host));

    assert(loop->host == NULL);
    host->in_loop = (struct loop_host){poll_sockets, host_free};
    host->loop = loop;
    host->echo = -1;
    host->is_base_borrowed = base != NULL;
    host->base = base != NULL ? base : new_base();
    loop->host = &host->in_loop;
    return host;
}

static struct host *host_of(struct loop *loop)
{
    return loop->host != NULL ? container_of(loop->host, struct host, in_loop) : host_new(loop, NULL);
}

struct event_base *host_base(struct loop *loop)
{
    return host_of(loop)->base;
}

/* ---- Serving ---- */

static void on_work(evutil_socket_t fd, short what, void *ctx)
{
    struct host *host = ctx;
    int64_t wait_us;

    host->loop->is_idle = host->is_base_borrowed && ++host->idle_turns >= IDLE_TURNS;
    wait_us = host_serve_now(host->loop) - host_real_us();

    wait_us = wait_us < 0 ? 0 : wait_us > WAIT_MAX_US ? WAIT_MAX_US : wait_us;
    event_add(host->work, &(struct timeval){wait_us / 1000000, wait_us % 1000000});
}

static void start_serving(struct host *host)
{
    host->work = evtimer_new(host->base, on_work, host);
    event_active(host->work, EV_TIMEOUT, 0);
}

/* ---- Serving in the program's virtual time ---- */

static int compare_timer(const struct event_base *base, const struct event *event, void *ctx)
{
    int64_t *next_us = ctx, at_us;
    struct timeval at;

    if (event_pending(event, EV_TIMEOUT, &at) == 0)
        return 0;
    at_us = (int64_t)at.tv_sec * 1000000 + at.tv_usec;
    if (at_us < *next_us)
        *next_us = at_us;
    return 0;
}

static int64_t next_timer_us(struct event_base *base)
{
    int64_t next_us = INT64_MAX;

    event_base_foreach_event(base, compare_timer, &next_us);
    return next_us;
}

static int open_echo(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof(address);
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);

    if (fd >= 0 && bind(fd, (struct sockaddr *)&address, size) == 0 &&
        getsockname(fd, (struct sockaddr *)&address, &size) == 0)
        connect(fd, (struct sockaddr *)&address, size);
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = 1}, sizeof(struct timeval));
    return fd;
}

/* Waits until all that was sent on this machine has arrived. Linux delivers it within the call of send, but
 * before 6.5 it leaves that to another thread if there is much traffic. A datagram then arrives last. */
static void deliver(struct host *host)
{
    char byte = 0;

    if (send(host->echo, &byte, 1, MSG_NOSIGNAL) == 1)
        recv(host->echo, &byte, 1, 0);
    host->has_delivered = true;
}

/* Nobody has anything to do if host->work was the only active event since it ran last. Then time jumps to the
 * next timer, if there is one. A client that asks again and again, without a pause, would stop time: so it
 * passes slowly. */
static void pass_time(struct host *host)
{
    int most = event_base_get_max_events(host->base, EVENT_BASE_COUNT_ACTIVE, true);
    int left = event_base_get_num_events(host->base, EVENT_BASE_COUNT_ACTIVE);
    int64_t next_us;

    if (most > 1 || left > 0 || host->again_at_us <= host_real_us()) {
        host->has_delivered = false;
        if (++host->busy_turns > BUSY_TURNS)
            host->set_clock(host_real_us() + TURN_US, 0);
        return;
    }
    if (!host->has_delivered) {
        deliver(host);
        return;
    }
    next_us = next_timer_us(host->base);
    next_us = next_us < host->again_at_us ? next_us : host->again_at_us;
    if (next_us != INT64_MAX && next_us > host_real_us())
        host->set_clock(next_us, 0);
    host->has_delivered = false;
    host->busy_turns = 0;
    event_base_update_cache_time(host->base);
}

/* Runs in each turn of the base, so that libevent never waits; after all events with a priority. */
static void on_turn(evutil_socket_t fd, short what, void *ctx)
{
    struct host *host = ctx;

    pass_time(host);
    host->again_at_us = loop_serve_at(host->loop, host_real_us());
    event_add(host->work, &(struct timeval){0});
}

/* Returns NULL, or what keeps the program and libevent from sharing the clock. */
static const char *begin_time(struct host *host, host_set_clock *set_clock, uint64_t seed)
{
    const struct real_time now = host_time(1);

    if (now.real_us == now.since_1970_us) /* only -lmockd-clock gives all clocks the same time */
        return "set_clock: another cluster of this thread has this clock. Free it first";
    if (next_timer_us(host->base) != INT64_MAX)
        return "set_clock: the base has a timer already";
    host->set_clock = set_clock;
    host->echo = open_echo();
    set_clock(MOCKD_EPOCH_US, seed);
    host->work = evtimer_new(host->base, on_turn, host);
    event_priority_set(host->work, event_base_get_npriorities(host->base) - 1);
    event_add(host->work, &(struct timeval){0});
    if (host_real_us() != MOCKD_EPOCH_US)
        return "set_clock: clock_gettime still has the machine's time. Link the program with -lmockd-clock, "
               "and do not hide its symbols from shared libraries";
    if (next_timer_us(host->base) != MOCKD_EPOCH_US)
        return "set_clock: libevent still has the machine's time. Call mockd_serve before the base runs, and "
               "do not hide clock_gettime of -lmockd-clock from libevent";
    return NULL;
}

void host_set_quickack(struct loop *loop, int fd)
{
    if (host_of(loop)->set_clock != NULL)
        setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
}

/* ---- Beginning and ending ---- */

const char *host_attach(struct loop *loop, struct event_base *base, host_set_clock *set_clock, uint64_t seed)
{
    struct host *host = host_new(loop, base);

    if (set_clock != NULL)
        return begin_time(host, set_clock, seed);
    start_serving(host);
    return NULL;
}

void host_serve(struct loop *loop)
{
    struct host *host = host_of(loop);

    start_serving(host);
    while (!host->is_stopped)
        event_base_loop(host->base, EVLOOP_ONCE);
}

void host_enter(struct loop *loop)
{
    struct host *host = host_of(loop);

    host->idle_turns = 0;
    if (host->work == NULL)
        return;
    loop_keep_time(loop, host_real_us());
    event_active(host->work, EV_TIMEOUT, 0);
}

void host_stop(struct loop *loop)
{
    host_of(loop)->is_stopped = true;
}
