/* SPDX-License-Identifier: MIT */
#include "mockd/sim/clock.h"
#include "mockd/sim/rng.h"
#include "tests/support/test.h"

#include <string.h>

enum { START_US = 1000 };

/* Fixture that records the names of the timers in the order they fire. */
struct fixture {
    struct clock *clock;
    char fired[16];
    struct timer *timer_to_arm;
};

struct named_timer {
    struct timer timer;
    struct fixture *f;
    char name;
};

static void on_timer(struct timer *timer)
{
    struct named_timer *named = container_of(timer, struct named_timer, timer);
    struct fixture *f = named->f;

    f->fired[strlen(f->fired)] = named->name;
    if (f->timer_to_arm != NULL)
        clock_arm(f->clock, f->timer_to_arm, clock_now_us(f->clock));
    f->timer_to_arm = NULL;
}

static struct named_timer make_timer(struct fixture *f, char name)
{
    return (struct named_timer){.timer = {.fire = on_timer}, .f = f, .name = name};
}

static void arm(struct fixture *f, struct named_timer *timer, int64_t at_us)
{
    clock_arm(f->clock, &timer->timer, at_us);
}

static int setup(void **state)
{
    static struct fixture f;

    f = (struct fixture){.clock = clock_new(START_US)};
    *state = &f;
    return 0;
}

static int teardown(void **state)
{
    clock_free(((struct fixture *)*state)->clock);
    return 0;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(simultaneous_timers_fire_in_arming_order, struct fixture *f)
{
    struct named_timer a = make_timer(f, 'a');
    struct named_timer b = make_timer(f, 'b');
    struct named_timer c = make_timer(f, 'c');

    arm(f, &b, 2000);
    arm(f, &a, 2000);
    arm(f, &c, 1500);
    arm(f, &b, 2000);
    clock_jump_to(f->clock, 2000);

    assert_int_equal(clock_fire_due_timers(f->clock), 3);
    assert_string_equal(f->fired, "cab");
}

TEST(paused_group_defers_timers_in_order, struct fixture *f)
{
    struct named_timer a = make_timer(f, 'a'), b = make_timer(f, 'b'), c = make_timer(f, 'c');
    struct timer_group group = {0};

    a.timer.group = b.timer.group = &group;
    arm(f, &b, 2000);
    arm(f, &a, 3000);
    arm(f, &c, 4000);

    timer_group_pause(&group);
    timer_group_pause(&group);
    clock_jump_to(f->clock, 4000);
    clock_fire_due_timers(f->clock);
    timer_group_resume(&group, f->clock);
    clock_fire_due_timers(f->clock);
    assert_string_equal(f->fired, "c");
    assert_true(timer_is_armed(&a.timer));

    timer_group_resume(&group, f->clock);
    clock_fire_due_timers(f->clock);
    assert_string_equal(f->fired, "cba");
    timer_group_fini(&group);
}

TEST(deferred_timer_can_be_disarmed_or_rearmed, struct fixture *f)
{
    struct named_timer a = make_timer(f, 'a'), b = make_timer(f, 'b');
    struct timer_group group = {0};

    timer_group_pause(&group);
    a.timer.group = b.timer.group = &group;
    arm(f, &a, 2000);
    arm(f, &b, 2000);
    clock_jump_to(f->clock, 2000);
    clock_fire_due_timers(f->clock);

    clock_disarm(f->clock, &a.timer);
    arm(f, &b, 3000);
    timer_group_resume(&group, f->clock);
    clock_fire_due_timers(f->clock);
    assert_string_equal(f->fired, "");
    assert_true(clock_next_deadline_us(f->clock) == 3000);
    timer_group_fini(&group);
}

struct ordered_timer {
    struct timer timer;
    struct timer **last;
};

static void on_ordered_timer(struct timer *timer)
{
    struct timer **last = container_of(timer, struct ordered_timer, timer)->last;

    if (*last != NULL)
        assert_true((*last)->at_us < timer->at_us ||
                    ((*last)->at_us == timer->at_us && (*last)->order < timer->order));
    *last = timer;
}

TEST(timers_stay_ordered_after_rearm_and_disarm, struct fixture *f)
{
    enum { TIMERS = 500, MOVED = 250, DISARMED = 167 };
    struct rng rng = rng_derive_stream(1, "test", 0);
    struct ordered_timer timers[TIMERS];
    struct timer *last = NULL;

    for (int i = 0; i < TIMERS; i++) {
        timers[i] = (struct ordered_timer){.timer = {.fire = on_ordered_timer}, .last = &last};
        clock_arm(f->clock, &timers[i].timer, START_US + (int64_t)rng_next_below(&rng, 50));
    }
    for (int i = 0; i < TIMERS; i += TIMERS / MOVED)
        clock_arm(f->clock, &timers[i].timer, START_US + (int64_t)rng_next_below(&rng, 50));
    for (int i = 0; i < TIMERS; i += 3)
        clock_disarm(f->clock, &timers[i].timer);
    clock_jump_to(f->clock, START_US + 50);

    assert_int_equal(clock_fire_due_timers(f->clock), TIMERS - DISARMED);
}

TEST(clock_follows_real_time, struct fixture *f)
{
    assert_false(clock_is_real(f->clock));
    clock_follow_real_time(f->clock, START_US, 500, 100);

    assert_true(clock_is_real(f->clock));
    assert_int_equal(clock_read(f->clock, 510), START_US + 1000);
    assert_int_equal(clock_to_real_time_us(f->clock, START_US + 1000000), 10501);
    clock_follow_real_time(f->clock, START_US + 5000, 600, 0.5);
    assert_int_equal(clock_read(f->clock, 2600), START_US + 6000);
}

TEST(first_clock_reading_is_rounded_down_to_millisecond, struct fixture *f)
{
    clock_follow_real_time(f->clock, START_US, 0, 1);
    clock_jump_to(f->clock, clock_read(f->clock, 4700));
    assert_int_equal(clock_now_us(f->clock), START_US + 4000);

    clock_jump_to(f->clock, clock_read(f->clock, 4720));
    assert_int_equal(clock_now_us(f->clock), START_US + 4020);
    assert_int_equal(clock_to_real_time_us(f->clock, START_US + 4040), 4741);
    assert_int_equal(clock_read(f->clock, 5000), START_US + 5000);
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
    assert_true(clock_is_valid_speed(0.001) && clock_is_valid_speed(1000));
    assert_false(clock_is_valid_speed(0.0009) || clock_is_valid_speed(1001) || clock_is_valid_speed(0) ||
                 clock_is_valid_speed(-1));
}

/* Distant timers are stored separately from those due soon, but must still fire in the correct order. */
TEST(distant_timers_fire_in_order, struct fixture *f)
{
    struct named_timer a = make_timer(f, 'a'), b = make_timer(f, 'b'), c = make_timer(f, 'c');

    arm(f, &b, START_US + 1000500);
    arm(f, &c, START_US + 1000600);
    clock_jump_to(f->clock, START_US + 1000400);
    arm(f, &a, START_US + 1000600);
    assert_true(clock_next_deadline_us(f->clock) == START_US + 1000500);
    clock_jump_to(f->clock, START_US + 1000600);
    clock_fire_due_timers(f->clock);

    assert_string_equal(f->fired, "bca");
}

RUN_TESTS
