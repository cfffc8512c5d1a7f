/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_WHY_CLIENT_STATE_H
#define MOCKD_HARNESS_WHY_CLIENT_STATE_H

/* Answers questions about a client that the log cannot. A frozen node does not notice that a client has left,
 * and a request behind a blocked one is not logged until the node reads it. */

struct client;
struct mockd;

bool why_client_has_unread_requests(const struct client *client);
bool why_client_has_disconnected(const struct client *client);

/* These look up the client by its label in the log, and return false if no running node has it. */
bool why_is_connected(const struct mockd *cluster, const char *label);
bool why_has_unread_requests(const struct mockd *cluster, const char *label);

#endif
