/* SPDX-License-Identifier: MIT */
#include "scn/sweep/refusal.h"

/* Returns the number of requests that the test had sent when the refusal began. */
static int64_t count_requests_before_refusal(const struct trial *trial, const struct value *requests)
{
    for (size_t i = 0; i < requests->count; i++) {
        if (bytes_equal_text(value_get_field(&requests->items[i], "fault")->text, trial->step))
            return (int64_t)i + 1;
    }
    return 0;
}

/* Returns a request on the first connection that was opened after `earlier_requests` and has any, or NULL. */
static const struct value *find_next_connection(const struct value *requests, int64_t earlier_requests)
{
    const struct value *first = NULL;

    for (size_t i = 0; i < requests->count; i++) {
        const struct value *request = &requests->items[i];
        int64_t connection = value_get_field(request, "conn")->integer;

        if (value_get_field(request, "opened-after")->integer < earlier_requests)
            continue;
        if (first == NULL || connection < value_get_field(first, "conn")->integer)
            first = request;
    }
    return first;
}

bool refusal_met_no_attempt(struct tcp_counters before)
{
    struct tcp_counters after = tcp_counters_read();
    bool has_counters = after.attempts > 0; /* scn itself has connected to mockd */

    /* Other processes share the counters, so these can prove a miss, but not the opposite. */
    return has_counters && after.failures == before.failures;
}

bool refusal_was_missed(const struct trial *trial, const struct value *requests, struct tcp_counters before)
{
    if (refusal_met_no_attempt(before))
        return true;

    /* A script that waits for the port uses up the refusal, and closes its connection without a request.
     * A client's spare connection stays open. */
    int64_t earlier_requests = count_requests_before_refusal(trial, requests);
    const struct value *next = find_next_connection(requests, earlier_requests);

    return next != NULL && value_get_field(next, "probed-after")->integer >= earlier_requests;
}

bool refusal_was_bypassed(const struct trial *trial, const struct value *requests)
{
    const struct value *next = find_next_connection(requests, count_requests_before_refusal(trial, requests));

    if (next == NULL)
        return true;
    return trial->fault.kind->site == BEFORE_CONNECTION &&
           !bytes_equal(value_get_field(next, "node")->text, trial->fault.nodes);
}
