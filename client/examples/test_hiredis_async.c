/* SPDX-License-Identifier: MIT */
/* Runs a hiredis async client and a cluster on the same event loop. Node A accepts a job and crashes, and
 * node B delivers the job one virtual hour later. To build the file:
 *
 *     cc test_hiredis_async.c $(pkg-config --cflags --libs hiredis mockd-clock libevent_core) */
#include <mockd/clock.h>

#include <hiredis/adapters/libevent.h>
#include <hiredis/async.h>
#include <stdio.h>

static struct event_base *base;
static struct mockd_server *server;
static bool is_delivered;

static redisAsyncContext *dial(int node)
{
    redisAsyncContext *client = redisAsyncConnect("127.0.0.1", mockd_server_port(server, node));

    redisLibeventAttach(client, base);
    return client;
}

static void on_job(redisAsyncContext *client, void *reply, void *ctx)
{
    const redisReply *job = reply;

    (void)ctx;
    is_delivered = job != NULL && job->type == REDIS_REPLY_ARRAY;
    puts(is_delivered ? job->element[0]->element[2]->str : "the job was lost");
    redisAsyncDisconnect(client);
    event_base_loopbreak(base);
}

static void on_added(redisAsyncContext *client, void *reply, void *ctx)
{
    (void)client;
    (void)reply;
    (void)ctx;
    if (mockd_server_step(server, "crash A", NULL) == 0)
        redisAsyncCommand(dial(1), on_job, NULL, "GETJOB TIMEOUT 7200000 FROM mail");
}

int main(void)
{
    int rc;

    base = event_base_new();
    server = mockd_serve(
        &(struct mockd_serve_options){.cluster = {.nodes = 3}, .base = base, .set_clock = mockd_set_clock},
        NULL, 0);
    redisAsyncCommand(dial(0), on_added, NULL, "ADDJOB mail hello 0 RETRY 3600");
    event_base_dispatch(base);
    rc = mockd_server_free(server);
    event_base_free(base);
    return rc != 0 || !is_delivered;
}
