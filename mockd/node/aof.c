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

    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age)
        if (job->state == JOB_ACTIVE || job->state == JOB_QUEUED)
            write_loadjob(&file, job);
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
    rc = size > 2 * node->aof.base_size + REWRITE_MARGIN_BYTES ? rewrite_file(node)
                                                               : disk_flush(node->disk, DISK_JOBS);
    if (rc != 0)
        node_exit(node, write_error);
}

bool aof_apply_config(struct node *node)
{
    bool enable = config_get_number(&node->config, CONFIG_APPENDONLY) != 0;

    if (enable && !node->aof.is_on && (!disk_lock(node->disk, DISK_JOBS) || rewrite_file(node) != 0)) {
        node->config.numbers[CONFIG_APPENDONLY] = 0;
        return false;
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
    if (record.size > 0 || job->etime_s <= node_now_s(node) || node_find_job(node, &job->id) != NULL)
        job_free(job);
    else
        job_add_replica(job, ADDED_FROM_FILE);
    return record.size == 0;
}

/* Parses and replays the next command in `file`. Returns 1 on success, 0 if the command is truncated (for
 * example, by a crash during the write), or -1 if it is invalid. */
static int replay_next_command(struct node *node, struct bytes *file)
{
    struct token size, name, arg;
    int rc = file->data[0] == '*' ? token_parse(file, &size) : -1;
    struct job *job;

    if (rc > 0 && size.number != COMMAND_ARGC)
        return -1;
    if (rc <= 0 || (rc = token_parse(file, &name)) <= 0 || (rc = token_parse(file, &arg)) <= 0)
        return rc;
    if (name.type != '$' || arg.type != '$')
        return -1;
    if (bytes_equal_text_nocase(name.text, "loadjob"))
        return load_job(node, arg.text) ? 1 : -1;
    if (!bytes_equal_text_nocase(name.text, "deljob") || arg.text.size != JOB_ID_SIZE)
        return -1;
    if ((job = map_get(&node->jobs, arg.text)) != NULL)
        node_drop_job(job, GONE_BY_PEER);
    return 1;
}

const char *aof_start(struct node *node)
{
    struct bytes rest = disk_get_contents(node->disk, DISK_JOBS);
    size_t size = rest.size, valid_size = 0;
    struct rng jitter = node->jitter_rng;
    int rc = 1;

    if (config_get_number(&node->config, CONFIG_APPENDONLY) == 0)
        return NULL;
    if (!disk_lock(node->disk, DISK_JOBS))
        return "another server uses its append-only file";
    while (rest.size > 0 && (rc = replay_next_command(node, &rest)) > 0)
        valid_size = size - rest.size;
    if (rc < 0)
        return "its append-only file is corrupt";
    if (rc == 0)
        disk_truncate_file(node->disk, DISK_JOBS, valid_size);
    /* Restore the RNG state and reschedule the surviving jobs. Recordings omit deleted jobs, so those jobs
     * must not affect the jitter of the others. */
    node->jitter_rng = jitter;
    AGE_LIST_FOR_EACH (struct job, job, &node->jobs_by_age, by_age)
        if (job->state == JOB_ACTIVE) {
            job->flags |= JOB_IN_FILE;
            job_schedule_replica(job);
            job_rearm_timer(job);
        }
    node->aof = (struct aof){true, valid_size};
    disk_get_append_buffer(node->disk, DISK_JOBS);
    return disk_flush(node->disk, DISK_JOBS) == 0 ? NULL : write_error;
}
