/* SPDX-License-Identifier: MIT */
/* Adds a job for each line of standard input, pipelining the requests in batches of 100.
 * Usage: producer NODES QUEUE <LINES */
#include <disq/disq.h>

#include <stdio.h>
#include <string.h>

enum { BATCH_SIZE = 100 };

/* Finishes all pending calls and returns the number that failed. Never retries, to avoid duplicates. */
static int collect_results(struct disq *client, int *added)
{
    char id[DISQ_ID_LEN + 1];
    int failures = 0;

    while (disq_pending(client) > 0) {
        int rc;

        disq_wait(client);
        rc = disq_finish_id(client, id);
        if (rc == 0) {
            (*added)++;
        } else {
            fprintf(stderr, "producer: %s: %s\n", disq_error_name(rc), disq_error_text(client));
            failures++;
        }
    }
    return failures;
}

int main(int argc, char **argv)
{
    const struct disq_options options = {.nodes = argc > 1 ? argv[1] : NULL, .start_in_order = true};
    struct disq *client = disq_new(&options);
    const char *queue = argc > 2 ? argv[2] : "mail";
    char line[4096];
    int added = 0;
    int failures = 0;
    int rc = 0;

    while (rc == 0 && fgets(line, sizeof(line), stdin) != NULL) {
        rc = disq_addjob_start(client, queue, line, strcspn(line, "\n"), NULL);
        if (rc != 0)
            fprintf(stderr, "producer: %s\n", disq_error_text(client));
        if (disq_pending(client) == BATCH_SIZE)
            failures += collect_results(client, &added);
    }
    failures += collect_results(client, &added);

    printf("%d jobs added to %s\n", added, queue);
    disq_free(client);
    return rc != 0 || failures > 0;
}
