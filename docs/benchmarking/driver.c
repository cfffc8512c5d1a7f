/* SPDX-License-Identifier: MIT */
/* Runs ./mailer until it has acknowledged JOBS jobs. usage: driver JOBS */
#include <mockd/serve.h>
#include <stdio.h>

int main(int argc, char **argv)
{
    const struct mockd_serve_options options = {.cluster.nodes = 3};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    char address[32];
    char workload[200];
    char error[300];

    if (argc != 2 || server == NULL)
        return 1;
    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));

    /* Replication could time out under valgrind, and the service does the same work without it. */
    snprintf(workload, sizeof(workload),
             "produce A queue=mail count=%s replicate=1\n"
             "drain mail added=%s",
             argv[1], argv[1]);

    const char *command[] = {"./mailer", address, NULL};
    const struct mockd_service service = {.name = "mailer", .argv = command};
    int rc = mockd_server_start_service(server, &service, error, sizeof(error));

    if (rc == 0)
        rc = mockd_server_step(server, workload, NULL);
    else
        fprintf(stderr, "%s\n", error);
    return mockd_server_free(server) != 0 || rc != 0;
}
