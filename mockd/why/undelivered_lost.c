/* SPDX-License-Identifier: MIT */
#include "mockd/why/undelivered_lost.h"

#include "mockd/why/history_getjob.h"
#include "mockd/why/history_messages.h"
#include "mockd/why/undelivered_stored.h"

/* The messages that can make another node responsible for the job. */
#define HANDOFFS "YOURJOBS REPLJOB ENQUEUE"

static const struct event *find_last_delivery(const struct job_history *history, const struct event *before)
{
    return event_find_last(history->events, before, FILTER(EVENT_JOB, "active", .by = "GETJOB"));
}

/* ---- Choosing the cause ---- */

/* Returns why no client had received the job by the time of its `expiry`. */
static enum loss_cause diagnose_expiry(const struct job_history *history, const struct event *expiry)
{
    const struct event *added = history_find_creation_event(history);
    const struct event *delivery = find_last_delivery(history, expiry);
    struct job_history until_expiry = *history;

    /* Blame a forward clock jump if the next GETJOB, or else the end of the log, came within the TTL. */
    if (history_clock_shift_us(expiry->node, added, expiry) > 0) {
        const struct event *next_getjob = expiry;

        while (next_getjob < history->end && !history_is_getjob_for_queue(history, next_getjob))
            next_getjob++;
        if (next_getjob->at_us < added->at_us + added->ttl_s * SECOND_US)
            return LOSS_EXPIRED_EARLY;
    }

    until_expiry.end = expiry;
    for (const struct event *event = history->events; event < expiry; event++) {
        if (!event_is_getjob(event))
            continue;

        /* A GETJOB that was over by the last delivery could not have received the job again. */
        if (delivery == NULL || !history_is_getjob_complete(&until_expiry, event, delivery + 1))
            return LOSS_EXPIRED_UNDELIVERED;
    }
    return LOSS_EXPIRED_UNREQUESTED;
}

struct loss loss_diagnose(const struct job_history *history)
{
    const struct event *begin = history->events;
    const struct event *end = history->end;
    const struct event *addjob = event_find_first(begin, end, FILTER(EVENT_REQUEST, "ADDJOB"));
    const struct event *lost_replica = history_find_lost_replica(history, begin, REPLICA_STATES);
    const struct event *last_deletion = event_find_last(begin, end, FILTER(EVENT_JOB, "gone"));
    const struct event *expiry = event_find_first(begin, end, FILTER(EVENT_JOB, .by = "TTL"));

    if (lost_replica == NULL && last_deletion == NULL)
        return (struct loss){LOSS_NONE, NULL};

    /* Without a reply to ADDJOB, the producer was never promised that the job had been stored. */
    if (addjob != NULL && event_find_first(addjob, end, FILTER(EVENT_REPLY, .from = addjob->from)) == NULL)
        return (struct loss){LOSS_NONE, NULL};

    if (expiry != NULL)
        return (struct loss){diagnose_expiry(history, expiry), expiry};

    if (lost_replica != NULL) {
        if (history_find_lost_replica(history, lost_replica + 1, REPLICA_STATES) != NULL)
            return (struct loss){LOSS_ALL_REPLICAS_DOWN, lost_replica};
        return (struct loss){LOSS_ONLY_REPLICA_DOWN, lost_replica};
    }

    /* The last replica was deleted. That is a loss only if it was evicted or a handoff went missing. */
    if (strcmp(last_deletion->by, "maxmemory") == 0)
        return (struct loss){LOSS_EVICTED, last_deletion};
    if (history_find_missing_message(history, FILTER(EVENT_SENT, HANDOFFS), begin, end) != NULL)
        return (struct loss){LOSS_IN_TRANSIT, NULL};
    return (struct loss){LOSS_NONE, NULL};
}

/* ---- Wording ---- */

/* Lists the nodes that went down with a replica, starting with that of `first`. */
static void print_all_replicas_down(const struct job_history *history, const struct event *first)
{
    const struct event *replica = first;
    const char *separator = "all nodes with a replica went down: ";

    history_set_advice(history, "replicas-lost");
    history_cite(history, first);

    while (replica != NULL) {
        history_report(history, history_find_next_down_event(history, replica), "%s%s", separator,
                       replica->node);
        separator = ", ";
        replica = history_find_lost_replica(history, replica + 1, REPLICA_STATES);
    }
}

/* Adds a clause if a clock change kept the node from requeuing `replica` before it went `down`. */
static void print_postponed_requeue(const struct job_history *history, const struct event *replica,
                                    const struct event *down)
{
    const struct event *getjob = event_find_last(history->events, down, FILTER(EVENT_REQUEST, "GETJOB"));
    const struct event *enqueue =
        event_find_last(history->events, replica, FILTER(EVENT_JOB, "queued", .node = replica->node));
    const struct event *timer_start = enqueue != NULL ? enqueue : replica;

    /* The timer matters only if the job has one, and another client was there to receive the job. */
    if (history_is_at_most_once(history) || getjob == NULL || is_same_client(getjob, replica))
        return;

    history_print_backward_skew(history, timer_start, history_get_retry_seconds(history), down);
}

/* Reports that the job's only replica went down with its node, and adds any fault that had kept the job from
 * being replicated or delivered before then. `replica` is its last state change. */
static void print_only_replica_down(const struct job_history *history, const struct event *replica)
{
    const struct event_filter replication = FILTER(EVENT_SENT, "REPLJOB", .from = replica->node);
    const struct event *down = history_find_next_down_event(history, replica);

    /* The job was available to clients if it was in the queue, or had left it to answer a NEEDJOBS. */
    bool was_available = strcmp(replica->word, "queued") == 0 || strcmp(replica->by, "NEEDJOBS") == 0;

    history_cite(history, replica);
    history_report(history, down, "the only replica was on %s, which %s", replica->node,
                   history_describe_outage(down));
    history_print_missing_messages(history, "; ", replication, history->events, history->end);

    if (was_available)
        history_print_earlier_getjobs(history, replica, down, down);
    else
        print_postponed_requeue(history, replica, down);
}

void loss_print(const struct job_history *history, const struct loss *loss)
{
    const struct event *replica = loss->replica;
    struct job_history until_expiry = *history;

    switch (loss->cause) {
    case LOSS_NONE:
        break;
    case LOSS_EXPIRED_EARLY:
        history_set_advice(history, "ttl-clock-changed");
        history_report(history, replica, "the job's TTL expired before a client received it, because ");
        history_print_skew(history, replica->node, replica);
        break;
    case LOSS_EXPIRED_UNREQUESTED:
        history_set_advice(history, "ttl-expired");
        history_report(history, replica, "the job's TTL expired before a client sent %s",
                       find_last_delivery(history, replica) != NULL ? "another GETJOB" : "GETJOB");
        break;
    case LOSS_EXPIRED_UNDELIVERED:
        /* Explain why the job was still waiting, as if the log had ended with its expiry. */
        until_expiry.end = replica;
        history_report(history, replica, "the job's TTL expired before a client received it: ");
        explain_stored_job(&until_expiry);
        history_set_advice(history, "ttl-expired"); /* overrides the advice for the details */
        break;
    case LOSS_ALL_REPLICAS_DOWN:
        print_all_replicas_down(history, replica);
        break;
    case LOSS_ONLY_REPLICA_DOWN:
        print_only_replica_down(history, replica);
        history_set_advice(history, "replicas-lost"); /* overrides the advice for the details */
        break;
    case LOSS_EVICTED:
        history_report(history, replica, "%s ran out of memory and evicted the job", replica->node);
        break;
    case LOSS_IN_TRANSIT:
        history_set_advice(history, history_is_at_most_once(history) ? "at-most-once" : "replicas-lost");
        history_print_missing_messages(history, "", FILTER(EVENT_SENT, HANDOFFS), history->events,
                                       history->end);
        break;
    }
}
