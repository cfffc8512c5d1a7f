/* SPDX-License-Identifier: MIT */
#include "mockd/server/web.h"

#include "mockd/base/reply.h"
#include "mockd/base/value.h"
#include "mockd/conn/loop.h"
#include "mockd/mockd.h"

#include <inttypes.h>
#include <stdlib.h>

/* A page that is open. It gets the events of this cluster. */
struct viewer {
    struct list_node in_list;
    struct http_answer *answer;
};

/* A step that a page has sent, and which has no reply yet. */
struct web_step {
    struct task task;
    struct http_answer *answer;
    struct mockd_conn *conn; /* the page's connection to the control port */
    struct buffer reply;     /* the part of a reply that has arrived */
};

static void send_page(void *service, struct http_answer *answer, struct bytes posted)
{
    http_answer_add(answer, (struct bytes){(const char *)page_html, page_size});
    http_answer_end(answer);
}

/* ---- Events ---- */

static void viewer_free(void *ctx)
{
    struct viewer *viewer = ctx;

    list_remove(&viewer->in_list);
    free(viewer);
}

/* Sends the last events. */
static void send_events(void *ctx, struct http_answer *answer, struct bytes posted)
{
    struct service *service = ctx;
    const struct log *log = &service->cluster->log;
    struct viewer *viewer = xcalloc(1, sizeof(*viewer));
    struct buffer lines = {0};

    viewer->answer = answer;
    list_append(&service->viewers, &viewer->in_list);
    http_answer_watch(answer, viewer_free, viewer);
    log_print_whole(log, CLUSTER_EVENTS_MAX, '\n', &lines);
    http_answer_add(answer, buffer_bytes(&lines));
    buffer_fini(&lines);
}

/* For a new cluster the answers end, and the pages ask again. */
void web_publish(struct service *service, const char *event)
{
    LIST_FOR_EACH_SAFE (struct viewer, viewer, &service->viewers, in_list) {
        if (event != NULL) {
            http_answer_add(viewer->answer, bytes_of(event));
            http_answer_add(viewer->answer, bytes_of("\n"));
        } else {
            http_answer_end(viewer->answer);
            viewer_free(viewer);
        }
    }
}

/* ---- Steps ---- */

static void web_step_free(void *ctx)
{
    struct web_step *step = ctx;

    list_remove(&step->task.in_loop);
    mockd_close(step->conn);
    buffer_fini(&step->reply);
    free(step);
}

static int64_t web_step_run(struct task *task)
{
    struct web_step *step = container_of(task, struct web_step, task);
    struct buffer text = {0};
    char bytes[4096];
    ssize_t size;

    while ((size = mockd_recv(step->conn, bytes, sizeof(bytes))) > 0)
        buffer_add(&step->reply, bytes, (size_t)size);
    if (size == MOCKD_AGAIN && (step->reply.size == 0 || reply_size(buffer_bytes(&step->reply)) == 0))
        return TASK_WAITS; /* more will come */
    if (step->reply.size > 0)
        reply_print(buffer_bytes(&step->reply), NULL, &text);
    else
        buffer_add_text(&text, "closed");
    http_answer_add(step->answer, buffer_bytes(&text));
    http_answer_end(step->answer);
    buffer_fini(&text);
    web_step_free(step);
    return TASK_OVER;
}

/* The answer is the reply as a scenario has it. */
static void run_step(void *ctx, struct http_answer *answer, struct bytes posted)
{
    struct service *service = ctx;
    struct web_step *step = xcalloc(1, sizeof(*step));
    struct buffer request = {0};

    *step = (struct web_step){
        .task.run = web_step_run, .answer = answer, .conn = control_connect(service->control)};
    list_init(&step->task.in_loop);
    http_answer_watch(answer, web_step_free, step);
    reply_bulks(&request, &posted, 1);
    mockd_send(step->conn, request.data, request.size);
    buffer_fini(&request);
    loop_start_task(service->loop, &step->task);
}

/* No form can send the content type of a step. */
static const struct http_resource resources[] = {
    {"/", NULL, "text/html; charset=utf-8", send_page},
    {"/events", NULL, "text/plain; charset=utf-8", send_events},
    {"/step", "application/x-mockd-step", "text/plain; charset=utf-8", run_step},
    {0},
};

bool web_start(struct service *service, char error[NODE_PORTS_ERROR_SIZE])
{
    const struct settings *settings = service->settings;
    const struct http_site site = {settings->web_hosts, resources, service};

    service->web = http_new(service->loop, settings->control_hosts, settings->web_port, &site, error,
                            NODE_PORTS_ERROR_SIZE);
    return service->web != NULL;
}
