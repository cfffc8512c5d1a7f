/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_MESSAGE_H
#define MOCKD_MODEL_NODE_MESSAGE_H

#include "mockd/model/node/job.h"
#include "mockd/model/node/peer.h"

/* Cluster bus message types (§8) and their handlers, in the order of Disque's type codes. */
/* clang-format off */
#define MESSAGES(X) \
    X(MSG_PING,      "PING",      heartbeat_receive) \
    X(MSG_PONG,      "PONG",      heartbeat_receive) \
    X(MSG_MEET,      "MEET",      heartbeat_receive) \
    X(MSG_FAIL,      "FAIL",      failure_handle_fail_message) \
    X(MSG_REPLJOB,   "REPLJOB",   replication_handle_repljob) \
    X(MSG_GOTJOB,    "GOTJOB",    replication_handle_gotjob) \
    X(MSG_ENQUEUE,   "ENQUEUE",   replication_handle_enqueue) \
    X(MSG_QUEUED,    "QUEUED",    replication_handle_queued_or_working) \
    X(MSG_SETACK,    "SETACK",    ack_handle_setack) \
    X(MSG_WILLQUEUE, "WILLQUEUE", replication_handle_willqueue) \
    X(MSG_GOTACK,    "GOTACK",    ack_handle_gotack) \
    X(MSG_DELJOB,    "DELJOB",    ack_handle_deljob) \
    X(MSG_NEEDJOBS,  "NEEDJOBS",  federation_handle_needjobs) \
    X(MSG_YOURJOBS,  "YOURJOBS",  federation_handle_yourjobs) \
    X(MSG_WORKING,   "WORKING",   replication_handle_queued_or_working) \
    X(MSG_PAUSE,     "PAUSE",     queue_handle_pause_message)
/* clang-format on */

enum message_type {
#define TYPE(type, name, handle) type,
    MESSAGES(TYPE)
#undef TYPE
        MSG_TYPE_COUNT,
    MSG_IGNORED = MSG_TYPE_COUNT, /* invalid or wrong-version message from another process */
};

enum message_flag {
    MSG_NOREPLY = 1,    /* REPLJOB: do not reply with GOTJOB */
    MSG_INCR_NACKS = 2, /* QUEUED: increment the job's NACK count */
    MSG_INCR_DELIV = 4, /* QUEUED: increment the job's redelivery count */

    /* PAUSE, DELJOB: see bus_message.is_announcement. It is outside the byte that goes on the wire. */
    MSG_ANNOUNCEMENT = 0x100,
};

/* A node's status as seen by the sender of the gossip. The values match Disque's. */
enum gossip_flag {
    GOSSIP_SUSPECTED = 1,
    GOSSIP_FAILED = 2,
    GOSSIP_NO_ADDRESS = 16, /* honored in incoming gossip, but never set by mockd */
    GOSSIP_LEAVING = 128,
};

/* A gossip entry in a heartbeat, describing the sender's view of another node. */
struct gossip {
    struct node_id id;
    struct address address;
    uint16_t flags;            /* bitmask of enum gossip_flag */
    uint32_t ping_sent_ms;     /* low 32 bits of peer->ping_sent_at_ms */
    uint32_t pong_received_ms; /* low 32 bits of peer->pong_received_at_ms */
};

struct message {
    struct bus_message base; /* base.kind holds the message type */
    enum message_type type;
    unsigned flags; /* bitmask of enum message_flag */
    struct node_id sender;
    bool sender_is_leaving;
    uint16_t sender_port; /* sender's client port */
    union {
        struct job_id job_id;       /* job that a single-job message refers to */
        struct node_id node_id;     /* FAIL: ID of the failed node */
        char local_host[HOST_SIZE]; /* heartbeats: receiver's IP address if the sender is remote, or "" */
    };
    /* ENQUEUE: delay in seconds
     * SETACK: number of holders known to the sender
     * GOTACK: 1 if the sender has the job or its ACK
     * REPLJOB, YOURJOBS: number of jobs in `data`
     * NEEDJOBS: number of jobs requested
     * PAUSE: bitmask of enum queue_pause */
    uint32_t number;
    struct buffer data;    /* REPLJOB, YOURJOBS: serialized jobs; NEEDJOBS, PAUSE: queue name */
    struct gossip *gossip; /* heartbeats: the sender's view of other nodes */
    size_t gossip_count;
    /* The sender's callback for GONE_FROM_MESSAGE, or NULL. A message can outlive the node that sent it. */
    node_event_fn *on_event;
    void *event_ctx;
};

/* Looks up a message type by name, ignoring case. Returns -1 if there is no such type. */
int message_find(struct bytes name);

const char *message_name(enum message_type type);

struct message *message_new(enum message_type type);
struct message *message_new_heartbeat(struct bus *bus, enum message_type type);
struct message *message_new_for_job(struct bus *bus, enum message_type type, const struct job_id *id,
                                    unsigned flags, uint32_t number);
struct message *message_new_for_queue(enum message_type type, struct bytes queue, uint32_t number);

/* Adds a copy of the job to a REPLJOB or YOURJOBS message, and reports when that copy appears and disappears.
 */
void message_add_job(struct message *message, struct job *job);

/* Like message_add_job, for a message that already contains the job. */
void message_count_job(struct message *message, struct job *job);

/* Logs a complete message that the node is about to give to the bus, and fills in what the bus needs. */
void message_prepare(struct node *node, int to, struct message *message);

static inline bool message_is_heartbeat(const struct message *message)
{
    return message->type <= MSG_MEET;
}

struct message *message_clone(const struct message *message);

/* The next four functions take ownership of the message that they send or deliver. */

/* Sends a message to a peer. The message is dropped if the peer is not connected. */
void message_send(struct node *node, struct peer *to, struct message *message);

/* Dispatches an incoming message to its handler in MESSAGES. This is the node's bus_deliver_fn. */
void message_dispatch(void *receiver, struct bus_message *base);

void message_reply(struct node *node, const struct message *received, struct message *message);

void message_broadcast(struct node *node, struct message *message);

void message_send_to_holders(struct job *job, enum message_type type, unsigned flags);

void message_send_setack(struct job *job, struct peer *to);

/* Handler for an incoming message. `sender` is NULL for an unknown node, which can only send heartbeats. */
typedef void message_fn(struct node *node, struct peer *sender, const struct message *message);

/* Logs a message received from a remote node on `connection` and passes ownership of it to the bus.
 * `local_host` is the connection's local address. */
void message_receive_remote(struct message *message, struct connection *connection, const char *local_host);

/* Logs a message's arrival. Delivery to a remote node cannot be observed, so log it at send time. */
void message_log_arrival(const struct message *message, struct log *log);

/* Logs a message to a peer without a link as sent and then lost, and frees it. */
void message_drop_unsent(struct node *node, const struct peer *to, struct message *message);

#endif
