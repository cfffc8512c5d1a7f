/* SPDX-License-Identifier: MIT */
#include "mockd/sim/clock.h"

#include "mockd/base/bytes.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* Timers due within this interval go in a separate heap. Most timers expire within milliseconds, and
 * inserting them into a heap that may contain a million job timers would be slow. */
#define SOON_US INT64_C(1000000)

/* A host fires the quiet ticks without a break, and must still get to read its sockets. */
#define QUIET_MAX_US INT64_C(10000000)

/* A host that jumps further than a second would seem to have been suspended (see loop.c). */
#define IDLE_MAX_US INT64_C(900000)

/* ---- Heap ---- */

/* A heap entry. `at_us` duplicates the timer's field so that most comparisons avoid the cache miss of
 * dereferencing the timer. */
struct heap_slot {
    int64_t at_us;
    struct timer *timer;
};

/* A 4-ary heap is half as deep as a binary heap, and sibling slots share a cache line. */
enum { CHILDREN = 4 };

static void heap_fini(struct heap *heap)
{
    free(heap->slots);
    *heap = (struct heap){0};
}

static struct timer *heap_top(const struct heap *heap)
{
    return heap->count > 0 ? heap->slots[1].timer : NULL;
}

static bool heap_slot_precedes(const struct heap_slot *a, const struct heap_slot *b)
{
    if (a->at_us != b->at_us)
        return a->at_us < b->at_us;
    return a->timer->order < b->timer->order;
}

/* Indexes are 1-based, so the children of slot 1 are 2 to 5, those of slot 2 are 6 to 9, and so on. */
static size_t heap_parent_index(size_t index)
{
    return (index + CHILDREN - 2) / CHILDREN;
}

static size_t heap_first_child_index(size_t index)
{
    return CHILDREN * (index - 1) + 2;
}

static void heap_set_slot(struct heap *heap, size_t index, struct heap_slot slot)
{
    heap->slots[index] = slot;
    slot.timer->heap_index = (uint32_t)index;
}

/* Returns the index of the child that expires first, or 0 if the slot at `index` has no children. */
static size_t find_earliest_child(const struct heap *heap, size_t index)
{
    size_t first = heap_first_child_index(index);
    size_t earliest = first;

    if (first > heap->count)
        return 0;
    for (size_t child = first + 1; child < first + CHILDREN && child <= heap->count; child++)
        if (heap_slot_precedes(&heap->slots[child], &heap->slots[earliest]))
            earliest = child;
    return earliest;
}

/* Inserts `slot` at the vacant position `index`, sifting it up or down to restore the heap order. */
static void heap_sift(struct heap *heap, size_t index, struct heap_slot slot)
{
    assert(index > 0 && index <= heap->count);

    /* Move the vacancy up past later parents. */
    while (index > 1) {
        size_t parent = heap_parent_index(index);

        if (!heap_slot_precedes(&slot, &heap->slots[parent]))
            break;
        heap_set_slot(heap, index, heap->slots[parent]);
        index = parent;
    }

    /* Move it down past earlier children. */
    for (;;) {
        size_t child = find_earliest_child(heap, index);

        if (child == 0 || !heap_slot_precedes(&heap->slots[child], &slot))
            break;
        heap_set_slot(heap, index, heap->slots[child]);
        index = child;
    }

    heap_set_slot(heap, index, slot);
}

static void heap_insert_or_update(struct heap *heap, struct timer *timer)
{
    /* A timer that is not in the heap starts in a new last slot. Slot 0 is never used. */
    if (timer->heap_index == 0) {
        while (heap->count + 1 >= heap->capacity)
            heap->slots = array_grow(heap->slots, heap->capacity++, sizeof(*heap->slots));
        assert(heap->count < UINT32_MAX);
        heap->count++;
        timer->heap_index = (uint32_t)heap->count;
    }

    heap_sift(heap, timer->heap_index, (struct heap_slot){timer->at_us, timer});
}

static void heap_remove(struct heap *heap, struct timer *timer)
{
    struct heap_slot last = heap->slots[heap->count--];

    assert(timer->heap_index <= heap->count + 1 && heap->slots[timer->heap_index].timer == timer);
    if (last.timer != timer)
        heap_sift(heap, timer->heap_index, last);
    timer->heap_index = 0;
}

/* ---- Clock ---- */

struct clock *clock_new(int64_t start_us)
{
    struct clock *clock = xcalloc(1, sizeof(*clock));

    clock->now_us = start_us;
    return clock;
}

void clock_free(struct clock *clock)
{
    heap_fini(&clock->timers[TIMER_SOON]);
    heap_fini(&clock->timers[TIMER_LATER]);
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

static struct heap *get_timer_heap(struct clock *clock, const struct timer *timer)
{
    return timer->heap == TIMER_DUE ? &timer->group->due : &clock->timers[timer->heap];
}

static void move_timer(struct clock *clock, struct timer *timer, enum timer_heap heap)
{
    if (timer_is_armed(timer) && timer->heap != heap)
        heap_remove(get_timer_heap(clock, timer), timer);
    timer->heap = (uint8_t)heap;
    heap_insert_or_update(get_timer_heap(clock, timer), timer);
}

void clock_arm(struct clock *clock, struct timer *timer, int64_t at_us)
{
    assert(timer->fire != NULL);
    timer->at_us = at_us > clock->now_us ? at_us : clock->now_us;
    timer->order = ++clock->armed;
    move_timer(clock, timer, timer->at_us - clock->now_us < SOON_US ? TIMER_SOON : TIMER_LATER);
}

void clock_disarm(struct clock *clock, struct timer *timer)
{
    if (timer_is_armed(timer))
        heap_remove(get_timer_heap(clock, timer), timer);
}

struct timer *clock_peek_timer(const struct clock *clock)
{
    const struct heap *soon = &clock->timers[TIMER_SOON];
    const struct heap *later = &clock->timers[TIMER_LATER];

    if (soon->count == 0)
        return heap_top(later);
    if (later->count > 0 && heap_slot_precedes(&later->slots[1], &soon->slots[1]))
        return heap_top(later);
    return heap_top(soon);
}

int64_t clock_next_deadline_us(const struct clock *clock)
{
    const struct timer *first = clock_peek_timer(clock);

    return first != NULL ? first->at_us : CLOCK_NEVER;
}

size_t clock_fire_due_timers(struct clock *clock)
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

        if (timer->group != NULL && timer->group->paused > 0) {
            move_timer(clock, timer, TIMER_DUE); /* timer_group_resume will rearm it */
        } else {
            clock_disarm(clock, timer);
            clock->fired_at_us = MAX(clock->fired_at_us, clock->now_us);
            timer->fire(timer);
            fired++;
        }
    }
    return fired;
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

/* Returns the earliest of `limit_us` and the times of the timers in the subtree at `index`, where a tick
 * counts only from the time that `get_limit_us` returns. */
static int64_t search_heap(const struct heap *heap, size_t index, tick_limit_fn *get_limit_us,
                           int64_t limit_us)
{
    const struct timer *timer = heap->slots[index].timer;

    if (timer->at_us >= limit_us)
        return limit_us;
    if (!timer->is_tick)
        return timer->at_us;

    int64_t tick_limit_us = get_limit_us(container_of(timer, const struct tick, timer));
    int64_t next_us = MIN(MAX(tick_limit_us, timer->at_us), limit_us);
    size_t first = heap_first_child_index(index);

    for (size_t child = first; child < first + CHILDREN && child <= heap->count; child++)
        next_us = search_heap(heap, child, get_limit_us, next_us);
    return next_us;
}

static int64_t search_timers(const struct clock *clock, tick_limit_fn *get_limit_us, int64_t limit_us)
{
    int64_t next_us = limit_us;

    for (size_t i = 0; i < ARRAY_LEN(clock->timers); i++) {
        if (clock->timers[i].count > 0)
            next_us = search_heap(&clock->timers[i], 1, get_limit_us, next_us);
    }
    return next_us;
}

int64_t clock_next_event_us(const struct clock *clock)
{
    int64_t deadline_us = clock_next_deadline_us(clock);

    return search_timers(clock, get_quiet_until_us, MAX(deadline_us, clock->now_us + QUIET_MAX_US));
}

int64_t clock_next_work_us(const struct clock *clock)
{
    return search_timers(clock, get_idle_until_us, CLOCK_NEVER);
}

void clock_skip_idle_ticks(struct clock *clock, int64_t until_us)
{
    int64_t first_us = clock_next_deadline_us(clock);

    if (first_us <= clock->now_us || first_us >= until_us - TICK_US)
        return;

    int64_t idle_until_us = search_timers(clock, get_idle_until_us, until_us);
    struct list_node ranks[TICK_RANK_COUNT];

    for (size_t i = 0; i < ARRAY_LEN(ranks); i++)
        list_init(&ranks[i]);

    /* Only ticks expire that early. It takes two repetitions for their ranks to decide their order. */
    while (clock_next_deadline_us(clock) < idle_until_us - TICK_US) {
        struct tick *tick = container_of(clock_peek_timer(clock), struct tick, timer);
        int64_t count = count_repetitions(tick, idle_until_us);

        list_append(&ranks[tick->kind->repeat(tick, count)], &tick->in_rank);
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
    while (heap_top(&group->due) != NULL)
        clock_arm(clock, heap_top(&group->due), clock->now_us);
}

void timer_group_fini(struct timer_group *group)
{
    assert(group->due.count == 0);
    heap_fini(&group->due);
}
