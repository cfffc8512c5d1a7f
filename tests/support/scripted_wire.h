/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SCRIPTED_WIRE_H
#define TESTS_SUPPORT_SCRIPTED_WIRE_H

/* A connection of the scripted environment: what the client sent and the server has not handled yet, and what
 * is on its way to the client. */

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

enum { SCRIPTED_TEXT_MAX = 1 << 16 };

enum packet_kind { PACKET_BYTES, PACKET_END, PACKET_RESET, PACKET_REFUSED, PACKET_FLOOD };

struct packet {
    int64_t at_us; /* arrives then, but not before those in front of it */
    enum packet_kind kind;
    char *bytes;
    size_t size;
    size_t taken;
};

struct wire {
    struct scripted_server *server; /* borrowed */
    bool is_refused;
    bool is_reset;
    char in[SCRIPTED_TEXT_MAX];
    size_t in_size;
    struct packet *packets;
    size_t count;
    size_t next;
};

/* Ends the program with this message if the condition is false. */
void scripted_need(bool holds, const char *what);

/* Return memory of zeros, and a copy with a NUL at its end. End the program if there is no memory. */
void *scripted_take(size_t size);
char *scripted_copy(const char *bytes, size_t size);

struct wire *wire_new(struct scripted_server *server);
void wire_free(struct wire *wire);

/* Sends something to the client that arrives at this time. */
void wire_add(struct wire *wire, int64_t at_us, enum packet_kind kind, const char *bytes, size_t size);

/* When the next packet arrives, or INT64_MAX. */
int64_t wire_next_at_us(const struct wire *wire);

/* True if the client is receiving a PACKET_FLOOD. */
bool wire_is_flooded(const struct wire *wire);

/* Receives what has arrived, like recv in struct disq_env. */
ssize_t wire_receive(struct wire *wire, int64_t now_us, char *bytes, size_t size);

/* Writes the first request as text to `words`: "GETJOB FROM q|". Returns its size in bytes, or 0 if it is
 * incomplete. */
size_t wire_request(const struct wire *wire, char *words, size_t words_max);

/* Removes the first bytes that the client sent. */
void wire_drop(struct wire *wire, size_t size);

#endif
