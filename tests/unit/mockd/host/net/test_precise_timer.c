/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/precise_timer.h"
#include "mockd/host/os/host_time.h"
#include "tests/support/durations.h"
#include "tests/support/served.h"

#include <event2/event.h>

struct fixture {
    struct event_base *base;
    struct event *target;
    struct precise_timer *timer;
    bool has_fired;
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->base = event_base_new();
    f->target = evtimer_new(f->base, set_flag, &f->has_fired);
    f->timer = precise_timer_new(f->target);
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    precise_timer_free(f->timer);
    event_free(f->target);
    event_base_free(f->base);
}

static void assert_fires_after(struct fixture *f, int64_t at_us)
{
    f->has_fired = false;
    event_base_loopexit(f->base, &(struct timeval){.tv_sec = 30});
    event_base_loop(f->base, EVLOOP_ONCE);

    assert_true(f->has_fired);
    assert_true(host_monotonic_us() >= at_us);
}

TEST(earlier_time_replaces_later_one, struct fixture *f)
{
    int64_t at_us = host_monotonic_us() + 1 * MILLISECONDS;

    precise_timer_fire_by(f->timer, at_us + 10 * MINUTES);
    precise_timer_fire_by(f->timer, at_us);
    assert_fires_after(f, at_us);
}

TEST(later_time_does_not_postpone_timer, struct fixture *f)
{
    int64_t at_us = host_monotonic_us() + 1 * MILLISECONDS;

    precise_timer_fire_by(f->timer, at_us);
    precise_timer_fire_by(f->timer, at_us + 10 * MINUTES);
    assert_fires_after(f, at_us);
}

TEST(timer_can_be_set_again_after_firing, struct fixture *f)
{
    for (int i = 0; i < 2; i++) {
        int64_t at_us = host_monotonic_us() + 1 * MILLISECONDS;

        precise_timer_fire_by(f->timer, at_us);
        assert_fires_after(f, at_us);
    }
}

RUN_TESTS
