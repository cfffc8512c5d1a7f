/* SPDX-License-Identifier: MIT */
/* Fuzzes a three-node cluster with arbitrary commands from multiple clients. The input is a sequence of
 * opcodes, each followed by its operands. All replies must be valid RESP and of bounded size, the cluster
 * must not livelock, and every running node must still serve a new client at the end. */
#include "mockd/base/lang/value.h"
#include "mockd/base/reply.h"
#include "mockd/mockd.h"
#include "mockd/model/command/command.h"
#include "tests/fuzz/fuzz.h"
#include "tests/support/durations.h"

#include <strings.h>

enum {
    NODES = 3,
    CLIENTS = 6,
    IDS = 16,
    ID_SIZE = 40, /* length of a job ID or node ID */
    ARGS_MAX = 9,
    STEPS_MAX = 400,
    REPLIES_MAX = 1 << 20,
};

/* Dictionary of command arguments. */
static const char *const dictionary[] = {
    "q",
    "q2",
    "",
    "0",
    "1",
    "2",
    "3",
    "10",
    "100",
    "-1",
    "60000",
    "4294967296",
    "99999999999999999999",
    "1.5",
    "x",
    "FROM",
    "COUNT",
    "TIMEOUT",
    "NOHANG",
    "WITHCOUNTERS",
    "REPLICATE",
    "DELAY",
    "RETRY",
    "TTL",
    "MAXLEN",
    "ASYNC",
    "REPLY",
    "all",
    "id",
    "BUSYLOOP",
    "MINLEN",
    "MAXLEN",
    "IMPORTRATE",
    "QUEUE",
    "STATE",
    "queued",
    "active",
    "acked",
    "in",
    "out",
    "none",
    "bcast",
    "state",
    "MYID",
    "NODES",
    "INFO",
    "FORGET",
    "RESET",
    "HARD",
    "SOFT",
    "LEAVING",
    "yes",
    "no",
    "SAVECONFIG",
    "MEET",
    "127.0.0.1",
    "7712",
    "GET",
    "SET",
    "RESETSTAT",
    "REWRITE",
    "maxmemory",
    "maxmemory-policy",
    "acks",
    "evict",
    "noeviction",
    "*",
    "timeout",
    "LIST",
    "KILL",
    "ID",
    "SKIPME",
    "TYPE",
    "normal",
    "SETNAME",
    "GETNAME",
    "PAUSE",
    "FLUSHALL",
    "SLEEP",
    "requirepass",
    "appendonly",
};

/* Durations by which a step can advance the clock, in microseconds. */
static const int64_t durations_us[] = {
    0,           1 * MILLISECONDS - 1, 1 * MILLISECONDS, 50 * MILLISECONDS, 100 * MILLISECONDS,
    1 * SECONDS, 10 * SECONDS,         61 * SECONDS,     1 * HOURS};

struct program {
    const uint8_t *at;
    const uint8_t *end;
};

struct fuzz_state {
    struct mockd *cluster;
    struct mockd_conn *clients[CLIENTS];
    struct buffer replies[CLIENTS];
    char ids[IDS][ID_SIZE]; /* ring buffer of recently seen job IDs */
    size_t id_count;
    bool may_be_paused; /* whether a client may have sent a PAUSE or SLEEP command */
};

static unsigned consume_int(struct program *program, unsigned limit)
{
    return program->at < program->end ? *program->at++ % limit : 0;
}

static struct bytes consume_bytes(struct program *program, unsigned limit)
{
    struct bytes result = {.size = consume_int(program, limit)};

    if (result.size > (size_t)(program->end - program->at))
        result.size = (size_t)(program->end - program->at);
    result.data = (const char *)program->at;
    program->at += result.size;
    return result;
}

static void record_ids(struct fuzz_state *state, struct bytes reply)
{
    for (size_t i = 0; i + ID_SIZE <= reply.size; i++) {
        if (memcmp(reply.data + i, "D-", 2) == 0) {
            memcpy(state->ids[state->id_count++ % IDS], reply.data + i, ID_SIZE);
            i += ID_SIZE - 1;
        }
    }
}

/* Validates and consumes all complete replies, leaving any partial reply in the buffer. */
static void check_replies(struct fuzz_state *state, struct buffer *replies)
{
    struct arena arena = {0};
    struct value value;
    size_t done = 0;
    ssize_t size = 0;

    while (done < replies->size) {
        struct bytes rest = {replies->data + done, replies->size - done};

        size = value_parse(rest, &arena, &value);
        if (size <= 0)
            break;
        record_ids(state, (struct bytes){rest.data, (size_t)size});
        done += (size_t)size;
    }
    arena_fini(&arena);
    require(size >= 0);
    memmove(replies->data, replies->data + done, replies->size - done);
    replies->size -= done;
}

static void close_client(struct fuzz_state *state, int client)
{
    mockd_close(state->clients[client]);
    state->clients[client] = NULL;
    buffer_fini(&state->replies[client]);
    state->replies[client] = (struct buffer){0};
}

static void read_replies(struct fuzz_state *state, int client)
{
    char bytes[4096];
    ssize_t n = 0;

    while (state->clients[client] != NULL &&
           (n = mockd_recv(state->clients[client], bytes, sizeof(bytes))) > 0) {
        buffer_add_bytes(&state->replies[client], (struct bytes){bytes, (size_t)n});
        require(state->replies[client].size <= REPLIES_MAX);
        check_replies(state, &state->replies[client]);
    }
    if (n != MOCKD_AGAIN)
        close_client(state, client);
}

static void advance_clock(struct fuzz_state *state, int64_t duration_us)
{
    require(mockd_advance(state->cluster, duration_us) == 0);
    for (int client = 0; client < CLIENTS; client++)
        read_replies(state, client);
}

static bool contains_nocase(struct bytes bytes, const char *word)
{
    size_t size = strlen(word);

    for (size_t i = 0; i + size <= bytes.size; i++) {
        if (strncasecmp(bytes.data + i, word, size) == 0)
            return true;
    }
    return false;
}

/* Returns NULL if a command such as SHUTDOWN has stopped the node. A running node must accept the client. */
static struct mockd_conn *connect_if_up(struct fuzz_state *state, int node)
{
    struct mockd_conn *conn = mockd_connect(state->cluster, mockd_node_name(state->cluster, node));

    if (mockd_node_is_up(state->cluster, node))
        require(conn != NULL);
    return conn;
}

static void submit(struct fuzz_state *state, int client, struct bytes bytes)
{
    if (state->clients[client] == NULL)
        state->clients[client] = connect_if_up(state, client % NODES);
    if (state->clients[client] == NULL)
        return;
    mockd_send(state->clients[client], bytes.data, bytes.size);
    state->may_be_paused |= contains_nocase(bytes, "pause") || contains_nocase(bytes, "sleep");
}

static struct bytes consume_argument(const struct fuzz_state *state, struct program *program)
{
    enum { JOB_ID, NODE_ID, RAW_BYTES, DICTIONARY_WORD, KIND_COUNT };
    size_t known = state->id_count < IDS ? state->id_count : IDS;

    switch (consume_int(program, KIND_COUNT)) {
    case JOB_ID:
        if (known > 0)
            return (struct bytes){state->ids[consume_int(program, (unsigned)known)], ID_SIZE};
        return bytes_of("D-");
    case NODE_ID:
        return bytes_of(mockd_node_id(state->cluster, (int)consume_int(program, NODES)));
    case RAW_BYTES:
        return consume_bytes(program, 16);
    default:
        return bytes_of(dictionary[consume_int(program, ARRAY_LEN(dictionary))]);
    }
}

static void send_request(struct fuzz_state *state, struct program *program)
{
    int client = (int)consume_int(program, CLIENTS);
    const char *name = command_table[consume_int(program, (unsigned)command_count)].name;
    unsigned args = consume_int(program, ARGS_MAX);
    struct buffer request = {0};

    reply_array(&request, args + 1);
    reply_text(&request, name);
    while (args-- > 0)
        reply_bulk(&request, consume_argument(state, program));
    submit(state, client, buffer_bytes(&request));
    buffer_fini(&request);
}

/* Sends one of several valid commands that random mutation would be unlikely to produce. */
static void send_line(struct fuzz_state *state, struct program *program)
{
    static const char *const lines[] = {
        "ADDJOB q body 0\r\n",
        "ADDJOB q body 0 RETRY 1\r\n",
        "ADDJOB q body 100 REPLICATE 3 RETRY 2 TTL 60\r\n",
        "ADDJOB q2 body 0 DELAY 1 REPLICATE 2\r\n",
        "ADDJOB q2 body 0 ASYNC RETRY 0 REPLICATE 1\r\n",
        "GETJOB FROM q q2\r\n",
        "GETJOB NOHANG COUNT 10 WITHCOUNTERS FROM q\r\n",
        "GETJOB TIMEOUT 500 FROM q2\r\n",
        "QPEEK q 10\r\n",
        "JSCAN REPLY all\r\n",
        "INFO all\r\n",
    };
    int client = (int)consume_int(program, CLIENTS);

    submit(state, client, bytes_of(lines[consume_int(program, ARRAY_LEN(lines))]));
}

static void send_bytes(struct fuzz_state *state, struct program *program)
{
    int client = (int)consume_int(program, CLIENTS);

    submit(state, client, consume_bytes(program, 64));
}

static void run_step(struct fuzz_state *state, struct program *program)
{
    enum operation { CLOSE, BYTES, WAIT, LINE, REQUEST };

    /* The operation for each opcode. Those that should be frequent have several opcodes. */
    static const enum operation operations[] = {CLOSE, BYTES, WAIT, LINE, LINE, REQUEST, REQUEST, REQUEST};

    switch (operations[consume_int(program, ARRAY_LEN(operations))]) {
    case CLOSE:
        close_client(state, (int)consume_int(program, CLIENTS));
        break;
    case BYTES:
        send_bytes(state, program);
        break;
    case WAIT:
        advance_clock(state, durations_us[consume_int(program, ARRAY_LEN(durations_us))]);
        break;
    case LINE:
        send_line(state, program);
        break;
    case REQUEST:
        send_request(state, program);
        break;
    }
}

/* Checks that the node replies to a new client. An error such as NOAUTH counts as a reply. */
static void check_node(struct fuzz_state *state, int node)
{
    struct mockd_conn *client = connect_if_up(state, node);
    char byte = '\0';

    if (client == NULL)
        return;
    mockd_send(client, "PING\r\n", strlen("PING\r\n"));
    advance_clock(state, 10 * SECONDS);

    if (mockd_recv(client, &byte, 1) == 1)
        require(byte == '+' || byte == '-');
    else
        require(state->may_be_paused);
    mockd_close(client);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_state state = {0};
    struct program program = {data, data + size};

    state.cluster = mockd_new(&(struct mockd_options){.nodes = NODES, .seed = 7});
    for (int step = 0; step < STEPS_MAX && program.at < program.end; step++)
        run_step(&state, &program);
    advance_clock(&state, 0);
    for (int node = 0; node < NODES; node++)
        check_node(&state, node);
    for (int client = 0; client < CLIENTS; client++)
        close_client(&state, client);
    mockd_free(state.cluster);
    return 0;
}
