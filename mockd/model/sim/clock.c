/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/clock.h"

#include "mockd/base/bytes.h"
#include "mockd/base/time_units.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* A later timer does not join clock->in_order, because it would keep out all those that are due before it. */
enum { IN_ORDER_AHEAD_MAX_US = 2000 };

/* A host fires the quiet ticks without a break, and must still get to read its sockets. */
#define QUIET_MAX_US (10 * SECOND_US)

/* Timers beyond this are distant. It exceeds QUIET_MAX_US, or clock_next_event_us would sort them at once. */
#define DISTANT_US (2 * QUIET_MAX_US)

/* A host that jumps further than a second would seem to have been suspended (see loop.c). */
#define IDLE_MAX_US INT64_C(900000)

/* ---- Heap ---- */

/* The timers form a pairing heap: a tree in which each timer precedes its children. Most job timers are
 * disarmed long before their time. That usually takes a few steps here, even beside a million others, whereas
 * an array-based heap would sift them through all of its levels. */

static bool timer_precedes(const struct timer *a, const struct timer *b)
{
    if (a->at_us != b->at_us)
        return a->at_us < b->at_us;
    return a->order < b->order;
}

/* Makes `link` point to `timer`, which may be NULL. */
static void set_link(struct timer **link, struct timer *timer)
{
    *link = timer;
    if (timer != NULL)
        timer->link = link;
}

static inline struct timer *add_child(struct timer *parent, struct timer *child)
{
    set_link(&child->sibling, parent->child);
    set_link(&parent->child, child);
    return parent;
}

/* Joins two trees, and returns the root. The caller must set its `sibling` and `link`. */
static inline struct timer *meld(struct timer *a, struct timer *b)
{
    return timer_precedes(a, b) ? add_child(a, b) : add_child(b, a);
}

/* Like meld, for `first` and all its siblings. Melding them in pairs first keeps the amortized cost of a
 * removal logarithmic. */
static struct timer *meld_siblings(struct timer *first)
{
    struct timer *pairs = NULL; /* in reverse order */

    while (first != NULL && first->sibling != NULL) {
        struct timer *rest = first->sibling->sibling;
        struct timer *pair = meld(first, first->sibling);

        pair->sibling = pairs;
        pairs = pair;
        first = rest;
    }

    struct timer *root = first; /* the odd one out, if any */

    while (pairs != NULL) {
        struct timer *pair = pairs;

        pairs = pair->sibling;
        root = root != NULL ? meld(root, pair) : pair;
    }
    return root;
}

static void heap_insert_tree(struct heap *heap, struct timer *tree)
{
    set_link(&heap->root, heap->root != NULL ? meld(heap->root, tree) : tree);
    heap->root->sibling = NULL;
}

static void heap_insert(struct heap *heap, struct timer *timer)
{
    timer->child = NULL;
    heap_insert_tree(heap, timer);
}

static inline void heap_remove(struct timer *timer)
{
    struct timer *replacement = timer->sibling;

    assert(*timer->link == timer);
    if (timer->child != NULL) {
        replacement = timer->child->sibling != NULL ? meld_siblings(timer->child) : timer->child;
        set_link(&replacement->sibling, timer->sibling);
    }
    set_link(timer->link, replacement);
    timer->link = NULL;
}

/* ---- Clock ---- */

struct clock *clock_new(int64_t start_us)
{
    struct clock *clock = xcalloc(1, sizeof(*clock));

    clock->now_us = start_us;
    clock->distant_from_us = CLOCK_NEVER;
    return clock;
}

void clock_free(struct clock *clock)
{
    free(clock);
}

void clock_jump_to(struct clock *clock, int64_t now_us)
{
    if (now_us > clock->now_us)
        clock->now_us = now_us;
}

void clock_follow_real_time(struct clock *clock, int64_t now_us, int64_t real_us, double speed)
{
    assert(clock_is_valid_speed(speed));
    clock->base_us = now_us;
    clock->base_real_us = real_us;
    clock->speed = speed;
}

bool clock_is_valid_speed(double speed)
{
    return speed >= 0.001 && speed <= 1000;
}

bool clock_is_real(const struct clock *clock)
{
    return clock->speed > 0;
}

int64_t clock_read(struct clock *clock, int64_t real_us)
{
    double elapsed_us = (double)(real_us - clock->base_real_us) * clock->speed;
    int64_t exact_us = clock->base_us + (int64_t)elapsed_us;
    int64_t whole_ms_us = exact_us - exact_us % 1000;

    assert(clock_is_real(clock));

    /* Round the first reading in each millisecond down. Later ones keep the same offset, so that they
     * continue from the rounded time. */
    if (whole_ms_us > clock->now_us && !clock->is_exact)
        clock->behind_us = exact_us - whole_ms_us;
    return exact_us - clock->behind_us;
}

int64_t clock_to_real_time_us(const struct clock *clock, int64_t at_us)
{
    double since_base_us = (double)(at_us + clock->behind_us - clock->base_us) / clock->speed;
    int64_t real_us = clock->base_real_us + (int64_t)since_base_us;

    assert(clock_is_real(clock));

    /* The conversion truncates, so add a microsecond to avoid waking up just before `at_us`. */
    return clock->is_exact ? real_us : real_us + 1;
}

static bool is_in_order(const struct clock *clock, const struct timer *timer)
{
    if (timer->at_us - clock->now_us > IN_ORDER_AHEAD_MAX_US)
        return false;
    return clock->last_in_order == NULL || clock->last_in_order->at_us <= timer->at_us;
}

static void append_in_order(struct clock *clock, struct timer *timer)
{
    struct timer *last = clock->last_in_order;

    timer->child = NULL;
    timer->sibling = NULL;
    set_link(last != NULL ? &last->child : &clock->in_order.root, timer);
    clock->last_in_order = timer;
}

static void add_distant(struct clock *clock, struct timer *timer)
{
    timer->child = NULL;
    set_link(&timer->sibling, clock->distant);
    set_link(&clock->distant, timer);
    clock->distant_from_us = MIN(clock->distant_from_us, timer->at_us);
}

[[gnu::noinline]] static void sort_distant_timers(struct clock *clock)
{
    if (clock->distant != NULL)
        heap_insert_tree(&clock->timers, meld_siblings(clock->distant));
    clock->distant = NULL;
    clock->distant_from_us = CLOCK_NEVER;
}

void clock_arm(struct clock *clock, struct timer *timer, int64_t at_us)
{
    assert(timer->fire != NULL);
    clock_disarm(clock, timer);
    timer->at_us = at_us > clock->now_us ? at_us : clock->now_us;
    timer->order = ++clock->armed;
    if (is_in_order(clock, timer))
        append_in_order(clock, timer);
    else if (timer->at_us - clock->now_us > DISTANT_US)
        add_distant(clock, timer);
    else
        heap_insert(&clock->timers, timer);
}

void clock_disarm(struct clock *clock, struct timer *timer)
{
    if (!timer_is_armed(timer))
        return;

    if (timer == clock->last_in_order) {
        bool is_first = timer == clock->in_order.root;

        clock->last_in_order = is_first ? NULL : container_of(timer->link, struct timer, child);
    }
    heap_remove(timer);
}

static struct timer *peek_sorted_timer(const struct clock *clock)
{
    struct timer *in_order = clock->in_order.root;
    struct timer *other = clock->timers.root;

    if (in_order == NULL)
        return other;
    return other != NULL && timer_precedes(other, in_order) ? other : in_order;
}

struct timer *clock_peek_timer(struct clock *clock)
{
    struct timer *first = peek_sorted_timer(clock);

    if (first != NULL && first->at_us < clock->distant_from_us)
        return first;

    sort_distant_timers(clock);
    return peek_sorted_timer(clock);
}

int64_t clock_next_deadline_us(struct clock *clock)
{
    const struct timer *first = clock_peek_timer(clock);

    return first != NULL ? first->at_us : CLOCK_NEVER;
}

[[gnu::noinline]] static size_t fire_due_timers(struct clock *clock)
{
    uint64_t last_order = clock->armed;
    size_t fired = 0;

    for (;;) {
        struct timer *timer = clock_peek_timer(clock);

        if (timer == NULL || timer->at_us > clock->now_us)
            break;

        /* A timer that was armed by one of the callbacks waits for the next call. */
        if (timer->order > last_order)
            break;

        clock_disarm(clock, timer);
        if (timer->group != NULL && timer->group->paused > 0) {
            heap_insert(&timer->group->due, timer); /* timer_group_resume will rearm it */
        } else {
            clock->fired_at_us = MAX(clock->fired_at_us, clock->now_us);
            timer->fire(timer);
            fired++;
        }
    }
    return fired;
}

size_t clock_fire_due_timers(struct clock *clock)
{
    /* The loop asks several times for each request, so keep this check small enough to be inlined. */
    return clock_next_deadline_us(clock) <= clock->now_us ? fire_due_timers(clock) : 0;
}

/* ---- Ticks ---- */

static int64_t get_quiet_until_us(const struct tick *tick)
{
    return tick->kind->get_quiet_until_us(tick);
}

/* Returns the number of the tick's repetitions before `until_us`, which must be later than the first. */
static int64_t count_repetitions(const struct tick *tick, int64_t until_us)
{
    return (until_us - tick->timer.at_us + TICK_US - 1) / TICK_US;
}

/* Returns the time of the first repetition that is not idle, or of an earlier one. */
static int64_t get_idle_until_us(const struct tick *tick)
{
    const struct timer *timer = &tick->timer;

    if (timer->group != NULL && timer->group->paused > 0)
        return timer->at_us;

    int64_t until_us = tick->kind->get_idle_until_us(tick);

    if (until_us <= timer->at_us)
        return timer->at_us;
    return timer->at_us + count_repetitions(tick, MIN(until_us, timer->at_us + IDLE_MAX_US)) * TICK_US;
}

/* Returns the earliest of `limit_us` and the times of the timers in the tree of `timer`, which may be NULL. A
 * tick counts only from the time that `get_limit_us` returns. */
static int64_t search_heap(const struct timer *timer, tick_limit_fn *get_limit_us, int64_t limit_us)
{
    if (timer == NULL || timer->at_us >= limit_us)
        return limit_us;
    if (!timer->is_tick)
        return timer->at_us;

    int64_t tick_limit_us = get_limit_us(container_of(timer, const struct tick, timer));
    int64_t next_us = MIN(MAX(tick_limit_us, timer->at_us), limit_us);

    for (const struct timer *child = timer->child; child != NULL; child = child->sibling)
        next_us = search_heap(child, get_limit_us, next_us);
    return next_us;
}

static int64_t search_timers(struct clock *clock, tick_limit_fn *get_limit_us, int64_t limit_us)
{
    int64_t next_us = search_heap(clock->in_order.root, get_limit_us, limit_us);

    next_us = search_heap(clock->timers.root, get_limit_us, next_us);
    if (next_us <= clock->distant_from_us)
        return next_us;

    sort_distant_timers(clock);
    return search_heap(clock->timers.root, get_limit_us, next_us);
}

int64_t clock_next_event_us(struct clock *clock)
{
    int64_t deadline_us = clock_next_deadline_us(clock);

    return search_timers(clock, get_quiet_until_us, MAX(deadline_us, clock->now_us + QUIET_MAX_US));
}

int64_t clock_next_work_us(struct clock *clock)
{
    return search_timers(clock, get_idle_until_us, CLOCK_NEVER);
}

void clock_skip_idle_ticks(struct clock *clock, int64_t until_us)
{
    int64_t first_us = clock_next_deadline_us(clock);

    if (first_us <= clock->now_us || first_us > until_us)
        return;

    int64_t idle_until_us = search_timers(clock, get_idle_until_us, until_us + 1);
    struct list_node ranks[TICK_RANK_COUNT];

    for (size_t i = 0; i < ARRAY_LEN(ranks); i++)
        list_init(&ranks[i]);

    /* Only ticks expire that early, and the search has sorted them. */
    for (;;) {
        struct timer *first = peek_sorted_timer(clock);

        if (first == NULL || first->at_us >= idle_until_us)
            break;

        struct tick *tick = container_of(first, struct tick, timer);
        int64_t count = count_repetitions(tick, idle_until_us);
        enum tick_rank rank = tick->kind->repeat(tick, count);

        /* If the last time is also the first, the tick has not fallen behind the early ones. */
        if (rank == TICK_EARLY_LAST && count == 1)
            rank = TICK_EARLY;

        list_append(&ranks[rank], &tick->in_rank);
        clock_disarm(clock, &tick->timer);
        tick->timer.at_us += count * TICK_US;
        clock->fired_at_us = MAX(clock->fired_at_us, tick->timer.at_us - TICK_US);
    }

    for (size_t i = 0; i < ARRAY_LEN(ranks); i++) {
        LIST_FOR_EACH (struct tick, tick, &ranks[i], in_rank)
            clock_arm(clock, &tick->timer, tick->timer.at_us);
    }
}

/* ---- Groups ---- */

void timer_group_pause(struct timer_group *group)
{
    group->paused++;
}

void timer_group_resume(struct timer_group *group, struct clock *clock)
{
    assert(group->paused > 0);
    if (--group->paused > 0)
        return;
    while (group->due.root != NULL)
        clock_arm(clock, group->due.root, clock->now_us);
}

void timer_group_fini(struct timer_group *group)
{
    assert(group->due.root == NULL);
}
