/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_CONN_H
#define DISQ_BASE_CONN_H

/* One connection: an output buffer, a reply reader, and a list of the replies that are still expected. It
 * knows neither nodes nor calls. */

#include "client/base/reply.h"

struct disq_node;
struct disq_request;

/* A reply that is expected on a connection. Replies come in the order of the requests. */
struct disq_expected {
    struct disq_expected *next;
    struct disq_request *request; /* NULL for the connection's own AUTH, CLIENT SETNAME and HELLO */
    int64_t deadline_us;          /* DISQ_NEVER: it waits as long as the next one does */
    uint64_t begins_at;           /* position of its request in all bytes ever sent on the connection */
};

struct disq_conn {
    struct disq_conn *next;
    struct disq_node *node; /* the node at the other end; borrowed */
    bool is_ready;          /* the reply to HELLO has come */
    int handle;
    char address[DISQ_ADDRESS_SIZE];

    struct disq_reader reader;
    int receive_result; /* what disq_conn_wait has found out, for disq_conn_read. 0: nothing */

    char *out;
    size_t out_begin; /* out[out_begin] to out[out_end] must still be sent */
    size_t out_end;
    size_t out_capacity;
    uint64_t sent; /* how many bytes were sent since the connection was opened */

    struct disq_expected *expected; /* in the order of the requests. Owned by the callers of disq_conn_push */
    struct disq_expected *expected_last;
    /* The first expected reply with a deadline, or NULL. The node executes requests in order, so no other
     * reply can time out. */
    struct disq_expected *due;
    unsigned setup_replies; /* how many of the next three replies are expected */
    struct disq_expected auth;
    struct disq_expected setname;
    struct disq_expected hello;

    int64_t hello_at_us; /* when HELLO was last sent or its reply received */
    bool needs_auth;     /* send AUTH before the next request */
    int64_t used_at_us;  /* when it was opened, or a reply last received */
};

/* Starts to connect to `host`, which is `address` after resolving its name. The options limit replies.
 * Returns 0 and a connection that the caller owns, an error of env->connect, or DISQ_NO_MEMORY. */
int disq_conn_open(const struct disq_env *env, const char *address, const char *host,
                   const struct disq_options *options, struct disq_conn **conn);

/* Adds a request to the output buffer and its reply to the expected ones. 0 or DISQ_NO_MEMORY. */
int disq_conn_push(struct disq_conn *conn, struct disq_expected *expected, const char *bytes, size_t size);

static inline bool disq_conn_has_output(const struct disq_conn *conn)
{
    return conn->out_begin < conn->out_end;
}

/* Sends as much as it can without blocking. 0, DISQ_CLOSED or DISQ_REFUSED. */
int disq_conn_write(struct disq_conn *conn, const struct disq_env *env);

/* Receives at most 16 KiB without blocking. Returns 0 if there may be more to receive, DISQ_AGAIN if there is
 * not, DISQ_CLOSED, DISQ_REFUSED or DISQ_NO_MEMORY. */
int disq_conn_read(struct disq_conn *conn, const struct disq_env *env);

/* Blocks in env->recv_until until bytes arrive. Call disq_conn_read afterwards, which returns what happened
 * to the connection. 0, or an error of the environment itself. */
int disq_conn_wait(struct disq_conn *conn, const struct disq_env *env, int64_t deadline_us);

/* Returns the next reply, valid until the next call, and removes it from the expected ones. DISQ_AGAIN: it
 * has not arrived. DISQ_PROTOCOL: it is malformed; it is removed as well. Or DISQ_NO_MEMORY. */
int disq_conn_reply(struct disq_conn *conn, struct disq_expected **expected, const struct disq_reply **reply);

/* Closes and frees the connection. It does not notify those who expect replies. */
void disq_conn_close(struct disq_conn *conn, const struct disq_env *env);

#endif
