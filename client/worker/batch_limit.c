/* SPDX-License-Identifier: MIT */
#include "client/worker/batch_limit.h"

/* Batches that are cut off further apart than this are unrelated. It is twice the default RETRY. */
#define MAX_CUT_OFF_INTERVAL_US INT64_C(600000000)

/* Returns true if the reply arrived within 1/`divisor` of the timeout. */
static bool arrived_within(const struct disq_call *getjob, int64_t divisor)
{
    int64_t took_ms = (getjob->client->now_us - getjob->started_at_us) / 1000;

    /* The time that a reply in one piece takes says nothing about the bandwidth. */
    if (!getjob->had_partial_reply || getjob->timeout_ms == DISQ_NO_TIMEOUT)
        return true;
    return took_ms <= getjob->timeout_ms / divisor;
}

void disq_batch_limit_on_reply(struct batch_limit *limit, const struct disq_call *getjob, int64_t received)
{
    /* Jobs get no heartbeats until their whole batch has arrived, so avoid another long download. */
    if (!arrived_within(getjob, 1)) {
        limit->count = received > 1 ? received / 2 : 1;
        return;
    }

    /* Grow only if a reply of twice the size would still arrive well within the timeout. */
    if (2 * received <= limit->count || !arrived_within(getjob, 3))
        return;

    limit->count = 2 * received;
    if (getjob->client->now_us < limit->ceiling_until_us)
        limit->count = disq_min(limit->count, limit->ceiling);
}

void disq_batch_limit_on_failure(struct batch_limit *limit, const struct disq_call *getjob, int64_t requested)
{
    int64_t now_us = getjob->client->now_us;
    int64_t interval_us = now_us - limit->cut_off_at_us;
    bool is_recurring = limit->cut_off_at_us != 0 && interval_us <= MAX_CUT_OFF_INTERVAL_US;

    if (getjob->rc != DISQ_TIMEOUT || !getjob->had_partial_reply) {
        limit->count = 1;
        return;
    }

    limit->ceiling = requested > 1 ? requested / 2 : 1;
    limit->count = limit->ceiling;
    limit->cut_off_at_us = now_us;

    /* The lost jobs return after their RETRY. If small jobs raised the limit meanwhile, the large ones would
     * be cut off every time, so keep it down until after they are next expected. */
    if (is_recurring && now_us + 2 * interval_us > limit->ceiling_until_us)
        limit->ceiling_until_us = now_us + 2 * interval_us;
}

int64_t disq_batch_limit_for_speed(int64_t old_limit, int64_t job_count, int64_t took_us)
{
    int64_t limit = disq_max(old_limit, 2 * job_count);

    if (took_us == 0)
        return limit;
    return disq_max(disq_min(limit, job_count * 1000000 / took_us), 1);
}
