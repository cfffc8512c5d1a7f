/* SPDX-License-Identifier: MIT */
#include "client/worker/warnings.h"
#include "client/state/pool.h"

#define STALL_US INT64_C(60000000)

void disq_warn_of_redelivery(struct disq_worker *worker, const struct disq_job *job)
{
    const struct disq *client = worker->client;

    if (worker->options.max_deliveries != 0 || client->now_us < worker->warn_of_redelivery_at_us)
        return;

    worker->warn_of_redelivery_at_us = client->now_us + DISQ_REPORT_INTERVAL_US;
    disq_report(client,
                "disq worker: job %s has been delivered %" PRId64 " times, and will be deleted when its TTL "
                "ends; set max_deliveries and dead_queue to keep such jobs\n",
                job->id, disq_job_count_deliveries(job));
}

/* Returns the oldest call in progress if it has been sent and can never time out, or else NULL. */
static const struct disq_call *find_unlimited_call(const struct disq *client)
{
    const struct disq_call *call = client->oldest_active;

    if (call == NULL || call->timeout_ms != DISQ_NO_TIMEOUT)
        return NULL;

    for (const struct disq_request *request = call->requests; request != NULL; request = request->next) {
        if (request->state == DISQ_REQUEST_SENT)
            return call;
    }
    return NULL;
}

void disq_warn_of_stall(struct disq_worker *worker)
{
    const struct disq *client = worker->client;
    const struct held *oldest = worker->in_state[HELD_PENDING].first;
    const struct disq_call *call = find_unlimited_call(client);
    int64_t job_us = oldest != NULL ? client->now_us - oldest->started_at_us : 0;
    int64_t call_us = call != NULL ? client->now_us - call->started_at_us : 0;
    int64_t longest_us = disq_max(job_us, call_us);

    if (longest_us < STALL_US) {
        worker->warn_of_stall_at_us = client->now_us + STALL_US - longest_us;
        return;
    }

    worker->warn_of_stall_at_us = client->now_us + DISQ_REPORT_INTERVAL_US;
    if (call_us >= STALL_US) {
        disq_report(client, "disq worker: %s has been waiting for its reply for %" PRId64 " s\n",
                    call->command->name, call_us / 1000000);
    } else {
        disq_report(client, "disq worker: job %s has been waiting for disq_worker_done for %" PRId64 " s\n",
                    oldest->job->id, job_us / 1000000);
    }
}

void disq_warn_of_unreachable_node(struct disq_worker *worker, const struct disq_node *node)
{
    const struct disq *client = worker->client;
    const char *address = disq_node_address(node);

    if (client->now_us < worker->warn_of_node_at_us)
        return;

    worker->warn_of_node_at_us = client->now_us + DISQ_REPORT_INTERVAL_US;
    disq_report(client,
                "disq worker: cannot check %s for waiting jobs, although the cluster lists it as healthy\n",
                address != NULL ? address : node->id);
}
