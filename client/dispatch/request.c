/* SPDX-License-Identifier: MIT */
#include "client/dispatch/request.h"
#include "client/base/error.h"
#include "client/state/pool.h"

#include <assert.h>

/* After this many resends the request fails: a node may accept each one and then close the connection. */
enum { RESENDS_MAX = 3 };

void disq_request_done(struct disq_request *request, int rc)
{
    struct disq_call *call = request->call;
    int64_t number = 0;
    int call_rc = 0;

    assert(request->state != DISQ_REQUEST_DONE && rc != DISQ_AGAIN);
    request->state = DISQ_REQUEST_DONE;
    request->rc = rc;
    for (const struct disq_request *part = call->requests; part != NULL; part = part->next) {
        if (part->state != DISQ_REQUEST_DONE)
            return;
        if (part->is_copy)
            continue;
        number += part->number;
        call_rc = call_rc != 0 ? call_rc : part->rc;
    }
    call->number = number;
    disq_call_done(call, call_rc);
}

void disq_request_begin(struct disq_request *request)
{
    const struct disq_call *call = request->call;
    int64_t deadline_us = disq_after_ms(call->client, call->timeout_ms);

    if (request->is_copy) /* not important enough to wait for the whole call timeout */
        deadline_us = disq_min(deadline_us, call->client->now_us + DISQ_GRACE_US);
    request->reply.deadline_us = deadline_us;
}

/* ---- Failures ---- */

/* The error if the command may have been executed: never one that suggests a retry, unless the command is
 * idempotent. */
static int error_after_loss(const struct disq_request *request, int why)
{
    unsigned flags = request->call->command->flags;

    if (flags & DISQ_CREATES)
        return DISQ_MAYBE_SENT;
    if (why == DISQ_NO_MEMORY && !(flags & DISQ_IDEMPOTENT))
        return DISQ_CLOSED;
    return why == DISQ_REFUSED ? DISQ_CLOSED : why;
}

int disq_request_failure(const struct disq_request *request, int why)
{
    bool may_be_executed = request->was_lost || request->state == DISQ_REQUEST_SENT;

    return may_be_executed ? error_after_loss(request, why) : why;
}

void disq_request_on_loss(struct disq_request *request, bool was_sent, int why)
{
    struct disq_call *call = request->call;
    bool is_repeatable = (call->command->flags & DISQ_IDEMPOTENT) || call->allow_resend;

    if (call->is_done)
        return;
    assert(request->state == DISQ_REQUEST_SENT && why != 0);
    disq_call_set_text(call, disq_strerror(why));
    request->was_lost = request->was_lost || was_sent;
    request->state = DISQ_REQUEST_WAITING;
    if ((was_sent && !is_repeatable) || (why != DISQ_CLOSED && why != DISQ_REFUSED))
        disq_request_done(request, disq_request_failure(request, why));
    else if (request->resends++ == RESENDS_MAX)
        disq_request_done(request, disq_request_failure(request, DISQ_CLOSED));
    else
        disq_request_schedule(request);
}

/* ---- Replies ---- */

static bool says_leaving(int code, const struct disq_reply *reply)
{
    return code == DISQ_LEAVING ||
           (code == DISQ_NOREPL && strstr(reply->text, "I'm leaving the cluster") != NULL);
}

/* The node refused the request because it is leaving. Another node may take it, unless the job may exist
 * already: after -NOREPL it does not, after -LEAVING it may. */
static void on_leaving(struct disq_request *request, struct disq_conn *conn, int code)
{
    const struct disq_call *call = request->call;
    bool may_move =
        (call->command->flags & (DISQ_IDEMPOTENT | DISQ_READS)) || call->allow_resend || code == DISQ_NOREPL;

    conn->node->priority = DISQ_PRIORITY_LEAVING;
    conn->node->leaving_since = call->serial;
    disq_pool_leave(call->client, conn->node, code);
    if (!may_move) {
        disq_request_done(request, error_after_loss(request, code));
        return;
    }
    request->was_lost = request->was_lost || ((call->command->flags & DISQ_CREATES) && code == DISQ_LEAVING);
    request->refusal = code;
    request->state = DISQ_REQUEST_WAITING;
    disq_request_schedule(request);
}

/* True if the call returns the error of this request: the first one that has failed so far. Errors of copies
 * do not count. */
static bool decides_error(const struct disq_request *request)
{
    const struct disq_request *before = request->call->requests;

    while (before != request && (before->is_copy || before->rc == 0))
        before = before->next;
    return before == request && !request->is_copy;
}

static void on_error_reply(struct disq_request *request, struct disq_conn *conn,
                           const struct disq_reply *reply)
{
    struct disq_call *call = request->call;
    int code = disq_error_of_reply(reply->text, reply->size);

    if (decides_error(request)) {
        call->error_text[0] = '\0'; /* the text of an earlier attempt */
        disq_call_set_text(call, reply->text);
    }
    if (code == DISQ_NOAUTH)
        conn->needs_auth = disq_has_password(call->client);
    if (says_leaving(code, reply) && request->node == NULL)
        on_leaving(request, conn, code);
    else
        disq_request_done(request, code);
    if (code == DISQ_NOREPL && conn->node == call->client->home)
        disq_pool_suspect(call->client, conn->node);
}

int disq_request_on_reply(struct disq_request *request, struct disq_conn *conn,
                          const struct disq_reply *reply)
{
    struct disq_call *call = request->call;
    int rc;

    if (call->is_done)
        return 0;
    assert(request->state == DISQ_REQUEST_SENT);
    if (reply->type == DISQ_REPLY_ERROR && !(call->command->flags & DISQ_RETURNS_ERRORS)) {
        on_error_reply(request, conn, reply);
        return 0;
    }
    rc = call->command->on_reply(request, conn, reply);
    disq_request_done(request, rc == DISQ_PROTOCOL ? error_after_loss(request, rc) : rc);
    if (rc != DISQ_PROTOCOL)
        return 0;
    disq_call_set_text(call, disq_strerror(rc));
    return rc;
}
