/* SPDX-License-Identifier: MIT */
#include "mockd/model/node/aof.h"

#include "mockd/base/reply.h"
#include "mockd/base/time_units.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/replication.h"
#include "mockd/model/node/wire.h"

#include <assert.h>

/* The append-only file is rewritten when it exceeds twice its base size plus this margin. */
enum { REWRITE_MARGIN_BYTES = 64 << 20 };

/* Disque's rewriting process exits once no command has been logged for 20 ms, or after a second (§12.1). */
enum { REWRITE_QUIET_US = 20000, REWRITE_MAX_US = SECOND_US };

/* Typical durations of a background fsync, and of loading a backlog. */
enum { FSYNC_US = 10000, LOADING_US = 300000 };

static const char write_error[] = "its append-only file cannot be written";

static void write_loadjob(struct buffer *file, const struct job *job)
{
    [[gnu::cleanup(buffer_fini)]] struct buffer record = {0};

    assert(job->state == JOB_ACTIVE || job->state == JOB_QUEUED);
    wire_write_job(&record, job, job->etime_s);
    reply_bulk_array(file, (struct bytes[]){bytes_of("LOADJOB"), buffer_bytes(&record)}, 2);
}

static void write_deljob(struct buffer *file, const struct job *job)
{
    reply_bulk_array(file, (struct bytes[]){bytes_of("DELJOB"), job_id_bytes(&job->id)}, 2);
}

static bool are_writes_postponed(const struct node *node)
{
    return timer_is_armed(&node->aof.fsync_timer) &&
           config_get_number(&node->config, CONFIG_APPENDFSYNC) == FSYNC_EVERYSEC;
}

/* Empties the buffer of unwritten commands, and raises `event` for each postponed deletion among them. */
static void clear_unwritten(struct node *node, enum node_event event)
{
    struct aof *aof = &node->aof;
    const struct job_id *ids = (const void *)aof->postponed_deletions.data;

    for (size_t i = 0; i < aof->postponed_deletions.size / sizeof(*ids); i++)
        node_event(node, event, &ids[i]);
    aof->postponed_deletions.size = 0;
    aof->unwritten.size = 0;
}

/* ---- Rewriting ---- */

/* Starts a new file with the active and queued jobs. */
static void take_snapshot(struct node *node)
{
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age) {
        if (job->state != JOB_ACTIVE && job->state != JOB_QUEUED)
            continue;
        write_loadjob(&node->aof.rewrite.file, job);
        job->flags |= JOB_IN_REWRITE;
    }
}

/* Abandons the rewrite that is in progress, if any. */
static void cancel_rewrite(struct node *node)
{
    clock_disarm(node->clock, &node->aof.rewrite.timer);
    buffer_fini(&node->aof.rewrite.file);
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age)
        job->flags &= (uint8_t)~JOB_IN_REWRITE;
}

/* Ends the rewrite by replacing the append-only file with the new one. Returns false if that fails. */
static bool install_new_file(struct node *node)
{
    struct bytes file = buffer_bytes(&node->aof.rewrite.file);

    if (!disk_lock(node->disk, DISK_JOBS) || disk_replace_file(node->disk, DISK_JOBS, file) != 0) {
        cancel_rewrite(node);
        return false;
    }

    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age) {
        if ((job->flags & JOB_IN_REWRITE) != 0)
            job->flags |= JOB_IN_FILE;
        else
            job->flags &= (uint8_t)~JOB_IN_FILE;
    }
    clear_unwritten(node, DELETION_WRITTEN); /* the new file has these commands */
    node->aof.base_size = file.size;
    if (node->aof.state == AOF_WAIT_REWRITE)
        node->aof.state = AOF_ON;

    cancel_rewrite(node);
    return true;
}

static void on_rewrite_timer(struct timer *timer)
{
    struct node *node = container_of(timer, struct node, aof.rewrite.timer);
    struct aof_rewrite *rewrite = &node->aof.rewrite;

    rewrite->has_ended = true;
    rewrite->has_failed = !install_new_file(node);
    rewrite->duration_s = (clock_now_us(node->clock) - rewrite->started_at_us) / SECOND_US;

    /* Like Disque, keep trying until the AOF is enabled. */
    if (node->aof.state == AOF_WAIT_REWRITE)
        aof_start_rewrite(node);
}

/* Postpones the exit of the rewriting process, unless that has passed. Disque notices it on the next tick. */
static void prolong_rewrite(struct node *node)
{
    struct aof_rewrite *rewrite = &node->aof.rewrite;
    int64_t now_us = clock_now_us(node->clock);

    if (now_us > rewrite->exit_at_us)
        return;

    rewrite->exit_at_us = now_us + REWRITE_QUIET_US;
    if (rewrite->exit_at_us > rewrite->started_at_us + REWRITE_MAX_US)
        rewrite->exit_at_us = rewrite->started_at_us + REWRITE_MAX_US;
    clock_arm(node->clock, &rewrite->timer,
              node_next_tick_time_us(node, node_cron_period_us(node), rewrite->exit_at_us));
}

void aof_start_rewrite(struct node *node)
{
    struct aof_rewrite *rewrite = &node->aof.rewrite;

    assert(!aof_is_rewriting(&node->aof));
    rewrite->timer = (struct timer){.fire = on_rewrite_timer, .group = &node->group};
    rewrite->started_at_us = clock_now_us(node->clock);
    rewrite->exit_at_us = rewrite->started_at_us;
    take_snapshot(node);
    prolong_rewrite(node);
}

void aof_prepare_stop(struct node *node)
{
    if (node->aof.state == AOF_WAIT_REWRITE && !install_new_file(node))
        node->aof.state = AOF_OFF;
}

/* ---- Logging ---- */

void aof_log_job_added(struct job *job)
{
    struct node *node = job_node(job);

    if (node->aof.state == AOF_OFF)
        return;

    if (node->aof.state == AOF_ON) {
        write_loadjob(&node->aof.unwritten, job);
        job->flags |= JOB_IN_FILE;
    }
    if (aof_is_rewriting(&node->aof)) {
        write_loadjob(&node->aof.rewrite.file, job);
        job->flags |= JOB_IN_REWRITE;
        prolong_rewrite(node);
    }
}

void aof_log_job_deleted(struct job *job)
{
    struct node *node = job_node(job);

    if (node->aof.state == AOF_OFF)
        return;

    if (node->aof.state == AOF_ON) {
        write_deljob(&node->aof.unwritten, job);
        job->flags &= (uint8_t)~JOB_IN_FILE;
        if (are_writes_postponed(node)) {
            buffer_add(&node->aof.postponed_deletions, &job->id, sizeof(job->id));
            node_event(node, DELETION_POSTPONED, &job->id);
        }
    }
    if (aof_is_rewriting(&node->aof)) {
        write_deljob(&node->aof.rewrite.file, job);
        job->flags &= (uint8_t)~JOB_IN_REWRITE;
        prolong_rewrite(node);
    }
}

/* Appends the logged commands to the file, and rewrites it if it has grown too large. */
static void write_commands(struct node *node)
{
    struct aof *aof = &node->aof;
    struct buffer *file = disk_get_append_buffer(node->disk, DISK_JOBS);
    bool is_written;

    buffer_add_bytes(file, buffer_bytes(&aof->unwritten));
    clear_unwritten(node, DELETION_WRITTEN);

    if (file->size > 2 * aof->base_size + REWRITE_MARGIN_BYTES && !aof_is_rewriting(aof)) {
        take_snapshot(node);
        is_written = install_new_file(node);
    } else {
        is_written = disk_flush(node->disk, DISK_JOBS) == 0;
    }
    if (!is_written)
        node_exit(node, write_error);
}

static void on_fsync_timer(struct timer *timer)
{
    aof_flush(container_of(timer, struct node, aof.fsync_timer));
}

void aof_flush(struct node *node)
{
    struct aof *aof = &node->aof;

    if (aof->unwritten.size == 0 || are_writes_postponed(node))
        return;
    write_commands(node);

    bool is_everysec = config_get_number(&node->config, CONFIG_APPENDFSYNC) == FSYNC_EVERYSEC;

    if (is_everysec && node_now_s(node) > aof->fsync_at_s) {
        aof->fsync_at_s = node_now_s(node);
        aof->fsync_timer = (struct timer){.fire = on_fsync_timer, .group = &node->group};
        clock_arm(node->clock, &aof->fsync_timer, clock_now_us(node->clock) + FSYNC_US);
    }
}

/* ---- Enabling and loading ---- */

/* Creates the file if it does not exist. Returns false if it cannot be written. */
static bool create_file(struct node *node)
{
    disk_get_append_buffer(node->disk, DISK_JOBS);
    return disk_flush(node->disk, DISK_JOBS) == 0;
}

static bool enable_aof(struct node *node)
{
    if (aof_is_rewriting(&node->aof) || !disk_lock(node->disk, DISK_JOBS) || !create_file(node))
        return false;

    /* Nothing was logged while the file was off, so it must be rebuilt from the current jobs. */
    node->aof.state = AOF_WAIT_REWRITE;
    aof_start_rewrite(node);
    return true;
}

bool aof_apply_config(struct node *node)
{
    bool should_be_enabled = config_get_number(&node->config, CONFIG_APPENDONLY) != 0;
    bool is_enabled = node->aof.state != AOF_OFF;

    if (should_be_enabled == is_enabled)
        return true;

    if (is_enabled) {
        cancel_rewrite(node);
        if (node->aof.unwritten.size > 0)
            write_commands(node);
        node->aof.state = AOF_OFF;
        return true;
    }

    if (enable_aof(node))
        return true;
    node->config.numbers[CONFIG_APPENDONLY] = 0;
    return false;
}

enum { COMMAND_ARGC = 2 }; /* arguments per command, including the command name */

/* Loads a serialized job, skipping expired jobs and duplicates. Returns false if the record is malformed. */
static bool load_job(struct node *node, struct bytes record)
{
    struct job *job = wire_read_job(node, &record, 0);

    if (job == NULL)
        return false;
    if (record.size > 0) { /* trailing bytes */
        job_free(job);
        return false;
    }

    if (job->etime_s <= node_now_s(node) || node_find_job(node, &job->id) != NULL)
        job_free(job);
    else
        job_add_replica(job, ADDED_FROM_FILE);
    return true;
}

/* Consumes one command, an array of two bulk strings, from a nonempty `file`. Like token_parse, returns 1 on
 * success, 0 if the command is truncated, or -1 if it is invalid. */
static int parse_command(struct bytes *file, struct token *name, struct token *arg)
{
    struct token header;
    int rc;

    if (file->data[0] != '*')
        return -1;
    rc = token_parse(file, &header);
    if (rc <= 0)
        return rc;
    if (header.number != COMMAND_ARGC)
        return -1;

    rc = token_parse(file, name);
    if (rc <= 0)
        return rc;
    rc = token_parse(file, arg);
    if (rc <= 0)
        return rc;

    if (name->type != '$' || arg->type != '$')
        return -1;
    return 1;
}

/* Replays a LOADJOB or DELJOB. Returns false if the command is unknown or its argument is malformed. */
static bool replay_command(struct node *node, struct bytes name, struct bytes arg)
{
    struct job *job;

    if (bytes_equal_text_nocase(name, "loadjob"))
        return load_job(node, arg);
    if (!bytes_equal_text_nocase(name, "deljob") || arg.size != JOB_ID_SIZE)
        return false;

    job = map_get(&node->jobs, arg);
    if (job != NULL)
        node_drop_job(job, GONE_BY_PEER);
    return true;
}

/* Replays the append-only file. A final command that is incomplete, for example because of a crash during the
 * write, is removed from the file unless aof-load-truncated is off. Returns an error message or NULL. */
static const char *replay_file(struct node *node)
{
    struct bytes rest = disk_get_contents(node->disk, DISK_JOBS);
    size_t file_size = rest.size;

    while (rest.size > 0) {
        size_t command_start = file_size - rest.size;
        struct token name;
        struct token arg;
        int rc = parse_command(&rest, &name, &arg);

        if (rc == 0 && config_get_number(&node->config, CONFIG_AOF_LOAD_TRUNCATED) == 0)
            return "its append-only file is truncated; set aof-load-truncated yes to load it";
        if (rc == 0) {
            disk_truncate_file(node->disk, DISK_JOBS, command_start);
            return NULL;
        }
        if (rc < 0 || !replay_command(node, name.text, arg.text))
            return "its append-only file is corrupt";
    }
    return NULL;
}

const char *aof_start(struct node *node)
{
    struct rng saved_jitter_rng = node->jitter_rng;

    if (config_get_number(&node->config, CONFIG_APPENDONLY) == 0)
        return NULL;
    if (!disk_lock(node->disk, DISK_JOBS))
        return "another server uses its append-only file";

    const char *error = replay_file(node);

    if (error != NULL)
        return error;

    /* Restore the RNG state and reschedule the surviving jobs. Recordings omit deleted jobs, so those jobs
     * must not affect the jitter of the others. */
    node->jitter_rng = saved_jitter_rng;
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age) {
        if (job->state == JOB_ACTIVE) {
            job->flags |= JOB_IN_FILE;
            job_schedule_replica(job);
            job_rearm_timer(job);
        }
    }

    node->time_stale_until_us = 0; /* the first run of Disque's job timer already finds these jobs */
    node->aof.state = AOF_ON;
    node->aof.base_size = disk_get_contents(node->disk, DISK_JOBS).size;
    if (!create_file(node))
        return write_error;
    return NULL;
}

static void on_loading_timer(struct timer *timer)
{
    /* Only whether the timer is armed matters. */
}

void aof_begin_loading(struct node *node)
{
    if (node->aof.base_size == 0)
        return;
    node->aof.loading_timer = (struct timer){.fire = on_loading_timer, .group = &node->group};
    clock_arm(node->clock, &node->aof.loading_timer, clock_now_us(node->clock) + LOADING_US);
}

/* ---- Going down ---- */

static void discard_command(struct node *node, struct bytes name, struct bytes arg)
{
    bool is_loadjob = bytes_equal_text(name, "LOADJOB");
    struct job_id id;

    if (is_loadjob)
        wire_read_job_id(&arg, &id);
    else
        job_id_parse(arg, &id);

    struct job *job = node_find_job(node, &id);

    if (job != NULL)
        job->flags &= (uint8_t)~JOB_IN_FILE;

    log_warning(node->log, node->name, .job = id.text, .word = is_loadjob ? "LOADJOB" : "DELJOB",
                .text = "the node went down before it wrote a confirmed change to its append-only file: set "
                        "appendfsync always; " NOT_IN_LOCKSTEP);
}

void aof_discard_postponed_writes(struct node *node)
{
    struct bytes rest = buffer_bytes(&node->aof.unwritten);
    struct token name;
    struct token arg;

    while (rest.size > 0 && parse_command(&rest, &name, &arg) > 0)
        discard_command(node, name.text, arg.text);
    clear_unwritten(node, DELETION_DISCARDED);
}

void aof_fini(struct node *node)
{
    cancel_rewrite(node);
    clock_disarm(node->clock, &node->aof.fsync_timer);
    clock_disarm(node->clock, &node->aof.loading_timer);
    buffer_fini(&node->aof.unwritten);
    buffer_fini(&node->aof.postponed_deletions);
}
