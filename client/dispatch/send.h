/* SPDX-License-Identifier: MIT */
#ifndef DISQ_DISPATCH_SEND_H
#define DISQ_DISPATCH_SEND_H

/* Sends each request to its destination, discovering a node and connecting to it first if necessary. */

#include "client/state/call.h"

/* Tries to send every runnable request, and retries the oldest blocked request for each destination. */
void disq_send_requests(struct disq *client);

#endif
