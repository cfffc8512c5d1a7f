/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/clock.h"
#include "mockd/model/sim/rng.h"
#include "tests/support/durations.h"
#include "tests/support/test.h"

enum { START_US = 1000 };
enum { WAKE_MARGIN_US = 1 }; /* added to a real deadline, so that rounding cannot cause an early wake-up */

struct named_timer {
    struct timer timer;
    char name;
    char *fired; /* the fixture's list */
};

struct fixture {
    struct clock *clock;
    struct named_timer a;
    struct named_timer b;
    struct named_timer c;
    char fired[16]; /* names of the timers that have fired, in order */
};

static void on_timer(struct timer *timer)
{
    struct named_timer *named = container_of(timer, struct named_timer, timer);

    named->fired[strlen(named->fired)] = named->name;
}

static void set_up(void **state)
{
    static struct fixture f;

    f = (struct fixture){.clock = clock_new(START_US)};
    f.a = (struct named_timer){.timer.fire = on_timer, .name = 'a', .fired = f.fired};
    f.b = (struct named_timer){.timer.fire = on_timer, .name = 'b', .fired = f.fired};
    f.c = (struct named_timer){.timer.fire = on_timer, .name = 'c', .fired = f.fired};
    *state = &f;
}

static void tear_down(void **state)
{
    clock_free(((struct fixture *)*state)->clock);
}

TEST(simultaneous_timers_fire_in_arming_order, struct fixture *f)
{
    clock_arm(f->clock, &f->b.timer, 2 * MILLISECONDS);
    clock_arm(f->clock, &f->a.timer, 2 * MILLISECONDS);
    clock_arm(f->clock, &f->c.timer, 3 * MILLISECONDS / 2);
    clock_arm(f->clock, &f->b.timer, 2 * MILLISECONDS); /* rearming moves b behind a */
    clock_jump_to(f->clock, 2 * MILLISECONDS);

    assert_int_equal(clock_fire_due_timers(f->clock), 3);
    assert_string_equal(f->fired, "cab");
}

TEST(paused_group_defers_timers_in_order, struct fixture *f)
{
    struct timer_group group = {0};

    f->a.timer.group = &group;
    f->b.timer.group = &group;
    clock_arm(f->clock, &f->b.timer, 2 * MILLISECONDS);
    clock_arm(f->clock, &f->a.timer, 3 * MILLISECONDS);
    clock_arm(f->clock, &f->c.timer, 4 * MILLISECONDS);

    /* Pauses nest, so the first resume leaves the group paused. */
    timer_group_pause(&group);
    timer_group_pause(&group);
    clock_jump_to(f->clock, 4 * MILLISECONDS);
    clock_fire_due_timers(f->clock);
    timer_group_resume(&group, f->clock);
    clock_fire_due_timers(f->clock);
    assert_string_equal(f->fired, "c");
    assert_true(timer_is_armed(&f->a.timer));

    timer_group_resume(&group, f->clock);
    clock_fire_due_timers(f->clock);
    assert_string_equal(f->fired, "cba");
    timer_group_fini(&group);
}

TEST(deferred_timer_can_be_disarmed_or_rearmed, struct fixture *f)
{
    struct timer_group group = {0};

    timer_group_pause(&group);
    f->a.timer.group = &group;
    f->b.timer.group = &group;
    clock_arm(f->clock, &f->a.timer, 2 * MILLISECONDS);
    clock_arm(f->clock, &f->b.timer, 2 * MILLISECONDS);
    clock_jump_to(f->clock, 2 * MILLISECONDS);
    clock_fire_due_timers(f->clock);

    clock_disarm(f->clock, &f->a.timer);
    clock_arm(f->clock, &f->b.timer, 3 * MILLISECONDS);
    timer_group_resume(&group, f->clock);
    clock_fire_due_timers(f->clock);
    assert_string_equal(f->fired, "");
    assert_int_equal(clock_next_deadline_us(f->clock), 3 * MILLISECONDS);
    timer_group_fini(&group);
}

struct ordered_timer {
    struct timer timer;
    struct timer **last; /* the timer that fired most recently, shared by all timers */
};

static void on_ordered_timer(struct timer *timer)
{
    struct timer **last = container_of(timer, struct ordered_timer, timer)->last;

    if (*last != NULL) {
        assert_true((*last)->at_us <= timer->at_us);
        if ((*last)->at_us == timer->at_us)
            assert_true((*last)->order < timer->order);
    }
    *last = timer;
}

TEST(timers_stay_ordered_after_rearm_and_disarm, struct fixture *f)
{
    enum { TIMERS = 500, SPREAD_US = 50, REARM_EVERY = 2, DISARM_EVERY = 3 };
    const int disarmed = (TIMERS + DISARM_EVERY - 1) / DISARM_EVERY;
    struct rng rng = rng_derive_stream(1, "test", 0);
    struct ordered_timer timers[TIMERS];
    struct timer *last = NULL;

    for (int i = 0; i < TIMERS; i++) {
        timers[i] = (struct ordered_timer){.timer = {.fire = on_ordered_timer}, .last = &last};
        clock_arm(f->clock, &timers[i].timer, START_US + (int64_t)rng_next_below(&rng, SPREAD_US));
    }
    for (int i = 0; i < TIMERS; i += REARM_EVERY)
        clock_arm(f->clock, &timers[i].timer, START_US + (int64_t)rng_next_below(&rng, SPREAD_US));
    for (int i = 0; i < TIMERS; i += DISARM_EVERY)
        clock_disarm(f->clock, &timers[i].timer);
    clock_jump_to(f->clock, START_US + SPREAD_US);

    assert_int_equal(clock_fire_due_timers(f->clock), TIMERS - disarmed);
}

TEST(distant_timer_precedes_later_one_with_same_time, struct fixture *f)
{
    clock_arm(f->clock, &f->a.timer, 300 * SECONDS);
    clock_jump_to(f->clock, 299 * SECONDS);
    clock_arm(f->clock, &f->b.timer, 300 * SECONDS);
    clock_jump_to(f->clock, 300 * SECONDS);

    assert_int_equal(clock_fire_due_timers(f->clock), 2);
    assert_string_equal(f->fired, "ab");
}

TEST(disarmed_distant_timer_leaves_no_deadline, struct fixture *f)
{
    clock_arm(f->clock, &f->a.timer, 100 * SECONDS);
    clock_arm(f->clock, &f->b.timer, 200 * SECONDS);
    clock_disarm(f->clock, &f->a.timer);

    assert_int_equal(clock_next_deadline_us(f->clock), 200 * SECONDS);
}

/* Sorting costs cache misses rather than instructions, so no benchmark would notice it. */
TEST(earlier_timers_leave_distant_one_unsorted, struct fixture *f)
{
    clock_arm(f->clock, &f->a.timer, 300 * SECONDS);
    clock_arm(f->clock, &f->b.timer, 1 * SECONDS);
    clock_arm(f->clock, &f->c.timer, 2 * SECONDS);
    clock_jump_to(f->clock, 1 * SECONDS);

    assert_int_equal(clock_fire_due_timers(f->clock), 1);
    assert_ptr_equal(f->clock->distant, &f->a.timer);
}

static int64_t get_never(const struct tick *tick)
{
    return CLOCK_NEVER;
}

TEST(distant_timer_ends_quiet_ticks, struct fixture *f)
{
    const struct tick_kind always_quiet = {.get_quiet_until_us = get_never};
    struct tick tick = {.timer = {.fire = on_timer, .is_tick = true}, .kind = &always_quiet};

    clock_arm(f->clock, &f->a.timer, 300 * SECONDS);
    clock_jump_to(f->clock, 295 * SECONDS);
    clock_arm(f->clock, &tick.timer, 296 * SECONDS);

    assert_int_equal(clock_next_event_us(f->clock), 300 * SECONDS);
}

TEST(clock_follows_real_time_at_current_speed, struct fixture *f)
{
    enum { SPEED = 100, REAL_START_US = 500, REAL_SLOWDOWN_US = 600 };

    assert_false(clock_is_real(f->clock));
    clock_follow_real_time(f->clock, START_US, REAL_START_US, SPEED);
    assert_true(clock_is_real(f->clock));

    assert_int_equal(clock_read(f->clock, REAL_START_US + 10), START_US + 10 * SPEED);
    assert_int_equal(clock_to_real_time_us(f->clock, START_US + SECONDS),
                     REAL_START_US + SECONDS / SPEED + WAKE_MARGIN_US);

    clock_follow_real_time(f->clock, START_US + 5 * MILLISECONDS, REAL_SLOWDOWN_US, 0.5);
    assert_int_equal(clock_read(f->clock, REAL_SLOWDOWN_US + 2 * MILLISECONDS), START_US + 6 * MILLISECONDS);
}

TEST(first_clock_reading_is_rounded_down_to_millisecond, struct fixture *f)
{
    enum { REAL_US = 4700, ROUNDED_US = START_US + 4000 };

    clock_follow_real_time(f->clock, START_US, 0, 1);
    clock_jump_to(f->clock, clock_read(f->clock, REAL_US));
    assert_int_equal(clock_now_us(f->clock), ROUNDED_US);

    /* Later readings continue from the rounded time, until the next millisecond begins. */
    clock_jump_to(f->clock, clock_read(f->clock, REAL_US + 20));
    assert_int_equal(clock_now_us(f->clock), ROUNDED_US + 20);
    assert_int_equal(clock_to_real_time_us(f->clock, ROUNDED_US + 40), REAL_US + 40 + WAKE_MARGIN_US);
    assert_int_equal(clock_read(f->clock, 5 * MILLISECONDS), START_US + 5 * MILLISECONDS);
}

/* With is_exact set, times are not rounded, because the time source pauses while events are processed. */
TEST(exact_clock_has_microsecond_precision, struct fixture *f)
{
    f->clock->is_exact = true;
    clock_follow_real_time(f->clock, START_US, 0, 1);

    assert_int_equal(clock_read(f->clock, 4700), START_US + 4700);
    assert_int_equal(clock_to_real_time_us(f->clock, START_US + 4700), 4700);
}

TEST(rejects_speed_out_of_range)
{
    assert_true(clock_is_valid_speed(0.001));
    assert_true(clock_is_valid_speed(1000));
    assert_false(clock_is_valid_speed(0.0009));
    assert_false(clock_is_valid_speed(1001));
    assert_false(clock_is_valid_speed(0));
    assert_false(clock_is_valid_speed(-1));
}

/* Distant timers are stored separately from those due soon, but must still fire in the correct order. */
TEST(distant_timers_fire_in_order, struct fixture *f)
{
    const int64_t distant_us = START_US + 1 * SECONDS;

    clock_arm(f->clock, &f->b.timer, distant_us + 500);
    clock_arm(f->clock, &f->c.timer, distant_us + 600);
    clock_jump_to(f->clock, distant_us + 400);
    clock_arm(f->clock, &f->a.timer, distant_us + 600); /* no longer distant by now */
    assert_int_equal(clock_next_deadline_us(f->clock), distant_us + 500);
    clock_jump_to(f->clock, distant_us + 600);
    clock_fire_due_timers(f->clock);

    assert_string_equal(f->fired, "bca");
}

RUN_TESTS
