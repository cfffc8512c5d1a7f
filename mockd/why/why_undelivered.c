/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_undelivered.h"

#include "mockd/command/command.h"

#include <inttypes.h>

#define STATES "wait-repl active queued acked"

/* Returns the final event of the next replica (from `begin`) that ends in one of `states`, or NULL. Considers
 * only replicas whose node later went down if `is_lost` is set, and only surviving ones otherwise. */
static const struct event *find_replica(const struct job_history *history, const struct event *begin,
                                        const char *states, bool is_lost)
{
    for (const struct event *replica = begin; replica < history->end; replica++)
        if (replica->kind == EVENT_JOB && is_one_of(replica->word, states) &&
            event_find_first(replica + 1, history->end, FILTER(EVENT_JOB, .node = replica->node)) == NULL &&
            (history_find_next_down_event(history, replica) != NULL) == is_lost)
            return replica;
    return NULL;
}

/* ---- Unsuccessful GETJOB requests ---- */

static bool is_getjob_for_queue(const struct job_history *history, const struct event *event)
{
    return (event->kind == EVENT_REQUEST || event->kind == EVENT_UNREAD) &&
           is_one_of(event->word, "GETJOB") &&
           command_uses_queue(event->argv, event->argc, history_find_creation_event(history)->queue);
}

/* Describes each GETJOB before `last` that failed because of a fault not yet named in the diagnosis. */
static void explain_earlier_getjobs(const struct job_history *history, const struct event *replica,
                                    const struct event *last, const struct event *end)
{
    struct buffer reason = {0};
    struct buffer citations = {0};
    struct job_history before = {
        .events = history->events, .end = end, .log = history->log, .out = &reason, .citations = &citations};

    for (const struct event *getjob = history->events; getjob < last; getjob++) {
        const struct event_filter filter =
            FILTER(EVENT_SENT, "NEEDJOBS", .from = getjob->node, .node = replica->node);
        const struct event *reply = history_find_result(&before, getjob, EVENT_REPLY);
        const struct event *read =
            event_find_first(getjob, end, FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from));

        if (!is_getjob_for_queue(history, getjob) || (reply != NULL && reply < replica) ||
            event_find_first(getjob, end,
                             FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = getjob->from)) != NULL ||
            (!history_request_was_executed(&before, getjob) &&
             history_would_disrupt_message(history, filter, getjob, getjob, end)) ||
            (getjob->kind == EVENT_UNREAD && read != NULL))
            continue;
        reason.size = citations.size = 0;
        if (!history_print_getjob_fault(&before, getjob, replica->node, end) ||
            strstr(history->out->data, reason.data) != NULL)
            continue;
        reason.size = citations.size = 0;
        history_print_failed_getjob(&before, getjob, replica->node, end);
        history_printf(history, "; earlier, %s", reason.data);
        buffer_add_bytes(history->citations, buffer_bytes(&citations));
    }
    buffer_fini(&reason);
    buffer_fini(&citations);
}

/* Reports a clock change if setting the clock back kept a timer of `time_s` from expiring by `end`. */
static void print_backward_clock_jump(const struct job_history *history, const struct event *begin,
                                      int64_t time_s, const struct event *end)
{
    if (end->at_us - begin->at_us <= time_s * 1000000 + JITTER_US ||
        history_clock_shift_us(begin->node, begin, end) >= 0)
        return;
    history_printf(history, ", and ");
    history_print_skew(history, begin->node, end);
}

/* ---- Leftover jobs ---- */

/* Selects the verb tense: returns `was` if the job has expired, or `is` if it still exists. */
static const char *select_verb_tense(const struct job_history *history, const char *is, const char *was)
{
    return history->end->kind == EVENT_JOB ? was : is;
}

/* Returns the PAUSE request in effect on `node` at `then` for `direction` ("in" or "out"), or NULL. */
static const struct event *find_pause(const struct job_history *history, const struct event *then,
                                      const char *node, const char *direction)
{
    const struct bytes queue = history_find_creation_event(history)->queue;

    for (const struct event *pause = then; pause-- > history->events;) {
        if (pause->kind != EVENT_REQUEST || !is_one_of(pause->word, "PAUSE") ||
            !command_uses_queue(pause->argv, pause->argc, queue) ||
            (strcmp(pause->node, node) != 0 && !has_option(pause, "BCAST")))
            continue;
        if (has_option(pause, direction) || has_option(pause, "all"))
            return pause;
        if (!has_option(pause, "state")) /* PAUSE STATE is only a query */
            return NULL;
    }
    return NULL;
}

static void print_pause(const struct job_history *history, const char *is, const struct event *pause)
{
    history_set_advice(history, "paused");
    history_printf(history, "the queue %s paused (", is);
    history_print_request(history, pause);
    history_printf(history, ")");
}

static void explain_remote_getjob(const struct job_history *history, const struct event *getjob,
                                  const struct event *queued)
{
    const char *node = queued->node;
    const struct event_filter filter = FILTER(EVENT_SENT, "NEEDJOBS", .from = getjob->node, .node = node);
    const struct event *reply = history_find_result(history, getjob, EVENT_REPLY);
    /* If GETJOB arrived before the job was queued, only a NEEDJOBS sent after the enqueue matters. */
    const struct event *resent = getjob < queued ? event_find_first(queued, history->end, filter) : NULL;
    const struct event *shared =
        event_find_last(history->events, getjob, filter); /* sent for another client */
    const struct event *begin = resent != NULL ? resent
                                : shared != NULL && event_find_first(getjob, history->end, filter) == NULL
                                    ? shared
                                    : getjob;
    const struct event *outage = history_find_outage(history, getjob->node, history->end);
    /* An outage of the client's node is irrelevant if a fault still separates the two nodes. */
    bool is_blocked = history_would_disrupt_message(history, filter, begin, history->end, history->end);
    bool is_last = event_find_first(getjob + 1, history->end, FILTER(EVENT_REQUEST, "GETJOB")) == NULL;
    const struct event *down = history_find_next_down_event(history, getjob);
    int64_t waited_us = (reply != NULL ? reply : history->end - 1)->at_us - getjob->at_us;

    history_report(history, getjob, "but %s GETJOB (from %s%s) went to %s",
                   is_last ? "the last" : "an earlier", getjob->from,
                   has_option(getjob, "NOHANG") ? ", with NOHANG" : "", getjob->node);
    history_set_advice(history, has_option(getjob, "NOHANG") ? "nohang"
                                : outage != NULL || down != NULL ||
                                        history_has_disrupted_message(history, filter, begin, history->end)
                                    ? "getjob-failed"
                                    : "still-queued");
    if (outage != NULL && !is_blocked) {
        history_report(history, outage, ", which %s %s", select_verb_tense(history, "is", "was"),
                       outage->word);
    } else if (!is_blocked && reply == NULL && down != NULL) {
        history_report(history, down, ", which %s", history_describe_outage(down));
    } else if (history_has_disrupted_message(history, filter, begin, history->end)) {
        if (resent != NULL)
            history_print_missing_messages(history, ", and ", filter, begin, history->end);
        else
            history_print_missed_notification(history, ", and ", filter, begin, history->end);
        for (const struct event *replica = history->events; replica < getjob; replica++)
            if (replica->kind == EVENT_JOB && strcmp(replica->node, node) != 0 &&
                (down = history_find_replica_loss(history, replica->node, getjob)) != NULL &&
                event_find_first(history->events, replica, FILTER(EVENT_JOB, .node = replica->node)) == NULL)
                history_report(history, down, ", and replica holder %s %s", replica->node,
                               history_describe_outage(down));
    } else if (waited_us >= 30000000 && event_find_first(getjob, history->end, filter) == NULL) {
        history_set_advice(history, "not-joined");
        history_printf(history, ", which does not know %s", node);
    } else if (waited_us > 0 && reply != NULL && reply->text[0] == '*' && reply->text[1] == '-') {
        history_set_advice(history, "short-timeout");
        history_printf(history, " and waited only %.*f s", SECONDS(waited_us));
    } else if (reply == NULL && event_find_first(queued, history->end, filter) == NULL) {
        history_set_advice(history, "transfer-pending");
        history_printf(history, ", which %s not resent NEEDJOBS yet",
                       select_verb_tense(history, "has", "had"));
    }
}

/* Returns true if the GETJOB completed, or its client received the job, earlier than the event `before`. */
static bool is_getjob_complete(const struct job_history *history, const struct event *getjob,
                               const struct event *before)
{
    const struct event_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = getjob->from);
    const struct event *read =
        event_find_first(getjob, before, FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from));
    const struct event *reply = read != NULL ? history_find_result(history, read, EVENT_REPLY) : NULL;

    return (getjob < before && has_option(getjob, "NOHANG")) || (reply != NULL && reply < before) ||
           event_find_first(getjob, before, delivery) != NULL;
}

static void explain_queued_job(const struct job_history *history, const struct event *queued)
{
    const struct event *outage = history_find_outage(history, queued->node, history->end), *getjob = NULL,
                       *any = NULL, *too_early = NULL, *pause = NULL, *down;
    const struct bytes *others;
    size_t count;

    for (const struct event *at = history->events; at < history->end; at++) {
        if ((at->kind != EVENT_REQUEST && at->kind != EVENT_UNREAD) || !is_one_of(at->word, "GETJOB"))
            continue;
        any = at;
        if (getjob != NULL && is_getjob_complete(history, at, queued) &&
            !is_getjob_complete(history, getjob, queued))
            continue; /* keep the earlier GETJOB, which was still blocked */
        if (is_getjob_for_queue(history, at) &&
            (getjob == NULL || at->kind == EVENT_REQUEST || strcmp(at->node, getjob->node) != 0 ||
             !history_would_disrupt_message(
                 history, FILTER(EVENT_SENT, "NEEDJOBS", .from = at->node, .node = queued->node), getjob,
                 history->end, history->end)))
            getjob = at; /* ignore GETJOBs that the same fault would have blocked */
    }
    if (getjob != NULL && is_getjob_complete(history, getjob, queued)) {
        const struct event *reply = history_find_result(history, getjob, EVENT_REPLY);

        if (strcmp(queued->by, "YOURJOBS") == 0 && strcmp(getjob->node, queued->node) == 0 && reply != NULL &&
            strncmp(reply->text, "*-1", 3) == 0)
            too_early = getjob;
        getjob = NULL;
    }
    history_set_advice(history, "still-queued");
    history_report(history, queued, "the job %s queued on %s, ", select_verb_tense(history, "is", "was"),
                   queued->node);
    history_cite(history, getjob);
    if (outage != NULL) {
        history_set_advice(history, "frozen");
        history_report(history, outage, "which %s frozen", select_verb_tense(history, "is", "was"));
    } else if (getjob != NULL && (down = history_find_next_down_event(history, getjob)) != NULL &&
               down < queued) {
        history_set_advice(history, "getjob-failed");
        history_report(history, down, "but the last GETJOB (from %s) went to %s, which %s", getjob->from,
                       getjob->node, history_describe_outage(down));
    } else if (getjob != NULL && !history_request_was_executed(history, getjob)) {
        history_set_advice(history, "getjob-failed");
        history_printf(history, "but when %s sent GETJOB, ", getjob->from);
        history_print_unexecuted_request(history, getjob);
    } else if ((pause = find_pause(history, history->end, queued->node, "out")) != NULL) {
        history_printf(history, "but ");
        print_pause(history, select_verb_tense(history, "is", "was"), pause);
    } else if (getjob != NULL && strcmp(getjob->node, queued->node) != 0) {
        explain_remote_getjob(history, getjob, queued);
    } else if (getjob != NULL && (pause = find_pause(history, getjob, queued->node, "out")) != NULL) {
        history_printf(history, "but when %s sent GETJOB, ", getjob->from);
        print_pause(history, "was", pause);
    } else if (getjob != NULL) {
        history_printf(history, "but the last GETJOB (from %s) returned other jobs", getjob->from);
    } else if (any != NULL && any > queued && has_option(any, "FROM")) {
        history_set_advice(history, "wrong-queue");
        history_report(history, any, "but the last GETJOB (from %s) requested jobs from", any->from);
        for (others = command_get_queue_names(any->argv, any->argc, &count); count > 0; others++, count--) {
            history_printf(history, " ");
            buffer_add_quoted(history->out, *others, SIZE_MAX);
        }
    } else if (too_early != NULL) {
        history_set_advice(history, "nohang");
        history_report(history, too_early, "but it arrived via YOURJOBS only after %s's GETJOB had returned",
                       too_early->from);
    } else {
        history_printf(history, "and no client %s sent GETJOB since",
                       select_verb_tense(history, "has", "had"));
    }
    if (getjob != NULL && pause == NULL)
        explain_earlier_getjobs(history, queued, getjob, history->end);
}

/* Explains a job that is stored but not queued, because a timer is pending or a message went missing. */
static void explain_unqueued_job(const struct job_history *history, const struct event *replica)
{
    const struct event_filter filter = FILTER(EVENT_SENT, "ENQUEUE YOURJOBS");
    const struct event *queued = event_find_last(history->events, history->end, FILTER(EVENT_JOB, "queued"));
    const struct event *begin = queued != NULL ? queued : history->events;
    const struct event *dequeued =
        event_find_last(history->events, history->end, FILTER(EVENT_JOB, "active", "DEQUEUE WORKING"));
    const struct event *pause;
    const char *is = select_verb_tense(history, "is", "was"),
               *will = select_verb_tense(history, "will", "would");

    history_set_advice(history, dequeued != NULL && dequeued->from[0] != '\0' ? "dequeued" : "timer-pending");
    if (history_print_missing_messages(history, "", filter, begin, history->end)) {
        history_set_advice(
            history,
            is_one_of(history_find_missing_message(history, filter, begin, history->end)->word, "ENQUEUE")
                ? "enqueue-missing"
                : "transfer-missing");
        if (!history_has_disrupted_message(history, filter, begin, history->end))
            return;
        history_printf(history, ", and ");
    }
    history_cite(history, replica);
    if (dequeued != NULL && dequeued->from[0] != '\0')
        history_report(history, dequeued, "%s removed the job from the queue with %s, and ", dequeued->from,
                       dequeued->by);
    if (history_find_outage(history, replica->node, history->end) != NULL) {
        history_set_advice(history, "frozen");
        history_report(history, history_find_outage(history, replica->node, history->end),
                       "replica holder %s %s frozen", replica->node, is);
    } else if (history_is_at_most_once(history)) {
        history_printf(history, "%s %s not queue its replica because of RETRY 0", replica->node, will);
    } else if ((pause = find_pause(history, history->end, replica->node, "in")) != NULL) {
        history_printf(history, "%s %s not queue its replica because ", replica->node, will);
        print_pause(history, is, pause);
    } else {
        history_printf(history, "%s %s not queue its replica until ", replica->node, will);
        history_print_retry(history);
        history_printf(history, " %s elapsed", select_verb_tense(history, "has", "had"));
        print_backward_clock_jump(history, replica, history_get_retry_seconds(history), history->end);
    }
}

static void explain_leftover_job(const struct job_history *history)
{
    const struct event *queued = find_replica(history, history->events, "queued", false);
    const struct event *lost = find_replica(history, history->events, "queued", true);
    const struct event *added = history_find_creation_event(history),
                       *replica = find_replica(history, history->events, STATES, false);
    bool is_loaded = strcmp(replica->by, "appendonly") == 0;

    if (added->delay_s > 0 &&
        event_find_first(history->events, history->end, FILTER(EVENT_JOB, "queued")) == NULL &&
        !(is_loaded && history_is_at_most_once(history)) &&
        !history_has_disrupted_message(history, FILTER(EVENT_SENT, "ENQUEUE"), history->events,
                                       history->end)) {
        if (is_loaded && history->end->at_us - added->at_us > added->delay_s * 1000000LL) {
            history_set_advice(history, "delay-restarted");
            history_report(history, replica, "DELAY %" PRIu32 " s and ", added->delay_s);
            history_print_retry(history);
            history_printf(history, " started over when %s restarted", replica->node);
            return;
        }
        history_set_advice(history, "timer-pending");
        history_report(history, added, "the job %s still waiting for DELAY %" PRIu32 " s to elapse",
                       select_verb_tense(history, "is", "was"), added->delay_s);
        print_backward_clock_jump(history, added, added->delay_s, history->end);
        return;
    }
    if (queued != NULL) {
        explain_queued_job(history, queued);
        return;
    }
    if (lost != NULL)
        history_report(history, history_find_next_down_event(history, lost),
                       "%s %s with the job in its queue, and ", lost->node,
                       history_describe_outage(history_find_next_down_event(history, lost)));
    explain_unqueued_job(history, replica);
}

/* ---- Lost jobs ---- */

static void explain_expiry(const struct job_history *history)
{
    const struct event *expiry =
        event_find_first(history->events, history->end, FILTER(EVENT_JOB, .by = "TTL"));
    const struct event *added = history_find_creation_event(history), *getjob = expiry;
    const struct event *delivery =
        event_find_last(history->events, expiry, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    struct job_history before = *history;

    before.end = expiry;
    while (getjob < history->end && !is_getjob_for_queue(history, getjob))
        getjob++;
    history_set_advice(history, "ttl-expired");
    history_report(history, expiry, "the job's TTL expired before a client ");
    if (history_clock_shift_us(expiry->node, added, expiry) > 0 &&
        getjob->at_us < added->at_us + added->ttl_s * 1000000LL) {
        history_set_advice(history, "ttl-clock-changed");
        history_printf(history, "received it, because ");
        history_print_skew(history, expiry->node, expiry);
        return;
    }
    for (getjob = history->events; getjob < expiry; getjob++)
        if ((getjob->kind == EVENT_REQUEST || getjob->kind == EVENT_UNREAD) &&
            is_one_of(getjob->word, "GETJOB") &&
            (delivery == NULL || !is_getjob_complete(&before, getjob, delivery + 1)))
            break;
    if (getjob == expiry) {
        history_printf(history, "sent %sGETJOB", delivery != NULL ? "another " : "");
        return;
    }
    history_printf(history, "received it: ");
    explain_leftover_job(&before);
    history_set_advice(history, "ttl-expired");
}

/* Explains a job that no node holds. Returns false if its producer got no ID or no cause was found. */
static bool explain_lost_job(const struct job_history *history)
{
    const struct event *added =
        event_find_first(history->events, history->end, FILTER(EVENT_REQUEST, "ADDJOB"));
    const struct event *replica = find_replica(history, history->events, STATES, true);
    const struct event *other = replica != NULL ? find_replica(history, replica + 1, STATES, true) : NULL;
    const struct event *gone = event_find_last(history->events, history->end, FILTER(EVENT_JOB, "gone"));
    const struct event *down = replica != NULL ? history_find_next_down_event(history, replica) : NULL,
                       *queued, *getjob;
    struct event_filter filter = FILTER(EVENT_SENT, "REPLJOB");

    if ((replica == NULL && gone == NULL) ||
        (added != NULL &&
         event_find_first(added, history->end, FILTER(EVENT_REPLY, .from = added->from)) == NULL))
        return false;
    if (event_find_first(history->events, history->end, FILTER(EVENT_JOB, .by = "TTL")) != NULL) {
        explain_expiry(history);
    } else if (other != NULL) {
        history_set_advice(history, "replicas-lost");
        history_cite(history, replica);
        history_report(history, down, "all nodes with a replica went down: %s", replica->node);
        for (; other != NULL; other = find_replica(history, other + 1, STATES, true))
            history_report(history, history_find_next_down_event(history, other), ", %s", other->node);
    } else if (replica != NULL) {
        filter.from = replica->node;
        history_cite(history, replica);
        history_report(history, down, "the only replica was on %s, which %s", replica->node,
                       history_describe_outage(down));
        history_print_missing_messages(history, "; ", filter, history->events, history->end);
        history_set_advice(history, "replicas-lost");
        getjob = event_find_last(history->events, down, FILTER(EVENT_REQUEST, "GETJOB"));
        queued =
            event_find_last(history->events, replica, FILTER(EVENT_JOB, "queued", .node = replica->node));
        if (strcmp(replica->word, "queued") == 0 || strcmp(replica->by, "NEEDJOBS") == 0)
            explain_earlier_getjobs(history, replica, down, down);
        else if (!history_is_at_most_once(history) && getjob != NULL &&
                 strcmp(getjob->from, replica->from) != 0)
            print_backward_clock_jump(history, queued != NULL ? queued : replica,
                                      history_get_retry_seconds(history), down);
    } else if (strcmp(gone->by, "maxmemory") == 0) {
        history_report(history, gone, "%s ran out of memory and evicted the job", gone->node);
    } else {
        history_set_advice(history, history_is_at_most_once(history) ? "at-most-once" : "replicas-lost");
        return history_print_missing_messages(history, "", FILTER(EVENT_SENT, "YOURJOBS REPLJOB ENQUEUE"),
                                              history->events, history->end);
    }
    return true;
}

/* ---- Choosing between lost and leftover ---- */

/* Returns the "down" event of a node that is still down and may have the job in its AOF, or NULL. */
static const struct event *find_down_node_with_aof(const struct job_history *history)
{
    const struct event *replica = history->events, *down;

    for (; (replica = find_replica(history, replica, STATES, true)) != NULL; replica++)
        if ((down = history_find_outage(history, replica->node, history->end)) != NULL &&
            down->text[0] != '\0')
            return down;
    return NULL;
}

/* Explains why a delivered but unacknowledged job has not been redelivered. Returns false if the job is not
 * queued on any node. If `include_held` is set, a replica that is not queued is also explained. */
static bool explain_next_delivery(const struct job_history *history, const struct event *delivery,
                                  bool include_held)
{
    const struct event *queued = find_replica(history, delivery, "queued", false);
    const struct event *replica = include_held ? find_replica(history, history->events, STATES, false) : NULL;
    const struct event *ack = history->end - 1;

    while (ack > delivery && !history_event_is_ack(history, ack))
        ack--;
    if ((queued == NULL && replica == NULL) || (ack > delivery && history_request_was_executed(history, ack)))
        return false;
    if (ack > delivery) {
        history_report(history, delivery, "%s received the job and ", delivery->from);
        if (strcmp(ack->from, delivery->from) != 0)
            history_printf(history, "%s ", ack->from);
        history_printf(history, "sent %s, but ", ack->word);
        history_print_unexecuted_request(history, ack);
        history_printf(history, "; ");
    } else {
        history_report(history, delivery, "%s received the job but has not acknowledged it; ",
                       delivery->from);
    }
    if (queued != NULL)
        explain_queued_job(history, queued);
    else
        explain_unqueued_job(history, replica);
    return true;
}

const char *explain_undelivered_job(const struct job_history *history, bool include_held)
{
    const struct event *delivery =
        event_find_first(history->events, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    const struct event *file;

    if (find_replica(history, history->events, "wait-repl", false) != NULL)
        return NULL; /* ADDJOB is still blocked, which why_clients.c reports */
    if (delivery != NULL) {
        if (!history_print_lost_reply(history, delivery, history->end))
            return explain_next_delivery(history, delivery, include_held) ? "leftover" : NULL;
        history_printf(history, ", and ");
        if (history_is_at_most_once(history)) {
            history_set_advice(history, "at-most-once");
            history_printf(history, "a job with RETRY 0 is never redelivered");
            return "lost";
        }
    }
    if (find_replica(history, history->events, STATES, false) != NULL) {
        explain_leftover_job(history);
        return "leftover";
    }
    if ((file = find_down_node_with_aof(history)) != NULL) {
        history_cite(history, find_replica(history, history->events, STATES, true));
        history_set_advice(history, "timer-pending");
        history_report(history, file, "%s is down, but its append-only file may contain the job", file->node);
        return "leftover";
    }
    return explain_lost_job(history) ? "lost" : NULL;
}
