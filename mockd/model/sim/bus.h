/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_BUS_H
#define MOCKD_MODEL_SIM_BUS_H

#include "mockd/base/multimap.h"
#include "mockd/model/sim/clock.h"
#include "mockd/model/sim/inbox.h"
#include "mockd/model/sim/log_store.h"

/* The cluster bus, which simulates the network between nodes. Nodes are numbered from 0. A node opens a
 * channel to a peer, and the channel carries messages in order in both directions, like a TCP connection.
 * Messages are opaque to the bus. Link faults determine the outcome of each message.
 *
 * A fault can hold messages, like an unplugged cable. Held messages are delivered when the fault ends. A
 * channel opened while a fault holds the node's outgoing traffic stays unconnected, and its messages are lost
 * if the node closes it.
 *
 * If a node closes a channel or goes down while a partition holds its messages, its kernel goes on
 * retransmitting them with exponential backoff. They arrive at the first retransmission after the partition,
 * so messages on a newer channel can overtake them. Only the first arrives if the peer answers it before the
 * rest, because the answer makes the closed socket reset the connection.
 *
 * Nodes repeat some messages for as long as a fault lasts. To bound its memory, a bus that stores more than
 * BUS_BACKLOG_MAX_BYTES keeps only the first and the latest of any further copies that a node would read all
 * at once, because they are held or the node is frozen. Delayed copies arrive one by one, so they are merged
 * only if they are BUS_REPEAT_REDUNDANT.
 *
 * Remote nodes run in other processes. They are numbered after the local nodes and are reached through a
 * bus_transport. */
struct bus;
struct log;

/* Extra delay added to a message. `cause` is the fault responsible, or NULL if there is none. */
struct message_delay {
    const void *cause;
    int64_t us;
};

enum bus_repeat {
    BUS_REPEAT_NONE,      /* every message must arrive */
    BUS_REPEAT_TIMED,     /* it matters when each copy arrives, for example because it resets a timer */
    BUS_REPEAT_REDUNDANT, /* a copy adds nothing to the previous one */
};

/* Message header used by the bus, embedded in the sender's message struct. */
struct bus_message {
    int from;             /* index of the sending node */
    int to;               /* index of the receiving node, or -1 if no node has the address */
    int kind;             /* message type, used by faults to select messages; BUS_SIGNAL if sent by the bus */
    bool is_announcement; /* true if it spreads a client's PAUSE or FASTACK, which no node repeats */
    uint64_t number;      /* message number in the event log, or 0 if not logged */
    size_t payload_bytes; /* size of the variable part, such as a job */
    void (*free)(struct bus_message *message);

    /* Unless it returns BUS_REPEAT_NONE, appends a key that is the same for all copies. May be NULL. */
    enum bus_repeat (*get_repeat_key)(const struct bus_message *message, struct buffer *key);

    /* The bus sets the remaining fields. */
    uint32_t merged_count; /* number of earlier copies that this message stands for */
    struct multimap_link by_repeat_key;
    struct connection *connection;
    bool is_reverse;     /* true if sent toward the node that opened the channel */
    const void *held_by; /* fault holding the message, or NULL */
    int64_t sent_at_us;
    int64_t due_us; /* earliest arrival time; CLOCK_NEVER if held since it was sent */
    struct message_delay late;
    struct timer timer; /* arrival timer; disarmed while the message is held or unread */
    struct list_node on_bus;
    struct list_node on_connection;
    struct bus *bus;
};

enum { BUS_BACKLOG_MAX_BYTES = 32 << 20, BUS_SPARES_MAX = 256 };

/* Message kind that the bus uses to notify a node of a lost channel. */
enum { BUS_SIGNAL = -1 };

/* The initiating node's handle for a connection, embedded in one of that node's structs. To initialize a
 * closed channel, zero every field except on_lost. */
struct channel {
    /* Called after the channel closes because the peer went down or was unreachable. May be NULL. */
    void (*on_lost)(struct channel *channel);

    struct connection *connection; /* set by the bus; NULL if the channel is closed */
};

enum connection_state {
    CONNECTION_WAITING, /* held by a fault since it was opened */
    CONNECTION_OPEN,
    CONNECTION_REFUSED, /* the peer was down, and the BUS_SIGNAL is still in flight */
    CONNECTION_LOST,    /* the peer went down after connecting; the BUS_SIGNAL is in flight */
};

/* The receiving end of one direction of a connection. */
struct bus_end {
    struct connection *connection;
    struct input input;
    int64_t last_at_us; /* arrival time of the most recently sent message */
};

/* A connection between two nodes. The bus owns the connection and frees it once its channel is closed and all
 * of its messages have arrived. */
struct connection {
    struct bus *bus;
    struct channel *channel; /* NULL once the channel is closed */
    int from;
    int to;
    enum connection_state state;
    bool is_retransmitting;    /* true if the channel was closed during a partition */
    int64_t backoff_from_us;   /* if so, when the first of its held messages was sent */
    unsigned refcount;         /* one reference for the channel, plus one per message */
    void *link;                /* transport state if either node is remote, otherwise NULL */
    struct bus_end ends[2];    /* receiving ends at `to` (index 0) and at `from` (index 1) */
    struct list_node in_list;  /* entry in bus->waiting or in the target node's connection list */
    struct list_node messages; /* in-flight, held and unread messages */
};

/* Called when a message arrives at a node. Takes ownership of the message. */
typedef void bus_deliver_fn(void *receiver, struct bus_message *message);

/* The combined effect of link faults on a message that is not held. */
struct message_verdict {
    bool is_lost;
    struct message_delay late;
};

/* What happens to the held messages of a channel that is closed. */
enum close_verdict {
    CLOSE_KEEPS_ALL, /* they arrive as soon as the fault ends */
    CLOSE_RETRANSMITS_ALL,
    CLOSE_RETRANSMITS_FIRST,
};

/* Hooks for injecting link faults. A zero-initialized struct injects none. */
struct bus_faults {
    void *ctx;

    /* Returns the fault that holds the message, or NULL. Called when a message is sent, and again for every
     * undelivered message when the faults change. */
    const void *(*find_holder)(void *ctx, const struct bus_message *message);

    /* Decides whether the message is lost or delayed, and records the fault hits. Called once per message, as
     * soon as no fault holds it. `delay_us` is the normal bus delay. */
    struct message_verdict (*apply)(void *ctx, const struct bus_message *message, int64_t delay_us);

    /* Called with the first held message of a channel that is being closed. May be NULL. */
    enum close_verdict (*judge_close)(void *ctx, const struct bus_message *first);
};

/* Callbacks for exchanging messages with remote nodes. */
struct bus_transport {
    void *ctx;

    /* Connects a local node to a remote node and sets connection->link. */
    void (*open)(void *ctx, struct connection *connection);

    /* Closes a connection created by `open`. Messages already sent must still be delivered. */
    void (*close)(struct connection *connection);

    /* Sends a message to the remote node. Takes ownership of the message. */
    void (*send)(struct connection *connection, struct bus_message *message);

    /* Returns true if earlier messages are still waiting for the remote node to read them. */
    bool (*has_backlog)(const struct connection *connection);

    /* Closes all channels opened by remote nodes. Called just before the bus is freed. */
    void (*shutdown)(void *ctx);
};

struct bus_node {
    char *name;
    struct log_word log_name; /* the same, but only for a local node */
    const char *host;         /* listening address; owned by the bus if the node is remote */
    int port;
    bus_deliver_fn *deliver; /* NULL while the node is down */
    void *receiver;
    struct inbox *inbox;          /* buffers messages while the node has a backlog; may be NULL */
    struct list_node connections; /* incoming connections, except those in CONNECTION_WAITING */
};

struct bus {
    struct clock *clock;
    int node_count;
    int64_t delay_us;

    /* Messages of these kinds, a mask of 1 << kind, take urgent_delay_us instead. To keep their order, those
     * ahead of them on the connection arrive early too. */
    uint32_t urgent_kinds;
    int64_t urgent_delay_us;

    struct log *log; /* event log for message outcomes, or NULL */
    struct bus_faults faults;
    /* Returns true if `host` is an alternative address of the local nodes. May be NULL. */
    bool (*is_alias)(void *ctx, const char *host);
    void *alias_ctx;
    const struct bus_transport *transport; /* NULL if remote nodes are unsupported */
    struct list_node messages;             /* in-flight, held and unread messages, in send order */
    size_t backlog_bytes;                  /* approximate size of `messages` */
    struct multimap repeats;               /* the messages that a later copy may replace */
    struct list_node waiting;              /* connections held by a fault since they were opened */
    struct bus_node *nodes;                /* node_count local nodes, followed by the remote nodes */
    int remote_count;
    struct bus_message *spares[BUS_SPARES_MAX]; /* see bus_recycle */
    size_t spare_count;

    /* Set this before detaching every node for good. Otherwise, each node would notify all the remaining
     * ones, and bus_detach would scan those notifications once for every node. */
    bool is_shutting_down;
};

/* Creates a bus with `node_count` detached nodes. The caller sets their hosts and ports. Local messages take
 * `delay_us` to arrive, while remote messages are forwarded immediately because they cross a real network.
 * `transport` is borrowed and may be NULL, which disables remote nodes. */
struct bus *bus_new(struct clock *clock, int node_count, int64_t delay_us,
                    const struct bus_transport *transport);

/* Reports that the transport lost its connection to a remote node. The channel's on_lost is called later. */
void bus_report_connection_lost(struct connection *connection);

/* Frees the bus and all undelivered messages. All channels must already be closed. */
void bus_free(struct bus *bus);

/* Re-evaluates which messages are held after the faults change. In-flight messages that a fault now blocks
 * are held, and messages that are no longer blocked are released in order. */
void bus_update_held_messages(struct bus *bus);

static inline bool bus_is_local(const struct bus *bus, int index)
{
    return index >= 0 && index < bus->node_count;
}

/* Returns the node's name, HOST:PORT for a remote node, or "?" if `index` is negative. */
const char *bus_node_name(const struct bus *bus, int index);

/* Returns the index of the node at the given address. An unknown address is added as a remote node, even if
 * it is unreachable. Returns -1 if there is no transport or BUS_REMOTE_MAX has been reached. */
int bus_find_or_add_node(struct bus *bus, const char *host, int port);

/* Returns the index of a node that connected through the transport, adding the node if necessary. The node is
 * treated as remote even if it reports the address of a local node. */
int bus_find_or_add_remote_node(struct bus *bus, const char *host, int port);

enum { BUS_REMOTE_MAX = 10000 };

/* Marks a node as up. `deliver` is called for each message that the node receives. */
void bus_attach(struct bus *bus, int index, bus_deliver_fn *deliver, void *receiver);

/* Marks a node as down. The node must already have closed its own channels. Messages addressed to the node
 * are lost, but messages that it already sent are still delivered. Established channels to the node receive
 * on_lost, while pending channels can still connect if the node restarts. */
void bus_detach(struct bus *bus, int index);

/* Opens `channel`, which must not already be open, from one node to another. If `to` is down or is -1, the
 * channel appears open until on_lost is called, later at the same virtual time. */
void bus_open(struct bus *bus, struct channel *channel, int from, int to);

static inline bool bus_is_open(const struct channel *channel)
{
    return channel->connection != NULL;
}

/* Returns true if the channel is still open although the peer is down. */
static inline bool bus_is_peer_down(const struct channel *channel)
{
    return channel->connection != NULL && channel->connection->state >= CONNECTION_REFUSED;
}

/* Closes a channel, or does nothing if it is already closed. Incoming messages are lost. Outgoing messages
 * are still delivered if the channel was connected, but see above for a partition. */
void bus_close(struct channel *channel);

/* Sends a message on an open channel's connection and takes ownership of the message. The sender is the node
 * that opened the channel, or its peer if `is_reverse` is true. */
void bus_send(struct connection *connection, struct bus_message *message, bool is_reverse);

/* Returns true if no message is on its way, and no remote node can send one. */
static inline bool bus_is_idle(const struct bus *bus)
{
    return list_is_empty(&bus->messages) && bus->remote_count == 0;
}

/* Returns true if a channel to `index` would be lost at the same instant, without any fault seeing it. */
bool bus_refuses_at_once(const struct bus *bus, int index);

/* Returns true if earlier messages on the channel are still waiting for a remote node to read them. */
bool bus_has_backlog(const struct channel *channel);

/* Returns true if another message has arrived right behind `message`, which is being delivered. */
bool bus_is_followed(const struct bus_message *message);

/* Returns true if the message is no longer held, but waits for its closed connection to retransmit it. */
static inline bool bus_awaits_retransmission(const struct bus_message *message)
{
    return message->connection->is_retransmitting && timer_is_armed(&message->timer);
}

/* Returns true if `index`, which may be -1, is a local node that `freeze` or DEBUG SLEEP has suspended. */
bool bus_is_node_frozen(const struct bus *bus, int index);

/* Sends `message` back on the channel that `received` arrived on, and takes ownership of `message`. The
 * message is lost if that channel is closed. */
void bus_reply(const struct bus_message *received, struct bus_message *message);

/* Keeps the memory of a delivered message for bus_take_spare, or frees it. It must have come from malloc,
 * start with its struct bus_message, and own nothing else. */
void bus_recycle(struct bus *bus, struct bus_message *message);

/* Returns the memory of a recycled message, which the caller then owns, or NULL if there is none. */
void *bus_take_spare(struct bus *bus);

/* Cancels the message delays caused by the fault `cause`, or by all faults if `cause` is NULL. */
void bus_cancel_delay(struct bus *bus, const void *cause);

/* Writes "A->B WHAT #NUMBER by CAUSE" to the event log if the message is numbered. `cause` may be NULL. */
void bus_log_message(const struct bus_message *message, const char *what, const char *cause);

#endif
