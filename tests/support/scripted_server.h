/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SCRIPTED_SERVER_H
#define TESTS_SUPPORT_SCRIPTED_SERVER_H

/* The inside of the scripted environment: the servers. */

#include "tests/support/scripted_env.h"
#include "tests/support/scripted_wire.h"

enum {
    SCRIPTED_HANDLES = 64,
    SCRIPTED_SERVERS = 8,
    SCRIPTED_JOB_IDS = 16,
};

struct reply {
    int64_t delay_us;
    int64_t every_us; /* between two bytes. 0: all bytes at once */
    char *bytes;
    size_t size;
    enum packet_kind ending; /* after the bytes. PACKET_BYTES: nothing */
};

enum server_mode { SERVER_ACCEPTS, SERVER_REFUSES, SERVER_REFUSES_LATE, SERVER_IS_FROZEN };

struct scripted_server {
    struct scripted *world;
    char address[DISQ_ADDRESS_SIZE];
    enum server_mode mode;
    char *hello;
    char *flood; /* NULL: none */
    struct reply *replies;
    size_t reply_count;
    size_t reply_next;
    size_t break_after; /* bytes. 0: never */
    char requests[SCRIPTED_TEXT_MAX];
};

struct scripted {
    struct disq_env env;
    int64_t now_us;
    uint64_t random;
    int wait_rc;
    size_t chunk;
    size_t room; /* what can be sent between two waits. 0: no limit */
    size_t room_left;
    char name[DISQ_ADDRESS_SIZE];
    char name_addresses[DISQ_ADDRESS_SIZE];
    int sends;
    char dial_text[4096];
    struct scripted_server *servers[SCRIPTED_SERVERS];
    size_t server_count;
    struct wire *wires[SCRIPTED_HANDLES];
    char job_ids[SCRIPTED_JOB_IDS][DISQ_ID_SIZE + 1];
    size_t job_id_count;
};

/* Replies to all complete requests that arrived on this connection. */
void server_serve(struct scripted_server *server, struct wire *wire);

void server_free(struct scripted_server *server);

#endif
