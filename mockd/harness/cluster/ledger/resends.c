/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/ledger/resends.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/conn/session.h"
#include "mockd/model/node/node.h"

#include <stdlib.h>

/* Has no padding, because its bytes are a map key. */
struct sequence_key {
    uint64_t queue_hash; /* a sequence can outlive its struct ledger_queue */
    uint64_t body_hash;
};

/* The delivered jobs of one queue and body. */
struct sequence {
    struct sequence_key key;
    uint64_t undecided_jobs; /* jobs, delivered or not, that await resends_record_outcome */

    struct arrival latest_arrival; /* zero until a job has been delivered */
    struct job_id latest;
    bool lacks_latest_id; /* true if the ID of `latest` has not reached its producer */

    struct map_link by_key;
    struct list_node in_list;
};

static struct bytes get_sequence_key(const void *entry)
{
    const struct sequence *sequence = entry;

    return (struct bytes){(const char *)&sequence->key, sizeof(sequence->key)};
}

static struct bytes get_match_key(const void *entry)
{
    return job_id_bytes(&((const struct resend *)entry)->original);
}

/* Returns the sequence that the job belongs to. The caller must pass it to release_sequence. */
static struct sequence *acquire_sequence(struct resends *resends, const struct ledger_job *job)
{
    struct sequence wanted = {.key = {job->queue->name_hash, job->body_hash}};
    struct sequence *sequence = map_get(&resends->sequences_by_key, get_sequence_key(&wanted));

    if (sequence != NULL) {
        list_remove(&sequence->in_list);
        return sequence;
    }

    sequence = xmemdup(&wanted, sizeof(wanted));
    map_add(&resends->sequences_by_key, sequence);
    return sequence;
}

static void free_sequences(struct resends *resends, struct list_node *sequences)
{
    LIST_FOR_EACH_SAFE (struct sequence, sequence, sequences, in_list) {
        map_remove(&resends->sequences_by_key, sequence);
        free(sequence);
    }
    list_init(sequences);
}

static bool has_node_with_backlog(const struct mockd *cluster)
{
    FOR_EACH_NODE_UP (node, cluster) {
        if (node->inbox.is_behind)
            return true;
    }
    return false;
}

/* May free the sequence. */
static void release_sequence(struct resends *resends, struct sequence *sequence)
{
    if (sequence->undecided_jobs > 0 || sequence->lacks_latest_id) {
        list_append(&resends->needed_sequences, &sequence->in_list);
        return;
    }

    /* An ADDJOB that waits for a frozen node can create its job after the resend has been delivered. */
    list_append(&resends->unneeded_sequences, &sequence->in_list);
    if (!has_node_with_backlog(resends->cluster))
        free_sequences(resends, &resends->unneeded_sequences);
}

static void add_match(struct resends *resends, const struct job_id *original, const struct job_id *duplicate)
{
    struct resend *match = xmalloc(sizeof(*match));

    *match = (struct resend){.original = *original, .duplicate = *duplicate};
    map_add(&resends->matches_by_original, match);
    list_append(&resends->matches, &match->in_list);
}

static void remove_match(struct resends *resends, struct resend *match)
{
    map_remove(&resends->matches_by_original, match);
    list_remove(&match->in_list);
    free(match);
}

static bool is_before(struct arrival one, struct arrival other)
{
    if (one.input_number != other.input_number)
        return one.input_number < other.input_number;
    return one.job_number < other.job_number;
}

static bool has_id_reached_producer(const struct ledger_job *job)
{
    return job->was_id_returned && !job->is_id_too_late;
}

/* A producer that times out may resend on a new connection and leave the old one open. The first reply is
 * then written in full, but nobody reads it. */
static void mark_held_ids_as_late(const struct mockd *cluster, const struct ledger_job *resend)
{
    LIST_FOR_EACH (const struct session, session, &cluster->loop->sessions, in_loop) {
        if (session->throttle == NULL)
            continue;

        const struct job_id *id = receipts_find_unsent_id(&session->client.receipts);
        struct ledger_job *held = id != NULL ? ledger_find_open_job(cluster->ledger, id) : NULL;

        if (held != NULL && held->queue == resend->queue && held->body_hash == resend->body_hash)
            held->is_id_too_late = true;
    }
}

void resends_record_addjob(struct resends *resends, const struct ledger_job *job)
{
    struct sequence *sequence = acquire_sequence(resends, job);

    if (sequence->undecided_jobs > 0)
        mark_held_ids_as_late(resends->cluster, job);
    sequence->undecided_jobs++;
    release_sequence(resends, sequence);
}

void resends_record_delivery(struct resends *resends, const struct ledger_job *job)
{
    /* Usually, there is no other job to match, and the new sequence would be freed at once. */
    bool is_alone = resends->sequences_by_key.count == 0 && !has_node_with_backlog(resends->cluster);

    if (is_alone && has_id_reached_producer(job))
        return;

    struct sequence *sequence = acquire_sequence(resends, job);

    if (is_before(job->arrival, sequence->latest_arrival)) {
        if (!has_id_reached_producer(job))
            add_match(resends, &job->id, &sequence->latest);
    } else {
        if (sequence->lacks_latest_id)
            add_match(resends, &sequence->latest, &job->id);
        sequence->latest_arrival = job->arrival;
        sequence->latest = job->id;
        sequence->lacks_latest_id = !has_id_reached_producer(job);
    }
    release_sequence(resends, sequence);
}

void resends_record_outcome(struct resends *resends, const struct ledger_job *job)
{
    struct sequence *sequence = acquire_sequence(resends, job);

    if (has_id_reached_producer(job)) {
        struct resend *match = map_get(&resends->matches_by_original, job_id_bytes(&job->id));

        if (match != NULL)
            remove_match(resends, match);
        if (sequence->latest_arrival.job_number == job->arrival.job_number)
            sequence->lacks_latest_id = false;
    }

    sequence->undecided_jobs--;
    release_sequence(resends, sequence);
}

void resends_init(struct resends *resends, const struct mockd *cluster)
{
    resends->cluster = cluster;
    list_init(&resends->matches);
    map_init(&resends->matches_by_original, get_match_key, offsetof(struct resend, by_original));
    map_init(&resends->sequences_by_key, get_sequence_key, offsetof(struct sequence, by_key));
    list_init(&resends->needed_sequences);
    list_init(&resends->unneeded_sequences);
}

void resends_fini(struct resends *resends)
{
    LIST_FOR_EACH_SAFE (struct resend, match, &resends->matches, in_list)
        remove_match(resends, match);
    map_fini(&resends->matches_by_original);

    free_sequences(resends, &resends->needed_sequences);
    free_sequences(resends, &resends->unneeded_sequences);
    map_fini(&resends->sequences_by_key);
}
