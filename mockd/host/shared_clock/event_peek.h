/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_SHARED_CLOCK_EVENT_PEEK_H
#define MOCKD_HOST_SHARED_CLOCK_EVENT_PEEK_H

/* The questions about events that libevent's public API cannot answer. Only this module may look inside
 * struct event, and it never writes there. */

#include <stdint.h>

struct event;
struct event_base;

/* Returns the monotonic time of the next timer in `base`, or INT64_MAX if there is none. A timer that is
 * already active counts, as 0, only if no other one is pending. */
int64_t event_peek_next_timer_us(struct event_base *base);

typedef bool event_predicate_fn(const struct event *event, void *ctx);

/* Returns true if `matches` accepts one of the events that wait for a descriptor or a signal. */
bool event_peek_has_descriptor(struct event_base *base, event_predicate_fn *matches, void *ctx);

/* Returns true if libevent has added `event` for itself, as it does to receive signals. */
bool event_peek_is_internal(const struct event *event);

#endif
