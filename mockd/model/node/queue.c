/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/queue.h"

#include "mockd/model/node/node.h"

#include <assert.h>
#include <stdlib.h>

/* Idle time in seconds after which an unused queue is dropped, indexed by memory level (§5.8). */
static const int idle_s[] = {[MEMORY_OK] = 300, [MEMORY_LOW] = 10, [MEMORY_FULL] = 2};

struct job *queue_get_job(const struct queue *queue, size_t index)
{
    assert(index < queue->jobs.count);
    return queue->jobs.slots[queue->jobs.start + index];
}

/* ---- Queues ---- */

struct bytes queue_name(const struct queue *queue)
{
    return (struct bytes){queue->name, queue->name_size};
}

struct queue *queue_find(struct node *node, struct bytes name)
{
    return map_get(&node->queues, name);
}

static int64_t queue_memory_usage(const struct queue *queue)
{
    return MEMORY_QUEUE_BYTES + (int64_t)queue->name_size;
}

static void queue_free(struct queue *queue)
{
    struct node *node = queue->node;

    clock_disarm(node->clock, &queue->idle);
    map_remove(&node->queues, queue);
    age_list_remove(&node->queues_by_age, &queue->by_age);
    list_remove(&queue->signal);
    free(queue->imports.sources);
    free(queue->jobs.slots);
    free(queue);
}

void queue_set_pause_state(struct queue *queue, unsigned pause, const char *by)
{
    if (pause != queue->pause)
        log_event(queue->node->log, EVENT_PAUSE, .node = queue->node->name, .by = by,
                  .word = queue_pause_state_name(pause), .queue = queue_name(queue));
    queue->pause = pause;
}

void queue_delete(struct queue *queue)
{
    assert(queue->jobs.count == 0 && queue->waiting_count == 0);
    queue_set_pause_state(queue, 0, NULL); /* the log must show that a pause ends with its queue */
    log_event(queue->node->log, EVENT_QUEUE, .node = queue->node->name, .word = "dropped",
              .queue = queue_name(queue));
    queue_free(queue);
}

static void queue_drop(struct queue *queue)
{
    struct node *node = queue->node;
    int64_t size_bytes = queue_memory_usage(queue);

    queue_delete(queue);
    memory_adjust_usage(node, -size_bytes);
}

static bool is_queue_unused(const struct queue *queue)
{
    return queue->jobs.count == 0 && queue->waiting_count == 0 && queue->pause == 0;
}

static int64_t idle_deadline_ms(const struct queue *queue)
{
    return (queue->atime_ms / 1000 + idle_s[queue->node->memory_level]) * 1000;
}

/* Arms the idle timer if the queue is unused. Call this whenever is_queue_unused may have changed. The timer
 * is left armed when the queue is reused, because most queues soon become empty again. */
static void arm_idle_timer(struct queue *queue)
{
    struct node *node = queue->node;

    if (is_queue_unused(queue) && !timer_is_armed(&queue->idle))
        clock_arm(node->clock, &queue->idle,
                  node_next_tick_time_us(node, TICK_US, node_clock_us(node, idle_deadline_ms(queue))));
}

/* Drops an unused queue if its idle period has elapsed, and otherwise arms its idle timer. */
static void queue_drop_if_idle(struct queue *queue)
{
    if (is_queue_unused(queue) && idle_deadline_ms(queue) <= node_now_ms(queue->node))
        queue_drop(queue);
    else
        arm_idle_timer(queue);
}

static void queue_on_idle(struct timer *timer)
{
    queue_drop_if_idle(container_of(timer, struct queue, idle));
}

static void touch_queue(struct queue *queue)
{
    queue->atime_ms = node_now_ms(queue->node);
    arm_idle_timer(queue);
}

struct queue *queue_create(struct node *node, struct bytes name)
{
    struct queue *queue = xcalloc(1, sizeof(*queue) + name.size);

    queue->node = node;
    queue->ctime_ms = node_now_ms(node);
    queue->imports.current_start_at_ms = queue->ctime_ms;
    queue->imports.previous_start_at_ms = queue->ctime_ms;
    queue->idle = (struct timer){.fire = queue_on_idle, .group = &node->group};
    queue->name_size = name.size;
    if (name.size > 0)
        memcpy(queue->name, name.data, name.size);
    list_init(&queue->waits);
    list_init(&queue->signal);

    age_list_add(&node->queues_by_age, &queue->by_age);
    map_add(&node->queues, queue);
    log_event(node->log, EVENT_QUEUE, .node = node->name, .word = "made", .queue = queue_name(queue));
    return queue;
}

struct queue *queue_find_or_create(struct node *node, struct bytes name)
{
    struct queue *queue = queue_find(node, name);

    if (queue != NULL)
        return queue;

    queue = queue_create(node, name);
    touch_queue(queue);
    memory_adjust_usage(node, queue_memory_usage(queue));
    return queue;
}

bool queue_is_paused(const struct queue *queue, enum queue_pause direction)
{
    return (queue->pause & direction) != 0;
}

/* Marks the queue as ready, so that the next call to waiters_serve delivers its jobs. */
static void signal_waiters(struct queue *queue)
{
    if (queue->waiting_count > 0 && list_is_empty(&queue->signal) && !queue_is_paused(queue, PAUSED_OUT))
        list_append(&queue->node->signalled, &queue->signal);
}

void queue_link_job(struct queue *queue, struct job *job)
{
    assert(queue->node == job_node(job) && bytes_equal(queue_name(queue), job_queue_name(job)));
    job_set_state(job, JOB_QUEUED);
    job_array_add(&queue->jobs, job);
    job->in_queue = queue;
    job->client = 0;
    if (job->etime_s < queue->min_etime_s)
        queue->min_etime_s = job->etime_s;
    if (job->etime_s < queue->node->min_queued_etime_s)
        queue->node->min_queued_etime_s = job->etime_s;
}

void queue_push(struct queue *queue, struct job *job)
{
    queue_link_job(queue, job);
    queue->jobs_in++;
    touch_queue(queue);
    signal_waiters(queue);
}

void queue_unlink_job(struct job *job)
{
    struct queue *queue = job->in_queue;

    assert(job->state == JOB_QUEUED && queue->jobs.count > 0);
    job_array_remove(&queue->jobs, job);
    job_set_state(job, JOB_ACTIVE);
}

void queue_remove(struct job *job)
{
    struct queue *queue = job->in_queue;

    queue_unlink_job(job);
    arm_idle_timer(queue);
}

bool queue_can_fetch(const struct queue *queue)
{
    return queue->jobs.count > 0 && !queue_is_paused(queue, PAUSED_OUT);
}

struct job *queue_fetch(struct queue *queue)
{
    struct job *job;

    if (queue->jobs.count == 0)
        return NULL;
    job = queue_get_job(queue, 0);
    queue->jobs_out++;
    queue->atime_ms = node_now_ms(queue->node);
    queue_remove(job);
    job->flags |= JOB_DELIVERED;
    return job;
}

void queues_rearm_idle_timers(struct node *node)
{
    AGE_LIST_FOR_EACH (struct queue, queue, &node->queues_by_age, by_age) {
        clock_disarm(node->clock, &queue->idle);
        arm_idle_timer(queue);
    }
}

void queues_free(struct node *node)
{
    while (!age_list_is_empty(&node->queues_by_age))
        queue_free(container_of(age_list_first(&node->queues_by_age), struct queue, by_age));
}

/* ---- Blocked clients ---- */

/* Returns the client that has been blocked on the queue for the longest time. */
static struct waiter *first_waiter(const struct queue *queue)
{
    assert(queue->waiting_count > 0);
    return container_of(queue->waits.next, struct queue_wait, in_list)->waiter;
}

/* Returns the client that most recently blocked on the queue, or NULL if there is none. */
static struct waiter *last_waiter(const struct queue *queue)
{
    if (list_is_empty(&queue->waits))
        return NULL;
    return container_of(queue->waits.prev, struct queue_wait, in_list)->waiter;
}

void waiter_block(struct waiter *waiter, struct node *node, const struct bytes *names, size_t count)
{
    assert(waiter->wait_count == 0);
    if (waiter->capacity < count) {
        waiter->waits = xrealloc(waiter->waits, count * sizeof(*waiter->waits));
        waiter->capacity = count;
    }

    for (size_t i = 0; i < count; i++) {
        struct queue *queue = queue_find_or_create(node, names[i]);
        struct queue_wait *wait = &waiter->waits[waiter->wait_count];

        /* Skip duplicate queue names. If the queue was already listed, this client is its last waiter. */
        if (last_waiter(queue) == waiter)
            continue;

        *wait = (struct queue_wait){.queue = queue, .waiter = waiter};
        list_append(&queue->waits, &wait->in_list);
        queue->waiting_count++;
        waiter->wait_count++;
    }
}

bool waiter_is_blocked_on(const struct waiter *waiter, struct bytes name)
{
    for (size_t i = 0; i < waiter->wait_count; i++) {
        if (bytes_equal(queue_name(waiter->waits[i].queue), name))
            return true;
    }
    return false;
}

void waiter_unlink(struct waiter *waiter)
{
    for (size_t i = 0; i < waiter->wait_count; i++) {
        struct queue *queue = waiter->waits[i].queue;

        assert(queue->waiting_count > 0);
        list_remove(&waiter->waits[i].in_list);
        queue->waiting_count--;
    }
    waiter->wait_count = 0;
}

void waiter_unblock(struct waiter *waiter)
{
    size_t count = waiter->wait_count;

    waiter_unlink(waiter);
    for (size_t i = 0; i < count; i++)
        queue_drop_if_idle(waiter->waits[i].queue);
}

void waiter_fini(struct waiter *waiter)
{
    waiter_unblock(waiter);
    free(waiter->waits);
    waiter->waits = NULL;
    waiter->capacity = 0;
}

/* Delivers one job to each blocked client, in the order in which they blocked, until no more jobs can be
 * fetched (§5.2). */
static void serve_queue(struct queue *queue)
{
    struct log *log = queue->node->log;

    /* As in Disque, a pause has no effect on a queue that has already been signalled. */
    while (queue->waiting_count > 0 && queue->jobs.count > 0) {
        struct waiter *first = first_waiter(queue);
        struct job *job;

        first->on_ready(first, queue);
        if (first->wait_count == 0)
            continue;

        log_begin_cause(log, first->label, "GETJOB", 0);
        job = queue_fetch(queue);
        log_end_cause(log);

        if (queue->jobs.count == 0)
            federation_request_jobs(queue, NEED_REACHED_ZERO);
        waiter_unblock(first); /* cannot drop this queue, because its atime was just updated */
        first->on_job(first, job);
    }
}

void waiters_serve(struct node *node)
{
    while (!list_is_empty(&node->signalled)) {
        struct queue *queue = container_of(node->signalled.next, struct queue, signal);

        list_remove(&queue->signal);
        serve_queue(queue);
    }
}

void queues_drop_all(struct node *node)
{
    /* Unblocking a client can drop any of the queues that it waits on, so start over after each step. */
    while (!age_list_is_empty(&node->queues_by_age)) {
        struct queue *queue = container_of(age_list_first(&node->queues_by_age), struct queue, by_age);

        if (queue->waiting_count > 0) {
            struct waiter *waiter = first_waiter(queue);

            waiter_unblock(waiter);
            waiter->on_job(waiter, NULL);
        } else {
            queue_drop(queue);
        }
    }
}

/* ---- PAUSE ---- */

void queue_pause(struct node *node, struct bytes name, unsigned pause, const char *by)
{
    struct queue *queue;

    assert(pause <= PAUSED_ALL);

    /* A queue that does not exist is already unpaused, so there is no need to create it. */
    if (pause == 0 && queue_find(node, name) == NULL)
        return;

    queue = queue_find_or_create(node, name);
    queue_set_pause_state(queue, pause, by);
    arm_idle_timer(queue);
    if (queue->jobs.count > 0)
        signal_waiters(queue);
}

unsigned queue_get_pause_state(struct node *node, struct bytes name)
{
    const struct queue *queue = queue_find(node, name);

    return queue != NULL ? queue->pause : 0;
}

const char *queue_pause_state_name(unsigned pause)
{
    static const char *const names[] = {
        [0] = "none", [PAUSED_IN] = "in", [PAUSED_OUT] = "out", [PAUSED_ALL] = "all"};

    assert(pause <= PAUSED_ALL);
    return names[pause];
}

void queue_handle_pause_message(struct node *node, struct peer *sender, const struct message *message)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer by = {0};

    buffer_printf(&by, "a BCAST from %s", bus_node_name(node->bus, sender->address.bus_index));
    queue_pause(node, buffer_bytes(&message->data), message->number & PAUSED_ALL, by.data);
}
