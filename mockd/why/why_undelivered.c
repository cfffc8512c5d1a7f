/* SPDX-License-Identifier: MIT */
#include "mockd/why/why_undelivered.h"

#include "mockd/command/command.h"

#include <inttypes.h>

#define STATES "wait-repl active queued acked"

/* The next copy from `begin` on that a node still has at the end, in one of these states; with `is_lost` one
 * that went with its node. */
static const struct event *find_copy(const struct life *life, const struct event *begin, const char *states,
                                     bool is_lost)
{
    for (const struct event *copy = begin; copy < life->end; copy++)
        if (copy->kind == EVENT_JOB && is_one_of(copy->word, states) &&
            event_first(copy + 1, life->end, LIKE(EVENT_JOB, .node = copy->node)) == NULL &&
            (life_down(life, copy) != NULL) == is_lost)
            return copy;
    return NULL;
}

/* ---- Clients that asked for the job in vain ---- */

/* True if a client asks for jobs of the queue of this one. */
static bool asks_for_it(const struct life *life, const struct event *event)
{
    return (event->kind == EVENT_REQUEST || event->kind == EVENT_UNREAD) &&
           is_one_of(event->word, "GETJOB") &&
           command_names_queue(event->argv, event->argc, life_first_copy(life)->queue);
}

/* A node had the job for clients until `end`. Says which had asked for it before `last`, and did not get it
 * because of a fault that is not named yet. */
static void explain_earlier_getjobs(const struct life *life, const struct event *copy,
                                    const struct event *last, const struct event *end)
{
    struct buffer reason = {0};
    struct buffer shown = {0};
    struct life before = {
        .events = life->events, .end = end, .log = life->log, .out = &reason, .shown = &shown};

    for (const struct event *asked = life->events; asked < last; asked++) {
        const struct like told = LIKE(EVENT_SENT, "NEEDJOBS", .from = asked->node, .node = copy->node);
        const struct event *reply = life_result(&before, asked, EVENT_REPLY);
        const struct event *read =
            event_first(asked, end, LIKE(EVENT_REQUEST, "GETJOB", .from = asked->from));

        if (!asks_for_it(life, asked) || (reply != NULL && reply < copy) ||
            event_first(asked, end, LIKE(EVENT_JOB, "active", .by = "GETJOB", .from = asked->from)) != NULL ||
            (!life_was_run(&before, asked) && life_is_cut(life, told, asked, asked, end)) ||
            (asked->kind == EVENT_UNREAD && read != NULL))
            continue;
        reason.size = shown.size = 0;
        if (!life_say_getjob_fault(&before, asked, copy->node, end) ||
            strstr(life->out->data, reason.data) != NULL)
            continue;
        reason.size = shown.size = 0;
        life_say_stopped_getjob(&before, asked, copy->node, end);
        life_say(life, "; before that, %s", reason.data);
        buffer_add_bytes(life->shown, buffer_bytes(&shown));
    }
    buffer_fini(&reason);
    buffer_fini(&shown);
}

/* A node waits until a time is over that began with this event. Says if it had been over by `end`, had the
 * node's clock not been put back. */
static void say_clock(const struct life *life, const struct event *begin, int64_t time_s,
                      const struct event *end)
{
    if (end->at_us - begin->at_us <= time_s * 1000000 + JITTER_US ||
        life_jump_us(begin->node, begin, end) >= 0)
        return;
    life_say(life, ", and ");
    life_say_clock(life, begin->node, end);
}

/* ---- Left over ---- */

/* A job is left over now, or was until its TTL was over: that is the end of its life then. */
static const char *is_or_was(const struct life *life, const char *is, const char *was)
{
    return life->end->kind == EVENT_JOB ? was : is;
}

/* The PAUSE by which the queue was paused on this node then in this direction, `in` or `out`; or NULL. */
static const struct event *find_pause(const struct life *life, const struct event *then, const char *node,
                                      const char *direction)
{
    const struct bytes queue = life_first_copy(life)->queue;

    for (const struct event *pause = then; pause-- > life->events;) {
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

static void say_pause(const struct life *life, const char *is, const struct event *pause)
{
    life_advise(life, "paused");
    life_say(life, "the queue %s paused (", is);
    life_say_request(life, pause);
    life_say(life, ")");
}

/* A client has asked another node than the one that has queued the job. */
static void explain_elsewhere(const struct life *life, const struct event *asked, const struct event *queued)
{
    const char *node = queued->node;
    const struct like told = LIKE(EVENT_SENT, "NEEDJOBS", .from = asked->node, .node = node);
    const struct event *reply = life_result(life, asked, EVENT_REPLY);
    /* If it asked before the job was queued, what counts is when it asked again. */
    const struct event *again = asked < queued ? event_first(queued, life->end, told) : NULL;
    const struct event *shared = event_last(life->events, asked, told); /* sent for an earlier client */
    const struct event *begin = again != NULL                                                   ? again
                                : shared != NULL && event_first(asked, life->end, told) == NULL ? shared
                                                                                                : asked;
    const struct event *trouble = life_trouble(life, asked->node, life->end);
    /* If a fault still keeps the two nodes apart, it does not matter what became of the one since. */
    bool is_cut = life_is_cut(life, told, begin, life->end, life->end);
    int64_t waited_us = (reply != NULL ? reply : life->end - 1)->at_us - asked->at_us;

    life_say_about(life, asked, "but %s%s asked %s%s", asked->from,
                   event_first(asked + 1, life->end, LIKE(EVENT_REQUEST, "GETJOB")) != NULL
                       ? " had"
                       : ", the last client to ask for jobs,",
                   asked->node, has_option(asked, "NOHANG") ? " with NOHANG" : "");
    life_advise(life, has_option(asked, "NOHANG") ? "nohang"
                      : trouble != NULL || life_down(life, asked) != NULL ||
                              life_is_stopped(life, told, begin, life->end)
                          ? "getjob-failed"
                          : "still-queued");
    if (trouble != NULL && !is_cut) {
        life_say_about(life, trouble, ", which %s %s", is_or_was(life, "is", "was"), trouble->word);
    } else if (!is_cut && reply == NULL && life_down(life, asked) != NULL) {
        life_say_about(life, life_down(life, asked), ", which went down");
    } else if (life_is_stopped(life, told, begin, life->end)) {
        if (again != NULL)
            life_say_missing(life, ", and ", told, begin, life->end);
        else
            life_say_untold(life, ", and ", told, begin, life->end);
        for (const struct event *copy = life->events; copy < asked; copy++)
            if (copy->kind == EVENT_JOB && strcmp(copy->node, node) != 0 &&
                life_lost_copy(life, copy->node, asked) &&
                event_first(life->events, copy, LIKE(EVENT_JOB, .node = copy->node)) == NULL)
                life_say_about(life, life_lost_copy(life, copy->node, asked),
                               ", and %s, which had a copy, went down", copy->node);
    } else if (waited_us >= 30000000 && event_first(asked, life->end, told) == NULL) {
        life_advise(life, "not-joined");
        life_say(life, ", which does not know %s", node);
    } else if (waited_us > 0 && reply != NULL && reply->text[0] == '*' && reply->text[1] == '-') {
        life_advise(life, "short-timeout");
        life_say(life, " for only %.*f s", SECONDS(waited_us));
    } else if (reply == NULL && event_first(queued, life->end, told) == NULL) {
        life_advise(life, "transfer-pending");
        life_say(life, ", which %s not asked the others again yet", is_or_was(life, "has", "had"));
    }
}

/* True if the client had its answer before, or if a node had given it the job. */
static bool was_answered(const struct life *life, const struct event *asked, const struct event *before)
{
    const struct like delivery = LIKE(EVENT_JOB, "active", .by = "GETJOB", .from = asked->from);
    const struct event *read = event_first(asked, before, LIKE(EVENT_REQUEST, "GETJOB", .from = asked->from));
    const struct event *reply = read != NULL ? life_result(life, read, EVENT_REPLY) : NULL;

    return (asked < before && has_option(asked, "NOHANG")) || (reply != NULL && reply < before) ||
           event_first(asked, before, delivery) != NULL;
}

/* A node has queued the job. Says why no client has got it there. */
static void explain_queued(const struct life *life, const struct event *queued)
{
    const struct event *trouble = life_trouble(life, queued->node, life->end), *asked = NULL, *any = NULL,
                       *too_early = NULL, *pause = NULL;
    const struct bytes *others;
    size_t count;

    for (const struct event *at = life->events; at < life->end; at++) {
        if ((at->kind != EVENT_REQUEST && at->kind != EVENT_UNREAD) || !is_one_of(at->word, "GETJOB"))
            continue;
        any = at;
        if (asked != NULL && was_answered(life, at, queued) && !was_answered(life, asked, queued))
            continue; /* the other one still waited */
        if (asks_for_it(life, at) &&
            (asked == NULL || at->kind == EVENT_REQUEST || strcmp(at->node, asked->node) != 0 ||
             !life_is_cut(life, LIKE(EVENT_SENT, "NEEDJOBS", .from = at->node, .node = queued->node), asked,
                          life->end, life->end)))
            asked = at; /* else a fault would have kept the job from this client too */
    }
    if (asked != NULL && was_answered(life, asked, queued)) {
        const struct event *reply = life_result(life, asked, EVENT_REPLY);

        if (strcmp(queued->by, "YOURJOBS") == 0 && strcmp(asked->node, queued->node) == 0 && reply != NULL &&
            strncmp(reply->text, "*-1", 3) == 0)
            too_early = asked;
        asked = NULL;
    }
    life_advise(life, "still-queued");
    life_say_about(life, queued, "%s %s queued it, ", queued->node, is_or_was(life, "has", "had"));
    life_show(life, asked);
    if (trouble != NULL) {
        life_advise(life, "frozen");
        life_say_about(life, trouble, "but %s frozen", is_or_was(life, "is", "was"));
    } else if (asked != NULL && life_down(life, asked) != NULL && life_down(life, asked) < queued) {
        life_advise(life, "getjob-failed");
        life_say_about(life, life_down(life, asked),
                       "but %s, the last client to ask for jobs, asked %s, which went down", asked->from,
                       asked->node);
    } else if (asked != NULL && !life_was_run(life, asked)) {
        life_advise(life, "getjob-failed");
        life_say(life, "but when %s asked for jobs, ", asked->from);
        life_say_not_run(life, asked);
    } else if ((pause = find_pause(life, life->end, queued->node, "out")) != NULL) {
        life_say(life, "but ");
        say_pause(life, is_or_was(life, "is", "was"), pause);
    } else if (asked != NULL && strcmp(asked->node, queued->node) != 0) {
        explain_elsewhere(life, asked, queued);
    } else if (asked != NULL && (pause = find_pause(life, asked, queued->node, "out")) != NULL) {
        life_say(life, "but when %s asked for jobs, ", asked->from);
        say_pause(life, "was", pause);
    } else if (asked != NULL) {
        life_say(life, "but %s, the last client to ask for jobs, got others", asked->from);
    } else if (any != NULL && any > queued && has_option(any, "FROM")) {
        life_advise(life, "wrong-queue");
        life_say_about(life, any, "but %s, the last client to ask for jobs, asked for those of", any->from);
        for (others = command_queues(any->argv, any->argc, &count); count > 0; others++, count--) {
            life_say(life, " ");
            buffer_add_quoted(life->out, *others, SIZE_MAX);
        }
    } else if (too_early != NULL) {
        life_advise(life, "nohang");
        life_say_about(life, too_early, "but got it by YOURJOBS only after %s had asked", too_early->from);
    } else {
        life_say(life, "and no client %s asked for jobs since", is_or_was(life, "has", "had"));
    }
    if (asked != NULL && pause == NULL)
        explain_earlier_getjobs(life, queued, asked, life->end);
}

/* Nodes have copies, and none has queued the job. One may be about to do so, or would have done so without a
 * fault: another one has told it to, or has given it the job. */
static void explain_copy(const struct life *life, const struct event *copy)
{
    const struct like told = LIKE(EVENT_SENT, "ENQUEUE YOURJOBS");
    const struct event *queued = event_last(life->events, life->end, LIKE(EVENT_JOB, "queued"));
    const struct event *begin = queued != NULL ? queued : life->events;
    const struct event *taken =
        event_last(life->events, life->end, LIKE(EVENT_JOB, "active", "DEQUEUE WORKING"));
    const struct event *pause;

    life_advise(life, taken != NULL && taken->from[0] != '\0' ? "dequeued" : "timer-pending");
    if (life_say_missing(life, "", told, begin, life->end)) {
        life_advise(life, is_one_of(life_find_missing(life, told, begin, life->end)->word, "ENQUEUE")
                              ? "enqueue-missing"
                              : "transfer-missing");
        if (!life_is_stopped(life, told, begin, life->end))
            return;
        life_say(life, ", and ");
    }
    life_show(life, copy);
    if (taken != NULL && taken->from[0] != '\0')
        life_say_about(life, taken, "%s took it out of the queue by %s, and ", taken->from, taken->by);
    if (life_trouble(life, copy->node, life->end) != NULL) {
        life_advise(life, "frozen");
        life_say_about(life, life_trouble(life, copy->node, life->end), "%s, which has a copy, is frozen",
                       copy->node);
    } else if (life_is_at_most_once(life)) {
        life_say(life, "%s does not queue its copy, because of RETRY 0", copy->node);
    } else if ((pause = find_pause(life, life->end, copy->node, "in")) != NULL) {
        life_say(life, "%s does not queue its copy, because ", copy->node);
        say_pause(life, "is", pause);
    } else {
        life_say(life, "%s queues its copy only when ", copy->node);
        life_say_retry(life);
        life_say(life, " is over");
        say_clock(life, copy, life_retry_s(life), life->end);
    }
}

static void explain_left(const struct life *life)
{
    const struct event *queued = find_copy(life, life->events, "queued", false);
    const struct event *lost = find_copy(life, life->events, "queued", true);
    const struct event *added = life_first_copy(life), *copy = find_copy(life, life->events, STATES, false);
    bool is_loaded = strcmp(copy->by, "appendonly") == 0;

    if (added->delay_s > 0 && event_first(life->events, life->end, LIKE(EVENT_JOB, "queued")) == NULL &&
        !(is_loaded && life_is_at_most_once(life)) &&
        !life_is_stopped(life, LIKE(EVENT_SENT, "ENQUEUE"), life->events, life->end)) {
        if (is_loaded && life->end->at_us - added->at_us > added->delay_s * 1000000LL) {
            life_advise(life, "delay-restarted");
            life_say_about(life, copy, "%s began DELAY %" PRIu32 " s and ", copy->node, added->delay_s);
            life_say_retry(life);
            life_say(life, " anew when it was restarted");
            return;
        }
        life_advise(life, "timer-pending");
        life_say_about(life, added, "it is queued only when DELAY %" PRIu32 " s is over", added->delay_s);
        say_clock(life, added, added->delay_s, life->end);
        return;
    }
    if (queued != NULL) {
        explain_queued(life, queued);
        return;
    }
    if (lost != NULL)
        life_say_about(life, life_down(life, lost), "%s, which had queued it, went down, and ", lost->node);
    explain_copy(life, copy);
}

/* ---- Lost ---- */

/* Its TTL was over. Says what had kept the job from clients until then. */
static void explain_expiry(const struct life *life)
{
    const struct event *over = event_first(life->events, life->end, LIKE(EVENT_JOB, .by = "TTL"));
    const struct event *added = life_first_copy(life), *asked = over;
    const struct event *delivery = event_last(life->events, over, LIKE(EVENT_JOB, "active", .by = "GETJOB"));
    struct life before = *life;

    before.end = over;
    while (asked < life->end && !asks_for_it(life, asked))
        asked++;
    life_advise(life, "ttl-expired");
    life_say_about(life, over, "its TTL was over before a client ");
    if (life_jump_us(over->node, added, over) > 0 && asked->at_us < added->at_us + added->ttl_s * 1000000LL) {
        life_advise(life, "ttl-clock-changed");
        life_say(life, "got it, because ");
        life_say_clock(life, over->node, over);
        return;
    }
    for (asked = life->events; asked < over; asked++)
        if ((asked->kind == EVENT_REQUEST || asked->kind == EVENT_UNREAD) &&
            is_one_of(asked->word, "GETJOB") &&
            (delivery == NULL || !was_answered(&before, asked, delivery + 1)))
            break;
    if (asked == over) {
        life_say(life, "asked for jobs");
        return;
    }
    life_say(life, "got it: ");
    explain_left(&before);
    life_advise(life, "ttl-expired");
}

/* No node has the job. Returns false if it was never added: its producer got no ID. */
static bool explain_lost(const struct life *life)
{
    const struct event *added = event_first(life->events, life->end, LIKE(EVENT_REQUEST, "ADDJOB"));
    const struct event *copy = find_copy(life, life->events, STATES, true);
    const struct event *other = copy != NULL ? find_copy(life, copy + 1, STATES, true) : NULL;
    const struct event *gone = event_last(life->events, life->end, LIKE(EVENT_JOB, "gone"));
    const struct event *down = copy != NULL ? life_down(life, copy) : NULL, *queued, *asked;
    struct like told = LIKE(EVENT_SENT, "REPLJOB");

    if ((copy == NULL && gone == NULL) ||
        (added != NULL && event_first(added, life->end, LIKE(EVENT_REPLY, .from = added->from)) == NULL))
        return false;
    if (event_first(life->events, life->end, LIKE(EVENT_JOB, .by = "TTL")) != NULL) {
        explain_expiry(life);
    } else if (other != NULL) {
        life_advise(life, "replicas-lost");
        life_show(life, copy);
        life_say_about(life, down, "all nodes with a copy went down: %s", copy->node);
        for (; other != NULL; other = find_copy(life, other + 1, STATES, true))
            life_say_about(life, life_down(life, other), ", %s", other->node);
    } else if (copy != NULL) {
        told.from = copy->node;
        life_show(life, copy);
        life_say_about(life, down, "its only copy was on %s, which went down", copy->node);
        life_say_missing(life, "; ", told, life->events, life->end);
        life_advise(life, "replicas-lost");
        asked = event_last(life->events, down, LIKE(EVENT_REQUEST, "GETJOB"));
        queued = event_last(life->events, copy, LIKE(EVENT_JOB, "queued", .node = copy->node));
        if (strcmp(copy->word, "queued") == 0 || strcmp(copy->by, "NEEDJOBS") == 0)
            explain_earlier_getjobs(life, copy, down, down);
        else if (!life_is_at_most_once(life) && asked != NULL && strcmp(asked->from, copy->from) != 0)
            say_clock(life, queued != NULL ? queued : copy, life_retry_s(life), down);
    } else if (strcmp(gone->by, "maxmemory") == 0) {
        life_say_about(life, gone, "%s dropped it, because its memory was full", gone->node);
    } else {
        life_advise(life, life_is_at_most_once(life) ? "at-most-once" : "replicas-lost");
        return life_say_missing(life, "", LIKE(EVENT_SENT, "YOURJOBS REPLJOB ENQUEUE"), life->events,
                                life->end);
    }
    return true;
}

/* ---- Both ---- */

/* A node that is still down and has an append-only file, which may hold the job; or NULL. */
static const struct event *find_file(const struct life *life)
{
    const struct event *copy = life->events, *down;

    for (; (copy = find_copy(life, copy, STATES, true)) != NULL; copy++)
        if ((down = life_trouble(life, copy->node, life->end)) != NULL && down->text[0] != '\0')
            return down;
    return NULL;
}

/* A client has got the job, and has not ended it. Says why no client got it again: a node has queued it or,
 * with `tells_held`, has a copy. Returns false if there is no such node. */
static bool explain_next_delivery(const struct life *life, const struct event *delivery, bool tells_held)
{
    const struct event *queued = find_copy(life, delivery, "queued", false);
    const struct event *copy = tells_held ? find_copy(life, life->events, STATES, false) : NULL;
    const struct event *ack = life->end - 1;

    while (ack > delivery && !life_is_ack(life, ack))
        ack--;
    if ((queued == NULL && copy == NULL) || (ack > delivery && life_was_run(life, ack)))
        return false;
    if (ack > delivery) {
        life_say_about(life, delivery, "%s got it and ", delivery->from);
        if (strcmp(ack->from, delivery->from) != 0)
            life_say(life, "%s ", ack->from);
        life_say(life, "sent %s, but ", ack->word);
        life_say_not_run(life, ack);
        life_say(life, "; ");
    } else {
        life_say_about(life, delivery, "%s got it and has not acknowledged it; ", delivery->from);
    }
    if (queued != NULL)
        explain_queued(life, queued);
    else
        explain_copy(life, copy);
    return true;
}

const char *explain_absence(const struct life *life, bool tells_held)
{
    const struct event *delivery =
        event_first(life->events, life->end, LIKE(EVENT_JOB, "active", .by = "GETJOB"));
    const struct event *file;

    if (find_copy(life, life->events, "wait-repl", false) != NULL)
        return NULL; /* its ADDJOB still waits: see why_clients.h */
    if (delivery != NULL) {
        if (!life_say_lost_reply(life, delivery, life->end))
            return explain_next_delivery(life, delivery, tells_held) ? "leftover" : NULL;
        life_say(life, ", and ");
        if (life_is_at_most_once(life)) {
            life_advise(life, "at-most-once");
            life_say(life, "with RETRY 0 it is not delivered again");
            return "lost";
        }
    }
    if (find_copy(life, life->events, STATES, false) != NULL) {
        explain_left(life);
        return "leftover";
    }
    if ((file = find_file(life)) != NULL) {
        life_show(life, find_copy(life, life->events, STATES, true));
        life_advise(life, "timer-pending");
        life_say_about(life, file, "%s, which may have it in its append-only file, is down", file->node);
        return "leftover";
    }
    return explain_lost(life) ? "lost" : NULL;
}
