/* SPDX-License-Identifier: MIT */
#include "mockd/node/aof.h"

#include "mockd/base/reply.h"
#include "mockd/node/node.h"
#include "mockd/node/replication.h"
#include "mockd/node/wire.h"

#include <assert.h>

/* The append-only file is rewritten when it exceeds twice its base size plus this margin. */
enum { REWRITE_MARGIN_BYTES = 64 << 20 };

static const char write_error[] = "its append-only file cannot be written";

static void write_loadjob(struct buffer *file, struct job *job)
{
    struct buffer record = {0};

    assert(job->state == JOB_ACTIVE || job->state == JOB_QUEUED);
    wire_write_job(&record, job, job->etime_s);
    reply_bulk_array(file, (struct bytes[]){bytes_of("LOADJOB"), buffer_bytes(&record)}, 2);
    buffer_fini(&record);
    job->flags |= JOB_IN_FILE;
}

/* Rewrites the append-only file from the active and queued jobs. Returns 0 or an errno value. */
static int rewrite_file(struct node *node)
{
    struct buffer file = {0};
    int rc;

    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age) {
        if (job->state == JOB_ACTIVE || job->state == JOB_QUEUED)
            write_loadjob(&file, job);
    }

    rc = disk_replace_file(node->disk, DISK_JOBS, buffer_bytes(&file));
    node->aof.base_size = file.size;
    buffer_fini(&file);
    return rc;
}

void aof_log_job_added(struct job *job)
{
    if (job_node(job)->aof.is_on)
        write_loadjob(disk_get_append_buffer(job_node(job)->disk, DISK_JOBS), job);
}

void aof_log_job_deleted(struct job *job)
{
    if (!job_node(job)->aof.is_on)
        return;
    reply_bulk_array(disk_get_append_buffer(job_node(job)->disk, DISK_JOBS),
                     (struct bytes[]){bytes_of("DELJOB"), job_id_bytes(&job->id)}, 2);
    job->flags &= (uint8_t)~JOB_IN_FILE;
}

void aof_flush(struct node *node)
{
    size_t size;
    int rc;

    if (!node->aof.is_on)
        return;

    size = disk_get_contents(node->disk, DISK_JOBS).size;
    if (size > 2 * node->aof.base_size + REWRITE_MARGIN_BYTES)
        rc = rewrite_file(node);
    else
        rc = disk_flush(node->disk, DISK_JOBS);
    if (rc != 0)
        node_exit(node, write_error);
}

bool aof_apply_config(struct node *node)
{
    bool enable = config_get_number(&node->config, CONFIG_APPENDONLY) != 0;

    /* Nothing was logged while the file was off, so it must be rebuilt from the current jobs. */
    if (enable && !node->aof.is_on) {
        if (!disk_lock(node->disk, DISK_JOBS) || rewrite_file(node) != 0) {
            node->config.numbers[CONFIG_APPENDONLY] = 0;
            return false;
        }
    }

    node->aof.is_on = enable;
    return true;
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
 * write, is removed from the file. Returns false if the file is corrupt. */
static bool replay_file(struct node *node)
{
    struct bytes rest = disk_get_contents(node->disk, DISK_JOBS);
    size_t file_size = rest.size;

    while (rest.size > 0) {
        size_t command_start = file_size - rest.size;
        struct token name;
        struct token arg;
        int rc = parse_command(&rest, &name, &arg);

        if (rc == 0) {
            disk_truncate_file(node->disk, DISK_JOBS, command_start);
            return true;
        }
        if (rc < 0 || !replay_command(node, name.text, arg.text))
            return false;
    }
    return true;
}

const char *aof_start(struct node *node)
{
    struct rng saved_jitter_rng = node->jitter_rng;

    if (config_get_number(&node->config, CONFIG_APPENDONLY) == 0)
        return NULL;
    if (!disk_lock(node->disk, DISK_JOBS))
        return "another server uses its append-only file";
    if (!replay_file(node))
        return "its append-only file is corrupt";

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

    node->aof.is_on = true;
    node->aof.base_size = disk_get_contents(node->disk, DISK_JOBS).size;

    disk_get_append_buffer(node->disk, DISK_JOBS); /* creates the file if it does not exist */
    if (disk_flush(node->disk, DISK_JOBS) != 0)
        return write_error;
    return NULL;
}
