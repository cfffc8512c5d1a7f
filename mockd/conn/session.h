/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CONN_SESSION_H
#define MOCKD_CONN_SESSION_H

#include "mockd/base/resp.h"
#include "mockd/command/client.h"

struct client_fault;
struct loop;
struct session;
struct throttle;

enum {
    SESSION_NAME_SIZE = 64,
    SESSION_UNSENT_MAX = 1 << 28,  /* bytes of replies that a client may leave unread */
    SESSION_WAITING_MAX = 1 << 16, /* bytes that a socket takes while the node stands still */
};

/* What carries the bytes of a session: a socket (server/socket.h) or memory (memory_conn.h). */
struct transport {
    /* Sends as much of session_output as possible and reports it with session_sent. If some is left, it calls
     * loop_wake once more can be sent. */
    void (*send)(struct session *session);
    /* Frees the struct that contains the session. */
    void (*free)(struct session *session);
    /* The session was closed but is_in_use. May be NULL. */
    void (*closed)(struct session *session);
};

/* How the client sees the end of its replies. */
enum session_end {
    SESSION_GOES_ON,
    SESSION_HANGS, /* a fault keeps it open, but the node neither reads nor sends any more */
    SESSION_LOST,  /* the connection is broken: nothing can be sent from here on */
    SESSION_RESET, /* likewise, and the client gets ECONNRESET */
};

enum session_change {
    SESSION_OPENED,  /* it came by a socket; others are opened with their first request */
    SESSION_IN_LINE, /* the node stands still, and will run later what the client does from now on */
    SESSION_READ,    /* the node has run all of that */
    SESSION_FAULTED, /* session->client_fault takes effect: when the reply is ready, or a step runs */
    SESSION_SENT,    /* the client was sent all of the output so far */
    SESSION_CLOSED,
};

/* Called with everything that the clients of nodes send and receive. */
struct observer {
    void (*on_request)(void *ctx, struct session *session, const struct bytes *argv, size_t argc);
    /* Bytes that are no request. The reply is an error, and the connection closes. */
    void (*on_bad_input)(void *ctx, struct session *session, struct bytes input);
    /* `output` consists of whole replies, unless a fault changed them. It was not sent yet. */
    void (*on_output)(void *ctx, struct session *session, struct bytes output);
    void (*on_change)(void *ctx, struct session *session, enum session_change change);
    void *ctx;
};

/* Logs a request that a node does not read now, the first of these bytes. `what` stands between the client
 * and the request. */
void session_log_unread(struct log *log, const char *node, const char *label, const char *what,
                        struct bytes requests);

/* Replies to the requests of sessions without a node: those of the control port. */
struct request_handler {
    /* Appends the reply to client->out, or calls client_block and replies later. */
    void (*on_request)(void *ctx, struct client *client, const struct bytes *argv, size_t argc);
    void *ctx;
};

/* A client connection: parses requests, runs them in order, and sends the replies. It is embedded in the
 * struct of its carrier. The loop owns it, and serves it after loop_wake. session.c, loop.c and
 * client_fault.c call each other: the loop serves sessions, sessions ask for faults, and both end by waking
 * sessions. */
struct session {
    struct client client;
    struct resp reader;
    struct input input;   /* links the session into the inbox of its node */
    struct buffer unread; /* what has come while the node did not read */
    size_t unread_start;  /* in that buffer: what comes before it was read */
    struct loop *loop;
    const struct transport *transport;
    const struct request_handler *handler; /* runs the requests of a session without a node */
    const struct observer *observer;       /* or NULL */
    void *observed;                        /* what the observer keeps for this session */
    struct list_node in_loop;              /* links the session into the loop's list of sessions */
    struct list_node in_woken;             /* links the session into the loop's list of sessions to serve */

    /* Offsets into client.out: how far the replies have come. */
    size_t sent;       /* the bytes before it were sent */
    size_t finished;   /* the bytes before it are whole replies, which faults and limits have seen */
    size_t fault_from; /* where the reply begins that a fault applies to */

    bool has_input_ended; /* the client sends nothing more */
    enum session_end end;
    bool is_closed; /* client_fini was called */
    bool is_in_use; /* the carrier still refers to it: closing does not free it */

    char name[SESSION_NAME_SIZE];      /* its name in faults and in the event log; may be "" */
    uint64_t connection;               /* its number among all clients of the cluster, from 1 */
    uint64_t opened_after;             /* how many requests the observer had seen when it was opened */
    struct client_fault *client_fault; /* applies to the reply that is due; or NULL */
    struct list_node in_fault;         /* links the session into that fault's list of sessions */
    struct throttle *throttle;         /* delays the output; or NULL */
};

/* Starts a session with a new client of `node`. Copies the name. Borrows loop, node and carrier; the loop
 * owns the session. With node NULL the caller sets session->handler next. */
void session_init(struct session *session, struct loop *loop, struct node *node,
                  const struct transport *transport, const char *name);

/* Appends input from the client. Its requests run when the loop serves the session. */
void session_feed(struct session *session, const void *bytes, size_t size);

/* The client sends nothing more. Requests that have already arrived still get replies, unless the client is
 * blocked or a fault delays its reply: then the session is closed at once (§1.2). */
void session_end_input(struct session *session);

/* The connection is broken: closes the session and drops its output. */
void session_lose(struct session *session);

/* Closes the session so that the client gets ECONNRESET. Drops its output. */
void session_reset(struct session *session);

/* False if the connection is broken. */
bool session_can_send(const struct session *session);

/* The output that may be sent now. Valid until the session is served or session_sent is called. */
struct bytes session_output(const struct session *session);
void session_sent(struct session *session, size_t size);

/* How many bytes of requests have come and did not run yet. */
size_t session_unread(const struct session *session);

/* True if the client waits for a reply that needs time to pass. */
bool session_is_waiting(const struct session *session);

/* True if the client must read some of its replies before it can run more requests. Disque has no such limit.
 */
bool session_is_backed_up(const struct session *session);

/* True if the carrier may read more input. */
bool session_takes_input(const struct session *session);

/* Runs the requests that have arrived, sends replies, and closes the session if it is over. Stops after some
 * output so that other sessions are served too. May free the session. */
void session_serve(struct session *session);

/* Closes the session. With is_reset the client gets ECONNRESET instead of the end of the stream. May free the
 * session. */
void session_close(struct session *session, bool is_reset);

/* Tells the observer, if there is one. */
void session_report_change(struct session *session, enum session_change change);

/* Closes and frees the session, even if it is in use. */
void session_free(struct session *session);

#endif
