/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_SUPERVISOR_H
#define MOCKD_HOST_DAEMON_SUPERVISOR_H

/* `mockd supervise`, which runs a service for a test; see conn/services.h and mockd(1). */

/* Runs the subcommand with the NULL-terminated arguments that follow its name. Returns the exit status. */
int supervisor_main(char **args);

#endif
