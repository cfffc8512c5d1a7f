/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SIM_BUS_H
#define MOCKD_SIM_BUS_H

#include "mockd/sim/clock.h"
#include "mockd/sim/inbox.h"

/* The cluster bus: the network between the nodes. Nodes are numbered from 0. A node opens a channel to
 * another one, and messages travel on it in both directions, in order, as on a TCP connection. The bus does
 * not look into messages. Link faults decide what happens to each.
 *
 * A fault may hold messages back, as a cut cable does. They arrive when no fault holds them any more, even if
 * their sender has closed the channel or has crashed since. A channel that is opened while a fault holds what
 * the node sends is not yet connected: its messages wait in the node, and are lost if it closes the channel.
 *
 * Foreign nodes are those of other processes. They get the numbers after the nodes of this process, and a
 * carrier exchanges messages with them. */
struct bus;
struct log;

/* What makes a message late: a fault, or NULL; and by how much. */
struct message_delay {
    const void *cause;
    int64_t us;
};

/* The part of a message that the bus needs. It is embedded in the sender's own struct. */
struct bus_message {
    int from; /* index of a node */
    int to;   /* index of a node; -1: no node has the address */
    int kind; /* the type of message, for faults that strike only some; BUS_SIGNAL: sent by the bus itself */
    uint64_t number; /* the message's number in the event log; 0: not logged */
    void (*free)(struct bus_message *message);

    /* Set by the bus. */
    struct connection *connection;
    bool is_back;        /* it travels to the node that opened the channel */
    const void *held_by; /* the fault that holds the message back; or NULL */
    int64_t due_us;      /* when it may arrive; CLOCK_NEVER: it has been held since it was sent */
    struct message_delay late;
    struct timer timer; /* fires when it arrives; not armed: it is held, or its node has not read it */
    struct list_node on_bus;
    struct list_node on_connection;
    struct bus *bus;
};

/* The kind of the message by which the bus tells a node that a channel is lost. */
enum { BUS_SIGNAL = -1 };

/* The end of a connection at the node that opens it. It is embedded in a struct of that node. Zero all fields
 * except on_lost to make a closed channel. */
struct channel {
    /* The other node is gone, or was not there. The channel is closed already. Or NULL. */
    void (*on_lost)(struct channel *channel);

    struct connection *connection; /* set by the bus; NULL: closed */
};

enum connection_state {
    CONNECTION_WAITING, /* a fault has held it back since it was opened */
    CONNECTION_OPEN,
    CONNECTION_REFUSED, /* the other node was not there; its signal is still on the way */
    CONNECTION_LOST,    /* the other node is gone; likewise */
};

/* The end of a connection at which a node reads. */
struct bus_end {
    struct connection *connection;
    struct input input;
    int64_t last_at_us; /* when the last message that was sent arrives */
};

/* A connection from one node to another. The bus owns it. It remains until its channel is closed and all
 * messages on it have arrived. */
struct connection {
    struct bus *bus;
    struct channel *channel; /* NULL: closed */
    int from;
    int to;
    enum connection_state state;
    unsigned users;            /* how many refer to the connection: the channel, and each message */
    void *link;                /* what the carrier needs, if one of the two nodes is foreign; else NULL */
    struct bus_end ends[2];    /* the end at `to`, and the end at `from` for messages that travel back */
    struct list_node in_list;  /* bus->waiting, or the connections to the same node */
    struct list_node messages; /* its messages that are on their way, held or unread */
};

/* Called when a message arrives at a node. Takes the message. */
typedef void bus_deliver_fn(void *receiver, struct bus_message *message);

/* What happens to a message that no fault holds. */
struct verdict {
    bool is_lost;
    struct message_delay late;
};

/* The faults of links. All zero: there are none. */
struct bus_faults {
    void *ctx;

    /* Returns the fault that holds the message back, or NULL. Called when a message is sent, and for all that
     * have not arrived when faults have changed. */
    const void *(*find_holder)(void *ctx, const struct bus_message *message);

    /* Returns what happens to the message, which counts as a hit. Called once for each when nothing holds it,
     * with the normal delay of the bus. */
    struct verdict (*strike)(void *ctx, const struct bus_message *message, int64_t delay_us);
};

/* Exchanges messages with foreign nodes. */
struct bus_transport {
    void *ctx;

    /* A node of this process connects to a foreign node. Sets connection->link. */
    void (*open)(void *ctx, struct connection *connection);

    /* A connection that `open` has made has ended. What was sent on it must still arrive. */
    void (*close)(struct connection *connection);

    /* Sends a message to the foreign node. Takes it. */
    void (*send)(struct connection *connection, struct bus_message *message);

    /* True if earlier messages still wait until the foreign node reads. */
    bool (*is_behind)(const struct connection *connection);

    /* The bus is about to be freed: closes all channels that foreign nodes have opened. */
    void (*end)(void *ctx);
};

struct bus_node {
    char *name;
    const char *host; /* where it listens; the bus owns those of foreign nodes */
    int port;
    bus_deliver_fn *deliver; /* NULL: the node is down */
    void *receiver;
    struct inbox *inbox;          /* while it is behind, messages to the node wait there; or NULL */
    struct list_node connections; /* the connections to this node, without those that are waiting */
};

struct bus {
    struct clock *clock;
    int node_count;
    int64_t delay_us;
    struct log *log; /* where it is logged what happens to messages; or NULL */
    struct bus_faults faults;
    bool (*is_alias)(void *ctx, const char *host); /* true if a client that connects there reaches the nodes
                                                      too; or NULL */
    void *alias_ctx;
    const struct bus_transport *transport; /* or NULL */
    struct list_node messages; /* the messages that are on their way, held or unread, in the order in which
                                  they were sent */
    struct list_node waiting;  /* the connections that a fault holds back since they were opened */
    struct bus_node *nodes;    /* node_count of this process, then the foreign ones */
    int remote_count;
};

/* A bus for this many nodes, none of which is attached yet. The caller sets their hosts and ports. A message
 * takes `delay_us`; one from or to a foreign node is passed on at once, as it has a real way to go. Without a
 * carrier, which is borrowed, there are no foreign nodes. */
struct bus *bus_new(struct clock *clock, int node_count, int64_t delay_us,
                    const struct bus_transport *transport);

/* For the carrier: a connection to a foreign node is lost. The channel's on_lost will follow. */
void bus_lose(struct connection *connection);

/* Frees the bus and all messages on their way. All channels must be closed. */
void bus_free(struct bus *bus);

/* What find_holder returns may have changed. Holds messages on their way that must not arrive any more, and
 * sends on those that nothing holds any more, in order. */
void bus_review(struct bus *bus);

/* Returns the name, which is HOST:PORT for a foreign node; "?" if `index` is negative. */
const char *bus_name(const struct bus *bus, int index);

/* The index of the node at this address. If no node of this process is there, a foreign node is added,
 * even if nobody listens. -1: there is no carrier, or there are BUS_REMOTE_MAX other foreign nodes. */
int bus_find_or_add(struct bus *bus, const char *host, int port);

/* For the carrier: the index of a node that has connected to this process. It counts as foreign even if it
 * has, or claims to have, the address of a node of this process. */
int bus_find_or_add_remote(struct bus *bus, const char *host, int port);

enum { BUS_REMOTE_MAX = 10000 };

/* The node is up: `deliver` is called for each message that arrives at it. */
void bus_attach(struct bus *bus, int index, bus_deliver_fn *deliver, void *receiver);

/* The node is down. Messages to it are lost, and owners of channels to it get on_lost; but channels that are
 * not connected yet may still find it up again. Messages that it has sent still arrive. It must have closed
 * its own channels. */
void bus_detach(struct bus *bus, int index);

/* Opens a closed channel between two nodes. If `to` is down, or -1, the channel looks open until on_lost is
 * called, at the same instant. */
void bus_open(struct bus *bus, struct channel *channel, int from, int to);

static inline bool bus_is_open(const struct channel *channel)
{
    return channel->connection != NULL;
}

/* True if the channel is open, but the other node is gone. */
static inline bool bus_is_dead(const struct channel *channel)
{
    return channel->connection != NULL && channel->connection->state >= CONNECTION_REFUSED;
}

/* Closes a channel. Messages to its owner are lost. Those that it has sent still arrive, unless the channel
 * was not connected yet. Does nothing if the channel is closed. */
void bus_close(struct channel *channel);

/* Sends a message on the connection of an open channel: from the node that opened it or, if `is_back`, to
 * that node. Takes the message. */
void bus_send(struct connection *connection, struct bus_message *message, bool is_back);

/* True if earlier messages on this channel still wait until a foreign node reads. */
bool bus_has_backlog(const struct channel *channel);

/* Sends a message back on the channel by which `received` came. It is lost if that channel is closed. Takes
 * `message`. */
void bus_reply(const struct bus_message *received, struct bus_message *message);

/* This fault makes no message late any more. NULL: no fault does. */
void bus_end_delay(struct bus *bus, const void *cause);

/* Writes "A->B WHAT #NUMBER by CAUSE" to the event log if the message has a number. `cause` may be NULL. */
void bus_log_message(const struct bus_message *message, const char *what, const char *cause);

#endif
