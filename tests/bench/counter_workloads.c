/* SPDX-License-Identifier: MIT */
/* The counter alone: as the case study used it, and with a full window, where each microsecond a job is
 * counted and the node with the most jobs is asked for. */
#include "client/base/counter.h"
#include "tests/bench/workloads.h"

#include <stdio.h>
#include <string.h>

enum { KEYS_MAX = 100 };

struct steady {
    struct disq_counter *counter;
    int64_t now_us;
    int keys;
    char names[KEYS_MAX][DISQ_PREFIX_SIZE + 1];
};

static size_t steady_bytes(void *ctx)
{
    const struct steady *steady = ctx;

    return disq_counter_size_bytes(steady->counter);
}

static void add_and_ask(void *ctx, int64_t units)
{
    struct steady *steady = ctx;
    struct disq_origin max;

    for (; units > 0; units--) {
        const char *name = steady->names[steady->now_us % steady->keys];

        disq_counter_add(steady->counter, name, ++steady->now_us);
        disq_counter_max(steady->counter, steady->now_us, &max);
    }
}

/* A full window, and each key once more, after which nothing has to grow. */
static void fill(struct steady *steady, int window, int keys)
{
    struct disq_origin max;

    memset(steady, 0, sizeof(*steady));
    load_need((steady->counter = disq_counter_new(window)) != NULL, "out of memory");
    steady->keys = keys;
    for (int i = 0; i < keys; i++)
        snprintf(steady->names[i], sizeof(steady->names[i]), "%08x", (unsigned)i * 2654435761u);
    for (int i = 0; i < window + keys; i++) {
        const char *name = steady->names[steady->now_us % keys];

        load_need(disq_counter_add(steady->counter, name, ++steady->now_us) == 0, "out of memory");
    }
    disq_counter_max(steady->counter, steady->now_us, &max);
}

static void measure_windows(int from, int to, int64_t units)
{
    static struct steady steady;

    for (int window = from; window <= to; window *= 10) {
        for (int keys = 1; keys <= KEYS_MAX; keys *= 10) {
            char name[100];

            snprintf(name, sizeof(name), "counter_%d_events_%d_key%s", window, keys, keys == 1 ? "" : "s");
            fill(&steady, window, keys);
            load_measure(name, add_and_ask, &steady, units, steady_bytes);
            load_measure(name, add_and_ask, &steady, 3 * units, steady_bytes);
            disq_counter_free(steady.counter);
        }
    }
}

static void load_counter(int64_t units)
{
    measure_windows(100, 10000, units);
}

static void load_counter_large(int64_t units)
{
    measure_windows(100000, 1000000, units);
}

/* ---- As in the study: ten keys, a window of 0.1 s, and max every millisecond until all has expired ---- */

enum { WINDOW_US = 100000, EVENTS_A_MS = 100 };

static void count_incoming(void *ctx, int64_t units)
{
    static const char keys[10][DISQ_PREFIX_SIZE + 1] = {
        "00000001", "00000002", "00000003", "00000004", "00000005",
        "00000006", "00000007", "00000008", "00000009", "00000000",
    };
    struct disq_counter *counter = ctx;
    struct disq_origin max;
    int64_t now_us = 0;

    for (int64_t i = 0; i < units; i++) {
        now_us = i / EVENTS_A_MS * 1000;
        disq_counter_add(counter, keys[i % 10], now_us);
    }
    while (disq_counter_max(counter, now_us, &max))
        now_us += 1000;
}

static size_t counter_bytes(void *ctx)
{
    return disq_counter_size_bytes(ctx);
}

static void load_count_incoming(int64_t units)
{
    for (int i = 0; i < 2; i++, units *= 3) {
        struct disq_counter *counter = disq_counter_new(WINDOW_US);

        load_need(counter != NULL, "out of memory");
        load_measure("count_incoming", count_incoming, counter, units, counter_bytes);
        disq_counter_free(counter);
    }
}

static const struct load loads[] = {
    {"count_incoming", load_count_incoming, 10000, "an event of ten keys in turn, till all have expired"},
    {"counter", load_counter, 3000, "one add and max in windows of 10^2 to 10^4 events, 1 to 100 keys"},
    {"counter_large", load_counter_large, 3000, "the same in windows of 10^5 and 10^6 events"},
    {0},
};

int main(int argc, char **argv)
{
    return load_main(loads, argc, argv);
}
