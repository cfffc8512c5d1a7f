/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_REAL_NODE_H
#define MOCKD_REAL_ENGINE_REAL_NODE_H

/* The state of the real engine for one node. Private to this directory, in which each file calls only those
 * before it: files, probe, mirror, links, peers, replies, clients, turn and engine. */

#include "mockd/model/command/command.h"
#include "mockd/model/node/message.h"
#include "mockd/model/node/node.h"
#include "mockd/real/engine/engine.h"
#include "mockd/real/protocol.h"

/* What a turn was started for. All fields are zero if it was a timer or a closed connection. */
struct turn_cause {
    const struct message *message;
    struct client *client; /* the sender of the request */
    const struct bytes *argv;
    size_t argc;
};

struct real_node {
    struct node *node;
    const struct real_host *host;
    struct real_process *process; /* NULL if it could not be started, or has been ended */
    bool has_ended;               /* true once the process can take no more turns */

    /* Only engine.c starts turns, so it supplies these callbacks for the other files to register. */
    struct timer wake_timer;                       /* fires when Disque needs a turn */
    const struct wait_kind *wait_kind;             /* for a client that Disque has not answered */
    void (*on_link_lost)(struct channel *channel); /* for the channel of each link */

    struct buffer input;  /* records for the next turn */
    struct buffer output; /* records of the current turn */
    bool is_in_turn;
    struct turn_cause cause;
    bool is_reading_link; /* true from the first of a run of messages until a turn for something else */

    struct map clients;          /* struct real_client, by socket */
    struct list_node unaccepted; /* those that Disque has not been told about */
    size_t waiter_count;         /* those that are blocked in GETJOB */

    struct list_node links;        /* struct link, for each connection that Disque has opened, newest first */
    struct node_set inbound_links; /* bus indexes of the nodes whose connection Disque has accepted */

    uint64_t peer_list_count; /* number of OUTPUT_PEERS records so far */
    struct buffer removals;   /* array of struct removal, for the end of the turn */
    struct job *handed_off;   /* a job that this turn's ADDJOB did not keep, or NULL */
};

static inline struct real_node *real_node_of(const struct node *node)
{
    return node->engine_state;
}

/* Returns true if the turn was started for the command with this lowercase name. */
static inline bool turn_is_for_command(const struct real_node *real, const char *name)
{
    const struct client *client = real->cause.client;

    return client != NULL && client->command != NULL && strcmp(client->command->name, name) == 0;
}

static inline bool turn_is_for_message(const struct real_node *real, enum message_type type)
{
    return real->cause.message != NULL && real->cause.message->type == type;
}

/* Adds a record to the input of the next turn. */
static inline void turn_add_input(struct real_node *real, struct record record)
{
    if (!real->has_ended)
        record_write(&real->input, record);
}

/* Makes Disque have a turn at the current time, or when the node thaws. */
static inline void turn_schedule(struct real_node *real)
{
    if (!real->has_ended)
        clock_arm(real->node->clock, &real->wake_timer, clock_now_us(real->node->clock));
}

#endif
