/* SPDX-License-Identifier: MIT */
#include "tests/support/scripted_server.h"

#include "tests/support/test.h"

#include <stdio.h>

static const char *node_id(char c)
{
    static const char *const ids[] = {
        ['a'] = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
        ['b'] = "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb",
        ['c'] = "cccccccccccccccccccccccccccccccccccccccc",
    };

    scripted_require(c >= 'a' && c <= 'c', "node ID must be a, b or c");
    return ids[(unsigned char)c];
}

struct scripted_server *scripted_listen(struct scripted *net, const char *address, char id)
{
    struct scripted_server *server = scripted_alloc(sizeof(*server));
    const char *colon = strrchr(address, ':');
    char row[DISQ_ADDRESS_SIZE + 16];

    scripted_require(net->server_count < SCRIPTED_SERVERS, "too many servers");
    server->net = net;
    strcpy(server->address, address);
    net->servers[net->server_count++] = server;
    snprintf(row, sizeof(row), "%c %.*s %s 1", id, (int)(colon - address), address, colon + 1);
    scripted_set_node_list(server, row);
    return server;
}

void server_free(struct scripted_server *server)
{
    for (size_t i = 0; i < server->reply_count; i++)
        free(server->replies[i].bytes);
    free(server->replies);
    free(server->hello);
    free(server->flood);
    free(server);
}

/* ---- Request handling ---- */

static void queue_reply(const struct reply *reply, struct wire *wire, int64_t now_us)
{
    size_t step = reply->interval_us > 0 ? 1 : reply->size;
    int64_t at_us = now_us + reply->delay_us;

    for (size_t at = 0; at < reply->size; at += step) {
        at_us += reply->interval_us;
        wire_queue_packet(wire, at_us, PACKET_BYTES, reply->bytes + at, step);
    }
    if (reply->ending != PACKET_BYTES)
        wire_queue_packet(wire, at_us, reply->ending, "", 0);
    if (wire->server->flood != NULL)
        wire_queue_packet(wire, at_us, PACKET_FLOOD, wire->server->flood, strlen(wire->server->flood));
}

void server_serve(struct scripted_server *server, struct wire *wire)
{
    const struct reply hello = {
        .delay_us = server->hello_delay_us, .bytes = server->hello, .size = strlen(server->hello)};

    while (server->mode != SERVER_IS_FROZEN && wire->in_size > 0) {
        size_t log_length = strlen(server->requests);
        char *request = server->requests + log_length;
        size_t size = wire_format_request(wire, request, sizeof(server->requests) - log_length);

        if (size == 0) {
            request[0] = '\0'; /* remove the incomplete request from the log */
            return;
        }

        if (strcmp(request, "HELLO|") == 0)
            queue_reply(&hello, wire, server->net->now_us);
        else if (server->reply_next < server->reply_count)
            queue_reply(&server->replies[server->reply_next++], wire, server->net->now_us);
        wire_consume_input(wire, size);
    }
}

/* ---- Scripting ---- */

static void for_each_wire(struct scripted_server *server, void (*fn)(struct wire *wire))
{
    for (int i = 0; i < SCRIPTED_HANDLES; i++) {
        struct wire *wire = server->net->wires[i];

        if (wire != NULL && wire->server == server)
            fn(wire);
    }
}

static void reset_wire(struct wire *wire)
{
    wire->is_reset = true;
}

static void close_wire(struct wire *wire)
{
    wire_queue_packet(wire, wire->server->net->now_us, PACKET_END, "", 0);
}

void scripted_refuse(struct scripted_server *server, bool is_late)
{
    server->mode = is_late ? SERVER_REFUSES_LATE : SERVER_REFUSES;
    for_each_wire(server, reset_wire);
}

void scripted_accept(struct scripted_server *server)
{
    server->mode = SERVER_ACCEPTS;
}

void scripted_freeze(struct scripted_server *server)
{
    server->mode = SERVER_IS_FROZEN;
}

void scripted_close_all(struct scripted_server *server)
{
    for_each_wire(server, close_wire);
}

void scripted_break_after(struct scripted_server *server, size_t size)
{
    server->break_after = size;
}

void scripted_set_hello_delay(struct scripted_server *server, int64_t delay_us)
{
    server->hello_delay_us = delay_us;
}

void scripted_set_hello(struct scripted_server *server, const char *bytes)
{
    free(server->hello);
    server->hello = scripted_memdup(bytes, strlen(bytes));
}

static void write_bulk(FILE *out, const char *text)
{
    fprintf(out, "$%zu\r\n%s\r\n", strlen(text), text);
}

/* Encodes a row such as "a 10.0.0.1 7711 1", ignoring anything after the priority. */
static void write_node_row(FILE *out, const char *row)
{
    char id;
    char ip[200];
    char port[8];
    char priority[8];
    int field_count = sscanf(row, "%c %199s %7s %7[0-9]", &id, ip, port, priority);

    scripted_require(field_count == 4, "invalid row");
    fprintf(out, "*%d\r\n", field_count);
    write_bulk(out, node_id(id));
    write_bulk(out, strcmp(ip, "-") == 0 ? "" : ip);
    write_bulk(out, port);
    write_bulk(out, priority);
}

void scripted_set_node_list(struct scripted_server *server, const char *rows)
{
    int row_count = count_occurrences(rows, ",") + 1;
    char *reply;
    size_t size;
    FILE *out = open_memstream(&reply, &size);

    /* Two elements precede the rows: the version and the server's own ID. */
    fprintf(out, "*%d\r\n:1\r\n", 2 + row_count);
    write_bulk(out, node_id(rows[0]));
    write_node_row(out, rows);
    for (const char *comma = strchr(rows, ','); comma != NULL; comma = strchr(comma + 1, ','))
        write_node_row(out, comma + 1);
    fclose(out);

    scripted_set_hello(server, reply);
    free(reply);
}

/* Appends a copy of `bytes` to the script. `reply` supplies the timing and the ending. */
static void add_reply(struct scripted_server *server, const char *bytes, struct reply reply)
{
    size_t count = server->reply_count + 1;

    server->replies = realloc(server->replies, count * sizeof(*server->replies));
    scripted_require(server->replies != NULL, "out of memory");
    reply.size = strlen(bytes);
    reply.bytes = scripted_memdup(bytes, reply.size);
    server->replies[server->reply_count++] = reply;
}

void scripted_reply(struct scripted_server *server, const char *bytes)
{
    add_reply(server, bytes, (struct reply){0});
}

void scripted_reply_after(struct scripted_server *server, int64_t delay_us, const char *bytes)
{
    add_reply(server, bytes, (struct reply){.delay_us = delay_us});
}

void scripted_dribble(struct scripted_server *server, int64_t interval_us, const char *bytes)
{
    add_reply(server, bytes, (struct reply){.interval_us = interval_us});
}

void scripted_reply_and_close(struct scripted_server *server, const char *bytes)
{
    add_reply(server, bytes, (struct reply){.ending = PACKET_END});
}

void scripted_reset(struct scripted_server *server)
{
    add_reply(server, "", (struct reply){.ending = PACKET_RESET});
}

void scripted_unreachable(struct scripted_server *server)
{
    add_reply(server, "", (struct reply){.ending = PACKET_REFUSED});
}

void scripted_no_reply(struct scripted_server *server)
{
    add_reply(server, "", (struct reply){0});
}

void scripted_flood(struct scripted_server *server, const char *bytes)
{
    free(server->flood);
    server->flood = bytes != NULL ? scripted_memdup(bytes, strlen(bytes)) : NULL;
}

const char *scripted_job_id(struct scripted *net, char origin, int number)
{
    char *id = net->job_ids[net->job_id_count++ % SCRIPTED_JOB_IDS];

    snprintf(id, DISQ_ID_LEN + 1, "D-%.8s-%024d-05a1", node_id(origin), number);
    return id;
}

void scripted_reply_job(struct scripted_server *server, char origin, int number)
{
    char reply[256];

    snprintf(reply, sizeof(reply), "*1\r\n*3\r\n$4\r\nmail\r\n$40\r\n%s\r\n$5\r\nhello\r\n",
             scripted_job_id(server->net, origin, number));
    scripted_reply(server, reply);
}

const char *scripted_requests(const struct scripted_server *server)
{
    return server->requests;
}

void scripted_clear_requests(struct scripted_server *server)
{
    memset(server->requests, 0, sizeof(server->requests));
}
