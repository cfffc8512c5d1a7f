/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_COMMAND_CLIENT_H
#define MOCKD_MODEL_COMMAND_CLIENT_H

#include "mockd/model/command/receipts.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"
#include "mockd/model/sim/log_names.h"

struct client;
struct command;

enum { CLIENT_ADDRESS_SIZE = 64 };

/* Timeout reply and callbacks for one type of blocking request. */
struct wait_kind {
    /* RESP-encoded reply to send if the request times out. */
    const char *timeout_reply;
    /* Retries the blocked request. Called on the ticks of the node's client timer (§9.1). */
    void (*retry)(struct client *client);
    /* Returns the node time up to which `retry` would do nothing. If NULL, every visit retries the request.
     */
    int64_t (*get_quiet_until_ms)(const struct client *client);
    /* Cleans up a blocked request that will not complete because it timed out, the node is leaving the
     * cluster, or the client was disconnected. */
    void (*cancel)(struct client *client);
};

/* Per-client state used by the command handlers. Each client is embedded in a session (conn/session.h), which
 * passes requests to the client and sends its replies. */
struct client {
    struct node *node;        /* NULL for control port clients, which are exempt from node limits */
    uint64_t number;          /* client ID, 1-based and unique within the node */
    char *label;              /* name in the event log, e.g. "A.worker"; NULL if logging is disabled */
    struct buffer out;        /* replies waiting to be sent */
    struct receipts receipts; /* jobs and job IDs in `out` */
    bool is_closing;          /* stop processing requests and close the connection after flushing `out` */

    /* Called when another client, a cluster message or a timer appends to `out`, sets is_closing or unblocks
     * this client. The callback must only schedule work and must not run commands itself. */
    void (*on_wake)(struct client *client);

    /* Called when a GETJOB, blocked or not, is about to fetch its first job, which is in `queue`. If it
     * returns false, the request ends without a reply and the job stays queued. Set by the session. */
    bool (*on_job_found)(struct client *client, struct bytes queue);

    bool is_killed; /* close the connection immediately, without flushing `out` */
    bool is_queued; /* connected to a frozen node, which has not yet accepted the connection */

    char address[CLIENT_ADDRESS_SIZE]; /* "host:port"; synthetic unless the client uses a TCP socket */

    /* The remaining fields are managed by the command handlers. */
    bool is_monitor;       /* true if the client has sent MONITOR */
    bool is_authenticated; /* true if the last AUTH succeeded */
    struct age_node by_age;
    struct buffer name;
    struct log_naming naming;      /* tells the event log about `name` */
    const struct command *command; /* current or most recent command; NULL if none or unrecognized */
    int64_t connected_at_ms;
    int64_t active_at_ms;                         /* time of the last read or write */
    const struct wait_kind *wait;                 /* type of the blocked request, or NULL if not blocked */
    int64_t deadline_ms;                          /* deadline of the blocked request, or 0 for none */
    struct list_node in_rotation;                 /* entry in node->client_rotation */
    struct waiter job_waiter;                     /* wait state for a blocked GETJOB */
    struct replication_waiter replication_waiter; /* wait state for a blocked ADDJOB */
    bool with_counters;                           /* true if the blocked GETJOB specified WITHCOUNTERS */
    struct job *job;                              /* job being replicated for a blocked ADDJOB, or NULL */
    int64_t repl_sent_at_ms;                      /* time when ADDJOB last sent the job to a new node */
};

void client_init(struct client *client, struct node *node, void (*on_wake)(struct client *client));

/* Applies the model's limits to a new client. One that exceeds maxclients receives an error and is closed. */
void client_admit(struct client *client);

/* Starts the idle timeout of a client that connected while its node was frozen. Otherwise, does nothing. */
void client_accept(struct client *client);

/* Cancels any blocked request and releases the client's resources. Call when the connection closes. */
void client_fini(struct client *client);

/* Returns the port in the address of a client that does not use a TCP socket. */
int client_get_synthetic_port(const struct client *client);

/* Returns true if the client is blocked on a request. Pipelined requests wait until it is unblocked. */
static inline bool client_is_blocked(const struct client *client)
{
    return client->wait != NULL;
}

/* Returns true if the client's node is frozen or in DEBUG SLEEP, in which case no replies are sent. */
static inline bool client_is_frozen(const struct client *client)
{
    return client->node != NULL && client->node->group.paused > 0;
}

/* Returns true if the client cannot run requests because it is blocked or its node is frozen. The on_wake
 * callback is invoked when the client can resume. */
static inline bool client_is_suspended(const struct client *client)
{
    return client_is_blocked(client) || client_is_frozen(client);
}

/* Cancels any blocked request and makes the session close the connection immediately. */
void client_kill(struct client *client);

/* Records what the client has done as a worker. See node_worker_fn for `id`. */
void client_emit_worker_event(const struct client *client, enum worker_event event, const struct job_id *id);

/* Records that the client has fetched the job or sent WORKING for it. */
void client_claim_job(const struct client *client, struct job *job);

/* Returns the client that last claimed the job, or NULL if there is none or it has disconnected. */
const struct client *client_find_worker(const struct job *job);

/* Cancels the blocked request, if there is one, without waking the client's session. */
void client_cancel_request(struct client *client);

/* Cancels the blocked request and unblocks the client without sending a reply. */
void client_cancel_wait(struct client *client);

bool client_is_blocked_on(const struct client *client, struct bytes queue);

/* These functions add `size` bytes to the node's traffic statistics and reset the client's idle time. Output
 * must be counted as it is sent, because that is what settles the client's receipts. */
void client_count_input_bytes(struct client *client, size_t size);
void client_count_output_bytes(struct client *client, size_t size);

/* Sends a copy of the request to all MONITOR clients. Called just before the command runs. */
void client_feed_monitors(const struct client *client, const struct bytes *argv, size_t argc);

void clients_check_invariants(const struct node *node);

/* Blocks the client until client_unblock is called. Pass 0 as `deadline_ms` for no timeout. */
void client_block(struct client *client, const struct wait_kind *wait, int64_t deadline_ms);

/* Unblocks the client and wakes its session. The reply must already be in client->out. */
void client_unblock(struct client *client);

/* Returns true if CLIENT SETNAME accepts `name`. */
bool client_is_valid_name(struct bytes name);

#endif
