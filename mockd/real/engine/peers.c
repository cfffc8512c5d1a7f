/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/peers.h"

#include "mockd/base/reply.h"
#include "mockd/real/engine/links.h"

/* A line of the form "ID HOST:PORT FLAGS PING-SENT PONG-RECEIVED LINK" (§7.2). */
struct peer_line {
    struct node_id id;
    struct bytes address;
    struct bytes flags;
    int64_t ping_sent_at_ms;
    int64_t pong_received_at_ms;
    bool is_connected;
};

static struct peer_line parse_line(struct bytes text)
{
    struct peer_line line = {0};
    struct bytes id = bytes_next_token(&text, ' ');

    memcpy(line.id.text, id.data, id.size < NODE_ID_SIZE ? id.size : NODE_ID_SIZE);
    line.address = bytes_next_token(&text, ' ');
    line.flags = bytes_next_token(&text, ' ');
    bytes_to_integer(bytes_next_token(&text, ' '), &line.ping_sent_at_ms);
    bytes_to_integer(bytes_next_token(&text, ' '), &line.pong_received_at_ms);
    line.is_connected = bytes_equal_text(text, "connected");
    return line;
}

static bool has_flag(const struct peer_line *line, const char *flag)
{
    return bytes_list_contains(line->flags, ',', flag);
}

/* Returns the address that the cluster advertises for the node that Disque knows by HOST:PORT. */
static struct address parse_address(struct bus *bus, struct bytes text)
{
    const char *colon = memrchr(text.data, ':', text.size);
    size_t host_size = colon != NULL ? (size_t)(colon - text.data) : 0;
    struct address address = {.bus_index = -1};
    int64_t port = 0;

    if (host_size == 0 || host_size >= HOST_SIZE)
        return address;

    memcpy(address.host, text.data, host_size);
    bytes_to_integer(bytes_skip_prefix(text, host_size + 1), &port);
    address.port = (int)port;
    address.bus_index = links_resolve_address(bus, address.host, address.port);
    return address.bus_index >= 0 ? address_from_bus_index(bus, address.bus_index) : address;
}

/* ---- Mirroring ---- */

static void update_self(struct node *node, const struct peer_line *line)
{
    struct peer *self = node->self;

    if (memcmp(self->id.text, line->id.text, NODE_ID_SIZE) != 0)
        peer_set_id(self, &line->id);
    self->is_leaving = has_flag(line, "leaving");

    /* A node learns its own host from the first peer that connects (§5.10). */
    if (!bytes_has_prefix(line->address, ":"))
        self->address = address_from_bus_index(node->bus, self->address.bus_index);
}

static void note_membership_change(struct peer *peer, const char *keyword)
{
    peer_log(peer, keyword);
    peer->node->membership_changed_at_us = clock_now_us(peer->node->clock);
    peer->node->is_reachable_stale = true;
}

static struct peer *add_peer(struct node *node, const struct peer_line *line, bool is_loaded)
{
    struct address address = parse_address(node->bus, line->address);
    struct peer *peer;

    if (has_flag(line, "handshake")) {
        peer = peer_add(node, NULL, &address);
        peer_set_id(peer, &line->id);
        return peer;
    }

    peer = peer_add(node, &line->id, &address);
    if (!is_loaded)
        note_membership_change(peer, "known");
    return peer;
}

static const char *get_health_keyword(const struct peer *peer)
{
    if (peer->is_failed)
        return "fail";
    return peer->is_suspected ? "fail?" : "well";
}

static void update_peer(const struct real_node *real, struct peer *peer, const struct peer_line *line,
                        bool is_loaded)
{
    const struct peer old = *peer;

    peer->has_no_address = has_flag(line, "noaddr");
    if (peer->has_no_address && !old.has_no_address && !is_loaded)
        peer_log(peer, "noaddr");

    peer->address = parse_address(real->node->bus, line->address);
    peer->is_suspected = has_flag(line, "fail?");
    peer->is_failed = has_flag(line, "fail");
    peer->is_leaving = has_flag(line, "leaving");
    peer->ping_sent_at_ms = line->ping_sent_at_ms;
    peer->pong_received_at_ms = line->pong_received_at_ms;
    peer->channel.connection = NULL;
    if (line->is_connected)
        links_show_connection(real, peer);

    bool has_health_changed = peer->is_suspected != old.is_suspected || peer->is_failed != old.is_failed;

    if (has_health_changed && !is_loaded)
        peer_log(peer, get_health_keyword(peer));

    /* Disque counts its reachable nodes only on the next tick. */
    if (has_health_changed || peer->is_leaving != old.is_leaving)
        real->node->is_reachable_stale = true;
}

static void remove_unlisted_peers(struct node *node, uint64_t list_number)
{
    /* Iterate backward, because peer_remove shifts the later entries. */
    for (size_t i = node->known_count; i > 0; i--) {
        struct peer *peer = node->known[i - 1];

        if (peer == node->self || peer->listed_in == list_number)
            continue;
        if (!peer->is_in_handshake)
            note_membership_change(peer, "forgotten");
        peer->channel.connection = NULL; /* it belongs to a link */
        peer_remove(peer);
    }
}

void peers_update(struct real_node *real, struct bytes text)
{
    struct node *node = real->node;
    bool is_loaded = real->peer_list_count == 0; /* the first list is that of nodes.conf, which is no news */

    real->peer_list_count++;
    while (text.size > 0) {
        const struct peer_line line = parse_line(bytes_next_token(&text, '\n'));

        if (has_flag(&line, "myself")) {
            update_self(node, &line);
            continue;
        }

        struct peer *peer = peer_find(node, line.id.text);

        if (peer == NULL)
            peer = add_peer(node, &line, is_loaded);
        update_peer(real, peer, &line, is_loaded);
        peer->listed_in = real->peer_list_count;
    }
    remove_unlisted_peers(node, real->peer_list_count);
}

/* ---- Replies ---- */

/* Returns the advertised address of the node with this ID, or NULL to keep Disque's. */
static const struct address *find_address(const struct node *node, struct bytes id)
{
    const struct peer *peer = id.size == NODE_ID_SIZE ? peer_find(node, id.data) : NULL;

    return peer != NULL && peer->address.bus_index >= 0 ? peer_announced_address(peer) : NULL;
}

/* Consumes a token, and returns its text. */
static struct bytes copy_token(struct bytes *reply, struct buffer *out)
{
    const char *start = reply->data;
    struct token token = {0};

    if (token_parse(reply, &token) <= 0)
        *reply = bytes_skip_prefix(*reply, reply->size);
    buffer_add(out, start, (size_t)(reply->data - start));
    return token.text;
}

void peers_translate_hello(const struct node *node, struct bytes reply, struct buffer *out)
{
    /* The reply is an array of a version, the node's ID and an [ID, HOST, PORT, PRIORITY] for each node. */
    while (reply.size > 0) {
        bool is_entry = reply.data[0] == '*';
        struct token skipped;

        copy_token(&reply, out);
        if (!is_entry)
            continue;

        const struct address *address = find_address(node, copy_token(&reply, out));

        if (address == NULL)
            continue;
        token_parse(&reply, &skipped);
        token_parse(&reply, &skipped);
        reply_text(out, address->host);
        reply_bulk_integer(out, address->port);
    }
}

void peers_translate_cluster_nodes(const struct node *node, struct bytes reply, struct buffer *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    struct token lines = {0};

    token_parse(&reply, &lines);
    while (lines.text.size > 0) {
        struct bytes rest = bytes_next_token(&lines.text, '\n');
        struct bytes id = bytes_next_token(&rest, ' ');
        const struct address *address = find_address(node, id);

        buffer_printf(&text, "%.*s ", BYTES_ARG(id));
        if (address != NULL) {
            bytes_next_token(&rest, ' ');
            buffer_printf(&text, "%s:%d ", address->host, address->port);
        }
        buffer_printf(&text, "%.*s\n", BYTES_ARG(rest));
    }

    reply_bulk(out, buffer_bytes(&text));
}
