/* SPDX-License-Identifier: MIT */
#include "client/worker/queue_checks.h"
#include "client/dispatch/conn_manager.h"
#include "client/dispatch/handshake.h"
#include "client/state/origins.h"
#include "client/state/pool.h"
#include "client/worker/warnings.h"

#include <stdlib.h>

#define REDIAL_INTERVAL_US INT64_C(10000000)

/* This many attempts take a minute, by which time HELLO lists a node that has failed as unhealthy. */
enum { DIALS_BEFORE_WARNING = 6 };

static void on_check_reply(struct disq *client, struct disq_conn *conn, size_t index,
                           const struct disq_reply *reply)
{
    struct visits *visits = &client->worker->visits;
    size_t queue = (conn->first_checked_queue + index) % visits->queue_count;
    struct disq_qstat_result qstat;

    conn->node->visits.dial_count = 0;

    /* The node may have been given a password since the handshake. */
    if (reply->type == DISQ_REPLY_ERROR && disq_error_from_reply(reply->text, reply->size) == DISQ_NOAUTH)
        conn->needs_auth = !conn->is_authenticating;

    if (disq_qstat_parse(reply, &qstat) != 0)
        qstat = (struct disq_qstat_result){0};
    disq_visits_on_check_result(visits, conn->node, queue, &qstat);
}

/* Buffers one QSTAT, using `writer` as scratch space. Returns 0 or DISQ_NO_MEMORY. */
static int enqueue_qstat(struct disq_conn *conn, struct disq_expected *expected, struct disq_writer *writer,
                         const char *queue)
{
    disq_writer_begin(writer);
    disq_writer_add_word(writer, "QSTAT");
    disq_writer_add_word(writer, queue);
    if (disq_writer_end(writer) != 0)
        return DISQ_NO_MEMORY;
    return disq_conn_enqueue(conn, expected, writer->buffer + writer->begin, writer->end - writer->begin);
}

static int64_t get_check_deadline(const struct disq *client, const struct disq_node *node)
{
    /* A timeout closes the connection, which must not fail the application's calls before their time. */
    if (node == client->home)
        return disq_deadline_from_ms(client, client->settings.options.call_timeout_ms);
    return client->now_us + DISQ_GRACE_US;
}

/* If memory runs out, the next check continues with the remaining queues. */
static void check_node(struct disq_worker *worker, struct disq_node *node)
{
    struct disq_conn *conn = node->conn;
    int64_t deadline_us = get_check_deadline(worker->client, node);
    struct disq_writer writer = {0};
    size_t count = 0;

    if (conn->checks == NULL)
        conn->checks = calloc(DISQ_CHECKS_MAX, sizeof(*conn->checks));
    if (conn->checks == NULL)
        return;
    if (conn->needs_auth && disq_handshake_send_auth(worker->client, conn, deadline_us) != 0)
        return;

    conn->first_checked_queue = node->visits.next_queue % worker->queue_count;
    conn->on_check_reply = on_check_reply;
    while (count < DISQ_CHECKS_MAX && count < worker->queue_count) {
        const char *queue = worker->queues[conn->first_checked_queue + count];

        conn->checks[count].deadline_us = deadline_us;
        if (enqueue_qstat(conn, &conn->checks[count], &writer, queue) != 0)
            break;
        count++;
    }

    node->visits.next_queue = conn->first_checked_queue + count;
    disq_writer_fini(&writer);
}

static void dial_node(struct disq_worker *worker, struct disq_node *node)
{
    struct disq *client = worker->client;

    if (client->now_us < node->visits.dial_at_us)
        return;
    node->visits.dial_at_us = client->now_us + REDIAL_INTERVAL_US;

    if (node->visits.dial_count >= DIALS_BEFORE_WARNING)
        disq_warn_of_unreachable_node(worker, node);
    node->visits.dial_count++;

    /* The node's next check finds out whether this has succeeded. A host name lookup may have blocked. */
    (void)disq_conns_connect(client, node, disq_get_grace_deadline(client));
    disq_read_clock(client);
}

void disq_queue_checks_send(struct disq_worker *worker)
{
    struct disq *client = worker->client;

    worker->visits.check_at_us = client->now_us + DISQ_CHECK_INTERVAL_US;

    /* During a search, the client's connections and its view of the cluster are about to change. */
    if (disq_get_read_node(client) == NULL || client->discovery.is_active)
        return;
    disq_visits_note_health(client);

    struct disq_node *nodes[DISQ_NODES_PER_CHECK];
    size_t count = disq_visits_choose_nodes(&worker->visits, client, nodes);

    for (size_t i = 0; i < count; i++) {
        if (nodes[i]->conn == NULL)
            dial_node(worker, nodes[i]);
        else if (nodes[i]->conn->expected == NULL) /* behind another request, a check could time out early */
            check_node(worker, nodes[i]);
    }
}

void disq_queue_checks_abandon(struct disq *client)
{
    for (struct disq_conn *conn = client->conns; conn != NULL; conn = conn->next)
        conn->on_check_reply = NULL;
}
