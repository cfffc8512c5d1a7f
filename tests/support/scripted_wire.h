/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SCRIPTED_WIRE_H
#define TESTS_SUPPORT_SCRIPTED_WIRE_H

/* A simulated connection in the scripted environment. It buffers unprocessed client input and the packets
 * that are in flight to the client. */

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum { SCRIPTED_TEXT_MAX = 1 << 16 };

enum packet_kind { PACKET_BYTES, PACKET_END, PACKET_RESET, PACKET_REFUSED, PACKET_FLOOD };

struct packet {
    int64_t at_us; /* earliest arrival time; packets are always delivered in order */
    enum packet_kind kind;
    char *bytes;
    size_t size;
    size_t offset;
};

struct wire {
    struct scripted_server *server; /* not owned */
    int64_t connected_at_us;        /* the client cannot send before this time */
    bool is_refused;
    bool is_reset;
    char in[SCRIPTED_TEXT_MAX];
    size_t in_size;
    struct packet *packets;
    size_t count;
    size_t next;
};

/* Prints `message` and aborts if `condition` is false. */
void scripted_require(bool condition, const char *message);

/* Allocation helpers that abort if out of memory. Memory is zeroed, and copies are NUL-terminated. */
void *scripted_alloc(size_t size);
char *scripted_memdup(const char *bytes, size_t size);

struct wire *wire_new(struct scripted_server *server);
void wire_free(struct wire *wire);

/* Queues a packet that arrives at the client at `at_us`. */
void wire_queue_packet(struct wire *wire, int64_t at_us, enum packet_kind kind, const char *bytes,
                       size_t size);

/* Returns the arrival time of the next packet, or INT64_MAX if no packet is queued. */
int64_t wire_next_at_us(const struct wire *wire);

/* Returns true if the next packet is a PACKET_FLOOD. */
bool wire_is_flooded(const struct wire *wire);

/* Reads data that has arrived by `now_us`. The return value is the same as for disq_env.recv. */
ssize_t wire_receive(struct wire *wire, int64_t now_us, char *bytes, size_t size);

/* Formats the first buffered request as text, e.g. "GETJOB FROM q|". Returns the number of input bytes that
 * the request occupies, or 0 if it is incomplete. */
size_t wire_format_request(const struct wire *wire, char *text, size_t text_size);

void wire_consume_input(struct wire *wire, size_t size);

#endif
