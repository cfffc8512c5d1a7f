/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/links.h"

#include "mockd/model/node/wire.h"
#include "mockd/real/engine/mirror.h"

#include <stdio.h>
#include <stdlib.h>

enum { BUS_PORT_OFFSET = 10000 };

struct link {
    struct real_node *real;
    struct socket_id socket;
    int to; /* bus index of the peer, or -1 */
    int64_t opened_at_ms;
    struct channel channel;
    struct list_node in_links;
};

int links_resolve_address(struct bus *bus, const char *host, int port)
{
    bool is_node_host = strcmp(host, REAL_NODE_HOST) == 0;

    for (int i = 0; is_node_host && i < bus->node_count; i++) {
        if (bus->nodes[i].port == port)
            return i;
    }
    return bus_find_or_add_node(bus, host, port);
}

/* ---- Outbound connections ---- */

static struct link *find_link(const struct real_node *real, struct socket_id socket)
{
    LIST_FOR_EACH (struct link, link, &real->links, in_links) {
        if (link->socket.number == socket.number)
            return link;
    }
    return NULL;
}

void links_show_connection(const struct real_node *real, struct peer *peer)
{
    LIST_FOR_EACH (const struct link, link, &real->links, in_links) {
        if (link->to == peer->address.bus_index) {
            peer->channel.connection = link->channel.connection;
            peer->connected_at_ms = link->opened_at_ms;
            return;
        }
    }
}

/* Returns an established peer that was showing the link's connection, or NULL. */
static const struct peer *hide_connection(const struct link *link)
{
    const struct node *node = link->real->node;
    const struct peer *established = NULL;

    for (size_t i = 0; i < node->known_count; i++) {
        struct peer *peer = node->known[i];

        if (peer->address.bus_index != link->to || !bus_is_open(&peer->channel))
            continue;
        peer->channel.connection = NULL;
        if (!peer->is_in_handshake)
            established = peer;
    }
    return established;
}

static void log_lost_link(const struct link *link)
{
    struct node *node = link->real->node;

    log_event(node->log, EVENT_LINK, .node = node->name, .from = bus_node_name(node->bus, link->to),
              .word = "lost");
}

struct real_node *links_note_loss(struct channel *channel)
{
    struct link *link = container_of(channel, struct link, channel);
    struct real_node *real = link->real;
    const struct peer *peer = hide_connection(link);

    /* Repeated attempts to reach a node that is down must not flood the log. */
    if (peer != NULL && peer->pong_received_at_ms >= link->opened_at_ms)
        log_lost_link(link);

    turn_add_input(real, (struct record){INPUT_CLOSE, .socket = link->socket});
    turn_add_input(real, (struct record){.type = INPUT_ASK_PEERS});
    return real;
}

static void open_link(struct real_node *real, const struct record *record)
{
    struct node *node = real->node;
    struct link *link = xcalloc(1, sizeof(*link));
    char host[HOST_SIZE];

    snprintf(host, sizeof(host), "%.*s", BYTES_ARG(record->data));
    link->real = real;
    link->socket = record->socket;
    link->to = links_resolve_address(node->bus, host, (int)record->value - BUS_PORT_OFFSET);
    link->opened_at_ms = node_now_ms(node);
    link->channel.on_lost = real->on_link_lost;
    list_prepend(&real->links, &link->in_links);
    bus_open(node->bus, &link->channel, node->self->address.bus_index, link->to);
}

static void free_link(struct link *link)
{
    hide_connection(link);
    bus_close(&link->channel);
    list_remove(&link->in_links);
    free(link);
}

static void close_link(struct link *link)
{
    const struct turn_cause *cause = &link->real->cause;
    bool has_timed_out = cause->message == NULL && cause->client == NULL;

    if (has_timed_out && hide_connection(link) != NULL)
        log_lost_link(link);
    free_link(link);
}

void links_close_all(struct real_node *real)
{
    LIST_FOR_EACH_SAFE (struct link, link, &real->links, in_links)
        free_link(link);
    node_set_clear(&real->inbound_links);
}

/* ---- Messages from Disque ---- */

static void send_on_link(const struct link *link, struct message *message)
{
    struct node *node = link->real->node;
    bool is_fastack = message->type == MSG_DELJOB && turn_is_for_command(link->real, "fastack");

    if (message->type == MSG_REPLJOB || message->type == MSG_YOURJOBS)
        mirror_note_sent_jobs(link->real, message, link->to);
    if (message->type == MSG_PAUSE || is_fastack)
        message->flags |= MSG_ANNOUNCEMENT;

    if (!bus_is_open(&link->channel)) {
        message->base.free(&message->base);
        return;
    }
    message_prepare(node, link->to, message);
    bus_send(link->channel.connection, &message->base, false);
}

static void send_messages(struct real_node *real, struct socket_id socket, struct bytes data)
{
    const struct message *received = real->cause.message;

    /* Disque writes whole messages, because no write is ever short. */
    while (data.size >= WIRE_START_SIZE) {
        size_t size = wire_message_size(data.data);

        if (size == 0 || size > data.size)
            return;

        struct message *message = wire_read_message((struct bytes){data.data, size});

        data = bytes_skip_prefix(data, size);
        if (socket.kind == SOCKET_OUTBOUND) {
            send_on_link(find_link(real, socket), message);
        } else {
            message_prepare(real->node, received->base.from, message);
            bus_reply(&received->base, &message->base);
        }
    }
}

void links_apply_record(struct real_node *real, const struct record *record)
{
    if (record->type == OUTPUT_OPEN)
        open_link(real, record);
    else if (record->type == OUTPUT_DATA)
        send_messages(real, record->socket, record->data);
    else if (record->socket.kind == SOCKET_OUTBOUND) /* Disque closes no other, as messages are well-formed */
        close_link(find_link(real, record->socket));
}

/* ---- Messages that Disque has dropped ---- */

static bool is_connected(const struct real_node *real, const struct peer *peer)
{
    LIST_FOR_EACH (const struct link, link, &real->links, in_links) {
        if (link->to == peer->address.bus_index && bus_is_open(&link->channel))
            return true;
    }
    return false;
}

/* Logs a message of this type to each unconnected holder that has not confirmed the acknowledgment. */
static void log_dropped_messages(const struct real_node *real, const struct job *job, enum message_type type)
{
    struct node *node = real->node;

    for (size_t i = 0; i < node->known_count; i++) {
        const struct peer *peer = node->known[i];

        /* A dummy ACK lists no holders, so any node may have the job. */
        bool may_hold_job = job->is_dummy || node_set_has(&job->holders, peer->index);
        bool has_confirmed = type == MSG_SETACK && node_set_has(&job->nodes_confirmed, peer->index);

        if (peer == node->self || peer->is_in_handshake)
            continue;
        if (may_hold_job && !has_confirmed && !is_connected(real, peer))
            message_drop_unsent(node, peer, message_new_for_job(node->bus, type, &job->id, 0, 0));
    }
}

void links_log_dropped_acks(const struct real_node *real, enum real_step step, const struct record *record)
{
    bool is_ackjob = step == REAL_STEP_COMMAND && turn_is_for_command(real, "ackjob");
    bool is_fastack = step == REAL_STEP_COMMAND && turn_is_for_command(real, "fastack");

    if (!is_ackjob && !is_fastack && step != REAL_STEP_JOB_TIMERS)
        return;

    const struct job *job = mirror_find_reported_job(real, record);
    bool is_gone = record->type == OUTPUT_JOB_GONE;

    if (job == NULL)
        return;

    /* ACKJOB and each timer of an acknowledged job send SETACK (§6.4), whereas FASTACK sends DELJOB (§5.4).
     */
    if (is_gone && is_fastack)
        log_dropped_messages(real, job, MSG_DELJOB);
    else if (!is_gone && job->state == JOB_ACKED)
        log_dropped_messages(real, job, MSG_SETACK);
}

/* ---- Messages to Disque ---- */

/* Returns the socket on which Disque is to read the message, and opens it if necessary. */
static struct socket_id get_receiving_socket(struct real_node *real, const struct bus_message *message)
{
    const struct bus *bus = real->node->bus;
    struct socket_id socket = {SOCKET_INBOUND, (uint32_t)message->from};

    if (message->is_reverse)
        return container_of(message->connection->channel, struct link, channel)->socket;

    if (!node_set_has(&real->inbound_links, socket.number)) {
        const char *host = message->from < bus->node_count ? REAL_NODE_HOST : bus->nodes[message->from].host;

        node_set_add(&real->inbound_links, socket.number);
        turn_add_input(real, (struct record){INPUT_OPEN, socket, .data = bytes_of(host)});
    }
    return socket;
}

void links_add_message(struct real_node *real, const struct message *message)
{
    /* The bus may have merged copies of the message. Only for QUEUED does their number matter. */
    uint32_t copies = message->type == MSG_QUEUED ? 1 + message->base.merged_count : 1;
    struct socket_id socket = get_receiving_socket(real, &message->base);
    [[gnu::cleanup(buffer_fini)]] struct buffer data = {0};

    for (uint32_t i = 0; i < copies; i++)
        wire_write_message(&data, message);
    turn_add_input(real, (struct record){INPUT_DATA, socket, .data = buffer_bytes(&data)});

    if (message_is_heartbeat(message) || message->type == MSG_FAIL)
        turn_add_input(real, (struct record){.type = INPUT_ASK_PEERS});
}
