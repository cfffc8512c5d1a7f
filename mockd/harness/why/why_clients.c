/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/why_clients.h"

#include "mockd/harness/why/client_state.h"
#include "mockd/harness/why/why_addjob.h"
#include "mockd/harness/why/why_failures.h"
#include "mockd/harness/why/why_kills.h"
#include "mockd/model/command/client_timer.h"

enum { SHORT_WAIT_MS = 1000 }; /* the default poll_ms of a disq worker */

static const struct node *find_node_with_job(const struct mockd *cluster, const struct waiter *waiter)
{
    FOR_EACH_NODE_UP (node, cluster) {
        for (size_t i = 0; i < waiter->wait_count; i++) {
            const struct queue *queue = queue_find(node, queue_name(waiter->waits[i].queue));

            if (queue != NULL && queue->jobs.count > 0)
                return node;
        }
    }
    return NULL;
}

static void explain_getjob(const struct mockd *cluster, const struct waiter *waiter, struct buffer *out)
{
    const struct node *holder = find_node_with_job(cluster, waiter);

    buffer_add_text(out, "GETJOB is waiting for a job from ");
    for (size_t i = 0; i < waiter->wait_count; i++) {
        if (i > 0)
            buffer_add_text(out, " or ");
        buffer_add_quoted(out, queue_name(waiter->waits[i].queue), SIZE_MAX);
    }

    if (holder != NULL)
        buffer_printf(out, ", and %s has one queued", holder->name);
    else
        buffer_add_text(out, ", but no node has one queued");
}

/* Returns true if the client has sent more requests behind a blocked GETJOB that will not time out soon. */
static bool has_requests_behind_getjob(const struct client *client)
{
    if (client->job_waiter.wait_count == 0 || !why_client_has_unread_requests(client))
        return false;

    /* A frozen node would not read them even without the GETJOB. */
    if (client_is_frozen(client))
        return false;

    /* A correct client may accept a short wait, as a disq worker does for WORKING and NACK. */
    return client->deadline_ms == 0 || client->deadline_ms - node_now_ms(client->node) > SHORT_WAIT_MS;
}

/* Writes a note if the client is blocked in GETJOB. */
static void note_blocked_getjob(const struct mockd *cluster, const struct client *client,
                                struct diagnosis_list *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};

    /* A frozen node still has the GETJOB of a client that has timed out and left. */
    if (client->job_waiter.wait_count == 0 || why_client_has_disconnected(client))
        return;

    explain_getjob(cluster, &client->job_waiter, &text);
    if (has_requests_behind_getjob(client))
        buffer_add_text(&text, "; the connection's later requests wait behind it");
    if (client_is_overdue(client))
        buffer_add_text(&text, "; its timeout is late, " LATE_TIMEOUT_CAUSE);
    diagnosis_list_add_note(out, client->label, &text, NULL);
}

/* Writes a note if the node is frozen and has requests to read. A client that times out opens another
 * connection, so all connections share one note, which names the first. */
static void note_frozen_node(const struct node *node, struct diagnosis_list *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    const char *first_label = NULL;
    int count = 0;

    AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
        if (client->label == NULL || !client_is_frozen(client) || !why_client_has_unread_requests(client))
            continue;

        if (first_label == NULL)
            first_label = client->label;
        count++;
    }
    if (count == 0)
        return;

    buffer_printf(&text, "%s is frozen", node->name);
    if (count > 1)
        buffer_printf(&text, " (%d connections have unread requests)", count);
    diagnosis_list_add_note(out, first_label, &text, NULL);
}

static bool is_idle_worker(const struct mockd *cluster, const struct client *client)
{
    if (has_requests_behind_getjob(client) || client_is_overdue(client))
        return false;
    return client->job_waiter.wait_count > 0 && find_node_with_job(cluster, &client->job_waiter) == NULL;
}

const char *why_find_requests_behind_getjob(const struct mockd *cluster)
{
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            if (client->label != NULL && has_requests_behind_getjob(client))
                return client->label;
        }
    }
    return NULL;
}

static void note_blocked_clients(const struct mockd *cluster, enum why_idle_workers mode,
                                 struct diagnosis_list *out)
{
    FOR_EACH_NODE_UP (node, cluster) {
        note_frozen_node(node, out);

        AGE_LIST_FOR_EACH (const struct client, client, &node->clients, by_age) {
            if (client->label == NULL)
                continue;
            if (mode == WHY_OMIT_IDLE_WORKERS && is_idle_worker(cluster, client))
                continue;

            note_blocked_getjob(cluster, client, out);
        }
    }
}

void why_explain_client_problems(const struct mockd *cluster, enum why_idle_workers mode,
                                 struct diagnosis_list *out)
{
    /* Failures come first, because idle workers are blocked too. */
    why_explain_unadded_jobs(cluster, out);
    why_explain_kills(cluster, out);
    why_explain_failures(cluster, out);
    note_blocked_clients(cluster, mode, out);
}
