/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_CONTROL_H
#define SCN_PROXY_CONTROL_H

/* The proxy's control port. It supports the following subset of mockd's control commands:
 *
 *     new 3 [then STEP]     start an empty server with this fault; the node count is ignored
 *     new fresh-ports 3     like `new`, but also move to a different client port
 *     nodes                 return the address that the test connects to
 *     requests              list the requests that the test has sent
 *     transcript            return the requests and replies in human-readable form
 *     advance 100ms         count down the time for which connections are refused
 *     fault NAME = any ...  add a fault
 *     hits NAME [1 within 10s], cancel NAME
 *     crash, restart        kill the server with SIGKILL; restart it from its saved data
 *     refuse A for 10s      run this or any other step that is not triggered by a request
 *
 * The following commands are specific to the proxy:
 *
 *     write-commands        list the recorded commands that can modify data
 *     unsupported           list the faults that this server does not support, with reasons */

#include "client/disq.h"
#include "mockd/base/list.h"

struct proxy;

struct control {
    int listener;
    struct list_node conns; /* open control connections */
    size_t conn_count;
};

/* Stores the handles to poll in `ready` and returns their number, which is at most conn_count + 1. */
size_t control_poll_handles(const struct control *control, struct disq_ready *ready);

/* Accepts new control connections and reads any pending input. */
void control_read(struct control *control, const struct disq_env *env);

/* Executes buffered commands and sends the replies. Never blocks on a client, because the test can also
 * connect to the control port. */
void control_dispatch(struct proxy *proxy);

void control_fini(struct control *control);

#endif
