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
    } *events;
    size_t oldest; /* index of the first event that has not expired */
    size_t end;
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

static void remove_key(struct run *run, int key)
{
    int kept = 0;

    for (int i = 0; i < run->live_keys; i++)
        if (run->order[i] != key)
            run->order[kept++] = run->order[i];
    run->live_keys = kept;
}

/* Removes expired events from the model, along with any keys that have no events left. */
static void expire(struct run *run)
{
    if (run->time_us > run->now_us)
        run->now_us = run->time_us;

    for (; run->oldest < run->end; run->oldest++) {
        const struct event *event = &run->events[run->oldest];

        if (slot_of(run, run->now_us) - slot_of(run, event->at_us) < run->slots)
            return;
        run->counts[event->key]--;
        if (run->counts[event->key] == 0)
            remove_key(run, event->key);
    }
}

static void add(struct run *run, int key)
{
    expire(run);
    run->events[run->end++] = (struct event){key, run->now_us};
    if (run->counts[key] == 0)
        run->order[run->live_keys++] = key;
    run->counts[key]++;
    check(run, disq_counter_add(run->counter, run->prefixes[key], run->time_us) == 0, "allocation result");
}

static bool origin_matches(const struct run *run, const struct disq_origin *origin, int key)
{
    return strcmp(origin->prefix, run->prefixes[key]) == 0 && origin->jobs == run->counts[key];
}

static void compare_top_origin(struct run *run)
{
    struct disq_origin top;
    bool has_top = disq_counter_get_top_origin(run->counter, run->time_us, &top);
    int top_key = run->order[0];

    for (int i = 1; i < run->live_keys; i++)
        if (run->counts[run->order[i]] > run->counts[top_key])
            top_key = run->order[i];

    check(run, has_top == (run->live_keys > 0), "presence of a maximum");
    if (has_top)
        check(run, origin_matches(run, &top, top_key), "maximum");
}

static void compare_origin_list(struct run *run)
{
    static struct disq_origin origins[KEYS_MAX];
    size_t count = disq_counter_list_origins(run->counter, run->time_us, origins, KEYS_MAX);

    check(run, count == (size_t)run->live_keys, "number of keys");
    for (int i = 0; i < run->live_keys; i++)
        check(run, origin_matches(run, &origins[i], run->order[i]), "key order");
}

static void compare(struct run *run, int key)
{
    expire(run);

    /* These comparisons are slow, so run them on 1% of steps. Every query must expire old jobs, but only the
     * first one finds any, so they take turns at going first. */
    if (random_below(run, 100) == 0) {
        if (run->end % 2 == 0) {
            compare_top_origin(run);
            compare_origin_list(run);
        } else {
            compare_origin_list(run);
            compare_top_origin(run);
        }
    }

    int64_t count = disq_counter_get_job_count(run->counter, run->prefixes[key], run->time_us);

    check(run, count == run->counts[key], "count");
}

/* Moves the clock, usually by at most one tick. Occasionally moves it backward, to the expiry time of the
 * oldest event, or far past the end of the window. */
static void move_clock(struct run *run)
{
    /* Cumulative chances out of 1000. If a move is not possible, the next one takes its place. */
    enum { FAR_JUMP = 1, EXPIRY_JUMP = FAR_JUMP + 3, BACKWARD = EXPIRY_JUMP + 10 };
    int64_t roll = random_below(run, 1000);
    int64_t window_us = run->config->window_us;

    /* Jumps expire jobs, so make them rarer for a long window, which takes more steps to fill. */
    bool may_jump = window_us < INT32_MAX && random_below(run, 1 + window_us / 100) == 0;

    if (roll < FAR_JUMP && may_jump)
        run->time_us = run->now_us + random_below(run, INT64_C(1) << 31);
    else if (roll < EXPIRY_JUMP && may_jump && run->oldest < run->end)
        run->time_us = run->events[run->oldest].at_us + window_us - 1 + random_below(run, 3);
    else if (roll < BACKWARD)
        run->time_us = run->now_us - random_below(run, 10);
    else if (random_below(run, 100) < run->config->tick_percent)
        run->time_us = run->now_us + 1;
}

static void run_config(const struct config *config, bool is_exact, int64_t steps, uint64_t seed)
{
    struct run *run = calloc(1, sizeof(*run));
    struct event *events = calloc((size_t)steps, sizeof(*events));

    if (run == NULL || events == NULL)
        abort();
    run->events = events;
    run->config = config;
    run->seed = seed;
    run->time_us = 1000;
    run->slots = is_exact ? config->window_us : DISQ_COUNTER_SLOTS;
    for (int i = 0; i < KEYS_MAX; i++)
        snprintf(run->prefixes[i], sizeof(run->prefixes[i]), "%08x", (unsigned)i * 2654435761U);
    run->counter = disq_counter_new(config->window_us);
    check(run, run->counter != NULL, "allocation result");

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
