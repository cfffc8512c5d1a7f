/* SPDX-License-Identifier: MIT */
/* Applies random operations to a counter and to a simple reference model, and compares the results. Run it as
 * `lockstep STEPS SEED [exact]`. Pass `exact` if the counter expires jobs individually, not in slots. */
#include "client/base/counter.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { KEYS_MAX = 5000 };

static const struct config {
    int64_t window_us;
    int keys;
    int tick_percent; /* percentage of steps that advance the clock */
} configs[] = {
    {1, 3, 50},       {2, 1, 60},        {7, 10, 90},           {10, 1, 20},   {20, 70, 5},
    {50, 1000, 100},  {65, 65, 100},     {100, 3, 50},          {300, 64, 10}, {1000, 1000, 100},
    {5000, 200, 100}, {4500, 5000, 100}, {INT32_MAX, 300, 100},
};

struct run {
    const struct config *config;
    struct disq_counter *counter;
    char prefixes[KEYS_MAX][DISQ_PREFIX_LEN + 1];
    uint64_t seed;
    int64_t time_us; /* current clock reading, which may go backward */

    /* Reference model: a plain list of events. */
    int64_t slots;  /* number of slots per window */
    int64_t now_us; /* latest timestamp seen */
    struct event {
        int key;
        int64_t at_us;
    } * events;
    size_t oldest, end;
    int64_t counts[KEYS_MAX];
    int order[KEYS_MAX]; /* keys that have events, in insertion order */
    int live_keys;
};

static int64_t random_below(struct run *run, int64_t limit)
{
    run->seed = run->seed * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (int64_t)((run->seed >> 33) % (uint64_t)limit);
}

static void check(const struct run *run, bool condition, const char *label)
{
    if (condition)
        return;
    fprintf(stderr, "lockstep: window %" PRId64 ", job %zu: %s differs from the model\n",
            run->config->window_us, run->end, label);
    exit(1);
}

static int64_t slot_of(const struct run *run, int64_t at_us)
{
    return at_us * run->slots / run->config->window_us;
}

/* Removes expired events from the model, along with any keys that have no events left. */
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
        memmove(&run->order[i], &run->order[i + 1], (size_t)(--run->live_keys - i) * sizeof(*run->order));
    }
}

static void add(struct run *run, int key)
{
    expire(run);
    run->events[run->end++] = (struct event){key, run->now_us};
    if (run->counts[key]++ == 0)
        run->order[run->live_keys++] = key;
    check(run, disq_counter_add(run->counter, run->prefixes[key], run->time_us) == 0, "allocation result");
}

static bool origin_matches(const struct run *run, const struct disq_origin *origin, int key)
{
    return strcmp(origin->prefix, run->prefixes[key]) == 0 && origin->jobs == run->counts[key];
}

static void compare(struct run *run, int key)
{
    static struct disq_origin all[KEYS_MAX];
    struct disq_origin max;
    int best;

    expire(run);
    check(run, disq_counter_get_job_count(run->counter, run->prefixes[key], run->time_us) == run->counts[key],
          "count");
    if (random_below(run, 100) > 0) /* the remaining checks are slow, so run them on 1% of steps */
        return;
    best = run->order[0];
    for (int i = 1; i < run->live_keys; i++)
        best = run->counts[run->order[i]] > run->counts[best] ? run->order[i] : best;
    check(run, disq_counter_get_top_origin(run->counter, run->time_us, &max) == (run->live_keys > 0),
          "presence of a maximum");
    check(run, run->live_keys == 0 || origin_matches(run, &max, best), "maximum");
    check(run, disq_counter_list_origins(run->counter, run->time_us, all, KEYS_MAX) == (size_t)run->live_keys,
          "number of keys");
    for (int i = 0; i < run->live_keys; i++)
        check(run, origin_matches(run, &all[i], run->order[i]), "key order");
}

/* Moves the clock, usually by at most one tick. Occasionally moves it backward, to the expiry time of the
 * oldest event, or far past the end of the window. */
static void move_clock(struct run *run)
{
    int64_t window_us = run->config->window_us, roll = random_below(run, 1000);
    bool jumps = window_us < INT32_MAX && random_below(run, 1 + window_us / 100) == 0;

    if (roll == 0 && jumps)
        run->time_us = run->now_us + random_below(run, INT64_C(1) << 31);
    else if (roll < 4 && jumps && run->oldest < run->end)
        run->time_us = run->events[run->oldest].at_us + window_us - 1 + random_below(run, 3);
    else if (roll < 14)
        run->time_us = run->now_us - random_below(run, 10);
    else if (random_below(run, 100) < run->config->tick_percent)
        run->time_us = run->now_us + 1;
}

static void run_config(const struct config *config, bool is_exact, int64_t steps, uint64_t seed)
{
    struct run *run = calloc(1, sizeof(*run));

    if (run == NULL || (run->events = calloc((size_t)steps, sizeof(*run->events))) == NULL)
        abort();
    run->config = config;
    run->seed = seed;
    run->time_us = 1000;
    run->slots = is_exact ? config->window_us : DISQ_COUNTER_SLOTS;
    for (int i = 0; i < KEYS_MAX; i++)
        snprintf(run->prefixes[i], sizeof(run->prefixes[i]), "%08x", (unsigned)i * 2654435761U);
    check(run, (run->counter = disq_counter_new(config->window_us)) != NULL, "allocation result");
    for (int64_t i = 0; i < steps; i++) {
        move_clock(run);
        add(run, (int)random_below(run, 1 + random_below(run, config->keys)));
        move_clock(run);
        compare(run, (int)random_below(run, config->keys));
    }
    disq_counter_free(run->counter);
    free(run->events);
    free(run);
}

int main(int argc, char **argv)
{
    int64_t steps = argc > 1 ? atoll(argv[1]) : 100000;
    uint64_t seed = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;

    for (size_t i = 0; i < sizeof(configs) / sizeof(configs[0]); i++)
        run_config(&configs[i], argc > 3, steps, seed + i);
    return 0;
}
