/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_SIM_INBOX_H
#define MOCKD_SIM_INBOX_H

#include "mockd/base/list.h"

/* Tracks the input that accumulates while a node's process is stopped. On resuming, the node reads client and
 * bus connections in the order their first unread byte arrived. Connections opened while the process was
 * stopped are read last (§9.1). A running process reads all input immediately, so its inbox is empty. */
struct inbox {
    bool is_stopped;           /* true while the process is stopped */
    bool is_behind;            /* true while stopped or still reading the backlog */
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

/* Reads once from each connection. Returns true if a backlog remains and the process is still running. */
bool inbox_read(struct inbox *inbox);

#endif
