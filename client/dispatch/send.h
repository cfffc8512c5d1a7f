/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_SEND_H
#define DISQ_DISPATCH_SEND_H

/* Sends a request to the right node: searches for one if none is known, and connects to it. */

#include "client/state/call.h"

/* Sends, fails or blocks every runnable request, and retries the oldest blocked request of each destination.
 */
void disq_send_requests(struct disq *client);

#endif
