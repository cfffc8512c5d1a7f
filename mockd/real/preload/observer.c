/* SPDX-License-Identifier: MIT */
#include "mockd/real/preload/observer.h"

#include "mockd/base/map.h"
#include "mockd/model/node/job_id.h"
#include "mockd/model/sim/clock.h"
#include "mockd/real/preload/disque.h"
#include "mockd/real/preload/sockets.h"
#include "mockd/real/preload/turn.h"

#include <stdlib.h>

enum { STORAGE_FORMAT = 1 }; /* makes serializeJob write the expiration time, as in an append-only file */

struct observed_job {
    struct job_id id;
    bool is_reported;   /* true if the engine knows the job */
    struct timer timer; /* armed for the job's wake time, in milliseconds */
    struct map_link by_id;
    struct list_node in_touched;
};

static struct map jobs;
static struct clock *job_timers; /* stays at 0, because a skew can set the node's clock back */
static struct list_node touched_jobs;
static struct buffer touched_queues; /* array of name objects, each with a reference */
static bool is_reporting;            /* true while lookups are the observer's own */

/* ---- Lookups ---- */

static struct bytes job_key(const void *entry)
{
    return job_id_bytes(&((const struct observed_job *)entry)->id);
}

static void touch_job(struct observed_job *job)
{
    if (list_is_empty(&job->in_touched))
        list_append(&touched_jobs, &job->in_touched);
}

static void on_job_timer(struct timer *timer)
{
    touch_job(container_of(timer, struct observed_job, timer));
}

/* The random field of a job ID breaks ties between nodes (§8.6), so it must be the model's for their runs to
 * be comparable. Such an ID is predictable, and so a client may already have acknowledged it. */
static void replace_random_field(char *id)
{
    struct job_id replaced;

    memcpy(replaced.text, id, JOB_ID_SIZE);
    memcpy(replaced.text + JOB_ID_RANDOM_OFFSET, turn.job_id_field.data, JOB_ID_RANDOM_SIZE);
    turn.job_id_field = (struct bytes){0};
    if (map_get(&jobs, job_id_bytes(&replaced)) == NULL)
        memcpy(id, replaced.text, JOB_ID_SIZE);
}

static unsigned hash_job(const void *id)
{
    if (is_reporting)
        return disque.dictJobHash(id);

    struct observed_job *job = map_get(&jobs, (struct bytes){id, JOB_ID_SIZE});

    /* The only unknown ID that ADDJOB hashes is that of its new job, which nothing has used yet. */
    if (job == NULL && turn.job_id_field.size > 0)
        replace_random_field((char *)id);

    if (job == NULL) {
        job = xcalloc(1, sizeof(*job));
        memcpy(job->id.text, id, JOB_ID_SIZE);
        job->timer.fire = on_job_timer;
        list_init(&job->in_touched);
        map_add(&jobs, job);
    }
    touch_job(job);
    return disque.dictJobHash(id);
}

static unsigned hash_queue(const void *name)
{
    unsigned hash = disque.dictObjHash(name); /* first, so that a bad name crashes in Disque's code (S-40) */
    const void *const *names = (const void *)touched_queues.data;
    size_t count = touched_queues.size / sizeof(name);
    bool is_repeated = count > 0 && names[count - 1] == name;

    if (!is_reporting && !is_repeated) {
        disque.incrRefCount((void *)name);
        buffer_add(&touched_queues, &name, sizeof(name));
    }
    return hash;
}

void observer_note_due_jobs(int64_t now_ms)
{
    while (clock_next_deadline_us(job_timers) <= now_ms) {
        struct timer *timer = clock_peek_timer(job_timers);

        clock_disarm(job_timers, timer);
        timer->fire(timer);
    }
}

int64_t observer_get_next_job_time_ms(void)
{
    return clock_next_deadline_us(job_timers);
}

/* ---- Reports ---- */

static void report_new_job(char *real_job)
{
    char *serialized = disque.serializeJob(disque.sdsempty(), real_job, STORAGE_FORMAT);
    uint32_t size; /* excludes itself */

    memcpy(&size, serialized, sizeof(size));
    turn_add((struct record){OUTPUT_NEW_JOB, .value = disque_get_requeue_time_ms(real_job),
                             .data = {serialized, sizeof(size) + size}});
    disque.sdsfree(serialized);
}

/* May free `job`. */
static void report_job(struct observed_job *job)
{
    char *real_job = disque.lookupJob(job->id.text);

    list_remove(&job->in_touched);
    if (real_job == NULL) {
        if (job->is_reported)
            turn_add((struct record){OUTPUT_JOB_GONE, .data = job_id_bytes(&job->id)});
        clock_disarm(job_timers, &job->timer);
        map_remove(&jobs, job);
        free(job);
        return;
    }

    /* A job starts with the same bytes as its serialized form, so a change needs no copy of its body. */
    if (job->is_reported)
        turn_add((struct record){OUTPUT_JOB, .value = disque_get_requeue_time_ms(real_job),
                                 .data = {real_job, REAL_JOB_FIELDS_SIZE}});
    else
        report_new_job(real_job);
    job->is_reported = true;
    clock_arm(job_timers, &job->timer, disque_get_wake_time_ms(real_job));
}

/* Returns true if the queue has a job. */
static bool report_queue(void *name_object)
{
    char *queue = disque.lookupQueue(name_object);
    int64_t length = queue != NULL ? (int64_t)disque.queueLength(queue) : 0;

    /* Encoding the object as a command reveals its text without knowing its layout. */
    char *command = disque.catAppendOnlyGenericCommand(disque.sdsempty(), 1, &name_object);
    char *digits = strchr(command, '$') + 1;
    char *line_end = strchr(digits, '\r');
    int64_t size = 0;

    bytes_to_integer((struct bytes){digits, (size_t)(line_end - digits)}, &size);

    struct bytes name = {line_end + strlen("\r\n"), (size_t)size};

    if (queue == NULL) {
        turn_add((struct record){OUTPUT_QUEUE_GONE, .data = name});
    } else {
        turn_add((struct record){OUTPUT_QUEUE_PAUSE, .value = disque_get_queue_pause(queue), .data = name});
        turn_add((struct record){OUTPUT_QUEUE_LENGTH, .value = length, .data = name});
    }
    disque.sdsfree(command);
    return length > 0;
}

void observer_report_step(enum real_step step)
{
    void **names = (void *)touched_queues.data;
    size_t name_count = touched_queues.size / sizeof(*names);
    bool is_always_reported = step == REAL_STEP_COMMAND || step == REAL_STEP_CLUSTER_TICK;
    bool has_queued_job = false;

    if (list_is_empty(&touched_jobs) && name_count == 0 && !is_always_reported)
        return;

    is_reporting = true;
    turn_add((struct record){OUTPUT_STEP, .value = step});
    LIST_FOR_EACH_SAFE (struct observed_job, job, &touched_jobs, in_touched)
        report_job(job);
    for (size_t i = 0; i < name_count; i++) {
        if (report_queue(names[i]))
            has_queued_job = true;
        disque.decrRefCount(names[i]);
    }
    touched_queues.size = 0;
    is_reporting = false;

    if (turn.has_waiters && has_queued_job && real_step_can_queue_jobs(step))
        turn_yield(YIELD_OFFER, 0);
}

void observer_report_status(void)
{
    static int reported_memory_level;
    static const char *reported_aof_state;
    int memory_level = disque.getMemoryWarningLevel();
    const char *aof_state = disque.aofGetStateString();

    if (memory_level != reported_memory_level)
        turn_add((struct record){OUTPUT_MEMORY_LEVEL, .value = memory_level});
    reported_memory_level = memory_level;

    if (aof_state != reported_aof_state)
        turn_add((struct record){OUTPUT_AOF_STATE, .data = bytes_of(aof_state)});
    reported_aof_state = aof_state;

    if (turn.needs_peers) {
        char *text = disque.clusterGenNodesDescription(0);

        turn_add((struct record){OUTPUT_PEERS, .data = bytes_of(text)});
        disque.sdsfree(text);
    }
    turn.needs_peers = false;
}

/* ---- Commands ---- */

static void run_command(disque_command_fn *command, void *client)
{
    /* While it loads the append-only file, Disque runs commands for a client without a socket. */
    if (!sockets_set_current_client(client)) {
        command(client);
        return;
    }

    observer_report_step(REAL_STEP_OTHER); /* the eviction that precedes a command */
    command(client);
    observer_report_step(REAL_STEP_COMMAND);
}

/* AUTH and PING must never be wrapped, because Disque compares their pointers. */
/* clang-format off */
#define WRAPPED_COMMANDS(X) \
    X(ackjob) X(addjob) X(cluster) X(debug) X(deljob) X(dequeue) X(enqueue) X(fastack) X(getjob) X(nack) \
    X(pause) X(working)
/* clang-format on */

#define DEFINE_WRAPPER(name)                                                                                 \
    static disque_command_fn *real_##name;                                                                   \
    static void wrapped_##name(void *client)                                                                 \
    {                                                                                                        \
        run_command(real_##name, client);                                                                    \
    }
WRAPPED_COMMANDS(DEFINE_WRAPPER)

/* Replaces the function in a command's table entry, and returns it. */
static disque_command_fn *wrap_command(const char *name, const char *symbol, disque_command_fn *wrapper)
{
    enum { WORDS_SEARCHED = 4 };
    disque_command_fn *function = disque_find_symbol(symbol);
    disque_command_fn **words = disque.lookupCommandByCString(name);

    for (int i = 0; words != NULL && i < WORDS_SEARCHED; i++) {
        if (words[i] == function) {
            words[i] = wrapper;
            return function;
        }
    }
    turn_refuse("its command table does not refer to %s", symbol);
}

void observer_start(void)
{
    map_init(&jobs, job_key, offsetof(struct observed_job, by_id));
    job_timers = clock_new(0);
    list_init(&touched_jobs);

    if (*disque.jobsDictType != disque.dictJobHash || *disque.queuesDictType != disque.dictObjHash)
        turn_refuse("its hash tables differ from those of Disque 1.0-rc1");
    *disque.jobsDictType = hash_job;
    *disque.queuesDictType = hash_queue;

#define WRAP(name) real_##name = wrap_command(#name, #name "Command", wrapped_##name);
    WRAPPED_COMMANDS(WRAP)
}
