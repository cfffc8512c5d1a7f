/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/precise_timer.h"

#include "mockd/base/bytes.h"
#include "mockd/base/time_units.h"
#include "mockd/host/net/meter.h"

#include <event2/event.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <unistd.h>

struct precise_timer {
    int fd;
    struct event *expired;
    struct event *target;
    int64_t at_us; /* INT64_MAX unless the timer is pending */
};

static void on_expired(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct precise_timer *timer = ctx;
    uint64_t count;

    /* This fails if the timer has been set again since it expired. */
    if (read(fd, &count, sizeof(count)) < 0)
        return;
    timer->at_us = INT64_MAX;
    event_active(timer->target, EV_TIMEOUT, 0);
}

struct precise_timer *precise_timer_new(struct event *target)
{
    int fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);

    if (fd < 0)
        return NULL;

    struct precise_timer *timer = xcalloc(1, sizeof(*timer));

    *timer = (struct precise_timer){.fd = fd, .target = target, .at_us = INT64_MAX};
    timer->expired =
        abort_if_null(event_new(event_get_base(target), fd, EV_READ | EV_PERSIST, on_expired, timer));
    event_add(timer->expired, NULL);
    return timer;
}

void precise_timer_free(struct precise_timer *timer)
{
    if (timer == NULL)
        return;
    event_free(timer->expired);
    close(timer->fd);
    free(timer);
}

void precise_timer_fire_by(struct precise_timer *timer, int64_t at_us)
{
    const struct itimerspec time = {
        .it_value = {.tv_sec = at_us / SECOND_US, .tv_nsec = at_us % SECOND_US * 1000}};

    if (at_us >= timer->at_us)
        return;
    timer->at_us = at_us;
    timerfd_settime(timer->fd, TFD_TIMER_ABSTIME, &time, NULL);
}
