/* SPDX-License-Identifier: MIT */
#include "mockd/why/history.h"

#include "mockd/base/duration.h"
#include "mockd/node/job_id.h"

#include <inttypes.h>

void life_say(const struct life *life, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(life->out, format, args);
    va_end(args);
}

void life_advise(const struct life *life, const char *topic)
{
    if (life->advice != NULL)
        *life->advice = topic;
}

void life_show(const struct life *life, const struct event *event)
{
    struct buffer address = {0};

    if (event == NULL)
        return;
    buffer_printf(&address, "%" PRId64 ".%06" PRId64, event->at_us / 1000000, event->at_us % 1000000);
    if (event->nth > 0)
        buffer_printf(&address, "+%d", event->nth);
    if (!bytes_have_word(buffer_bytes(life->shown), ' ', address.data))
        buffer_printf(life->shown, " %s", address.data);
    buffer_fini(&address);
}

/* The event with which the fault of an event began; or NULL. */
static const struct event *fault_of(const struct life *life, const struct event *event)
{
    return event_last(life->events, event, LIKE(EVENT_FAULT, "begins", .from = event->by));
}

static const char *cause_of(const struct life *life, const struct event *event)
{
    const struct event *fault;

    if (strncmp(event->by, "fault ", 6) != 0)
        return event->by;
    fault = fault_of(life, event);
    return fault != NULL ? fault->text : "a fault that began before the log";
}

const char *life_show_cause(const struct life *life, const struct event *event)
{
    life_show(life, event);
    life_show(life, fault_of(life, event));
    return cause_of(life, event);
}

void life_say_clock(const struct life *life, const char *node, const struct event *before)
{
    life_say_about(life, event_last(life->events, before, LIKE(EVENT_NODE, "skew", .node = node)),
                   "%s's clock was changed", node);
}

const struct event *life_trouble(const struct life *life, const char *node, const struct event *before)
{
    const struct event *event =
        event_last(life->events, before, LIKE(EVENT_NODE, "down up frozen thawed", .node = node));

    return event != NULL && is_one_of(event->word, "down frozen") ? event : NULL;
}

const struct event *life_down(const struct life *life, const struct event *event)
{
    return event_first(event, life->end, LIKE(EVENT_NODE, "down", .node = event->node));
}

int64_t life_jump_us(const char *node, const struct event *begin, const struct event *end)
{
    int64_t jump_us = 0;

    for (; begin < end; begin++)
        jump_us += strcmp(begin->node, node) == 0 ? begin->skew_us : 0;
    return jump_us;
}

/* ---- Messages ---- */

/* What stopped a message after `from`: a fault, or a node that was down when a fault had ended. That the
 * connection is closed while a fault holds the message is no cause. */
static const struct event *next_stop(const struct event *from, const struct event *before)
{
    bool is_released = from->kind == EVENT_SENT;

    for (const struct event *event = from + 1; event < before; event++) {
        if (event->kind < EVENT_SENT || event->message != from->message)
            continue;
        if ((event->kind == EVENT_LOST || event->kind == EVENT_HELD) &&
            (is_released || (strncmp(event->by, "fault ", 6) == 0 && strcmp(event->by, from->by) != 0)))
            return event;
        is_released |= event->kind == EVENT_RELEASED;
    }
    return NULL;
}

/* When a message that was sent at `sent` would have been read if only this, which stopped one, had stopped
 * it. */
static int64_t arrival_us(const struct life *life, const struct event *stop, const struct event *sent)
{
    const struct event *begin = stop->kind == EVENT_NODE ? stop : fault_of(life, stop), *end;
    const char *delay = strcmp(stop->word, "late") == 0 ? strstr(cause_of(life, stop), "delay=") : NULL;
    int64_t end_us, delay_us;

    if (begin == NULL)
        return event_first(sent, stop, LIKE(EVENT_NODE, "down", .node = stop->node)) == NULL ? INT64_MAX : 0;
    end = event_first(begin, life->end,
                      begin == stop ? LIKE(EVENT_NODE, "thawed down", .node = stop->node)
                                    : LIKE(EVENT_FAULT, "ends", .from = begin->from));
    end_us = end != NULL ? end->at_us + MESSAGE_US : INT64_MAX;
    if (begin > sent || (end != NULL && end <= sent))
        return 0;
    if (delay != NULL && duration_read((struct bytes){delay + 6, strcspn(delay + 6, " ")}, &delay_us) &&
        sent->at_us + delay_us < end_us)
        return sent->at_us + delay_us;
    return stop->kind == EVENT_LOST ? INT64_MAX : end_us;
}

/* What had stopped a message: EVENT_LOST, EVENT_HELD, or the EVENT_NODE when its node was frozen. Of several
 * in a row it is the first that was enough. Returns `sent` if the message was only on its way, and NULL if it
 * had arrived. */
static const struct event *fate_of(const struct life *life, const struct event *sent,
                                   const struct event *before)
{
    const struct event *first = next_stop(sent, before), *trouble = life_trouble(life, sent->node, sent);
    const struct event *next = event_first(before, life->end, LIKE(EVENT_JOB, "active", .by = "GETJOB"));
    /* If `before` queues the job, the node, once thawed, reads the message before the next GETJOB, unless a
     * client waits for the job. */
    bool is_frozen = trouble != NULL && strcmp(trouble->word, "frozen") == 0 &&
                     arrival_us(life, trouble, sent) >= before->at_us &&
                     (strcmp(before->word, "queued") != 0 ||
                      (next != NULL && next->at_us - before->at_us < 20 * MESSAGE_US));

    if (event_first(sent, before, LIKE(EVENT_ARRIVED, .message = sent->message)) != NULL)
        return NULL;
    /* The node was frozen already when the fault began. */
    if (first != NULL && is_frozen && (fault_of(life, first) == NULL || trouble < fault_of(life, first)))
        return trouble;
    for (const struct event *stop = first; stop != NULL; stop = next_stop(stop, before))
        if (arrival_us(life, stop, sent) >= before->at_us)
            return stop;
    if (trouble == NULL) /* it began while the message was on its way, and may have ended just before */
        trouble = event_first(sent, before, LIKE(EVENT_NODE, "down frozen", .node = sent->node));
    return is_frozen || (first == NULL && trouble != NULL) ? trouble : first != NULL ? first : sent;
}

const struct event *life_find_missing(const struct life *life, struct like like, const struct event *begin,
                                      const struct event *end)
{
    const struct event *found = NULL;

    for (const struct event *sent = begin; (sent = event_first(sent, end, like)) != NULL; sent++) {
        const struct event *fate = fate_of(life, sent, end);

        if (fate != NULL && fate != sent)
            return sent;
        if (fate != NULL && found == NULL)
            found = sent;
    }
    return found;
}

bool life_is_cut(const struct life *life, struct like like, const struct event *begin,
                 const struct event *then, const struct event *end)
{
    const struct event *sent = life_find_missing(life, like, begin, end);
    const struct event *fate = sent != NULL ? fate_of(life, sent, end) : NULL, *over;

    while (fate != NULL) {
        over = event_first(fate, life->end, LIKE(EVENT_FAULT, "ends", .from = fate->by));
        /* One that is over with the message would not have stopped the next one. */
        if (fate != sent && arrival_us(life, fate, then) >= end->at_us &&
            (over == NULL || over->at_us > fate->at_us))
            break;
        fate = next_stop(fate, life->end);
    }
    return fate != NULL;
}

/* True if the message would have arrived without the fault that stopped it: nothing else that stopped another
 * message like this would have stopped it too. */
static bool is_decisive(const struct life *life, const struct event *sent, const struct event *fate,
                        struct like like, const struct event *begin, const struct event *end)
{
    for (const struct event *other = begin; (other = event_first(other, end, like)) != NULL; other++) {
        const struct event *stopped = fate_of(life, other, end);

        if (stopped != NULL && stopped != other && strcmp(stopped->by, fate->by) != 0 &&
            (stopped->kind == EVENT_NODE || strcmp(other->from, sent->from) == 0) &&
            arrival_us(life, stopped, sent) >= end->at_us)
            return false;
    }
    return true;
}

/* Describes why a message was lost or held. Adds the cause to `named` if it is a fault or a crash. */
static void say_stop(const struct life *life, const struct event *lost, struct buffer *named)
{
    const struct event *trouble = life_trouble(life, lost->node, lost);

    if (lost->kind == EVENT_NODE) {
        life_say_about(life, lost, "%s was frozen", lost->node);
    } else if (strcmp(lost->by, "unknown") == 0) {
        life_say(life, "%s does not know %s", lost->node, lost->from);
        life_advise(life, "forgotten-node");
    } else if (is_one_of(lost->by, "down closed") && trouble != NULL) {
        life_say_about(life, trouble, "%s was %s", lost->node, trouble->word);
        buffer_printf(named, "%s\n", trouble->word);
    } else if (strcmp(lost->by, "closed") == 0 &&
               event_last(life->events, lost, LIKE(EVENT_NODE, "up", .node = lost->node)) != NULL) {
        life_say_about(life, event_last(life->events, lost, LIKE(EVENT_NODE, "down", .node = lost->node)),
                       "%s was down before", lost->node);
        buffer_add_text(named, "down\n");
    } else if (is_one_of(lost->by, "down closed")) {
        life_say(life, "%s had no connection to %s", lost->from, lost->node);
    } else {
        life_say(life, "%s", life_show_cause(life, lost));
        buffer_printf(named, "%s\n", cause_of(life, lost));
    }
}

/* Says what had become of a message. */
static void say_message(const struct life *life, const struct event *sent, const struct event *end,
                        struct buffer *named)
{
    const struct event *fate = fate_of(life, sent, end);

    life_say_about(life, sent, "%s from %s to %s was ", sent->word, sent->from, sent->node);
    life_show(life, fate);
    if (fate == sent) {
        life_say(life, "still on its way");
        return;
    }
    life_say(life, "%s (",
             fate->kind == EVENT_NODE          ? "not read"
             : fate->kind == EVENT_LOST        ? "lost"
             : strcmp(fate->word, "held") == 0 ? "held back"
                                               : "late");
    say_stop(life, fate, named);
    while (arrival_us(life, fate, sent) < end->at_us && (fate = next_stop(fate, end)) != NULL) {
        life_say(life, ", then ");
        say_stop(life, fate, named);
    }
    life_say(life, ")");
}

bool life_say_missing(const struct life *life, const char *before, struct like like,
                      const struct event *begin, const struct event *end)
{
    const struct event *last = life_find_missing(life, like, begin, end), *said = NULL;
    struct buffer named = {0};

    if (last == NULL)
        return false;
    life_say(life, "%s", before);
    for (const struct event *sent = begin; (sent = event_first(sent, end, like)) != NULL; sent++) {
        const struct event *fate = fate_of(life, sent, end);

        if (fate == NULL || fate == sent)
            continue;
        last = sent;
        if ((said != NULL && (strcmp(said->by, fate->by) == 0 ||
                              (fate->kind != EVENT_NODE &&
                               strstr(buffer_bytes(&named).data, cause_of(life, fate)) != NULL))) ||
            !is_decisive(life, sent, fate, like, begin, end))
            continue;
        life_say(life, said != NULL ? ", and " : "");
        say_message(life, sent, end, &named);
        said = fate;
    }
    if (said == NULL)
        say_message(life, last, end, &named);
    buffer_fini(&named);
    return true;
}

bool life_is_stopped(const struct life *life, struct like like, const struct event *begin,
                     const struct event *end)
{
    const struct event *missing = life_find_missing(life, like, begin, end);

    return missing != NULL && fate_of(life, missing, end) != missing;
}

/* ---- Requests ---- */

const struct event *life_result(const struct life *life, const struct event *request, enum event_kind kind)
{
    const struct event *next =
        event_first(request + 1, life->end, LIKE(EVENT_REQUEST, .from = request->from));

    return event_first(request, next != NULL ? next : life->end, LIKE(kind, .from = request->from));
}

const struct event *life_unread(const struct life *life, const struct event *request)
{
    const struct event *last = event_last(life->events, request, LIKE(EVENT_REQUEST, .from = request->from));

    return event_last(last != NULL ? last : life->events, request,
                      LIKE(EVENT_UNREAD, request->word, .from = request->from));
}

bool life_was_run(const struct life *life, const struct event *request)
{
    const struct event *fault = life_result(life, request, EVENT_HIT),
                       *reply = life_result(life, request, EVENT_REPLY);

    if (request->kind == EVENT_UNREAD)
        return false;
    if (fault != NULL && !is_one_of(fault->word, "truncate dribble delay late step"))
        return strncmp(fault->word, "execute-then", 12) == 0;
    return reply == NULL || reply->text[0] != '-';
}

bool life_is_ack(const struct life *life, const struct event *event)
{
    const struct event *asked;

    if (event->kind != EVENT_UNREAD || !is_one_of(event->word, ACKS))
        return event->kind == EVENT_REQUEST && is_one_of(event->word, ACKS);
    for (asked = event; asked-- > life->events;)
        if ((asked->kind == EVENT_REQUEST || asked->kind == EVENT_UNREAD) &&
            is_one_of(asked->word, "GETJOB") && strcmp(asked->from, event->from) == 0)
            return life_result(life, asked, EVENT_REPLY) != NULL;
    return true;
}

bool life_say_lost_reply(const struct life *life, const struct event *job, const struct event *end)
{
    const struct event *request =
        event_last(life->events, job, LIKE(EVENT_REQUEST, job->by, .from = job->from));
    const struct event *fault = request != NULL ? life_result(life, request, EVENT_HIT) : NULL;
    bool is_late = fault != NULL && is_one_of(fault->word, "delay late dribble");
    const struct event *reply;

    while (end < life->end && end->at_us == job->at_us) /* replies are written last in an instant */
        end++;
    reply = event_first(job, end, LIKE(is_late ? EVENT_CONTINUED : EVENT_REPLY, .from = job->from));
    if (reply != NULL && (fault == NULL || is_late || is_one_of(fault->word, "step")))
        return false;
    life_say_about(life, job, "%s's reply with %s %s %s (", job->node,
                   is_one_of(job->by, "ADDJOB") ? job->job : "the job",
                   is_late ? "was late for" : "did not reach", job->from);
    life_advise(life, is_late ? "reply-late" : "reply-lost");
    if (fault != NULL)
        life_say(life, "%s)", life_show_cause(life, fault));
    else if (life_trouble(life, job->node, end) != NULL)
        life_say_about(life, life_trouble(life, job->node, end), "%s went down)", job->node);
    else
        life_say(life, "its connection was closed)");
    return true;
}

void life_say_request(const struct life *life, const struct event *request)
{
    life_show(life, request);
    for (size_t i = 0; i < request->argc; i++)
        life_say(life, "%.*s ", BYTES_ARG(request->argv[i]));
    life_say(life, "by %s", request->from);
}

/* Says why a node did not read a request when it came: EVENT_UNREAD. */
static void say_unread(const struct life *life, const struct event *unread)
{
    const struct event *trouble = life_trouble(life, unread->node, unread);

    life_show(life, unread);
    if (strcmp(unread->by, "refused with") == 0) {
        life_say_about(life, trouble, "%s %s", unread->node,
                       trouble != NULL ? "was down" : "refused the connection");
        return;
    }
    life_say_about(life, trouble, "%s did not read it in time (%s was frozen)", unread->node, unread->node);
}

void life_say_not_run(const struct life *life, const struct event *request)
{
    const struct event *fault = life_result(life, request, EVENT_HIT),
                       *reply = life_result(life, request, EVENT_REPLY);
    const struct event *sent = life_unread(life, request);

    life_show(life, request);
    if (request->kind == EVENT_UNREAD) {
        say_unread(life, request);
    } else if (fault != NULL && sent != NULL && sent < fault_of(life, fault)) {
        say_unread(life, sent);
        life_say(life, ", and did not run it then (%s)", life_show_cause(life, fault));
    } else if (fault != NULL)
        life_say(life, "%s did not run it (%s)", request->node, life_show_cause(life, fault));
    else
        life_say_about(life, reply, "%s refused it (%s)", request->node, reply->text);
}

bool life_say_untold(const struct life *life, const char *before, struct like like,
                     const struct event *request, const struct event *end)
{
    const struct event *unread = life_unread(life, request);
    /* Meanwhile that node asked a third one, which would have known of the request. */
    const struct like asked = LIKE(EVENT_ARRIVED, "WILLQUEUE", .from = like.node);

    if (unread != NULL && life_find_missing(life, like, request, end) != NULL &&
        (event_first(unread, request, asked) != NULL || !life_is_cut(life, like, request, unread, end))) {
        life_say(life, "%s", before);
        life_say_not_run(life, unread);
        before = ", and ";
    }
    return life_say_missing(life, before, like, request, end);
}

/* Likewise, if they were stopped before the first one arrived. */
static bool say_stopped_first(const struct life *life, struct like sent, const struct event *request,
                              const struct event *end)
{
    struct like arrived = sent;

    arrived.kind = EVENT_ARRIVED;
    if (event_first(request, end, arrived) != NULL)
        end = event_first(request, end, arrived);
    return life_is_stopped(life, sent, request, end) && life_say_missing(life, "", sent, request, end);
}

bool life_say_getjob_fault(const struct life *life, const struct event *request, const char *node,
                           const struct event *end)
{
    const struct like ask = LIKE(EVENT_SENT, "NEEDJOBS", .from = request->node, .node = node);
    const struct like give = LIKE(EVENT_SENT, "YOURJOBS", .from = node, .node = request->node);

    if (!life_was_run(life, request)) {
        life_say_not_run(life, request);
        return true;
    }
    return say_stopped_first(life, ask, request, end) || say_stopped_first(life, give, request, end);
}

bool life_say_stopped_getjob(const struct life *life, const struct event *request, const char *node,
                             const struct event *end)
{
    size_t size = life->out->size, shown = life->shown->size;

    life_say_about(life, request, "%s sent GETJOB, but ", request->from);
    if (life_say_getjob_fault(life, request, node, end))
        return true;
    life->out->size = size;
    life->out->data[size] = '\0';
    life->shown->size = shown;
    return false;
}

/* ---- The job ---- */

const struct event *life_first_copy(const struct life *life)
{
    for (const struct event *copy = life->events;
         (copy = event_first(copy, life->end, LIKE(EVENT_JOB))) != NULL; copy++)
        if (copy->queue.data != NULL)
            return copy;
    return NULL;
}

const struct event *life_lost_copy(const struct life *life, const char *node, const struct event *end)
{
    const struct event *down = event_last(life->events, end, LIKE(EVENT_NODE, "down", .node = node));
    const struct event *copy =
        down != NULL ? event_last(life->events, down, LIKE(EVENT_JOB, .node = node)) : NULL;

    return copy != NULL && strcmp(copy->word, "gone") != 0 ? down : NULL;
}

int64_t life_retry_s(const struct life *life)
{
    const struct event *copy = life_first_copy(life);

    return copy != NULL ? copy->retry_s : 0;
}

bool life_is_at_most_once(const struct life *life)
{
    struct job_id id;

    return job_id_parse(life->id, &id) && !job_id_is_at_least_once(&id);
}

void life_say_retry(const struct life *life)
{
    if (life_retry_s(life) > 0)
        life_say(life, "RETRY %" PRId64 " s", life_retry_s(life));
    else
        life_say(life, "its retry time");
}
