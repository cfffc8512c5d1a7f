/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/ledger/job_index.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/model/node/job.h"
#include "mockd/model/node/node.h"

#include <stdlib.h>

struct job_index {
    const struct ledger *ledger;
    struct map jobs_by_id;
    struct list_node jobs;
    uint64_t added_count;
    size_t count_after_pruning; /* number of entries that the last pruning left */
};

static struct bytes job_key(const void *entry)
{
    return job_id_bytes(&((const struct indexed_job *)entry)->id);
}

const struct indexed_job *job_index_find(const struct job_index *index, const struct job_id *id)
{
    return map_get(&index->jobs_by_id, job_id_bytes(id));
}

static void add_entry(struct job_index *index, const struct ledger_job *record)
{
    if (job_index_find(index, &record->id) != NULL)
        return;

    struct bytes queue = buffer_bytes(&record->queue->name);
    struct indexed_job *job = xmalloc(sizeof(*job) + queue.size);

    index->added_count++;
    *job = (struct indexed_job){
        .id = record->id,
        .number = index->added_count,
        .retry_s = record->retry_s,
        .queue = {job->queue_name, queue.size},
        .seen_at_event = index->ledger->cluster->log.count,
    };
    memcpy(job->queue_name, queue.data, queue.size);
    map_add(&index->jobs_by_id, job);
    list_append(&index->jobs, &job->in_list);
}

/* Keeps the job's entry, if it has one, until the log discards the event that is now its latest. */
static void renew_entry(struct job_index *index, const struct job_id *id)
{
    struct indexed_job *job = map_get(&index->jobs_by_id, job_id_bytes(id));

    if (job != NULL)
        job->seen_at_event = index->ledger->cluster->log.count;
}

static void prune_entries(struct job_index *index)
{
    const struct mockd *cluster = index->ledger->cluster;
    uint64_t discarded_events = log_count_discarded(&cluster->log);

    LIST_FOR_EACH (const struct ledger_job, record, &index->ledger->jobs, in_list)
        renew_entry(index, &record->id);

    /* A replica can outlive its record, as that of a job with RETRY 0 does after the delivery. */
    FOR_EACH_NODE_UP (node, cluster) {
        AGE_LIST_FOR_EACH (const struct job, replica, &node->jobs_by_age, by_age)
            renew_entry(index, &replica->id);
    }

    LIST_FOR_EACH_SAFE (struct indexed_job, job, &index->jobs, in_list) {
        if (job->seen_at_event >= discarded_events)
            continue;
        map_remove(&index->jobs_by_id, job);
        list_remove(&job->in_list);
        free(job);
    }
    index->count_after_pruning = index->jobs_by_id.count;
}

void job_index_add(struct job_index *index, const struct ledger_job *record)
{
    add_entry(index, record);

    /* Pruning visits every job, so waiting for the index to double keeps its cost per job constant. */
    if (index->jobs_by_id.count > 2 * index->count_after_pruning)
        prune_entries(index);
}

void job_index_record_line(struct job_index *index, struct bytes line)
{
    struct job_id id;

    while (job_id_find_next(&line, &id))
        renew_entry(index, &id);
}

struct job_index *job_index_new(const struct ledger *ledger)
{
    struct job_index *index = xcalloc(1, sizeof(*index));

    index->ledger = ledger;
    map_init(&index->jobs_by_id, job_key, offsetof(struct indexed_job, by_id));
    list_init(&index->jobs);

    LIST_FOR_EACH (const struct ledger_job, record, &ledger->jobs, in_list)
        add_entry(index, record);
    return index;
}

void job_index_free(struct job_index *index)
{
    if (index == NULL)
        return;

    map_fini(&index->jobs_by_id);
    LIST_FOR_EACH_SAFE (struct indexed_job, job, &index->jobs, in_list)
        free(job);
    free(index);
}
