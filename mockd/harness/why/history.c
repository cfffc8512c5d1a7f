/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/history.h"

#include "mockd/base/time_units.h"
#include "mockd/model/node/job_id.h"

#include <assert.h>
#include <inttypes.h>

struct job_history history_of_log(const struct log *log, struct buffer *out, struct buffer *citations)
{
    size_t count;
    const struct log_event *events = log_events(log, &count);

    return (struct job_history){.events = events, .end = events + count, .out = out, .citations = citations};
}

const struct log_event *history_find(const struct job_history *history, struct log_filter filter)
{
    return log_find_first(history->events, history->end, filter);
}

/* ---- Writing the diagnosis ---- */

void history_clear(const struct job_history *history)
{
    history->out->size = 0;
    history->citations->size = 0;
}

void history_printf(const struct job_history *history, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    buffer_vprintf(history->out, format, args);
    va_end(args);
}

void history_set_advice(const struct job_history *history, const char *topic)
{
    if (history->advice != NULL)
        *history->advice = topic;
}

void history_give_up(const struct job_history *history)
{
    if (history->has_given_up != NULL)
        *history->has_given_up = true;
}

static void print_address(const struct log_event *event, struct buffer *out)
{
    buffer_printf(out, "%" PRId64 ".%06" PRId64, event->at_us / SECOND_US, event->at_us % SECOND_US);
    if (event->nth > 0)
        buffer_printf(out, "+%d", event->nth);
}

bool history_is_cited(const struct job_history *history, const struct log_event *event)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer address = {0};

    print_address(event, &address);
    return bytes_list_contains(buffer_bytes(history->citations), ' ', address.data);
}

void history_cite(const struct job_history *history, const struct log_event *event)
{
    if (event == NULL || history_is_cited(history, event))
        return;

    buffer_add_char(history->citations, ' ');
    print_address(event, history->citations);
}

bool history_ends_at_expiry(const struct job_history *history)
{
    return history->end->kind == EVENT_JOB;
}

const char *history_select_tense(const struct job_history *history, const char *present, const char *past)
{
    return history_ends_at_expiry(history) ? past : present;
}

/* ---- Faults ---- */

static bool has_ended_before(const struct log_event *fault, const struct log_event *before)
{
    return log_find_first(fault, before, FILTER(EVENT_FAULT, "ends", .from = fault->from)) != NULL;
}

static bool has_hit_job_message(const struct job_history *history, const struct log_event *fault)
{
    for (const struct log_event *stop = fault; stop < history->end; stop++) {
        if (stop->message == 0 || strcmp(stop->by, fault->from) != 0)
            continue;

        /* The history also has the NEEDJOBS messages of the job's queue. */
        const struct log_event *sent =
            log_find_last(history->events, stop, FILTER(EVENT_SENT, .message = stop->message));

        if (sent != NULL && sent->job[0] != '\0')
            return true;
    }
    return false;
}

bool history_is_active_fault(const struct job_history *history, const struct log_event *fault,
                             const struct log_event *begin)
{
    if (!log_event_starts_fault(fault) || has_ended_before(fault, begin))
        return false;
    if (log_event_is_connection_fault(fault) || !has_ended_before(fault, history_find_first_enqueue(history)))
        return true;
    return has_hit_job_message(history, fault);
}

const struct log_event *history_find_fault_start(const struct job_history *history,
                                                 const struct log_event *event)
{
    return log_find_last(history->events, event, FILTER(EVENT_FAULT, "begins", .from = event->by));
}

const char *history_cite_cause(const struct job_history *history, const struct log_event *event)
{
    const struct log_event *fault = history_find_fault_start(history, event);

    history_cite(history, event);
    history_cite(history, fault);
    if (!log_event_is_caused_by_fault(event))
        return event->by;
    return fault != NULL ? fault->text : "a fault that predates the log";
}

/* ---- Nodes ---- */

const struct log_event *history_find_outage(const struct job_history *history, const char *node,
                                            const struct log_event *before)
{
    /* Other node events, such as clock skew, neither start nor end an outage. */
    const struct log_event *change =
        log_find_last(history->events, before, FILTER(EVENT_NODE, OUTAGES " up thawed", .node = node));

    return change != NULL && is_one_of(change->word, OUTAGES) ? change : NULL;
}

const struct log_event *history_find_next_down_event(const struct job_history *history,
                                                     const struct log_event *event)
{
    return log_find_first(event, history->end, FILTER(EVENT_NODE, "down", .node = event->node));
}

const char *history_describe_outage(const struct log_event *outage)
{
    assert(is_one_of(outage->word, OUTAGES));

    if (is_one_of(outage->word, "frozen"))
        return "was frozen";
    return outage->is_crash ? "crashed" : "shut down";
}

/* ---- The job ---- */

const struct log_event *history_find_creation_event(const struct job_history *history)
{
    /* Only the state change that creates a replica names the queue. */
    for (const struct log_event *event = history->events; event < history->end; event++) {
        if (event->kind == EVENT_JOB && event->queue.data != NULL)
            return event;
    }
    return NULL;
}

const struct log_event *history_find_first_enqueue(const struct job_history *history)
{
    const struct log_event *enqueue = history_find(history, FILTER(EVENT_JOB, "queued"));

    return enqueue != NULL ? enqueue : history->end;
}

const struct log_event *history_find_last_delivery(const struct job_history *history,
                                                   const struct log_event *before)
{
    return log_find_last(history->events, before, ANY_DELIVERY);
}

const struct log_event *history_find_event_after_loss(const struct job_history *history)
{
    const struct log_event *event = history->end;

    while (event > history->events && event[-1].at_us > history->record->changed_at_us)
        event--;
    return event;
}

int64_t history_get_retry_us(const struct job_history *history)
{
    const struct log_event *replica = history_find_creation_event(history);

    return replica != NULL ? replica->retry_s * SECOND_US : 0;
}

int64_t history_get_tolerance_us(const struct job_history *history)
{
    return history_get_retry_us(history) / 10;
}

bool history_is_at_most_once(const struct job_history *history)
{
    struct job_id id;

    return job_id_parse(history->id, &id) && !job_id_is_at_least_once(&id);
}

void history_print_retry(const struct job_history *history)
{
    if (history_get_retry_us(history) > 0)
        history_printf(history, "RETRY %.*f s", SECONDS(history_get_retry_us(history)));
    else
        history_printf(history, "the retry period");
}

/* ---- Replicas ---- */

/* Returns true if `event` is the last state change on its node, and left the replica in one of `states`. */
static bool is_final_state(const struct job_history *history, const struct log_event *event,
                           const char *states)
{
    if (event->kind != EVENT_JOB || !is_one_of(event->word, states))
        return false;
    return log_find_first(event + 1, history->end, FILTER(EVENT_JOB, .node = event->node)) == NULL;
}

const struct log_event *history_find_surviving_replica(const struct job_history *history,
                                                       const struct log_event *begin, const char *states)
{
    for (const struct log_event *event = begin; event < history->end; event++) {
        if (is_final_state(history, event, states) && history_find_next_down_event(history, event) == NULL)
            return event;
    }
    return NULL;
}

const struct log_event *history_find_lost_replica(const struct job_history *history,
                                                  const struct log_event *begin, const char *states)
{
    for (const struct log_event *event = begin; event < history->end; event++) {
        if (is_final_state(history, event, states) && history_find_next_down_event(history, event) != NULL)
            return event;
    }
    return NULL;
}

static const struct log_event *find_last_enqueue(const struct job_history *history, const char *node,
                                                 const struct log_event *before)
{
    return log_find_last(history->events, before, FILTER(EVENT_JOB, "queued", .node = node));
}

struct origin history_trace_delivery(const struct job_history *history, const struct log_event *delivery,
                                     const struct log_event *since)
{
    struct origin origin = {
        .enqueue = find_last_enqueue(history, delivery->node, delivery),
        .dequeue = delivery,
    };

    while (origin.enqueue != NULL && origin.enqueue >= since) {
        const struct log_filter transfer = FILTER(EVENT_SENT, .message = origin.enqueue->message);

        if (strcmp(origin.enqueue->by, "YOURJOBS") != 0)
            break;

        origin.dequeue = log_find_first(history->events, origin.enqueue, transfer);
        if (origin.dequeue == NULL)
            return (struct origin){0}; /* the transfer predates the log */
        origin.enqueue = find_last_enqueue(history, origin.dequeue->from, origin.dequeue);
    }
    return origin;
}

const struct log_event *history_find_original_enqueue(const struct job_history *history,
                                                      const struct log_event *delivery)
{
    return history_trace_delivery(history, delivery, history->events).enqueue;
}
