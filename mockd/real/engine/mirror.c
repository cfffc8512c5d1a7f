/* SPDX-License-Identifier: MIT */
#include "mockd/real/engine/mirror.h"

#include "mockd/model/node/wire.h"

#include <assert.h>

struct removal {
    struct job_id id;
    enum node_event reason;
    const char *cause; /* for the log, or NULL if the turn's own cause applies */
};

/* ---- Changes of state ---- */

struct queue *mirror_get_queue(struct node *node, struct bytes name)
{
    struct queue *queue = queue_find(node, name);

    return queue != NULL ? queue : queue_create(node, name);
}

static void release_producer(struct job *job)
{
    if (job->replication_waiter != NULL)
        container_of(job->replication_waiter, struct client, replication_waiter)->job = NULL;
    job->replication_waiter = NULL;
}

/* Every change of state passes through JOB_ACTIVE, except that YOURJOBS can queue an acknowledged job. */
static void make_active(struct job *job)
{
    if (job->state == JOB_QUEUED) {
        queue_unlink_job(job);
    } else if (job->state == JOB_WAIT_REPL) {
        release_producer(job);
        job_set_state(job, JOB_ACTIVE);
    }
}

static void make_acked(struct job *job)
{
    if (job->state == JOB_ACKED)
        return;

    make_active(job);
    job_set_state(job, JOB_ACKED);
    job_emit_event(job, MARKED_ACKED);
    if (job_node(job)->aof.state == AOF_ON)
        job->flags &= (uint8_t)~JOB_IN_FILE;
}

static void make_queued(struct job *job, enum node_event reason)
{
    make_active(job);
    job_emit_event(job, reason);
    queue_link_job(mirror_get_queue(job_node(job), job_queue_name(job)), job);
}

void mirror_fetch_job(struct job *job)
{
    make_active(job);
    job->flags |= JOB_DELIVERED;
}

void mirror_drop_job(struct job *job, enum node_event reason)
{
    bool is_handed_off = reason == GONE_HANDED_OFF;

    if (reason == GONE_ACKED)
        make_acked(job);
    if (job->state == JOB_WAIT_REPL && is_handed_off)
        make_active(job);
    job_emit_event(job, reason);

    if (job->state == JOB_QUEUED) {
        queue_unlink_job(job);
    } else if (job->state == JOB_WAIT_REPL) {
        job_emit_event(job, REPLICATION_ABORTED);
        release_producer(job);
    }
    node_unregister_job(job);
    job_free(job);
}

/* ---- Jobs that are new or have changed ---- */

static bool is_in_command(const struct real_node *real, enum real_step step, const char *name)
{
    return step == REAL_STEP_COMMAND && turn_is_for_command(real, name);
}

static void queue_for_step(const struct real_node *real, enum real_step step, struct job *job)
{
    struct log *log = real->node->log;

    if (step != REAL_STEP_JOB_TIMERS) {
        make_queued(job, is_in_command(real, step, "nack") ? QUEUED_BY_NACK : QUEUED_BY_REQUEST);
        return;
    }

    bool is_retry = (job->flags & JOB_WAS_QUEUED) != 0;

    log_begin_cause(log, "", is_retry ? "RETRY" : "DELAY", 0);
    make_queued(job, is_retry ? QUEUED_BY_RETRY : QUEUED_BY_DELAY);
    log_end_cause(log);
}

static void change_state(const struct real_node *real, enum real_step step, struct job *job,
                         enum job_state state)
{
    if (state == job->state)
        return;

    /* A job that a client has fetched leaves its queue with the reply, which tells who that was. */
    bool is_fetched =
        job->state == JOB_QUEUED && (!real_step_can_queue_jobs(step) || is_in_command(real, step, "getjob"));

    if (state == JOB_QUEUED)
        queue_for_step(real, step, job);
    else if (state == JOB_ACKED)
        make_acked(job);
    else if (!is_fetched)
        make_active(job);
}

static void update_job(const struct real_node *real, enum real_step step, const struct record *record)
{
    enum { DISQUE_FLAGS = JOB_WAS_QUEUED | JOB_BCAST_WILLQUEUE | JOB_DELIVERED };
    struct job fields = {0};

    wire_read_job_fields(record->data, &fields);

    struct job *job = node_find_job(real->node, &fields.id);
    bool is_newly_queued = fields.state == JOB_QUEUED && job->state != JOB_QUEUED;
    bool is_import = step == REAL_STEP_MESSAGE && turn_is_for_message(real, MSG_YOURJOBS);

    job->qtime_ms = record->value;
    job->nacks = fields.nacks;
    job->redeliveries = fields.redeliveries;
    if (is_import && is_newly_queued)
        job_emit_event(job, ADDED_IMPORT);
    change_state(real, step, job, fields.state);
    job->flags = (uint8_t)((job->flags & ~DISQUE_FLAGS) | (fields.flags & DISQUE_FLAGS));
}

static enum node_event get_added_event(const struct real_node *real, enum real_step step)
{
    if (step == REAL_STEP_COMMAND)
        return turn_is_for_command(real, "addjob") ? ADDED_BY_CLIENT : ADDED_DUMMY_ACK;
    if (step == REAL_STEP_MESSAGE)
        return turn_is_for_message(real, MSG_YOURJOBS) ? ADDED_IMPORT : ADDED_REPLICA;
    return ADDED_FROM_FILE;
}

static void consume_job_id(struct node *node)
{
    job_id_new(&node->job_id_rng, &node->self->id, 0, false);
}

static void add_job(struct real_node *real, enum real_step step, const struct record *record)
{
    struct node *node = real->node;
    struct bytes serialized = record->data;
    struct job *job = wire_read_job(node, &serialized, 0);
    enum job_state state = job->state;
    enum node_event reason = get_added_event(real, step);

    job->qtime_ms = record->value;
    job->is_dummy = reason == ADDED_DUMMY_ACK;
    if (reason == ADDED_BY_CLIENT)
        consume_job_id(node);
    if (state == JOB_QUEUED)
        job->state = JOB_ACTIVE;

    if (state == JOB_WAIT_REPL) {
        job->replication_waiter = &real->cause.client->replication_waiter;
        real->cause.client->job = job;
        if (node_set_has(&job->holders, node->self->index))
            node_set_add(&job->nodes_confirmed, node->self->index);
    }

    node_register_job(job, reason);
    change_state(real, step, job, state);
}

/* ---- Jobs that are gone ---- */

void mirror_add_handed_off_job(struct real_node *real, struct job *job)
{
    job->state = JOB_ACTIVE;
    consume_job_id(real->node);
    real->handed_off = job;
    job_emit_event(job, ADDED_BY_CLIENT);
}

struct job *mirror_find_job(const struct real_node *real, const struct job_id *id)
{
    if (real->handed_off != NULL && bytes_equal(job_id_bytes(&real->handed_off->id), job_id_bytes(id)))
        return real->handed_off;
    return node_find_job(real->node, id);
}

struct job *mirror_find_reported_job(const struct real_node *real, const struct record *record)
{
    struct bytes data = record->data;
    struct job fields = {0};

    if (record->type == OUTPUT_JOB_GONE)
        return map_get(&real->node->jobs, data);

    if (record->type == OUTPUT_NEW_JOB)
        wire_read_job_id(&data, &fields.id);
    else
        wire_read_job_fields(data, &fields);
    return node_find_job(real->node, &fields.id);
}

static enum node_event get_gone_event_for_command(const struct real_node *real)
{
    if (turn_is_for_command(real, "ackjob"))
        return GONE_ACKED;
    if (turn_is_for_command(real, "fastack"))
        return GONE_FASTACK;
    if (turn_is_for_command(real, "deljob"))
        return GONE_DELJOB;
    return GONE_DISCARDED; /* DEBUG FLUSHALL or CLUSTER RESET */
}

static enum node_event get_gone_event_for_message(const struct real_node *real, const struct job *job)
{
    if (turn_is_for_message(real, MSG_DELJOB))
        return GONE_BY_PEER;
    if (turn_is_for_message(real, MSG_NEEDJOBS) || job->state == JOB_WAIT_REPL)
        return GONE_HANDED_OFF;
    return GONE_ACKED; /* SETACK or GOTACK */
}

static void apply_removal(struct node *node, const struct removal *removal)
{
    struct job *job = node_find_job(node, &removal->id);

    if (job == NULL) /* the reply to its ADDJOB has removed it */
        return;

    if (removal->cause != NULL)
        log_begin_cause(node->log, "", removal->cause, 0);
    mirror_drop_job(job, removal->reason);
    if (removal->cause != NULL)
        log_end_cause(node->log);
}

static void remove_job(struct real_node *real, enum real_step step, struct bytes id)
{
    struct node *node = real->node;
    struct job *job = map_get(&node->jobs, id);

    if (job == NULL)
        return;

    struct removal removal = {.id = job->id};

    if (step == REAL_STEP_COMMAND) {
        removal.reason = get_gone_event_for_command(real);
    } else if (step == REAL_STEP_MESSAGE) {
        removal.reason = get_gone_event_for_message(real, job);
    } else if (step == REAL_STEP_JOB_TIMERS && job->etime_s <= node_now_s(node)) {
        removal = (struct removal){job->id, GONE_TTL, "TTL"};
    } else if (step == REAL_STEP_JOB_TIMERS) {
        removal = (struct removal){job->id, GONE_ACKED, "GC"};
    } else if (job->state == JOB_WAIT_REPL) {
        removal.reason = GONE_REPL_TIMEOUT;
    } else {
        /* This cannot wait, because the command that follows may create a dummy ACK with the same ID. */
        apply_removal(node, &(struct removal){job->id, GONE_EVICTED, "maxmemory"});
        return;
    }
    buffer_add(&real->removals, &removal, sizeof(removal));
}

/* ---- Queues and status ---- */

static void update_pause(const struct real_node *real, struct queue *queue, unsigned pause)
{
    const struct turn_cause *cause = &real->cause;
    [[gnu::cleanup(buffer_fini)]] struct buffer by = {0};

    if (pause == queue->pause)
        return;

    if (cause->message != NULL)
        buffer_printf(&by, "a BCAST from %s", bus_node_name(real->node->bus, cause->message->base.from));
    else if (cause->client != NULL && cause->client->label != NULL)
        buffer_add_text(&by, cause->client->label);
    queue_set_pause_state(queue, pause, by.data);
}

/* Fetches the oldest jobs, which Disque has exported in reply to NEEDJOBS. */
static void export_jobs(const struct real_node *real, struct queue *queue, size_t length)
{
    struct peer *importer = peer_find_established(real->node, real->cause.message->sender.text);
    const struct job *last = NULL;

    while (queue->jobs.count > length) {
        last = queue_get_job(queue, 0);
        mirror_fetch_job(queue_get_job(queue, 0));
    }

    /* Without a connection, Disque drops the message. Sending it on the closed channel logs it as lost. */
    if (last != NULL && importer != NULL && !bus_is_open(&importer->channel))
        message_send(real->node, importer,
                     message_new_for_job(real->node->bus, MSG_YOURJOBS, &last->id, 0, 0));
}

void mirror_note_jobs_in_file(struct node *node)
{
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age) {
        if (job->state == JOB_ACTIVE || job->state == JOB_QUEUED)
            job->flags |= JOB_IN_FILE;
    }
}

static void update_aof_state(struct node *node, struct bytes name)
{
    /* The ledger needs to know the jobs in a file that records no more removals. */
    if (node->aof.state == AOF_ON)
        mirror_note_jobs_in_file(node);

    if (bytes_equal_text(name, "on"))
        node->aof.state = AOF_ON;
    else
        node->aof.state = bytes_equal_text(name, "off") ? AOF_OFF : AOF_WAIT_REWRITE;
}

/* ---- Records ---- */

static void note_acks_by_client(const struct real_node *real)
{
    const struct turn_cause *cause = &real->cause;
    struct job_id id;

    if (!turn_is_for_command(real, "ackjob") && !turn_is_for_command(real, "fastack"))
        return;

    /* One malformed ID makes Disque reject the whole request (§4). */
    for (size_t i = 1; i < cause->argc; i++) {
        if (!job_id_parse(cause->argv[i], &id))
            return;
    }
    for (size_t i = 1; i < cause->argc; i++) {
        job_id_parse(cause->argv[i], &id);
        node_event(real->node, ACKED_BY_CLIENT, &id);
    }
}

void mirror_apply_record(struct real_node *real, enum real_step step, const struct record *record)
{
    struct node *node = real->node;

    switch (record->type) {
    case OUTPUT_STEP:
        if (step == REAL_STEP_COMMAND)
            note_acks_by_client(real);
        break;
    case OUTPUT_NEW_JOB:
        add_job(real, step, record);
        break;
    case OUTPUT_JOB:
        update_job(real, step, record);
        break;
    case OUTPUT_JOB_GONE:
        remove_job(real, step, record->data);
        break;
    case OUTPUT_QUEUE_PAUSE:
        update_pause(real, mirror_get_queue(node, record->data), (unsigned)record->value & PAUSED_ALL);
        break;
    case OUTPUT_QUEUE_LENGTH:
        if (step == REAL_STEP_MESSAGE && turn_is_for_message(real, MSG_NEEDJOBS))
            export_jobs(real, queue_find(node, record->data), (size_t)record->value);
        break;
    case OUTPUT_MEMORY_LEVEL:
        node->memory_level = record->value < MEMORY_FULL ? (enum memory_level)record->value : MEMORY_FULL;
        break;
    case OUTPUT_AOF_STATE:
        update_aof_state(node, record->data);
        break;
    default:
        break;
    }
}

/* Asserts that each queue in the turn's last report has the reported length. The earlier ones are outdated.
 */
static void check_queue_lengths(struct node *node, struct bytes records)
{
#ifndef NDEBUG
    bool has_mismatch = false;
    struct record record;

    while (record_read(&records, &record)) {
        if (record.type == OUTPUT_STEP)
            has_mismatch = false;
        if (record.type != OUTPUT_QUEUE_LENGTH)
            continue;

        const struct queue *queue = queue_find(node, record.data);

        if (queue != NULL && queue->jobs.count != (size_t)record.value)
            has_mismatch = true;
    }
    assert(!has_mismatch);
#endif
}

void mirror_end_turn(struct real_node *real, struct bytes records)
{
    const struct removal *removals = (const void *)real->removals.data;
    struct record record;

    for (size_t i = 0; i < real->removals.size / sizeof(*removals); i++)
        apply_removal(real->node, &removals[i]);
    real->removals.size = 0;

    if (real->handed_off != NULL)
        job_emit_event(real->handed_off, GONE_HANDED_OFF);
    job_free(real->handed_off);
    real->handed_off = NULL;
    if (!real->has_ended)
        check_queue_lengths(real->node, records);

    while (record_read(&records, &record)) {
        struct queue *queue = record.type == OUTPUT_QUEUE_GONE ? queue_find(real->node, record.data) : NULL;

        /* A later step of the turn may have created the queue again. */
        if (queue != NULL && queue->jobs.count == 0 && queue->waiting_count == 0)
            queue_delete(queue);
    }
}

/* ---- Messages ---- */

static void note_holder(struct job *job, int bus_index)
{
    const struct node *node = job_node(job);

    for (size_t i = 0; i < node->peer_count; i++) {
        if (node->peers[i]->address.bus_index == bus_index)
            node_set_add(&job->holders, i);
    }
}

void mirror_note_sent_jobs(struct real_node *real, struct message *message, int to)
{
    struct node *node = real->node;
    struct bytes jobs = buffer_bytes(&message->data);
    struct job_id id;

    if (turn_is_for_command(real, "addjob") && mirror_find_job(real, &message->job_id) == NULL) {
        struct bytes serialized = jobs;

        mirror_add_handed_off_job(real, wire_read_job(node, &serialized, node_now_s(node)));
    }

    /* Disque can resend the job of a stranded ADDJOB after freeing it (S-30). That is no copy of any job. */
    if (mirror_find_job(real, &message->job_id) == NULL)
        return;

    while (wire_read_job_id(&jobs, &id)) {
        struct job *job = mirror_find_job(real, &id);

        if (message->type == MSG_REPLJOB)
            note_holder(job, to);
        message_count_job(message, job);
    }
}
