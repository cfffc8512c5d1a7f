/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_undelivered.h"

#include "mockd/command/command.h"

#include <inttypes.h>

#define STATES "wait-repl active queued acked"

/* The next copy from `begin` on that a node still has at the end, in one of these states; with `is_lost` one
 * that went with its node. */
static const struct event *find_copy(const struct job_history *history, const struct event *begin,
                                     const char *states, bool is_lost)
{
    for (const struct event *copy = begin; copy < history->end; copy++)
        if (copy->kind == EVENT_JOB && is_one_of(copy->word, states) &&
            event_first(copy + 1, history->end, FILTER(EVENT_JOB, .node = copy->node)) == NULL &&
            (history_down(history, copy) != NULL) == is_lost)
            return copy;
    return NULL;
}

/* ---- Clients that asked for the job in vain ---- */

/* True if a client asks for jobs of the queue of this one. */
static bool asks_for_it(const struct job_history *history, const struct event *event)
{
    return (event->kind == EVENT_REQUEST || event->kind == EVENT_UNREAD) &&
           is_one_of(event->word, "GETJOB") &&
           command_names_queue(event->argv, event->argc, history_first_copy(history)->queue);
}

/* A node had the job for clients until `end`. Says which had asked for it before `last`, and did not get it
 * because of a fault that is not named yet. */
static void explain_earlier_getjobs(const struct job_history *history, const struct event *copy,
                                    const struct event *last, const struct event *end)
{
    struct buffer reason = {0};
    struct buffer shown = {0};
    struct job_history before = {
        .events = history->events, .end = end, .log = history->log, .out = &reason, .shown = &shown};

    for (const struct event *asked = history->events; asked < last; asked++) {
        const struct event_filter told =
            FILTER(EVENT_SENT, "NEEDJOBS", .from = asked->node, .node = copy->node);
        const struct event *reply = history_result(&before, asked, EVENT_REPLY);
        const struct event *read =
            event_first(asked, end, FILTER(EVENT_REQUEST, "GETJOB", .from = asked->from));

        if (!asks_for_it(history, asked) || (reply != NULL && reply < copy) ||
            event_first(asked, end, FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = asked->from)) !=
                NULL ||
            (!history_was_run(&before, asked) && history_is_cut(history, told, asked, asked, end)) ||
            (asked->kind == EVENT_UNREAD && read != NULL))
            continue;
        reason.size = shown.size = 0;
        if (!history_print_getjob_fault(&before, asked, copy->node, end) ||
            strstr(history->out->data, reason.data) != NULL)
            continue;
        reason.size = shown.size = 0;
        history_print_stopped_getjob(&before, asked, copy->node, end);
        history_printf(history, "; before that, %s", reason.data);
        buffer_add_bytes(history->shown, buffer_bytes(&shown));
    }
    buffer_fini(&reason);
    buffer_fini(&shown);
}

/* A node waits until a time is over that began with this event. Says if it had been over by `end`, had the
 * node's clock not been put back. */
static void say_clock(const struct job_history *history, const struct event *begin, int64_t time_s,
                      const struct event *end)
{
    if (end->at_us - begin->at_us <= time_s * 1000000 + JITTER_US ||
        history_jump_us(begin->node, begin, end) >= 0)
        return;
    history_printf(history, ", and ");
    history_print_clock(history, begin->node, end);
}

/* ---- Left over ---- */

/* A job is left over now, or was until its TTL was over: that is the end of its life then. */
static const char *is_or_was(const struct job_history *history, const char *is, const char *was)
{
    return history->end->kind == EVENT_JOB ? was : is;
}

/* The PAUSE by which the queue was paused on this node then in this direction, `in` or `out`; or NULL. */
static const struct event *find_pause(const struct job_history *history, const struct event *then,
                                      const char *node, const char *direction)
{
    const struct bytes queue = history_first_copy(history)->queue;

    for (const struct event *pause = then; pause-- > history->events;) {
        if (pause->kind != EVENT_REQUEST || !is_one_of(pause->word, "PAUSE") ||
            !command_names_queue(pause->argv, pause->argc, queue) ||
            (strcmp(pause->node, node) != 0 && !has_option(pause, "BCAST")))
            continue;
        if (has_option(pause, direction) || has_option(pause, "all"))
            return pause;
        if (!has_option(pause, "state")) /* PAUSE STATE only asks */
            return NULL;
    }
    return NULL;
}

static void say_pause(const struct job_history *history, const char *is, const struct event *pause)
{
    history_advise(history, "paused");
    history_printf(history, "the queue %s paused (", is);
    history_print_request(history, pause);
    history_printf(history, ")");
}

/* A client has asked another node than the one that has queued the job. */
static void explain_elsewhere(const struct job_history *history, const struct event *asked,
                              const struct event *queued)
{
    const char *node = queued->node;
    const struct event_filter told = FILTER(EVENT_SENT, "NEEDJOBS", .from = asked->node, .node = node);
    const struct event *reply = history_result(history, asked, EVENT_REPLY);
    /* If it asked before the job was queued, what counts is when it asked again. */
    const struct event *again = asked < queued ? event_first(queued, history->end, told) : NULL;
    const struct event *shared = event_last(history->events, asked, told); /* sent for an earlier client */
    const struct event *begin = again != NULL                                                      ? again
                                : shared != NULL && event_first(asked, history->end, told) == NULL ? shared
                                                                                                   : asked;
    const struct event *trouble = history_find_outage(history, asked->node, history->end);
    /* If a fault still keeps the two nodes apart, it does not matter what became of the one since. */
    bool is_cut = history_is_cut(history, told, begin, history->end, history->end);
    int64_t waited_us = (reply != NULL ? reply : history->end - 1)->at_us - asked->at_us;

    history_print_about(history, asked, "but %s%s asked %s%s", asked->from,
                        event_first(asked + 1, history->end, FILTER(EVENT_REQUEST, "GETJOB")) != NULL
                            ? " had"
                            : ", the last client to ask for jobs,",
                        asked->node, has_option(asked, "NOHANG") ? " with NOHANG" : "");
    history_advise(history, has_option(asked, "NOHANG") ? "nohang"
                            : trouble != NULL || history_down(history, asked) != NULL ||
                                    history_is_stopped(history, told, begin, history->end)
                                ? "getjob-failed"
                                : "still-queued");
    if (trouble != NULL && !is_cut) {
        history_print_about(history, trouble, ", which %s %s", is_or_was(history, "is", "was"),
                            trouble->word);
    } else if (!is_cut && reply == NULL && history_down(history, asked) != NULL) {
        history_print_about(history, history_down(history, asked), ", which went down");
    } else if (history_is_stopped(history, told, begin, history->end)) {
        if (again != NULL)
            history_print_missing(history, ", and ", told, begin, history->end);
        else
            history_print_not_notified(history, ", and ", told, begin, history->end);
        for (const struct event *copy = history->events; copy < asked; copy++)
            if (copy->kind == EVENT_JOB && strcmp(copy->node, node) != 0 &&
                history_lost_copy(history, copy->node, asked) &&
                event_first(history->events, copy, FILTER(EVENT_JOB, .node = copy->node)) == NULL)
                history_print_about(history, history_lost_copy(history, copy->node, asked),
                                    ", and %s, which had a copy, went down", copy->node);
    } else if (waited_us >= 30000000 && event_first(asked, history->end, told) == NULL) {
        history_advise(history, "not-joined");
        history_printf(history, ", which does not know %s", node);
    } else if (waited_us > 0 && reply != NULL && reply->text[0] == '*' && reply->text[1] == '-') {
        history_advise(history, "short-timeout");
        history_printf(history, " for only %.*f s", SECONDS(waited_us));
    } else if (reply == NULL && event_first(queued, history->end, told) == NULL) {
        history_advise(history, "transfer-pending");
        history_printf(history, ", which %s not asked the others again yet",
                       is_or_was(history, "has", "had"));
    }
}

/* True if the client had its answer before, or if a node had given it the job. */
static bool was_answered(const struct job_history *history, const struct event *asked,
                         const struct event *before)
{
    const struct event_filter delivery = FILTER(EVENT_JOB, "active", .by = "GETJOB", .from = asked->from);
    const struct event *read =
        event_first(asked, before, FILTER(EVENT_REQUEST, "GETJOB", .from = asked->from));
    const struct event *reply = read != NULL ? history_result(history, read, EVENT_REPLY) : NULL;

    return (asked < before && has_option(asked, "NOHANG")) || (reply != NULL && reply < before) ||
           event_first(asked, before, delivery) != NULL;
}

/* A node has queued the job. Says why no client has got it there. */
static void explain_queued(const struct job_history *history, const struct event *queued)
{
    const struct event *trouble = history_find_outage(history, queued->node, history->end), *asked = NULL,
                       *any = NULL, *too_early = NULL, *pause = NULL;
    const struct bytes *others;
    size_t count;

    for (const struct event *at = history->events; at < history->end; at++) {
        if ((at->kind != EVENT_REQUEST && at->kind != EVENT_UNREAD) || !is_one_of(at->word, "GETJOB"))
            continue;
        any = at;
        if (asked != NULL && was_answered(history, at, queued) && !was_answered(history, asked, queued))
            continue; /* the other one still waited */
        if (asks_for_it(history, at) &&
            (asked == NULL || at->kind == EVENT_REQUEST || strcmp(at->node, asked->node) != 0 ||
             !history_is_cut(history, FILTER(EVENT_SENT, "NEEDJOBS", .from = at->node, .node = queued->node),
                             asked, history->end, history->end)))
            asked = at; /* else a fault would have kept the job from this client too */
    }
    if (asked != NULL && was_answered(history, asked, queued)) {
        const struct event *reply = history_result(history, asked, EVENT_REPLY);

        if (strcmp(queued->by, "YOURJOBS") == 0 && strcmp(asked->node, queued->node) == 0 && reply != NULL &&
            strncmp(reply->text, "*-1", 3) == 0)
            too_early = asked;
        asked = NULL;
    }
    history_advise(history, "still-queued");
    history_print_about(history, queued, "%s %s queued it, ", queued->node, is_or_was(history, "has", "had"));
    history_cite(history, asked);
    if (trouble != NULL) {
        history_advise(history, "frozen");
        history_print_about(history, trouble, "but %s frozen", is_or_was(history, "is", "was"));
    } else if (asked != NULL && history_down(history, asked) != NULL &&
               history_down(history, asked) < queued) {
        history_advise(history, "getjob-failed");
        history_print_about(history, history_down(history, asked),
                            "but %s, the last client to ask for jobs, asked %s, which went down", asked->from,
                            asked->node);
    } else if (asked != NULL && !history_was_run(history, asked)) {
        history_advise(history, "getjob-failed");
        history_printf(history, "but when %s asked for jobs, ", asked->from);
        history_print_not_run(history, asked);
    } else if ((pause = find_pause(history, history->end, queued->node, "out")) != NULL) {
        history_printf(history, "but ");
        say_pause(history, is_or_was(history, "is", "was"), pause);
    } else if (asked != NULL && strcmp(asked->node, queued->node) != 0) {
        explain_elsewhere(history, asked, queued);
    } else if (asked != NULL && (pause = find_pause(history, asked, queued->node, "out")) != NULL) {
        history_printf(history, "but when %s asked for jobs, ", asked->from);
        say_pause(history, "was", pause);
    } else if (asked != NULL) {
        history_printf(history, "but %s, the last client to ask for jobs, got others", asked->from);
    } else if (any != NULL && any > queued && has_option(any, "FROM")) {
        history_advise(history, "wrong-queue");
        history_print_about(history, any, "but %s, the last client to ask for jobs, asked for those of",
                            any->from);
        for (others = command_queues(any->argv, any->argc, &count); count > 0; others++, count--) {
            history_printf(history, " ");
            buffer_add_quoted(history->out, *others, SIZE_MAX);
        }
    } else if (too_early != NULL) {
        history_advise(history, "nohang");
        history_print_about(history, too_early, "but got it by YOURJOBS only after %s had asked",
                            too_early->from);
    } else {
        history_printf(history, "and no client %s asked for jobs since", is_or_was(history, "has", "had"));
    }
    if (asked != NULL && pause == NULL)
        explain_earlier_getjobs(history, queued, asked, history->end);
}

/* Nodes have copies, and none has queued the job. One may be about to do so, or would have done so without a
 * fault: another one has told it to, or has given it the job. */
static void explain_copy(const struct job_history *history, const struct event *copy)
{
    const struct event_filter told = FILTER(EVENT_SENT, "ENQUEUE YOURJOBS");
    const struct event *queued = event_last(history->events, history->end, FILTER(EVENT_JOB, "queued"));
    const struct event *begin = queued != NULL ? queued : history->events;
    const struct event *taken =
        event_last(history->events, history->end, FILTER(EVENT_JOB, "active", "DEQUEUE WORKING"));
    const struct event *pause;

    history_advise(history, taken != NULL && taken->from[0] != '\0' ? "dequeued" : "timer-pending");
    if (history_print_missing(history, "", told, begin, history->end)) {
        history_advise(history,
                       is_one_of(history_find_missing(history, told, begin, history->end)->word, "ENQUEUE")
                           ? "enqueue-missing"
                           : "transfer-missing");
        if (!history_is_stopped(history, told, begin, history->end))
            return;
        history_printf(history, ", and ");
    }
    history_cite(history, copy);
    if (taken != NULL && taken->from[0] != '\0')
        history_print_about(history, taken, "%s took it out of the queue by %s, and ", taken->from,
                            taken->by);
    if (history_find_outage(history, copy->node, history->end) != NULL) {
        history_advise(history, "frozen");
        history_print_about(history, history_find_outage(history, copy->node, history->end),
                            "%s, which has a copy, is frozen", copy->node);
    } else if (history_is_at_most_once(history)) {
        history_printf(history, "%s does not queue its copy, because of RETRY 0", copy->node);
    } else if ((pause = find_pause(history, history->end, copy->node, "in")) != NULL) {
        history_printf(history, "%s does not queue its copy, because ", copy->node);
        say_pause(history, "is", pause);
    } else {
        history_printf(history, "%s queues its copy only when ", copy->node);
        history_print_retry(history);
        history_printf(history, " is over");
        say_clock(history, copy, history_retry_s(history), history->end);
    }
}

static void explain_left(const struct job_history *history)
{
    const struct event *queued = find_copy(history, history->events, "queued", false);
    const struct event *lost = find_copy(history, history->events, "queued", true);
    const struct event *added = history_first_copy(history),
                       *copy = find_copy(history, history->events, STATES, false);
    bool is_loaded = strcmp(copy->by, "appendonly") == 0;

    if (added->delay_s > 0 &&
        event_first(history->events, history->end, FILTER(EVENT_JOB, "queued")) == NULL &&
        !(is_loaded && history_is_at_most_once(history)) &&
        !history_is_stopped(history, FILTER(EVENT_SENT, "ENQUEUE"), history->events, history->end)) {
        if (is_loaded && history->end->at_us - added->at_us > added->delay_s * 1000000LL) {
            history_advise(history, "delay-restarted");
            history_print_about(history, copy, "%s began DELAY %" PRIu32 " s and ", copy->node,
                                added->delay_s);
            history_print_retry(history);
            history_printf(history, " anew when it was restarted");
            return;
        }
        history_advise(history, "timer-pending");
        history_print_about(history, added, "it is queued only when DELAY %" PRIu32 " s is over",
                            added->delay_s);
        say_clock(history, added, added->delay_s, history->end);
        return;
    }
    if (queued != NULL) {
        explain_queued(history, queued);
        return;
    }
    if (lost != NULL)
        history_print_about(history, history_down(history, lost), "%s, which had queued it, went down, and ",
                            lost->node);
    explain_copy(history, copy);
}

/* ---- Lost ---- */

/* Its TTL was over. Says what had kept the job from clients until then. */
static void explain_expiry(const struct job_history *history)
{
    const struct event *over = event_first(history->events, history->end, FILTER(EVENT_JOB, .by = "TTL"));
    const struct event *added = history_first_copy(history), *asked = over;
    const struct event *delivery =
        event_last(history->events, over, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    struct job_history before = *history;

    before.end = over;
    while (asked < history->end && !asks_for_it(history, asked))
        asked++;
    history_advise(history, "ttl-expired");
    history_print_about(history, over, "its TTL was over before a client ");
    if (history_jump_us(over->node, added, over) > 0 &&
        asked->at_us < added->at_us + added->ttl_s * 1000000LL) {
        history_advise(history, "ttl-clock-changed");
        history_printf(history, "got it, because ");
        history_print_clock(history, over->node, over);
        return;
    }
    for (asked = history->events; asked < over; asked++)
        if ((asked->kind == EVENT_REQUEST || asked->kind == EVENT_UNREAD) &&
            is_one_of(asked->word, "GETJOB") &&
            (delivery == NULL || !was_answered(&before, asked, delivery + 1)))
            break;
    if (asked == over) {
        history_printf(history, "asked for jobs");
        return;
    }
    history_printf(history, "got it: ");
    explain_left(&before);
    history_advise(history, "ttl-expired");
}

/* No node has the job. Returns false if it was never added: its producer got no ID. */
static bool explain_lost(const struct job_history *history)
{
    const struct event *added = event_first(history->events, history->end, FILTER(EVENT_REQUEST, "ADDJOB"));
    const struct event *copy = find_copy(history, history->events, STATES, true);
    const struct event *other = copy != NULL ? find_copy(history, copy + 1, STATES, true) : NULL;
    const struct event *gone = event_last(history->events, history->end, FILTER(EVENT_JOB, "gone"));
    const struct event *down = copy != NULL ? history_down(history, copy) : NULL, *queued, *asked;
    struct event_filter told = FILTER(EVENT_SENT, "REPLJOB");

    if ((copy == NULL && gone == NULL) ||
        (added != NULL && event_first(added, history->end, FILTER(EVENT_REPLY, .from = added->from)) == NULL))
        return false;
    if (event_first(history->events, history->end, FILTER(EVENT_JOB, .by = "TTL")) != NULL) {
        explain_expiry(history);
    } else if (other != NULL) {
        history_advise(history, "replicas-lost");
        history_cite(history, copy);
        history_print_about(history, down, "all nodes with a copy went down: %s", copy->node);
        for (; other != NULL; other = find_copy(history, other + 1, STATES, true))
            history_print_about(history, history_down(history, other), ", %s", other->node);
    } else if (copy != NULL) {
        told.from = copy->node;
        history_cite(history, copy);
        history_print_about(history, down, "its only copy was on %s, which went down", copy->node);
        history_print_missing(history, "; ", told, history->events, history->end);
        history_advise(history, "replicas-lost");
        asked = event_last(history->events, down, FILTER(EVENT_REQUEST, "GETJOB"));
        queued = event_last(history->events, copy, FILTER(EVENT_JOB, "queued", .node = copy->node));
        if (strcmp(copy->word, "queued") == 0 || strcmp(copy->by, "NEEDJOBS") == 0)
            explain_earlier_getjobs(history, copy, down, down);
        else if (!history_is_at_most_once(history) && asked != NULL && strcmp(asked->from, copy->from) != 0)
            say_clock(history, queued != NULL ? queued : copy, history_retry_s(history), down);
    } else if (strcmp(gone->by, "maxmemory") == 0) {
        history_print_about(history, gone, "%s dropped it, because its memory was full", gone->node);
    } else {
        history_advise(history, history_is_at_most_once(history) ? "at-most-once" : "replicas-lost");
        return history_print_missing(history, "", FILTER(EVENT_SENT, "YOURJOBS REPLJOB ENQUEUE"),
                                     history->events, history->end);
    }
    return true;
}

/* ---- Both ---- */

/* A node that is still down and has an append-only file, which may hold the job; or NULL. */
static const struct event *find_file(const struct job_history *history)
{
    const struct event *copy = history->events, *down;

    for (; (copy = find_copy(history, copy, STATES, true)) != NULL; copy++)
        if ((down = history_find_outage(history, copy->node, history->end)) != NULL && down->text[0] != '\0')
            return down;
    return NULL;
}

/* A client has got the job, and has not ended it. Says why no client got it again: a node has queued it or,
 * with `tells_held`, has a copy. Returns false if there is no such node. */
static bool explain_next_delivery(const struct job_history *history, const struct event *delivery,
                                  bool tells_held)
{
    const struct event *queued = find_copy(history, delivery, "queued", false);
    const struct event *copy = tells_held ? find_copy(history, history->events, STATES, false) : NULL;
    const struct event *ack = history->end - 1;

    while (ack > delivery && !history_is_ack(history, ack))
        ack--;
    if ((queued == NULL && copy == NULL) || (ack > delivery && history_was_run(history, ack)))
        return false;
    if (ack > delivery) {
        history_print_about(history, delivery, "%s got it and ", delivery->from);
        if (strcmp(ack->from, delivery->from) != 0)
            history_printf(history, "%s ", ack->from);
        history_printf(history, "sent %s, but ", ack->word);
        history_print_not_run(history, ack);
        history_printf(history, "; ");
    } else {
        history_print_about(history, delivery, "%s got it and has not acknowledged it; ", delivery->from);
    }
    if (queued != NULL)
        explain_queued(history, queued);
    else
        explain_copy(history, copy);
    return true;
}

const char *explain_undelivered(const struct job_history *history, bool tells_held)
{
    const struct event *delivery =
        event_first(history->events, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    const struct event *file;

    if (find_copy(history, history->events, "wait-repl", false) != NULL)
        return NULL; /* its ADDJOB still waits: see why_clients.h */
    if (delivery != NULL) {
        if (!history_print_lost_reply(history, delivery, history->end))
            return explain_next_delivery(history, delivery, tells_held) ? "leftover" : NULL;
        history_printf(history, ", and ");
        if (history_is_at_most_once(history)) {
            history_advise(history, "at-most-once");
            history_printf(history, "with RETRY 0 it is not delivered again");
            return "lost";
        }
    }
    if (find_copy(history, history->events, STATES, false) != NULL) {
        explain_left(history);
        return "leftover";
    }
    if ((file = find_file(history)) != NULL) {
        history_cite(history, find_copy(history, history->events, STATES, true));
        history_advise(history, "timer-pending");
        history_print_about(history, file, "%s, which may have it in its append-only file, is down",
                            file->node);
        return "leftover";
    }
    return explain_lost(history) ? "lost" : NULL;
}
