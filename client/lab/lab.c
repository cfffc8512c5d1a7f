/* SPDX-License-Identifier: MIT */
#include "client/lab/lab.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { NAME_SIZE = 128 };

#define TIMEOUT_US (86400 * INT64_C(1000000))

enum { READINGS_MAX = 1000 }; /* of the clock at one instant, before time passes by itself */

/* An environment for connections with a certain name. It is the ctx of its own functions. */
struct named_env {
    struct lab_state *state;
    struct disq_env env;
    struct named_env *next;
    char name[];
};

struct lab_state {
    struct lab lab; /* must be first: pointers to it are cast */
    uint64_t random;
    int (*poll)(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us); /* does not wait */
    struct mockd_conn **conns; /* by their handles; NULL: the handle is free. Not used for sockets */
    size_t size;
    size_t open_count;  /* connections in memory: the environments are needed until they are closed */
    int64_t waited_us;  /* how long all clients have waited */
    int64_t read_at_us; /* the time that a client has read last */
    int64_t since_us;   /* since when no client has waited */
    int readings;       /* since then */
    struct named_env *envs;

    void (*on_event)(void *ctx, const char *line); /* the function of the options, or NULL */
    void *event_ctx;
    bool says_why; /* writes the lines that begin with `why` to stderr */
};

static struct lab_state *state_of(void *ctx)
{
    const struct named_env *env = ctx;

    return env->state;
}

/* ---- The limit ---- */

static void on_event(void *ctx, const char *line)
{
    const struct lab_state *state = ctx;
    const char *why = state->says_why ? strstr(line, " why ") : NULL;

    if (why != NULL && strncmp(why, " why events ", 12) != 0)
        fprintf(stderr, "lab:%s\n", why);
    if (state->on_event != NULL)
        state->on_event(state->event_ctx, line);
}

/* The clients have waited too long. */
static void give_up(struct lab_state *state)
{
    if (state->says_why)
        return;
    fprintf(stderr,
            "lab: clients have waited for %" PRId64 " s of virtual time, and may not wait any longer: see "
            "patience_us in lab.h\n",
            state->waited_us / 1000000);
    state->says_why = true;
    mockd_end_log(state->lab.cluster);
}

/* Clients read the clock in each call. One that never waits, such as a program that sends GETJOB NOHANG in a
 * loop, would read the same time for ever: so it passes, first as fast as on a real machine, then faster. */
static int64_t now_us(void *ctx)
{
    struct lab_state *state = state_of(ctx);
    int64_t at_us = mockd_now_us(state->lab.cluster), passes_us;

    if (at_us != state->read_at_us) {
        state->since_us = at_us;
        state->readings = 0;
    } else if (++state->readings > READINGS_MAX && state->lab.wait_budget_us != DISQ_NEVER) {
        passes_us = 10 + (at_us - state->since_us) / 1000;
        mockd_advance(state->lab.cluster, passes_us);
        state->waited_us += passes_us;
        if (state->waited_us > state->lab.wait_budget_us) {
            give_up(state);
            abort();
        }
    }
    return state->read_at_us = mockd_now_us(state->lab.cluster);
}

/* SplitMix64 */
static uint64_t next_random(void *ctx)
{
    uint64_t z = state_of(ctx)->random += UINT64_C(0x9e3779b97f4a7c15);

    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

/* Adds the environment's name to that of the node: "A.worker". Faults and the event log use it. */
static const char *full_name(const struct named_env *env, const char *address, char name[NAME_SIZE])
{
    const struct mockd *cluster = env->state->lab.cluster;
    int node = mockd_node_index(cluster, address);

    if (node < 0 || env->name[0] == '\0')
        return address;
    snprintf(name, NAME_SIZE, "%s.%s", mockd_node_name(cluster, node), env->name);
    return name;
}

/* Connections in memory. */

/* Returns a free handle, or a negative error. */
static int find_handle(struct lab_state *state)
{
    struct mockd_conn **larger;
    size_t handle = 0;

    while (handle < state->size && state->conns[handle] != NULL)
        handle++;
    if (handle < state->size)
        return (int)handle;
    larger = realloc(state->conns, (handle + 1) * sizeof(*larger));
    if (larger == NULL)
        return DISQ_NO_MEMORY;
    state->conns = larger;
    return (int)state->size++;
}

static int memory_connect(void *ctx, const char *address)
{
    struct lab_state *state = state_of(ctx);
    int handle = find_handle(state);
    char name[NAME_SIZE];

    if (handle < 0)
        return handle;
    state->conns[handle] = mockd_connect(state->lab.cluster, full_name(ctx, address, name));
    if (state->conns[handle] == NULL)
        return DISQ_REFUSED;
    state->open_count++;
    return handle;
}

static struct mockd_conn *conn_of(const struct lab_state *state, int handle)
{
    return handle >= 0 && (size_t)handle < state->size ? state->conns[handle] : NULL;
}

/* The errors of mockd_send and mockd_recv are those of a disq_env. */
static_assert((int)MOCKD_AGAIN == (int)DISQ_AGAIN && (int)MOCKD_RESET == (int)DISQ_RESET, "they differ");

static ssize_t memory_send(void *ctx, int handle, const void *bytes, size_t size)
{
    struct mockd_conn *conn = conn_of(state_of(ctx), handle);

    return conn != NULL ? mockd_send(conn, bytes, size) : DISQ_RESET;
}

static ssize_t memory_recv(void *ctx, int handle, void *bytes, size_t size)
{
    struct mockd_conn *conn = conn_of(state_of(ctx), handle);

    return conn != NULL ? mockd_recv(conn, bytes, size) : DISQ_RESET;
}

static void free_state(struct lab_state *state);

/* After lab_free the cluster has closed the connection already. */
static void memory_close(void *ctx, int handle)
{
    struct lab_state *state = state_of(ctx);

    if (conn_of(state, handle) == NULL)
        return;
    if (state->lab.cluster != NULL)
        mockd_close(state->conns[handle]);
    state->conns[handle] = NULL;
    if (--state->open_count == 0 && state->lab.cluster == NULL)
        free_state(state);
}

/* A connection in memory is always writable. One that is closed is ready for everything. Does not wait. */
static int memory_poll(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    for (size_t i = 0; i < count; i++) {
        const struct mockd_conn *conn = conn_of(ctx, ready[i].handle);

        ready[i].revents = DISQ_WRITABLE | (conn == NULL || mockd_is_readable(conn) ? DISQ_READABLE : 0);
    }
    return 0;
}

/* Connections by pairs of sockets. The cluster serves its ends before it lets time pass, so that its event
 * log is the same as with connections in memory. */

static int socket_connect(void *ctx, const char *address)
{
    char name[NAME_SIZE];
    int fd = mockd_connect_fd(state_of(ctx)->lab.cluster, full_name(ctx, address, name));

    return fd >= 0 ? fd : DISQ_REFUSED;
}

/* Waiting, for both kinds of connections. */

struct waiting {
    struct lab_state *state;
    struct disq_ready *ready;
    size_t count;
    int ready_count;
};

/* poll also reports closed connections that the client does not wait for: ignore those. */
static bool is_ready(void *ctx)
{
    struct waiting *waiting = ctx;

    waiting->ready_count = 0;
    waiting->state->poll(waiting->state, waiting->ready, waiting->count, 0);
    for (size_t i = 0; i < waiting->count; i++) {
        waiting->ready[i].revents &= waiting->ready[i].events;
        waiting->ready_count += waiting->ready[i].revents != 0;
    }
    return waiting->ready_count > 0;
}

static int wait_ready(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    struct lab_state *state = state_of(ctx);
    struct waiting waiting = {.state = state, .ready = ready, .count = count};
    int64_t begun_us = mockd_now_us(state->lab.cluster),
            left_us = state->lab.wait_budget_us - state->waited_us;
    bool is_limited = left_us < deadline_us - begun_us;
    int rc = mockd_run(state->lab.cluster, is_limited ? begun_us + left_us : deadline_us, is_ready, &waiting);

    state->waited_us += mockd_now_us(state->lab.cluster) - begun_us;
    if (rc == MOCKD_TIMEOUT && is_limited)
        give_up(state);
    else if (rc == 0 || rc == MOCKD_TIMEOUT)
        return waiting.ready_count;
    return DISQ_TIMEOUT;
}

/* The environments. */

/* NULL if there is no memory. */
const struct disq_env *lab_env(struct lab *lab, const char *name)
{
    struct lab_state *state = (struct lab_state *)lab;
    struct named_env *found = state->envs;

    while (found != NULL && strcmp(found->name, name) != 0)
        found = found->next;
    if (found != NULL)
        return &found->env;
    found = calloc(1, sizeof(*found) + strlen(name) + 1);
    if (found == NULL)
        return NULL;
    strcpy(found->name, name);
    found->state = state;
    found->env = lab->env;
    found->env.ctx = found;
    found->next = state->envs;
    state->envs = found;
    return &found->env;
}

/* `env` says how to connect, send, receive and close. Its `wait` only polls: the deadline is always over. */
static struct lab *make(const struct mockd_options *options, struct disq_env env)
{
    struct mockd_options logged = options != NULL ? *options : (struct mockd_options){0};
    struct lab_state *state = calloc(1, sizeof(*state));
    const struct disq_env *unnamed;

    if (state == NULL)
        return NULL;
    state->poll = env.wait;
    env.wait = wait_ready;
    env.now_us = now_us;
    env.random = next_random;
    env.no_loop =
        "an event loop cannot wait for a lab, whose time is virtual: serve the cluster in the loop, by "
        "mockd_serve";
    state->lab.env = env;
    state->lab.wait_budget_us = TIMEOUT_US;
    state->on_event = logged.on_event;
    state->event_ctx = logged.event_ctx;
    logged.on_event = on_event;
    logged.event_ctx = state;
    unnamed = lab_env(&state->lab, "");
    if (unnamed == NULL || (state->lab.cluster = mockd_new(&logged)) == NULL) {
        (void)!lab_free(&state->lab);
        return NULL;
    }
    state->lab.env = *unnamed;
    state->random = options != NULL && options->seed > 0 ? options->seed : 1; /* as mockd_new does */
    return &state->lab;
}

struct lab *lab_new(const struct mockd_options *options)
{
    return make(options, (struct disq_env){.connect = memory_connect,
                                           .send = memory_send,
                                           .recv = memory_recv,
                                           .close = memory_close,
                                           .wait = memory_poll});
}

struct lab *lab_new_libevent(const struct mockd_options *options)
{
    struct disq_env env;

    disq_env_default(&env);
    env.connect = socket_connect;
    env.resolve = NULL;
    env.recv_until = NULL;
    return make(options, env);
}

static void free_state(struct lab_state *state)
{
    while (state->envs != NULL) {
        struct named_env *next = state->envs->next;

        free(state->envs);
        state->envs = next;
    }
    free(state->conns);
    free(state);
}

int lab_free(struct lab *lab)
{
    struct lab_state *state = (struct lab_state *)lab;
    int rc;

    if (lab == NULL)
        return 0;
    rc = mockd_free(lab->cluster);
    lab->cluster = NULL;
    if (state->open_count == 0)
        free_state(state);
    return rc;
}
