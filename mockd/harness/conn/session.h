/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_SESSION_H
#define MOCKD_HARNESS_CONN_SESSION_H

#include "mockd/base/resp.h"
#include "mockd/model/command/client.h"

struct client_fault;
struct loop;
struct session;
struct supervised_service;
struct throttle;

enum {
    SESSION_NAME_SIZE = 64,
    SESSION_UNSENT_MAX = 1 << 28,  /* default for session->unsent_max */
    SESSION_WAITING_MAX = 1 << 16, /* maximum input bytes accepted while the node is stopped */
};

/* Client name of the connections that a fixture's `command` method makes in a sweep. They set up the test
 * rather than belong to the program under test, so the `exempt-helper` step can shield them from faults. */
#define SESSION_HELPER_NAME "helper"

/* I/O callbacks for a session. See net/socket.h and memory_conn.h for the implementations. */
struct transport {
    /* Sends as much of session_peek_output as possible and reports the amount with session_consume_output. If
     * output remains, the transport must call loop_wake when it can send more. */
    void (*send)(struct session *session);
    void (*free)(struct session *session);
    /* Called when the session is closed but not freed because is_in_use is set. May be NULL. */
    void (*closed)(struct session *session);
    /* Returns true if the client has finished sending, even if the transport has not read that far. May be
     * NULL if the transport calls session_end_input without delay. */
    bool (*has_peer_shut_down)(const struct session *session);
};

/* How the reply stream ends, from the client's point of view. */
enum session_end {
    SESSION_ACTIVE,
    SESSION_HUNG,      /* a fault keeps the connection open, but the node no longer reads or writes */
    SESSION_ABANDONED, /* a write failed after the client closed, but its deferred input is still read */
    SESSION_LOST,      /* the connection is broken, and nothing more can be sent */
    SESSION_RESET,     /* like SESSION_LOST, but the client receives ECONNRESET */
};

enum session_change {
    SESSION_OPENED,      /* a client connected; not reported for a built-in client */
    SESSION_DEFERRED,    /* the node is stopped, so further client input is deferred */
    SESSION_READ,        /* the node has processed all deferred input */
    SESSION_MATCHED,     /* a fault matches the current request, although it may not trigger */
    SESSION_FAULTED,     /* session->client_fault is being applied to the reply or running its step */
    SESSION_SENT,        /* as much output as possible has been sent to the client */
    SESSION_LEFT_ADDJOB, /* the client turned out to have left just as its ADDJOB was about to succeed */
    SESSION_DISCARDS,    /* the requests that have not run are about to be discarded */
    SESSION_CLOSED,
};

/* Callbacks for observing all traffic between clients and nodes. */
struct observer {
    void (*on_request)(void *ctx, struct session *session, const struct bytes *argv, size_t argc);
    /* Called for input that is not a valid request. The node replies with an error and disconnects. */
    void (*on_bad_input)(void *ctx, struct session *session, struct bytes input);
    /* Called before output is sent. `output` contains only complete replies unless a fault modified it. */
    void (*on_output)(void *ctx, struct session *session, struct bytes output);
    void (*on_change)(void *ctx, struct session *session, enum session_change change);
    /* Called when the current request is a GETJOB that is about to fetch its first job, from `queue`. */
    void (*on_job_found)(void *ctx, struct session *session, struct bytes queue);
    void *ctx;
};

/* Logs an EVENT_UNREAD for the first request in `requests`, which was refused or waits for a frozen node. */
void session_log_unread(struct log *log, const char *node, const char *label, bool is_refused,
                        struct bytes requests);

/* Handles requests on control port sessions, which have no node. */
struct request_handler {
    /* Appends the reply to client->out, or calls client_block to reply later. */
    void (*on_request)(void *ctx, struct client *client, const struct bytes *argv, size_t argc);
    void *ctx;
};

/* A client connection, which parses requests, executes them in order and sends the replies. The session is
 * embedded in the transport's struct and is owned by the loop, which serves it after loop_wake. session.c,
 * loop.c and client_fault.c depend on each other: the loop serves sessions, sessions check for faults, and
 * both wake sessions through the loop. */
struct session {
    struct client client;
    struct resp reader;
    struct input input;     /* entry in the node's inbox */
    struct buffer unread;   /* input received while the node was not reading */
    size_t unread_start;    /* offset of the first unconsumed byte in `unread` */
    uint64_t unread_number; /* number of that input (see loop->input_count) until it has been read, or 0 */
    struct loop *loop;
    const struct transport *transport;
    const struct request_handler *handler; /* request handler for a session without a node */
    const struct observer *observer;       /* NULL if the session is not observed */
    void *observed;                        /* the observer's per-session state */
    struct list_node in_loop;              /* entry in loop->sessions */
    struct multimap_link by_label;         /* entry in the node's client_labels */
    struct list_node in_woken;             /* entry in loop->woken */
    struct list_node in_unblocked;         /* entry in loop->unblocked */

    /* Offsets into client.out that track the progress of replies. */
    size_t sent;     /* end of the bytes already sent */
    size_t finished; /* end of the replies already checked for faults and limits, where the next one starts */

    size_t unsent_max; /* maximum reply bytes that the client may leave unread */

    bool has_input_ended; /* true once the client has finished sending */
    enum session_end end;
    bool is_closed; /* true once client_fini has been called */
    bool is_in_use; /* true while the transport holds a reference, so closing must not free the session */

    bool is_built_in; /* true for the client of a `produce` or `consume` step, which runs on cluster time */
    bool resends_addjob; /* see memory_conn_mark_resending */
    bool is_helper;      /* see session_is_helper_name */

    struct supervised_service *service; /* the service that the connection is named after, or NULL */

    char name[SESSION_NAME_SIZE];               /* client name used by faults and the event log; may be "" */
    char numbered_name[SESSION_NAME_SIZE + 24]; /* NAME.NUMBER, or just NUMBER without a name */

    uint64_t connection;               /* 1-based connection number across the whole cluster */
    uint64_t program_connection;       /* like `connection`, but not counting the helper's; 0 for those */
    uint64_t opened_after;             /* number of the program's requests observed before it opened */
    uint64_t input_count;              /* number of times that input has arrived */
    uint64_t request_number;           /* log event of the request whose result is pending, or 0 */
    struct client_fault *client_fault; /* fault that applies to the pending reply, or NULL */
    struct list_node in_fault;         /* entry in that fault's session list */
    struct throttle *throttle;         /* throttle delaying the output, or NULL */
};

/* Initializes a session for a new client of `node`. The loop owns the session. `name` is copied, and the
 * other arguments are borrowed. If `node` is NULL, the caller must then set session->handler or, for a
 * connection that a node ignores, set session->end to SESSION_HUNG. */
void session_init(struct session *session, struct loop *loop, struct node *node,
                  const struct transport *transport, const char *name);

/* Returns true for SESSION_HELPER_NAME, which may be followed by a suffix, as in "helper-2". */
bool session_is_helper_name(const char *name);

/* Appends client input. The requests are executed when the loop next serves the session. */
void session_feed(struct session *session, const void *bytes, size_t size);

/* Signals the end of client input. Requests already received still get replies, unless the client is blocked
 * or its reply is delayed by a fault, in which case the session closes immediately (§1.2). */
void session_end_input(struct session *session);

/* Reports a broken connection. Like session_end_input, except that no more output is sent. */
void session_report_disconnect(struct session *session);

/* Reports that a write failed because the client has closed the connection. No more output is sent. */
void session_report_failed_write(struct session *session);

/* Discards the session's output and closes it so that the client receives ECONNRESET. */
void session_reset(struct session *session);

/* Returns true unless the connection has been abandoned, lost or reset. */
bool session_can_send(const struct session *session);

/* Returns client.out from offset `start` onward, which is empty if the output ends before that. */
struct bytes session_get_output_slice(const struct session *session, size_t start);

/* Returns the output that can be sent now. Valid until the session is served or session_consume_output is
 * called. */
struct bytes session_peek_output(const struct session *session);
void session_consume_output(struct session *session, size_t size);

/* Returns the number of request bytes received but not yet executed. */
size_t session_unread_size(const struct session *session);

/* Feeds those bytes to another parser, without consuming them. */
void session_copy_unread(const struct session *session, struct resp *reader);

/* Returns true if a fault is holding output until a timer fires. */
bool session_is_reply_delayed(const struct session *session);

/* Returns true if the client is waiting for a reply that requires the clock to advance. */
bool session_is_waiting(const struct session *session);

/* Returns true if unsent replies exceed session->unsent_max, in which case no more requests run until the
 * client reads some. Disque itself has no such limit. */
bool session_output_is_full(const struct session *session);

/* Returns true if the transport may read more input from the client. */
bool session_accepts_input(const struct session *session);

/* Returns true if the session's node is stopped or is still reading the input that arrived meanwhile. */
bool session_is_node_behind(const struct session *session);

/* Returns true if the node has read input that it has not executed, and the session is free to execute it. */
bool session_has_runnable_input(const struct session *session);

/* Executes buffered requests, sends the replies and closes the session if it has finished. Yields after a
 * bounded amount of output so that other sessions are not starved. May free the session. */
void session_serve(struct session *session);

/* Sends the replies that are ready, but neither executes requests nor closes the session. */
void session_send_replies(struct session *session);

/* Closes the session, possibly freeing it. If `is_reset` is true, the client gets ECONNRESET, not EOF. */
void session_close(struct session *session, bool is_reset);

void session_report_change(struct session *session, enum session_change change);

/* Closes and frees the session, even if is_in_use is set. */
void session_free(struct session *session);

#endif
