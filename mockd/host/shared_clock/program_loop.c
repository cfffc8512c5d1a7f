/* SPDX-License-Identifier: MIT */
#include "mockd/host/shared_clock/program_loop.h"

#include "mockd/harness/conn/loop.h"
#include "mockd/host/net/host.h"
#include "mockd/host/net/meter.h"
#include "mockd/host/os/host_time.h"
#include "mockd/host/shared_clock/event_peek.h"
#include "mockd/host/shared_clock/metered_loop.h"
#include "mockd/host/shared_clock/virtual_net.h"
#include "mockd/host/shared_clock/virtual_time.h"
#include "mockd/model/sim/log.h"

#include <event2/event.h>

/* ---- The cluster's event ---- */

/* Limits the time for which a signal or another thread's event has to wait. */
enum { IDLE_TIMERS_MAX = 1000 };

static void skip_to_earlier(struct virtual_time *time, int64_t cluster_at_us, int64_t program_at_us)
{
    virtual_time_skip(time, cluster_at_us < program_at_us ? cluster_at_us : program_at_us);
    event_base_update_cache_time(time->base);
}

/* Do not cache this, because a step or mockd_send can give the cluster work between iterations. */
static bool is_cluster_busy(const struct virtual_time *time)
{
    return loop_next_wakeup_us(time->loop) <= host_monotonic_us();
}

/* Runs the cluster once. Returns true if that has left it idle, and cannot have given the program work. */
static bool run_cluster_unnoticed(const struct program_loop *program)
{
    const struct loop *loop = program->time->loop;
    uint64_t outputs = loop->outputs;
    uint64_t events = program->log->count; /* each may be passed to the program's on_event */

    virtual_time_run_cluster(program->time);
    if (loop->outputs != outputs || program->log->count != events)
        return false;
    return loop_next_wakeup_us(loop) > loop->real_us;
}

/* Does what the following iterations would do for as long as the program stays idle, but without libevent and
 * its system calls. They alternate between a skip and a second run at the same time, in which a waiting step
 * finds that it need not poll. */
static void run_idle_timers(const struct program_loop *program)
{
    struct virtual_time *time = program->time;
    int64_t program_at_us = event_peek_next_timer_us(time->base);

    for (int i = 0; i < IDLE_TIMERS_MAX; i++) {
        time->is_flushed = true;
        if (!run_cluster_unnoticed(program))
            return;

        skip_to_earlier(time, loop_next_work_us(time->loop), program_at_us);
        if (!run_cluster_unnoticed(program) || time->loop->real_us >= program_at_us)
            return;
    }
}

/* Runs the cluster. First advances the virtual clock if the program is idle, meaning that the cluster's event
 * was the only active one since its last run. */
static void advance_and_run_cluster(const struct program_loop *program)
{
    struct virtual_time *time = program->time;
    int max_active = event_base_get_max_events(time->base, EVENT_BASE_COUNT_ACTIVE, true /* clear */);
    int active = event_base_get_num_events(time->base, EVENT_BASE_COUNT_ACTIVE);
    bool is_program_busy = max_active > 1 || active > 0;

    if (is_program_busy || is_cluster_busy(time)) {
        virtual_time_count_busy(time);
    } else if (time->is_flushed) {
        skip_to_earlier(time, loop_next_wakeup_us(time->loop), event_peek_next_timer_us(time->base));
    } else {
        /* Children and packets in transit may yet wake the program, which takes one more iteration. */
        bool may_wake = virtual_net_prepare_to_skip(program->net);

        if (!may_wake && program->waits_for_work) {
            run_idle_timers(program);
            return;
        }
    }
    virtual_time_run_cluster(time);
}

static void on_iteration(evutil_socket_t fd, short what, void *ctx)
{
    METER_PAUSE(METER_FREE);
    struct program_loop *program = ctx;
    struct virtual_time *time = program->time;

    program->iterations++;
    if (!metered_loop_await_program(time, program->net))
        advance_and_run_cluster(program);

    /* A step may have activated an event of the program from on_event. That event runs later in this
     * iteration, and advance_and_run_cluster does not notice it if it is the only one. */
    if (event_base_get_num_events(time->base, EVENT_BASE_COUNT_ACTIVE) > 0)
        time->loop->activity++;
    virtual_time_schedule_iteration(time);
}

/* ---- The program's events ---- */

/* libevent keeps these flags until the loop is entered again. */
static bool is_loop_stopped(struct event_base *base)
{
    return event_base_got_break(base) || event_base_got_exit(base);
}

void program_loop_start(struct program_loop *program, struct virtual_time *time, struct virtual_net *net,
                        const struct log *log)
{
    *program = (struct program_loop){
        .time = time, .net = net, .log = log, .is_stop_obsolete = is_loop_stopped(time->base)};
    time->iteration = host_delegate(time->loop, on_iteration, program);
    virtual_time_schedule_iteration(time);
}

bool program_loop_has_ended(const struct program_loop *program)
{
    struct event_base *base = program->time->base;

    /* A callback may stop the loop and then call us, which libevent must get the chance to refuse. */
    if (program->is_running)
        return false;

    /* The test has run the loop itself, so event_base_loopexit was its time limit. */
    if (program->iterations != program->program_iterations)
        return event_base_got_break(base);

    return is_loop_stopped(base) && !program->is_stop_obsolete;
}

/* Records that the loop has just run the program's events. If it was stopped, the program has quit. */
static void note_program_has_run(struct program_loop *program)
{
    program->program_iterations = program->iterations;
    program->is_stop_obsolete = false;
}

bool program_loop_run_once(struct program_loop *program, int64_t limit_us)
{
    if (program_loop_has_ended(program)) {
        virtual_net_run_once(program->net, limit_us);
        return true;
    }

    program->is_running = true;
    if (!metered_loop_run_once(program->time, program->net, limit_us))
        return false;
    program->is_running = false;

    note_program_has_run(program);
    return true;
}

bool program_loop_run_until_work(struct program_loop *program, int64_t limit_us)
{
    program->waits_for_work = true;

    bool has_run = program_loop_run_once(program, limit_us);

    program->waits_for_work = false;
    return has_run;
}

void program_loop_run_program(struct program_loop *program, void (*run)(void *ctx), void *ctx)
{
    uint64_t iterations = program->iterations;

    meter_call_program(run, ctx);
    if (program->iterations != iterations)
        note_program_has_run(program);
}
