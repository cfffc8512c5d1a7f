/* SPDX-License-Identifier: MIT */
/* Explains why no GETJOB has received a job that is in a queue. */
#include "mockd/harness/why/client_state.h"
#include "mockd/harness/why/history_messages.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/interference.h"
#include "mockd/harness/why/rules.h"
#include "mockd/model/command/command.h"

static bool is_null_reply(const struct log_event *reply)
{
    return reply != NULL && bytes_has_prefix(bytes_of(reply->text), "*-1");
}

static bool is_import(const struct log_event *enqueue)
{
    return strcmp(enqueue->by, "YOURJOBS") == 0;
}

/* Returns the words that precede "GETJOB" in a diagnosis. */
static const char *describe_position(const struct job_history *history, const struct log_event *getjob)
{
    /* The history holds copies of the events, and none of the GETJOBs for other queues. */
    const struct log_event *last = history->log->last_getjob;
    bool is_last = last != NULL && last->at_us == getjob->at_us && last->nth == getjob->nth;

    return is_last ? "the last" : "an earlier";
}

/* Returns the reply or the disconnect that ended `getjob`, or the end of the history if there is neither. */
static const struct log_event *find_end_of_getjob(const struct job_history *history,
                                                  const struct log_event *getjob)
{
    const struct log_event *reply = history_find_result(history, getjob, EVENT_REPLY);
    const struct log_event *disconnect = history_find_disconnect(history, getjob);

    if (reply != NULL)
        return reply;
    return disconnect != NULL ? disconnect : history->end;
}

/* How an output pause overlaps the time during which a GETJOB waited for the queued job. */
enum pause_overlap { OVERLAP_NONE, OVERLAP_PARTIAL, OVERLAP_FULL };

static enum pause_overlap get_overlap_on_node(const struct job_history *history, const char *node,
                                              const struct log_event *begin, const struct log_event *end)
{
    const struct log_event *first = history_find_pause(history, "out all", node, begin, end);
    const struct log_event *resume = log_find_first(begin, end, FILTER(EVENT_PAUSE, "in none", .node = node));

    if (first == NULL)
        return OVERLAP_NONE;
    return first < begin && resume == NULL ? OVERLAP_FULL : OVERLAP_PARTIAL;
}

/* A pause on the job's node stops the export, and one on the GETJOB's node stops the delivery, so this
 * returns the greater of their overlaps. */
static enum pause_overlap get_pause_overlap(const struct job_history *history, const struct log_event *getjob,
                                            const struct log_event *enqueue)
{
    const struct log_event *begin = getjob > enqueue ? getjob : enqueue;
    const struct log_event *end = find_end_of_getjob(history, getjob);
    enum pause_overlap on_job_node = get_overlap_on_node(history, enqueue->node, begin, end);
    enum pause_overlap on_getjob_node = get_overlap_on_node(history, getjob->node, begin, end);

    return on_job_node > on_getjob_node ? on_job_node : on_getjob_node;
}

/* Returns the output pause that was in effect on the GETJOB's node just before the event `at`, or NULL.
 * Ignores a pause that began after the GETJOB had ended, because that cannot have kept the job from it. */
static const struct log_event *find_pause_of_getjob(const struct job_history *history,
                                                    const struct log_event *getjob,
                                                    const struct log_event *at)
{
    const struct log_event *pause = history_find_pause(history, "out all", getjob->node, at, at);

    return pause != NULL && pause < find_end_of_getjob(history, getjob) ? pause : NULL;
}

/* ---- GETJOB on another node ---- */

/* Returns the event at which to start searching for NEEDJOBS messages that could have imported the job for
 * `getjob`. The filter `needjobs` matches the messages from getjob->node to enqueue->node. */
static const struct log_event *find_start_of_transfer(const struct job_history *history,
                                                      const struct log_event *getjob,
                                                      const struct log_event *enqueue,
                                                      struct log_filter needjobs)
{
    const struct log_event *resent = log_find_first(enqueue, history->end, needjobs);
    const struct log_event *earlier = log_find_last(history->events, getjob, needjobs);

    /* If GETJOB arrived before the job was queued, only a NEEDJOBS sent after the enqueue matters. */
    if (getjob < enqueue && resent != NULL)
        return resent;

    /* If no NEEDJOBS followed this GETJOB, the request depended on the last NEEDJOBS sent before it. */
    if (earlier != NULL && log_find_first(getjob, history->end, needjobs) == NULL)
        return history_skip_ended_faults(history, needjobs, earlier, enqueue);
    return history_skip_ended_faults(history, needjobs, getjob, enqueue);
}

/* Explains why `getjob` did not import the job from another node even though no fault interfered. Writes
 * nothing if the log shows no reason, and gives up instead of blaming a timeout if the queue was paused
 * during the wait. `reply` is the reply to `getjob`, or NULL. */
static void print_unfinished_transfer(const struct job_history *history, const struct log_event *getjob,
                                      const struct log_event *reply, const struct log_event *enqueue)
{
    const struct log_filter needjobs =
        FILTER(EVENT_SENT, "NEEDJOBS", .from = getjob->node, .node = enqueue->node);
    const struct log_event *disconnect = history_find_disconnect(history, getjob);
    const struct log_event *end_of_wait = find_end_of_getjob(history, getjob);
    int64_t waited_us = end_of_wait->at_us - getjob->at_us;

    if (disconnect != NULL) {
        history_set_advice(history, "disconnected");
        history_report(history, disconnect, ", and the client disconnected before the job arrived");
    } else if (reply == NULL && log_find_first(enqueue, history->end, needjobs) == NULL) {
        /* GETJOB is still blocked, but its node has sent no NEEDJOBS since the job was queued. */
        history_set_advice(history, "transfer-pending");
        history_printf(history, ", which %s not resent NEEDJOBS yet",
                       history_select_tense(history, "has", "had"));
    } else if (get_pause_overlap(history, getjob, enqueue) != OVERLAP_NONE) {
        /* Even a brief pause may have kept the job away, for example by ignoring the only NEEDJOBS. */
        history_give_up(history);
    } else if (waited_us > 0 && is_null_reply(reply)) {
        history_set_advice(history, "short-timeout");
        history_printf(history, " and returned no job after %.*f s", SECONDS(waited_us));
    }
}

static void print_getjob_destination(const struct job_history *history, const struct log_event *getjob)
{
    history_report(history, getjob, "but %s GETJOB (from %s%s) went to %s",
                   describe_position(history, getjob), getjob->from,
                   has_nohang(getjob) ? ", with NOHANG" : "", getjob->node);
}

/* Explains why `getjob` did not receive the job, which `enqueue` had put in a queue on another node. */
static void explain_remote_getjob(const struct job_history *history, const struct log_event *getjob,
                                  const struct log_event *enqueue)
{
    const struct log_event *end = history->end;
    const struct log_filter needjobs =
        FILTER(EVENT_SENT, "NEEDJOBS", .from = getjob->node, .node = enqueue->node);
    const struct log_event *transfer_start = find_start_of_transfer(history, getjob, enqueue, needjobs);
    const struct log_event *reply = history_find_result(history, getjob, EVENT_REPLY);
    const struct log_event *current_outage = history_find_outage(history, getjob->node, end);
    const struct log_event *later_down = history_find_next_down_event(history, getjob);
    const struct log_event *disconnect = history_find_disconnect(history, getjob);
    bool was_needjobs_stopped = history_has_disrupted_message(history, needjobs, transfer_start, end);
    bool is_nohang = has_nohang(getjob);

    /* An outage does not matter to a client that had already left. */
    if (disconnect != NULL && history_find_outage(history, getjob->node, disconnect) == NULL) {
        current_outage = NULL;
        later_down = NULL;
    }

    print_getjob_destination(history, getjob);
    if (is_nohang)
        history_set_advice(history, "nohang");
    else if (current_outage != NULL || later_down != NULL || was_needjobs_stopped)
        history_set_advice(history, "getjob-failed");

    if (was_needjobs_stopped && (current_outage != NULL || later_down != NULL)) {
        history_give_up(history);
    } else if (current_outage != NULL) {
        history_report(history, current_outage, ", which %s %s", history_select_tense(history, "is", "was"),
                       current_outage->word);
    } else if (later_down != NULL && reply == NULL) {
        history_report(history, later_down, ", which %s", history_describe_outage(later_down));
    } else if (was_needjobs_stopped) {
        history_print_missing_messages(history, ", and ", needjobs, transfer_start, end);
    } else {
        print_unfinished_transfer(history, getjob, reply, enqueue);
    }
}

/* ---- Choosing the cause ---- */

enum cause {
    CAUSE_FROZEN,           /* the node with the job is frozen */
    CAUSE_GETJOB_NODE_DOWN, /* the client's node went down before the job was queued */
    CAUSE_GETJOB_NOT_EXECUTED,
    CAUSE_BEYOND_COUNT, /* GETJOB failed, but would have returned other jobs anyway */
    CAUSE_NOT_JOINED,   /* GETJOB went to a node that does not know the job's node */
    CAUSE_SINGLE_POLL,  /* the only GETJOB went to another node, with NOHANG */
    CAUSE_DISCONNECTED, /* the client disconnected before the job was queued */
    CAUSE_PAUSED,
    CAUSE_REMOTE_GETJOB,     /* GETJOB went to another node */
    CAUSE_OTHER_JOBS,        /* GETJOB returned other jobs, from any of its queues */
    CAUSE_IMPORTED_TOO_LATE, /* the GETJOB that triggered the import returned before the job arrived */
    CAUSE_NEVER_REQUESTED,   /* no GETJOB has ever named the job's queue */
    CAUSE_NO_GETJOB,         /* none has since the job was queued */
    CAUSE_UNEXPLAINED,
};

struct obstacle {
    enum cause cause;
    const struct log_event *culprit; /* the outage, disconnect, PAUSE or GETJOB to blame, if any */
};

/* Returns true if `event` is a GETJOB for the job's queue, whether or not the node read the request. */
static bool is_getjob_for_queue(const struct job_history *history, const struct log_event *event)
{
    bool is_request = event->kind == EVENT_REQUEST || event->kind == EVENT_UNREAD;

    if (!is_request || !is_one_of(event->word, "GETJOB"))
        return false;
    return command_uses_queue(event->argv, event->argc, history_find_creation_event(history)->queue);
}

/* Returns true if `getjob` had returned, or its client had fetched the job, before the event `before`. */
static bool is_getjob_complete(const struct job_history *history, const struct log_event *getjob,
                               const struct log_event *before)
{
    const struct log_event *read;

    if (getjob < before && has_nohang(getjob))
        return true;

    /* `getjob` may be an EVENT_UNREAD, but the reply is paired with the later EVENT_REQUEST. */
    read = log_find_first(getjob, before, FILTER(EVENT_REQUEST, "GETJOB", .from = getjob->from));
    if (read != NULL) {
        const struct log_event *reply = history_find_result(history, read, EVENT_REPLY);

        if (reply != NULL && reply < before)
            return true;
    }

    return log_find_first(getjob, before, DELIVERY_TO(getjob->from)) != NULL;
}

/* Returns true if `getjob` was still waiting for a job at `enqueue`, or was sent after it. */
static bool was_pending_at(const struct job_history *history, const struct log_event *getjob,
                           const struct log_event *enqueue)
{
    const struct log_event *disconnect = history_find_disconnect(history, getjob);

    if (disconnect != NULL && disconnect < enqueue)
        return false;
    return !is_getjob_complete(history, getjob, enqueue);
}

/* Returns true if `getjob` had neither received a reply nor triggered a fault by the end of the history. If
 * the history ends at the job's expiry, getjob->result may reflect a later failure. */
static bool is_still_blocked(const struct job_history *history, const struct log_event *getjob)
{
    if (getjob->kind != EVENT_REQUEST)
        return false;
    return history_find_result(history, getjob, EVENT_REPLY) == NULL &&
           history_find_result(history, getjob, EVENT_HIT) == NULL;
}

/* Returns true if the client had stopped waiting for a reply to `getjob` by the end of the history. */
static bool has_client_left(const struct job_history *history, const struct log_event *getjob)
{
    if (getjob->is_refused || history_find_next_down_event(history, getjob) != NULL)
        return true;
    if (history_find_disconnect(history, getjob) != NULL)
        return true;

    /* A client that is gone now may still have been waiting when the job expired. */
    return !history_ends_at_expiry(history) && !why_is_connected(history->log->cluster, getjob->from);
}

/* Returns true if `getjob` failed, but a later GETJOB reached the job's node, which shows that the workers
 * had recovered. A request still matters while its client is waiting, because that worker is stuck. */
static bool is_outdated_failure(const struct job_history *history, const struct log_event *getjob,
                                const struct log_event *enqueue)
{
    struct bytes queue = history_find_creation_event(history)->queue;

    if (request_was_executed(getjob))
        return false;
    if (!job_events_has_executed_getjob(history->log, queue, enqueue->node, getjob, history->end))
        return false;
    return has_client_left(history, getjob);
}

/* Returns the last GETJOB for the job's queue that had not ended before `enqueue`. If there is no such
 * request, returns the last GETJOB for the queue, or NULL. Ignores outdated failures. */
static const struct log_event *find_relevant_getjob(const struct job_history *history,
                                                    const struct log_event *enqueue)
{
    const struct log_event *last = NULL;
    const struct log_event *last_pending = NULL;
    bool is_any_waiting = false;

    for (const struct log_event *getjob = history->events; getjob < history->end; getjob++) {
        if (!is_getjob_for_queue(history, getjob) || is_outdated_failure(history, getjob, enqueue))
            continue;

        /* A client that disconnected is not to blame while another one is still waiting. */
        if (is_still_blocked(history, getjob)) {
            if (history_find_disconnect(history, getjob) == NULL)
                is_any_waiting = true;
            else if (is_any_waiting)
                continue;
        }

        last = getjob;
        if (was_pending_at(history, getjob, enqueue))
            last_pending = getjob;
    }
    return last_pending != NULL ? last_pending : last;
}

/* Returns true if `getjob` returned nothing from a paused queue although the job was queued at the time, and
 * no client has fetched the job since. */
static bool was_denied_by_pause(const struct job_history *history, const struct log_event *getjob)
{
    const struct log_event *reply = history_find_result(history, getjob, EVENT_REPLY);
    const struct log_event *delivery = history_find_last_delivery(history, history->end);
    struct job_history until_reply = *history;

    if (!is_null_reply(reply) || find_pause_of_getjob(history, getjob, reply) == NULL)
        return false;
    if (delivery != NULL && delivery > reply)
        return false;

    until_reply.end = reply;
    return history_find_surviving_replica(&until_reply, history->events, "queued") != NULL;
}

static bool was_served_after_freeze(const struct job_history *history, const struct log_event *getjob)
{
    const struct log_event *unread =
        log_find_last(history->events, getjob, FILTER(EVENT_UNREAD, "GETJOB", .from = getjob->from));

    if (unread == NULL || unread->is_refused)
        return false;
    return log_find_first(getjob, history->end, DELIVERY_TO(getjob->from)) != NULL;
}

/* Diagnoses a queued job when no GETJOB has been waiting on the job's queue since `enqueue`. */
static struct obstacle diagnose_unrequested_job(const struct job_history *history,
                                                const struct log_event *enqueue)
{
    const struct log_event *earlier_getjob = find_relevant_getjob(history, enqueue);

    if (job_events_is_never_requested(history->log, history_find_creation_event(history)->queue))
        return (struct obstacle){CAUSE_NEVER_REQUESTED, NULL};

    /* A GETJOB that finds the queue empty triggers an import, but can return before the job arrives. */
    if (is_import(enqueue) && earlier_getjob != NULL && is_same_node(earlier_getjob, enqueue)) {
        if (is_null_reply(history_find_result(history, earlier_getjob, EVENT_REPLY)))
            return (struct obstacle){CAUSE_IMPORTED_TOO_LATE, earlier_getjob};
    }

    /* If a pause kept the job from that GETJOB, the lack of later requests is not the only cause. */
    if (earlier_getjob != NULL && was_denied_by_pause(history, earlier_getjob))
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};

    /* If a frozen node read that GETJOB late, the history lacks any that arrived and failed in the meantime.
     */
    if (earlier_getjob != NULL && was_served_after_freeze(history, earlier_getjob))
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};
    return (struct obstacle){CAUSE_NO_GETJOB, NULL};
}

/* Returns true if `getjob` has NOHANG, and is its node's only request for the queue since `enqueue`. Such a
 * request can start an import, but it takes another one to receive the job. */
static bool is_single_poll(const struct job_history *history, const struct log_event *getjob,
                           const struct log_event *enqueue)
{
    struct bytes queue = history_find_creation_event(history)->queue;

    if (!has_nohang(getjob))
        return false;

    /* A client that is stuck might have polled again, and the history omits earlier polls that failed. */
    if (!request_was_executed(getjob) && (getjob->kind == EVENT_REQUEST || !has_client_left(history, getjob)))
        return false;

    for (const struct log_event *other = history->events; other < getjob; other++) {
        if (!is_getjob_for_queue(history, other) || !is_same_node(other, getjob))
            continue;
        if (was_pending_at(history, other, enqueue))
            return false;
    }
    return !job_events_has_executed_getjob(history->log, queue, getjob->node, enqueue, getjob);
}

/* Returns true if the failed `getjob` would not have returned the job, and left its client free to retry. */
static bool is_harmless_failure(const struct job_history *history, const struct log_event *getjob,
                                const struct log_event *enqueue)
{
    if (getjob->kind != EVENT_REQUEST || history_find_result(history, getjob, EVENT_REPLY) == NULL)
        return false;
    if (has_client_left(history, getjob))
        return false;
    return job_events_is_beyond_count(history->log, history->group, enqueue->node, getjob);
}

/* Returns why the job has stayed queued since `enqueue`. `getjob` is the request that should have received
 * the job, or NULL. Multiple causes may apply, so the rules are tried in order of precedence. */
static struct obstacle diagnose(const struct job_history *history, const struct log_event *enqueue,
                                const struct log_event *getjob)
{
    const struct log_event *outage = history_find_outage(history, enqueue->node, history->end);
    const struct log_event *pause;

    /* A frozen node keeps an expired job until it thaws, so this request may have come too late anyway. A
     * running node keeps a job for one second beyond its expiration time (§6.5). */
    if (getjob != NULL && getjob->at_us / SECOND_US > history_find_creation_event(history)->etime_s)
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};

    /* A freeze may have stalled a worker before its GETJOB, in its handshake or its ACKJOB. */
    if (getjob == NULL && outage != NULL)
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};
    if (getjob == NULL)
        return diagnose_unrequested_job(history, enqueue);

    /* Nothing kept the job from a request that fetched another node's replica. */
    if (log_find_first(getjob, history->end, DELIVERY_TO(getjob->from)) != NULL)
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};

    /* No fault is to blame if the request could not have received the job anyway. */
    if (!is_same_node(getjob, enqueue) && was_pending_at(history, getjob, enqueue)) {
        if (job_events_was_peer_unknown(history->log, getjob->node, enqueue->node,
                                        find_end_of_getjob(history, getjob)))
            return (struct obstacle){CAUSE_NOT_JOINED, getjob};
        if (is_single_poll(history, getjob, enqueue))
            return (struct obstacle){CAUSE_SINGLE_POLL, getjob};
    }

    /* The outage must be a freeze, because the replica would not have survived the node going down. */
    if (outage != NULL && was_pending_at(history, getjob, outage))
        return (struct obstacle){CAUSE_FROZEN, outage};

    const struct log_event *down = history_find_next_down_event(history, getjob);
    const struct log_event *disconnect = history_find_disconnect(history, getjob);
    bool has_left = disconnect != NULL && disconnect < enqueue;
    const struct log_event *end_of_wait = has_left ? disconnect : enqueue;

    /* Going down ends a pause that would otherwise have kept the job from GETJOB too. */
    bool went_down_paused = down != NULL && find_pause_of_getjob(history, getjob, down) != NULL;

    if (down != NULL && down < end_of_wait)
        return (struct obstacle){went_down_paused ? CAUSE_UNEXPLAINED : CAUSE_GETJOB_NODE_DOWN, down};
    if (!request_was_executed(getjob) && !is_still_blocked(history, getjob)) {
        /* If a fault had already kept the job from that node, this request cannot be blamed alone. */
        const struct log_filter needjobs =
            FILTER(EVENT_SENT, "NEEDJOBS", .from = getjob->node, .node = enqueue->node);
        bool was_cut_off = history_has_disrupted_message(history, needjobs, enqueue, history->end);

        if (is_harmless_failure(history, getjob, enqueue))
            return (struct obstacle){CAUSE_BEYOND_COUNT, getjob};
        return (struct obstacle){was_cut_off ? CAUSE_UNEXPLAINED : CAUSE_GETJOB_NOT_EXECUTED, getjob};
    }
    if (has_left)
        return (struct obstacle){CAUSE_DISCONNECTED, disconnect};

    pause = history_find_pause(history, "out all", enqueue->node, history->end, history->end);
    if (pause == NULL)
        pause = find_pause_of_getjob(history, getjob, history->end);
    if (pause != NULL) {
        /* Resuming the queue would not help a client that a fault has cut off from it. */
        bool is_cut_off = !is_same_node(getjob, enqueue) &&
                          history_has_getjob_fault(history, getjob, enqueue->node, history->end);

        return (struct obstacle){is_cut_off ? CAUSE_UNEXPLAINED : CAUSE_PAUSED, pause};
    }

    /* The queue is not paused now. If it was paused for as long as GETJOB waited, or until its node went
     * down, the pause also kept the job from that GETJOB, so no other cause can be blamed alone. */
    if (went_down_paused || get_pause_overlap(history, getjob, enqueue) == OVERLAP_FULL)
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};

    if (!is_same_node(getjob, enqueue))
        return (struct obstacle){CAUSE_REMOTE_GETJOB, getjob};

    /* GETJOB went to the right node, so if it got no job, the reason must predate the log. */
    if (is_still_blocked(history, getjob) || is_null_reply(history_find_result(history, getjob, EVENT_REPLY)))
        return (struct obstacle){CAUSE_UNEXPLAINED, NULL};

    /* A freeze may keep that worker from asking again. */
    return (struct obstacle){outage != NULL ? CAUSE_UNEXPLAINED : CAUSE_OTHER_JOBS, getjob};
}

/* ---- Wording ---- */

static void print_queue_name(const struct job_history *history)
{
    buffer_add_quoted(history->out, history_find_creation_event(history)->queue, SIZE_MAX);
}

static void print_other_jobs(const struct job_history *history, const struct log_event *getjob)
{
    const struct log_event *reply = history_find_result(history, getjob, EVENT_REPLY);
    int64_t idle_us = history->end->at_us - (reply != NULL ? reply : getjob)->at_us;

    history_printf(history, "but the last GETJOB (from %s) whose queues included ", getjob->from);
    print_queue_name(history);
    history_printf(history, " returned other jobs %.*f s %s", SECONDS(idle_us),
                   history_select_tense(history, "ago", "earlier"));
}

static void print_no_getjob(const struct job_history *history)
{
    history_printf(history, "and no client %s requested jobs from ",
                   history_select_tense(history, "has", "had"));
    print_queue_name(history);
}

/* Returns true if the job was queued again at or before `enqueue`. Moving to another node does not count. */
static bool was_requeued(const struct job_history *history, const struct log_event *enqueue)
{
    bool was_queued = false;

    for (const struct log_event *event = history->events; event <= enqueue; event++) {
        if (!log_event_matches(event, &FILTER(EVENT_JOB, "queued")))
            continue;
        if (was_queued && !is_import(event))
            return true;
        was_queued = true;
    }
    return false;
}

/* Completes the sentence "the job is queued on A, " with the result of diagnose. */
static void print_cause(const struct job_history *history, const struct obstacle *obstacle,
                        const struct log_event *enqueue, const struct log_event *getjob)
{
    const struct log_event *culprit = obstacle->culprit;

    switch (obstacle->cause) {
    case CAUSE_FROZEN:
        history_set_advice(history, "frozen");
        history_report(history, culprit, "which %s frozen", history_select_tense(history, "is", "was"));
        break;
    case CAUSE_GETJOB_NODE_DOWN:
        history_set_advice(history, "getjob-failed");
        history_report(history, culprit, "but %s GETJOB (from %s) went to %s, which %s",
                       describe_position(history, getjob), getjob->from, getjob->node,
                       history_describe_outage(culprit));
        break;
    case CAUSE_GETJOB_NOT_EXECUTED:
        history_set_advice(history, "getjob-failed");
        history_printf(history, "but when %s sent GETJOB, ", getjob->from);
        history_print_unexecuted_request(history, getjob);
        break;
    case CAUSE_BEYOND_COUNT:
        history_printf(history, "behind other jobs that would have filled the last GETJOB (from %s) for ",
                       getjob->from);
        print_queue_name(history);
        break;
    case CAUSE_NOT_JOINED:
        history_set_advice(history, "not-joined");
        print_getjob_destination(history, getjob);
        history_printf(history, ", which does not know %s", enqueue->node);
        break;
    case CAUSE_SINGLE_POLL:
        history_set_advice(history, "nohang");
        print_getjob_destination(history, getjob);
        break;
    case CAUSE_DISCONNECTED:
        history_set_advice(history, "disconnected");
        history_report(history, culprit,
                       "but %s had disconnected, and no client %s sent GETJOB for its queue since",
                       getjob->from, history_select_tense(history, "has", "had"));
        break;
    case CAUSE_PAUSED:
        history_printf(history, "but ");
        history_print_pause(history, history_select_tense(history, "is", "was"), culprit);
        break;
    case CAUSE_REMOTE_GETJOB:
        explain_remote_getjob(history, getjob, enqueue);
        break;
    case CAUSE_UNEXPLAINED:
        history_give_up(history);
        break;
    case CAUSE_OTHER_JOBS:
        print_other_jobs(history, getjob);
        break;
    case CAUSE_IMPORTED_TOO_LATE:
        history_set_advice(history, "nohang");
        history_report(history, culprit, "but it arrived via YOURJOBS only after %s's GETJOB had returned",
                       culprit->from);
        break;
    case CAUSE_NEVER_REQUESTED:
        history_set_advice(history, "never-requested");
        print_no_getjob(history);
        job_events_print_requested_queues(history->log, "; requested queues: ", history->out);
        break;
    case CAUSE_NO_GETJOB:
        print_no_getjob(history);
        history_printf(history, " since the job was %s",
                       was_requeued(history, enqueue) ? "requeued" : "queued");
        break;
    }
}

/* If the diagnosis blames an outage of the GETJOB's node, says whether the workers have failed to return. */
static void print_silence_since_restart(const struct job_history *history, const struct log_event *getjob)
{
    const struct log_event *down = getjob->is_refused ? history_find_outage(history, getjob->node, getjob)
                                                      : history_find_next_down_event(history, getjob);

    if (down == NULL || !history_is_cited(history, down))
        return;
    if (history_find_outage(history, getjob->node, history->end) != NULL)
        return;

    const struct log_event *restart =
        log_find_last(down, history->end, FILTER(EVENT_NODE, "up", .node = getjob->node));

    if (restart == NULL)
        return;
    for (const struct log_event *event = restart; event < history->end; event++) {
        if (is_getjob_for_queue(history, event))
            return;
    }

    history_printf(history, ", ");
    print_no_getjob(history);
    history_report(history, restart, " since %s restarted %.*f s %s", restart->node,
                   SECONDS(history->end->at_us - restart->at_us),
                   history_select_tense(history, "ago", "earlier"));
}

/* Returns true if a fault that the diagnosis does not cite may also have kept the job from `getjob`. */
static bool has_competing_fault(const struct job_history *history, const struct obstacle *obstacle,
                                const struct log_event *enqueue, const struct log_event *getjob)
{
    const struct log_event *end_of_wait = find_end_of_getjob(history, getjob);

    if (interference_has_pause(history, end_of_wait))
        return true;

    /* Nothing but the pause stood between the job and a request on the same node. */
    if (obstacle->cause == CAUSE_PAUSED && is_same_node(getjob, enqueue))
        return false;

    /* A refused request did not wait for anything that happened later. */
    return interference_has_second_fault(history, getjob->is_refused ? getjob : end_of_wait);
}

void explain_queued_job(const struct job_history *history, const struct log_event *enqueue)
{
    const struct log_event *last_getjob = find_relevant_getjob(history, enqueue);

    /* A GETJOB that returned before the enqueue could not have received the job. */
    bool is_outdated = last_getjob != NULL && is_getjob_complete(history, last_getjob, enqueue);
    const struct log_event *getjob = is_outdated ? NULL : last_getjob;
    const struct obstacle obstacle = diagnose(history, enqueue, getjob);

    history_set_advice(history, "still-queued"); /* most causes override this */
    history_report(history, enqueue, "the job %s queued on %s, ", history_select_tense(history, "is", "was"),
                   enqueue->node);
    history_cite(history, getjob);
    print_cause(history, &obstacle, enqueue, getjob);
    if (getjob != NULL)
        print_silence_since_restart(history, getjob);

    /* Without a request for the job, no other fault can have kept it from a worker. */
    if (last_getjob != NULL && has_competing_fault(history, &obstacle, enqueue, last_getjob))
        history_give_up(history);
}
