/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_CLOCK_H
#define MOCKD_MODEL_SIM_CLOCK_H

#include "mockd/base/list.h"

#include <stdint.h>

/* The cluster's clock and all of its timers. Times are in microseconds since the Unix epoch. Timers with the
 * same expiration time fire in the order they were armed. */

#define CLOCK_NEVER INT64_MAX

struct timer;
typedef void timer_fn(struct timer *timer);

/* A min-heap of timers ordered by expiration time. A zero-initialized heap is empty. */
struct heap {
    struct timer *root; /* the earliest timer */
};

/* A set of timers that are paused together, such as those of a frozen node. A zero-initialized group is ready
 * to use. */
struct timer_group {
    int paused;      /* number of timer_group_pause calls not yet matched by a resume */
    struct heap due; /* timers that expired while the group was paused */
};

/* A one-shot timer. Embed it in the owning struct and use container_of in `fire`. To initialize a timer, zero
 * every field except `fire` and `group`. Keep this struct small, because every job has one. */
struct timer {
    timer_fn *fire;
    struct timer_group *group; /* NULL if the timer is not in a group */
    int64_t at_us;
    uint64_t order;        /* sequence number that breaks ties between timers with equal at_us */
    struct timer *child;   /* first of its children in the heap */
    struct timer *sibling; /* next child of the same parent */
    struct timer **link;   /* the pointer by which the heap reaches this timer, or NULL if disarmed */
    bool is_tick;          /* true if the timer is part of a struct tick */
};

/* A timer that keeps rearming itself, and usually has little to do. It fires like any other timer, but while
 * the clock skips ahead, there are two shortcuts, neither of which changes the outcome:
 *
 * - A tick is quiet while it affects no client and no job, so a step need not look at the cluster after it.
 * - A tick is idle while it repeats every TICK_US, and affects nothing that another timer can see. Such
 *   repetitions can be done all at once. */
struct tick {
    struct timer timer;
    const struct tick_kind *kind;
    struct list_node in_rank; /* private to clock_skip_idle_ticks */
};

/* Interval of the cluster timer, and the default for the client timer. */
enum { TICK_US = 100000 };

/* The order in which idle ticks that expire together would have rearmed themselves. */
enum tick_rank {
    TICK_EARLY,      /* it always rearms itself as it fires */
    TICK_EARLY_LAST, /* it does so only the last time */
    TICK_LATE,       /* a timer that it has armed for the same instant rearms it */
    TICK_RANK_COUNT,
};

/* Returns the time before which a tick is quiet or idle, unless a timer that is not fires first. */
typedef int64_t tick_limit_fn(const struct tick *tick);

struct tick_kind {
    tick_limit_fn *get_quiet_until_us;
    tick_limit_fn *get_idle_until_us;

    /* Has the effects of `count` idle repetitions, the first at timer.at_us, but does not rearm the timer. */
    enum tick_rank (*repeat)(struct tick *tick, int64_t count);
};

struct clock {
    int64_t now_us;
    int64_t fired_at_us; /* when a timer last fired */
    uint64_t armed;      /* total number of clock_arm calls */

    /* State for following real time (see clock_follow_real_time). */
    double speed; /* multiple of real-time speed, or 0 for virtual time */
    int64_t base_us;
    int64_t base_real_us;
    int64_t behind_us; /* rounding offset applied by clock_read */
    bool is_exact;     /* true if real time pauses during processing; disables rounding */

    /* Messages are due soon, and mostly in the order in which they were sent. Such timers have a heap of
     * their own, in which each is the only child of the previous one, so that it works as a queue. */
    struct heap in_order;
    struct timer *last_in_order; /* NULL if that heap is empty */

    /* Most job timers are disarmed minutes before their time, so distant timers stay unsorted until a query
     * reaches distant_from_us. In the heap, the next tick would sort them after they have left the cache. */
    struct timer *distant;   /* a list of siblings without children */
    int64_t distant_from_us; /* none of them expires earlier */

    struct heap timers; /* all the others */
};

/* Parameters for a clock that follows real time. A zero-initialized struct selects virtual time. */
struct real_time {
    double speed;         /* multiple of real-time speed */
    int64_t unix_time_us; /* current wall-clock time, in microseconds since the Unix epoch */
    int64_t real_us;      /* current real time, from an arbitrary origin (see clock_read) */
    bool is_exact;        /* initial value of clock.is_exact */
};

struct clock *clock_new(int64_t start_us);

void clock_free(struct clock *clock);

static inline int64_t clock_now_us(const struct clock *clock)
{
    return clock->now_us;
}

/* Advances the clock to `now_us` without firing any timers. Does nothing if `now_us` is in the past. */
void clock_jump_to(struct clock *clock, int64_t now_us);

/* Makes the clock follow real time, which the caller supplies in microseconds from an arbitrary origin. From
 * then on, cluster time is `now_us` plus `speed` times the real time elapsed since `real_us`. */
void clock_follow_real_time(struct clock *clock, int64_t now_us, int64_t real_us, double speed);
bool clock_is_valid_speed(double speed);

/* Returns true if the clock follows real time. A virtual clock advances only through clock_jump_to. */
bool clock_is_real(const struct clock *clock);

/* Converts a real time to cluster time. The first reading in each millisecond is rounded down to the start of
 * that millisecond, so that most requests have round timestamps and recordings are easier to read. */
int64_t clock_read(struct clock *clock, int64_t real_us);

int64_t clock_to_real_time_us(const struct clock *clock, int64_t at_us);

/* Arms a timer, or reschedules it if it is already armed. A time in the past is treated as now. */
void clock_arm(struct clock *clock, struct timer *timer, int64_t at_us);

/* Disarms a timer. Does nothing if the timer is not armed. */
void clock_disarm(struct clock *clock, struct timer *timer);

static inline bool timer_is_armed(const struct timer *timer)
{
    return timer->link != NULL;
}

/* Returns the earliest timer, or NULL if none is armed. */
struct timer *clock_peek_timer(struct clock *clock);

/* Returns the expiration time of the earliest timer, or CLOCK_NEVER if none is armed. */
int64_t clock_next_deadline_us(struct clock *clock);

/* Like clock_next_deadline_us, but passes over up to ten seconds of quiet ticks. */
int64_t clock_next_event_us(struct clock *clock);

/* Like clock_next_deadline_us, but passes over up to a second of idle ticks. */
int64_t clock_next_work_us(struct clock *clock);

/* Does the idle repetitions of ticks that are due by `until_us` and before all other work, without moving the
 * clock. The caller must then fire the timers up to `until_us` before it lets anything else happen. */
void clock_skip_idle_ticks(struct clock *clock, int64_t until_us);

/* Fires all due timers and returns the number fired. Timers armed by the callbacks do not fire until the next
 * call, even if they are already due. */
size_t clock_fire_due_timers(struct clock *clock);

/* Pauses or resumes a timer group. Timers that expire during a pause fire in order once the group is resumed.
 * Calls nest, so each pause requires a matching resume. */
void timer_group_pause(struct timer_group *group);
void timer_group_resume(struct timer_group *group, struct clock *clock);

/* Ends the group, which must have no expired timers waiting to fire. */
void timer_group_fini(struct timer_group *group);

#endif
