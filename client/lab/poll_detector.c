/* SPDX-License-Identifier: MIT */
#include "client/lab/poll_detector.h"

#include <string.h>

enum {
    FRUITLESS_POLLS_MAX = 1000,
    /* Starting a call reads the clock, so this far exceeds max_pending's default. */
    FREE_CLOCK_READS = 1000000,
    MIN_POLL_STEP_US = 10,
};

/* Returns true if the DISQ_ID_LEN bytes at `text` look like D-dcb833cf-8YL1NT17e9+wsA/09NqxscQI-05a1. */
static bool is_job_id(const char *text)
{
    if (text[0] != 'D' || text[1] != '-')
        return false;
    return text[2 + DISQ_PREFIX_LEN] == '-' && text[DISQ_ID_LEN - 5] == '-';
}

static bool is_recent_job(const struct poll_detector *detector, const char *id)
{
    for (size_t i = 0; i < RECENT_JOBS_MAX; i++) {
        if (memcmp(detector->recent_jobs[i], id, DISQ_ID_LEN) == 0)
            return true;
    }
    return false;
}

/* Records progress if the bytes mention a job that was not seen recently. */
static void look_for_progress(struct poll_detector *detector, const char *bytes, size_t size)
{
    for (size_t at = 0; at + DISQ_ID_LEN <= size; at++) {
        if (!is_job_id(bytes + at) || is_recent_job(detector, bytes + at))
            continue;

        memcpy(detector->recent_jobs[detector->next_recent_job], bytes + at, DISQ_ID_LEN);
        detector->next_recent_job = (detector->next_recent_job + 1) % RECENT_JOBS_MAX;
        detector->stale_exchanges = 0;
        detector->polled_us = 0;
        return;
    }
}

void poll_detector_on_send(struct poll_detector *detector, const char *bytes, ssize_t result)
{
    if (result <= 0)
        return;

    detector->empty_reads = 0;
    detector->is_awaiting_reply = true;
    look_for_progress(detector, bytes, (size_t)result);
}

void poll_detector_on_recv(struct poll_detector *detector, const char *bytes, ssize_t result)
{
    if (result <= 0) {
        detector->empty_reads++;
        return;
    }
    detector->empty_reads = 0;

    /* A long reply takes many reads, but is only one exchange. */
    if (detector->is_awaiting_reply)
        detector->stale_exchanges++;
    detector->is_awaiting_reply = false;
    look_for_progress(detector, bytes, (size_t)result);
}

int64_t poll_detector_on_clock_read(struct poll_detector *detector, int64_t now_us)
{
    bool has_waited = now_us != detector->now_us;
    int64_t step_us = 0;

    if (has_waited) {
        detector->clock_reads = 0;
        detector->polled_us = 0;
        detector->empty_reads = 0;
        detector->stale_exchanges = 0;
    }
    detector->clock_reads++;

    if (detector->empty_reads > FRUITLESS_POLLS_MAX || detector->stale_exchanges > FRUITLESS_POLLS_MAX) {
        /* A step of a thousandth of the time spent polling limits the overshoot to that fraction. */
        step_us = MIN_POLL_STEP_US + detector->polled_us / 1000;
        detector->polled_us += step_us;
    } else if (detector->clock_reads > FREE_CLOCK_READS) {
        step_us = 1; /* the client may be spinning on the clock alone */
    }

    detector->now_us = now_us + step_us;
    return step_us;
}
