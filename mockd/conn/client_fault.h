/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CONN_CLIENT_FAULT_H
#define MOCKD_CONN_CLIENT_FAULT_H

#include "mockd/base/bytes.h"
#include "mockd/sim/activity.h"
#include "mockd/sim/clock.h"

struct command;
struct loop;
struct session;

/* A fault on client connections: requests that match its rule get an error, half a reply, or none. It is
 * freed when it has ended and no session refers to it. */
struct client_fault;

/* All faults on the client connections of a cluster. */
struct client_faults;

/* The arguments of an action. */
enum client_fault_needs {
    NEEDS_REPLY = 1,
    NEEDS_COUNT = 2, /* a number of bytes must follow */
    NEEDS_DURATION = 4,
    NEEDS_STEP = 8,
};

/* What a fault does to a reply: a row of the table in client_fault.c. */
struct client_fault_action {
    const char *name;
    unsigned needs;   /* NEEDS_... | ... */
    bool sends_reply; /* at least a part of the node's reply, so the command always runs */
    /* Changes the reply: the output from `start` on, which is empty if the command did not run. */
    void (*act)(struct session *session, struct client_fault *fault, size_t start);
};

/* Runs a step at this instant, once the request that calls it is over. */
typedef void client_fault_step_fn(void *ctx, const char *step);

struct client_fault_rule {
    /* Which requests match. */
    int node;                      /* the index of the node that it strikes; -1: any */
    char client[64];               /* "worker", "3" or "worker.3": see is_called; "": any */
    const struct command *command; /* the command that it strikes; NULL: any */
    const char *queue;             /* the queue that the request must name; NULL: any or none */
    uint64_t connection;           /* see session->connection; 0: any */

    /* How many of them are hit. */
    uint32_t chance; /* how often it strikes, out of PROBABILITY_ONE */
    uint64_t after;  /* how many matching requests it leaves alone first */
    uint64_t times;  /* how many requests it strikes at most; UINT64_MAX: no limit */
    bool is_needed;  /* the test must not end before the first hit */

    const struct client_fault_action *action;
    bool runs;                      /* the command runs even if the action does not send its reply */
    struct bytes bytes;             /* the reply; or the step, with a NUL after it */
    client_fault_step_fn *run_step; /* for the action client_fault_step */
    uint64_t count;
    int64_t duration_min_us; /* the duration is drawn anew for each reply */
    int64_t duration_max_us;
};

/* Borrows the list of active faults, which outlives the result. Free it with free() when all its faults have
 * ended, and all sessions are freed. ctx is that of run_step. */
struct client_faults *client_faults_new(uint64_t seed, struct activity_list *activity, void *ctx);

/* Counts a new connection: sets session->connection and session->opened_after. */
void client_faults_connect(struct client_faults *faults, struct session *session);

/* The action that runs a step of the scenario language, such as `crash A`. The reply waits for it. */
extern const struct client_fault_action client_fault_step;

/* Returns NULL if there is no such action. */
const struct client_fault_action *client_fault_action_find(const char *name);

/* Starts a fault on the clients of the loop. If several match a request, the newest applies. One on a certain
 * command also applies to clients for which that command waits already. Copies the rule. Adds its entry to
 * the list of active faults, with this name (or NULL) and text. With is_needed the entry is unfinished until
 * the first hit. activity_stop ends the fault and releases the replies that it delays. */
void client_fault_add(struct loop *loop, const struct client_fault_rule *rule, const char *name,
                      const char *text);

/* If a fault applies to this request, counts a hit and sets session->client_fault. The session calls
 * client_fault_finish or client_fault_abandon later. */
void client_fault_take(struct client_faults *faults, struct session *session, const struct bytes *argv,
                       size_t argc);

/* The step that began it. */
const char *client_fault_text(const struct client_fault *fault);

/* Appends a step that a fault runs, with the name of the client's node in place of the word `here`. */
void client_fault_name_here(const char *step, const char *node, struct buffer *out);

/* True if the command runs despite the fault. */
bool client_fault_runs(const struct client_fault *fault);

/* Applies the session's fault to its reply, which is complete. Removes the fault from the session, unless it
 * delays the reply. */
void client_fault_finish(struct session *session);

/* Removes the fault from the session, and releases the output that it delays. Does nothing if there is none.
 */
void client_fault_abandon(struct session *session);

/* Delays the output of a session, which runs no requests meanwhile. */
struct throttle {
    struct session *session;
    size_t open; /* bytes that may be sent now */
    size_t held; /* how many bytes after those must wait */
    size_t step; /* how many of them the timer releases at a time */
    int64_t every_us;
    bool ends_with_input; /* the next input from the client releases the output, not the timer */
    struct timer timer;
};

#endif
