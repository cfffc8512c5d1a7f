/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_HEARTBEAT_H
#define MOCKD_MODEL_NODE_HEARTBEAT_H

#include "mockd/model/node/message.h"
#include "mockd/model/node/node.h"

/* Heartbeats (PING, PONG and MEET), gossip and the cluster timer (§7.5, §7.6).
 *
 * Disque ticks every 100 ms. mockd skips idle ticks and arms the timer only to connect, send a scheduled
 * PING, suspect a peer, or ping a random node (every tenth tick). A node without peers never ticks. */

/* Initializes node->heartbeat without arming it. */
void heartbeat_init(struct node *node);

/* Starts the heartbeat timer at node startup. As in Disque, the peers listed in nodes.conf are assumed to be
 * reachable, and the node connects to them on the first tick, which is due at once. */
void heartbeat_start(struct node *node);

/* Orders an overdue tick after the job timers of a node that has just resumed, as in Disque. Their messages
 * are lost if a link is closed, or if the tick closes it, because Disque has not written them by then (§9.1).
 */
void heartbeat_resume(struct node *node);

/* Ensures that the next tick is not skipped. Call this after a state change that the tick must handle. */
static inline void heartbeat_wake(struct node *node)
{
    int64_t next_us = node_next_tick_time_us(node, TICK_US, 0);

    if (!timer_is_armed(&node->heartbeat.timer) || next_us < node->heartbeat.timer.at_us)
        clock_arm(node->clock, &node->heartbeat.timer, next_us);
}

message_fn heartbeat_receive;

#endif
