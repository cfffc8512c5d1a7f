/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_DAEMON_SUPERVISOR_LOOP_H
#define MOCKD_HOST_DAEMON_SUPERVISOR_LOOP_H

/* The running supervisor, which starts, ends and judges its service, and reports to mockd. */

#include "mockd/host/daemon/supervisor_guard.h"
#include "mockd/host/os/process_tree.h"
#include "mockd/host/os/resp_client.h"

struct supervisor_options {
    int control_port;
    const char *name;
    const char *output_path;
    const char *grace_period;
    bool restarts;
    bool show_help;
};

struct supervisor {
    struct supervisor_options options;
    char **argv;
    int64_t grace_period_us;
    struct guard guard;
    struct resp_client control;
    int signal_fd;
    int pipe_fds[2];             /* carry the service's output, which we relay */
    int stdout_fd;               /* the service's stdout: the pipe, or the file of --output */
    bool is_first_to_use_output; /* no other service of the cluster has used that file */

    pid_t child; /* 0 once it has been reaped */
    pid_t group; /* the child's process group, which can outlast it */
    int child_status;
    struct buffer tail; /* end of the current child's output */

    bool has_signaled_child;
    struct process_list before_sigterm; /* our descendants at that time */
    int descendant_status;              /* of the first orphan that has ended badly since then, or 0 */

    bool is_registered; /* from then on, mockd sends a status only as an order */
    bool has_kill_order;
    bool has_term_order;
    bool is_stopping;      /* the test has ended */
    bool has_test_failed;  /* its fixture has said so with SIGQUIT */
    const char *missing;   /* "cluster", "test" or "supervisor" once that has gone, and otherwise NULL */
    struct buffer failure; /* empty unless the service has failed */
};

/* Sends `supervise NAME EVENT [ARGUMENT]`, and waits until mockd has handled it. `argument` may be NULL. */
void supervisor_report(struct supervisor *supervisor, const char *event, const char *argument);

/* Starts the service's command, and logs `event`. Returns false and sets `failure` if it cannot be run. */
bool supervisor_start_child(struct supervisor *supervisor, const char *event);

/* Supervises the child and its successors until the test has ended, and no process of the service is left. */
void supervisor_run(struct supervisor *supervisor);

#endif
