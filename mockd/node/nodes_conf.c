/* SPDX-License-Identifier: MIT */
#include "mockd/node/nodes_conf.h"

#include <inttypes.h>
#include <stdlib.h>

/* Prefix of the variables line in nodes.conf. Disque writes no variables and ignores unknown ones (§7.2). */
#define VARS "vars "
#define RUN  "mockd-run "

/* Node flags, in the order in which CLUSTER NODES prints them. */
static const struct {
    const char *name;
    size_t offset; /* offset of the flag's bool field in struct peer */
} flags[] = {
    /* clang-format off */
    {"fail?",     offsetof(struct peer, is_suspected)},
    {"fail",      offsetof(struct peer, is_failed)},
    {"handshake", offsetof(struct peer, is_in_handshake)},
    {"noaddr",    offsetof(struct peer, has_no_address)},
    {"leaving",   offsetof(struct peer, is_leaving)},
    /* clang-format on */
};

static bool get_flag(const struct peer *peer, size_t flag)
{
    return *(const bool *)((const char *)peer + flags[flag].offset);
}

static void set_flag(struct peer *peer, size_t flag, bool value)
{
    *(bool *)((char *)peer + flags[flag].offset) = value;
}

void nodes_conf_write(struct buffer *text, const struct peer *peer, const struct address *address)
{
    bool is_self = peer == peer->node->self;
    bool is_connected = is_self || bus_is_open(&peer->channel);
    bool has_flags = is_self;

    buffer_printf(text, "%s %s:%d ", peer->id.text, address->host, address->port);

    if (is_self)
        buffer_add_text(text, "myself");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (get_flag(peer, i)) {
            buffer_printf(text, "%s%s", has_flags ? "," : "", flags[i].name);
            has_flags = true;
        }
    }
    if (!has_flags)
        buffer_add_text(text, "noflags");

    buffer_printf(text, " %" PRId64 " %" PRId64 " %s\n", peer->ping_sent_at_ms, peer->pong_received_at_ms,
                  is_connected ? "connected" : "disconnected");
}

int nodes_conf_save(struct node *node)
{
    struct buffer text = {0};
    int rc;

    for (size_t i = 0; i < node->known_count; i++) {
        if (!node->known[i]->is_in_handshake)
            nodes_conf_write(&text, node->known[i], &node->known[i]->address);
    }
    if (node->run > 0)
        buffer_printf(&text, VARS RUN "%" PRIu64 "\n", node->run);

    rc = disk_replace_file(node->disk, DISK_NODES_CONF, buffer_bytes(&text));
    buffer_fini(&text);
    return rc;
}

/* Parses a HOST:PORT address. Splits at the last colon, because IPv6 hosts contain colons. */
static bool parse_address(struct bus *bus, struct bytes text, struct address *address)
{
    const char *colon = memrchr(text.data, ':', text.size);
    size_t host_size;
    int64_t port;

    if (colon == NULL)
        return false;
    host_size = (size_t)(colon - text.data);
    if (host_size >= HOST_SIZE || !bytes_to_integer(bytes_skip_prefix(text, host_size + 1), &port))
        return false;

    *address = (struct address){.port = (int)port};
    memcpy(address->host, text.data, host_size);
    address->bus_index = bus_find_or_add_node(bus, address->host, address->port);
    return true;
}

/* Parses a saved timestamp. Nonzero values become the current time, so downtime does not cause timeouts. */
static int64_t parse_timestamp(const struct node *node, struct bytes word)
{
    return bytes_equal(word, bytes_of("0")) ? 0 : node_now_ms(node);
}

/* Applies one "ID HOST:PORT FLAGS PING-SENT PONG-RECEIVED LINK" line (§7.2). Adds a peer, or updates this
 * node's own entry and sets *has_self. Returns false if the line is malformed. */
static bool parse_node_line(struct node *node, struct bytes line, bool *has_self)
{
    struct bytes id_text = bytes_next_token(&line, ' ');
    struct bytes host_port = bytes_next_token(&line, ' ');
    struct bytes flag_list = bytes_next_token(&line, ' ');
    struct address address;
    struct node_id id = {0};
    struct peer *peer;

    if (id_text.size != NODE_ID_SIZE || !parse_address(node->bus, host_port, &address))
        return false;
    memcpy(id.text, id_text.data, NODE_ID_SIZE);

    /* This node keeps its current port, which the cluster assigns. */
    if (bytes_list_contains(flag_list, ',', "myself")) {
        *has_self = true;
        peer_set_id(node->self, &id);
        memcpy(node->self->address.host, address.host, HOST_SIZE);
        node->self->is_leaving = bytes_list_contains(flag_list, ',', "leaving");
        return true;
    }

    peer = peer_add(node, &id, &address);
    for (size_t i = 0; i < ARRAY_LEN(flags); i++)
        set_flag(peer, i, bytes_list_contains(flag_list, ',', flags[i].name));
    peer->ping_sent_at_ms = parse_timestamp(node, bytes_next_token(&line, ' '));
    peer->pong_received_at_ms = parse_timestamp(node, bytes_next_token(&line, ' '));
    return true;
}

bool nodes_conf_load(struct node *node, struct bytes text)
{
    bool has_self = false;

    while (text.size > 0) {
        struct bytes line = bytes_next_token(&text, '\n');

        if (line.size == 0 || bytes_has_prefix(line, VARS))
            continue;
        if (!parse_node_line(node, line, &has_self))
            return false;
    }
    return has_self;
}

uint64_t nodes_conf_get_run_number(struct bytes text)
{
    const char *line = memmem(text.data, text.size, VARS RUN, strlen(VARS RUN));

    return line != NULL ? strtoull(line + strlen(VARS RUN), NULL, 10) : 0;
}
