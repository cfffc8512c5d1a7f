/* SPDX-License-Identifier: MIT */
/* Adds, fetches and acknowledges a job in a simulated cluster, then runs a step on a threaded server. */
#include <mockd/lab.h>

#include <stdio.h>

static int run_threaded_server(void)
{
    struct mockd_server *server = mockd_serve(NULL, NULL, 0);
    int rc = server != NULL ? mockd_server_step(server, "crash A", NULL) : MOCKD_FAILED;

    return mockd_server_free(server) != 0 || rc != 0;
}

int main(void)
{
    struct mockd_lab *lab = mockd_lab_new(&(struct mockd_options){.nodes = 3, .seed = 7});
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    struct disq_job *job = NULL;
    int rc = disq_addjob(client, "mail", "hello", 5, NULL, NULL);

    if (rc == 0)
        rc = disq_getjob(client, "mail", NULL, &job);
    if (rc == 0)
        rc = disq_ackjob(client, &job->id, 1, NULL);
    puts(rc == 0 ? job->body : disq_strerror(rc));
    disq_job_list_free(client, job);
    disq_free(client);
    return mockd_lab_free(lab) != 0 || rc != 0 || run_threaded_server() != 0;
}
