/* SPDX-License-Identifier: MIT */
#include "scn/runner/active_clients.h"

#include "client/lab/transport.h"

#include <stdlib.h>

/* The context of on_readable. */
struct client_watch {
    struct active_clients *active;
    int index;
    bool is_active;
};

void active_clients_init(struct active_clients *active, struct target *target, size_t client_count)
{
    *active = (struct active_clients){
        .target = target,
        .indexes = xcalloc(client_count, sizeof(*active->indexes)),
        .watches = xcalloc(client_count, sizeof(*active->watches)),
    };
    for (size_t i = 0; i < client_count; i++)
        active->watches[i] = (struct client_watch){.active = active, .index = (int)i};
}

void active_clients_fini(struct active_clients *active)
{
    free(active->indexes);
    free(active->watches);
}

/* Returns the position of the first element that is not less than `index`. */
static size_t find_position(const struct active_clients *active, int index)
{
    size_t low = 0;
    size_t high = active->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (active->indexes[middle] < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

void active_clients_add(struct active_clients *active, int index)
{
    if (active->watches[index].is_active)
        return;

    size_t position = find_position(active, index);
    int *slot = &active->indexes[position];

    memmove(slot + 1, slot, (active->count - position) * sizeof(*slot));
    *slot = index;
    active->count++;
    active->watches[index].is_active = true;
}

static void on_readable(void *ctx)
{
    const struct client_watch *watch = ctx;

    if (watch->is_active)
        return;

    active_clients_add(watch->active, watch->index);
    if (watch->active->is_waiting)
        lab_interrupt_wait(watch->active->target->lab);
}

/* Arranges for on_readable to be called. Returns false if the connection must be polled instead. */
static bool watch_connection(struct client_watch *watch, const struct conn *conn)
{
    struct mockd_lab *lab = watch->active->target->lab;
    struct mockd_conn *in_memory = lab != NULL ? lab_get_memory_conn(lab, conn->handle) : NULL;

    /* conn_process reads a limited amount, and what it has left would cause no further call. */
    if (in_memory == NULL || mockd_is_readable(in_memory))
        return false;

    mockd_watch(in_memory, on_readable, watch);
    return true;
}

void active_clients_remove(struct active_clients *active, int index, const struct conn *conn)
{
    if (conn->state == CONN_OPEN && !watch_connection(&active->watches[index], conn))
        return;

    size_t position = find_position(active, index);
    int *slot = &active->indexes[position];

    active->count--;
    memmove(slot, slot + 1, (active->count - position) * sizeof(*slot));
    active->watches[index].is_active = false;
}

int active_clients_next(const struct active_clients *active, int index)
{
    size_t position = find_position(active, index + 1);

    return position < active->count ? active->indexes[position] : -1;
}

int active_clients_wait(struct active_clients *active, struct disq_ready *ready, size_t count,
                        int64_t deadline_us)
{
    const struct disq_env *env = &active->target->env;
    int rc;

    active->is_waiting = true;
    rc = env->wait(env->ctx, ready, count, deadline_us);
    active->is_waiting = false;
    return rc;
}
