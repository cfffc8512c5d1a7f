/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_WEB_STATE_H
#define MOCKD_HOST_DAEMON_WEB_STATE_H

#include "mockd/base/bytes.h"

struct mockd;

/* Appends the cluster's current state as a JSON object, whose members are documented in web_api.js. Only the
 * first few jobs and queues of each node are listed, so the cost does not depend on their number. */
void web_state_print(const struct mockd *cluster, struct buffer *out);

#endif
