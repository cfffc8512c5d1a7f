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

/* Records progress unless the bytes were seen before. */
static void check_for_novelty(struct poll_detector *detector, const char *bytes, size_t size)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */
    size_t bit;

#pragma GCC unroll 8
    for (size_t i = 0; i < size; i++)
        hash = (hash ^ (unsigned char)bytes[i]) * UINT64_C(0x100000001b3);
    bit = (size_t)((hash ^ (hash >> 32)) % SEEN_BITS);

    if (detector->seen[bit / 8] & (1u << (bit % 8)))
        return;

    /* A collision hides progress. At most half of the bits are set, so a long run of them is implausible. */
    if (detector->seen_count == SEEN_BITS / 2) {
        memset(detector->seen, 0, sizeof(detector->seen));
        detector->seen_count = 0;
    }
    detector->seen[bit / 8] |= (uint8_t)(1u << (bit % 8));
    detector->seen_count++;

    detector->stale_exchanges = 0;
    detector->polled_us = 0;
}

/* Records progress if the bytes mention a new job. */
static void check_for_new_jobs(struct poll_detector *detector, const char *bytes, size_t size)
{
    for (size_t at = 0; at + DISQ_ID_LEN <= size; at++) {
        const char *candidate = memchr(bytes + at, 'D', size - DISQ_ID_LEN - at + 1);

        if (candidate == NULL)
            return;
        if (is_job_id(candidate))
            check_for_novelty(detector, candidate, DISQ_ID_LEN);
        at = (size_t)(candidate - bytes);
    }
}

void poll_detector_on_send(struct poll_detector *detector, const char *bytes, ssize_t result)
{
    if (result <= 0)
        return;

    detector->empty_reads = 0;
    detector->is_awaiting_reply = true;
    check_for_novelty(detector, bytes, (size_t)result);
}

void poll_detector_on_recv(struct poll_detector *detector, const char *bytes, ssize_t result)
{
    detector->has_read = true;
    if (result <= 0) {
        detector->empty_reads++;
        return;
    }
    detector->empty_reads = 0;

    /* A long reply takes many reads, but is only one exchange. */
    if (detector->is_awaiting_reply)
        detector->stale_exchanges++;
    detector->is_awaiting_reply = false;
    check_for_new_jobs(detector, bytes, (size_t)result);
}

static bool is_polling(const struct poll_detector *detector)
{
    /* A client that has stopped polling may read the clock many times before its next I/O resets the counts.
     */
    if (!detector->has_read)
        return false;
    return detector->empty_reads > FRUITLESS_POLLS_MAX || detector->stale_exchanges > FRUITLESS_POLLS_MAX;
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

    if (is_polling(detector)) {
        /* A step of a thousandth of the time spent polling limits the overshoot to that fraction. */
        step_us = MIN_POLL_STEP_US + detector->polled_us / 1000;
        detector->polled_us += step_us;
    } else if (detector->clock_reads > FREE_CLOCK_READS) {
        step_us = 1; /* the client may be spinning on the clock alone */
    }

    detector->has_read = false;
    detector->now_us = now_us + step_us;
    return step_us;
}
