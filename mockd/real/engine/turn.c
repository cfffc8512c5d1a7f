/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/turn.h"

#include "mockd/real/engine/clients.h"
#include "mockd/real/engine/files.h"
#include "mockd/real/engine/links.h"
#include "mockd/real/engine/mirror.h"
#include "mockd/real/engine/peers.h"

#include <inttypes.h>

/* Returns true if the turn reads part of the input that Disque reads in one pass: messages that arrived
 * together, or whatever arrived while the node was frozen. */
static bool is_in_backlog(const struct real_node *real)
{
    if (real->is_reading_link)
        return true;
    return real->node->inbox.is_behind && (real->cause.message != NULL || real->cause.client != NULL);
}

/* ---- The end of a turn ---- */

/* Takes the node down as after a crash. `what` completes the sentence "real Disque on node A ...". */
static void report_death(struct real_node *real, struct bytes what)
{
    struct node *node = real->node;
    [[gnu::cleanup(buffer_fini)]] struct buffer report = {0};

    buffer_printf(&report, "real Disque on node %s %.*s; its log ends with:", node->name, BYTES_ARG(what));
    files_append_log_end(real->host, real->process, &report);
    node->on_death(node->ctx, report.data);
    real->has_ended = true;
}

void real_notice_death(struct node *node)
{
    struct real_node *real = real_node_of(node);

    if (!real->has_ended && !real->is_in_turn && real->host->has_died(real->process))
        report_death(real, bytes_of("crashed"));
}

static void on_sleep_expired(struct timer *timer)
{
    node_resume(container_of(timer, struct node, sleep_timer));
}

static void begin_sleep(struct real_node *real, int64_t duration_us)
{
    struct node *node = real->node;

    node_stop(node);
    turn_schedule(real);

    /* This timer is not in the node's group, so it keeps running while the node is suspended. */
    node->sleep_timer = (struct timer){.fire = on_sleep_expired};
    node->wake_at_us = clock_now_us(node->clock) + duration_us;
    clock_arm(node->clock, &node->sleep_timer, node->wake_at_us);
}

static void apply_yield(struct real_node *real, const struct record *yield)
{
    struct node *node = real->node;
    [[gnu::cleanup(buffer_fini)]] struct buffer what = {0};

    switch (yield->type) {
    case YIELD_IDLE:
        if (is_in_backlog(real))
            turn_schedule(real); /* fires after this pass over the inbox */
        else
            clock_arm(node->clock, &real->wake_timer, node_clock_us(node, yield->value));
        break;
    case YIELD_SLEEP:
        begin_sleep(real, yield->value);
        break;
    case YIELD_EXIT:
        if (yield->value == 0) {
            real->has_ended = true;
            node_exit(node, NULL);
        } else {
            buffer_printf(&what, "exited with status %" PRId64, yield->value);
            report_death(real, buffer_bytes(&what));
        }
        break;
    default:
        buffer_printf(&what, "cannot continue: %.*s", BYTES_ARG(yield->data));
        report_death(real, buffer_bytes(&what));
    }
}

/* ---- Turns ---- */

/* Sends the input, and applies the changes of jobs and queues in the answer. Returns false if the process has
 * died, and otherwise stores its YIELD_* record. */
static bool exchange_frames(struct real_node *real, struct record *last)
{
    size_t start = real->output.size;
    enum real_step step = REAL_STEP_OTHER;

    turn_add_input(real, (struct record){INPUT_TIME, .value = node_now_us(real->node)});
    if (real->waiter_count > 0)
        turn_add_input(real, (struct record){.type = INPUT_HAS_WAITERS});
    if (is_in_backlog(real))
        turn_add_input(real, (struct record){.type = INPUT_BACKLOG});

    bool has_answered = real->host->exchange(real->process, buffer_bytes(&real->input), &real->output);

    real->input.size = 0;
    if (!has_answered) {
        real->output.size = start;
        return false;
    }

    for (struct bytes rest = bytes_skip_prefix(buffer_bytes(&real->output), start);
         record_read(&rest, last);) {
        if (last->type == OUTPUT_STEP)
            step = (enum real_step)last->value;
        mirror_apply_record(real, step, last);
        if (last->type == OUTPUT_QUEUE_LENGTH && last->value > 0 && real_step_can_queue_jobs(step))
            clients_offer_jobs(queue_find(real->node, last->data));
    }
    return true;
}

/* Applies the rest of the output. Messages and replies need the jobs that they contain, so removals come
 * last, although Disque frees a job before it writes them. */
static void apply_output(struct real_node *real)
{
    const struct bytes output = buffer_bytes(&real->output);
    enum real_step step = REAL_STEP_OTHER;
    bool has_checked_peers = false;
    struct record record;

    for (struct bytes rest = output; record_read(&rest, &record);) {
        bool is_for_socket = record.type >= OUTPUT_OPEN && record.type <= OUTPUT_CLOSE;
        bool is_for_job = record.type >= OUTPUT_NEW_JOB && record.type <= OUTPUT_JOB_GONE;

        if (record.type == OUTPUT_STEP)
            step = (enum real_step)record.value;
        else if (is_for_job)
            links_log_dropped_acks(real, step, &record);
        else if (is_for_socket && record.socket.kind == SOCKET_CLIENT)
            clients_collect_record(real, &record);
        else if (is_for_socket)
            links_apply_record(real, &record);
        else if (record.type == OUTPUT_PEERS)
            peers_update(real, record.data);

        if (step == REAL_STEP_CLUSTER_TICK)
            has_checked_peers = true;
    }
    if (has_checked_peers)
        real->node->is_reachable_stale = false;

    for (struct bytes rest = output; record_read(&rest, &record);) {
        bool is_for_socket = record.type == OUTPUT_DATA || record.type == OUTPUT_CLOSE;

        if (is_for_socket && record.socket.kind == SOCKET_CLIENT)
            clients_forward_output(real, record.socket);
    }
    clients_block_if_unanswered(real);
    mirror_end_turn(real, output);
}

void turn_run(struct real_node *real, struct turn_cause cause)
{
    struct record yield = {0};
    bool is_alive;

    /* The input that is added during a turn answers its YIELD_OFFER. */
    if (real->has_ended || real->is_in_turn)
        return;
    if (real->node->group.paused > 0) {
        turn_schedule(real);
        return;
    }

    real->is_in_turn = true;
    real->cause = cause;
    real->is_reading_link =
        cause.message != NULL && (real->is_reading_link || bus_is_followed(&cause.message->base));
    real->output.size = 0;
    clients_announce(real);

    do {
        is_alive = exchange_frames(real, &yield);
    } while (is_alive && yield.type == YIELD_OFFER);

    apply_output(real);
    if (is_alive)
        apply_yield(real, &yield);
    else
        report_death(real, bytes_of("crashed or stopped responding"));

    real->cause = (struct turn_cause){0};
    real->is_in_turn = false;
}

void turn_catch_up(struct real_node *real)
{
    /* A thaw has begun with the timers, and the one that is due now must wait for the end of the pass. */
    if (real->node->inbox.is_behind)
        return;

    if (timer_is_armed(&real->wake_timer) && real->wake_timer.at_us <= clock_now_us(real->node->clock))
        turn_run(real, (struct turn_cause){0});
}
