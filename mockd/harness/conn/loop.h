/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_CONN_LOOP_H
#define MOCKD_HARNESS_CONN_LOOP_H

#include "mockd/model/sim/clock.h"

struct buffer;
struct bus;
struct client_faults;
struct mockd;
struct node;
struct observer;
struct services;
struct session;

/* Interface to the host that performs socket I/O for the loop (see host.h). */
struct loop_host {
    void (*poll)(struct loop_host *host); /* performs I/O on all ready sockets */
    void (*free)(struct loop_host *host);
};

/* The event loop, which owns all sessions, serves those with pending work and fires the cluster's timers. The
 * loop performs no I/O and never reads the system clock. The caller supplies client input and the current
 * time. */
struct loop {
    struct clock *clock;                 /* the cluster's clock, or NULL if there is no cluster */
    struct client_faults *client_faults; /* the cluster's client faults, or NULL if there is no cluster */
    struct services *services;           /* the cluster's services, or NULL if there is no cluster */
    const struct bus *bus;               /* the cluster bus, or NULL */
    const struct observer *observer;     /* observer assigned to new sessions, or NULL */
    bool single_request_mode;            /* run one request per session at a time (see loop.c) */
    int64_t real_us;                     /* real time most recently supplied by the caller */
    bool has_yielded;                    /* set by a task to resume after one pass, before any new input */

    /* Changes when a live client acts or gets a reply, and when a step starts. See auto_clock.h. On the
     * shared clock, it also changes when the program runs a callback or the cluster has work left over. */
    uint64_t activity;

    /* Changes when a socket may have sent output or closed, and when a task finishes. */
    uint64_t outputs;

    /* Totals for the current cluster. The program means every client but the helper (see session.h). */
    uint64_t connections;
    uint64_t program_connections;
    uint64_t program_requests; /* counts only those that the observer has seen */

    /* Client input is numbered from 1 when its request runs, or earlier if it has to wait for a stopped node.
     */
    uint64_t input_count;
    uint64_t request_input_number; /* that of the request that is running; 0 if its client is built in */
    bool does_client_resend;       /* resends_addjob of that request's session */

    bool has_skipped_ahead;        /* true once a task has made the virtual clock skip ahead */
    uint64_t requests_before_skip; /* number of requests that preceded the first such skip */

    struct loop_host *host; /* NULL if the loop has no sockets */

    /* Called when a timer keeps firing without letting the clock advance. The loop then postpones that timer
     * by one second. May be NULL. */
    void (*on_livelock)(void);

    /* Called with the lines that say what a stalled step is waiting for (see progress.h). May be NULL. */
    void (*on_stall)(const struct mockd *cluster, struct buffer *notice);

    /* Called when all work at the current instant is complete. May be NULL. */
    void (*on_instant)(void *ctx);
    void *instant_ctx;

    struct list_node sessions; /* all sessions, oldest first */

    /* The remaining fields are private to loop.c. */
    struct list_node woken;     /* sessions waiting to be served, in wakeup order */
    struct list_node pass_end;  /* sentinel in `woken` that marks the end of the current pass */
    struct list_node unblocked; /* woken sessions that have a reply or are built in; see finish_effects */
    struct list_node tasks;
    struct list_node batches; /* open batches, oldest first */
    bool is_in_pass;          /* true during loop_run_pass */
    int64_t next_task_at_us;  /* earliest cluster time at which a task can continue, or CLOCK_NEVER */
    bool has_waiting_task;    /* true if a task has returned TASK_WAITING */
    int64_t tasks_at_real_us; /* real time at which to rerun tasks (see loop_run_tasks_at) */
    bool follows_real_time;   /* see loop_follow_real_time */
    int64_t followed_real_us; /* real time that the virtual clock has caught up to, or 0 */
    bool is_catching_up;      /* true while the clock steps through overdue timers */
    bool has_skipped;         /* true if the last loop_run_once call only skipped a pause */
    unsigned idle_rounds;     /* consecutive timer-only rounds at the current instant */
};

struct loop *loop_new(void);

/* Frees all node sessions and attaches the loop to a new cluster's clock and client faults, which are
 * borrowed. Pass NULL for both to leave the loop without a cluster. */
void loop_restart(struct loop *loop, struct clock *clock, struct client_faults *client_faults);

/* Frees the loop and all node sessions, or does nothing if `loop` is NULL. Call this after freeing the
 * listeners and closing the control sessions, but before freeing the nodes. */
void loop_free(struct loop *loop);

/* Runs the loop in virtual time. Each iteration completes all work at the current instant, calls `done` and
 * advances the clock to the next timer. The clock never moves backward or past `deadline_us`. Returns 0 if
 * `done` returns true, or at the deadline if `done` is NULL. Otherwise returns MOCKD_TIMEOUT at the deadline,
 * or MOCKD_LIVELOCK if the work at one instant never ends. */
int loop_run(struct loop *loop, int64_t deadline_us, bool (*done)(void *ctx), void *ctx);

/* Fires due timers, serves sessions and runs tasks at real time `real_us` (microseconds from an arbitrary
 * origin). Feed all available input first. A virtual clock skips ahead only if a task requests it.
 * Returns the real time at which to call again: `real_us` if work remains, or CLOCK_NEVER if nothing is
 * scheduled. Call again sooner if client input arrives. */
int64_t loop_run_once(struct loop *loop, int64_t real_us);

/* Returns the real time at which to call loop_run_once, or CLOCK_NEVER. Unlike that function's result, this
 * includes any input, timers and tasks that were added since. The clock must follow real time. */
int64_t loop_next_wakeup_us(const struct loop *loop);

/* Like loop_next_wakeup_us, but sleeps through idle ticks (see struct tick) if the tasks allow it. */
int64_t loop_next_work_us(const struct loop *loop);

/* Returns true if a timer is due or an unblocked client has yet to be served. */
bool loop_has_pending_effects(const struct loop *loop);

/* Serves sessions and fires timers without advancing the clock or running tasks. Returns true if another pass
 * must follow immediately, either because work remains or because clients need a chance to react before a
 * virtual clock advances. Must not be called while a session is being served. */
bool loop_run_pass(struct loop *loop);

/* Advances a clock that follows real time to `real_us`, but stops just before the next timer, because a
 * replay fires timers before anything else at the same instant. Call this before any work done outside
 * loop_run_once. */
void loop_sync_clock(struct loop *loop, int64_t real_us);

/* Like loop_sync_clock, but fires the overdue timers instead of stopping at the first. Call this before a
 * step that runs outside loop_run_once, which would otherwise start in the past. It runs no tasks, so it
 * cannot skip ahead while input is unread. Must not be called while a session is being served, unless the
 * nodes have no clients for a timer to wake. */
void loop_catch_up(struct loop *loop, int64_t real_us);

/* Makes the virtual clock also advance as real time passes, until the next loop_restart. */
void loop_follow_real_time(struct loop *loop);

enum { TASK_WAITING = 0 };
#define TASK_DONE CLOCK_NEVER

/* A long-running operation that loop_run_once drives to completion, such as a step that waits for clients. */
struct task {
    /* Called when the loop is idle, and also between passes if the clock follows real time. Returns one of:
     * - the cluster time at which the task can continue, to which a virtual clock then advances. The task
     *   also runs after each timer on the way, except for quiet ticks (see struct tick);
     * - TASK_WAITING if the task is waiting for an event rather than a time. It runs after every timer;
     * - TASK_DONE if the task has finished. The loop no longer accesses the task, so it may be freed. */
    int64_t (*run)(struct task *task);
    struct list_node in_loop; /* entry in loop->tasks; unlink it to cancel the task */
};

/* Runs the task immediately, and then repeatedly until it finishes. The task is borrowed. */
void loop_start_task(struct loop *loop, struct task *task);

bool loop_has_tasks(const struct loop *loop);

/* Schedules all tasks to run again no later than the given real time, even if no event occurs. */
void loop_run_tasks_at(struct loop *loop, int64_t real_us);

/* Closes all sessions of `node`, or all control sessions if `node` is NULL. If `is_crash` is true,
 * connections with unread input are reset, which is what the OS does when a process crashes. */
void loop_close_sessions(struct loop *loop, const struct node *node, bool is_crash);

/* ---- Batches ---- */

/* Replies that a transport collects in order to send them together. */
struct batch {
    void (*flush)(struct batch *batch); /* called after the batch has been unlinked */
    struct list_node in_loop;           /* entry in loop->batches while the batch is open */
};

/* Returns true during loop_run_pass, which is the only time when batches can be open. */
bool loop_allows_batches(const struct loop *loop);

/* Opens a batch, which is borrowed until it is flushed. That happens at the end of the pass at the latest. */
void loop_open_batch(struct loop *loop, struct batch *batch);

/* Closes and flushes all open batches. */
void loop_flush_batches(struct loop *loop);

/* ---- Session scheduling ---- */

/* Schedules the session to be served, unless it is already scheduled. */
void loop_wake(struct loop *loop, struct session *session);

/* Like loop_wake, but also ensures that the session's replies are sent before the next round of timers. */
void loop_wake_unblocked(struct loop *loop, struct session *session);

/* Like loop_wake, but moves the session ahead of all others. */
void loop_wake_with_priority(struct loop *loop, struct session *session);

#endif
