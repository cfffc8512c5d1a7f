/* SPDX-License-Identifier: MIT */
#ifndef SCN_SWEEP_SERVER_H
#define SCN_SWEEP_SERVER_H

/* What a test connects to: a process in which one cluster or server follows the other. */

#include "mockd/base/value.h"
#include "scenarios/scn/runner/conn.h"

struct server {
    struct disq_env env;
    const char *spawn; /* the command that starts a real server behind a proxy; NULL: the process is mockd */
    pid_t process;
    struct buffer *error;     /* why one of the functions below has returned false */
    char control[32];         /* the address of its control port */
    struct buffer nodes;      /* HOST:PORT,... */
    struct buffer names;      /* A B C */
    struct vars placeholders; /* what {port}, {port2}, {nodes} and {control} stand for */
};

/* Starts mockd or the proxy, which end with scn. Borrows `spawn` and `error`. */
bool server_start(struct server *server, const char *spawn, struct buffer *error);
void server_stop(struct server *server);

/* Sends a line to the control port. An error reply is an error too. After an error nothing more is asked: the
 * sweep ends. */
bool server_query(struct server *server, const char *line, struct arena *arena, struct value *reply);

/* Makes a new cluster with these options, or a new real server, which ignores them. Then runs the step, which
 * may be "", before a client can connect. */
bool server_new_cluster(struct server *server, const char *options, const char *step);

#endif
