/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_LINKS_H
#define MOCKD_REAL_ENGINE_LINKS_H

/* Connects Disque's cluster bus sockets to the cluster's bus.
 *
 * Each connection that Disque opens is a channel. For the other direction, Disque gets one socket for each
 * node that sends to it, however often that node reconnects. That is enough, because it keeps no state for
 * such a socket, and writes to it only to answer a PING at once. */

#include "mockd/real/engine/real_node.h"

/* Applies an OUTPUT_OPEN, OUTPUT_DATA or OUTPUT_CLOSE for a cluster bus socket. */
void links_apply_record(struct real_node *real, const struct record *record);

/* Disque silently drops a message to a peer without a link. Given an OUTPUT_JOB, OUTPUT_NEW_JOB or
 * OUTPUT_JOB_GONE of `step`, logs the notifications of an acknowledgment that it has dropped. */
void links_log_dropped_acks(const struct real_node *real, enum real_step step, const struct record *record);

/* Adds a message that has arrived to the input of the next turn. */
void links_add_message(struct real_node *real, const struct message *message);

/* Adds the loss of a link's channel to the input of the next turn. Returns the node that had the link. */
struct real_node *links_note_loss(struct channel *channel);

/* Makes peer->channel show the connection that Disque has to the peer, if any. The link remains its owner. */
void links_show_connection(const struct real_node *real, struct peer *peer);

/* Returns the bus index of the node that Disque knows by this host and client port, or -1. */
int links_resolve_address(struct bus *bus, const char *host, int port);

void links_close_all(struct real_node *real);

#endif
