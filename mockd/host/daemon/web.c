/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/web.h"

#include "mockd/base/lang/value.h"
#include "mockd/base/reply.h"
#include "mockd/harness/cluster/ledger/job_index.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/log_facts.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/why/why.h"
#include "mockd/harness/why/why_kills.h"
#include "mockd/host/daemon/web_state.h"
#include "mockd/host/os/host_time.h"
#include "mockd/mockd.h"

#include <inttypes.h>
#include <stdlib.h>

enum { BACKLOG_BYTES_MAX = 32 << 20 }; /* a backlog that exceeds this loses its older half */

/* What the event stream has carried lately. The pages poll it, each with a cursor: the position of the first
 * byte that it has yet to receive. */
struct web_backlog {
    struct buffer text;
    int64_t start; /* position of the first byte of `text` */
};

struct viewer {
    struct list_node in_list;
    struct http_response *response;
};

/* A step that was submitted from the web UI and is waiting for its reply. */
struct web_step {
    struct task task;
    struct http_response *response;
    struct mockd_conn *conn; /* connection to the control port */
    struct buffer reply;     /* reply bytes received so far */
};

static void send_page(void *instance, struct http_response *response, struct bytes body)
{
    http_response_write(response, (struct bytes){(const char *)page_html, page_size});
    http_response_end(response);
}

static void send_state(void *ctx, struct http_response *response, struct bytes body)
{
    const struct instance *instance = ctx;
    [[gnu::cleanup(buffer_fini)]] struct buffer json = {0};

    web_state_print(instance->cluster, &json);
    http_response_write(response, buffer_bytes(&json));
    http_response_end(response);
}

/* Writes text in the format of the event log, preceded by the facts about the jobs that it names. */
static void write_with_job_facts(struct http_response *response, const struct mockd *cluster,
                                 struct bytes text)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer facts = {0};

    log_facts_print_jobs(cluster->ledger->job_index, text, &facts);
    http_response_write(response, buffer_bytes(&facts));
    http_response_write(response, text);
}

static void send_diagnoses(void *ctx, struct http_response *response, struct bytes body)
{
    const struct instance *instance = ctx;
    [[gnu::cleanup(diagnosis_list_fini)]] struct diagnosis_list diagnoses = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer clients = {0};
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};

    why_explain_kills(instance->cluster, &diagnoses);
    why_explain_lost_and_duplicate_jobs(instance->cluster, &diagnoses);
    diagnosis_list_print(&diagnoses, DIAGNOSIS_FORMAT_LOG, &lines);
    log_facts_print_clients(&instance->cluster->log, buffer_bytes(&lines), &clients);
    http_response_write(response, buffer_bytes(&clients));
    write_with_job_facts(response, instance->cluster, buffer_bytes(&lines));
    http_response_end(response);
}

static void viewer_free(void *ctx)
{
    struct viewer *viewer = ctx;

    list_remove(&viewer->in_list);
    free(viewer);
}

static void write_recent_events(struct http_response *response, const struct mockd *cluster)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};

    log_facts_print_excerpt(cluster, CLUSTER_EVENTS_MAX, &lines);
    write_with_job_facts(response, cluster, buffer_bytes(&lines));
}

/* Sends the most recent events and subscribes the client to future ones. */
static void send_events(void *ctx, struct http_response *response, struct bytes body)
{
    struct instance *instance = ctx;
    struct viewer *viewer = xcalloc(1, sizeof(*viewer));

    viewer->response = response;
    list_append(&instance->viewers, &viewer->in_list);
    http_response_set_abort_cb(response, viewer_free, viewer);
    write_recent_events(response, instance->cluster);
}

/* Sends a line with the next cursor, and then the events after the cursor in `body`, or the most recent ones
 * if that is empty. Sends nothing if the backlog does not contain the cursor. */
static void send_updates(void *ctx, struct http_response *response, struct bytes body)
{
    struct instance *instance = ctx;

    if (instance->backlog == NULL) {
        instance->backlog = xcalloc(1, sizeof(*instance->backlog));

        /* No backlog grows by a byte per nanosecond, so this is beyond the cursors of all earlier ones. */
        instance->backlog->start = host_monotonic_us() * 1000;
    }

    struct bytes text = buffer_bytes(&instance->backlog->text);
    int64_t start = instance->backlog->start;
    int64_t end = start + (int64_t)text.size;
    int64_t cursor;
    char header[32];

    snprintf(header, sizeof(header), "%" PRId64 "\n", end);
    if (body.size == 0) {
        http_response_write(response, bytes_of(header));
        write_recent_events(response, instance->cluster);
    } else if (bytes_to_integer(body, &cursor) && start <= cursor && cursor <= end) {
        http_response_write(response, bytes_of(header));
        http_response_write(response, bytes_skip_prefix(text, (size_t)(cursor - start)));
    }
    http_response_end(response);
}

static void backlog_add(struct web_backlog *backlog, struct bytes lines)
{
    buffer_add_bytes(&backlog->text, lines);
    if (backlog->text.size > BACKLOG_BYTES_MAX) {
        buffer_consume(&backlog->text, BACKLOG_BYTES_MAX / 2);
        backlog->start += BACKLOG_BYTES_MAX / 2;
    }
}

void web_publish(struct instance *instance, const char *event)
{
    const struct ledger *ledger = instance->cluster->ledger;
    [[gnu::cleanup(buffer_fini)]] struct buffer lines = {0};

    /* A cluster logs its first event before it has a ledger or any viewers. */
    if (ledger == NULL)
        return;
    job_index_record_line(ledger->job_index, bytes_of(event));
    log_facts_print_changed_clients(&instance->cluster->log, &lines);

    if (instance->backlog != NULL || !list_is_empty(&instance->viewers)) {
        log_facts_print_jobs(ledger->job_index, bytes_of(event), &lines);
        buffer_printf(&lines, "%s\n", event);
    }
    if (instance->backlog != NULL)
        backlog_add(instance->backlog, buffer_bytes(&lines));
    LIST_FOR_EACH_SAFE (struct viewer, viewer, &instance->viewers, in_list)
        http_response_write(viewer->response, buffer_bytes(&lines));
}

void web_end_events(struct instance *instance)
{
    LIST_FOR_EACH_SAFE (struct viewer, viewer, &instance->viewers, in_list) {
        http_response_end(viewer->response);
        viewer_free(viewer);
    }

    if (instance->backlog != NULL)
        buffer_fini(&instance->backlog->text);
    free(instance->backlog);
    instance->backlog = NULL;
}

static void web_step_free(void *ctx)
{
    struct web_step *step = ctx;

    list_remove(&step->task.in_loop);
    mockd_close(step->conn);
    buffer_fini(&step->reply);
    free(step);
}

/* Collects the control port's reply. Once it is complete or the connection has closed, sends the HTTP
 * response and frees the step. */
static int64_t web_step_run(struct task *task)
{
    struct web_step *step = container_of(task, struct web_step, task);
    [[gnu::cleanup(buffer_fini)]] struct buffer text = {0};
    char bytes[4096];
    ssize_t size;

    while ((size = mockd_recv(step->conn, bytes, sizeof(bytes))) > 0)
        buffer_add(&step->reply, bytes, (size_t)size);

    struct bytes reply = buffer_bytes(&step->reply);
    bool is_incomplete = reply.size == 0 || reply_size(reply) == 0;

    if (size == MOCKD_AGAIN && is_incomplete)
        return TASK_WAITING;

    if (reply.size > 0)
        reply_print(reply, NULL, &text);
    else
        buffer_add_text(&text, "closed");
    http_response_write(step->response, buffer_bytes(&text));
    http_response_end(step->response);

    web_step_free(step);
    return TASK_DONE;
}

/* Runs the step in the request body and responds with its reply, formatted in scenario syntax. */
static void run_step(void *ctx, struct http_response *response, struct bytes body)
{
    struct instance *instance = ctx;
    struct web_step *step = xcalloc(1, sizeof(*step));
    [[gnu::cleanup(buffer_fini)]] struct buffer request = {0};

    *step = (struct web_step){
        .task.run = web_step_run, .response = response, .conn = control_connect(instance->control)};
    list_init(&step->task.in_loop);
    http_response_set_abort_cb(response, web_step_free, step);

    /* Send the whole step to the control port as a single argument. */
    reply_bulk_array(&request, &body, 1);
    mockd_send(step->conn, request.data, request.size);

    loop_start_task(instance->loop, &step->task);
}

/* /step requires a content type that HTML forms cannot send, which prevents cross-site request forgery. */
static const struct http_resource resources[] = {
    {"/", NULL, "text/html; charset=utf-8", send_page},
    {"/events", NULL, "text/plain; charset=utf-8", send_events},
    {"/updates", "application/x-mockd-cursor", "text/plain; charset=utf-8", send_updates},
    {"/state", NULL, "application/json", send_state},
    {"/diagnoses", NULL, "text/plain; charset=utf-8", send_diagnoses},
    {"/step", "application/x-mockd-step", "text/plain; charset=utf-8", run_step},
    {0},
};

bool web_start(struct instance *instance, char error[NODE_PORTS_ERROR_SIZE])
{
    const struct settings *settings = instance->settings;
    const struct http_site site = {settings->web_hosts, resources, instance};

    instance->web = http_server_new(instance->loop, settings->control_hosts, settings->web_port, &site, error,
                                    NODE_PORTS_ERROR_SIZE);
    return instance->web != NULL;
}
