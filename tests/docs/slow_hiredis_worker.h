/* SPDX-License-Identifier: MIT */
/* A hiredis worker that replaces disq's in variants of test_mail.c. Each job takes a second. */
#include <hiredis/adapters/libevent.h>
#include <hiredis/async.h>
#include <mockd/cmocka.h>

enum fetch_time {
    FETCH_AFTER_ACK,

    /* This is a bug. A node executes a connection's requests in order, so the ACKJOB waits until the blocked
     * GETJOB returns, which it does when the same job is redelivered. */
    FETCH_BEFORE_ACK,
};

static struct {
    struct mockd_fixture *f;
    enum fetch_time fetch_time;
    int *sent;
    redisAsyncContext *connection;
    char job_id[64];
} slow_worker;

static void fetch_job(void);

static void finish_job(evutil_socket_t fd, short what, void *ctx)
{
    ++*slow_worker.sent;
    redisAsyncCommand(slow_worker.connection, NULL, NULL, "ACKJOB %s", slow_worker.job_id);
    if (slow_worker.fetch_time == FETCH_AFTER_ACK)
        fetch_job();
}

static void begin_job(redisAsyncContext *connection, void *data, void *ctx)
{
    const redisReply *reply = data;

    if (reply == NULL) /* the connection was closed */
        return;

    const redisReply *fields = reply->element[0]; /* queue, ID and body */

    snprintf(slow_worker.job_id, sizeof(slow_worker.job_id), "%s", fields->element[1]->str);
    event_base_once(slow_worker.f->base, -1, EV_TIMEOUT, finish_job, NULL, &(struct timeval){.tv_sec = 1});
    if (slow_worker.fetch_time == FETCH_BEFORE_ACK)
        fetch_job();
}

static void fetch_job(void)
{
    redisAsyncCommand(slow_worker.connection, begin_job, NULL, "GETJOB FROM mail");
}

static void connect_to_node(int node)
{
    slow_worker.connection = redisAsyncConnect("127.0.0.1", mockd_server_port(slow_worker.f->server, node));
    redisLibeventAttach(slow_worker.connection, slow_worker.f->base);
    fetch_job();
}

static void fail_over_to_b(const redisAsyncContext *connection, int status)
{
    connect_to_node(1);
}

/* Starts on node A, and increments `*sent` for each job that it finishes. */
static void start_slow_worker(struct mockd_fixture *f, int *sent, enum fetch_time fetch_time)
{
    slow_worker.f = f;
    slow_worker.sent = sent;
    slow_worker.fetch_time = fetch_time;
    connect_to_node(0);
    redisAsyncSetDisconnectCallback(slow_worker.connection, fail_over_to_b);
}

static void stop_slow_worker(void)
{
    redisAsyncFree(slow_worker.connection);
}
