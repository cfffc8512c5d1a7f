/* SPDX-License-Identifier: MIT */
/* Defects to be found by `explore`. The linker replaces a function of the nodes or of the client library
 * by the one here of the same name after __wrap_; __real_ is the original. The environment variable MUTANT
 * names the mutant that is planted; all others behave well. */
#include "client/base/conn.h"
#include "mockd/node/aof.h"
#include "mockd/node/message.h"
#include "mockd/node/node.h"
#include "mockd/node/queue.h"

#include <stdlib.h>

static bool is_planted(const char *mutant)
{
    static const char *planted;

    if (planted == NULL)
        planted = getenv("MUTANT") != NULL ? getenv("MUTANT") : "";
    return strcmp(planted, mutant) == 0;
}

/* ---- Messages that are not sent ---- */

void __real_message_send_to_holders(struct job *job, enum message_type type, unsigned flags);
void __wrap_message_send_to_holders(struct job *job, enum message_type type, unsigned flags);

void __wrap_message_send_to_holders(struct job *job, enum message_type type, unsigned flags)
{
    if ((type == MSG_QUEUED && is_planted("queued-not-sent")) ||
        (type == MSG_WORKING && is_planted("working-not-sent")) ||
        (type == MSG_DELJOB && is_planted("deljob-not-sent")))
        return;
    __real_message_send_to_holders(job, type, flags);
}

/* ---- Messages that are ignored ---- */

void __real_replication_on_willqueue(struct node *node, struct peer *sender, const struct message *message);
void __wrap_replication_on_willqueue(struct node *node, struct peer *sender, const struct message *message);

void __wrap_replication_on_willqueue(struct node *node, struct peer *sender, const struct message *message)
{
    if (!is_planted("willqueue-ignored"))
        __real_replication_on_willqueue(node, sender, message);
}

void __real_ack_on_setack(struct node *node, struct peer *sender, const struct message *message);
void __wrap_ack_on_setack(struct node *node, struct peer *sender, const struct message *message);

void __wrap_ack_on_setack(struct node *node, struct peer *sender, const struct message *message)
{
    if (!is_planted("setack-ignored"))
        __real_ack_on_setack(node, sender, message);
}

/* ---- Commands ---- */

bool __real_ack_by_command(struct node *node, const struct job_id *id);
bool __wrap_ack_by_command(struct node *node, const struct job_id *id);

/* A queued job stays in the queue when it is acknowledged. */
bool __wrap_ack_by_command(struct node *node, const struct job_id *id)
{
    const struct job *job = node_find_job(node, id);

    if (is_planted("ack-forgotten") && job != NULL && job->state == JOB_QUEUED)
        return true;
    return __real_ack_by_command(node, id);
}

bool __real_job_enqueue_by_command(struct node *node, const struct job_id *id, enum node_event why);
bool __wrap_job_enqueue_by_command(struct node *node, const struct job_id *id, enum node_event why);

bool __wrap_job_enqueue_by_command(struct node *node, const struct job_id *id, enum node_event why)
{
    struct job *job = node_find_job(node, id);

    if (why != QUEUED_BY_NACK || job == NULL || !is_planted("nack-loses-job"))
        return __real_job_enqueue_by_command(node, id, why);
    node_drop_job(job, GONE_TOLD);
    return true;
}

struct job *__real_queue_fetch(struct queue *queue);
struct job *__wrap_queue_fetch(struct queue *queue);

struct job *__wrap_queue_fetch(struct queue *queue)
{
    unsigned pause = queue->pause;
    struct job *job;

    if (is_planted("paused-queue-delivers"))
        queue->pause = 0;
    job = __real_queue_fetch(queue);
    queue->pause = pause;
    return job;
}

/* ---- Copies ---- */

void __real_replication_on_gotjob(struct node *node, struct peer *sender, const struct message *message);
void __wrap_replication_on_gotjob(struct node *node, struct peer *sender, const struct message *message);

/* ADDJOB replies after the first copy, whatever REPLICATE says. */
void __wrap_replication_on_gotjob(struct node *node, struct peer *sender, const struct message *message)
{
    struct job *job = node_find_job(node, &message->job_id);

    if (is_planted("addjob-replies-early") && job != NULL && job->repl > 2)
        job->repl = 2;
    __real_replication_on_gotjob(node, sender, message);
}

/* ---- Times ---- */

int64_t __real_job_jitter_ms(const struct job *job);
int64_t __wrap_job_jitter_ms(const struct job *job);

int64_t __wrap_job_jitter_ms(const struct job *job)
{
    static int64_t calls; /* goes on from run to run */

    if (is_planted("not-repeatable"))
        return __real_job_jitter_ms(job) + ++calls % 2;
    return __real_job_jitter_ms(job) + is_planted("retry-1ms-late");
}

void __real_node_add_job(struct job *job, enum node_event why);
void __wrap_node_add_job(struct job *job, enum node_event why);

void __wrap_node_add_job(struct job *job, enum node_event why)
{
    if (is_planted("ttl-2s-short"))
        job->etime_s -= 2;
    __real_node_add_job(job, why);
}

/* ---- The append-only file ---- */

void __real_aof_remove(const struct job *job);
void __wrap_aof_remove(const struct job *job);

void __wrap_aof_remove(const struct job *job)
{
    if (!is_planted("ack-not-written"))
        __real_aof_remove(job);
}

/* ---- A crash ---- */

void __real_ack_on_gotack(struct node *node, struct peer *sender, const struct message *message);
void __wrap_ack_on_gotack(struct node *node, struct peer *sender, const struct message *message);

/* The node uses a job that it has freed, if a GOTACK comes late. */
void __wrap_ack_on_gotack(struct node *node, struct peer *sender, const struct message *message)
{
    if (is_planted("crash") && node_find_job(node, &message->job_id) == NULL)
        abort();
    __real_ack_on_gotack(node, sender, message);
}

/* ---- The client library ---- */

int __real_disq_conn_push(struct disq_conn *conn, struct disq_expected *reply, const char *data, size_t size);
int __wrap_disq_conn_push(struct disq_conn *conn, struct disq_expected *reply, const char *data, size_t size);

/* Discards the connection's reply deadline, so that a call whose reply is lost never times out. */
int __wrap_disq_conn_push(struct disq_conn *conn, struct disq_expected *reply, const char *data, size_t size)
{
    int rc = __real_disq_conn_push(conn, reply, data, size);

    if (is_planted("call-without-deadline"))
        conn->due = NULL;
    return rc;
}
