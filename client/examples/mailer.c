/* SPDX-License-Identifier: MIT */
/* A service with four threads, each of which has its own hiredis connection. It sends the mails in the queue
 * "mail" until SIGTERM, and moves those that keep failing to the queue "dead". docs/c-threads.md tests it.
 * Usage: mailer HOST:PORT,... */
#define _DEFAULT_SOURCE 1 /* declares sigwait, even with -std=c11 */

#include <hiredis/hiredis.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { THREADS = 4, MAX_REDELIVERIES = 2, RETRY_DELAY_S = 1 };

/* The positions of a job's fields in the reply to GETJOB WITHCOUNTERS. */
enum { JOB_ID = 1, JOB_BODY = 2, JOB_REDELIVERIES = 6 };

static const struct timeval network_timeout = {.tv_sec = 3}; /* must exceed GETJOB's TIMEOUT */
static atomic_bool is_stopping;

static struct worker {
    pthread_t thread;
    const char *nodes;   /* addresses, separated by commas */
    const char *node;    /* the one in use, within `nodes` */
    redisContext *redis; /* NULL until a command needs it; threads must not share one */
} workers[THREADS];

/* Stands in for the work. The body is the number of a mail. Returns true if the mail was sent. */
static bool send_mail(const char *body)
{
    int number = atoi(body);

    if (number < 1)
        return false;
    printf("sent %d\n", number);
    return fflush(stdout) == 0;
}

/* If the connection fails, the new context holds the error. */
static void connect_to_node(struct worker *worker)
{
    char host[256] = "";
    int port = 7711; /* Disque's default */

    sscanf(worker->node, " %255[^:,]:%d", host, &port);
    worker->redis = redisConnectWithTimeout(host, port, network_timeout);
    if (worker->redis == NULL) /* out of memory */
        abort();
    if (worker->redis->err == 0)
        redisSetTimeout(worker->redis, network_timeout);
}

static void switch_node(struct worker *worker)
{
    const char *comma = strchr(worker->node, ',');

    worker->node = comma != NULL ? comma + 1 : worker->nodes;
}

/* Tries the nodes in turn. Returns a reply, which the caller frees, or NULL if the service is stopping. */
static redisReply *send_command(struct worker *worker, const char *format, ...)
{
    do {
        redisReply *reply = NULL;
        va_list args;

        if (worker->redis == NULL)
            connect_to_node(worker);

        va_start(args, format);
        if (worker->redis->err == 0)
            reply = redisvCommand(worker->redis, format, args);
        va_end(args);
        if (reply != NULL && reply->type != REDIS_REPLY_ERROR)
            return reply;

        freeReplyObject(reply);
        redisFree(worker->redis); /* hiredis cannot reuse a context after an error */
        worker->redis = NULL;
        switch_node(worker);
        sleep(RETRY_DELAY_S);
    } while (!is_stopping);
    return NULL;
}

static bool add_dead_letter(struct worker *worker, const redisReply *body)
{
    redisReply *id = send_command(worker, "ADDJOB dead %b 1000 REPLICATE 2", body->str, (size_t)body->len);
    bool is_added = id != NULL;

    freeReplyObject(id);
    return is_added;
}

/* Disque redelivers a job that is not acknowledged, once its RETRY has elapsed. */
static void handle_job(struct worker *worker, redisReply *const *job)
{
    if (!send_mail(job[JOB_BODY]->str)) {
        if (job[JOB_REDELIVERIES]->integer < MAX_REDELIVERIES)
            return;
        if (!add_dead_letter(worker, job[JOB_BODY]))
            return;
    }
    freeReplyObject(send_command(worker, "ACKJOB %s", job[JOB_ID]->str));
}

static void *run_worker(void *ctx)
{
    struct worker *worker = ctx;

    while (!is_stopping) {
        redisReply *jobs = send_command(worker, "GETJOB TIMEOUT 1000 WITHCOUNTERS FROM mail");

        if (jobs != NULL && jobs->type == REDIS_REPLY_ARRAY)
            handle_job(worker, jobs->element[0]->element);
        freeReplyObject(jobs);
    }
    redisFree(worker->redis);
    return NULL;
}

static void start_pool(const char *nodes)
{
    signal(SIGPIPE, SIG_IGN); /* a write to a crashed node would otherwise kill the process */
    is_stopping = false;
    for (int i = 0; i < THREADS; i++) {
        workers[i] = (struct worker){.nodes = nodes, .node = nodes};
        if (pthread_create(&workers[i].thread, NULL, run_worker, &workers[i]) != 0)
            abort();
    }
}

static void stop_pool(void)
{
    is_stopping = true;
    for (int i = 0; i < THREADS; i++)
        pthread_join(workers[i].thread, NULL);
}

int main(int argc, char **argv)
{
    sigset_t stop_signals;
    int signum;

    if (argc != 2) {
        fputs("usage: mailer HOST:PORT,...\n", stderr);
        return 2;
    }

    /* The threads inherit this mask, so only sigwait receives the signal. */
    sigemptyset(&stop_signals);
    sigaddset(&stop_signals, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop_signals, NULL);

    start_pool(argv[1]);
    sigwait(&stop_signals, &signum);
    stop_pool();
    return 0;
}
