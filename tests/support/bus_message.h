/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_BUS_MESSAGE_H
#define TESTS_SUPPORT_BUS_MESSAGE_H

/* The layout of cluster bus messages (docs/internals/bus-protocol.md), for tests that impersonate a node. It
 * is deliberately independent of mockd's encoder. Integers are in network byte order. */

#include <arpa/inet.h>
#include <stdint.h>

enum heartbeat_type { HEARTBEAT_PING, HEARTBEAT_PONG, HEARTBEAT_MEET };

struct bus_header {
    char signature[4];
    uint32_t size; /* of the whole message, in bytes */
    uint16_t version;
    uint16_t padding;
    uint16_t type;
    uint16_t gossip_count;
    char sender_id[40];
    char unused[80];
    uint16_t sender_port;
    uint16_t sender_flags;
    char state_and_padding[4];
};

/* The body of a heartbeat is an array of these entries, each of which describes another node. */
struct bus_gossip {
    char node_id[40];
    char ping_and_pong_times[8];
    char host[46];
    uint16_t port;
    char flags_and_padding[8];
};

/* Returns a heartbeat that has no gossip and does not identify its sender. */
static inline struct bus_header make_heartbeat(enum heartbeat_type type)
{
    return (struct bus_header){
        .signature = {'D', 'b', 'u', 'Z'},
        .size = htonl(sizeof(struct bus_header)),
        .version = htons(1),
        .type = htons((uint16_t)type),
    };
}

#endif
