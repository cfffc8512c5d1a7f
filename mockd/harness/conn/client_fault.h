/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_CLIENT_FAULT_H
#define MOCKD_HARNESS_CONN_CLIENT_FAULT_H

#include "mockd/base/bytes.h"
#include "mockd/model/sim/activity.h"
#include "mockd/model/sim/clock.h"

struct command;
struct loop;
struct session;

/* A fault on client connections. Matching requests receive an error, a partial reply or no reply. The fault
 * is freed once it has ended and no session references it. */
struct client_fault;

struct client_faults {
    struct activity_list *activity;
    uint64_t seed;
    uint64_t count; /* total number of faults added */
    void *ctx;
    struct list_node list; /* all faults, newest first */

    /* True if any fault so far, even one that has ended, would match other requests in a replay that labeled
     * each connection with its CLIENT SETNAME name instead of its number. */
    bool depend_on_labels;
    bool count_connections; /* likewise, if any has the option conn=N */
};

enum client_fault_needs {
    NEEDS_REPLY = 1,
    NEEDS_COUNT = 2, /* requires a byte count, which must be positive unless ALLOWS_ZERO is set */
    NEEDS_DURATION = 4,
    NEEDS_STEP = 8,
    NEEDS_ERROR = 16,
    ALLOWS_ZERO = 32,
    NEEDS_SERVICE = 64, /* ends the client's process; see services.h */
    ONLY_DELAYS = 128,  /* the whole reply still arrives, unless something else destroys it */
};

/* An action that a fault performs on a reply. */
struct client_fault_action {
    const char *name;
    unsigned needs;   /* bitmask of enum client_fault_needs */
    bool sends_reply; /* true if part or all of the real reply is sent, so the command must run */
    /* Modifies the reply, which starts at offset `start` and is empty if the command did not run. If the
     * reply is altered, the jobs in it count as undelivered. */
    void (*act)(struct session *session, struct client_fault *fault, size_t start);
};

/* The action table, with one X(name, argument syntax, needs, sends_reply, act) per action. It is a macro so
 * that the help texts can be generated from it as string literals. */
/* clang-format off */
#define CLIENT_FAULT_ACTIONS(X)                                                                            \
    X("error",    " \"-TEXT\"",      NEEDS_ERROR,                                false, inject_reply)      \
    X("reply",    " VALUE",          NEEDS_REPLY,                                false, inject_reply)      \
    X("close",    "",                0,                                          false, inject_truncation) \
    X("reset",    "",                0,                                          false, inject_reset)      \
    X("no-reply", "",                0,                                          false, inject_reply)      \
    X("hang",     "",                0,                                          false, inject_hang)       \
    X("truncate", " N",              NEEDS_COUNT | ALLOWS_ZERO,                  true,  inject_truncation) \
    X("dribble",  " N every D[..D]", NEEDS_COUNT | NEEDS_DURATION | ONLY_DELAYS, true,  inject_slow_reply) \
    X("delay",    " D[..D]",         NEEDS_DURATION | ONLY_DELAYS,               true,  inject_delay)      \
    X("late",     "",                ONLY_DELAYS,                                true,  inject_late_reply) \
    X("kill",     "",                NEEDS_SERVICE,                              false, inject_kill)       \
    X("term",     "",                NEEDS_SERVICE | ONLY_DELAYS,                true,  await_signal)
/* clang-format on */

#define CLIENT_FAULT_ACTION_SYNTAX(name, syntax, needs, sends_reply, act) name syntax ", "

/* Lists all actions, for the `fault` step's usage and for error messages. */
#define CLIENT_FAULT_ACTIONS_USAGE                                                                           \
    CLIENT_FAULT_ACTIONS(CLIENT_FAULT_ACTION_SYNTAX) "or a node or link step such as crash A"

/* Schedules a step to run at the current virtual time, after the triggering request completes. If
 * `must_succeed` is set, a failure of the step fails the test. `exempts_helper` is that of the rule, and
 * `fault_number` identifies the fault in the activity list. */
typedef void client_fault_step_fn(void *ctx, const char *step, bool must_succeed, bool exempts_helper,
                                  uint64_t fault_number);

/* Returns true if `id` is the ID of a job in `queue`, whichever nodes hold it. */
typedef bool client_fault_job_fn(void *ctx, struct bytes id, const char *queue);

struct client_fault_rule {
    /* Criteria for matching requests. */
    int node;           /* index of the target node, or -1 for any node */
    const char *client; /* e.g. "worker", "3" or "worker.3"; "" matches any client */
    bool needs_setname; /* `client` matches only a name from CLIENT SETNAME, and no label or number */
    const struct command *command;        /* target command, or NULL for any command */
    const char *queue;                    /* queue that the request must name, or NULL for no restriction */
    const char *job_queue;                /* queue of one of the jobs that the request names, or NULL */
    client_fault_job_fn *is_job_in_queue; /* used only with job_queue */
    uint64_t connection;                  /* session->connection to match, or 0 for any connection */
    bool needs_job;      /* matches a GETJOB when it finds a job, rather than when it arrives */
    bool exempts_helper; /* never matches the helper, and `connection` does not count it */

    /* Limits on which matching requests trigger the fault. */
    uint32_t probability; /* trigger probability, out of PROBABILITY_ONE */
    uint64_t after;       /* number of matching requests to skip first */
    uint64_t times;       /* maximum number of hits, or UINT64_MAX for no limit */
    bool must_hit;        /* the test fails unless it has `times` hits, or one if unlimited or timed */
    bool must_match;      /* the test fails unless a request matches, not counting the first `after` */
    bool is_timed;        /* the fault ends after a duration, possibly before it has `times` hits */

    const struct client_fault_action *action;
    bool run_command;               /* run the command even if the action discards its reply */
    struct bytes bytes;             /* replacement reply, or NUL-terminated step text */
    client_fault_step_fn *run_step; /* used only by the client_fault_step action */
    uint64_t count;
    int64_t duration_min_us; /* minimum duration; a random value is drawn for each reply */
    int64_t duration_max_us;
};

/* Creates an empty fault set. `activity` is borrowed and must outlive the set. `ctx` is passed to callbacks.
 * Release the set with free() after all its faults have ended and all sessions have been freed. */
struct client_faults *client_faults_new(uint64_t seed, struct activity_list *activity, void *ctx);

/* Sets exempts_helper in the rules of all existing faults. */
void client_faults_exempt_helper(struct client_faults *faults);

/* Returns the step text of the newest fault that has triggered and can do so again, or NULL. */
const char *client_faults_find_ongoing(const struct client_faults *faults);

/* An action that runs a scenario step, such as `crash A`, before the reply is sent. */
extern const struct client_fault_action client_fault_step;

const struct client_fault_action *client_fault_find_action(const char *name);

/* Adds a client fault using a copy of `rule`. If several faults match a request, the newest applies. A rule
 * that names a command also applies to clients already blocked in that command.
 *
 * The fault is added to the activity list with `name` (which may be NULL) and `text`. If must_hit is set, it
 * counts as unfinished until its first hit. activity_stop ends it and releases any delayed replies. */
void client_fault_add(struct loop *loop, const struct client_fault_rule *rule, const char *name,
                      const char *text);

/* Checks whether the request triggers a fault. If so, counts a hit and sets session->client_fault, and the
 * session must later call client_fault_apply_to_reply or client_fault_detach. */
void client_fault_check_request(struct session *session, const struct bytes *argv, size_t argc);

/* Like client_fault_check_request, but checks the rules with needs_job when a GETJOB is about to fetch its
 * first job, which is in `queue`. */
void client_fault_check_found_job(struct session *session, struct bytes queue);

const char *client_fault_text(const struct client_fault *fault);

/* Appends `step` to `out`, replacing each occurrence of the word `here` with the name `node`. */
void client_fault_expand_step(const char *step, const char *node, struct buffer *out);

bool client_fault_should_run_command(const struct client_fault *fault);

/* Returns true if the client receives none of the node's own reply, whether or not the command runs. */
bool client_fault_replaces_reply(const struct client_fault *fault);

/* Applies the session's fault to the completed reply. Detaches the fault from the session unless the fault
 * delays the reply. */
void client_fault_apply_to_reply(struct session *session);

/* Detaches the session's fault, if any, and releases the output that the fault was delaying. */
void client_fault_detach(struct session *session);

/* Delays a session's output. The session executes no requests while it is throttled. */
struct throttle {
    struct session *session;
    size_t open; /* bytes that can be sent now */
    size_t held; /* bytes still held, following the sendable bytes */
    size_t step; /* bytes released each time the timer fires */
    int64_t interval_us;
    bool ends_with_input;  /* release the output on the next client input instead of on the timer */
    bool ends_with_signal; /* likewise, once the session's service has been sent SIGTERM */
    struct timer timer;
};

#endif
