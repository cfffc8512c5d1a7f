/* SPDX-License-Identifier: MIT */
#include "mockd/why/history.h"

#include "mockd/base/duration.h"
#include "mockd/node/job_id.h"

#include <inttypes.h>

void history_printf(const struct job_history *history, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(history->out, format, args);
    va_end(args);
}

void history_advise(const struct job_history *history, const char *topic)
{
    if (history->advice != NULL)
        *history->advice = topic;
}

void history_cite(const struct job_history *history, const struct event *event)
{
    struct buffer address = {0};

    if (event == NULL)
        return;
    buffer_printf(&address, "%" PRId64 ".%06" PRId64, event->at_us / 1000000, event->at_us % 1000000);
    if (event->nth > 0)
        buffer_printf(&address, "+%d", event->nth);
    if (!bytes_have_word(buffer_bytes(history->shown), ' ', address.data))
        buffer_printf(history->shown, " %s", address.data);
    buffer_fini(&address);
}

/* The event with which the fault of an event began; or NULL. */
static const struct event *fault_of(const struct job_history *history, const struct event *event)
{
    return event_last(history->events, event, FILTER(EVENT_FAULT, "begins", .from = event->by));
}

static const char *cause_of(const struct job_history *history, const struct event *event)
{
    const struct event *fault;

    if (strncmp(event->by, "fault ", 6) != 0)
        return event->by;
    fault = fault_of(history, event);
    return fault != NULL ? fault->text : "a fault that began before the log";
}

const char *history_cite_cause(const struct job_history *history, const struct event *event)
{
    history_cite(history, event);
    history_cite(history, fault_of(history, event));
    return cause_of(history, event);
}

void history_print_clock(const struct job_history *history, const char *node, const struct event *before)
{
    history_print_about(history,
                        event_last(history->events, before, FILTER(EVENT_NODE, "skew", .node = node)),
                        "%s's clock was changed", node);
}

const struct event *history_find_outage(const struct job_history *history, const char *node,
                                        const struct event *before)
{
    const struct event *event =
        event_last(history->events, before, FILTER(EVENT_NODE, "down up frozen thawed", .node = node));

    return event != NULL && is_one_of(event->word, "down frozen") ? event : NULL;
}

const struct event *history_down(const struct job_history *history, const struct event *event)
{
    return event_first(event, history->end, FILTER(EVENT_NODE, "down", .node = event->node));
}

int64_t history_jump_us(const char *node, const struct event *begin, const struct event *end)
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
static int64_t arrival_us(const struct job_history *history, const struct event *stop,
                          const struct event *sent)
{
    const struct event *begin = stop->kind == EVENT_NODE ? stop : fault_of(history, stop), *end;
    const char *delay = strcmp(stop->word, "late") == 0 ? strstr(cause_of(history, stop), "delay=") : NULL;
    int64_t end_us, delay_us;

    if (begin == NULL)
        return event_first(sent, stop, FILTER(EVENT_NODE, "down", .node = stop->node)) == NULL ? INT64_MAX
                                                                                               : 0;
    end = event_first(begin, history->end,
                      begin == stop ? FILTER(EVENT_NODE, "thawed down", .node = stop->node)
                                    : FILTER(EVENT_FAULT, "ends", .from = begin->from));
    end_us = end != NULL ? end->at_us + MESSAGE_US : INT64_MAX;
    if (begin > sent || (end != NULL && end <= sent))
        return 0;
    if (delay != NULL && duration_parse((struct bytes){delay + 6, strcspn(delay + 6, " ")}, &delay_us) &&
        sent->at_us + delay_us < end_us)
        return sent->at_us + delay_us;
    return stop->kind == EVENT_LOST ? INT64_MAX : end_us;
}

/* What had stopped a message: EVENT_LOST, EVENT_HELD, or the EVENT_NODE when its node was frozen. Of several
 * in a row it is the first that was enough. Returns `sent` if the message was only on its way, and NULL if it
 * had arrived. */
static const struct event *fate_of(const struct job_history *history, const struct event *sent,
                                   const struct event *before)
{
    const struct event *first = next_stop(sent, before),
                       *trouble = history_find_outage(history, sent->node, sent);
    const struct event *next = event_first(before, history->end, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
    /* If `before` queues the job, the node, once thawed, reads the message before the next GETJOB, unless a
     * client waits for the job. */
    bool is_frozen = trouble != NULL && strcmp(trouble->word, "frozen") == 0 &&
                     arrival_us(history, trouble, sent) >= before->at_us &&
                     (strcmp(before->word, "queued") != 0 ||
                      (next != NULL && next->at_us - before->at_us < 20 * MESSAGE_US));

    if (event_first(sent, before, FILTER(EVENT_ARRIVED, .message = sent->message)) != NULL)
        return NULL;
    /* The node was frozen already when the fault began. */
    if (first != NULL && is_frozen &&
        (fault_of(history, first) == NULL || trouble < fault_of(history, first)))
        return trouble;
    for (const struct event *stop = first; stop != NULL; stop = next_stop(stop, before))
        if (arrival_us(history, stop, sent) >= before->at_us)
            return stop;
    if (trouble == NULL) /* it began while the message was on its way, and may have ended just before */
        trouble = event_first(sent, before, FILTER(EVENT_NODE, "down frozen", .node = sent->node));
    return is_frozen || (first == NULL && trouble != NULL) ? trouble : first != NULL ? first : sent;
}

const struct event *history_find_missing(const struct job_history *history, struct event_filter filter,
                                         const struct event *begin, const struct event *end)
{
    const struct event *found = NULL;

    for (const struct event *sent = begin; (sent = event_first(sent, end, filter)) != NULL; sent++) {
        const struct event *fate = fate_of(history, sent, end);

        if (fate != NULL && fate != sent)
            return sent;
        if (fate != NULL && found == NULL)
            found = sent;
    }
    return found;
}

bool history_is_cut(const struct job_history *history, struct event_filter filter, const struct event *begin,
                    const struct event *then, const struct event *end)
{
    const struct event *sent = history_find_missing(history, filter, begin, end);
    const struct event *fate = sent != NULL ? fate_of(history, sent, end) : NULL, *over;

    while (fate != NULL) {
        over = event_first(fate, history->end, FILTER(EVENT_FAULT, "ends", .from = fate->by));
        /* One that is over with the message would not have stopped the next one. */
        if (fate != sent && arrival_us(history, fate, then) >= end->at_us &&
            (over == NULL || over->at_us > fate->at_us))
            break;
        fate = next_stop(fate, history->end);
    }
    return fate != NULL;
}

/* True if the message would have arrived without the fault that stopped it: nothing else that stopped another
 * message like this would have stopped it too. */
static bool is_decisive(const struct job_history *history, const struct event *sent, const struct event *fate,
                        struct event_filter filter, const struct event *begin, const struct event *end)
{
    for (const struct event *other = begin; (other = event_first(other, end, filter)) != NULL; other++) {
        const struct event *stopped = fate_of(history, other, end);

        if (stopped != NULL && stopped != other && strcmp(stopped->by, fate->by) != 0 &&
            (stopped->kind == EVENT_NODE || strcmp(other->from, sent->from) == 0) &&
            arrival_us(history, stopped, sent) >= end->at_us)
            return false;
    }
    return true;
}

/* Describes why a message was lost or held. Adds the cause to `named` if it is a fault or a crash. */
static void say_stop(const struct job_history *history, const struct event *lost, struct buffer *named)
{
    const struct event *trouble = history_find_outage(history, lost->node, lost);

    if (lost->kind == EVENT_NODE) {
        history_print_about(history, lost, "%s was frozen", lost->node);
    } else if (strcmp(lost->by, "unknown") == 0) {
        history_printf(history, "%s does not know %s", lost->node, lost->from);
        history_advise(history, "forgotten-node");
    } else if (is_one_of(lost->by, "down closed") && trouble != NULL) {
        history_print_about(history, trouble, "%s was %s", lost->node, trouble->word);
        buffer_printf(named, "%s\n", trouble->word);
    } else if (strcmp(lost->by, "closed") == 0 &&
               event_last(history->events, lost, FILTER(EVENT_NODE, "up", .node = lost->node)) != NULL) {
        history_print_about(history,
                            event_last(history->events, lost, FILTER(EVENT_NODE, "down", .node = lost->node)),
                            "%s was down before", lost->node);
        buffer_add_text(named, "down\n");
    } else if (is_one_of(lost->by, "down closed")) {
        history_printf(history, "%s had no connection to %s", lost->from, lost->node);
    } else {
        history_printf(history, "%s", history_cite_cause(history, lost));
        buffer_printf(named, "%s\n", cause_of(history, lost));
    }
}

/* Says what had become of a message. */
static void say_message(const struct job_history *history, const struct event *sent, const struct event *end,
                        struct buffer *named)
{
    const struct event *fate = fate_of(history, sent, end);

    history_print_about(history, sent, "%s from %s to %s was ", sent->word, sent->from, sent->node);
    history_cite(history, fate);
    if (fate == sent) {
        history_printf(history, "still on its way");
        return;
    }
    history_printf(history, "%s (",
                   fate->kind == EVENT_NODE          ? "not read"
                   : fate->kind == EVENT_LOST        ? "lost"
                   : strcmp(fate->word, "held") == 0 ? "held back"
                                                     : "late");
    say_stop(history, fate, named);
    while (arrival_us(history, fate, sent) < end->at_us && (fate = next_stop(fate, end)) != NULL) {
        history_printf(history, ", then ");
        say_stop(history, fate, named);
    }
    history_printf(history, ")");
}

bool history_print_missing(const struct job_history *history, const char *before, struct event_filter filter,
                           const struct event *begin, const struct event *end)
{
    const struct event *last = history_find_missing(history, filter, begin, end), *said = NULL;
    struct buffer named = {0};

    if (last == NULL)
        return false;
    history_printf(history, "%s", before);
    for (const struct event *sent = begin; (sent = event_first(sent, end, filter)) != NULL; sent++) {
        const struct event *fate = fate_of(history, sent, end);

        if (fate == NULL || fate == sent)
            continue;
        last = sent;
        if ((said != NULL && (strcmp(said->by, fate->by) == 0 ||
                              (fate->kind != EVENT_NODE &&
                               strstr(buffer_bytes(&named).data, cause_of(history, fate)) != NULL))) ||
            !is_decisive(history, sent, fate, filter, begin, end))
            continue;
        history_printf(history, said != NULL ? ", and " : "");
        say_message(history, sent, end, &named);
        said = fate;
    }
    if (said == NULL)
        say_message(history, last, end, &named);
    buffer_fini(&named);
    return true;
}

bool history_is_stopped(const struct job_history *history, struct event_filter filter,
                        const struct event *begin, const struct event *end)
{
    const struct event *missing = history_find_missing(history, filter, begin, end);

    return missing != NULL && fate_of(history, missing, end) != missing;
}

/* ---- Requests ---- */

const struct event *history_result(const struct job_history *history, const struct event *request,
                                   enum event_kind kind)
{
    const struct event *next =
        event_first(request + 1, history->end, FILTER(EVENT_REQUEST, .from = request->from));

    return event_first(request, next != NULL ? next : history->end, FILTER(kind, .from = request->from));
}

const struct event *history_unread(const struct job_history *history, const struct event *request)
{
    const struct event *last =
        event_last(history->events, request, FILTER(EVENT_REQUEST, .from = request->from));

    return event_last(last != NULL ? last : history->events, request,
                      FILTER(EVENT_UNREAD, request->word, .from = request->from));
}

bool history_was_run(const struct job_history *history, const struct event *request)
{
    const struct event *fault = history_result(history, request, EVENT_HIT),
                       *reply = history_result(history, request, EVENT_REPLY);

    if (request->kind == EVENT_UNREAD)
        return false;
    if (fault != NULL && !is_one_of(fault->word, "truncate dribble delay late step"))
        return strncmp(fault->word, "execute-then", 12) == 0;
    return reply == NULL || reply->text[0] != '-';
}

bool history_is_ack(const struct job_history *history, const struct event *event)
{
    const struct event *asked;

    if (event->kind != EVENT_UNREAD || !is_one_of(event->word, ACKS))
        return event->kind == EVENT_REQUEST && is_one_of(event->word, ACKS);
    for (asked = event; asked-- > history->events;)
        if ((asked->kind == EVENT_REQUEST || asked->kind == EVENT_UNREAD) &&
            is_one_of(asked->word, "GETJOB") && strcmp(asked->from, event->from) == 0)
            return history_result(history, asked, EVENT_REPLY) != NULL;
    return true;
}

bool history_print_lost_reply(const struct job_history *history, const struct event *job,
                              const struct event *end)
{
    const struct event *request =
        event_last(history->events, job, FILTER(EVENT_REQUEST, job->by, .from = job->from));
    const struct event *fault = request != NULL ? history_result(history, request, EVENT_HIT) : NULL;
    bool is_late = fault != NULL && is_one_of(fault->word, "delay late dribble");
    const struct event *reply;

    while (end < history->end && end->at_us == job->at_us) /* replies are written last in an instant */
        end++;
    reply = event_first(job, end, FILTER(is_late ? EVENT_CONTINUED : EVENT_REPLY, .from = job->from));
    if (reply != NULL && (fault == NULL || is_late || is_one_of(fault->word, "step")))
        return false;
    history_print_about(history, job, "%s's reply with %s %s %s (", job->node,
                        is_one_of(job->by, "ADDJOB") ? job->job : "the job",
                        is_late ? "was late for" : "did not reach", job->from);
    history_advise(history, is_late ? "reply-late" : "reply-lost");
    if (fault != NULL)
        history_printf(history, "%s)", history_cite_cause(history, fault));
    else if (history_find_outage(history, job->node, end) != NULL)
        history_print_about(history, history_find_outage(history, job->node, end), "%s went down)",
                            job->node);
    else
        history_printf(history, "its connection was closed)");
    return true;
}

void history_print_request(const struct job_history *history, const struct event *request)
{
    history_cite(history, request);
    for (size_t i = 0; i < request->argc; i++)
        history_printf(history, "%.*s ", BYTES_ARG(request->argv[i]));
    history_printf(history, "by %s", request->from);
}

/* Says why a node did not read a request when it came: EVENT_UNREAD. */
static void say_unread(const struct job_history *history, const struct event *unread)
{
    const struct event *trouble = history_find_outage(history, unread->node, unread);

    history_cite(history, unread);
    if (strcmp(unread->by, "refused with") == 0) {
        history_print_about(history, trouble, "%s %s", unread->node,
                            trouble != NULL ? "was down" : "refused the connection");
        return;
    }
    history_print_about(history, trouble, "%s did not read it in time (%s was frozen)", unread->node,
                        unread->node);
}

void history_print_not_run(const struct job_history *history, const struct event *request)
{
    const struct event *fault = history_result(history, request, EVENT_HIT),
                       *reply = history_result(history, request, EVENT_REPLY);
    const struct event *sent = history_unread(history, request);

    history_cite(history, request);
    if (request->kind == EVENT_UNREAD) {
        say_unread(history, request);
    } else if (fault != NULL && sent != NULL && sent < fault_of(history, fault)) {
        say_unread(history, sent);
        history_printf(history, ", and did not run it then (%s)", history_cite_cause(history, fault));
    } else if (fault != NULL)
        history_printf(history, "%s did not run it (%s)", request->node, history_cite_cause(history, fault));
    else
        history_print_about(history, reply, "%s refused it (%s)", request->node, reply->text);
}

bool history_print_not_notified(const struct job_history *history, const char *before,
                                struct event_filter filter, const struct event *request,
                                const struct event *end)
{
    const struct event *unread = history_unread(history, request);
    /* Meanwhile that node asked a third one, which would have known of the request. */
    const struct event_filter asked = FILTER(EVENT_ARRIVED, "WILLQUEUE", .from = filter.node);

    if (unread != NULL && history_find_missing(history, filter, request, end) != NULL &&
        (event_first(unread, request, asked) != NULL ||
         !history_is_cut(history, filter, request, unread, end))) {
        history_printf(history, "%s", before);
        history_print_not_run(history, unread);
        before = ", and ";
    }
    return history_print_missing(history, before, filter, request, end);
}

/* Likewise, if they were stopped before the first one arrived. */
static bool say_stopped_first(const struct job_history *history, struct event_filter sent,
                              const struct event *request, const struct event *end)
{
    struct event_filter arrived = sent;

    arrived.kind = EVENT_ARRIVED;
    if (event_first(request, end, arrived) != NULL)
        end = event_first(request, end, arrived);
    return history_is_stopped(history, sent, request, end) &&
           history_print_missing(history, "", sent, request, end);
}

bool history_print_getjob_fault(const struct job_history *history, const struct event *request,
                                const char *node, const struct event *end)
{
    const struct event_filter ask = FILTER(EVENT_SENT, "NEEDJOBS", .from = request->node, .node = node);
    const struct event_filter give = FILTER(EVENT_SENT, "YOURJOBS", .from = node, .node = request->node);

    if (!history_was_run(history, request)) {
        history_print_not_run(history, request);
        return true;
    }
    return say_stopped_first(history, ask, request, end) || say_stopped_first(history, give, request, end);
}

bool history_print_stopped_getjob(const struct job_history *history, const struct event *request,
                                  const char *node, const struct event *end)
{
    size_t size = history->out->size, shown = history->shown->size;

    history_print_about(history, request, "%s sent GETJOB, but ", request->from);
    if (history_print_getjob_fault(history, request, node, end))
        return true;
    history->out->size = size;
    history->out->data[size] = '\0';
    history->shown->size = shown;
    return false;
}

/* ---- The job ---- */

const struct event *history_first_copy(const struct job_history *history)
{
    for (const struct event *copy = history->events;
         (copy = event_first(copy, history->end, FILTER(EVENT_JOB))) != NULL; copy++)
        if (copy->queue.data != NULL)
            return copy;
    return NULL;
}

const struct event *history_lost_copy(const struct job_history *history, const char *node,
                                      const struct event *end)
{
    const struct event *down = event_last(history->events, end, FILTER(EVENT_NODE, "down", .node = node));
    const struct event *copy =
        down != NULL ? event_last(history->events, down, FILTER(EVENT_JOB, .node = node)) : NULL;

    return copy != NULL && strcmp(copy->word, "gone") != 0 ? down : NULL;
}

int64_t history_retry_s(const struct job_history *history)
{
    const struct event *copy = history_first_copy(history);

    return copy != NULL ? copy->retry_s : 0;
}

bool history_is_at_most_once(const struct job_history *history)
{
    struct job_id id;

    return job_id_parse(history->id, &id) && !job_id_is_at_least_once(&id);
}

void history_print_retry(const struct job_history *history)
{
    if (history_retry_s(history) > 0)
        history_printf(history, "RETRY %" PRId64 " s", history_retry_s(history));
    else
        history_printf(history, "its retry time");
}
