/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_MODEL_NODE_WIRE_H
#define MOCKD_MODEL_NODE_WIRE_H

#include "mockd/model/node/message.h"

/* Encodes and decodes messages in Disque's cluster bus wire format, which is specified in
 * docs/internals/bus-protocol.md. */

enum {
    WIRE_START_SIZE = 8,
    /* Maximum message size: 512 MiB for a job body plus 1 MiB for everything else. */
    WIRE_SIZE_MAX = 513 << 20,
};

/* Returns the total size of a message, given its first bytes. Returns 0 if the header is invalid or the size
 * exceeds WIRE_SIZE_MAX, in which case the caller must close the connection. */
size_t wire_message_size(const char start[WIRE_START_SIZE]);

/* Decodes a complete message, whose size was determined by wire_message_size. Malformed or unsupported
 * messages get the type MSG_IGNORED. The caller frees the result with message->base.free. */
struct message *wire_read_message(struct bytes bytes);

/* Encodes a message and appends it to `out`. The message type must not be MSG_IGNORED. */
void wire_write_message(struct buffer *out, const struct message *message);

/* Serializes a job for a message or the append-only file. `expires_s` is the remaining TTL in a message, and
 * a Unix timestamp in the file. */
void wire_write_job(struct buffer *out, const struct job *job, uint32_t expires_s);

/* Appends the serialized job to a REPLJOB or YOURJOBS message and sets message->job_id. */
void wire_add_job_to_message(struct message *message, const struct job *job);

/* Decodes one job from `in`, adding `since_s` to its expiration time and omitting unknown holders (§8.1).
 * Returns NULL if the input is malformed. The caller must pass the job to job_add_replica or job_free. */
struct job *wire_read_job(struct node *node, struct bytes *in, int64_t since_s);

/* Decodes the fixed-size fields of a job, which follow its size, into `job`. */
void wire_read_job_fields(struct bytes fields, struct job *job);

/* Skips one job in `in` and stores its ID. Returns false at the end of the input or if it is malformed. */
bool wire_read_job_id(struct bytes *in, struct job_id *id);

/* Returns the queue name of the first job in `in`, or an empty string if that job is missing or malformed. */
struct bytes wire_peek_job_queue(struct bytes in);

#endif
