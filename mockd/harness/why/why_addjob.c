/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/why_addjob.h"

#include "mockd/base/lang/passwords.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/model/sim/bus.h"

/* ---- Jobs that were added twice ---- */

/* Each lost ADDJOB reply requires a scan of the log, so this limit avoids quadratic running time. */
enum { LOST_REPLIES_MAX = 100 };

static bool requests_equal(const struct log_event *request, const struct log_event *other)
{
    if (request->argc != other->argc)
        return false;

    for (size_t i = 0; i < request->argc; i++) {
        if (!bytes_equal(request->argv[i], other->argv[i]))
            return false;
    }
    return true;
}

static bool is_creation_by_addjob(const struct log_event *event)
{
    /* Only the state change that creates a replica names the queue. */
    return event->kind == EVENT_JOB && event->queue.data != NULL && is_one_of(event->by, "ADDJOB");
}

/* Returns the event, such as a new request or a disconnection, at which the client stopped waiting for the
 * reply to the ADDJOB at `creation`. Returns NULL if the client received the reply or is still waiting. */
static const struct log_event *find_abandonment(const struct job_history *history,
                                                const struct log_event *creation)
{
    for (const struct log_event *event = creation + 1; event < history->end; event++) {
        if (!is_same_client(event, creation))
            continue;
        if (event->kind == EVENT_REQUEST || event->kind == EVENT_CLIENT)
            return event;
        if (event->delivery == DELIVERY_DONE)
            return NULL;
    }
    return NULL;
}

/* Looks for a resend of `addjob` at or after `since`, and returns the event in which the resend created a
 * job. Returns NULL if there was no resend, or if the node had already discarded the job `first_id`. */
static const struct log_event *find_second_job(const struct job_history *history,
                                               const struct log_event *addjob, const char *first_id,
                                               const struct log_event *since)
{
    /* A node discards a new job if the client disconnects or ADDJOB times out during replication. */
    const struct log_filter discard = FILTER(EVENT_JOB, .by = "closed timeout");

    for (const struct log_event *event = since; event < history->end; event++) {
        if (log_event_matches(event, &discard) && strcmp(event->job, first_id) == 0)
            return NULL;
        if (!is_creation_by_addjob(event))
            continue;

        /* Work back from the job to its request, because a resend can fail without creating a job. */
        const struct log_event *request =
            log_find_last(since, event, FILTER(EVENT_REQUEST, .from = event->from));

        if (request != NULL && requests_equal(request, addjob))
            return event;
    }
    return NULL;
}

void why_note_resent_job(const struct job_history *history, const struct log_event *creation, int64_t now_us,
                         int *lost_replies, struct diagnosis_list *out)
{
    const struct log_event *addjob;
    const struct log_event *abandoned;
    const struct log_event *second;

    if (*lost_replies > LOST_REPLIES_MAX)
        return;
    if (!is_creation_by_addjob(creation))
        return;

    addjob = history_find_request(history, creation, "ADDJOB");
    if (addjob == NULL || addjob->result == REQUEST_REJECTED)
        return;

    abandoned = find_abandonment(history, creation);
    if (abandoned == NULL)
        return;

    history_clear(history);
    (*lost_replies)++;
    if (*lost_replies > LOST_REPLIES_MAX) {
        history_report(history, creation,
                       "more ADDJOB replies were lost, but only the first %d were checked for a resend",
                       LOST_REPLIES_MAX);
        diagnosis_list_add_note(out, creation->from, history->out, history->citations);
        return;
    }

    second = find_second_job(history, addjob, creation->job, abandoned);
    if (second == NULL)
        return;

    history_print_lost_reply(history, creation, abandoned);
    history_report(history, second, ", and %s then added an identical job: %s (%.*f s ago)", second->from,
                   second->job, SECONDS(now_us - second->at_us));
    diagnosis_list_add_note(out, creation->from, history->out, history->citations);
}

/* ---- Jobs that were never added ---- */

/* Positions of the arguments in "ADDJOB queue body timeout [options]". */
enum { ARG_QUEUE = 1, ARG_BODY };

/* Even if every byte is escaped, a body of this size leaves room for the cause in a line of the summary. */
enum { SHOWN_BODY_SIZE_MAX = 40 };

/* Returns the part of an argument that the log keeps. */
static struct bytes get_logged_part(struct bytes argument)
{
    return (struct bytes){argument.data, argument.size < EVENT_WORD_SIZE ? argument.size : EVENT_WORD_SIZE};
}

/* Adds a job to the set. Returns false if one with the same queue and body was already there. */
static bool job_set_add(struct table *set, struct bytes queue, struct bytes body)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer key = {0};

    buffer_add_quoted(&key, get_logged_part(queue), SIZE_MAX); /* the quotes separate it from the body */
    buffer_add_bytes(&key, get_logged_part(body));

    return table_add_key(set, buffer_bytes(&key));
}

/* Returns true if the node rejected an ADDJOB because of the request itself or a limit that a client set. A
 * correct producer may give up after such an error, which has a note of its own. */
static bool producer_may_give_up(const struct job_history *history, const struct log_event *addjob)
{
    static const char *const errors[] = {"-ERR", "-NOAUTH", "-MAXLEN", "-PAUSED"};
    const struct log_event *reply = addjob + 1; /* these errors are immediate */

    if (addjob->result != REQUEST_REJECTED || reply == history->end || reply->kind != EVENT_REPLY)
        return false;

    for (size_t i = 0; i < ARRAY_LEN(errors); i++) {
        if (bytes_has_prefix(bytes_of(reply->text), errors[i]))
            return true;
    }
    return false;
}

struct unadded_jobs {
    const struct log_event *addjob; /* the earliest of these jobs' last attempts, or NULL */
    const struct log_event *latest; /* and the latest */
    size_t count;
};

static struct unadded_jobs find_unadded_jobs(const struct job_history *history, const struct ledger *ledger)
{
    struct unadded_jobs unadded = {0};
    [[gnu::cleanup(table_fini)]] struct table seen = {0};

    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list) {
        if (job->state != LEDGER_NOT_ADDED)
            job_set_add(&seen, buffer_bytes(&job->queue->name), ledger_job_body(job));
    }

    /* Searching backward finds the last attempt to add each of the other jobs. */
    for (const struct log_event *next = history->end; next > history->events; next--) {
        const struct log_event *addjob = next - 1;

        if (addjob->argc <= ARG_BODY || !is_one_of(addjob->word, "ADDJOB"))
            continue;
        if (!job_set_add(&seen, addjob->argv[ARG_QUEUE], addjob->argv[ARG_BODY]))
            continue;

        /* A request that no node has read may yet succeed. */
        if (addjob->kind == EVENT_UNREAD)
            continue;
        if (producer_may_give_up(history, addjob))
            continue;

        if (unadded.latest == NULL)
            unadded.latest = addjob;
        unadded.addjob = addjob;
        unadded.count++;
    }

    return unadded;
}

static void note_unadded_jobs(const struct job_history *history, struct unadded_jobs unadded, int64_t now_us)
{
    const struct log_event *addjob = unadded.addjob;
    size_t others = unadded.count - 1;

    request_print_redacted(addjob->argv, ARG_BODY, history->out); /* the words before the body */
    buffer_consume(history->out, strlen(" "));
    history_printf(history, " ");
    buffer_add_quoted(history->out, addjob->argv[ARG_BODY], SHOWN_BODY_SIZE_MAX);
    history_printf(history, " never succeeded");
    if (others > 0) {
        history_printf(history, " (nor did %zu other%s, most recently %.*f s ago)", others,
                       others == 1 ? "" : "s", SECONDS(now_us - unadded.latest->at_us));
    }
    history_printf(history, ": ");

    if (request_was_executed(addjob))
        history_report(history, addjob, "the job disappeared before its ID was returned");
    else
        history_print_unexecuted_request(history, addjob);
    history_printf(history, " (last sent %.*f s ago)", SECONDS(now_us - addjob->at_us));
}

/* Returns true if the ledger has the body of every job that was ever added. */
static bool has_all_bodies(const struct ledger *ledger)
{
    if (!ledger_has_all_records(ledger))
        return false;

    LIST_FOR_EACH (const struct ledger_job, job, &ledger->jobs, in_list) {
        if (job->state != LEDGER_NOT_ADDED && job->body == NULL)
            return false;
    }
    return true;
}

void why_explain_unadded_jobs(const struct mockd *cluster, struct diagnosis_list *out)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer citations = {0};
    const struct job_history history = history_of_log(&cluster->log, &text, &citations);
    struct unadded_jobs unadded;

    /* Only a complete ledger proves that a job was never added, and other processes do not report to it. */
    if (!has_all_bodies(cluster->ledger) || cluster->bus->remote_count > 0)
        return;

    unadded = find_unadded_jobs(&history, cluster->ledger);
    if (unadded.count == 0)
        return;

    note_unadded_jobs(&history, unadded, mockd_now_us(cluster));
    diagnosis_list_add_note(out, unadded.addjob->from, &text, &citations);
}
