/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_duplicate.h"

/* ---- Where a delivery comes from ---- */

/* How a job came to be delivered. A node may have got the job, and its place in the queue, from another one:
 * then the first one counts. */
struct origin {
    const struct event *queued; /* when this node queued it; NULL: the log does not have that */
    const struct event *left;   /* the node delivered it, or gave it to another one */
};

/* Goes back as far as `after`; NULL: as far as the log. */
static struct origin find_origin(const struct job_history *history, const struct event *delivery,
                                 const struct event *after)
{
    struct event_filter queued = FILTER(EVENT_JOB, "queued", .node = delivery->node);
    struct origin origin = {event_last(history->events, delivery, queued), delivery};

    while (origin.queued != NULL && (after == NULL || origin.queued >= after) &&
           strcmp(origin.queued->by, "YOURJOBS") == 0) {
        origin.left = event_first(history->events, origin.queued,
                                  FILTER(EVENT_SENT, .message = origin.queued->message));
        if (origin.left == NULL)
            return (struct origin){0};
        queued.node = origin.left->from;
        origin.queued = event_last(history->events, origin.left, queued);
    }
    return origin;
}

/* ---- The retry time ---- */

/* The event with which the retry time began that ended with `again`: the node got a copy, queued the job, or
 * heard that another one had queued it or that it was worked on. */
static const struct event *find_beginning(const struct job_history *history, const struct event *again)
{
    const struct event *at = again;

    while (--at > history->events) {
        bool is_told =
            (at->kind == EVENT_ARRIVED || at->kind == EVENT_REQUEST) && is_one_of(at->word, "QUEUED WORKING");

        if (strcmp(at->node, again->node) == 0 &&
            (is_told ||
             (at->kind == EVENT_JOB && (at->queue.data != NULL || strcmp(at->word, "queued") == 0))))
            break;
    }
    return at;
}

/* True if the node was frozen when it was to queue the job. Once thawed, it did so before it read its
 * messages. */
static bool is_thawed(const struct job_history *history, const struct event *again)
{
    const struct event *thawed =
        event_last(history->events, again, FILTER(EVENT_NODE, "thawed", .node = again->node));

    return thawed != NULL && thawed->at_us == again->at_us;
}

/* Until when another node could tell that the job is acknowledged. */
static int64_t ack_deadline_us(const struct job_history *history, const struct event *again)
{
    if (!is_thawed(history, again))
        return again->at_us - MESSAGE_US;
    return find_beginning(history, again)->at_us + history_retry_s(history) * 1000000 + JITTER_US -
           MESSAGE_US;
}

/* When the node would have queued the job again, had its clock not been set ahead. */
static int64_t unskewed_us(const struct job_history *history, const struct event *again)
{
    const struct event *begin = find_beginning(history, again);
    int64_t full_us = begin->at_us + history_retry_s(history) * 1000000 + JITTER_US;
    int64_t jump_us = history_jump_us(again->node, begin, again);

    if (jump_us <= 0 || again->at_us >= full_us)
        return again->at_us;
    return again->at_us + jump_us < full_us ? again->at_us + jump_us : full_us;
}

/* True if that is later by more than a tenth of the retry time. */
static bool is_early(const struct job_history *history, const struct event *again)
{
    return unskewed_us(history, again) - again->at_us > history_retry_s(history) * 100000;
}

/* ---- The job was acknowledged, but not all nodes heard of that ---- */

/* How `node` got a copy after it had heard of the acknowledgement. */
static void say_new_copy(const struct job_history *history, const char *node, const struct event *heard,
                         const struct event *end)
{
    const struct event *copy = event_last(
        heard, end, FILTER(EVENT_JOB, "active queued", .by = "REPLJOB YOURJOBS appendonly", .node = node));
    const struct event *held;

    if (copy == NULL) {
        history_print_about(history, event_last(heard, end, FILTER(EVENT_JOB, "queued", .node = node)),
                            "%s queued it after that", node);
    } else if (strcmp(copy->by, "appendonly") == 0) {
        history_advise(history, "stale-aof");
        history_print_about(history, copy, "%s loaded its append-only file, in which that was missing", node);
    } else {
        history_print_about(history, copy, "%s reached %s only after that", copy->by, node);
        held = event_first(history->events, copy, FILTER(EVENT_HELD, .message = copy->message));
        if (held != NULL)
            history_printf(history, " (%s)", history_cite_cause(history, held));
    }
}

/* `from` has not told `to` about the job: it did not know that `to` had it. */
static void say_ignorance(const struct job_history *history, const char *from, const char *to,
                          const struct event *end)
{
    const struct event_filter gift = FILTER(EVENT_ARRIVED, "YOURJOBS", .node = to);
    const struct event_filter taken = FILTER(EVENT_ARRIVED, "YOURJOBS", .node = from, .from = to);
    const struct event *given = event_first(history->events, end, gift);
    const struct event *up = event_last(history->events, end, FILTER(EVENT_NODE, "up", .node = from));

    history_printf(history, "%s did not tell %s, ", from, to);
    history_advise(history, given != NULL ? "job-exported" : "job-imported");
    if (given != NULL)
        history_print_about(history, given, "which had got the job from %s by YOURJOBS", given->from);
    else if (event_first(history->events, end, taken) != NULL)
        history_print_about(history, event_first(history->events, end, taken),
                            "from which it had got the job by YOURJOBS");
    else if (up != NULL && event_first(up, end, FILTER(EVENT_JOB, .node = from)) == NULL)
        history_print_about(history, up, "because %s was down until then", from);
    else if (event_first(history->events, end, FILTER(EVENT_JOB, .node = from)) != NULL)
        history_printf(history, "because it did not know of the copy there");
    else {
        history_printf(history, "because it did not know the job");
        history_advise(history, "job-unknown");
    }
}

/* Before it queues the job again, a node asks the others with a copy. Says why a third one, which `ack` was
 * told, could not answer. */
static void say_witnesses(const struct job_history *history, const struct event *ack, const char *node,
                          const struct event *end)
{
    for (const struct event *copy = history->events; copy < end; copy++) {
        const struct event_filter told = FILTER(EVENT_SENT, "SETACK", .from = ack->node, .node = copy->node);
        const struct event_filter told_on = FILTER(EVENT_SENT, "SETACK", .from = copy->node, .node = node);
        const struct event_filter asked = FILTER(EVENT_SENT, "WILLQUEUE", .from = node, .node = copy->node);
        const struct event *gone = event_last(copy, end, FILTER(EVENT_JOB, .node = copy->node));

        if (copy->kind != EVENT_JOB || strcmp(copy->node, node) == 0 || strcmp(copy->node, ack->node) == 0 ||
            event_first(history->events, copy, FILTER(EVENT_JOB, .node = copy->node)) != NULL ||
            (gone != NULL && strcmp(gone->word, "gone") == 0))
            continue;
        if (history_lost_copy(history, copy->node, end) && !history_is_stopped(history, told, ack, end))
            history_print_about(history, history_lost_copy(history, copy->node, end),
                                ", and %s, which had a copy, went down", copy->node);
        else if (!history_is_stopped(history, told, ack, end) &&
                 !history_is_stopped(history, told_on, ack, end))
            history_print_missing(history, ", and ", asked, ack, end);
        else if (!history_is_stopped(history, asked, ack, end) ||
                 history_find_outage(history, copy->node, end) != NULL)
            history_print_missing(history, ", and ", told, ack, end);
    }
}

/* The job was acknowledged before this delivery, of which the origin node, or the one to which it had already
 * given the job, should have heard. */
static void explain_ack(const struct job_history *history, const struct event *ack,
                        const struct event *delivery)
{
    const struct origin origin = find_origin(history, delivery, ack);
    const struct event *end = origin.left < ack ? delivery : origin.left, *heard;
    const char *node = origin.left < ack ? delivery->node : origin.queued->node;
    const struct event_filter told = FILTER(EVENT_SENT, "SETACK DELJOB", .node = node);
    const struct event_filter asked = FILTER(EVENT_SENT, "WILLQUEUE", .from = node, .node = ack->node);
    const struct event *last, *down;

    if (is_one_of(ack->word, "DELJOB")) {
        history_advise(history, "client-request");
        history_print_about(history, ack, "%s deleted it by DELJOB, which works on %s only", ack->from,
                            ack->node);
        return;
    }
    history_advise(history,
                   is_one_of(ack->word, "FASTACK") ? "fastack-not-propagated" : "ack-not-propagated");
    history_print_about(history, ack, "%s acknowledged it%s, but ", ack->from,
                        is_one_of(ack->word, "FASTACK") ? " by FASTACK" : "");
    heard = event_first(ack, end, FILTER(EVENT_JOB, "acked gone", .by = "SETACK " ACKS, .node = node));
    if (heard == NULL)
        heard = event_first(ack, end, FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node));
    if (heard != NULL) {
        say_new_copy(history, node, heard, end);
        return;
    }
    if (origin.queued > ack) /* messages that were sent later made no difference */
        end = event_first(ack, end, FILTER(EVENT_JOB, "queued", .node = node));
    heard = event_first(end, history->end,
                        FILTER(EVENT_ARRIVED, "SETACK DELJOB", .node = node, .from = ack->node));
    if (!history_print_not_notified(history, "", told, ack, end)) {
        say_ignorance(history, ack->node, node, end);
        return;
    }
    if (origin.queued > ack &&
        (heard != NULL ? heard->at_us : history->log->now_us) < unskewed_us(history, end)) {
        history_printf(history, ", and ");
        history_print_clock(history, node, end);
    }
    if (!is_one_of(ack->word, "ACKJOB") || (origin.queued > ack && is_thawed(history, end)))
        return;
    /* ACKJOB tells the others again until they answer, first after a second. Before a node queues the job
     * again, it asks the others, which then tell it too. */
    down = event_first(ack, end, FILTER(EVENT_NODE, "down", .node = ack->node));
    last = event_last(ack, down != NULL ? down : end, told);
    if (!history_is_cut(history, told, ack, end, end) &&
        !history_print_missing(history, ", and ", asked, ack, end) && down != NULL &&
        end->at_us - last->at_us > 1000000 + JITTER_US)
        history_print_about(history, down, ", and %s went down before it told %s again", ack->node, node);
    say_witnesses(history, ack, node, end);
}

/* The first request in the span that acknowledged the job; or, with `was_run` false, the last one that a node
 * did not run. */
static const struct event *find_ack(const struct job_history *history, const struct event *begin,
                                    const struct event *end, bool was_run)
{
    const struct event *found = NULL;

    for (const struct event *at = begin; at < end; at++) {
        if (!history_is_ack(history, at) || history_was_run(history, at) != was_run ||
            (at->kind == EVENT_UNREAD &&
             event_first(at, end, FILTER(EVENT_REQUEST, at->word, .from = at->from)) != NULL))
            continue;
        found = at;
        if (was_run)
            break;
    }
    return found;
}

/* A client acknowledged the job, but the node did not run that. */
static void explain_refusal(const struct job_history *history, const struct event *request,
                            const struct event *again)
{
    const struct event *read =
        event_first(request + 1, history->end, FILTER(EVENT_REQUEST, request->word, .from = request->from));

    history_advise(history,
                   request->kind == EVENT_UNREAD
                       ? (strcmp(request->by, "refused with") == 0 ? "ack-node-down" : "ack-node-frozen")
                   : history_result(history, request, EVENT_HIT) != NULL ? "ack-not-executed"
                                                                         : "ack-rejected");
    history_printf(history, "%s sent %s, but ", request->from, request->word);
    history_print_not_run(history, request);
    if (read != NULL && request < again && read->at_us < unskewed_us(history, again)) {
        history_printf(history, ", and ");
        history_print_clock(history, again->node, again);
    }
}

/* ---- Two nodes had queued the job ---- */

/* If one tells the other, that one may keep it all the same (§8.6). */
static void explain_two_queues(const struct job_history *history, const struct event *again,
                               const struct event *end, const struct event *two)
{
    const struct event *delivery = find_origin(history, end, NULL).queued == again ? two : end;
    const struct event *queued = find_origin(history, delivery, again).queued;
    const char *one = queued->node, *other = again->node, *talk = "QUEUED WILLQUEUE";
    const struct event_filter told = FILTER(EVENT_SENT, talk, .from = other, .node = one);

    if (strcmp(one, other) == 0 && !is_thawed(history, again) &&
        history_print_missing(history, "", FILTER(EVENT_SENT, "YOURJOBS", .from = one), queued, again)) {
        history_printf(history, " when %s queued it again", one);
        return;
    }
    history_print_about(history, queued, "%s queued it while %s had it queued, ", other,
                        strcmp(one, other) == 0 ? delivery->node : one);
    if (is_early(history, again)) {
        history_printf(history, "because ");
        history_print_clock(history, other, again);
    } else if (is_thawed(history, again)) {
        history_print_about(history,
                            event_last(history->events, again, FILTER(EVENT_NODE, "frozen", .node = other)),
                            "because %s was frozen", other);
    } else if (history_print_missing(history, "because ", told, queued, end)) {
        return;
    } else if (event_first(queued, end, FILTER(EVENT_ARRIVED, talk, .node = one, .from = other)) == NULL) {
        history_printf(history, "because ");
        say_ignorance(history, other, one, end);
    } else {
        history_printf(history, "and both kept it");
    }
}

/* ---- Nobody acknowledged the job in time ---- */

/* WORKING did not reach the node that queued the job again. */
static bool explain_working(const struct job_history *history, const struct event *working,
                            const struct event *again)
{
    struct event_filter told;

    if (working == NULL)
        return false;
    if (!history_was_run(history, working)) {
        explain_refusal(history, working, again);
        history_advise(history, "working-failed");
        return true;
    }
    told = FILTER(EVENT_SENT, "WORKING", .from = working->node, .node = again->node);
    if (history_find_missing(history, told, working, again) == NULL)
        return false;
    history_advise(history, "working-failed");
    history_print_about(history, working, "%s was still at work on it, but ", working->from);
    return history_print_missing(history, "", told, working, again);
}

/* The node that delivered the job had got it from the one that queued it again, and does not know that this
 * one has kept a copy (S-05). No acknowledgement there would have helped. */
static bool was_forgotten(const struct job_history *history, const struct event *delivery,
                          const struct event *again)
{
    return strcmp(delivery->node, again->node) != 0 && !history_lost_copy(history, delivery->node, again) &&
           strcmp(find_origin(history, delivery, NULL).queued->node, again->node) == 0 &&
           event_first(history->events, again, FILTER(EVENT_SENT, "REPLJOB")) == NULL;
}

/* The node of the client could not run ACKJOB, or the retry time was over too early. `ack` came too late, or
 * is NULL. Where a worker had nearly all of its time, that is not the cause. */
static bool explain_trouble(const struct job_history *history, const struct event *delivery,
                            const struct event *again, const struct event *two, const struct event *ack)
{
    const struct event *trouble = history_find_outage(history, delivery->node, again);
    const struct event *down = history_down(history, again);
    const struct event_filter any = FILTER(EVENT_SENT, .from = delivery->node, .node = again->node);
    int64_t tenth_us = history_retry_s(history) * 100000 + JITTER_US,
            unskewed_at_us = unskewed_us(history, again);

    if (ack == NULL && trouble != NULL && !was_forgotten(history, delivery, again) &&
        !history_is_cut(history, any, delivery, trouble, two) && again->at_us - trouble->at_us > tenth_us) {
        bool is_down = strcmp(trouble->word, "down") == 0;

        history_print_about(history, trouble, "%s %s", trouble->node, is_down ? "went down" : "was frozen");
        history_advise(history, is_down ? "crash-before-ack" : "stall-before-ack");
    } else if ((is_early(history, again) &&
                (ack != NULL ? ack > again && ack->at_us < unskewed_at_us : two->at_us <= unskewed_at_us)) ||
               (down != NULL && down->at_us < unskewed_at_us)) {
        history_print_clock(history, again->node, again);
        history_advise(history, "stall-before-ack");
    } else {
        return false;
    }
    history_print_about(history, ack, " before %s had acknowledged it", delivery->from);
    return true;
}

/* How many jobs the client got by the same GETJOB, if it acknowledged others of them first; else 1. */
static int count_taken(const struct job_history *history, const struct event *delivery,
                       const struct event *again)
{
    const struct event *end = history->log->first + history->log->count;
    const struct event *at = job_events_at(history->log, delivery->at_us);
    int count = 0;

    for (; at < end && at->at_us == delivery->at_us; at++)
        count += at->kind == EVENT_JOB && strcmp(at->word, "active") == 0 &&
                 strcmp(at->from, delivery->from) == 0 && is_one_of(at->by, "GETJOB");
    if (count < 2)
        return 1;
    for (; at < end && at->at_us < again->at_us; at++)
        if (at->kind == EVENT_REQUEST && is_one_of(at->word, ACKS) && strcmp(at->from, delivery->from) == 0)
            return count;
    return 1;
}

/* The first acknowledgement after the job was queued again, or should have been: by the client that had got
 * it, or by one that never has. NULL: there is none. */
static const struct event *find_late_ack(const struct job_history *history, const struct event *delivery,
                                         const struct event *again)
{
    struct event_filter other = FILTER(EVENT_JOB, "active", .by = "GETJOB");
    const struct event *next;

    for (const struct event *at = is_thawed(history, again) ? delivery : again; at < history->end; at++) {
        other.from = at->from;
        if (!history_is_ack(history, at))
            continue;
        next = event_first(strcmp(at->from, delivery->from) == 0 ? again : history->events, at, other);
        if (next == NULL)
            return at;
    }
    return NULL;
}

/* A fault kept the job from the client for so long that it was too late, though it took no longer than it
 * may. */
static bool explain_late_delivery(const struct job_history *history, const struct event *delivery,
                                  const struct event *ack)
{
    const struct event_filter delivered = FILTER(EVENT_JOB, "active", .by = "GETJOB");
    const struct event *before = event_last(history->events, delivery, delivered);
    const struct event *queued =
        event_first(before != NULL ? before : history->events, delivery, FILTER(EVENT_JOB, "queued"));
    const struct event *asked =
        event_last(history->events, delivery, FILTER(EVENT_REQUEST, "GETJOB", .from = delivery->from));
    const struct event *next = event_first(delivery + 1, history->end, delivered), *early = ack;
    const struct event *hit, *unread, *down;
    int64_t late_us;  /* for how long the job was kept from the client */
    int64_t early_us; /* when it would have acknowledged the job, had it got it at once */
    int64_t jump_us;

    if (ack == NULL || asked == NULL || queued == NULL)
        return false;
    unread = history_unread(history, asked) != NULL ? history_unread(history, asked) : asked;
    late_us = delivery->at_us - (unread > queued ? unread : queued)->at_us;
    jump_us = history_jump_us(queued->node, queued, delivery);
    early_us = ack->at_us - late_us + (jump_us < 0 ? jump_us : 0);
    hit = history_was_run(history, ack) ? NULL : history_result(history, ack, EVENT_HIT);
    while (early > history->events && early->at_us > early_us)
        early--;
    if (late_us <= history_retry_s(history) * 100000 ||
        early_us > queued->at_us + history_retry_s(history) * 1000000 ||
        (hit != NULL &&
         event_last(history->events, early + 1, FILTER(EVENT_FAULT, "begins", .from = hit->by)) != NULL) ||
        history_is_cut(history, FILTER(EVENT_SENT, "SETACK DELJOB", .from = ack->node), ack, early,
                       next != NULL ? next : history->end))
        return false;
    history_advise(history, "late-delivery");
    if (history_print_stopped_getjob(history, asked, NULL, delivery) ||
        history_print_stopped_getjob(history, unread, NULL, delivery))
        return true;
    if ((down = event_first(queued, delivery, FILTER(EVENT_NODE, "down", .node = queued->node))) == NULL)
        return false;
    history_print_about(history, down, "%s, which had queued it, went down", queued->node);
    return true;
}

/* The node that queued the job again did not hear that another one had just done so. Otherwise it had waited,
 * and the acknowledgement came in time for that. */
static bool explain_unheard(const struct job_history *history, const struct event *delivery,
                            const struct event *again, const struct event *ack)
{
    const struct event *queued = find_origin(history, delivery, NULL).queued;
    const struct event_filter told = FILTER(EVENT_SENT, "QUEUED", .from = queued->node, .node = again->node);
    const struct event *begin = event_last(history->events, queued, told);

    if (ack == NULL || begin == NULL || ack->at_us > queued->at_us + history_retry_s(history) * 1000000 ||
        !history_is_stopped(history, told, begin, again))
        return false;
    history_advise(history, "queued-twice");
    history_print_about(history, queued, "%s had queued it, but ", queued->node);
    return history_print_missing(history, "", told, begin, again);
}

/* The client had got the job, and did not acknowledge it in time. The retry time begins when a job is queued,
 * and again with WORKING. */
static void explain_slowness(const struct job_history *history, const struct event *delivery,
                             const struct event *working, const struct event *again, const struct event *two)
{
    const struct event *ack = find_late_ack(history, delivery, again);
    const char *after = working != NULL ? " after WORKING" : "", *what = "it";
    int64_t start_us = (working != NULL ? working : delivery)->at_us;
    int64_t end_us =
        is_thawed(history, again) ? ack_deadline_us(history, again) + MESSAGE_US - JITTER_US : again->at_us;
    int64_t left_us = (end_us > start_us ? end_us : again->at_us) - start_us;
    int64_t took_us = ack != NULL ? ack->at_us - start_us : INT64_MAX,
            retry_us = history_retry_s(history) * 1000000;
    /* Figures are in ms, and must show which time was longer. */
    bool says_left = left_us < retry_us * 9 / 10 - JITTER_US || took_us < retry_us + 1000;
    bool says_taken = ack != NULL && took_us >= (says_left ? left_us : retry_us) + 1000;
    int taken = count_taken(history, delivery, again);

    if (explain_trouble(history, delivery, again, two, ack) ||
        explain_unheard(history, delivery, again, ack) || explain_late_delivery(history, delivery, ack))
        return;
    history_advise(history, taken > 1         ? "slow-batch"
                            : working != NULL ? "working-expired"
                            : !says_taken     ? "no-ack"
                            : says_left       ? "retry-partly-elapsed"
                                              : "slow-worker");
    if (left_us == 0) {
        history_print_about(history, again, "the retry time of %s ended at the same moment", again->node);
        return;
    }
    history_print_about(history, working, "%s", delivery->from);
    if (taken > 1) {
        history_printf(history, " got %d jobs at once, and", taken);
        what = "this one";
    }
    if (says_taken)
        history_print_about(history, ack, " took %.*f s to acknowledge %s%s, longer than ", SECONDS(took_us),
                            what, after);
    else
        history_printf(history, " did not acknowledge %s%s within ", what, after);
    if (says_left)
        history_printf(history, "the %.*f s that were left of ", SECONDS(left_us));
    history_print_retry(history);
}

/* ---- Twice ---- */

/* The job was acknowledged only when it was due to be queued again. That is the cause, unless the client got
 * the job only then, or a fault would have kept an earlier acknowledgement from the node as well. */
static bool is_too_late(const struct job_history *history, const struct event *one, const struct event *ack,
                        const struct event *again, const struct event *two)
{
    const struct event_filter told =
        FILTER(EVENT_SENT, "SETACK DELJOB", .node = find_origin(history, two, NULL).queued->node);
    bool is_forgotten = strcmp(ack->node, one->node) == 0 && was_forgotten(history, one, again);

    if (!is_forgotten && ack > again && is_early(history, again) && ack->at_us < unskewed_us(history, again))
        return true; /* the clock is the cause */
    if (is_forgotten || again < one ||
        (strcmp(ack->node, again->node) == 0 ? ack < again : ack->at_us < ack_deadline_us(history, again)) ||
        one->at_us > ack_deadline_us(history, again))
        return false;
    return !history_was_run(history, ack) || strcmp(one->node, told.node) == 0 ||
           !history_is_cut(history, told, ack, again, two);
}

/* An acknowledgement that its node never ran, or read only after `first`, when the job was queued again; or
 * NULL. `ack` is the first that a node did run, or NULL. */
static const struct event *find_refused(const struct job_history *history, const struct event *one,
                                        const struct event *two, const struct event *ack,
                                        const struct event *first)
{
    const struct event *refused = find_ack(history, one, two, false), *last = refused, *unread, *hit;

    if (last == NULL && ack != NULL && is_too_late(history, one, ack, first, two))
        last = ack;
    unread = last != NULL ? history_unread(history, last) : NULL;
    hit = refused != NULL ? history_result(history, refused, EVENT_HIT) : NULL;
    /* If the fault that took it had begun before, it made no difference that it was read late. */
    if (unread != NULL && unread < first && (refused == NULL || refused > first) &&
        (hit == NULL ||
         event_last(history->events, unread, FILTER(EVENT_FAULT, "begins", .from = hit->by)) == NULL))
        return unread;
    return refused == NULL || (refused > first && refused->kind == EVENT_UNREAD) ? NULL : refused;
}

/* A node queued the job again after its retry time. */
static void explain_retry(const struct job_history *history, const struct event *one, const struct event *two,
                          const struct event *again)
{
    const struct event *ack = find_ack(history, one, two, true);
    const struct event *working = event_last(one, again, FILTER(EVENT_REQUEST, "WORKING"));
    const struct event *unread = event_last(one, again, FILTER(EVENT_UNREAD, "WORKING"));
    const struct event *first = event_first(working != NULL ? working : one, history->end,
                                            FILTER(EVENT_JOB, "queued", .by = "RETRY", .node = again->node));
    const struct event *refused;
    struct event_filter told = FILTER(EVENT_SENT, .node = find_origin(history, two, NULL).queued->node);
    bool is_cut;

    history_cite(history, ack);
    if (again < one || first == NULL || first > again)
        first = again;
    refused = find_refused(history, one, two, ack, first);
    told.from = refused != NULL ? refused->node : "";
    /* A fault kept the node that did not run the acknowledgement from this one, which had not heard of it
     * anyway. */
    is_cut = refused != NULL && history_is_cut(history, told, history->events, refused, two);
    if (again < one && explain_late_delivery(history, one, ack != NULL ? ack : refused)) {
        history_advise(history, "transfer-blocked");
        told.from = ack != NULL ? ack->node : "";
        if (strcmp(find_origin(history, one, NULL).queued->by, "RETRY") != 0)
            history_print_missing(history, ", and ", told, ack != NULL ? ack : one, two);
        history_printf(history, ", so %s queued it again", again->node);
        return;
    }
    if (ack != NULL && !is_too_late(history, one, ack, first, two) && (refused == NULL || ack < again)) {
        explain_ack(history, ack, two);
        again = find_origin(history, two, NULL).queued;
        one = ack;
    } else if (refused != NULL &&
               !(refused > again ? is_cut : is_too_late(history, one, refused, first, two))) {
        if (is_one_of(refused->word, "ACKJOB") && strcmp(refused->node, one->node) == 0 &&
            was_forgotten(history, one, again))
            say_ignorance(history, one->node, again->node, again);
        else if (!is_cut || !explain_late_delivery(history, one, refused))
            explain_refusal(history, refused, again);
        one = refused > again ? refused : one; /* the job was in a queue again already */
    } else if (history_print_lost_reply(history, one, again < one ? two : again)) {
        /* its client has never seen the job */
    } else if (again < one && two->at_us - one->at_us <= history_retry_s(history) * 1100000) {
        explain_two_queues(history, again, one, two);
        history_advise(history, "queued-twice");
    } else if (again < one) {
        history_advise(history, "no-ack");
        history_printf(history, "%s did not acknowledge it within ", one->from);
        history_print_retry(history);
    } else if (!explain_working(history, unread > working ? unread : working, again)) {
        again = first;
        explain_slowness(history, one, working, again, two);
    }
    if (again > one)
        history_printf(history, ", so %s queued it again", again->node);
}

void explain_duplicate(const struct job_history *history, const struct event *one, const struct event *two)
{
    const struct event *queued = find_origin(history, one, NULL).queued,
                       *again = find_origin(history, two, NULL).queued;
    bool is_wanted = again != NULL && again->from[0] != '\0' && is_one_of(again->by, "NACK ENQUEUE");
    bool is_known = history->has_beginning ? queued != NULL && again != NULL : is_wanted && again > one;

    if (queued != NULL && again != NULL && again < queued) {
        const struct event *earlier = again;

        again = queued;
        queued = earlier;
    }
    if (!is_known) {
        history_printf(history, "the cause may be older than the log, or in a node of another process");
    } else if (is_one_of(again->by, "GOTJOB")) {
        history_advise(history, "slow-replication");
        history_print_about(history, queued,
                            "%s queued it while %s still waited until enough nodes had a copy", queued->node,
                            again->node);
    } else if (again->from[0] != '\0' && is_one_of(again->by, "NACK ENQUEUE")) {
        history_advise(history, "client-request");
        history_printf(history, "%s %s by %s", again->from,
                       is_one_of(again->by, "NACK") ? "gave it back" : "had it queued again", again->by);
    } else {
        explain_retry(history, one, two, again);
    }
    history_cite(history, again);
}
