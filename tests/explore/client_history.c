/* SPDX-License-Identifier: MIT */
#include "tests/explore/client_history.h"

#include "mockd/base/lang/value.h"
#include "mockd/base/resp.h"
#include "mockd/mockd.h"
#include "mockd/model/node/node.h"

#include <assert.h>
#include <stdlib.h>

struct loop;

/* The client's end of a connection. */
struct observed_conn {
    struct mockd_conn *conn;
    struct buffer client;   /* such as "A.worker", or "A" if the connection has no name */
    struct resp sent;       /* requests, parsed as they are sent */
    struct resp unanswered; /* the same requests, parsed as their replies arrive */
    struct buffer replies;  /* the start of an incomplete reply */
    struct list_node in_list;
};

/* The wrappers have no context argument. */
static struct client_history *active;

/* ---- Requests and replies ---- */

/* Returns the job with the given ID, adding it if it is new. Returns NULL if `text` is not a job ID. */
static struct observed_job *find_or_add_job(struct bytes text)
{
    struct observed_job *job = map_get(&active->jobs_by_id, text);
    struct job_id id;

    if (job != NULL || !job_id_parse(text, &id))
        return job;

    job = xcalloc(1, sizeof(*job));
    job->id = id;
    map_add(&active->jobs_by_id, job);
    list_append(&active->jobs, &job->in_list);
    return job;
}

static bool is_ack(struct bytes command)
{
    return bytes_equal_text_nocase(command, "ackjob") || bytes_equal_text_nocase(command, "fastack");
}

static void observe_request(const struct bytes *argv, size_t argc)
{
    for (size_t i = 1; i < argc; i++) {
        struct observed_job *job = find_or_add_job(argv[i]);

        if (job == NULL)
            continue;
        if (is_ack(argv[0]))
            job->was_ack_sent = true;
        if (bytes_equal_text_nocase(argv[0], "deljob"))
            job->was_deljob_sent = true;
    }
}

/* Records the jobs in a reply of the form [[queue, id, body], ...], and ignores any other reply. */
static void observe_deliveries(const struct observed_conn *conn, const struct value *reply)
{
    for (size_t i = 0; i < reply->count && reply->items[i].count >= 3; i++) {
        struct observed_job *job = find_or_add_job(reply->items[i].items[1].text);

        if (job == NULL)
            continue;
        job->was_received = true;
        job->received_at_us = mockd_now_us(active->cluster);
        buffer_printf(&job->receivers, "%s,", conn->client.data);
    }
}

/* A `no-reply` fault pairs later replies with the wrong request. Job IDs and jobs are therefore recognized
 * by the form of the reply, which only QPEEK shares with GETJOB. */
static void observe_reply(struct observed_conn *conn, const struct value *reply)
{
    const struct bytes *argv;
    size_t argc;

    if (resp_next_request(&conn->unanswered, &argv, &argc) != RESP_REQUEST)
        return;

    if (reply->kind == VALUE_STATUS) {
        struct observed_job *job = find_or_add_job(reply->text);

        if (job != NULL)
            job->was_added = true;
    } else if (reply->kind == VALUE_ARRAY && !bytes_equal_text_nocase(argv[0], "qpeek")) {
        observe_deliveries(conn, reply);
    } else if (reply->kind == VALUE_INTEGER && is_ack(argv[0]) && reply->integer == (int64_t)argc - 1) {
        /* A smaller count would not say which of the jobs it includes. */
        for (size_t i = 1; i < argc; i++)
            find_or_add_job(argv[i])->was_ack_confirmed = true;
    }
}

static void observe_input(struct observed_conn *conn, const void *bytes, size_t size)
{
    struct arena arena = {0};
    struct value reply;
    ssize_t reply_size;

    buffer_add(&conn->replies, bytes, size);
    while ((reply_size = value_parse(buffer_bytes(&conn->replies), &arena, &reply)) > 0) {
        observe_reply(conn, &reply);
        buffer_consume(&conn->replies, (size_t)reply_size);
    }
    arena_fini(&arena);
}

/* ---- Connections ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap option dictates these names. */
struct mockd_conn *__real_memory_conn_open(struct loop *loop, struct node *node, const char *name);
struct mockd_conn *__wrap_memory_conn_open(struct loop *loop, struct node *node, const char *name);
typeof(mockd_send) __real_mockd_send, __wrap_mockd_send;
typeof(mockd_recv) __real_mockd_recv, __wrap_mockd_recv;
typeof(mockd_close) __real_mockd_close, __wrap_mockd_close;

/* Returns NULL if the connection is not being observed. */
static struct observed_conn *find_conn(const struct mockd_conn *conn)
{
    if (active == NULL)
        return NULL;

    LIST_FOR_EACH (struct observed_conn, observed, &active->conns, in_list) {
        if (observed->conn == conn)
            return observed;
    }
    return NULL;
}

/* Takes in the replies that the client has left unread, and forgets the connection. */
static void finish_conn(struct observed_conn *observed)
{
    char chunk[4096];
    ssize_t size;

    while ((size = __real_mockd_recv(observed->conn, chunk, sizeof(chunk))) > 0)
        observe_input(observed, chunk, (size_t)size);

    list_remove(&observed->in_list);
    buffer_fini(&observed->client);
    resp_fini(&observed->sent);
    resp_fini(&observed->unanswered);
    buffer_fini(&observed->replies);
    free(observed);
}

struct mockd_conn *__wrap_memory_conn_open(struct loop *loop, struct node *node, const char *name)
{
    struct mockd_conn *conn = __real_memory_conn_open(loop, node, name);
    struct observed_conn *observed;

    if (active == NULL)
        return conn;

    observed = xcalloc(1, sizeof(*observed));
    observed->conn = conn;
    buffer_printf(&observed->client, "%s%s%s", node->name, name[0] != '\0' ? "." : "", name);
    list_append(&active->conns, &observed->in_list);
    return conn;
}

ssize_t __wrap_mockd_send(struct mockd_conn *conn, const void *bytes, size_t size)
{
    struct observed_conn *observed = find_conn(conn);
    ssize_t sent = __real_mockd_send(conn, bytes, size);
    const struct bytes *argv;
    size_t argc;

    if (observed == NULL || sent <= 0)
        return sent;

    resp_feed(&observed->unanswered, bytes, (size_t)sent);
    resp_feed(&observed->sent, bytes, (size_t)sent);
    while (resp_next_request(&observed->sent, &argv, &argc) == RESP_REQUEST)
        observe_request(argv, argc);
    return sent;
}

ssize_t __wrap_mockd_recv(struct mockd_conn *conn, void *bytes, size_t size)
{
    struct observed_conn *observed = find_conn(conn);
    ssize_t received = __real_mockd_recv(conn, bytes, size);

    if (observed != NULL && received > 0)
        observe_input(observed, bytes, (size_t)received);
    return received;
}

void __wrap_mockd_close(struct mockd_conn *conn)
{
    struct observed_conn *observed = find_conn(conn);

    if (observed != NULL)
        finish_conn(observed);
    __real_mockd_close(conn);
}
/* NOLINTEND(bugprone-reserved-identifier) */

/* ---- Lifecycle and queries ---- */

static struct bytes job_key(const void *entry)
{
    const struct observed_job *job = entry;

    return job_id_bytes(&job->id);
}

void client_history_start(struct client_history *history, const struct mockd *cluster)
{
    assert(active == NULL);
    *history = (struct client_history){.cluster = cluster};
    list_init(&history->jobs);
    map_init(&history->jobs_by_id, job_key, offsetof(struct observed_job, by_id));
    list_init(&history->conns);
    active = history;
}

void client_history_stop(struct client_history *history)
{
    assert(active == history);
    LIST_FOR_EACH_SAFE (struct observed_conn, conn, &history->conns, in_list)
        finish_conn(conn);
    active = NULL;
}

void client_history_fini(struct client_history *history)
{
    assert(active != history);
    map_fini(&history->jobs_by_id);
    LIST_FOR_EACH_SAFE (struct observed_job, job, &history->jobs, in_list) {
        buffer_fini(&job->receivers);
        free(job);
    }
}

const struct observed_job *client_history_get_job(const struct client_history *history,
                                                  const struct job_id *id)
{
    static const struct observed_job unseen;
    const struct observed_job *job = map_get(&history->jobs_by_id, job_id_bytes(id));

    return job != NULL ? job : &unseen;
}
