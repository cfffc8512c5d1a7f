/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CONN_LOOP_H
#define MOCKD_CONN_LOOP_H

#include "mockd/sim/clock.h"

#include <sys/types.h>

struct bus;
struct client_faults;
struct node;
struct observer;
struct session;

/* What serves the loop's sockets: see host.h. */
struct loop_host {
    void (*poll)(struct loop_host *host); /* reads from and writes to sockets that are ready */
    void (*free)(struct loop_host *host);
};

/* The event loop: it owns all sessions, serves those that have something to do, and fires the timers of the
 * cluster's clock. It does no I/O and reads no clock: whoever runs it gives it the clients' bytes and the
 * time. */
struct loop {
    struct clock *clock;                 /* the clock of the cluster; NULL between two clusters */
    struct client_faults *client_faults; /* the faults on the cluster's clients; NULL between two clusters */
    const struct bus *bus;               /* the messages between the cluster's nodes; or NULL */
    const struct observer *observer;     /* is told of sessions that start from now on; or NULL */
    uint64_t wakes;   /* how often loop_wake was called so far, for clients of nodes and closed ones */
    bool runs_singly; /* sessions run one request at a time: see run_pass */
    int64_t real_us;  /* the time that loop_serve_at was last given */
    bool is_idle;     /* set by the host: all clients only wait for replies */

    /* Clients measure the time of faults that end by themselves, and of delayed replies. While there are any,
     * a virtual clock goes as fast as real time, but no further than to follow_until_us; 0: it does not. */
    size_t timed_faults;
    int64_t follow_until_us;

    struct loop_host *host; /* NULL: there are no sockets */

    /* Called when a timer fires again and again, so that time would stand still. The timer is postponed by a
     * second. May be NULL. */
    void (*on_livelock)(void);

    /* Called when nothing is left to do at an instant. May be NULL. */
    void (*on_instant)(void *ctx);
    void *instant_ctx;

    struct list_node sessions; /* in the order in which they began */

    /* The rest is used by loop.c only. */
    struct list_node woken;    /* sessions to serve, in the order of loop_wake */
    struct list_node pass_end; /* in woken: behind the last session of the current pass */
    struct list_node tasks;
    int64_t tasks_at_real_us; /* see loop_run_tasks_soon */
    int64_t followed_real_us; /* the real time up to which a virtual clock has followed; 0: it does not */
    bool is_catching_up;      /* the clock goes from timer to timer, until it has reached real time */
    bool has_skipped;         /* the last loop_serve_at has only moved the clock, after a pause */
    unsigned idle_rounds;     /* how many rounds at one instant had only timers to fire */
};

/* Makes a loop without a cluster. */
struct loop *loop_new(void);

/* Frees the sessions of all nodes, and takes the cluster with this clock and these faults, which are
 * borrowed; or none if they are NULL. */
void loop_restart(struct loop *loop, struct clock *clock, struct client_faults *client_faults);

/* Frees the loop and the sessions of all nodes: call it before nodes are freed, and after listeners are. The
 * control port has closed its own sessions. NULL is fine. */
void loop_free(struct loop *loop);

/* Runs in virtual time: serves sessions and fires timers until nothing is left to do at this instant, calls
 * `done`, moves the clock to the next timer, and repeats. The clock never passes deadline_us, and never goes
 * back. Returns 0 when done returns true, or at the deadline if done is NULL; else MOCKD_TIMEOUT; or
 * MOCKD_LIVELOCK if there is always more to do at one instant. */
int loop_run(struct loop *loop, int64_t deadline_us, bool (*done)(void *ctx), void *ctx);

/* Does all that can be done at this real time: microseconds since any moment. Fires the timers that are due,
 * serves the sessions that have something to do, and runs the tasks. A virtual clock stands still, unless a
 * task lets time pass. Returns the real time at which to call it again: real_us if there is more to do, or
 * CLOCK_NEVER. Call it earlier if a client has sent something. First give it all that has arrived. */
int64_t loop_serve_at(struct loop *loop, int64_t real_us);

/* Serves the sessions and fires the timers that are due now, without advancing the clock or running tasks.
 * Must not be called while a session is being served. */
void loop_serve_instant(struct loop *loop);

/* Moves a clock that follows real time to this moment, but not to the next timer: in a replay, timers fire
 * before anything else at their time. Call it before anything that is not done by loop_serve_at. */
void loop_keep_time(struct loop *loop, int64_t real_us);

enum { TASK_WAITS = 0 };
#define TASK_OVER CLOCK_NEVER

/* Work that loop_serve_at continues until it is over, such as a step that waits for clients. */
struct task {
    /* Called when there is nothing else to do; if the clock follows real time, also between two passes.
     * Returns
     * - the cluster's time at which the task can continue: a virtual clock moves there,
     * - TASK_WAITS if the task waits for an event, not for a time,
     * - or TASK_OVER: the loop forgets the task, which may have been freed. */
    int64_t (*run)(struct task *task);
    struct list_node in_loop; /* to drop the task, remove it from this list */
};

/* Runs the task at once, and again until it is over. The task is borrowed. */
void loop_start_task(struct loop *loop, struct task *task);

/* Runs all tasks again after 1 ms of real time, even if nothing happens. */
void loop_run_tasks_soon(struct loop *loop);

/* Closes all sessions of a node. With node NULL closes those of the control port. The system resets the
 * connections of a process that crashes if something has come by them that the process did not read. */
void loop_close_sessions(struct loop *loop, const struct node *node, bool is_crash);

/* ---- For sessions ---- */

/* Serves the session in the next pass. */
void loop_wake(struct loop *loop, struct session *session);

/* Serves the session before all others. */
void loop_wake_first(struct loop *loop, struct session *session);

#endif
