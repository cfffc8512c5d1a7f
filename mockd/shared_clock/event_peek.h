/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SHARED_CLOCK_EVENT_PEEK_H
#define MOCKD_SHARED_CLOCK_EVENT_PEEK_H

/* The two questions about events that libevent's public API cannot answer. Only this module may look inside
 * struct event, and it never writes there. */

#include <stdbool.h>
#include <stdint.h>

struct event;
struct event_base;

/* Returns the monotonic time of the next timer in `base`, 0 if one is due, or INT64_MAX if there is none. */
int64_t event_peek_next_timer_us(struct event_base *base);

/* Returns true if libevent has added `event` for itself, as it does to receive signals. */
bool event_peek_is_internal(const struct event *event);

#endif
