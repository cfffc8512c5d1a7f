/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_SIM_INBOX_H
#define MOCKD_MODEL_SIM_INBOX_H

#include "mockd/base/list.h"

/* Tracks the input that accumulates while a node's process is stopped. On resuming, the node reads client and
 * bus connections in the order their first unread byte arrived. Connections opened while the process was
 * stopped are read last (§9.1). A running process reads all input immediately, so its inbox is empty.
 *
 * A thawed node fires its overdue timers first, and then reads this backlog in passes. In every host, client
 * input follows three rules during a thaw:
 *
 * 1. The node still reads the input of a client that closed its connection normally, even if a write to that
 *    client has failed. Such a write is common, because an overdue timer can reply to a GETJOB before the
 *    node has read anything. Disque's first write to a closed connection succeeds, so it goes on to read the
 *    input, up to 32 KB. After a TCP reset or a `hang` fault, a failed write ends the connection and
 *    discards its input. A scenario's client always closes normally, although a real close with unread
 *    replies sends a reset.
 *
 * 2. The requests that the node has already read from one client run together, ahead of the backlog. They
 *    were waiting behind a blocked request, and Disque executes them as soon as it unblocks the client,
 *    before it polls its sockets again. A recording marks them as pipelined, because a replay that sent them
 *    one at a time would add them to the backlog instead. So that other clients do not starve, a served
 *    cluster returns to the backlog after it has served unblocked clients 64 times, or once one run of
 *    requests has produced 64 KB of replies.
 *
 * 3. A request that the node holds and could execute counts as unread. The node can hold one if a fault froze
 *    it in the middle of a pipeline. Disque would have executed the request if it had read it, so the
 *    equivalent state in Disque is that the request is still in the socket. Reading it uses up the
 *    connection's turn, so the node notices the client's close only after the current pass. */
struct inbox {
    bool is_stopped;           /* true while the process is stopped */
    bool is_behind;            /* true from a stop until a pass finds nothing to read */
    unsigned passes;           /* number of passes completed since the last stop */
    struct list_node unread;   /* list of struct input, in read order */
    struct list_node pass_end; /* sentinel in `unread` that marks the end of the current pass */
    struct list_node opened;   /* list of struct input for connections opened while is_behind */
};

/* A connection's entry in a node's inbox, embedded in the connection's struct. */
struct input {
    /* Consumes pending input. Calls inbox_add if any input remains for the next pass. */
    void (*read)(struct input *input);
    struct list_node in_inbox;
};

static inline void input_init(struct input *input, void (*read)(struct input *input))
{
    input->read = read;
    list_init(&input->in_inbox);
}

void inbox_init(struct inbox *inbox);

void inbox_fini(struct inbox *inbox);

/* Marks the process as stopped, so that input starts to accumulate. */
void inbox_stop(struct inbox *inbox);

/* Registers a new connection to the node. The caller must unlink `input` when the connection closes. */
void inbox_open(struct inbox *inbox, struct input *input);

/* Records that a connection has unread input. The inbox must have a backlog (is_behind). */
void inbox_add(struct inbox *inbox, struct input *input);

/* Reads once from each connection. Returns true if the process is still running and needs another pass. */
bool inbox_read(struct inbox *inbox);

#endif
