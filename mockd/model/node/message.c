/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/message.h"

#include "mockd/model/node/ack.h"
#include "mockd/model/node/failure.h"
#include "mockd/model/node/heartbeat.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/queue.h"
#include "mockd/model/node/replication.h"
#include "mockd/model/node/wire.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static const struct log_word names[] = {
#define NAME(type, name, handle) [type] = LOG_WORD(name),
    MESSAGES(NAME)
#undef NAME
};

const char *message_name(enum message_type type)
{
    return type < MSG_TYPE_COUNT ? names[type].text : "IGNORED";
}

int message_find(struct bytes name)
{
    for (int type = 0; type < MSG_TYPE_COUNT; type++) {
        if (bytes_equal_text_nocase(name, names[type].text))
            return type;
    }
    return -1;
}

static void report_jobs_gone(const struct message *message)
{
    struct bytes jobs = buffer_bytes(&message->data);
    struct job_id id;

    while (wire_read_job_id(&jobs, &id))
        message->on_event(message->event_ctx, GONE_FROM_MESSAGE, &id, NULL);
}

static_assert(offsetof(struct message, base) == 0, "bus_recycle relies on it");

static inline void message_fini(struct message *message)
{
    if (message->on_event != NULL)
        report_jobs_gone(message);
    buffer_fini(&message->data);
    if (message->gossip != NULL)
        free(message->gossip);
}

static void message_free(struct bus_message *base)
{
    struct message *message = container_of(base, struct message, base);

    message_fini(message);
    free(message);
}

static struct message *message_init(struct message *message, enum message_type type)
{
    *message = (struct message){.base = {.kind = (int)type, .free = message_free}, .type = type};
    return message;
}

struct message *message_new(enum message_type type)
{
    return message_init(xmalloc(sizeof(struct message)), type);
}

struct message *message_new_heartbeat(struct bus *bus, enum message_type type)
{
    /* Take a spare, because in an idle cluster nothing else does, and they would pile up. */
    struct message *spare = bus_take_spare(bus);

    return spare != NULL ? message_init(spare, type) : message_new(type);
}

/* Like message_new, but does not clear the ID, or the fields that are set when a message is sent. */
static struct message *message_reuse(struct message *message, enum message_type type)
{
    message->base.kind = (int)type;
    message->base.number = 0;
    message->base.merged_count = 0;
    message->type = type;
    message->gossip = NULL;
    message->gossip_count = 0;
    message->on_event = NULL;
    return message;
}

struct message *message_new_for_job(struct bus *bus, enum message_type type, const struct job_id *id,
                                    unsigned flags, uint32_t number)
{
    /* Acknowledging a job takes six of these messages, which would be costly to allocate and clear. */
    struct message *spare = bus_take_spare(bus);
    struct message *message = spare != NULL ? message_reuse(spare, type) : message_new(type);

    assert(type > MSG_FAIL);
    message->job_id = *id;
    message->flags = flags;
    message->number = number;
    return message;
}

struct message *message_new_for_queue(enum message_type type, struct bytes queue, uint32_t number)
{
    struct message *message = message_new(type);

    assert(type == MSG_NEEDJOBS || type == MSG_PAUSE);
    buffer_add_bytes(&message->data, queue);
    message->flags = type == MSG_PAUSE ? MSG_ANNOUNCEMENT : 0;
    message->number = number;
    return message;
}

void message_add_job(struct message *message, struct job *job)
{
    wire_add_job_to_message(message, job);
    message_count_job(message, job);
}

void message_count_job(struct message *message, struct job *job)
{
    const struct node *node = job_node(job);

    if (!node_reports_event(node, ADDED_TO_MESSAGE))
        return;

    message->on_event = node->on_event;
    message->event_ctx = node->ctx;
    job_emit_event(job, ADDED_TO_MESSAGE);
}

struct message *message_clone(const struct message *message)
{
    struct message *clone = message_new(message->type);
    struct bus_message base = clone->base;

    assert(message->on_event == NULL); /* the jobs would be reported gone twice */

    /* Copy every field except the bus state, then give the clone its own data and gossip. */
    *clone = *message;
    clone->base = base;
    clone->data = (struct buffer){0};
    if (message->data.size > 0)
        buffer_add_bytes(&clone->data, buffer_bytes(&message->data));
    if (message->gossip != NULL)
        clone->gossip = xmemdup(message->gossip, message->gossip_count * sizeof(*message->gossip));
    return clone;
}

static bool is_about_queue(const struct message *message)
{
    return message->type == MSG_NEEDJOBS || message->type == MSG_PAUSE;
}

static bool is_about_job(const struct message *message)
{
    return message->type > MSG_FAIL && message->type != MSG_IGNORED && !is_about_queue(message);
}

/* Logs a message together with the job, node or queue that it refers to. `from` and `to` are bus indexes. */
[[gnu::noinline]] static void log_any_message(struct log *log, enum log_event_kind kind,
                                              const struct bus *bus, int from, int to,
                                              const struct message *message)
{
    log_event(log, kind, .node = bus_node_name(bus, to), .from = bus_node_name(bus, from),
              .word = message_name(message->type), .job = is_about_job(message) ? message->job_id.text : NULL,
              .text = message->type == MSG_FAIL ? message->node_id.text : NULL,
              .queue = is_about_queue(message) ? buffer_bytes(&message->data) : (struct bytes){0},
              .message = message->base.number);
}

/* Like log_any_message, with a fast path for the most common case. */
static inline void log_message(struct log *log, enum log_event_kind kind, const struct bus *bus, int from,
                               int to, const struct message *message)
{
    /* log_outgoing_message numbers only the messages that belong in the log. */
    if (message->base.number == 0 || !log_is_enabled(log))
        return;

    if (!is_about_job(message) || !bus_is_local(bus, from) || !bus_is_local(bus, to)) {
        log_any_message(log, kind, bus, from, to, message);
        return;
    }
    log_add_job_message(log, (struct log_job_event){.kind = (int)kind,
                                                    .node = &bus->nodes[to].log_name,
                                                    .sender = &bus->nodes[from].log_name,
                                                    .word = &names[message->type],
                                                    .job = message->job_id.text,
                                                    .message = message->base.number});
}

/* Logs an outgoing message and assigns it a sequence number, which links it to its arrival in the log. */
LOG_HOT_PATH static void log_outgoing_message(struct log *log, const struct bus *bus, int from, int to,
                                              struct message *message)
{
    if (!log_is_enabled(log) || message->type <= MSG_PONG)
        return;
    message->base.number = ++log->messages;
    log_message(log, EVENT_SENT, bus, from, to, message);
}

/* Identifies the messages that a timer repeats and their replies. A copy that arrives together with another
 * tells the receiver nothing new, except that QUEUED increments a counter. */
static enum bus_repeat get_repeat_key(const struct bus_message *base, struct buffer *key)
{
    static const bool is_repeated[MSG_TYPE_COUNT] = {
        [MSG_PING] = true,   [MSG_PONG] = true,     [MSG_MEET] = true,    [MSG_REPLJOB] = true,
        [MSG_GOTJOB] = true, [MSG_QUEUED] = true,   [MSG_SETACK] = true,  [MSG_WILLQUEUE] = true,
        [MSG_GOTACK] = true, [MSG_NEEDJOBS] = true, [MSG_WORKING] = true,
    };
    const struct message *message = container_of(base, const struct message, base);

    if (!is_repeated[message->type])
        return BUS_REPEAT_NONE;

    buffer_printf(key, "%s %d %d %u %" PRIu32 " ", message->sender.text, base->to, base->kind, message->flags,
                  message->number);
    if (message->type == MSG_NEEDJOBS)
        buffer_add_bytes(key, buffer_bytes(&message->data));
    else if (!message_is_heartbeat(message))
        buffer_add_bytes(key, job_id_bytes(&message->job_id));
    return message->type == MSG_REPLJOB ? BUS_REPEAT_REDUNDANT : BUS_REPEAT_TIMED;
}

void message_prepare(struct node *node, int to, struct message *message)
{
    message->base.is_announcement = (message->flags & MSG_ANNOUNCEMENT) != 0;
    message->base.payload_bytes = message->data.size;
    message->base.get_repeat_key = get_repeat_key;
    log_outgoing_message(node->log, node->bus, node->self->address.bus_index, to, message);
}

static inline void prepare_outgoing_message(struct node *node, int to, struct message *message)
{
    message->sender = node->self->id;
    message->sender_is_leaving = node->self->is_leaving;
    message->sender_port = (uint16_t)node->self->address.port;
    node->messages_sent++;
    message_prepare(node, to, message);
}

void message_receive_remote(struct message *message, struct connection *connection, const char *local_host)
{
    const struct bus *bus = connection->bus;
    /* Remote nodes are indexed after local ones, so this is true if a local node opened the connection. */
    bool is_reply = connection->to >= bus->node_count;
    int from = is_reply ? connection->to : connection->from;
    int to = is_reply ? connection->from : connection->to;

    if (message_is_heartbeat(message))
        snprintf(message->local_host, sizeof(message->local_host), "%s", local_host);
    log_outgoing_message(bus->log, bus, from, to, message);
    bus_send(connection, &message->base, is_reply);
}

LOG_HOT_PATH void message_log_arrival(const struct message *message, struct log *log)
{
    log_message(log, EVENT_ARRIVED, message->base.bus, message->base.from, message->base.to, message);
}

void message_drop_unsent(struct node *node, const struct peer *to, struct message *message)
{
    struct bus_message *base = &message->base;

    /* The message never reaches the bus, so fill in its route here. */
    log_outgoing_message(node->log, node->bus, node->self->address.bus_index, to->address.bus_index, message);
    base->bus = node->bus;
    base->from = node->self->address.bus_index;
    base->to = to->address.bus_index;
    bus_log_message(base, "lost", "closed");
    message_free(base);
}

void message_send(struct node *node, struct peer *to, struct message *message)
{
    /* Only heartbeats can be sent to a peer whose handshake is still in progress. */
    bool is_allowed = !to->is_in_handshake || message_is_heartbeat(message);

    if (is_allowed && bus_is_open(&to->channel)) {
        prepare_outgoing_message(node, to->address.bus_index, message);
        bus_send(to->channel.connection, &message->base, false);
        return;
    }
    message_drop_unsent(node, to, message);
}

void message_dispatch(void *receiver, struct bus_message *base)
{
    static message_fn *const handlers[] = {
#define HANDLER(type, name, handle) [type] = handle,
        MESSAGES(HANDLER)
#undef HANDLER
    };
    struct node *node = receiver;
    struct message *message = container_of(base, struct message, base);
    struct peer *sender = peer_find_sender(node, message->sender.text, base->from);

    node->messages_received++;
    if (message->type == MSG_IGNORED) {
        bus_log_message(base, "lost", "unreadable");
    } else if (sender == NULL && !message_is_heartbeat(message)) {
        /* An unknown node may send nothing but heartbeats (§8.1). */
        bus_log_message(base, "lost", "unknown");
    } else {
        message_log_arrival(message, node->log);
        log_begin_cause(node->log, "", message_name(message->type), base->number);
        handlers[message->type](node, sender, message);
        node_finish_message(node, base);
        log_end_cause(node->log);
    }
    message_fini(message);
    bus_recycle(node->bus, base);
}

void message_reply(struct node *node, const struct message *received, struct message *message)
{
    prepare_outgoing_message(node, received->base.from, message);
    bus_reply(&received->base, &message->base);
}

void message_send_to_holders(struct job *job, enum message_type type, unsigned flags)
{
    struct node *node = job_node(job);

    NODE_SET_FOR_EACH (index, &job->holders) {
        if (node->peers[index] != node->self)
            message_send(node, node->peers[index], message_new_for_job(node->bus, type, &job->id, flags, 0));
    }
}

void message_send_setack(struct job *job, struct peer *to)
{
    uint32_t holder_count = (uint32_t)node_set_size(&job->holders);

    assert(job->state == JOB_ACKED);
    message_send(job_node(job), to,
                 message_new_for_job(job_node(job)->bus, MSG_SETACK, &job->id, 0, holder_count));
}

void message_broadcast(struct node *node, struct message *message)
{
    for (size_t i = 0; i < node->known_count; i++) {
        if (bus_is_open(&node->known[i]->channel))
            message_send(node, node->known[i], message_clone(message));
    }
    message_free(&message->base);
}
