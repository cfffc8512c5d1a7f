/* SPDX-License-Identifier: MIT */
/* Takes random steps with the counter that it is linked with and with a plain list of jobs, and compares the
 * answers of both: lockstep STEPS SEED [exact | no_expiry]. An exact counter has no slots: each job leaves
 * the window by itself. */
#include "client/base/counter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KEYS_MAX = 5000 };

static const struct course {
    int64_t window_us;
    int keys;
    int pace; /* percent of the steps at which time moves */
} courses[] = {
    {1, 3, 50},       {2, 1, 60},        {7, 10, 90},           {10, 1, 20},   {20, 70, 5},
    {50, 1000, 100},  {65, 65, 100},     {100, 3, 50},          {300, 64, 10}, {1000, 1000, 100},
    {5000, 200, 100}, {4500, 5000, 100}, {INT32_MAX, 300, 100},
};

struct run {
    const struct course *course;
    struct disq_counter *counter;
    char prefixes[KEYS_MAX][DISQ_PREFIX_SIZE + 1];
    uint64_t seed;
    int64_t time_us; /* what the clock says; may go back */

    /* The plain list. */
    int64_t slots;  /* in a window */
    int64_t now_us; /* the latest time seen */
    struct event {
        int key;
        int64_t at_us;
    } * events;
    size_t oldest, end;
    int64_t counts[KEYS_MAX];
    int order[KEYS_MAX]; /* the keys with events, in the order in which they came */
    int living;
};

static int64_t draw(struct run *run, int64_t below)
{
    run->seed = run->seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (int64_t)((run->seed >> 33) % (uint64_t)below);
}

static void need(const struct run *run, bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "lockstep: window %" PRId64 ", job %zu: %s differs\n", run->course->window_us, run->end,
            what);
    exit(1);
}

static int64_t slot_of(const struct run *run, int64_t at_us)
{
    return at_us * run->slots / run->course->window_us;
}

/* Drops the events that have left the window, and the keys that have none. */
static void expire(struct run *run)
{
    run->now_us = run->time_us > run->now_us ? run->time_us : run->now_us;
    for (; run->oldest < run->end; run->oldest++) {
        const struct event *event = &run->events[run->oldest];
        int i = 0;

        if (slot_of(run, run->now_us) - slot_of(run, event->at_us) < run->slots)
            return;
        if (--run->counts[event->key] > 0)
            continue;
        while (run->order[i] != event->key)
            i++;
        memmove(&run->order[i], &run->order[i + 1], (size_t)(--run->living - i) * sizeof(*run->order));
    }
}

static void add(struct run *run, int key)
{
    expire(run);
    run->events[run->end++] = (struct event){key, run->now_us};
    if (run->counts[key]++ == 0)
        run->order[run->living++] = key;
    need(run, disq_counter_add(run->counter, run->prefixes[key], run->time_us) == 0, "memory");
}

static bool is_key(const struct run *run, const struct disq_origin *origin, int key)
{
    return strcmp(origin->prefix, run->prefixes[key]) == 0 && origin->jobs == run->counts[key];
}

static void compare(struct run *run, int key)
{
    static struct disq_origin all[KEYS_MAX];
    struct disq_origin max;
    int best;

    expire(run);
    need(run, disq_counter_count(run->counter, run->prefixes[key], run->time_us) == run->counts[key],
         "count");
    if (draw(run, 100) > 0) /* the rest takes long */
        return;
    best = run->order[0];
    for (int i = 1; i < run->living; i++)
        best = run->counts[run->order[i]] > run->counts[best] ? run->order[i] : best;
    need(run, disq_counter_max(run->counter, run->time_us, &max) == (run->living > 0), "having a maximum");
    need(run, run->living == 0 || is_key(run, &max, best), "maximum");
    need(run, disq_counter_keys(run->counter, run->time_us, all, KEYS_MAX) == (size_t)run->living,
         "number of keys");
    for (int i = 0; i < run->living; i++)
        need(run, is_key(run, &all[i], run->order[i]), "order of keys");
}

/* Mostly by a tick; sometimes to where the oldest event leaves the window, beyond all of it, or back. */
static void move_time(struct run *run)
{
    int64_t window_us = run->course->window_us, odd = draw(run, 1000);
    bool jumps = window_us < INT32_MAX && draw(run, 1 + window_us / 100) == 0;

    if (odd == 0 && jumps)
        run->time_us = run->now_us + draw(run, INT64_C(1) << 31);
    else if (odd < 4 && jumps && run->oldest < run->end)
        run->time_us = run->events[run->oldest].at_us + window_us - 1 + draw(run, 3);
    else if (odd < 14)
        run->time_us = run->now_us - draw(run, 10);
    else if (draw(run, 100) < run->course->pace)
        run->time_us = run->now_us + 1;
}

static void follow(const struct course *course, bool is_exact, int64_t steps, uint64_t seed)
{
    struct run *run = calloc(1, sizeof(*run));

    if (run == NULL || (run->events = calloc((size_t)steps, sizeof(*run->events))) == NULL)
        abort();
    run->course = course;
    run->seed = seed;
    run->time_us = 1000;
    run->slots = is_exact ? course->window_us : DISQ_COUNTER_SLOTS;
    for (int i = 0; i < KEYS_MAX; i++)
        snprintf(run->prefixes[i], sizeof(run->prefixes[i]), "%08x", (unsigned)i * 2654435761U);
    need(run, (run->counter = disq_counter_new(course->window_us)) != NULL, "memory");
    for (int64_t i = 0; i < steps; i++) {
        move_time(run);
        add(run, (int)draw(run, 1 + draw(run, course->keys)));
        move_time(run);
        compare(run, (int)draw(run, course->keys));
    }
    disq_counter_free(run->counter);
    free(run->events);
    free(run);
}

int main(int argc, char **argv)
{
    int64_t steps = argc > 1 ? atoll(argv[1]) : 100000;
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    bool expires = argc < 4 || strcmp(argv[3], "no_expiry") != 0;

    for (size_t i = 0; i < sizeof(courses) / sizeof(courses[0]); i++)
        if (expires || courses[i].window_us == INT32_MAX)
            follow(&courses[i], argc > 3, steps, seed + i);
    return 0;
}
