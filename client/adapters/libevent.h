/* SPDX-License-Identifier: MIT */
#ifndef DISQ_ADAPTERS_LIBEVENT_H
#define DISQ_ADAPTERS_LIBEVENT_H

/* Runs a disq client or worker in a libevent loop. Everything is in this header, so that the library itself
 * does not depend on libevent.
 *
 *     adapter = disq_libevent_new(base, client, NULL, NULL);
 *     disq_on_done(client, disq_addjob_start(client, "mail", "hello", 5, NULL), on_added, NULL);
 *     disq_libevent_update(adapter);
 *     event_base_dispatch(base);
 *
 * Call disq_libevent_update whenever you have used the client or worker outside of its callbacks: you may
 * have started calls, and a blocking call or disq_cancel may have completed others.
 *
 * For a worker, use disq_libevent_new_worker. */

#include "client/disq.h"

#include <event2/event.h>
#include <stdlib.h>

#ifdef __cplusplus
extern "C" {
#endif

/* For calls without a function of their own (disq_on_done): the oldest call is done. Finish it; rc is 0. For
 * a worker: it has ended, with this rc. May start calls. May also free the adapter, and after it the worker
 * and the client. */
typedef void disq_libevent_done(void *ctx, int rc);

struct disq_libevent {
    struct event_base *base;
    struct disq *client;
    struct disq_worker *worker;  /* or NULL */
    disq_libevent_done *on_done; /* NULL: finish the calls without a function */
    void *ctx;
    struct event *timer;
    struct event **events; /* those that are pending */
    size_t count;
    bool is_stepping; /* on_done may be running, so that the adapter must not be freed yet */
    bool is_freed;    /* on_done freed the adapter */
};

static inline void disq_libevent_update(struct disq_libevent *adapter);

/* Removes all events. The library may close a descriptor only when no event uses it. */
static inline void disq_libevent_disarm(struct disq_libevent *adapter)
{
    for (; adapter->count > 0; adapter->count--)
        event_free(adapter->events[adapter->count - 1]);
    free(adapter->events);
    adapter->events = NULL;
    event_del(adapter->timer);
}

/* False if the worker has ended. */
static inline bool disq_libevent_work(struct disq_libevent *adapter)
{
    if (adapter->worker != NULL) {
        int rc = disq_worker_step(adapter->worker);

        if (rc != DISQ_AGAIN && adapter->on_done != NULL)
            adapter->on_done(adapter->ctx, rc);
        return rc == DISQ_AGAIN;
    }
    disq_process(adapter->client);
    /* `left` ends the loop if on_done does not finish its call. */
    for (size_t left = disq_pending(adapter->client); left > 0 && !adapter->is_freed; left--) {
        if (!disq_dispatch(adapter->client) || adapter->is_freed)
            break;
        if (adapter->on_done != NULL)
            adapter->on_done(adapter->ctx, 0);
        else
            disq_finish(adapter->client);
    }
    return true;
}

static inline void disq_libevent_on_event(evutil_socket_t fd, short what, void *arg)
{
    struct disq_libevent *adapter = (struct disq_libevent *)arg;
    bool goes_on;

    (void)fd;
    (void)what;
    disq_libevent_disarm(adapter);
    adapter->is_stepping = true;
    goes_on = disq_libevent_work(adapter);
    adapter->is_stepping = false;
    if (adapter->is_freed)
        free(adapter);
    else if (goes_on)
        disq_libevent_update(adapter);
}

static inline bool disq_libevent_watch(struct disq_libevent *adapter)
{
    size_t count = disq_poll_handles(adapter->client, NULL, 0);
    struct disq_ready *ready = (struct disq_ready *)calloc(count + 1, sizeof(*ready));
    bool is_complete;

    adapter->events = (struct event **)calloc(count + 1, sizeof(*adapter->events));
    is_complete = ready != NULL && adapter->events != NULL;
    if (is_complete)
        disq_poll_handles(adapter->client, ready, count);
    for (size_t i = 0; i < count && is_complete; i++) {
        short what = (short)((ready[i].events & DISQ_READABLE ? EV_READ : 0) |
                             (ready[i].events & DISQ_WRITABLE ? EV_WRITE : 0));
        struct event *event =
            event_new(adapter->base, ready[i].handle, what, disq_libevent_on_event, adapter);

        if (event != NULL)
            adapter->events[adapter->count++] = event;
        is_complete = event != NULL && event_add(event, NULL) == 0;
    }
    free(ready);
    return is_complete;
}

/* When to work again though no connection is ready: at once if a call is done that on_done was not told. */
static inline int64_t disq_libevent_deadline(const struct disq_libevent *adapter)
{
    if (adapter->worker != NULL)
        return disq_worker_next_deadline(adapter->worker);
    if (disq_pending(adapter->client) > 0 && disq_is_done(adapter->client))
        return disq_now_us(adapter->client);
    return disq_next_deadline(adapter->client);
}

/* Adds events for what the client waits for now. If there is no memory for them, tries again after 10 ms.
 * NULL is allowed. */
static inline void disq_libevent_update(struct disq_libevent *adapter)
{
    enum { LOOK_AGAIN_US = 10000 };
    int64_t deadline_us, left_us;
    struct timeval left;

    if (adapter == NULL)
        return;
    deadline_us = disq_libevent_deadline(adapter);
    left_us = deadline_us != DISQ_NEVER ? deadline_us - disq_now_us(adapter->client) : DISQ_NEVER;
    disq_libevent_disarm(adapter);
    if (!disq_libevent_watch(adapter) && left_us > LOOK_AGAIN_US)
        left_us = LOOK_AGAIN_US;
    if (left_us == DISQ_NEVER)
        return;
    left_us = left_us > 0 ? left_us : 0;
    left.tv_sec = (time_t)(left_us / 1000000);
    left.tv_usec = (suseconds_t)(left_us % 1000000);
    event_add(adapter->timer, &left);
}

/* Frees the adapter, but neither the client nor the worker. NULL is allowed. */
static inline void disq_libevent_free(struct disq_libevent *adapter)
{
    if (adapter == NULL)
        return;
    if (adapter->timer != NULL) {
        disq_libevent_disarm(adapter);
        event_free(adapter->timer);
    }
    adapter->is_freed = true;
    if (!adapter->is_stepping)
        free(adapter);
}

/* `on_done` may be NULL if all calls have functions of their own. Returns NULL if there is no memory, the
 * client's options are invalid, or its environment does not allow it, as that of a lab: disq_error_text says
 * so. Free it with disq_libevent_free. */
static inline struct disq_libevent *disq_libevent_new(struct event_base *base, struct disq *client,
                                                      disq_libevent_done *on_done, void *ctx)
{
    struct disq_libevent *adapter =
        disq_use_event_loop(client) == 0 ? (struct disq_libevent *)calloc(1, sizeof(*adapter)) : NULL;

    if (adapter == NULL)
        return NULL;
    adapter->base = base;
    adapter->client = client;
    adapter->on_done = on_done;
    adapter->ctx = ctx;
    adapter->timer = event_new(base, -1, 0, disq_libevent_on_event, adapter);
    if (adapter->timer != NULL)
        return adapter;
    disq_libevent_free(adapter);
    return NULL;
}

/* The same for a worker, which starts as soon as the loop runs. `on_done` may be NULL. */
static inline struct disq_libevent *disq_libevent_new_worker(struct event_base *base, struct disq *client,
                                                             struct disq_worker *worker,
                                                             disq_libevent_done *on_done, void *ctx)
{
    struct disq_libevent *adapter = worker != NULL ? disq_libevent_new(base, client, on_done, ctx) : NULL;

    if (adapter == NULL)
        return NULL;
    adapter->worker = worker;
    event_active(adapter->timer, EV_TIMEOUT, 0);
    return adapter;
}

#ifdef __cplusplus
}
#endif

#endif
