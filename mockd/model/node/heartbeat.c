/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/heartbeat.h"

#include "mockd/model/node/failure.h"
#include "mockd/model/node/handshake.h"
#include "mockd/model/node/membership.h"

#include <assert.h>
#include <sys/param.h>

/* Disque pings a random node on every tenth tick. The first tick is at startup, so these PINGs do not fall on
 * the whole seconds at which tests tend to act. */
enum { PING_TICKS = 10, PING_TICK = PING_TICKS - 1, PING_SAMPLE = 5 };

#define NO_DEADLINE_MS (INT64_MAX / 1000)

/* ---- Gossip ---- */

/* A heartbeat aims to gossip about a tenth of the known nodes, or 3 if that is more. It makes only 3 random
 * draws per entry, so it can end up with fewer entries, or none. */
enum { GOSSIP_DIVISOR = 10, GOSSIP_MIN = 3, GOSSIP_DRAWS = 3 };

/* Returns this node's view of `peer`. */
static struct gossip describe_peer(const struct peer *peer)
{
    uint16_t flags = 0;

    if (peer->is_suspected)
        flags |= GOSSIP_SUSPECTED;
    if (peer->is_failed)
        flags |= GOSSIP_FAILED;
    if (peer->is_leaving)
        flags |= GOSSIP_LEAVING;

    return (struct gossip){
        .id = peer->id,
        .address = peer->address,
        .flags = flags,
        .ping_sent_ms = (uint32_t)peer->ping_sent_at_ms,
        .pong_received_ms = (uint32_t)peer->pong_received_at_ms,
    };
}

/* Returns the number of nodes that a heartbeat can describe, which is all but the sender and the receiver. */
static size_t count_candidates(const struct node *node)
{
    return node->known_count > 2 ? node->known_count - 2 : 0;
}

static size_t count_wanted_entries(const struct node *node)
{
    return MIN(MAX(node->known_count / GOSSIP_DIVISOR, GOSSIP_MIN), count_candidates(node));
}

/* Draws the nodes for a heartbeat's gossip (§7.5), and returns their number. Describes them in `entries`,
 * unless that is NULL. The first `dialed_count` known nodes count as connected even if they are not. */
static size_t draw_gossip(struct node *node, size_t dialed_count, struct gossip *entries)
{
    size_t candidates = count_candidates(node);
    size_t wanted = count_wanted_entries(node);
    size_t count = 0;

    node->gossip_number++;
    for (size_t draw = 1; draw <= wanted * GOSSIP_DRAWS; draw++) {
        size_t index = (size_t)rng_next_below(&node->gossip_rng, node->known_count);
        struct peer *peer = node->known[index];
        bool is_connected = index < dialed_count || bus_is_open(&peer->channel);

        if (peer == node->self)
            continue;
        /* Roughly the first third of the draws accept only failing nodes, so that failure reports spread
         * quickly. */
        if (draw < wanted && !peer_is_failing(peer))
            continue;

        if (peer->is_in_handshake || peer->has_no_address || !is_connected) {
            candidates--; /* as in Disque, every time that an ineligible node is drawn */
        } else if (peer->gossip_number != node->gossip_number) {
            peer->gossip_number = node->gossip_number; /* so that it appears only once */
            if (entries != NULL)
                entries[count] = describe_peer(peer);
            count++;
            candidates--;
        }
        if (candidates == 0 || count == wanted)
            break;
    }
    return count;
}

/* Creates a heartbeat with gossip about randomly chosen nodes. */
static struct message *heartbeat_new(struct node *node, enum message_type type)
{
    struct message *message = message_new_heartbeat(node->bus, type);
    size_t wanted = count_wanted_entries(node);

    if (wanted == 0)
        return message;
    message->gossip = xmalloc(wanted * sizeof(*message->gossip));
    message->gossip_count = draw_gossip(node, 0, message->gossip);
    return message;
}

/* Starts a handshake with a gossiped address. The handshake limit stops a malicious peer from triggering
 * unbounded connections. Addresses from other processes have no bus_index and must be validated. */
static void start_gossip_handshake(struct node *node, const struct address *address)
{
    if (!handshake_can_start(node))
        return;
    if (address->bus_index >= 0)
        handshake_start(node, *address);
    else
        handshake_start_with_ip(node, bytes_of(address->host), address->port);
}

/* Applies one gossip entry: meets the node that it describes if that node is unknown, and otherwise records
 * the sender's opinion of its health (§7.5). */
static void process_gossip(struct peer *sender, const struct gossip *gossip)
{
    struct node *node = sender->node;
    struct peer *peer = peer_find_established(node, gossip->id.text);

    if (peer == node->self)
        return;
    if (peer == NULL) {
        if ((gossip->flags & GOSSIP_NO_ADDRESS) == 0 && !membership_is_banned(node, &gossip->id))
            start_gossip_handshake(node, &gossip->address);
        return;
    }

    if ((gossip->flags & (GOSSIP_SUSPECTED | GOSSIP_FAILED)) != 0)
        failure_report_add(peer, sender);
    else
        failure_report_remove(peer, sender);

    /* If the gossip lists a different address for a failing peer, the peer may have moved. */
    if (peer_is_failing(peer) && !address_equal(&peer->address, &gossip->address))
        start_gossip_handshake(node, &gossip->address);
}

/* ---- Heartbeats ---- */

static void send_ping(struct peer *peer)
{
    peer->ping_sent_at_ms = node_now_ms(peer->node);
    message_send(peer->node, peer, heartbeat_new(peer->node, MSG_PING));
}

/* Leaves the traces of a heartbeat on a connection that is refused. It never arrives, but is counted and uses
 * up random numbers. See draw_gossip for `dialed_count`. */
static void count_refused_heartbeat(struct node *node, size_t dialed_count)
{
    node->messages_sent++;
    draw_gossip(node, dialed_count, NULL);
}

static bool peer_needs_connection(const struct peer *peer)
{
    return peer != peer->node->self && !peer->has_no_address && !bus_is_open(&peer->channel);
}

/* Connects to all disconnected peers and sends each a PING or MEET. */
static void connect_to_peers(struct node *node)
{
    for (size_t i = 0; i < node->known_count; i++) {
        struct peer *peer = node->known[i];
        enum message_type type = peer->needs_meet ? MSG_MEET : MSG_PING;

        if (!peer_needs_connection(peer) || peer->abandoned_at_ms == node_now_ms(node))
            continue;

        /* Keep the time of an outstanding PING. Otherwise a node that is down would never be suspected. */
        if (type == MSG_PING && peer->ping_sent_at_ms == 0)
            peer->ping_sent_at_ms = node_now_ms(node);
        peer->needs_meet = false;

        peer_connect(peer);
        if (bus_refuses_at_once(node->bus, peer->address.bus_index))
            count_refused_heartbeat(node, 0);
        else
            message_send(node, peer, heartbeat_new(node, type));
    }
}

/* Samples PING_SAMPLE random nodes and pings the one whose last PONG is oldest. */
static void ping_random_node(struct node *node)
{
    struct peer *oldest = NULL;

    for (int i = 0; i < PING_SAMPLE; i++) {
        struct peer *peer = node->known[rng_next_below(&node->gossip_rng, node->known_count)];

        if (!bus_is_open(&peer->channel) || peer->ping_sent_at_ms != 0 || peer->is_in_handshake)
            continue;
        if (oldest == NULL || peer->pong_received_at_ms < oldest->pong_received_at_ms)
            oldest = peer;
    }

    if (oldest != NULL)
        send_ping(oldest);
}

/* Returns the time at which to close and reopen the peer's channel if its PING is still unanswered. */
static int64_t reconnect_deadline_ms(const struct peer *peer)
{
    int64_t ping_deadline_ms = peer->ping_sent_at_ms + node_timeout_ms(peer->node) / 2;
    int64_t min_age_at_ms = peer->connected_at_ms + node_timeout_ms(peer->node);

    return (ping_deadline_ms > min_age_at_ms ? ping_deadline_ms : min_age_at_ms) + 1;
}

static int64_t suspicion_deadline_ms(const struct peer *peer)
{
    return peer->ping_sent_at_ms + node_timeout_ms(peer->node) + 1;
}

static int64_t next_ping_time_ms(const struct peer *peer)
{
    return peer->pong_received_at_ms + node_timeout_ms(peer->node) / 2 + 1;
}

/* The connection may be broken even if the peer is up, so close it. The next tick reconnects (§7.6). */
static void close_link_if_silent(struct peer *peer)
{
    struct node *node = peer->node;

    if (!bus_is_open(&peer->channel) || peer->is_in_handshake || peer->ping_sent_at_ms == 0)
        return;
    if (reconnect_deadline_ms(peer) > node_now_ms(node))
        return;

    log_event(node->log, EVENT_LINK, .node = node->name,
              .from = bus_node_name(node->bus, peer->address.bus_index), .word = "lost");
    bus_close(&peer->channel);
    peer->abandoned_at_ms = node_now_ms(node);
}

/* Runs the per-tick checks for a peer: sends a PING if one is due and handles PING timeouts. */
static void check_peer(struct peer *peer)
{
    int64_t now_ms = node_now_ms(peer->node);

    if (peer->is_in_handshake || peer->has_no_address)
        return;

    if (bus_is_open(&peer->channel) && peer->ping_sent_at_ms == 0 && next_ping_time_ms(peer) <= now_ms)
        send_ping(peer);
    if (peer->ping_sent_at_ms == 0)
        return;

    close_link_if_silent(peer);
    if (suspicion_deadline_ms(peer) <= now_ms)
        failure_mark_peer_suspected(peer);
}

/* Returns the time of the peer's next heartbeat event. A time in the past means the next tick. */
static int64_t next_deadline_ms(const struct peer *peer)
{
    int64_t reconnect_ms;
    int64_t suspect_ms;

    if (peer_needs_connection(peer))
        return 0;
    if (peer->is_in_handshake)
        return handshake_deadline_ms(peer);
    if (!bus_is_open(&peer->channel)) /* this node itself, or a peer without an address */
        return NO_DEADLINE_MS;
    if (peer->ping_sent_at_ms == 0)
        return next_ping_time_ms(peer);

    /* A PING is outstanding, so wait for the first of its two timeouts. */
    reconnect_ms = reconnect_deadline_ms(peer);
    suspect_ms = peer_is_failing(peer) ? NO_DEADLINE_MS : suspicion_deadline_ms(peer);
    return suspect_ms < reconnect_ms ? suspect_ms : reconnect_ms;
}

/* Returns the time of the first random PING on or after the given tick. */
static int64_t next_random_ping_us(const struct node *node, int64_t tick)
{
    return node->start_at_us + (tick + PING_TICK - tick % PING_TICKS) * TICK_US;
}

static void on_tick(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, heartbeat.timer);
    int64_t tick = (clock_now_us(node->clock) - node->start_at_us) / TICK_US;
    int64_t next_us;

    handshake_expire(node);
    connect_to_peers(node);
    if (tick % PING_TICKS == PING_TICK)
        ping_random_node(node);
    for (size_t i = 0; i < node->known_count; i++)
        check_peer(node->known[i]);
    membership_refresh(node);

    /* A node without peers stops ticking until heartbeat_wake is called. */
    if (node->known_count == 1)
        return;

    /* Skip ahead to the next random PING or the earliest peer deadline, whichever comes first. */
    next_us = next_random_ping_us(node, tick + 1);
    for (size_t i = 0; i < node->known_count; i++) {
        int64_t due_us = node_clock_us(node, next_deadline_ms(node->known[i]));

        if (due_us < next_us)
            next_us = due_us;
    }
    clock_arm(node->clock, &node->heartbeat.timer, node_next_tick_time_us(node, TICK_US, next_us));
}

/* A tick can affect a job only by closing a link, which loses the messages on it. */
static int64_t get_quiet_until_us(const struct tick *tick)
{
    const struct node *node = container_of(tick, const struct node, heartbeat);

    return bus_is_idle(node->bus) ? CLOCK_NEVER : 0;
}

/* Returns true if dialing the peer leaves no trace, except for those that repeat_tick accounts for. */
static bool is_dialed_in_vain(const struct peer *peer)
{
    int64_t now_ms = node_now_ms(peer->node);
    bool is_given_up = peer_is_failing(peer) && peer->ping_sent_at_ms != 0 && !peer->needs_meet;
    bool has_only_past_times = peer->pong_received_at_ms < now_ms && peer->abandoned_at_ms < now_ms;

    return is_given_up && has_only_past_times &&
           bus_refuses_at_once(peer->node->bus, peer->address.bus_index);
}

/* A tick is idle if it only dials nodes that are down, which Disque does on every tick. */
static int64_t get_idle_until_us(const struct tick *tick)
{
    const struct node *node = container_of(tick, const struct node, heartbeat);
    int64_t until_us = next_random_ping_us(node, (tick->timer.at_us - node->start_at_us) / TICK_US);
    bool is_dialing = false;

    if (until_us == tick->timer.at_us || tick->timer.at_us != node_next_tick_time_us(node, TICK_US, 0))
        return 0;
    if (node->is_reachable_stale || node_timeout_ms(node) * 1000 < TICK_US)
        return 0;

    for (size_t i = 0; i < node->known_count; i++) {
        const struct peer *peer = node->known[i];

        if (!peer_needs_connection(peer)) {
            int64_t due_us = node_clock_us(node, next_deadline_ms(peer));

            until_us = MIN(until_us, due_us);
        } else if (is_dialed_in_vain(peer)) {
            is_dialing = true;
        } else {
            return 0;
        }
    }
    return is_dialing ? until_us : 0;
}

/* Leaves the traces of connect_to_peers. */
static enum tick_rank repeat_tick(struct tick *tick, int64_t count)
{
    struct node *node = container_of(tick, struct node, heartbeat);
    int64_t last_at_us = tick->timer.at_us + (count - 1) * TICK_US;
    int64_t last_at_ms = (last_at_us + node->skew_us) / 1000;
    bool is_next_tick_needed = get_idle_until_us(tick) <= last_at_us + TICK_US;

    for (int64_t repetition = 0; repetition < count; repetition++) {
        for (size_t i = 0; i < node->known_count; i++) {
            if (!peer_needs_connection(node->known[i]))
                continue;
            node->known[i]->connected_at_ms = last_at_ms;
            count_refused_heartbeat(node, i + 1);
        }
    }

    /* Unless on_tick asks for the next tick, only the refusal does. */
    return is_next_tick_needed ? TICK_EARLY_LAST : TICK_LATE;
}

void heartbeat_init(struct node *node)
{
    static const struct tick_kind kind = {.get_quiet_until_us = get_quiet_until_us,
                                          .get_idle_until_us = get_idle_until_us,
                                          .repeat = repeat_tick};

    node->heartbeat =
        (struct tick){.timer = {.fire = on_tick, .group = &node->group, .is_tick = true}, .kind = &kind};
}

void heartbeat_start(struct node *node)
{
    if (node->known_count == 1)
        return;
    membership_refresh(node);
    clock_arm(node->clock, &node->heartbeat.timer, clock_now_us(node->clock));
}

void heartbeat_resume(struct node *node)
{
    int64_t now_us = clock_now_us(node->clock);
    bool is_overdue = timer_is_armed(&node->heartbeat.timer) && node->heartbeat.timer.at_us <= now_us;

    if (!is_overdue || node->group.paused > 0)
        return;

    for (size_t i = 0; i < node->known_count; i++)
        close_link_if_silent(node->known[i]);
    clock_arm(node->clock, &node->heartbeat.timer, now_us);
}

/* Learns this node's own address from the connection that carried the first PING or any MEET. */
static void learn_own_address(struct node *node, const struct message *message)
{
    if (message->type != MSG_MEET && node->self->address.host[0] != '\0')
        return;
    node->self->address = address_from_bus_index(node->bus, message->base.to);
    if (message->local_host[0] != '\0')
        memcpy(node->self->address.host, message->local_host, HOST_SIZE);
}

/* Verifies the sender of a heartbeat received on the outbound channel to `peer`, completing any pending
 * handshake. Returns false if another node sent it, or if the handshake failed and `peer` was freed. */
static bool verify_sender(struct peer *peer, struct peer *sender, const struct message *message)
{
    if (peer->is_in_handshake)
        return handshake_complete(peer, sender, &message->sender);
    if (memcmp(peer->id.text, message->sender.text, NODE_ID_SIZE) == 0)
        return true;

    /* A different node now occupies the peer's address, so mark the address as unknown. */
    peer_log(peer, "noaddr");
    peer->has_no_address = true;
    peer->address = (struct address){.bus_index = -1};
    bus_close(&peer->channel);
    return false;
}

/* Handles PING, PONG and MEET (§7.5, §7.6). `sender` is NULL if the sending node is unknown. */
void heartbeat_receive(struct node *node, struct peer *sender, const struct message *message)
{
    struct peer *channel_peer = NULL; /* set if the message arrived on one of this node's outbound channels */

    assert(message_is_heartbeat(message));
    if (message->base.is_reverse)
        channel_peer = container_of(message->base.connection->channel, struct peer, channel);

    /* Reply with PONG even if the sender is unknown. */
    if (message->type != MSG_PONG) {
        learn_own_address(node, message);
        if (sender == NULL && message->type == MSG_MEET)
            handshake_accept(node, message->base.from);
        message_reply(node, message, heartbeat_new(node, MSG_PONG));
    }

    if (channel_peer != NULL) {
        if (!verify_sender(channel_peer, sender, message))
            return;
        if (message->type == MSG_PONG) {
            channel_peer->pong_received_at_ms = node_now_ms(node);
            channel_peer->ping_sent_at_ms = 0;
            failure_mark_peer_healthy(channel_peer);
        }
    }

    /* The flags and gossip of an unknown sender are ignored. */
    if (sender == NULL)
        return;

    /* A PING from a different address means that the sender has moved. */
    if (channel_peer == NULL && message->type == MSG_PING && sender->address.bus_index != message->base.from)
        peer_set_address(sender, address_from_bus_index(node->bus, message->base.from));

    /* Ignore the leaving flag in a MEET that this node sent to itself, because it may be out of date. */
    if (sender != node->self && sender->is_leaving != message->sender_is_leaving) {
        sender->is_leaving = message->sender_is_leaving;
        membership_invalidate(node);
    }

    for (size_t i = 0; i < message->gossip_count; i++)
        process_gossip(sender, &message->gossip[i]);
}
