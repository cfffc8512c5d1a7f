/* SPDX-License-Identifier: MIT */
#include "scn/sweep/overlap.h"

#include "scn/sweep/scheduler.h"
#include "scn/sweep/slot.h"

#include <assert.h>
#include <poll.h>

enum {
    JUDGED_RUNS = 2,
    RUNS_MAX = 8,            /* including the frozen ones */
    RESERVED_RUNS = 2,       /* frozen runs that start only once the judged runs have sent their requests */
    STARTS_PER_BASELINE = 4, /* number of frozen runs that start within the duration of the baseline */
};

static_assert((int)RUNS_MAX <= (int)SLOTS_PER_JOB, "every run needs a slot");

/* The run at each index uses the slot at the same index. */
struct overlap {
    struct trial runs[RUNS_MAX];
    size_t count;
};

static void start_run(struct sweep *sweep, struct overlap *overlap, const char *step)
{
    struct trial *run = &overlap->runs[overlap->count];

    *run =
        (struct trial){.title = "", .step = step, .request_command = bytes_of(""), .is_overlap_check = true};
    if (slot_start(sweep, &sweep->slots[overlap->count], run))
        overlap->count++;
}

/* Waits briefly, and polls all runs. Returns true if any of the first `count` is still running, unless the
 * sweep must end. */
static bool poll_runs(struct sweep *sweep, const struct overlap *overlap, size_t count)
{
    bool is_running = false;

    poll(NULL, 0, POLL_INTERVAL_MS);
    for (size_t i = 0; i < overlap->count; i++) {
        struct slot *slot = &sweep->slots[i];

        if (slot->trial != NULL && !slot_is_done(sweep, slot) && i < count)
            is_running = true;
    }
    return is_running && sweep->error.size == 0 && !scheduler_is_stopped(sweep);
}

/* Returns true if each judged run has sent as many requests as the baseline. */
static bool have_sent_all_requests(struct sweep *sweep)
{
    struct arena arena = {0};
    bool have_sent_all = true;

    for (size_t i = 0; i < JUDGED_RUNS && have_sent_all; i++) {
        struct value last =
            server_query(&sweep->slots[i].server, &arena, "requests %zu", sweep->plan.request_count - 1);

        have_sent_all = last.count > 0;
    }
    arena_fini(&arena);
    return have_sent_all;
}

static void thaw_cluster(struct sweep *sweep, struct slot *slot)
{
    for (struct bytes nodes = bytes_of(sweep->plan.nodes); nodes.size > 0;) {
        struct bytes node = bytes_next_token(&nodes, ' ');

        /* Unlike a plain `thaw`, this is not an error if the test has taken the node down. */
        server_query(&slot->server, &sweep->plan.arena, "after 1us thaw %.*s", BYTES_ARG(node));
    }
}

static void run_side_by_side(struct sweep *sweep, struct overlap *overlap)
{
    const char *freeze = text_format(&sweep->plan.arena, "freeze %s", sweep->plan.nodes);
    int64_t interval_us = sweep->baseline_us / STARTS_PER_BASELINE;
    size_t runs_max = RUNS_MAX - RESERVED_RUNS;
    int64_t next_start_us;

    for (int i = 0; i < JUDGED_RUNS; i++)
        start_run(sweep, overlap, "");

    next_start_us = real_now_us() + interval_us;
    while (poll_runs(sweep, overlap, JUDGED_RUNS)) {
        /* A reset does the most harm after a run's work, whose timing depends on the machine's load. */
        if (runs_max < RUNS_MAX && have_sent_all_requests(sweep)) {
            runs_max = RUNS_MAX;
            next_start_us = real_now_us();
        }

        if (overlap->count < runs_max && real_now_us() >= next_start_us) {
            start_run(sweep, overlap, freeze);
            next_start_us += interval_us;
        }
    }

    for (size_t i = JUDGED_RUNS; i < overlap->count; i++)
        thaw_cluster(sweep, &sweep->slots[i]);
    while (poll_runs(sweep, overlap, RUNS_MAX))
        continue;
}

/* Returns true if a run took so much longer than the baseline to send its first request that it could have
 * missed a refusal, as when runs queue for a build lock. */
static bool has_started_late(const struct sweep *sweep, const struct slot *slot)
{
    return slot_get_request_time_ms(slot, 0) > 2 * sweep->plan.startup_ms + REFUSAL_MS;
}

void overlap_check(struct sweep *sweep)
{
    struct overlap overlap = {0};

    /* Starting a server later would delay its run. */
    while (sweep->slot_count < RUNS_MAX) {
        if (scheduler_add_slot(sweep) == NULL)
            return;
    }

    run_side_by_side(sweep, &overlap);

    for (size_t i = 0; i < overlap.count; i++) {
        struct slot *slot = &sweep->slots[i];

        if (i < JUDGED_RUNS && (trial_has_failed(&overlap.runs[i]) || has_started_late(sweep, slot))) {
            sweep->options.jobs = 1;
            sweep->serial_reason = "fault-free runs side by side failed or were delayed";
        }

        slot->trial = NULL; /* still set if the sweep was stopped */
        trial_reset(&overlap.runs[i]);
    }
}
