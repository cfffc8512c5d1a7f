/* SPDX-License-Identifier: MIT */
/* Runs a program behind the fault proxy that `scn sweep --spawn SPAWN` uses. DISQUE_CONTROL is set to the
 * address of the proxy's control port. Usage: behind_proxy SPAWN PROGRAM [ARG...] */
#include "scenarios/scn/runner/subprocess.h"
#include "scenarios/scn/sweep/server.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>

int main(int argc, char **argv)
{
    struct server server;
    struct buffer error = {0};
    struct subprocess command = {0};
    int status = 2;

    if (argc < 3)
        return 2;
    if (!server_start(&server, argv[1], &error)) {
        fprintf(stderr, "%s\n", error.data);
        return 1;
    }
    setenv("DISQUE_CONTROL", server.control, true);
    if (subprocess_start(&command, argv + 2, true) == 0) {
        waitid(P_PID, (id_t)command.supervisor, &(siginfo_t){0}, WEXITED | WNOWAIT);
        subprocess_has_exited(&command);
        if (command.exit_info->error == 0 && WIFEXITED(command.exit_info->status))
            status = WEXITSTATUS(command.exit_info->status);
    }
    subprocess_fini(&command);
    server_stop(&server);
    return status;
}
