/* SPDX-License-Identifier: MIT */
#include "scn/sweep/refusal.h"

#include <sys/param.h>

/* Returns the number of requests that the test had sent when the refusal began. */
static int64_t count_requests_before_refusal(const struct trial *trial, const struct value *requests)
{
    for (size_t i = 0; i < requests->count; i++) {
        if (bytes_equal_text(value_get_field(&requests->items[i], "fault")->text, trial->step))
            return (int64_t)i + 1;
    }
    return 0;
}

/* The connections with requests on either side of the refusal's start. Connections are numbered from 1 in
 * the order in which they were opened, including those without requests. */
struct boundary {
    int64_t last_before;     /* 0 if there is none */
    int64_t first_after;     /* 0 if there is none */
    struct bytes node_after; /* the node of `first_after`, or empty */
};

static struct boundary find_boundary(const struct trial *trial, const struct value *requests)
{
    int64_t earlier_requests = count_requests_before_refusal(trial, requests);
    struct boundary boundary = {.node_after = bytes_of("")};

    for (size_t i = 0; i < requests->count; i++) {
        const struct value *request = &requests->items[i];
        int64_t connection = value_get_field(request, "live-conn")->integer;

        if (value_get_field(request, "opened-after")->integer < earlier_requests) {
            boundary.last_before = MAX(boundary.last_before, connection);
        } else if (boundary.first_after == 0 || connection < boundary.first_after) {
            boundary.first_after = connection;
            boundary.node_after = value_get_field(request, "node")->text;
        }
    }
    return boundary;
}

bool refusal_was_missed(const struct trial *trial, const struct value *requests, struct tcp_counters before)
{
    struct tcp_counters after = tcp_counters_read();
    bool has_counters = after.attempts != before.attempts;

    /* Other processes share the counters, so these can prove a miss, but not the opposite. */
    if (has_counters && after.failures == before.failures)
        return true;

    /* A script that waits for the port uses up the refusal, and leaves a connection without requests. */
    struct boundary boundary = find_boundary(trial, requests);

    return boundary.first_after > boundary.last_before + 1;
}

bool refusal_was_bypassed(const struct trial *trial, const struct value *requests)
{
    struct bytes node = find_boundary(trial, requests).node_after;

    if (node.size == 0)
        return true;
    return trial->fault.kind->site == BEFORE_CONNECTION && !bytes_equal(node, trial->fault.nodes);
}
