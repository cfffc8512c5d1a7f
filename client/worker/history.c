/* SPDX-License-Identifier: MIT */
#include "client/worker/history.h"
#include "client/state/job.h"

#include <stdlib.h>
#include <string.h>

enum {
    FINISHED_IDS = 8192,
    FAILURE_SETS = 1024,
    FAILURE_WAYS = 8,
};

struct failure_count {
    uint32_t tag; /* the hash bits that do not select the set */
    unsigned count;
};

struct disq_history {
    char finished[FINISHED_IDS][DISQ_ID_LEN]; /* direct-mapped */

    /* Set-associative, most recent first. In a direct-mapped cache, two jobs that keep failing could evict
     * each other forever, and their delays would never grow. */
    struct failure_count failures[FAILURE_SETS][FAILURE_WAYS];
};

struct disq_history *disq_history_new(void)
{
    return calloc(1, sizeof(struct disq_history));
}

void disq_history_free(struct disq_history *history)
{
    free(history);
}

static uint32_t hash_id(const char *id)
{
    return (uint32_t)(disq_job_id_hash(id) >> 32);
}

void disq_history_add_finished(struct disq_history *history, const char *id)
{
    memcpy(history->finished[hash_id(id) % FINISHED_IDS], id, DISQ_ID_LEN);
}

bool disq_history_is_finished(const struct disq_history *history, const char *id)
{
    return memcmp(history->finished[hash_id(id) % FINISHED_IDS], id, DISQ_ID_LEN) == 0;
}

unsigned disq_history_add_failure(struct disq_history *history, const char *id)
{
    uint32_t hash = hash_id(id);
    struct failure_count *set = history->failures[hash % FAILURE_SETS];
    struct failure_count entry = {.tag = hash / FAILURE_SETS, .count = 1};
    size_t way = 0;

    /* Find the job's entry, or else the last one, which is evicted. */
    while (way < FAILURE_WAYS - 1 && set[way].tag != entry.tag)
        way++;
    if (set[way].tag == entry.tag)
        entry.count += set[way].count;

    memmove(set + 1, set, way * sizeof(*set));
    set[0] = entry;
    return entry.count;
}
