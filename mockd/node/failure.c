/* SPDX-License-Identifier: MIT */
#include "mockd/node/failure.h"

#include "mockd/node/membership.h"

#include <assert.h>

enum { REPORT_TIMEOUTS = 2 }; /* lifetime of a failure report, in node timeouts */

static void set_peer_health(struct peer *peer, bool is_suspected, bool is_failed)
{
    assert(peer != peer->node->self && !peer->is_in_handshake);
    peer->is_suspected = is_suspected;
    peer->is_failed = is_failed;
    peer_log(peer, is_failed ? "fail" : is_suspected ? "fail?" : "well");
    membership_invalidate(peer->node);
}

void failure_mark_peer_suspected(struct peer *peer)
{
    if (!peer_is_failing(peer))
        set_peer_health(peer, true, false);
}

void failure_mark_peer_healthy(struct peer *peer)
{
    if (peer_is_failing(peer))
        set_peer_health(peer, false, false);
}

static struct fail_report *find_report(const struct peer *peer, const struct peer *by)
{
    for (size_t i = 0; i < peer->report_count; i++)
        if (peer->reports[i].reporter == by)
            return &peer->reports[i];
    return NULL;
}

/* Records a failure report and discards reports that have expired or came from forgotten nodes. Marks the
 * peer as failed if this node suspects it and a majority of the cluster agrees. */
void failure_report_add(struct peer *peer, const struct peer *by)
{
    int64_t now_ms = node_now_ms(peer->node);
    int64_t oldest_ms = now_ms - REPORT_TIMEOUTS * node_timeout_ms(peer->node);
    struct fail_report *report = find_report(peer, by);
    struct message *message;
    size_t kept = 0;

    if (report == NULL) {
        peer->reports = xrealloc(peer->reports, (peer->report_count + 1) * sizeof(*peer->reports));
        report = &peer->reports[peer->report_count++];
    }
    *report = (struct fail_report){by, now_ms};
    for (size_t i = 0; i < peer->report_count; i++)
        if (peer->reports[i].at_ms >= oldest_ms &&
            peer_find(peer->node, peer->reports[i].reporter->id.text) == peer->reports[i].reporter)
            peer->reports[kept++] = peer->reports[i];
    peer->report_count = kept;
    if (!peer->is_suspected || kept + 1 < membership_size(peer->node) / 2 + 1)
        return;
    set_peer_health(peer, false, true);
    message = message_new(MSG_FAIL);
    message->node_id = peer->id;
    message_broadcast(peer->node, message);
}

void failure_report_remove(struct peer *peer, const struct peer *by)
{
    struct fail_report *report = find_report(peer, by);

    if (report != NULL)
        *report = peer->reports[--peer->report_count];
}

/* Handles FAIL by marking the peer as failed, even if it is reachable. Its next PONG clears the flag. */
void failure_handle_fail_message(struct node *node, struct peer *sender, const struct message *message)
{
    struct peer *peer = peer_find_established(node, message->node_id.text);

    if (peer != NULL && peer != node->self && !peer->is_failed)
        set_peer_health(peer, false, true);
}
