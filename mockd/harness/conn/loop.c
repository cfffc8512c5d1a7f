/* SPDX-License-Identifier: MIT */
#include "mockd/harness/conn/loop.h"

#include "mockd/base/time_units.h"
#include "mockd/harness/conn/session.h"
#include "mockd/mockd.h"
#include "mockd/model/sim/bus.h"

#include <assert.h>
#include <stdlib.h>

enum {
    ROUNDS_MAX = 100000,    /* rounds allowed at one virtual instant before reporting a livelock */
    SERVED_ROUNDS_MAX = 16, /* maximum rounds between socket polls */
    SERVED_MAX = 64,        /* maximum sessions served between socket polls */
    FOLLOW_US = 1000,       /* granularity with which a virtual clock follows real time */
    PAUSE_US = 100000,      /* lag that indicates a suspended process (see skip_suspended_time) */
};

#define LIVELOCK_BACKOFF_US SECOND_US
#define LONG_PAUSE_US       SECOND_US

struct loop *loop_new(void)
{
    struct loop *loop = xcalloc(1, sizeof(*loop));

    list_init(&loop->sessions);
    list_init(&loop->woken);
    list_init(&loop->unblocked);
    list_init(&loop->tasks);
    list_init(&loop->batches);
    loop->next_task_at_us = CLOCK_NEVER;
    return loop;
}

void loop_restart(struct loop *loop, struct clock *clock, struct client_faults *client_faults)
{
    LIST_FOR_EACH_SAFE (struct session, session, &loop->sessions, in_loop)
        if (session->client.node != NULL || session->end == SESSION_HUNG)
            session_free(session);
    loop->clock = clock;
    loop->client_faults = client_faults;
    loop->services = NULL;
    loop->on_instant = NULL;
    loop->follows_real_time = false;
    loop->connections = 0;
    loop->program_connections = 0;
    loop->program_requests = 0;
    loop->has_skipped_ahead = false;
}

void loop_free(struct loop *loop)
{
    if (loop == NULL)
        return;
    loop_restart(loop, NULL, NULL);
    assert(list_is_empty(&loop->sessions));
    if (loop->host != NULL)
        loop->host->free(loop->host);
    free(loop);
}

void loop_close_sessions(struct loop *loop, const struct node *node, bool is_crash)
{
    LIST_FOR_EACH_SAFE (struct session, session, &loop->sessions, in_loop)
        if (session->client.node == node)
            session_close(session, is_crash && session->unread.size > 0);
}

static void add_unblocked(struct loop *loop, struct session *session)
{
    if (list_is_empty(&session->in_unblocked))
        list_append(&loop->unblocked, &session->in_unblocked);
}

void loop_wake(struct loop *loop, struct session *session)
{
    assert(!session->is_closed);
    if (session->is_built_in)
        add_unblocked(loop, session);
    else if (session->client.node != NULL)
        loop->activity++;

    /* catch_up_clock may have set the session aside, but a reply caused by a timer must not wait. */
    if (loop->is_catching_up)
        list_remove(&session->in_woken);
    if (list_is_empty(&session->in_woken))
        list_append(&loop->woken, &session->in_woken);
}

void loop_wake_unblocked(struct loop *loop, struct session *session)
{
    loop_wake(loop, session);
    if (session->client.node != NULL)
        add_unblocked(loop, session);
}

void loop_wake_with_priority(struct loop *loop, struct session *session)
{
    loop_wake(loop, session);
    list_remove(&session->in_woken);
    list_prepend(&loop->woken, &session->in_woken);
}

/* Fires the due timers and returns the number fired. After ROUNDS_MAX consecutive rounds with only timer
 * activity, postpones the next timer to break the livelock. */
static size_t fire_timers(struct loop *loop)
{
    size_t fired = clock_fire_due_timers(loop->clock);

    if (fired > 0)
        loop->idle_rounds++;
    else
        loop->idle_rounds = 0;

    if (loop->idle_rounds >= ROUNDS_MAX && clock_next_deadline_us(loop->clock) <= clock_now_us(loop->clock)) {
        struct timer *next = clock_peek_timer(loop->clock);

        if (loop->on_livelock != NULL)
            loop->on_livelock();
        clock_arm(loop->clock, next, clock_now_us(loop->clock) + LIVELOCK_BACKOFF_US);
    }
    return fired;
}

static void serve_session(struct session *session)
{
    list_remove(&session->in_woken);
    list_remove(&session->in_unblocked);
    session_serve(session);
}

bool loop_has_pending_effects(const struct loop *loop)
{
    return !list_is_empty(&loop->unblocked) ||
           clock_next_deadline_us(loop->clock) <= clock_now_us(loop->clock);
}

/* Completes the effects of a request in the same order as loop_run: the clients that it unblocked get their
 * replies, the built-in clients react, and only then do the due timers fire, which may crash the node. */
static void finish_effects(struct loop *loop)
{
    int served = 0;

    do {
        while (!list_is_empty(&loop->unblocked)) {
            struct session *session = container_of(loop->unblocked.next, struct session, in_unblocked);
            bool has_pipeline = !session->is_built_in && session_has_runnable_input(session);

            /* Further requests must wait, or clients that unblock each other would starve the rest. A thaw is
             * the exception, because a timer would read the backlog first (rule 2 in sim/inbox.h). */
            bool must_wait = has_pipeline && !session_is_node_behind(session);

            if (must_wait || served == SERVED_MAX) {
                list_remove(&session->in_unblocked);
                session_send_replies(session);
            } else {
                serve_session(session);
                served++;
            }
        }
    } while (fire_timers(loop) > 0);
}

/* Serves the sessions currently in loop->woken and returns the number served. Sessions woken during the pass
 * wait for the next one. If `with_timers` is true, finish_effects runs after each session, so that the
 * traffic caused by one request completes before the next request, as it does in a replay. */
static size_t serve_woken_sessions(struct loop *loop, bool with_timers)
{
    size_t served = 0;

    list_append(&loop->woken, &loop->pass_end);
    while (loop->woken.next != &loop->pass_end) {
        serve_session(container_of(loop->woken.next, struct session, in_woken));
        served++;

        if (with_timers)
            finish_effects(loop);
    }
    list_remove(&loop->pass_end);
    return served;
}

/* Runs one round and returns false if there was no work. Timers fire only when all sessions are idle. */
static bool run_loop_iteration(struct loop *loop)
{
    size_t served;

    if (loop->host != NULL)
        loop->host->poll(loop->host);
    served = serve_woken_sessions(loop, false /* with_timers */);
    if (!list_is_empty(&loop->woken))
        return true;

    /* A socket client may already have answered a reply, so poll again before firing timers. */
    if (served > 0 && loop->host != NULL)
        return true;
    return clock_fire_due_timers(loop->clock) > 0;
}

int loop_run(struct loop *loop, int64_t deadline_us, bool (*done)(void *ctx), void *ctx)
{
    for (;;) {
        int64_t next_us;
        int rounds = 0;

        /* Complete all work at the current instant. */
        while (run_loop_iteration(loop)) {
            rounds++;
            if (rounds == ROUNDS_MAX)
                return MOCKD_LIVELOCK;
        }
        if (loop->on_instant != NULL)
            loop->on_instant(loop->instant_ctx);

        if (done != NULL && done(ctx))
            return 0;

        next_us = clock_next_deadline_us(loop->clock);
        if (next_us > deadline_us)
            break;
        clock_jump_to(loop->clock, next_us);
    }

    clock_jump_to(loop->clock, deadline_us);
    return done != NULL ? MOCKD_TIMEOUT : 0;
}

static void move_clock(struct loop *loop, int64_t now_us)
{
    if (now_us > clock_now_us(loop->clock))
        loop->idle_rounds = 0;
    clock_jump_to(loop->clock, now_us);
}

void loop_follow_real_time(struct loop *loop)
{
    loop->follows_real_time = true;
    loop->followed_real_us = 0;
}

/* Returns the cluster time at which to serve clients, but no later than `limit_us`. A time in the past leaves
 * the clock where it is. */
static int64_t read_clock(struct loop *loop, int64_t limit_us)
{
    int64_t now_us = clock_now_us(loop->clock);
    int64_t elapsed_us;

    if (clock_is_real(loop->clock)) {
        now_us = clock_read(loop->clock, loop->real_us);
        return now_us < limit_us ? now_us : limit_us;
    }
    if (!loop->follows_real_time || limit_us <= now_us)
        return 0;
    if (loop->followed_real_us == 0)
        loop->followed_real_us = loop->real_us;

    elapsed_us = loop->real_us - loop->followed_real_us;
    if (elapsed_us > limit_us - now_us)
        elapsed_us = limit_us - now_us;

    /* Advance in whole milliseconds, which keeps recordings readable. The remainder carries over. */
    elapsed_us -= elapsed_us % FOLLOW_US;
    loop->followed_real_us += elapsed_us;
    return now_us + elapsed_us;
}

void loop_sync_clock(struct loop *loop, int64_t real_us)
{
    loop->real_us = real_us;
    move_clock(loop, read_clock(loop, clock_next_deadline_us(loop->clock) - 1));
}

/* Advances the clock to `now_us`, stopping at each due timer so that the resulting replies carry the timer's
 * timestamp, as in a replay. */
static void catch_up_clock(struct loop *loop, int64_t now_us)
{
    struct list_node set_aside;

    /* Usually no timer is due, and then no session needs to be set aside. */
    if (now_us < clock_next_deadline_us(loop->clock)) {
        move_clock(loop, now_us);
        return;
    }

    /* Sessions that were woken by new input wait until the clock has caught up. */
    list_move_all(&set_aside, &loop->woken);
    loop->is_catching_up = true;

    clock_skip_idle_ticks(loop->clock, now_us);
    while (clock_next_deadline_us(loop->clock) <= now_us) {
        move_clock(loop, clock_next_deadline_us(loop->clock));
        fire_timers(loop);

        /* Passes cannot nest, so do not start an empty one; see loop_catch_up. */
        while (!list_is_empty(&loop->woken))
            serve_woken_sessions(loop, true /* with_timers */);
        clock_skip_idle_ticks(loop->clock, now_us);
    }

    loop->is_catching_up = false;
    list_move_all(&loop->woken, &set_aside);
    move_clock(loop, now_us);
}

void loop_catch_up(struct loop *loop, int64_t real_us)
{
    loop->real_us = real_us;
    catch_up_clock(loop, read_clock(loop, CLOCK_NEVER));
}

static bool has_remote_nodes(const struct loop *loop)
{
    return loop->bus != NULL && loop->bus->remote_count > 0;
}

/* Reads the clock, and returns true if the process was suspended or starved of CPU while a timer was due. */
static bool detect_suspension(struct loop *loop, int64_t real_us)
{
    /* A recording cannot replay a jump, so without remote nodes only pauses over one second count. That is
     * the minimum RETRY, so a longer pause could redeliver a job whose ACKJOB arrived in time. */
    int64_t limit_us = has_remote_nodes(loop) ? PAUSE_US : LONG_PAUSE_US;

    if (!clock_is_real(loop->clock) || real_us - loop->real_us <= limit_us)
        return false;
    return clock_next_deadline_us(loop->clock) < clock_read(loop->clock, real_us - limit_us);
}

/* Records the real time. If the process was suspended, jumps the clock to the present and returns true, so
 * that pending input is read before timers fire. Otherwise, a node would suspect remote peers whose replies
 * are merely unread. */
static bool skip_suspended_time(struct loop *loop, int64_t real_us)
{
    /* Never skip twice in a row, since reading the input can also be slow. */
    bool should_skip = !loop->has_skipped && detect_suspension(loop, real_us);

    loop->has_skipped = should_skip;
    loop->real_us = real_us;
    if (should_skip)
        move_clock(loop, clock_read(loop->clock, real_us));
    return should_skip;
}

bool loop_allows_batches(const struct loop *loop)
{
    return loop->is_in_pass;
}

void loop_open_batch(struct loop *loop, struct batch *batch)
{
    assert(loop_allows_batches(loop));
    list_append(&loop->batches, &batch->in_loop);
}

void loop_flush_batches(struct loop *loop)
{
    while (!list_is_empty(&loop->batches)) {
        struct batch *batch = container_of(loop->batches.next, struct batch, in_loop);

        list_remove(&batch->in_loop);
        batch->flush(batch);
    }
}

/* Returns true if work remains at the current instant. */
static bool has_due_work(const struct loop *loop)
{
    return !list_is_empty(&loop->woken) || clock_next_deadline_us(loop->clock) <= clock_now_us(loop->clock);
}

static bool run_rounds(struct loop *loop)
{
    size_t total_served = 0;

    for (int round = 0; round < SERVED_ROUNDS_MAX && total_served < SERVED_MAX; round++) {
        /* Use the same order as a replay, which fires all due timers before each request. */
        size_t served = serve_woken_sessions(loop, true /* with_timers */);
        size_t fired;

        if (served > 0)
            loop->idle_rounds = 0;
        total_served += served;
        fired = fire_timers(loop);

        /* No work remains. If an earlier round did any, let clients react before a task advances time. */
        if (served == 0 && fired == 0)
            return round > 0 && !clock_is_real(loop->clock) && loop_has_tasks(loop);
    }
    return true;
}

bool loop_run_pass(struct loop *loop)
{
    bool has_more;

    /* In virtual time, bus messages can arrive instantly, so sessions execute one request at a time. This
     * makes the replies to a pipeline reproducible and independent of TCP segmentation. */
    loop->single_request_mode = !clock_is_real(loop->clock);

    /* Most passes of an idle cluster are empty, and then fire_timers would do no more than this. */
    if (!has_due_work(loop)) {
        loop->idle_rounds = 0;
        return false;
    }

    loop->is_in_pass = true;
    has_more = run_rounds(loop);
    loop->is_in_pass = false;

    loop_flush_batches(loop);
    return has_more;
}

void loop_start_task(struct loop *loop, struct task *task)
{
    int64_t next_at_us = task->run(task);

    if (next_at_us == TASK_DONE) {
        loop->outputs++;
        return;
    }

    list_append(&loop->tasks, &task->in_loop);
    if (next_at_us == TASK_WAITING)
        loop->has_waiting_task = true;
    else if (next_at_us < loop->next_task_at_us)
        loop->next_task_at_us = next_at_us;
}

/* Runs every task once, and recomputes loop->next_task_at_us. */
static void run_tasks(struct loop *loop)
{
    struct list_node tasks;

    /* Detach the list, so that a task that is put back does not run again in this call. */
    list_move_all(&tasks, &loop->tasks);
    loop->next_task_at_us = CLOCK_NEVER;
    loop->has_waiting_task = false;
    while (!list_is_empty(&tasks)) {
        struct task *task = container_of(tasks.next, struct task, in_loop);

        list_remove(&task->in_loop);
        loop_start_task(loop, task);
    }
}

bool loop_has_tasks(const struct loop *loop)
{
    return !list_is_empty(&loop->tasks);
}

void loop_run_tasks_at(struct loop *loop, int64_t real_us)
{
    if (real_us < loop->tasks_at_real_us)
        loop->tasks_at_real_us = real_us;
}

static void skip_ahead(struct loop *loop, int64_t to_us)
{
    if (!loop->has_skipped_ahead && to_us > clock_now_us(loop->clock)) {
        loop->has_skipped_ahead = true;
        loop->requests_before_skip = loop->program_requests;
    }
    catch_up_clock(loop, to_us);
}

/* Returns the cluster time of the next timer or task, or CLOCK_NEVER. */
static int64_t get_next_deadline_us(const struct loop *loop)
{
    int64_t timer_at_us = clock_next_deadline_us(loop->clock);

    return timer_at_us < loop->next_task_at_us ? timer_at_us : loop->next_task_at_us;
}

int64_t loop_next_wakeup_us(const struct loop *loop)
{
    int64_t next_at_us = get_next_deadline_us(loop);

    assert(clock_is_real(loop->clock));
    if (has_due_work(loop))
        return loop->real_us;
    return next_at_us == CLOCK_NEVER ? CLOCK_NEVER : clock_to_real_time_us(loop->clock, next_at_us);
}

int64_t loop_next_work_us(const struct loop *loop)
{
    if (has_due_work(loop) || loop->has_waiting_task || has_remote_nodes(loop))
        return loop_next_wakeup_us(loop);

    int64_t work_at_us = clock_next_work_us(loop->clock);
    int64_t next_at_us = work_at_us < loop->next_task_at_us ? work_at_us : loop->next_task_at_us;

    return next_at_us == CLOCK_NEVER ? CLOCK_NEVER : clock_to_real_time_us(loop->clock, next_at_us);
}

/* Returns the cluster time at which the tasks must next run. */
static int64_t get_skip_target_us(const struct loop *loop)
{
    if (loop->has_waiting_task)
        return get_next_deadline_us(loop);

    int64_t event_at_us = clock_next_event_us(loop->clock);

    return event_at_us < loop->next_task_at_us ? event_at_us : loop->next_task_at_us;
}

/* Runs the tasks and advances a virtual clock as far as they allow. Returns when to wake, in real time. */
static int64_t advance_time(struct loop *loop)
{
    int64_t timer_at_us;

    loop->tasks_at_real_us = CLOCK_NEVER; /* unless a task calls loop_run_tasks_at */
    run_tasks(loop);

    if (clock_is_real(loop->clock))
        return loop_next_wakeup_us(loop);
    if (has_due_work(loop))
        return loop->real_us;

    /* A virtual clock skips ahead only if a task is waiting for a time. */
    if (loop->next_task_at_us != CLOCK_NEVER) {
        skip_ahead(loop, get_skip_target_us(loop));
        return loop->real_us;
    }

    timer_at_us = clock_next_deadline_us(loop->clock);
    if (loop->follows_real_time && timer_at_us != CLOCK_NEVER)
        loop_run_tasks_at(loop, loop->real_us + timer_at_us - clock_now_us(loop->clock) + FOLLOW_US);
    return loop->tasks_at_real_us;
}

int64_t loop_run_once(struct loop *loop, int64_t real_us)
{
    int64_t wake_at_us = real_us;
    bool has_more;

    if (skip_suspended_time(loop, real_us))
        return real_us;

    catch_up_clock(loop, read_clock(loop, CLOCK_NEVER));
    has_more = loop_run_pass(loop);
    if (!has_more && loop->on_instant != NULL)
        loop->on_instant(loop->instant_ctx);

    /* A virtual clock waits until the loop is idle. Real time does not, so its tasks run on every call. */
    if (!has_more || clock_is_real(loop->clock))
        wake_at_us = advance_time(loop);

    /* A task that yielded resumes after one pass, before the caller can feed new input. */
    while (loop->has_yielded) {
        loop->has_yielded = false;
        loop_run_pass(loop);
        run_tasks(loop);
        has_more = true;
    }

    return has_more ? real_us : wake_at_us;
}
