/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_BACKGROUND_H
#define MOCKD_STEPS_BACKGROUND_H

/* The steps `produce` and `consume`: clients that work while a scenario does something else. Each is
 * connected to one node, sends a request, waits for the reply, and sends the next one when it is time. After
 * an error, and when its connection is lost, it tries again. */

#include "mockd/base/bytes.h"
#include "mockd/mockd.h"

/* The step that started the oldest client whose work has a `count` and is not done. NULL if there is none. */
const char *background_running(const struct mockd *cluster);

/* Returns the step that started the oldest running producer on one of `count` queues, or on any queue if
 * `count` is 0. Returns NULL if there is none. */
const char *background_find_producer(const struct mockd *cluster, const char *const *queues, int count);

/* Returns true if a background consumer is running on `queue`. */
bool background_has_consumer(const struct mockd *cluster, struct bytes queue);

/* Ends the clients that work until they are ended. */
void background_end_endless(struct mockd *cluster);

#endif
