/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/event_peek.h"

#include "mockd/base/time_units.h"

#include <event2/event.h>
#include <event2/event_struct.h>
#include <stdckdint.h>

enum { STOP_WALK = -1 };

/* event_base_foreach_event visits the events for descriptors and signals first, and then the other timers in
 * the order of its heap, whose first entry is the earliest. Stopping there keeps the cost of a walk
 * independent of the number of timers. */
static bool is_past_descriptors(const struct event *event)
{
    return (event->ev_evcallback.evcb_flags & EVLIST_INSERTED) == 0;
}

/* event_pending would deadlock after evthread_use_pthreads, because our caller holds the lock of the event
 * base. Once that is released, another thread may free the event. */
static int track_earliest_timer(const struct event_base *base, const struct event *event, void *ctx)
{
    int64_t *next_us = ctx;
    int flags = event->ev_evcallback.evcb_flags;
    bool is_pending = (flags & EVLIST_TIMEOUT) != 0;
    bool is_due = (flags & EVLIST_ACTIVE) != 0 && (event->ev_res & EV_TIMEOUT) != 0;
    int64_t at_us = 0;

    if (!is_pending && !is_due)
        return 0;

    /* tv_usec can exceed a second, because libevent does not normalize it. In a common timeout, it also holds
     * flags, which make the timer look later than it is. That is harmless, because libevent schedules an
     * ordinary timer for the earliest common timeout, and this function visits that timer too. */
    if (!is_due && (ckd_mul(&at_us, event->ev_timeout.tv_sec, SECOND_US) ||
                    ckd_add(&at_us, at_us, event->ev_timeout.tv_usec)))
        return 0; /* a timer this distant never fires */

    if (at_us < *next_us)
        *next_us = at_us;
    return is_past_descriptors(event) ? STOP_WALK : 0;
}

int64_t event_peek_next_timer_us(struct event_base *base)
{
    int64_t next_us = INT64_MAX;

    event_base_foreach_event(base, track_earliest_timer, &next_us);
    return next_us;
}

struct descriptor_search {
    event_predicate_fn *matches;
    void *ctx;
    bool is_found;
};

static int test_descriptor_event(const struct event_base *base, const struct event *event, void *ctx)
{
    struct descriptor_search *search = ctx;

    if (is_past_descriptors(event))
        return STOP_WALK;
    search->is_found = search->matches(event, search->ctx);
    return search->is_found ? STOP_WALK : 0;
}

bool event_peek_has_descriptor(struct event_base *base, event_predicate_fn *matches, void *ctx)
{
    struct descriptor_search search = {.matches = matches, .ctx = ctx};

    event_base_foreach_event(base, test_descriptor_event, &search);
    return search.is_found;
}

bool event_peek_is_internal(const struct event *event)
{
    return (event->ev_evcallback.evcb_flags & EVLIST_INTERNAL) != 0;
}
