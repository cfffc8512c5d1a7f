/* SPDX-License-Identifier: MIT */
/* Runs ./mailer until it has acknowledged JOBS jobs. usage: driver JOBS */
#define _DEFAULT_SOURCE 1 /* declares kill, even with -std=c11 */

#include <mockd/serve.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    const struct mockd_serve_options options = {.cluster.nodes = 3};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    char address[32];
    char workload[200];

    if (argc != 2 || server == NULL)
        return 1;
    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));

    /* Replication could time out under valgrind, and the service does the same work without it. */
    snprintf(workload, sizeof(workload),
             "produce A queue=mail count=%s replicate=1\n"
             "drain mail added=%s",
             argv[1], argv[1]);

    pid_t service = fork();

    if (service < 0)
        return 1;
    if (service == 0) {
        execl("./mailer", "mailer", address, (char *)NULL);
        perror("cannot run the service");
        _exit(127);
    }

    int rc = mockd_server_step(server, workload, NULL);

    kill(service, SIGTERM);
    waitpid(service, NULL, 0);
    return mockd_server_free(server) != 0 || rc != 0;
}
