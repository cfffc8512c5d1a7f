/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_FAILURE_H
#define MOCKD_MODEL_NODE_FAILURE_H

#include "mockd/model/node/message.h"

/* Failure detection (§7.6).
 *
 * An unresponsive node is first suspected (flag "fail?") and then marked as failed (flag "fail") once a
 * majority suspects it. In both states, the node receives no new replicas and HELLO deprioritizes it. */

/* Marks a peer as suspected. Called when the peer has not replied within the node timeout. */
void failure_mark_peer_suspected(struct peer *peer);

/* Marks a peer as healthy. Called when the peer replies with PONG. */
void failure_mark_peer_healthy(struct peer *peer);

/* These functions record or withdraw a report, gossiped by node `by`, that `peer` is failing. */
void failure_report_add(struct peer *peer, const struct peer *by);
void failure_report_remove(struct peer *peer, const struct peer *by);

message_fn failure_handle_fail_message;

#endif
