/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_NODE_WIRE_H
#define MOCKD_NODE_WIRE_H

#include "mockd/node/message.h"

/* Messages as Disque sends them over TCP. docs/bus.md describes every byte. */

enum {
    WIRE_START_SIZE = 8,
    /* The most bytes that a message can have: up to 512 MiB for a job's body, and 1 MiB for the rest. */
    WIRE_SIZE_MAX = 513 << 20,
};

/* The size of the message that starts with these bytes. 0: this is no message, or one of more than
 * WIRE_SIZE_MAX bytes, and the connection must be closed. */
size_t wire_size(const char start[WIRE_START_SIZE]);

/* Reads a message of the size that wire_size returned. One that a node has to ignore gets the type
 * MSG_IGNORED. The caller frees it with message->base.free. */
struct message *wire_read(struct bytes bytes);

/* Appends a message, which must not be of type MSG_IGNORED. */
void wire_write(struct buffer *out, const struct message *message);

/* Jobs in messages and in the append-only file. In a message, the time when the job expires counts from when
 * it is read; in the file, from 1970. */
void wire_write_job(struct buffer *out, const struct job *job, uint32_t expires_s);

/* Adds a copy of the job to a REPLJOB or YOURJOBS, and sets message->job_id. */
void wire_add_job(struct message *message, const struct job *job);

/* Cuts off a job. Returns NULL if the bytes do not start with one. Its state is that of the original. Holders
 * that the node does not know are left out (§8.1). Pass it to job_add_replica or job_free. */
struct job *wire_read_job(struct node *node, struct bytes *in, int64_t since_s);

#endif
