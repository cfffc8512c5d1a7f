/* SPDX-License-Identifier: MIT */
#include "tests/support/scripted_wire.h"

#include "disq/disq.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void scripted_require(bool condition, const char *message)
{
    if (condition)
        return;
    fprintf(stderr, "scripted environment: %s\n", message);
    abort();
}

void *scripted_alloc(size_t size)
{
    void *memory = calloc(1, size);

    scripted_require(memory != NULL, "out of memory");
    return memory;
}

char *scripted_memdup(const char *bytes, size_t size)
{
    char *copied = scripted_alloc(size + 1);

    memcpy(copied, bytes, size);
    return copied;
}

struct wire *wire_new(struct scripted_server *server)
{
    struct wire *wire = scripted_alloc(sizeof(*wire));

    wire->server = server;
    return wire;
}

void wire_free(struct wire *wire)
{
    for (size_t i = 0; i < wire->count; i++)
        free(wire->packets[i].bytes);
    free(wire->packets);
    free(wire);
}

void wire_queue_packet(struct wire *wire, int64_t at_us, enum packet_kind kind, const char *bytes,
                       size_t size)
{
    wire->packets = realloc(wire->packets, (wire->count + 1) * sizeof(*wire->packets));
    scripted_require(wire->packets != NULL, "out of memory");
    wire->packets[wire->count++] = (struct packet){
        .at_us = at_us,
        .kind = kind,
        .bytes = scripted_memdup(bytes, size),
        .size = size,
    };
}

int64_t wire_next_at_us(const struct wire *wire)
{
    return wire->next < wire->count ? wire->packets[wire->next].at_us : INT64_MAX;
}

bool wire_is_flooded(const struct wire *wire)
{
    return wire->next < wire->count && wire->packets[wire->next].kind == PACKET_FLOOD;
}

static ssize_t read_flood(struct packet *packet, char *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        bytes[i] = packet->bytes[packet->offset++];
        packet->offset %= packet->size;
    }
    return (ssize_t)size;
}

ssize_t wire_receive(struct wire *wire, int64_t now_us, char *bytes, size_t size)
{
    struct packet *packet;

    if (wire_next_at_us(wire) > now_us)
        return DISQ_AGAIN;
    packet = &wire->packets[wire->next];
    if (packet->kind == PACKET_FLOOD)
        return read_flood(packet, bytes, size);
    if (packet->kind == PACKET_REFUSED)
        return DISQ_REFUSED;
    if (packet->kind == PACKET_RESET)
        return DISQ_RESET;
    if (packet->kind == PACKET_END)
        return 0;

    if (size > packet->size - packet->offset)
        size = packet->size - packet->offset;
    memcpy(bytes, packet->bytes + packet->offset, size);
    packet->offset += size;
    if (packet->offset == packet->size) {
        free(packet->bytes); /* tests that measure the heap would attribute it to the client */
        packet->bytes = NULL;
        wire->next++;
    }
    return (ssize_t)size;
}

/* ---- Requests ---- */

/* Parses a "$N\r\n" or "*N\r\n" header. Returns its length in bytes, or 0 if it is incomplete. */
static size_t parse_header(const char *bytes, size_t size, char type, size_t *number)
{
    const char *end = memchr(bytes, '\n', size);

    if (size > 0)
        scripted_require(bytes[0] == type, "malformed request");
    if (end == NULL)
        return 0;
    *number = strtoul(bytes + 1, NULL, 10);
    return (size_t)(end - bytes) + 1;
}

/* Parses a bulk string into `word`. Returns its encoded length in bytes, or 0 if it is incomplete. */
static size_t parse_bulk(const char *bytes, size_t size, struct disq_bytes *word)
{
    size_t header_size = parse_header(bytes, size, '$', &word->size);
    size_t bulk_size;

    if (header_size == 0)
        return 0;
    word->data = bytes + header_size;
    bulk_size = header_size + word->size + strlen("\r\n");
    return bulk_size <= size ? bulk_size : 0;
}

size_t wire_format_request(const struct wire *wire, char *text, size_t text_size)
{
    size_t word_count = 0;
    size_t parsed = parse_header(wire->in, wire->in_size, '*', &word_count);
    size_t written = 0;

    if (parsed == 0)
        return 0;

    for (size_t i = 0; i < word_count; i++) {
        struct disq_bytes word = {0};
        size_t bulk_size = parse_bulk(wire->in + parsed, wire->in_size - parsed, &word);

        if (bulk_size == 0)
            return 0;
        parsed += bulk_size;

        scripted_require(written + strlen(" ") + word.size + sizeof("|") < text_size, "request log is full");
        if (i > 0)
            text[written++] = ' ';
        memcpy(text + written, word.data, word.size);
        written += word.size;
    }
    strcpy(text + written, "|");
    return parsed;
}

void wire_consume_input(struct wire *wire, size_t size)
{
    memmove(wire->in, wire->in + size, wire->in_size - size);
    wire->in_size -= size;
}
