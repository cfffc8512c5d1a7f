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
    if (packet->kind != PACKET_BYTES)
        return packet->kind == PACKET_END ? 0 : DISQ_RESET;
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

size_t wire_format_request(const struct wire *wire, char *text, size_t text_size)
{
    const char *bytes = wire->in;
    size_t count = 0, word_size = 0, used = 0;
    size_t at = parse_header(bytes, wire->in_size, '*', &count);

    for (size_t i = 0; at > 0 && i < count; i++) {
        size_t head = parse_header(bytes + at, wire->in_size - at, '$', &word_size);

        if (head == 0 || wire->in_size - at - head < word_size + 2)
            return 0;
        scripted_require(used + word_size + 3 < text_size, "request log is full");
        if (i > 0)
            text[used++] = ' ';
        memcpy(text + used, bytes + at + head, word_size);
        used += word_size;
        at += head + word_size + 2;
    }
    if (at > 0)
        strcpy(text + used, "|");
    return at;
}

void wire_consume_input(struct wire *wire, size_t size)
{
    memmove(wire->in, wire->in + size, wire->in_size - size);
    wire->in_size -= size;
}
