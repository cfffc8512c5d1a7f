/* SPDX-License-Identifier: MIT */
#ifndef SCN_PROXY_CONTROL_H
#define SCN_PROXY_CONTROL_H

/* The control port of the proxy. It answers what is also asked of mockd:
 *
 *     new 3 [then STEP]     a new server without data, and this fault; the number of nodes is ignored
 *     nodes                 where the test connects
 *     requests              what it has sent
 *     transcript            that and the replies, for people
 *     advance 100ms         time passes for a port that refuses connections
 *     new fresh-ports 3       the same as `new`, but the server has another port
 *     fault NAME = any ...  one more fault
 *     hits NAME [1 within 10s], cancel NAME
 *     crash, restart        the server ends as by kill -9; and is back with what it had saved
 *     refuse A for 10s      or another step that needs no request
 *
 * and what only a real server has:
 *
 *     write-commands        the commands among these requests that can change data
 *     unsupported           for each fault that cannot be tried with this server: its name, and why */

#include "client/disq.h"
#include "mockd/base/list.h"

struct proxy;

struct control {
    int listener;
    struct list_node conns; /* the connections */
    size_t conn_count;
};

/* Stores what to wait for, at most conn_count + 1 items. Returns how many. */
size_t control_wants(const struct control *control, struct disq_ready *ready);

/* Reads what has arrived. */
void control_read(struct control *control, const struct disq_env *env);

/* Answers what was read. Waits for nobody: the test knows the port too. */
void control_answer(struct proxy *proxy);

void control_fini(struct control *control);

#endif
