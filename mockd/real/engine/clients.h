/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_CLIENTS_H
#define MOCKD_REAL_ENGINE_CLIENTS_H

/* Passes each client's requests to Disque, one at a time, and its replies back to the session. A request
 * that Disque does not answer within the turn blocks the client. */

#include "mockd/real/engine/real_node.h"

void clients_init(struct real_node *real);
void clients_add(struct client *client);
void clients_remove(struct client *client);

/* Returns true if the request may reach Disque. Otherwise, it has been intercepted, refused or ignored. */
bool clients_admit_request(struct client *client, const struct bytes *argv, size_t argc);

/* Add a request, or the end of the one that blocks the client, to the input of the next turn. */
void clients_add_request(struct client *client, const struct bytes *argv, size_t argc);
void clients_cancel_request(struct client *client);

/* Adds the new connections to the input of the turn that is starting. */
void clients_announce(struct real_node *real);

/* Lets faults intercept the blocked GETJOBs that are about to get a job from the queue. */
void clients_offer_jobs(struct queue *queue);

/* Keeps an OUTPUT_DATA or OUTPUT_CLOSE for clients_forward_output, because a reply can take several. */
void clients_collect_record(struct real_node *real, const struct record *record);
void clients_forward_output(struct real_node *real, struct socket_id socket);

/* Blocks the sender of the turn's request, unless it has received its reply. */
void clients_block_if_unanswered(struct real_node *real);

#endif
