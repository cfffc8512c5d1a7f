/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_MESSAGE_H
#define MOCKD_NODE_MESSAGE_H

#include "mockd/node/job.h"
#include "mockd/node/peer.h"

/* The messages between nodes (§8) in the order of Disque's numbers, and the function that handles each. */
/* clang-format off */
#define MESSAGES(X) \
    X(MSG_PING,      "PING",      heartbeat_receive) \
    X(MSG_PONG,      "PONG",      heartbeat_receive) \
    X(MSG_MEET,      "MEET",      heartbeat_receive) \
    X(MSG_FAIL,      "FAIL",      failure_on_fail) \
    X(MSG_REPLJOB,   "REPLJOB",   replication_on_repljob) \
    X(MSG_GOTJOB,    "GOTJOB",    replication_on_gotjob) \
    X(MSG_ENQUEUE,   "ENQUEUE",   replication_on_enqueue) \
    X(MSG_QUEUED,    "QUEUED",    replication_on_queued_or_working) \
    X(MSG_SETACK,    "SETACK",    ack_on_setack) \
    X(MSG_WILLQUEUE, "WILLQUEUE", replication_on_willqueue) \
    X(MSG_GOTACK,    "GOTACK",    ack_on_gotack) \
    X(MSG_DELJOB,    "DELJOB",    ack_on_deljob) \
    X(MSG_NEEDJOBS,  "NEEDJOBS",  federation_on_needjobs) \
    X(MSG_YOURJOBS,  "YOURJOBS",  federation_on_yourjobs) \
    X(MSG_WORKING,   "WORKING",   replication_on_queued_or_working) \
    X(MSG_PAUSE,     "PAUSE",     queue_on_pause)
/* clang-format on */

enum message_type {
#define TYPE(type, name, handle) type,
    MESSAGES(TYPE)
#undef TYPE
        MSG_TYPE_COUNT,
    MSG_IGNORED = MSG_TYPE_COUNT, /* from another process: invalid, or of another version */
};

enum message_flag {
    MSG_NOREPLY = 1,    /* REPLJOB: do not send GOTJOB back */
    MSG_INCR_NACKS = 2, /* QUEUED: because of a NACK */
    MSG_INCR_DELIV = 4, /* QUEUED: one more delivery */
};

/* How the sender of gossip sees the node. The numbers are Disque's. */
enum gossip_flag {
    GOSSIP_SUSPECTED = 1,
    GOSSIP_FAILED = 2,
    GOSSIP_NO_ADDRESS = 16, /* never sent, but heeded */
    GOSSIP_LEAVING = 128,
};

/* What a heartbeat says about a third node. */
struct gossip {
    struct node_id id;
    struct address address;
    uint16_t flags;            /* a sum of enum gossip_flag */
    uint32_t ping_sent_ms;     /* the lowest 32 bits of peer->ping_sent_at_ms */
    uint32_t pong_received_ms; /* the lowest 32 bits of peer->pong_received_at_ms */
};

struct message {
    struct bus_message base; /* base.kind is the type */
    enum message_type type;
    unsigned flags; /* a sum of enum message_flag */
    struct node_id sender;
    bool sender_is_leaving;
    uint16_t sender_port; /* the port at which the sender accepts clients */
    union {
        struct job_id job_id;    /* the job that the message is about, if it is about a single one */
        struct node_id node_id;  /* FAIL: the node that has failed */
        char reached[HOST_SIZE]; /* PING, PONG, MEET from another process: the receiver's own address on that
                                  * connection; else "" */
    };
    /* ENQUEUE: delay in s
     * SETACK: how many nodes may have the job
     * GOTACK: 1 if the sender has the job or its ACK
     * REPLJOB, YOURJOBS: how many jobs `data` has
     * NEEDJOBS: how many jobs are wanted
     * PAUSE: of enum queue_pause */
    uint32_t number;
    struct buffer data;    /* REPLJOB, YOURJOBS: jobs, for wire_read_job; NEEDJOBS, PAUSE: the queue's name */
    struct gossip *gossip; /* PING, PONG, MEET: what the sender thinks of other nodes */
    size_t gossip_count;
};

/* "SETACK" … */
const char *message_name(enum message_type type);

/* The type of this name in any case, or -1. */
int message_find(struct bytes name);

struct message *message_new(enum message_type type);
struct message *message_about_job(enum message_type type, const struct job_id *id, unsigned flags,
                                  uint32_t number);
struct message *message_about_queue(enum message_type type, struct bytes queue, uint32_t number);

static inline bool message_is_heartbeat(const struct message *message)
{
    return message->type <= MSG_MEET;
}

/* A deep copy. */
struct message *message_clone(const struct message *message);

/* These take the message. */

/* Sends it to a node: message_arrive runs there. It is lost if there is no connection. */
void message_send(struct node *node, struct peer *to, struct message *message);

/* The bus_deliver_fn of a node: calls the function of the message in the table above. */
void message_arrive(void *receiver, struct bus_message *base);

/* Sends it back on the connection by which `received` came. */
void message_reply(struct node *node, const struct message *received, struct message *message);

/* Sends it to all other nodes. */
void message_broadcast(struct node *node, struct message *message);

/* Sends a message about a job to all other nodes that may have a copy: job->holders. */
void message_send_to_holders(struct job *job, enum message_type type, unsigned flags);

/* Sends SETACK for an acknowledged job. */
void message_send_setack(struct job *job, struct peer *to);

/* Handles a message. `sender` is NULL if this node does not know it; only heartbeats are accepted then. */
typedef void message_fn(struct node *node, struct peer *sender, const struct message *message);

/* A foreign node has sent the message on this connection: logs the message and puts it on the bus, which
 * takes it. `reached`: see struct message. */
void message_receive(struct message *message, struct connection *connection, const char *reached);

/* Logs that the message has arrived. For one to a foreign node, call it when the message is sent there, as
 * nothing tells when it arrives. */
void message_log_arrival(const struct message *message, struct log *log);

#endif
