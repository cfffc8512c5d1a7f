/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_CLIENT_TIMER_H
#define MOCKD_MODEL_COMMAND_CLIENT_TIMER_H

#include "mockd/model/command/client.h"

/* The client timer (§9.1), which enforces timeouts and retries blocked requests.
 *
 * Disque ticks `hz` times per second, and visits only a few clients each time, in rotation. mockd skips the
 * ticks that would change nothing, and makes up for their turns when the rotation next matters. */

/* Adds a new client to the rotation, where it is the next to be visited. */
void client_join_rotation(struct client *client);
void client_leave_rotation(struct client *client);

/* Makes sure that the timer attends to the request on which the client has just blocked. */
void client_schedule_visit(struct client *client);

/* Arms the client timer. The timer runs only while a client needs it, so virtual time can skip ahead. */
void clients_arm_timer(struct node *node);

/* Returns true if the node has too many connections to visit each of them on every tick. */
bool clients_take_turns(const struct node *node);

/* Returns true if the client's timeout has been due for over a tick, because it has to wait for its turn. */
bool client_is_overdue(const struct client *client);

#define LATE_TIMEOUT_CAUSE                                                                                   \
    "because a node with over five connections checks them in turn: give read timeouts a margin of over 1 s"

#endif
