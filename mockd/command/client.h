/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_COMMAND_CLIENT_H
#define MOCKD_COMMAND_CLIENT_H

#include "mockd/node/node.h"
#include "mockd/node/queue.h"

struct client;
struct command;

enum { CLIENT_ADDRESS_SIZE = 64 };

/* What a blocked client waits for. */
struct wait_kind {
    /* The reply when the timeout is over, in the Redis protocol. */
    const char *late_reply;
    /* Called by the node's client timer (§9.1): tries again to get what the client waits for. */
    void (*ask_again)(struct client *client);
    /* Called when the wait ends without what the client waits for: after the timeout, when the node leaves,
     * or when the client is closed or killed. */
    void (*abandon)(struct client *client);
};

/* A client of a node, as its commands see it. It is part of a session (conn/session.h), which feeds it
 * requests and takes its replies. */
struct client {
    struct node *node; /* NULL: a client of the control port, which has none of a node's limits */
    uint64_t number;   /* its number among the node's clients, from 1 */
    char *label;       /* name in the event log, "A.worker"; NULL: the log is off */
    struct buffer out; /* replies that were not sent yet */
    bool is_closing;   /* runs no more requests, and is closed once `out` is sent */

    /* Called when something other than the client's own request adds to `out`, sets is_closing, or unblocks
     * the client: another client, a message, a timer. It must only take note, not run anything. */
    void (*on_wake)(struct client *client);

    bool is_killed; /* is closed at once, even if `out` is not sent */

    char address[CLIENT_ADDRESS_SIZE]; /* "host:port"; made up unless the client has a TCP socket */

    /* The rest belongs to the commands. */
    bool is_monitor;       /* it has sent MONITOR, and gets all commands */
    bool is_authenticated; /* passed AUTH */
    struct age_node by_age;
    struct buffer name;
    const struct command *command; /* that it runs now, or ran last; NULL: none yet, or an unknown one */
    int64_t connected_at_ms;
    int64_t active_at_ms;                         /* when it last sent or received bytes */
    const struct wait_kind *wait;                 /* NULL: not blocked */
    int64_t deadline_ms;                          /* when the wait ends without a result; 0: never */
    struct waiter job_waiter;                     /* GETJOB */
    struct replication_waiter replication_waiter; /* ADDJOB */
    bool with_counters;                           /* GETJOB WITHCOUNTERS */
    struct job *job;                              /* the job of its ADDJOB, while that is blocked */
    int64_t asked_at_ms;                          /* ADDJOB: when another node was last asked for a copy */
};

/* `node` may be NULL. */
void client_init(struct client *client, struct node *node, void (*on_wake)(struct client *client));

/* Called when the connection is closed. Ends what the client waits for. */
void client_fini(struct client *client);

/* True if the client waits for a job or for replication. Its next requests wait too. */
static inline bool client_is_blocked(const struct client *client)
{
    return client->wait != NULL;
}

/* True if the node is frozen or in DEBUG SLEEP. Then nothing is sent to its clients either. */
static inline bool client_is_frozen(const struct client *client)
{
    return client->node != NULL && client->node->group.paused > 0;
}

/* True if the client may run no request now: it is blocked, or the node is frozen.
 * on_wake is called when that ends. */
static inline bool client_is_held(const struct client *client)
{
    return client_is_blocked(client) || client_is_frozen(client);
}

/* Ends what the client waits for, and has the session close it at once. */
void client_kill(struct client *client);

/* Ends the wait of a blocked client without what it waits for, and without a reply. */
void client_stop_waiting(struct client *client);

/* True if GETJOB waits for a job of this queue, or ADDJOB for copies of one. */
bool client_waits_for(const struct client *client, struct bytes queue);

/* Count bytes that were received from the client, or sent to it. */
void client_count_input(struct client *client, size_t size);
void client_count_output(struct client *client, size_t size);

/* Called when CONFIG SET has changed "timeout". */
void client_timeout_changed(struct node *node);

/* Sends a request that is about to run to the clients in MONITOR. */
void client_feed_monitors(const struct client *client, const struct bytes *argv, size_t argc);

/* Asserts that the clients of a node are as they must be. */
void clients_check(const struct node *node);

/* Blocks the client until client_unblock. Without a timeout deadline_ms is 0. */
void client_block(struct client *client, const struct wait_kind *wait, int64_t deadline_ms);

/* Call it after the reply was written. The session sends it then, as on_wake says. */
void client_unblock(struct client *client);

#endif
