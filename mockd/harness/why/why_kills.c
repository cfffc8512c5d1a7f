/* SPDX-License-Identifier: MIT */
#include "mockd/harness/why/why_kills.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/why/history_requests.h"
#include "mockd/harness/why/log_filter.h"

static bool is_executed_ack(const struct log_event *request)
{
    return request_was_executed(request) && is_one_of(request->word, "ACKJOB FASTACK") && request->argc > 1;
}

/* Returns the request that `hit` killed or the one before it, if that is an acknowledgment, or else NULL. */
static const struct log_event *find_ack_before_kill(const struct job_history *history,
                                                    const struct log_event *hit)
{
    const struct log_event *request = history_find_request(history, hit, NULL);

    if (request == NULL || is_executed_ack(request))
        return request;

    /* A worker that has turned to another job has finished the last one. */
    if (is_one_of(request->word, "GETJOB ACKJOB FASTACK"))
        return NULL;

    const struct log_event *previous = history_find_request(history, request, NULL);

    if (previous == NULL || !is_executed_ack(previous))
        return NULL;

    /* A later connection can have the same label. */
    const struct log_filter reconnect = FILTER(EVENT_CLIENT, "connected", .from = hit->from);

    return log_find_first(previous, request, reconnect) == NULL ? previous : NULL;
}

static void note_kill(const struct mockd *cluster, const struct job_history *history,
                      const struct log_event *hit, struct diagnosis_list *out)
{
    const struct supervised_service *service =
        services_find(&cluster->services, cluster_conn_name(hit->from));
    const struct log_event *request = find_ack_before_kill(history, hit);

    if (service == NULL || request == NULL)
        return;

    history_clear(history);
    history_cite(history, request);
    history_report(history, hit, "service %s was killed after it acknowledged %.*s%s, ", service->name,
                   BYTES_ARG(request->argv[1]), request->argc > 2 ? " and other jobs" : "");
    history_printf(history, "so any work that it had left for after the acknowledgment is lost");
    diagnosis_list_add_note(out, hit->from, history->out, history->citations);
}

void why_explain_kills(const struct mockd *cluster, struct diagnosis_list *out)
{
    if (list_is_empty(&cluster->services.list))
        return;

    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer citations = {0};
    const struct job_history history = history_of_log(&cluster->log, &text, &citations);

    LIST_FOR_EACH (const struct supervised_service, service, &cluster->services.list, in_list) {
        if (service->own_exit_count == 0)
            continue;
        text.size = 0;
        service_print_own_exits(service, &text);
        diagnosis_list_add_note(out, service->name, &text, NULL);
    }

    for (const struct log_event *event = history.events; event < history.end; event++) {
        if (log_event_is_kill(event))
            note_kill(cluster, &history, event, out);
    }
}
