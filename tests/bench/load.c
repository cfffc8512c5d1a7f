/* SPDX-License-Identifier: MIT */
/* Puts a load on the node at 127.0.0.1:PORT, and prints the seconds that it took. `add` adds jobs, and `work`
 * fetches and acknowledges them. In each round, every connection sends PIPELINE requests before any reads.
 *
 * usage: bench-load add|work PORT CONNECTIONS PIPELINE ROUNDS */
#include "mockd/host/os/host_time.h"
#include "tests/bench/require.h"

#include <hiredis/hiredis.h>
#include <string.h>

enum { CONNECTIONS_MAX = 64, BODY_SIZE = 100 };

struct load {
    redisContext *connections[CONNECTIONS_MAX];
    long connection_count;
    long pipeline;
};

static void flush(redisContext *connection)
{
    int is_done = 0;

    while (!is_done)
        require(redisBufferWrite(connection, &is_done) == REDIS_OK, "cannot send a request");
}

/* Formats the request only once, so that the client is not the bottleneck. */
static void send_to_all(const struct load *load, int argc, const char **argv)
{
    char *request;
    long long size = redisFormatCommandArgv(&request, argc, argv, NULL);

    require(size > 0, "out of memory");
    for (long i = 0; i < load->connection_count; i++) {
        for (long j = 0; j < load->pipeline; j++)
            redisAppendFormattedCommand(load->connections[i], request, (size_t)size);
        flush(load->connections[i]);
    }
    redisFreeCommand(request);
}

/* Unlike redisGetReply, this does not send the requests that have been appended meanwhile. */
static redisReply *receive(redisContext *connection, int type)
{
    void *next = NULL;

    for (;;) {
        require(redisGetReplyFromReader(connection, &next) == REDIS_OK, "invalid reply");
        if (next != NULL)
            break;
        require(redisBufferRead(connection) == REDIS_OK, "cannot read a reply");
    }

    redisReply *reply = next;

    require(reply->type == type, reply->type == REDIS_REPLY_ERROR ? reply->str : "unexpected reply");
    return reply;
}

static void receive_from_all(const struct load *load, int type)
{
    for (long i = 0; i < load->connection_count; i++) {
        for (long j = 0; j < load->pipeline; j++)
            freeReplyObject(receive(load->connections[i], type));
    }
}

static void add_jobs(const struct load *load)
{
    char body[BODY_SIZE + 1] = "";

    memset(body, 'x', BODY_SIZE);
    send_to_all(load, 4, (const char *[]){"ADDJOB", "q", body, "0"});
    receive_from_all(load, REDIS_REPLY_STATUS);
}

static void work_on_jobs(const struct load *load)
{
    send_to_all(load, 4, (const char *[]){"GETJOB", "NOHANG", "FROM", "q"});

    for (long i = 0; i < load->connection_count; i++) {
        for (long j = 0; j < load->pipeline; j++) {
            redisReply *jobs = receive(load->connections[i], REDIS_REPLY_ARRAY);
            const char *id = jobs->element[0]->element[1]->str;

            redisAppendCommandArgv(load->connections[i], 2, (const char *[]){"ACKJOB", id}, NULL);
            freeReplyObject(jobs);
        }
        flush(load->connections[i]);
    }
    receive_from_all(load, REDIS_REPLY_INTEGER);
}

int main(int argc, char **argv)
{
    require(argc == 6, "usage: bench-load add|work PORT CONNECTIONS PIPELINE ROUNDS");

    void (*run_round)(const struct load *load) = strcmp(argv[1], "add") == 0 ? add_jobs : work_on_jobs;
    int port = (int)strtol(argv[2], NULL, 10);
    struct load load = {.connection_count = strtol(argv[3], NULL, 10), .pipeline = strtol(argv[4], NULL, 10)};
    long rounds = strtol(argv[5], NULL, 10);

    require(load.connection_count <= CONNECTIONS_MAX, "too many connections");
    for (long i = 0; i < load.connection_count; i++) {
        load.connections[i] = redisConnect("127.0.0.1", port);
        require(load.connections[i] != NULL && load.connections[i]->err == 0, "cannot connect");
    }

    int64_t started_at_us = host_monotonic_us();

    for (long i = 0; i < rounds; i++)
        run_round(&load);
    printf("%f\n", (double)(host_monotonic_us() - started_at_us) / 1e6);

    for (long i = 0; i < load.connection_count; i++)
        redisFree(load.connections[i]);
    return 0;
}
