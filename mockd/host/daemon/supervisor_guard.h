/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_SUPERVISOR_GUARD_H
#define MOCKD_HOST_DAEMON_SUPERVISOR_GUARD_H

/* Keeps a service from outliving a supervisor that gets SIGKILL.
 *
 * `mockd supervise` is two processes: the guard, which the test starts, and its child, the supervisor. Both
 * adopt the service's orphans, so if either dies, the other can find and kill all of its processes. If both
 * die together, as after `pkill -9 mockd`, the kernel still kills the service's process group. */

#include <signal.h>
#include <sys/types.h>

/* The guard sends this to the supervisor once the test has gone. */
enum { GUARD_ABANDON_SIGNAL = SIGUSR1 };

struct guard {
    pid_t pid;
    int tripwire_fds[2]; /* a pipe that only the supervisor holds, and that is never used */
};

/* Forks, and returns 0 only in the supervisor. The caller becomes the guard, which forwards `signals` and
 * exits with the supervisor's status. They must be blocked, and include SIGCHLD. `test` is the caller's
 * parent. Returns an errno value on failure. */
int guard_start(struct guard *guard, pid_t test, const sigset_t *signals, const char *service_name);

/* Makes the kernel kill this process group, instead of the previous one, when the supervisor exits. */
void guard_set_group(const struct guard *guard, pid_t group);

#endif
