/* SPDX-License-Identifier: MIT */
/* Functions that add a batch of jobs to the queue "mail". They pipeline 100 jobs or about 1 MB at a time,
 * because Disque slows down if more is pending on a connection. They resend a chunk's failed jobs one by one,
 * and stop at the first that still fails. */
#include <disq/disq.h>

#include <stdio.h>
#include <string.h>

/* Replace this declaration with the function in producer.c. */
int add_with_retry(struct disq *client, const char *queue, const char *body, size_t size);

/* Returns 0 once every job has been added. After an error, is_added[i] is false if bodies[i] may be missing.
 * The client must have no pending calls. */
int add_all(struct disq *client, const char *const *bodies, size_t count, bool *is_added);

enum { MAX_CHUNK_JOBS = 100, MAX_CHUNK_BYTES = 1000 * 1000 };

/* Starts the calls of the chunk that begins at bodies[first]. Returns the index after its last job. */
static size_t start_chunk(struct disq *client, const char *const *bodies, size_t first, size_t count)
{
    const struct disq_addjob_options options = {.replicate = 2, .retry_s = 60, .ttl_s = 7 * 24 * 3600};
    size_t end = first;
    size_t bytes = 0;

    while (end < count && end - first < MAX_CHUNK_JOBS && bytes < MAX_CHUNK_BYTES) {
        const char *body = bodies[end++];

        if (disq_addjob_start(client, "mail", body, strlen(body), &options) != 0)
            break; /* this job stays in the chunk without a call, so add_with_retry will send it */
        bytes += strlen(body);
    }
    return end;
}

/* Waits for a chunk's calls, and records their results starting at is_added[first]. */
static void finish_chunk(struct disq *client, size_t first, bool *is_added)
{
    const int64_t deadline_us = disq_now_us(client) + 30 * 1000000;

    for (size_t i = first; disq_pending(client) > 0; i++) {
        disq_wait(client); /* calls finish in the order in which they started */
        is_added[i] = disq_finish(client) == 0;
        if (is_added[i])
            continue;

        fprintf(stderr, "first attempt at job %zu failed: %s\n", i, disq_error_text(client));
        if (disq_now_us(client) >= deadline_us)
            disq_cancel(client); /* the remaining calls could otherwise time out one after another */
    }
}

int add_all(struct disq *client, const char *const *bodies, size_t count, bool *is_added)
{
    size_t first = 0;

    for (size_t i = 0; i < count; i++)
        is_added[i] = false;
    if (disq_pending(client) > 0)
        return DISQ_INVALID;

    while (first < count) {
        size_t end = start_chunk(client, bodies, first, count);

        finish_chunk(client, first, is_added);
        for (size_t i = first; i < end; i++) {
            int rc = is_added[i] ? 0 : add_with_retry(client, "mail", bodies[i], strlen(bodies[i]));

            if (rc != 0)
                return rc;
            is_added[i] = true;
        }
        first = end;
    }
    return 0;
}
