/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_C_TEST_SERVE_STATE_H
#define MOCKD_HOST_C_TEST_SERVE_STATE_H

/* The state of a served cluster, which is shared by the files that implement mockd/serve.h. */

#include "mockd/base/arena.h"
#include "mockd/base/lang/value.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/net/node_ports.h"
#include "mockd/host/shared_clock/program_loop.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/host/shared_clock/watchdog.h"
#include "mockd/serve.h"

#include <pthread.h>
#include <stdio.h>

/* See mockd_internal_limit_teardown. */
struct teardown_limit {
    const char *test_name;
    bool needs_report;
    int ticks;              /* number that have started */
    _Atomic bool is_paused; /* while services stop, which their grace periods limit */
};

/* A running `mockd supervise`. */
struct supervisor_process {
    pid_t pid;
    FILE *reports; /* its standard output */
};

/* The cluster of `scn sweep`, which runs in another process. */
struct attachment {
    int ports[CLUSTER_NODES_MAX];
    int helper_ports[CLUSTER_NODES_MAX];
};

struct mockd_server {
    struct mockd_serve_options options;
    struct listen_options listen_options;
    struct loop *loop;
    struct node_ports *ports;
    struct virtual_net *virtual_net;  /* NULL unless the program shares the virtual clock */
    struct virtual_time time;         /* all zeros without virtual_net */
    struct program_loop program_loop; /* used only with virtual_net */
    struct mockd *cluster;
    pthread_t thread; /* server thread; assigned while holding the mutex */
    bool has_thread;
    bool is_busy;         /* true while a request is executing */
    int request_pipe[2];  /* pipe that carries request pointers to the server thread; -1 if unused */
    int run_depth;        /* number of mockd_server_run calls in progress */
    struct arena replies; /* owns the results of mockd_server_command */

    struct request *program_request; /* the request whose program has started and not returned, or NULL */
    bool has_reported_end;           /* a failure has said that the program has left its event loop */
    struct watchdog watchdog;
    void (*fail_test)(const char *reason); /* see mockd_internal_on_stuck; may be NULL */
    struct teardown_limit teardown_limit;

    struct attachment *attachment;     /* if set, the server has no loop, ports, cluster or thread */
    int control_port;                  /* the sweep's, or else 0 until the first service starts */
    struct control *control;           /* NULL unless the server has its own control port */
    struct listener *control_listener; /* likewise */
    struct supervisor_process *supervisors;
    size_t supervisor_count;

    pthread_mutex_t mutex;  /* protects the fields below */
    pthread_cond_t changed; /* signaled when a request completes or a field below changes */
    size_t waiting;         /* number of threads blocked on a request */
    bool is_stopping;
};

/* Allocates a server that serves nothing yet. Free it with mockd_server_free. */
struct mockd_server *serve_allocate(void);

/* Starts the server thread with asynchronous signals blocked, so that they are delivered to the program's own
 * threads. Signals that a thread raises itself, such as SIGSEGV, stay unblocked. Returns 0 or an errno. */
int serve_start_thread(struct mockd_server *server);

/* Returns true if there is a server thread, and the caller is that thread. */
bool serve_is_on_thread(const struct mockd_server *server);

/* Prints how to resume a program on the shared clock if it has left its event loop, unless the user has been
 * told. */
void serve_report_ended_program(struct mockd_server *server);

/* Like mockd_server_call, but repeats `resume` until it returns TASK_DONE; see struct task in conn/loop.h. */
int serve_run_task(struct mockd_server *server, int64_t (*resume)(void *ctx), void *ctx);

/* Closes the control port of the services, if it is open. The server thread must still be running. */
void serve_close_control_port(struct mockd_server *server);

/* The following functions stand in for public ones if the server has an attachment (serve_attached.c). */

/* Runs a script that is known to be valid. Returns 0, or an error that `outcome` describes. */
int attached_run_steps(struct mockd_server *server, const struct mockd_step *steps,
                       struct step_outcome *outcome);

/* Returns the node's index, or -1. `name` is as for mockd_connect. */
int attached_find_node(const struct mockd_server *server, const char *name);

/* Sends an encoded request, and appends the result of mockd_server_command to `out`. */
void attached_send_command(struct mockd_server *server, int node, struct bytes request, int timeout_ms,
                           struct buffer *out);

int64_t attached_count_outstanding(struct mockd_server *server, const char *queue, const char *body);
void attached_write_report(struct mockd_server *server, struct buffer *out);

/* Like mockd_server_print_failure, for the thread that runs the cluster. */
void failure_files_print(struct mockd *cluster, const char *test_name);

#endif
