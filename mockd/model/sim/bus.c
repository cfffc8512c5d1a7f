/* SPDX-License-Identifier: MIT */
/* Each in-flight message has a timer that fires on arrival. The notification that a channel was lost is also
 * a message (BUS_SIGNAL), so link faults can hold, delay or drop it. */
#include "mockd/model/sim/bus.h"

#include "mockd/base/node_name.h"
#include "mockd/model/sim/log.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

/* Indexes of connection.ends. FORWARD is the direction away from the node that opened the channel. */
enum { FORWARD, BACK };

/* What a message counts for without its payload. Using sizeof would make runs depend on the platform. */
enum { HEADER_BYTES = 320 };

/* Linux doubles the interval between retransmissions within these bounds. */
enum { RETRANSMIT_MIN_US = 200000, RETRANSMIT_MAX_US = 120000000 };

static void init_node(struct bus *bus, int index, const char *name, const char *host)
{
    struct bus_node *node = &bus->nodes[index];

    node->name = xmemdup(name, strlen(name) + 1);
    node->host = host;
    list_init(&node->connections);
}

struct bus *bus_new(struct clock *clock, int node_count, int64_t delay_us,
                    const struct bus_transport *transport)
{
    struct bus *bus = xcalloc(1, sizeof(*bus));
    size_t remote_max = transport != NULL ? BUS_REMOTE_MAX : 0;

    bus->clock = clock;
    bus->node_count = node_count;
    bus->delay_us = delay_us;
    bus->transport = transport;
    list_init(&bus->messages);
    list_init(&bus->waiting);

    /* Lists point into this array, so it cannot be reallocated when remote nodes are added. */
    bus->nodes = xcalloc((size_t)node_count + remote_max, sizeof(*bus->nodes));
    for (int i = 0; i < node_count; i++) {
        struct log_word *name = &bus->nodes[i].log_name;

        static_assert(NODE_NAME_SIZE <= sizeof(name->text));
        node_name_format(i, name->text);
        name->size = (uint8_t)(strlen(name->text) + 1);
        init_node(bus, i, name->text, "");
    }
    return bus;
}

static bool is_remote(const struct bus *bus, int index)
{
    return index >= bus->node_count;
}

void bus_log_message(const struct bus_message *message, const char *what, const char *cause)
{
    const struct bus *bus = message->bus;
    enum log_event_kind kind;

    if (message->number == 0 || bus->log == NULL)
        return;

    if (strcmp(what, "lost") == 0)
        kind = EVENT_LOST;
    else if (strcmp(what, "released") == 0)
        kind = EVENT_RELEASED;
    else
        kind = EVENT_HELD; /* "held" or "late" */

    log_event(bus->log, kind, .node = bus_node_name(bus, message->to),
              .from = bus_node_name(bus, message->from), .word = what, .by = cause,
              .message = message->number);
}

static void unref_connection(struct connection *connection)
{
    assert(connection->refcount > 0);
    connection->refcount--;
    if (connection->refcount > 0)
        return;

    list_remove(&connection->in_list);
    for (int i = FORWARD; i <= BACK; i++)
        list_remove(&connection->ends[i].input.in_inbox);
    if (connection->link != NULL)
        connection->bus->transport->close(connection);
    free(connection);
}

static struct bus_end *get_receiver_endpoint(const struct bus_message *message)
{
    return &message->connection->ends[message->is_reverse ? BACK : FORWARD];
}

static inline void unlink_message(struct bus_message *message)
{
    message->bus->backlog_bytes -= HEADER_BYTES + message->payload_bytes;
    multimap_remove(&message->bus->repeats, &message->by_repeat_key);
    list_remove(&message->on_bus);
    list_remove(&message->on_connection);
}

static void drop_message(struct bus_message *message)
{
    struct connection *connection = message->connection;

    clock_disarm(message->bus->clock, &message->timer);
    unlink_message(message);
    message->free(message);
    unref_connection(connection);
}

void bus_free(struct bus *bus)
{
    LIST_FOR_EACH_SAFE (struct bus_message, message, &bus->messages, on_bus)
        drop_message(message);
    if (bus->transport != NULL)
        bus->transport->shutdown(bus->transport->ctx);

    for (int i = 0; i < bus->node_count + bus->remote_count; i++) {
        free(bus->nodes[i].name);
        if (is_remote(bus, i))
            free((char *)(uintptr_t)bus->nodes[i].host); /* const because local nodes borrow theirs */
    }
    for (size_t i = 0; i < bus->spare_count; i++)
        free(bus->spares[i]);
    free(bus->nodes);
    free(bus);
}

void bus_recycle(struct bus *bus, struct bus_message *message)
{
    if (bus->spare_count == BUS_SPARES_MAX) {
        free(message);
        return;
    }
    bus->spares[bus->spare_count++] = message;
}

void *bus_take_spare(struct bus *bus)
{
    return bus->spare_count > 0 ? bus->spares[--bus->spare_count] : NULL;
}

/* Returns true if both endpoints are local nodes. Faults do not apply to other links. */
static bool is_local_message(const struct bus_message *message)
{
    return bus_is_local(message->bus, message->from) && bus_is_local(message->bus, message->to);
}

static const void *find_holding_fault(const struct bus *bus, const struct bus_message *message)
{
    if (bus->faults.find_holder == NULL || !is_local_message(message))
        return NULL;
    return bus->faults.find_holder(bus->faults.ctx, message);
}

static bool is_urgent(const struct bus_message *message)
{
    return message->kind != BUS_SIGNAL && (message->bus->urgent_kinds & (1u << message->kind)) != 0;
}

/* Returns the message's latency in the absence of faults. */
static inline int64_t base_latency_us(const struct bus_message *message)
{
    const struct bus *bus = message->bus;

    /* Remote messages cross a real network, which adds its own latency. */
    if (is_remote(bus, message->from) || is_remote(bus, message->to))
        return 0;

    /* A refused connection is reported immediately. */
    if (message->connection->state == CONNECTION_REFUSED)
        return 0;
    return is_urgent(message) ? bus->urgent_delay_us : bus->delay_us;
}

/* Returns the time of the next retransmission on a connection that was closed during a partition. */
static int64_t next_retransmission_us(const struct connection *connection)
{
    int64_t interval_us = RETRANSMIT_MIN_US;
    int64_t at_us = connection->backoff_from_us + interval_us;

    while (at_us < clock_now_us(connection->bus->clock)) {
        interval_us = MIN(2 * interval_us, RETRANSMIT_MAX_US);
        at_us += interval_us;
    }
    return at_us;
}

/* Returns when the message would arrive if no fault held or delayed it from now on. */
static inline int64_t earliest_arrival_us(const struct bus_message *message)
{
    if (message->connection->is_retransmitting)
        return next_retransmission_us(message->connection) + message->bus->delay_us;
    return clock_now_us(message->bus->clock) + base_latency_us(message);
}

/* Arms the message's arrival timer. To preserve ordering, a message is never scheduled earlier than its
 * predecessor. Equal times are safe because timers fire in the order they were armed. */
static void schedule_arrival(struct bus_message *message)
{
    int64_t *last_at_us = &get_receiver_endpoint(message)->last_at_us;

    assert(message->held_by == NULL && message->due_us != CLOCK_NEVER);
    if (*last_at_us < message->due_us)
        *last_at_us = message->due_us;
    clock_arm(message->bus->clock, &message->timer, *last_at_us);
}

/* Makes the messages that are in flight ahead of `urgent` arrive with it, unless a fault delays them. */
static void take_along_earlier_messages(const struct bus_message *urgent)
{
    const struct bus *bus = urgent->bus;
    struct bus_end *end = get_receiver_endpoint(urgent);

    if (end->last_at_us <= urgent->due_us)
        return;

    /* A long backlog would have to be searched for each message, and to no effect. */
    if (end->last_at_us > clock_now_us(bus->clock) + bus->delay_us || bus_is_node_frozen(bus, urgent->to))
        return;

    end->last_at_us = 0; /* recomputed by schedule_arrival */
    LIST_FOR_EACH (struct bus_message, message, &urgent->connection->messages, on_connection) {
        if (get_receiver_endpoint(message) != end || !timer_is_armed(&message->timer))
            continue;
        if (message->late.cause == NULL)
            message->due_us = MIN(message->due_us, urgent->due_us);
        schedule_arrival(message);
    }
}

static void free_signal_message(struct bus_message *message)
{
    free(message);
}

static void on_message_arrival(struct timer *timer);

/* Adds a message to the bus and its connection, without scheduling its arrival. `is_reverse` is true if the
 * message travels toward the node that opened the channel. */
static void enqueue_message(struct connection *connection, struct bus_message *message, bool is_reverse)
{
    assert(message->free != NULL);
    message->from = is_reverse ? connection->to : connection->from;
    message->to = is_reverse ? connection->from : connection->to;
    message->is_reverse = is_reverse;
    message->connection = connection;
    message->bus = connection->bus;
    message->sent_at_us = clock_now_us(connection->bus->clock);
    message->due_us = CLOCK_NEVER;
    message->held_by = NULL;
    message->late = (struct message_delay){0};
    message->timer = (struct timer){.fire = on_message_arrival};

    connection->refcount++;
    connection->bus->backlog_bytes += HEADER_BYTES + message->payload_bytes;
    list_append(&connection->bus->messages, &message->on_bus);
    list_append(&connection->messages, &message->on_connection);
}

/* Applies loss and delay faults to a message that is not held, and schedules its arrival. Returns false if
 * the message was lost, in which case it has been freed. */
static inline bool transmit_message(struct bus_message *message)
{
    const struct bus_faults *faults = &message->bus->faults;
    struct message_verdict verdict = {.is_lost = message->to < 0};

    if (faults->apply != NULL && is_local_message(message))
        verdict = faults->apply(faults->ctx, message, base_latency_us(message));
    if (verdict.is_lost) {
        drop_message(message);
        return false;
    }

    message->late = verdict.late;
    message->due_us = earliest_arrival_us(message) + verdict.late.us;
    if (is_urgent(message))
        take_along_earlier_messages(message);
    schedule_arrival(message);
    return true;
}

static bool is_held_up(const struct bus_message *message)
{
    return message->held_by != NULL || message->late.cause != NULL ||
           bus_is_node_frozen(message->bus, message->to);
}

/* Returns true if the message only waits for a hold or a freeze to end, and not for a delay. */
static bool is_stalled(const struct bus_message *message)
{
    if (message->late.cause != NULL && message->due_us > clock_now_us(message->bus->clock))
        return false;
    return message->held_by != NULL || bus_is_node_frozen(message->bus, message->to);
}

/* Merges the second of three or more copies into the third. The first stays, because it arrives the soonest.
 */
static void merge_second_copy(const struct list_node *copies, enum bus_repeat repeat)
{
    struct list_node *node = copies->next->next;
    struct bus_message *second = container_of(node, struct bus_message, by_repeat_key.in_group);
    struct bus_message *third = container_of(node->next, struct bus_message, by_repeat_key.in_group);
    bool arrive_together = is_stalled(second) && is_stalled(third);

    if (repeat == BUS_REPEAT_TIMED && !arrive_together)
        return;

    third->merged_count += second->merged_count + 1;
    drop_message(second);
}

static void limit_copies(struct bus_message *message)
{
    struct multimap *repeats = &message->bus->repeats;
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};

    if (message->get_repeat_key == NULL)
        return;

    enum bus_repeat repeat = message->get_repeat_key(message, &key);

    if (repeat == BUS_REPEAT_NONE)
        return;

    multimap_add(repeats, buffer_bytes(&key), &message->by_repeat_key);
    if (multimap_count(repeats, buffer_bytes(&key)) >= 3)
        merge_second_copy(multimap_find(repeats, buffer_bytes(&key)), repeat);
}

void bus_send(struct connection *connection, struct bus_message *message, bool is_reverse)
{
    enqueue_message(connection, message, is_reverse);
    message->held_by = find_holding_fault(connection->bus, message);
    if (message->held_by == NULL && !transmit_message(message))
        return;

    if (message->bus->backlog_bytes > BUS_BACKLOG_MAX_BYTES && is_held_up(message))
        limit_copies(message);
}

/* Notifies the owner of an open channel that the peer is down, like a TCP reset. */
static void notify_connection_lost(struct connection *connection)
{
    struct bus_message *signal;

    if (connection->channel == NULL || connection->bus->is_shutting_down)
        return;
    signal = xmalloc(sizeof(*signal));
    *signal = (struct bus_message){.kind = BUS_SIGNAL, .free = free_signal_message};
    bus_send(connection, signal, true);
}

/* Delivers the message to its node. A BUS_SIGNAL closes the channel instead. */
static void deliver_message(struct bus_message *message)
{
    struct connection *connection = message->connection;
    struct channel *channel = connection->channel;
    struct bus *bus = message->bus;
    const struct bus_node *receiver = &bus->nodes[message->to];

    assert(!message->is_reverse || channel != NULL);
    unlink_message(message);

    if (message->kind == BUS_SIGNAL) {
        message->free(message);
        bus_close(channel);
        if (channel->on_lost != NULL)
            channel->on_lost(channel);
    } else if (!message->is_reverse && connection->state != CONNECTION_OPEN) {
        /* The connection was refused or lost, so the sender gets a reset instead. */
        bus_log_message(message, "lost", "closed");
        notify_connection_lost(connection);
        message->free(message);
    } else if (is_remote(bus, message->to)) {
        bus->transport->send(connection, message);
    } else {
        receiver->deliver(receiver->receiver, message);
    }

    unref_connection(connection); /* the message's reference */
}

/* Delivers a message, or leaves it unread if its node has a backlog. */
static void on_message_arrival(struct timer *timer)
{
    struct bus_message *message = container_of(timer, struct bus_message, timer);
    struct inbox *inbox = message->bus->nodes[message->to].inbox;

    if (inbox == NULL || !inbox->is_behind) {
        deliver_message(message);
        return;
    }

    /* Move the message to the end of the list, so that unread messages are kept in arrival order. */
    list_remove(&message->on_connection);
    list_append(&message->connection->messages, &message->on_connection);
    inbox_add(inbox, &get_receiver_endpoint(message)->input);
}

/* Returns the oldest message that has arrived at `end` but has not been delivered, or NULL. */
static struct bus_message *first_unread_message(const struct bus_end *end)
{
    LIST_FOR_EACH (struct bus_message, message, &end->connection->messages, on_connection) {
        bool is_unread = message->held_by == NULL && !timer_is_armed(&message->timer);

        if (is_unread && get_receiver_endpoint(message) == end)
            return message;
    }
    return NULL;
}

/* Delivers all unread messages at one end of a connection. Disque also drains each connection in turn. */
static void read_pending_messages(struct input *input)
{
    const struct bus_end *end = container_of(input, const struct bus_end, input);

    /* A delivery can close the channel and drop other messages, so hold a reference and search afresh. */
    end->connection->refcount++;
    for (;;) {
        struct bus_message *message = first_unread_message(end);

        if (message == NULL)
            break;
        deliver_message(message);
    }
    unref_connection(end->connection);
}

/* Establishes a waiting connection, or refuses it if the target node is unknown or down. */
static void connect_nodes(struct connection *connection)
{
    struct bus *bus = connection->bus;
    int to = connection->to;
    bool is_down = bus_is_local(bus, to) && bus->nodes[to].deliver == NULL;

    assert(connection->state == CONNECTION_WAITING);
    list_remove(&connection->in_list);
    if (to >= 0)
        list_append(&bus->nodes[to].connections, &connection->in_list);

    if (to < 0 || is_down) {
        connection->state = CONNECTION_REFUSED;
        notify_connection_lost(connection);
        return;
    }

    connection->state = CONNECTION_OPEN;
    if (is_remote(bus, to))
        bus->transport->open(bus->transport->ctx, connection);
    else if (bus->nodes[to].inbox != NULL)
        inbox_open(bus->nodes[to].inbox, &connection->ends[FORWARD].input);
}

/* Returns true if a fault would hold the packet that opens the connection. */
static bool is_connection_held(const struct connection *connection)
{
    const struct bus_message probe = {
        .from = connection->from, .to = connection->to, .kind = BUS_SIGNAL, .bus = connection->bus};

    return find_holding_fault(connection->bus, &probe) != NULL;
}

/* Returns true if the message has reached its node, read or not. Link faults can no longer hold it. */
static bool message_has_arrived(const struct bus_message *message)
{
    return message->held_by == NULL && message->timer.at_us <= clock_now_us(message->bus->clock);
}

/* Resumes the transmission of a message that is no longer held. */
static void release_message(struct bus_message *message)
{
    int64_t earliest_us = earliest_arrival_us(message);

    bus_log_message(message, "released", NULL);

    /* If the message has been held since it was sent, loss and delay faults have not been applied yet. */
    if (message->due_us == CLOCK_NEVER) {
        transmit_message(message);
        return;
    }

    if (message->due_us < earliest_us)
        message->due_us = earliest_us;
    schedule_arrival(message);
}

void bus_update_held_messages(struct bus *bus)
{
    LIST_FOR_EACH_SAFE (struct connection, connection, &bus->waiting, in_list)
        if (!is_connection_held(connection))
            connect_nodes(connection);

    LIST_FOR_EACH_SAFE (struct bus_message, message, &bus->messages, on_bus) {
        bool was_held = message->held_by != NULL;

        if (message_has_arrived(message))
            continue;
        message->held_by = find_holding_fault(bus, message);
        if (message->held_by != NULL)
            clock_disarm(bus->clock, &message->timer);
        else if (was_held)
            release_message(message);
    }
}

/* Removes the delay that a fault added to a message, but leaves at least the normal latency from now. */
static void remove_delay(struct bus_message *message)
{
    int64_t earliest_us = earliest_arrival_us(message);

    message->due_us -= message->late.us;
    if (message->due_us < earliest_us)
        message->due_us = earliest_us;
    message->late = (struct message_delay){0};
}

void bus_cancel_delay(struct bus *bus, const void *cause)
{
    LIST_FOR_EACH (struct bus_message, message, &bus->messages, on_bus) {
        bool is_delayed = message->late.cause != NULL;

        if (is_delayed && (cause == NULL || message->late.cause == cause))
            remove_delay(message);
        get_receiver_endpoint(message)->last_at_us = 0; /* recomputed by schedule_arrival */
    }

    /* Reschedule every in-flight message, because removing one delay can unblock the messages behind it. */
    LIST_FOR_EACH (struct bus_message, message, &bus->messages, on_bus) {
        int64_t old_at_us = message->timer.at_us;

        if (message->held_by != NULL || message_has_arrived(message))
            continue;
        schedule_arrival(message);
        if (message->timer.at_us < old_at_us)
            bus_log_message(message, "released", NULL);
    }
}

const char *bus_node_name(const struct bus *bus, int index)
{
    assert(index < bus->node_count + bus->remote_count);
    return index >= 0 ? bus->nodes[index].name : "?";
}

int bus_find_or_add_node(struct bus *bus, const char *host, int port)
{
    for (int i = 0; i < bus->node_count; i++) {
        if (bus->nodes[i].port != port)
            continue;
        if (strcmp(bus->nodes[i].host, host) == 0)
            return i;
        if (bus->is_alias != NULL && bus->is_alias(bus->alias_ctx, host))
            return i;
    }
    return bus_find_or_add_remote_node(bus, host, port);
}

int bus_find_or_add_remote_node(struct bus *bus, const char *host, int port)
{
    int new_index = bus->node_count + bus->remote_count;
    [[gnu::cleanup(buffer_fini)]] struct buffer name = {0};

    for (int i = bus->node_count; i < new_index; i++)
        if (bus->nodes[i].port == port && strcmp(bus->nodes[i].host, host) == 0)
            return i;

    if (bus->transport == NULL || bus->remote_count == BUS_REMOTE_MAX)
        return -1;

    buffer_printf(&name, "%s:%d", host, port);
    init_node(bus, new_index, name.data, xmemdup(host, strlen(host) + 1));
    bus->nodes[new_index].port = port;
    bus->remote_count++;
    return new_index;
}

void bus_attach(struct bus *bus, int index, bus_deliver_fn *deliver, void *receiver)
{
    assert(index >= 0 && index < bus->node_count);
    bus->nodes[index].deliver = deliver;
    bus->nodes[index].receiver = receiver;
}

void bus_detach(struct bus *bus, int index)
{
    bus->nodes[index].inbox = NULL;
    bus_attach(bus, index, NULL, NULL);

    /* Messages on a waiting connection survive, because it may still connect after the node restarts. */
    LIST_FOR_EACH_SAFE (struct bus_message, message, &bus->messages, on_bus) {
        if (message->to != index || message->connection->state == CONNECTION_WAITING)
            continue;
        bus_log_message(message, "lost", "down");
        drop_message(message);
    }

    LIST_FOR_EACH (struct connection, connection, &bus->nodes[index].connections, in_list) {
        if (connection->state != CONNECTION_OPEN)
            continue;
        connection->state = CONNECTION_LOST;
        notify_connection_lost(connection);
    }
}

void bus_open(struct bus *bus, struct channel *channel, int from, int to)
{
    struct connection *connection = xmalloc(sizeof(*connection));

    assert(from >= 0 && from < bus->node_count + bus->remote_count);
    assert(to < bus->node_count + bus->remote_count);
    assert(!bus_is_open(channel));

    channel->connection = connection;
    *connection = (struct connection){.bus = bus, .channel = channel, .from = from, .to = to, .refcount = 1};
    for (int i = FORWARD; i <= BACK; i++) {
        connection->ends[i].connection = connection;
        input_init(&connection->ends[i].input, read_pending_messages);
    }
    list_init(&connection->messages);

    /* A connection that a fault holds keeps waiting until bus_update_held_messages connects it. */
    list_append(&bus->waiting, &connection->in_list);
    if (!is_connection_held(connection))
        connect_nodes(connection);
}

static struct bus_message *first_held_message(const struct connection *connection)
{
    LIST_FOR_EACH (struct bus_message, message, &connection->messages, on_connection) {
        if (message->held_by != NULL)
            return message;
    }
    return NULL;
}

/* Applies the rule for a channel that is closed during a partition; see bus.h. */
static void abandon_held_messages(struct connection *connection)
{
    const struct bus *bus = connection->bus;
    const struct bus_message *first = first_held_message(connection);
    bool has_announcement = false;

    if (first == NULL || bus->faults.judge_close == NULL)
        return;

    enum close_verdict verdict = bus->faults.judge_close(bus->faults.ctx, first);

    if (verdict == CLOSE_KEEPS_ALL)
        return;
    connection->is_retransmitting = true;
    connection->backoff_from_us = first->sent_at_us;

    LIST_FOR_EACH_SAFE (struct bus_message, message, &connection->messages, on_connection) {
        if (message->held_by == NULL)
            continue;
        if (message->is_announcement)
            has_announcement = true;
        if (verdict == CLOSE_RETRANSMITS_FIRST && message != first) {
            bus_log_message(message, "lost", "closed");
            drop_message(message);
        }
    }

    if (has_announcement)
        log_warning(bus->log, bus_node_name(bus, connection->from),
                    .text =
                        "a link was closed during a partition, so its messages are lost or arrive after "
                        "newer ones: do not rely on a PAUSE or FASTACK from that time, and check each node");
}

void bus_close(struct channel *channel)
{
    struct connection *connection = channel->connection;

    if (connection == NULL)
        return;
    channel->connection = NULL;
    connection->channel = NULL;

    /* As with a TCP socket, only what was sent on an established connection is still delivered. */
    LIST_FOR_EACH_SAFE (struct bus_message, message, &connection->messages, on_connection) {
        if (connection->state == CONNECTION_OPEN && !message->is_reverse)
            continue;
        bus_log_message(message, "lost", "closed");
        drop_message(message);
    }
    abandon_held_messages(connection);
    unref_connection(connection);
}

void bus_report_connection_lost(struct connection *connection)
{
    assert(connection->link != NULL);
    connection->state = CONNECTION_LOST;
    notify_connection_lost(connection);
}

bool bus_refuses_at_once(const struct bus *bus, int index)
{
    return bus_is_local(bus, index) && bus->nodes[index].deliver == NULL && bus->faults.apply == NULL;
}

bool bus_has_backlog(const struct channel *channel)
{
    const struct connection *connection = channel->connection;

    return connection != NULL && connection->link != NULL &&
           connection->bus->transport->has_backlog(connection);
}

bool bus_is_followed(const struct bus_message *message)
{
    LIST_FOR_EACH (const struct bus_message, next, &message->connection->messages, on_connection) {
        if (next->is_reverse == message->is_reverse && timer_is_armed(&next->timer))
            return message_has_arrived(next);
    }
    return false;
}

bool bus_is_node_frozen(const struct bus *bus, int index)
{
    if (index < 0)
        return false;

    const struct inbox *inbox = bus->nodes[index].inbox;

    return inbox != NULL && inbox->is_stopped;
}

void bus_reply(const struct bus_message *received, struct bus_message *message)
{
    if (received->connection->channel != NULL) {
        bus_send(received->connection, message, !received->is_reverse);
        return;
    }

    /* The channel has been closed. The reply never reaches the bus, so fill in its route for the log. */
    message->bus = received->bus;
    message->from = received->to;
    message->to = received->from;
    bus_log_message(message, "lost", "closed");
    message->free(message);
}
