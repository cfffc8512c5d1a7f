/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/nodes_conf.h"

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

static void write_line(struct buffer *text, const struct peer *peer, const struct address *address,
                       bool omits_suspicion)
{
    bool is_self = peer == peer->node->self;
    bool is_connected = is_self || bus_is_open(&peer->channel);
    bool has_flags = is_self;

    buffer_printf(text, "%s %s:%d ", peer->id.text, address->host, address->port);

    if (is_self)
        buffer_add_text(text, "myself");
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (omits_suspicion && flags[i].offset == offsetof(struct peer, is_suspected))
            continue;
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

void nodes_conf_write(struct buffer *text, const struct peer *peer, const struct address *address)
{
    write_line(text, peer, address, false /* omits_suspicion */);
}

int nodes_conf_save(struct node *node)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    /* Disque does not save the file when it starts to suspect a peer, so a restart forgets that (§7.2). */
    for (size_t i = 0; i < node->known_count; i++) {
        if (!node->known[i]->is_in_handshake)
            write_line(&text, node->known[i], &node->known[i]->address, true /* omits_suspicion */);
    }
    if (node->run > 0)
        buffer_printf(&text, VARS RUN "%" PRIu64 "\n", node->run);

    return disk_replace_file(node->disk, DISK_NODES_CONF, buffer_bytes(&text));
}

/* A line of the form "ID HOST:PORT FLAGS PING-SENT PONG-RECEIVED LINK" (§7.2). */
struct node_line {
    struct node_id id;
    struct address address; /* without a bus index */
    bool is_self;
    bool has_flag[ARRAY_LEN(flags)];
    bool has_sent_ping;
    bool has_received_pong;
};

/* Reads a number as Disque does, which ignores whatever follows the digits. */
static int read_number(struct bytes word)
{
    size_t digits = 0;
    int64_t number = 0;

    while (digits < word.size && is_digit(word.data[digits]))
        digits++;
    bytes_to_integer((struct bytes){word.data, digits}, &number);
    return (int)number;
}

/* Parses a HOST:PORT address. Splits at the last colon, because IPv6 hosts contain colons. */
static bool parse_address(struct bytes text, struct address *address)
{
    const char *colon = memrchr(text.data, ':', text.size);

    if (colon == NULL || colon - text.data >= HOST_SIZE)
        return false;

    size_t host_size = (size_t)(colon - text.data);

    memcpy(address->host, text.data, host_size);
    address->port = read_number(bytes_skip_prefix(text, host_size + 1));
    return true;
}

static bool parse_flag(struct bytes word, struct node_line *line)
{
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (bytes_equal_text_nocase(word, flags[i].name)) {
            line->has_flag[i] = true;
            return true;
        }
    }

    if (bytes_equal_text_nocase(word, "myself")) {
        line->is_self = true;
        return true;
    }
    return bytes_equal_text_nocase(word, "noflags");
}

/* Parses a node's line, which is unquoted in place. Returns an error message or NULL. */
static const char *parse_node_line(struct line_words *text, struct node_line *line)
{
    enum { ID, ADDRESS, FLAGS, PING_SENT, PONG_RECEIVED, LINK, FIELD_COUNT };
    static const char *const wrong_fields =
        "expected ID HOST:PORT FLAGS PING-SENT PONG-RECEIVED LINK; complete or remove the line";
    struct bytes fields[FIELD_COUNT];
    struct bytes extra;
    struct bytes flag;
    bool has_more_flags = true;

    for (int i = 0; i < FIELD_COUNT; i++) {
        if (line_next_word(text, &fields[i]) != LINE_WORD)
            return wrong_fields;
    }
    if (line_next_word(text, &extra) != LINE_END)
        return wrong_fields;

    if (fields[ID].size != NODE_ID_SIZE)
        return "expected a node ID of 40 characters";
    memcpy(line->id.text, fields[ID].data, NODE_ID_SIZE);
    if (!parse_address(fields[ADDRESS], &line->address))
        return "expected an address such as 127.0.0.1:7711";

    while (has_more_flags) {
        has_more_flags = bytes_split(&fields[FLAGS], ',', &flag);
        if (!parse_flag(flag, line))
            return "expected the flags myself, fail?, fail, handshake, noaddr or leaving, or noflags";
    }

    line->has_sent_ping = read_number(fields[PING_SENT]) != 0;
    line->has_received_pong = read_number(fields[PONG_RECEIVED]) != 0;
    return NULL;
}

static bool is_blank_or_variables(struct bytes line)
{
    struct bytes rest = bytes_trim(line);
    struct bytes before_space = bytes_next_token(&rest, ' ');

    return before_space.size == 0 || bytes_equal_text_nocase(bytes_next_token(&before_space, '\t'), "vars");
}

struct node_lines {
    struct node_line *list;
    size_t count;
    const struct node_line *self; /* the line with the "myself" flag */
};

/* Parses a whole file. The caller must free lines->list, even after an error. */
static struct nodes_conf_error parse_file(struct bytes file, struct node_lines *lines)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    struct nodes_conf_error error = {0};
    size_t capacity = file.size / NODE_ID_SIZE + 1; /* every valid line contains an ID */

    *lines = (struct node_lines){.list = xcalloc(capacity, sizeof(*lines->list))};
    while (file.size > 0 && error.message == NULL) {
        error.line++;
        text.size = 0;
        buffer_add_bytes(&text, bytes_next_token(&file, '\n'));
        if (is_blank_or_variables(buffer_bytes(&text)))
            continue;

        struct node_line *line = &lines->list[lines->count++];

        error.message = parse_node_line(&(struct line_words){text.data, text.data + text.size}, line);
        if (line->is_self && lines->self != NULL)
            error.message = "an earlier line has the flag myself; remove one of the two";
        if (line->is_self)
            lines->self = line;
    }

    if (error.message == NULL && lines->self == NULL)
        error.message = "no line has the flag myself; restore that line, or remove the file";
    return error;
}

struct nodes_conf_error nodes_conf_check(struct bytes text)
{
    struct node_lines lines;
    struct nodes_conf_error error = parse_file(text, &lines);

    free(lines.list);
    return error;
}

/* This node keeps its current port, which the cluster assigns. */
static void apply_own_line(struct peer *self, const struct node_line *line)
{
    memcpy(self->address.host, line->address.host, HOST_SIZE);
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (line->has_flag[i] && flags[i].offset == offsetof(struct peer, is_leaving))
            self->is_leaving = true;
    }
}

/* As in Disque, another line with the same ID replaces the address and adds to the flags. */
static void apply_peer_line(struct node *node, const struct node_line *line)
{
    struct peer *peer = peer_find(node, line->id.text);
    struct address address = line->address;

    address.bus_index = bus_find_or_add_node(node->bus, address.host, address.port);
    if (peer == NULL)
        peer = peer_add(node, &line->id, &address);
    peer->address = address;

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        if (line->has_flag[i])
            set_flag(peer, i, true);
    }

    /* Saved times become the current time, so that downtime does not cause timeouts. */
    if (line->has_sent_ping)
        peer->ping_sent_at_ms = node_now_ms(node);
    if (line->has_received_pong)
        peer->pong_received_at_ms = node_now_ms(node);
}

bool nodes_conf_load(struct node *node, struct bytes text)
{
    struct node_lines lines;

    if (parse_file(text, &lines).message != NULL) {
        free(lines.list);
        return false;
    }

    peer_set_id(node->self, &lines.self->id);
    for (size_t i = 0; i < lines.count; i++) {
        if (peer_find(node, lines.list[i].id.text) == node->self)
            apply_own_line(node->self, &lines.list[i]);
        else
            apply_peer_line(node, &lines.list[i]);
    }
    free(lines.list);
    return true;
}

uint64_t nodes_conf_get_run_number(struct bytes text)
{
    const char *line = memmem(text.data, text.size, VARS RUN, strlen(VARS RUN));

    return line != NULL ? strtoull(line + strlen(VARS RUN), NULL, 10) : 0;
}
