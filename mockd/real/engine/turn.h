/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_TURN_H
#define MOCKD_REAL_ENGINE_TURN_H

#include "mockd/real/engine/real_node.h"

/* Gives the process a turn, and applies its output. If the node is frozen or already has its turn, the input
 * waits for the next one. */
void turn_run(struct real_node *real, struct turn_cause cause);

/* Runs Disque's timers if they are due, so that the next turn has only the effects of its own input. */
void turn_catch_up(struct real_node *real);

#endif
