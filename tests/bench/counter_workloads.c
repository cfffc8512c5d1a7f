/* SPDX-License-Identifier: MIT */
/* Workloads for the origin counter alone. count_incoming reproduces the Python case study (docs/overhead.md).
 * The others keep the window full, adding one job per microsecond and querying the maximum each time. */
#include "client/base/counter.h"
#include "tests/bench/workloads.h"

#include <stdio.h>
#include <string.h>

enum { KEYS_MAX = 100 };

struct fixture {
    struct disq_counter *counter;
    int64_t now_us;
    int keys;
    char names[KEYS_MAX][DISQ_PREFIX_LEN + 1];
};

static size_t fixture_bytes(void *ctx)
{
    const struct fixture *fixture = ctx;

    return disq_counter_memory_usage(fixture->counter);
}

static void add_and_query(void *ctx, int64_t units)
{
    struct fixture *fixture = ctx;
    struct disq_origin max;

    for (; units > 0; units--) {
        const char *name = fixture->names[fixture->now_us % fixture->keys];

        disq_counter_add(fixture->counter, name, ++fixture->now_us);
        disq_counter_get_top_origin(fixture->counter, fixture->now_us, &max);
    }
}

/* Fills the window, then adds each key once more so that the measured code does not need to allocate. */
static void fill_window(struct fixture *fixture, int window, int keys)
{
    struct disq_origin max;

    memset(fixture, 0, sizeof(*fixture));
    require((fixture->counter = disq_counter_new(window)) != NULL, "out of memory");
    fixture->keys = keys;
    for (int i = 0; i < keys; i++)
        snprintf(fixture->names[i], sizeof(fixture->names[i]), "%08x", (unsigned)i * 2654435761u);
    for (int i = 0; i < window + keys; i++) {
        const char *name = fixture->names[fixture->now_us % keys];

        require(disq_counter_add(fixture->counter, name, ++fixture->now_us) == 0, "out of memory");
    }
    disq_counter_get_top_origin(fixture->counter, fixture->now_us, &max);
}

static void measure_windows(int from, int to, int64_t units)
{
    static struct fixture fixture;

    for (int window = from; window <= to; window *= 10) {
        for (int keys = 1; keys <= KEYS_MAX; keys *= 10) {
            char name[100];

            snprintf(name, sizeof(name), "counter_%d_events_%d_key%s", window, keys, keys == 1 ? "" : "s");
            fill_window(&fixture, window, keys);
            workload_measure(name, add_and_query, &fixture, units, fixture_bytes);
            workload_measure(name, add_and_query, &fixture, 3 * units, fixture_bytes);
            disq_counter_free(fixture.counter);
        }
    }
}

static void workload_counter(int64_t units)
{
    measure_windows(100, 10000, units);
}

static void workload_counter_large(int64_t units)
{
    measure_windows(100000, 1000000, units);
}

/* ---- Case study: 10 keys, a 100 ms window, and a query every millisecond until all events expire ---- */

enum { WINDOW_US = 100000, EVENTS_PER_MS = 100 };

static void count_incoming(void *ctx, int64_t units)
{
    static const char keys[10][DISQ_PREFIX_LEN + 1] = {
        "00000001", "00000002", "00000003", "00000004", "00000005",
        "00000006", "00000007", "00000008", "00000009", "00000000",
    };
    struct disq_counter *counter = ctx;
    struct disq_origin max;
    int64_t now_us = 0;

    for (int64_t i = 0; i < units; i++) {
        now_us = i / EVENTS_PER_MS * 1000;
        disq_counter_add(counter, keys[i % 10], now_us);
    }
    while (disq_counter_get_top_origin(counter, now_us, &max))
        now_us += 1000;
}

static size_t counter_bytes(void *ctx)
{
    return disq_counter_memory_usage(ctx);
}

static void workload_count_incoming(int64_t units)
{
    for (int i = 0; i < 2; i++, units *= 3) {
        struct disq_counter *counter = disq_counter_new(WINDOW_US);

        require(counter != NULL, "out of memory");
        workload_measure("count_incoming", count_incoming, counter, units, counter_bytes);
        disq_counter_free(counter);
    }
}

static const struct workload workloads[] = {
    {"count_incoming", workload_count_incoming, 10000,
     "count events for 10 keys, then query until all expire"},
    {"counter", workload_counter, 3000, "add and query with 10^2 to 10^4 events and 1 to 100 keys"},
    {"counter_large", workload_counter_large, 3000, "add and query with 10^5 and 10^6 events"},
    {0},
};

int main(int argc, char **argv)
{
    return workload_main(workloads, argc, argv);
}
