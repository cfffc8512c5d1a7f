/* SPDX-License-Identifier: MIT */
/* Answers a test's questions about a served cluster. */
#include "mockd/harness/control/fixture_queries.h"
#include "mockd/harness/control/queries.h"
#include "mockd/harness/report/failure_report.h"
#include "mockd/harness/steps/step.h"
#include "mockd/host/c_test/serve_state.h"
#include "mockd/host/net/meter.h"

#include <assert.h>

struct job_query {
    const char *queue;
    const char *body; /* NULL matches any body */
    int64_t count;
};

static void count_outstanding(void *ctx, struct mockd *cluster)
{
    struct job_query *query = ctx;

    query->count = jobs_count_outstanding(cluster, query->queue, query->body);
}

int64_t mockd_server_count_outstanding(struct mockd_server *server, const char *queue, const char *body)
{
    METER_PAUSE(METER_FREE);
    struct job_query query = {.queue = queue, .body = body};
    int rc = 0;

    assert(queue != NULL);
    if (server->attachment != NULL)
        return attached_count_outstanding(server, queue, body);

    /* A request wakes the event loop, which would spin in real time if `done` made one in each iteration. */
    if (server->options.base != NULL)
        count_outstanding(&query, server->cluster);
    else
        rc = mockd_server_call(server, count_outstanding, &query);
    return rc != 0 ? rc : query.count;
}

static void write_report(void *report, struct mockd *cluster)
{
    failure_report_write(cluster, report);
}

char *mockd_server_report(struct mockd_server *server)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer report = {0};

    if (server->attachment != NULL)
        attached_write_report(server, &report);
    else
        mockd_server_call(server, write_report, &report);

    /* The caller frees the result, so libc has to allocate it; see meter_heap.c. */
    return report.data != NULL ? strdup(report.data) : NULL;
}

int mockd_server_port(const struct mockd_server *server, int node)
{
    if (server->attachment == NULL)
        return mockd_node_port(server->cluster, node);
    return node >= 0 && node < server->options.cluster.nodes ? server->attachment->ports[node] : -1;
}

size_t mockd_internal_get_shown_size(const struct mockd_server *server, const char *script)
{
    return fixture_get_shown_size(server->options.cluster.nodes,
                                  (struct bytes){script, strcspn(script, "\r\n")});
}

void mockd_internal_announce_real(const struct mockd_server *server)
{
    static bool has_announced;

    /* A sweep says it in its own report. */
    if (has_announced || server->attachment != NULL || mockd_real_version(server->cluster) == NULL)
        return;

    has_announced = true;
    fflush(stdout);
    fprintf(stderr, REAL_NOTICE "%s\n", mockd_real_version(server->cluster));
}
