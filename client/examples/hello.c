/* SPDX-License-Identifier: MIT */
/* Adds a job, then fetches and acknowledges it. Usage: hello NODES */
#include <disq/disq.h>

#include <stdio.h>

int main(int argc, char **argv)
{
    const struct disq_options options = {.nodes = argc > 1 ? argv[1] : NULL, .start_in_order = true};
    struct disq *client = disq_new(&options);
    struct disq_job *job = NULL;
    int rc = disq_addjob(client, "mail", "hello", 5, NULL, NULL);

    if (rc == 0)
        rc = disq_getjob(client, "mail", NULL, &job);
    if (job != NULL)
        rc = disq_ackjob(client, &job->id, 1, NULL);

    if (rc != 0)
        puts(disq_error_text(client));
    else
        puts(job != NULL ? job->body : "no job received");

    disq_job_list_free(client, job);
    disq_free(client);
    return rc != 0;
}
