/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_REPLIES_H
#define MOCKD_REAL_ENGINE_REPLIES_H

#include "mockd/real/engine/real_node.h"

/* Appends Disque's reply to a request to client->out, and records what it shows: which job the client has
 * added, received or finished, and the settings that the rest of mockd reads. If the client was blocked,
 * client->wait must still be set. */
void replies_forward(struct real_node *real, struct client *client, struct bytes reply);

#endif
