/* SPDX-License-Identifier: MIT */
#include "tests/support/scripted_env.h"

#include "tests/support/durations.h"
#include "tests/support/scripted_server.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static int64_t env_now_us(void *ctx)
{
    struct scripted *net = ctx;

    return net->now_us;
}

static uint64_t env_random(void *ctx)
{
    const struct scripted *net = ctx;

    return net->random;
}

static void log_connect_attempt(struct scripted *net, const char *address)
{
    int64_t now_ms = (net->now_us - SCRIPTED_START_US) / MILLISECONDS;
    size_t used = strlen(net->dial_log);
    int size = snprintf(net->dial_log + used, sizeof(net->dial_log) - used, "%" PRId64 ".%03d %s|",
                        now_ms / 1000, (int)(now_ms % 1000), address);

    scripted_require((size_t)size < sizeof(net->dial_log) - used, "too many connection attempts");
}

static struct scripted_server *find_server(const struct scripted *net, const char *address)
{
    for (size_t i = 0; i < net->server_count; i++) {
        if (strcmp(net->servers[i]->address, address) == 0)
            return net->servers[i];
    }
    return NULL;
}

static int env_connect(void *ctx, const char *address)
{
    struct scripted *net = ctx;
    struct scripted_server *server = find_server(net, address);
    int handle = 0;

    log_connect_attempt(net, address);
    if (server == NULL || server->mode == SERVER_REFUSES)
        return DISQ_REFUSED;

    while (handle < SCRIPTED_HANDLES && net->wires[handle] != NULL)
        handle++;
    scripted_require(handle < SCRIPTED_HANDLES, "too many connections");
    net->wires[handle] = wire_new(server);
    net->wires[handle]->connected_at_us = net->now_us + net->connect_delay_us;
    net->wires[handle]->is_refused = server->mode == SERVER_REFUSES_LATE;
    return handle;
}

static int env_resolve(void *ctx, const char *address, char (*found)[DISQ_ADDRESS_SIZE], int size)
{
    const struct scripted *net = ctx;
    const char *at = strcmp(address, net->name) == 0 ? net->name_addresses : address;
    int count = 0;

    while (*at != '\0' && count < size) {
        size_t length = strcspn(at, ",");

        snprintf(found[count++], DISQ_ADDRESS_SIZE, "%.*s", (int)length, at);
        at += length;
        at += strspn(at, ",");
    }
    return count;
}

static size_t limit_to_chunk(const struct scripted *net, size_t size)
{
    return net->chunk > 0 && net->chunk < size ? net->chunk : size;
}

/* Returns how many bytes the server receives. Resets the connection when `break_after` is reached. */
static size_t apply_break_limit(struct wire *wire, size_t size)
{
    size_t limit = wire->server->break_after;

    if (limit == 0) /* no break is scheduled */
        return size;

    if (size < limit) {
        wire->server->break_after -= size;
        return size;
    }

    wire->server->break_after = 0;
    wire->is_reset = true;
    return limit;
}

static ssize_t env_send(void *ctx, int handle, const void *bytes, size_t size)
{
    struct scripted *net = ctx;
    struct wire *wire = net->wires[handle];

    net->sends++;
    if (wire->is_refused)
        return DISQ_REFUSED;
    if (wire->is_reset)
        return DISQ_RESET;
    if (net->now_us < wire->connected_at_us)
        return DISQ_AGAIN;

    if (net->send_buffer_size > 0) {
        size = size < net->send_buffer_free ? size : net->send_buffer_free;
        net->send_buffer_free -= size;
        if (size == 0)
            return DISQ_AGAIN;
    }

    size = apply_break_limit(wire, limit_to_chunk(net, size));
    scripted_require(wire->in_size + size <= sizeof(wire->in), "request is too long");
    memcpy(wire->in + wire->in_size, bytes, size);
    wire->in_size += size;
    server_serve(wire->server, wire);
    return (ssize_t)size;
}

static ssize_t env_recv(void *ctx, int handle, void *bytes, size_t size)
{
    struct scripted *net = ctx;
    struct wire *wire = net->wires[handle];

    if (wire->is_refused)
        return DISQ_REFUSED;
    if (wire->is_reset)
        return DISQ_RESET;

    if (wire_is_flooded(wire))
        net->now_us += 1 * MILLISECONDS; /* otherwise, a client that keeps reading would never time out */
    return wire_receive(wire, net->now_us, bytes, limit_to_chunk(net, size));
}

static void env_close(void *ctx, int handle)
{
    struct scripted *net = ctx;

    wire_free(net->wires[handle]);
    net->wires[handle] = NULL;
}

/* ---- Waiting ---- */

static unsigned ready_events(struct scripted *net, const struct disq_ready *ready)
{
    const struct wire *wire = net->wires[ready->handle];
    unsigned revents = ready->events & DISQ_WRITABLE;

    /* The send buffer drains as soon as the client waits for it. */
    if (revents != 0)
        net->send_buffer_free = net->send_buffer_size;
    if (wire->is_refused || wire->is_reset)
        return DISQ_READABLE | DISQ_WRITABLE;
    if (net->now_us < wire->connected_at_us)
        return 0;
    if (wire_next_at_us(wire) <= net->now_us)
        revents |= ready->events & DISQ_READABLE;
    return revents;
}

static int poll_handles(struct scripted *net, struct disq_ready *ready, size_t count)
{
    int ready_count = 0;

    for (size_t i = 0; i < count; i++) {
        ready[i].revents = ready_events(net, &ready[i]);
        if (ready[i].revents != 0)
            ready_count++;
    }
    return ready_count;
}

/* Advances the clock until a connection is established, a packet arrives or the deadline expires. */
static void advance_to_next_event(struct scripted *net, const struct disq_ready *ready, size_t count,
                                  int64_t deadline_us)
{
    int64_t until_us = deadline_us;

    for (size_t i = 0; i < count; i++) {
        const struct wire *wire = net->wires[ready[i].handle];
        bool is_connecting = net->now_us < wire->connected_at_us;
        int64_t at_us = is_connecting ? wire->connected_at_us : wire_next_at_us(wire);

        if (at_us < until_us)
            until_us = at_us;
    }
    scripted_require(until_us != DISQ_NEVER, "the client would block forever");
    if (until_us > net->now_us)
        net->now_us = until_us;
}

static int env_wait(void *ctx, struct disq_ready *ready, size_t count, int64_t deadline_us)
{
    struct scripted *net = ctx;
    int ready_count;

    if (net->wait_rc != 0)
        return net->wait_rc;

    ready_count = poll_handles(net, ready, count);
    if (ready_count > 0)
        return ready_count;
    advance_to_next_event(net, ready, count, deadline_us);
    return poll_handles(net, ready, count);
}

static ssize_t env_recv_until(void *ctx, int handle, void *bytes, size_t size, int64_t deadline_us)
{
    struct disq_ready ready = {.handle = handle, .events = DISQ_READABLE};
    int rc = env_wait(ctx, &ready, 1, deadline_us);

    if (rc > 0)
        return env_recv(ctx, handle, bytes, size);
    return rc == 0 ? DISQ_AGAIN : rc;
}

/* ---- Setup and inspection ---- */

struct scripted *scripted_new(void)
{
    struct scripted *net = scripted_alloc(sizeof(*net));

    net->now_us = SCRIPTED_START_US;
    net->env = (struct disq_env){
        .ctx = net,
        .now_us = env_now_us,
        .random = env_random,
        .connect = env_connect,
        .send = env_send,
        .recv = env_recv,
        .close = env_close,
        .wait = env_wait,
        .resolve = env_resolve,
        .recv_until = env_recv_until,
    };
    return net;
}

void scripted_free(struct scripted *net)
{
    for (int i = 0; i < SCRIPTED_HANDLES; i++) {
        if (net->wires[i] != NULL)
            wire_free(net->wires[i]);
    }
    for (size_t i = 0; i < net->server_count; i++)
        server_free(net->servers[i]);
    free(net);
}

const struct disq_env *scripted_env(struct scripted *net)
{
    return &net->env;
}

void scripted_set_random(struct scripted *net, uint64_t bits)
{
    net->random = bits;
}

void scripted_fail_wait(struct scripted *net, int rc)
{
    net->wait_rc = rc;
}

void scripted_advance(struct scripted *net, int64_t duration_us)
{
    net->now_us += duration_us;
}

void scripted_set_send_buffer(struct scripted *net, size_t size)
{
    net->send_buffer_size = size;
    net->send_buffer_free = size;
}

int64_t scripted_now_us(const struct scripted *net)
{
    return net->now_us;
}

void scripted_set_host(struct scripted *net, const char *name, const char *addresses)
{
    snprintf(net->name, sizeof(net->name), "%s", name);
    snprintf(net->name_addresses, sizeof(net->name_addresses), "%s", addresses);
}

void scripted_set_connect_delay(struct scripted *net, int64_t delay_us)
{
    net->connect_delay_us = delay_us;
}

void scripted_set_chunk(struct scripted *net, size_t size)
{
    net->chunk = size;
}

int scripted_open_count(const struct scripted *net)
{
    int count = 0;

    for (int i = 0; i < SCRIPTED_HANDLES; i++)
        if (net->wires[i] != NULL)
            count++;
    return count;
}

const char *scripted_dials(const struct scripted *net)
{
    return net->dial_log;
}

int scripted_send_count(const struct scripted *net)
{
    return net->sends;
}
