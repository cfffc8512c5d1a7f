/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/failure.h"

#include "mockd/model/node/membership.h"

#include <assert.h>

enum { REPORT_TIMEOUTS = 2 }; /* lifetime of a failure report, in node timeouts */

enum health { HEALTH_WELL, HEALTH_SUSPECTED, HEALTH_FAILED };

static void set_peer_health(struct peer *peer, enum health health)
{
    static const char *const keywords[] = {
        [HEALTH_WELL] = "well", [HEALTH_SUSPECTED] = "fail?", [HEALTH_FAILED] = "fail"};

    assert(peer != peer->node->self && !peer->is_in_handshake);
    peer->is_suspected = health == HEALTH_SUSPECTED;
    peer->is_failed = health == HEALTH_FAILED;
    peer_log(peer, keywords[health]);
    membership_invalidate(peer->node);
}

void failure_mark_peer_suspected(struct peer *peer)
{
    if (!peer_is_failing(peer))
        set_peer_health(peer, HEALTH_SUSPECTED);
}

void failure_mark_peer_healthy(struct peer *peer)
{
    if (peer_is_failing(peer))
        set_peer_health(peer, HEALTH_WELL);
}

static struct fail_report *find_report(const struct peer *peer, const struct peer *by)
{
    for (size_t i = 0; i < peer->report_count; i++) {
        if (peer->reports[i].reporter == by)
            return &peer->reports[i];
    }
    return NULL;
}

/* Discards the reports about a peer that have expired or came from nodes that have since been forgotten. */
static void discard_stale_reports(struct peer *peer)
{
    const struct node *node = peer->node;
    int64_t oldest_ms = node_now_ms(node) - REPORT_TIMEOUTS * node_timeout_ms(node);
    size_t kept = 0;

    for (size_t i = 0; i < peer->report_count; i++) {
        struct fail_report report = peer->reports[i];

        if (report.at_ms >= oldest_ms && peer_find(node, report.reporter->id.text) == report.reporter)
            peer->reports[kept++] = report;
    }
    peer->report_count = kept;
}

/* Records a failure report. Marks the peer as failed and broadcasts FAIL if this node suspects it and a
 * majority of the cluster agrees (§7.6). */
void failure_report_add(struct peer *peer, const struct peer *by)
{
    struct fail_report *report = find_report(peer, by);
    struct message *message;
    size_t votes;
    size_t majority;

    if (report == NULL) {
        peer->reports = array_grow(peer->reports, peer->report_count, sizeof(*peer->reports));
        report = &peer->reports[peer->report_count++];
    }
    *report = (struct fail_report){.reporter = by, .at_ms = node_now_ms(peer->node)};
    discard_stale_reports(peer);

    if (!peer->is_suspected)
        return;
    votes = peer->report_count + 1; /* this node's own suspicion also counts */
    majority = membership_size(peer->node) / 2 + 1;
    if (votes < majority)
        return;

    set_peer_health(peer, HEALTH_FAILED);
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
        set_peer_health(peer, HEALTH_FAILED);
}
