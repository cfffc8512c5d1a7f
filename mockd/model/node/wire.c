/* SPDX-License-Identifier: MIT */
/* Fields appear in the same order as in docs/internals/bus-protocol.md. Each layout is defined once, by a
 * function that both encodes and decodes it. The exception is the variable-length part of a job, which is
 * encoded by wire_write_job and decoded by parse_job. */
#include "mockd/model/node/wire.h"

#include "mockd/model/node/node.h"

#include <assert.h>
#include <endian.h>

static const char signature[] = {'D', 'b', 'u', 'Z'};

enum { VERSION = 1 };

/* Sizes in bytes. */
enum {
    HEADER_SIZE = 144,
    MY_IP_AND_UNUSED_SIZE = 80, /* Disque never uses the my_ip field */
    JOB_FIXED_SIZE = 68,        /* job fields from the ID through the additional-deliveries count */
};

/* Sender flags in the message header. */
enum { SENDER_MYSELF = 4, SENDER_LEAVING = 128 };

/* ---- Fields ---- */

struct wire {
    struct buffer *out; /* output buffer when encoding; NULL when decoding */
    struct bytes in;    /* remaining input when decoding */
    bool is_invalid;    /* true if the input was truncated or contained an invalid length */
};

/* Encodes or decodes raw bytes. Inlined because this is a hot path and `size` is usually a constant. */
static inline void encode_or_decode_bytes(struct wire *wire, void *bytes, size_t size)
{
    if (wire->out != NULL) {
        memcpy(buffer_reserve(wire->out, size), bytes, size);
        wire->out->size += size;
    } else if (wire->in.size < size) {
        memset(bytes, 0, size);
        wire->is_invalid = true;
    } else {
        memcpy(bytes, wire->in.data, size);
        wire->in = bytes_skip_prefix(wire->in, size);
    }
}

static void encode_or_decode_padding(struct wire *wire, size_t size)
{
    char zeros[MY_IP_AND_UNUSED_SIZE] = {0};

    encode_or_decode_bytes(wire, zeros, size);
}

/* These functions encode `value` or decode an integer of `size` bytes, depending on the direction. They
 * return the integer in either case. */
static inline uint64_t encode_or_decode_little_endian(struct wire *wire, size_t size, uint64_t value)
{
    uint64_t bytes = wire->out != NULL ? htole64(value) : 0;

    encode_or_decode_bytes(wire, &bytes, size);
    return le64toh(bytes);
}

static inline uint64_t encode_or_decode_big_endian(struct wire *wire, size_t size, uint64_t value)
{
    uint64_t bytes = wire->out != NULL ? htobe64(value) : 0;
    char *low_order_bytes = (char *)&bytes + (sizeof(bytes) - size);

    encode_or_decode_bytes(wire, low_order_bytes, size);
    return be64toh(bytes);
}

/* Encode or decode `variable` as a big-endian or little-endian integer of `size` bytes. */
#define BIG(wire, size, variable)                                                                            \
    ((variable) = (typeof(variable))encode_or_decode_big_endian(wire, size, (uint64_t)(variable)))
#define LITTLE(wire, size, variable)                                                                         \
    ((variable) = (typeof(variable))encode_or_decode_little_endian(wire, size, (uint64_t)(variable)))

/* ---- Jobs ---- */

/* Encodes or decodes the fixed-size part of a job. `job` is written to in both directions. */
static void encode_or_decode_job_fields(struct wire *wire, struct job *job)
{
    /* One byte holds the state in its low four bits and the GC count in its high four. */
    uint8_t state_and_gc_count = (uint8_t)(job->state | (job->gc_count << 4));

    encode_or_decode_bytes(wire, job->id.text, JOB_ID_SIZE);
    LITTLE(wire, 1, state_and_gc_count);
    LITTLE(wire, 1, job->flags);
    LITTLE(wire, 2, job->repl);
    LITTLE(wire, 4, job->etime_s);
    LITTLE(wire, 8, job->ctime_ns);
    LITTLE(wire, 4, job->delay_s);
    LITTLE(wire, 4, job->retry_s);
    LITTLE(wire, 2, job->nacks);
    LITTLE(wire, 2, job->redeliveries);

    job->state = state_and_gc_count & 0xf;
    job->gc_count = state_and_gc_count >> 4;
}

void wire_write_job(struct buffer *out, const struct job *job, uint32_t expires_s)
{
    struct wire wire = {.out = out};
    struct job fields = *job;
    uint32_t holder_count = (uint32_t)node_set_size(&job->holders);
    size_t start = out->size;
    uint32_t size = 0; /* placeholder, filled in after the job is encoded */

    fields.flags &= (uint8_t)~JOB_LOCAL_FLAGS;
    fields.etime_s = expires_s;

    /* Allocate once, for the job's size and the lengths of its queue name, body and holders too. */
    buffer_reserve(out, 4 * sizeof(uint32_t) + JOB_FIXED_SIZE + job->queue_size + job->body_size +
                            (size_t)holder_count * NODE_ID_SIZE);

    LITTLE(&wire, 4, size);
    encode_or_decode_job_fields(&wire, &fields);

    LITTLE(&wire, 4, fields.queue_size);
    buffer_add_bytes(out, job_queue_name(job));
    LITTLE(&wire, 4, fields.body_size);
    buffer_add_bytes(out, job_body(job));

    LITTLE(&wire, 4, holder_count);
    NODE_SET_FOR_EACH (index, &job->holders)
        buffer_add(out, job_node(job)->peers[index]->id.text, NODE_ID_SIZE);

    /* The size field does not count itself. */
    size = htole32((uint32_t)(out->size - start - sizeof(size)));
    memcpy(out->data + start, &size, sizeof(size));
}

void wire_add_job_to_message(struct message *message, const struct job *job)
{
    int64_t ttl_s = job->etime_s - node_now_s(job_node(job));

    assert(message->type == MSG_REPLJOB || message->type == MSG_YOURJOBS);
    /* As in Disque, the replica expires one second after the original (§8.1). */
    wire_write_job(&message->data, job, ttl_s > 0 ? (uint32_t)ttl_s + 1 : 1);
    message->number++;
    message->job_id = job->id;
}

/* Consumes a string that is preceded by its 32-bit length. Sets wire->is_invalid if it is truncated. */
static struct bytes parse_string(struct wire *wire)
{
    struct bytes string = {0};
    uint32_t size = 0;

    LITTLE(wire, 4, size);
    if (size > wire->in.size) {
        wire->is_invalid = true;
        return string;
    }

    string = (struct bytes){wire->in.data, size};
    wire->in = bytes_skip_prefix(wire->in, size);
    return string;
}

struct job_parts {
    struct bytes fields;
    struct bytes queue;
    struct bytes body;
    struct bytes holders; /* concatenated node IDs */
};

/* Consumes one serialized job from `in`. Returns false if the job is malformed or has trailing bytes, which
 * Disque also rejects. Any new job field must therefore be parsed here. */
static bool parse_job(struct bytes *in, struct job_parts *parts)
{
    struct wire outer = {.in = *in};
    struct wire job = {.in = parse_string(&outer)}; /* like a string, a job is preceded by its length */
    uint32_t holder_count = 0;

    if (job.in.size < JOB_FIXED_SIZE)
        return false;
    parts->fields = (struct bytes){job.in.data, JOB_FIXED_SIZE};
    job.in = bytes_skip_prefix(job.in, JOB_FIXED_SIZE);

    parts->queue = parse_string(&job);
    parts->body = parse_string(&job);

    LITTLE(&job, 4, holder_count);
    parts->holders = job.in;
    if (job.is_invalid || parts->holders.size != (uint64_t)holder_count * NODE_ID_SIZE)
        return false;

    *in = outer.in;
    return true;
}

struct job *wire_read_job(struct node *node, struct bytes *in, int64_t since_s)
{
    struct job_parts parts;
    struct job *job;

    if (!parse_job(in, &parts))
        return NULL;

    /* The ID and state are placeholders until the fixed-size fields are decoded. */
    job = job_new(node, &(struct job_id){0}, JOB_ACTIVE, parts.queue, parts.body);
    encode_or_decode_job_fields(&(struct wire){.in = parts.fields}, job);
    job->flags &= (uint8_t)~JOB_LOCAL_FLAGS;
    job->etime_s += (uint32_t)since_s;

    /* Holders that this node does not know are omitted (§8.1). */
    for (size_t at = 0; at < parts.holders.size; at += NODE_ID_SIZE) {
        const struct peer *peer = peer_find_established(node, parts.holders.data + at);

        if (peer != NULL)
            node_set_add(&job->holders, peer->index);
    }
    return job;
}

void wire_read_job_fields(struct bytes fields, struct job *job)
{
    encode_or_decode_job_fields(&(struct wire){.in = fields}, job);
}

bool wire_read_job_id(struct bytes *in, struct job_id *id)
{
    struct job_parts parts;

    if (!parse_job(in, &parts))
        return false;
    memcpy(id->text, parts.fields.data, JOB_ID_SIZE);
    return true;
}

struct bytes wire_peek_job_queue(struct bytes in)
{
    struct job_parts parts;

    return parse_job(&in, &parts) ? parts.queue : bytes_of("");
}

/* ---- Messages ---- */

size_t wire_message_size(const char start[WIRE_START_SIZE])
{
    uint32_t size;

    memcpy(&size, start + sizeof(signature), sizeof(size));
    size = be32toh(size);
    if (memcmp(start, signature, sizeof(signature)) != 0 || size < HEADER_SIZE || size > WIRE_SIZE_MAX)
        return 0;
    return size;
}

/* Encodes or decodes the header after the size field. Returns false for an unknown version or type. */
static bool encode_or_decode_header(struct wire *wire, struct message *message)
{
    uint16_t version = VERSION;
    uint16_t type = (uint16_t)message->type;
    uint16_t gossip_count = (uint16_t)message->gossip_count;
    uint16_t sender_flags = SENDER_MYSELF | (message->sender_is_leaving ? SENDER_LEAVING : 0);

    BIG(wire, 2, version);
    encode_or_decode_padding(wire, 2);
    BIG(wire, 2, type);
    BIG(wire, 2, gossip_count);
    encode_or_decode_bytes(wire, message->sender.text, NODE_ID_SIZE);
    encode_or_decode_padding(wire, MY_IP_AND_UNUSED_SIZE);
    BIG(wire, 2, message->sender_port);
    BIG(wire, 2, sender_flags);
    encode_or_decode_padding(wire, 1);
    BIG(wire, 1, message->flags);
    encode_or_decode_padding(wire, 2);

    /* Store the decoded values. When encoding, these are the values that the message already has. */
    message->type = (enum message_type)type;
    message->base.kind = type;
    message->gossip_count = message_is_heartbeat(message) ? gossip_count : 0;
    message->sender_is_leaving = (sender_flags & SENDER_LEAVING) != 0;
    return version == VERSION && type < MSG_TYPE_COUNT;
}

/* Encodes or decodes message->gossip_count entries. Decoding allocates message->gossip. */
static void encode_or_decode_gossip(struct wire *wire, struct message *message)
{
    if (wire->out == NULL)
        message->gossip = xcalloc(message->gossip_count, sizeof(*message->gossip));

    for (size_t i = 0; i < message->gossip_count; i++) {
        struct gossip *entry = &message->gossip[i];

        encode_or_decode_bytes(wire, entry->id.text, NODE_ID_SIZE);
        BIG(wire, 4, entry->ping_sent_ms);
        BIG(wire, 4, entry->pong_received_ms);
        encode_or_decode_bytes(wire, entry->address.host, HOST_SIZE);
        BIG(wire, 2, entry->address.port);
        BIG(wire, 2, entry->flags);
        encode_or_decode_padding(wire, 6);

        /* A remote node's address may be unterminated, and has not been resolved yet. */
        if (wire->out == NULL) {
            entry->address.host[HOST_SIZE - 1] = '\0';
            entry->address.bus_index = -1;
        }
    }
}

/* Discards the first malformed job and all jobs after it. A REPLJOB must contain exactly one job. */
static void check_jobs(struct wire *wire, struct message *message)
{
    struct bytes rest = buffer_bytes(&message->data);
    struct job_parts parts;
    uint32_t count = 0;

    while (count < message->number && parse_job(&rest, &parts)) {
        memcpy(message->job_id.text, parts.fields.data, JOB_ID_SIZE);
        count++;
    }

    if (message->type == MSG_REPLJOB && (count != 1 || message->number != 1))
        wire->is_invalid = true;
    message->number = count;
    message->data.size -= rest.size;
}

/* Encodes or decodes a number followed by variable-length data, which is a queue name or serialized jobs. */
static void encode_or_decode_payload(struct wire *wire, struct message *message)
{
    size_t size = message->data.size;

    BIG(wire, 4, message->number);
    BIG(wire, 4, size);
    if (wire->out != NULL) {
        buffer_add_bytes(wire->out, buffer_bytes(&message->data));
        return;
    }

    /* The data must extend exactly to the end of the message. */
    if (size != wire->in.size)
        wire->is_invalid = true;
    buffer_add_bytes(&message->data, wire->in);
    wire->in.size = 0;

    if (message->type == MSG_REPLJOB || message->type == MSG_YOURJOBS)
        check_jobs(wire, message);
}

/* Encodes or decodes the part of a message that follows the header and depends on its type. */
static void encode_or_decode_body(struct wire *wire, struct message *message)
{
    switch (message->type) {
    case MSG_PING:
    case MSG_PONG:
    case MSG_MEET:
        encode_or_decode_gossip(wire, message);
        break;
    case MSG_FAIL:
        encode_or_decode_bytes(wire, message->node_id.text, NODE_ID_SIZE);
        break;
    case MSG_REPLJOB:
    case MSG_YOURJOBS:
    case MSG_NEEDJOBS:
    case MSG_PAUSE:
        encode_or_decode_payload(wire, message);
        break;
    default: /* messages about a single job */
        encode_or_decode_bytes(wire, message->job_id.text, JOB_ID_SIZE);
        BIG(wire, 4, message->number);
    }
}

struct message *wire_read_message(struct bytes bytes)
{
    struct wire wire = {.in = bytes_skip_prefix(bytes, WIRE_START_SIZE)};
    struct message *message = message_new(MSG_IGNORED);

    assert(bytes.size >= HEADER_SIZE);
    if (encode_or_decode_header(&wire, message)) {
        encode_or_decode_body(&wire, message);
        if (!wire.is_invalid && wire.in.size == 0)
            return message;
    }

    /* Discard the partially decoded message. */
    message->base.free(&message->base);
    return message_new(MSG_IGNORED);
}

void wire_write_message(struct buffer *out, const struct message *message)
{
    struct wire wire = {.out = out};
    struct message copy = *message; /* the shared layout functions also write to the message */
    size_t start = out->size;
    uint32_t size = 0; /* placeholder, filled in after the message is encoded */

    assert(message->type < MSG_TYPE_COUNT);
    buffer_add(out, signature, sizeof(signature));
    encode_or_decode_bytes(&wire, &size, sizeof(size));
    encode_or_decode_header(&wire, &copy);
    encode_or_decode_body(&wire, &copy);

    size = htobe32((uint32_t)(out->size - start));
    memcpy(out->data + start + sizeof(signature), &size, sizeof(size));
}
