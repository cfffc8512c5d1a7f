/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_STEPS_BACKGROUND_H
#define MOCKD_STEPS_BACKGROUND_H

/* Background clients, which the `produce` and `consume` steps start and which run concurrently with the rest
 * of the scenario. Each client connects to one node and has at most one request in flight. It retries after
 * an error reply or a lost connection. */

#include "mockd/base/bytes.h"
#include "mockd/mockd.h"

/* Returns the step text of the oldest running client with a job limit, or NULL if there is none. */
const char *background_find_unfinished(const struct mockd *cluster);

/* Returns the step that started the oldest running producer on one of `count` queues, or on any queue if
 * `count` is 0. Returns NULL if there is none. */
const char *background_find_producer(const struct mockd *cluster, const char *const *queues, int count);

bool background_has_consumer(const struct mockd *cluster, struct bytes queue);

void background_stop_endless_clients(struct mockd *cluster);

#endif
