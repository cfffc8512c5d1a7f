/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_CONN_H
#define SCN_RUNNER_CONN_H

/* A connection to a node through a disq_env. All zero is a connection that was never opened. */

#include "client/disq.h"
#include "mockd/base/value.h"

enum conn_state {
    CONN_NONE, /* never opened, or closed by conn_close */
    CONN_OPEN,
    CONN_CLOSED, /* the node has closed it. In this and the next states, received bytes may be left to read */
    CONN_RESET,  /* the node has reset it */
    CONN_REFUSED, /* the node has refused it */
    CONN_GARBAGE, /* closed by us because the node sent bytes that are not a reply */
    CONN_STATE_COUNT,
};

struct conn {
    const struct disq_env *env;
    enum conn_state state;
    int handle;         /* the connection's handle in env, while it is open */
    struct buffer in;   /* received, not read yet */
    struct buffer out;  /* not sent yet, but for the first bytes */
    size_t sent;        /* how many of these were: never more than half of them, unless `out` is empty */
    bool is_paused;     /* set by the caller: nothing more is received */
    bool may_end_first; /* set by the caller: who has sent everything may still receive */
    bool has_ended;     /* nothing more will come, but the connection is still open */
};

/* Begins to connect. The state must be CONN_NONE, and env must outlive the connection. */
void conn_open(struct conn *conn, const struct disq_env *env, const char *address);

/* Closes the connection and drops what it has received. */
void conn_close(struct conn *conn);

/* Adds bytes that conn_send and conn_process will send. */
void conn_write(struct conn *conn, struct bytes bytes);

/* Sends what is possible without waiting. */
void conn_send(struct conn *conn);

/* Sends and receives what is possible without waiting. */
void conn_process(struct conn *conn);

/* What env->wait should wait for while the connection is open. */
struct disq_ready conn_wants(const struct conn *conn);

/* True if bytes have arrived, or the connection was lost. */
bool conn_is_readable(const struct conn *conn);

/* True if a whole reply has arrived, or bytes that are not a reply. */
bool conn_has_reply(const struct conn *conn);

/* True if there is nothing to wait for: a reply has arrived, or the connection was lost. */
bool conn_is_done(const struct conn *conn);

/* Takes the next reply. False if no whole reply has arrived. */
bool conn_read(struct conn *conn, struct arena *arena, struct value *value);

/* Sends requests on a new connection, and waits for all replies, of which *reply is the last. False if one
 * does not come in time: *reply is a failure then, which says why. */
bool conn_ask(const struct disq_env *env, const char *address, struct bytes requests, size_t count,
              int64_t timeout_us, struct arena *arena, struct value *reply);

/* The state as people read it, such as "the connection was closed". */
const char *conn_state_text(const struct conn *conn);

#endif
