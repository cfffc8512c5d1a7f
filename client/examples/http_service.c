/* SPDX-License-Identifier: MIT */
/* The functions of an HTTP service that adds a job for each POST, and answers once its outbox knows the
 * result. Link them with disq, libevent_core and libevent_extra.
 *
 * To shut down, first refuse new requests with evhttp_set_gencb(http, on_request, NULL). After
 * disq_outbox_free, run the loop for another second to send the last answers. */
#include <disq/outbox.h>

#include <event2/buffer.h>
#include <event2/http.h>
#include <signal.h>

/* Call this before you run the loop. Returns NULL if disq_outbox_new does. */
struct disq_outbox *start_service(struct event_base *base, struct evhttp *http, struct disq *client);

static void answer_request(void *ctx, struct disq_outbox *outbox, const struct disq_outbox_job *job, int rc)
{
    (void)ctx;
    (void)outbox;
    if (rc == 0)
        evhttp_send_reply(job->ctx, HTTP_OK, "OK", NULL);
    else
        evhttp_send_error(job->ctx, HTTP_INTERNAL, job->may_exist ? "Job may exist" : "Job not added");
}

static void on_request(struct evhttp_request *request, void *outbox)
{
    enum { MAX_WAITING_REQUESTS = 500 }; /* each holds a socket, so stay well below ulimit -n */
    const struct disq_addjob_options options = {.replicate = 2, .retry_s = 60, .ttl_s = 7 * 24 * 3600};
    struct evbuffer *body = evhttp_request_get_input_buffer(request);
    int rc = DISQ_BACKLOG_FULL;

    if (disq_outbox_pending(outbox) < MAX_WAITING_REQUESTS)
        rc = disq_outbox_add(outbox, evbuffer_pullup(body, -1), evbuffer_get_length(body), &options, request);
    if (rc != 0)
        evhttp_send_error(request, HTTP_SERVUNAVAIL, "Job not added"); /* answer_request will not run */
}

struct disq_outbox *start_service(struct event_base *base, struct evhttp *http, struct disq *client)
{
    const struct disq_outbox_options options = {.queue = "mail", .on_result = answer_request};
    struct disq_outbox *outbox = disq_outbox_new(base, client, &options);

    signal(SIGPIPE, SIG_IGN); /* otherwise, answering a caller that has disconnected can kill the process */
    evhttp_set_allowed_methods(http, EVHTTP_REQ_POST);
    evhttp_set_timeout(http, 10);               /* closes a connection that has been idle for 10 s */
    evhttp_set_max_body_size(http, 100 * 1000); /* a job of several megabytes would stall all callers */
    evhttp_set_gencb(http, on_request, outbox);
    return outbox;
}
