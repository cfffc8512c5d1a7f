/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_PRECISE_TIMER_H
#define MOCKD_HOST_NET_PRECISE_TIMER_H

/* A timer with microsecond precision that is cheap to set again and again. libevent's own timers are up to 4
 * ms late, or else cost a system call in every iteration (EVENT_BASE_FLAG_PRECISE_TIMER). */

#include <stdint.h>

struct event;
struct precise_timer;

/* Creates a timer that activates `target`, which must outlive it. Returns NULL if no descriptor is free. */
struct precise_timer *precise_timer_new(struct event *target);

/* Does nothing if `timer` is NULL. */
void precise_timer_free(struct precise_timer *timer);

/* Makes the timer fire no later than `at_us` on the monotonic clock. An earlier time that is still pending
 * stays in effect instead, so the target must set the timer whenever it runs. */
void precise_timer_fire_by(struct precise_timer *timer, int64_t at_us);

#endif
