/* SPDX-License-Identifier: MIT */
#include "mockd/host/daemon/supervisor_guard.h"

#include "mockd/host/os/process_tree.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { POLL_NS = 50000000 };

/* Returns the supervisor's wait status. */
static int forward_signals(pid_t supervisor, pid_t test, const sigset_t *signals)
{
    int status = 0;

    while (waitpid(supervisor, &status, WNOHANG) == 0) {
        int number = sigtimedwait(signals, NULL, &(struct timespec){.tv_nsec = POLL_NS});

        /* PR_SET_PDEATHSIG is unsuitable, because it fires when the parent's thread exits. */
        if (getppid() != test)
            kill(supervisor, GUARD_ABANDON_SIGNAL);
        else if (number > 0 && number != SIGCHLD)
            kill(supervisor, number);
    }
    return status;
}

[[noreturn]] static void run_guard(pid_t supervisor, pid_t test, const sigset_t *signals,
                                   const char *service_name)
{
    int status = forward_signals(supervisor, test, signals);

    process_tree_kill_descendants();
    if (WIFEXITED(status))
        exit(WEXITSTATUS(status));

    printf("service %s was killed, because its supervisor died of signal %d (%s)\n", service_name,
           WTERMSIG(status), strsignal(WTERMSIG(status)));
    exit(EXIT_FAILURE);
}

/* Leaves the parent's process group, so that a SIGKILL for that group, as from timeout(1), spares us. */
static void become_reaper(void)
{
    setpgid(0, 0);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
}

int guard_start(struct guard *guard, pid_t test, const sigset_t *signals, const char *service_name)
{
    guard->pid = getpid();
    become_reaper();

    pid_t supervisor = fork();

    if (supervisor < 0)
        return errno;
    if (supervisor > 0)
        run_guard(supervisor, test, signals, service_name);

    become_reaper();
    return pipe2(guard->tripwire_fds, O_CLOEXEC) == 0 ? 0 : errno;
}

/* When one end of a pipe closes, the kernel signals the owner of the other. Either may be the first. */
void guard_set_group(const struct guard *guard, pid_t group)
{
    for (int i = 0; i < 2; i++) {
        fcntl(guard->tripwire_fds[i], F_SETOWN, -group);
        fcntl(guard->tripwire_fds[i], F_SETSIG, SIGKILL);
        fcntl(guard->tripwire_fds[i], F_SETFL, O_ASYNC);
    }
}
