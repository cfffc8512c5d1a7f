/* SPDX-License-Identifier: MIT */
/* Adds one job to the queue "mail" through an outbox, and runs the loop until its result is known.
 * Usage: [DISQUE_PASSWORD=...] add_mail NODES */
#include <disq/outbox.h>

#include <stdio.h>
#include <stdlib.h>

static int result = -1;

static void on_retry(void *base, struct disq_outbox *outbox, const struct disq_outbox_job *job, int rc)
{
    (void)base;
    (void)outbox;
    (void)rc;
    printf("retrying %s\n", job->body);
}

static void on_result(void *base, struct disq_outbox *outbox, const struct disq_outbox_job *job, int rc)
{
    (void)outbox;
    printf("%s: %s\n", job->body, rc == 0 ? "added" : disq_strerror(rc));
    result = rc;
    event_base_loopbreak(base);
}

int main(int argc, char **argv)
{
    struct event_base *base = event_base_new();
    const struct disq_options client_options = {.nodes = argc > 1 ? argv[1] : NULL,
                                                .password = getenv("DISQUE_PASSWORD")};
    struct disq *client = disq_new(&client_options);
    struct disq_outbox_options options = {
        .queue = "mail", .on_result = on_result, .on_retry = on_retry, .ctx = base};
    struct disq_outbox *outbox = disq_outbox_new(base, client, &options);
    struct disq_addjob_options job_options = {.replicate = 2, .retry_s = 60, .ttl_s = 7 * 24 * 3600};
    int rc = disq_outbox_add(outbox, "hello", 5, &job_options, NULL);

    event_base_loopexit(base, &(struct timeval){.tv_sec = 20}); /* the outbox itself never gives up */
    if (rc == 0)
        event_base_dispatch(base);
    else
        printf("hello: %s\n", disq_strerror(rc));

    disq_outbox_free(outbox); /* reports any remaining job as DISQ_CANCELLED */
    disq_free(client);
    event_base_free(base);
    return result != 0;
}
