/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SCRIPTED_SERVER_H
#define TESTS_SUPPORT_SCRIPTED_SERVER_H

/* Internal definitions shared by scripted_env.c and scripted_server.c. */

#include "tests/support/scripted_env.h"
#include "tests/support/scripted_wire.h"

enum {
    SCRIPTED_HANDLES = 64,
    SCRIPTED_SERVERS = 8,
    SCRIPTED_JOB_IDS = 16,
};

struct reply {
    int64_t delay_us;
    int64_t interval_us; /* delay between bytes, or 0 to send the reply in one packet */
    char *bytes;
    size_t size;
    enum packet_kind ending; /* packet that follows the reply, or PACKET_BYTES for none */
};

enum server_mode { SERVER_ACCEPTS, SERVER_REFUSES, SERVER_REFUSES_LATE, SERVER_IS_FROZEN };

struct scripted_server {
    struct scripted *net;
    char address[DISQ_ADDRESS_SIZE];
    enum server_mode mode;
    char *hello;
    int64_t hello_delay_us;
    char *flood; /* data to repeat endlessly after a reply, or NULL */
    struct reply *replies;
    size_t reply_count;
    size_t reply_next;
    size_t break_after; /* bytes left until the connection is reset, or 0 if disabled */
    char requests[SCRIPTED_TEXT_MAX];
};

struct scripted {
    struct disq_env env;
    int64_t now_us;
    uint64_t random;
    int wait_rc;
    int64_t connect_delay_us;
    size_t chunk;
    size_t send_buffer_size; /* size of the simulated send buffer, or 0 for no limit */
    size_t send_buffer_free;
    char name[DISQ_ADDRESS_SIZE];
    char name_addresses[DISQ_ADDRESS_SIZE];
    int sends;
    char dial_log[4096];
    struct scripted_server *servers[SCRIPTED_SERVERS];
    size_t server_count;
    struct wire *wires[SCRIPTED_HANDLES];
    char job_ids[SCRIPTED_JOB_IDS][DISQ_ID_LEN + 1];
    size_t job_id_count;
};

/* Processes all complete requests buffered on `wire` and queues their replies. */
void server_serve(struct scripted_server *server, struct wire *wire);

void server_free(struct scripted_server *server);

#endif
