/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/job_tracker.h"

#include "disq/disq.h"

#include <stdlib.h>

/* What the clients have done with a job. */
struct seen_job {
    char id[DISQ_ID_LEN + 1];
    bool is_acked;     /* a client received the reply to ACKJOB or FASTACK */
    bool is_done;      /* a client finished processing the job */
    bool is_after_ack; /* the job was delivered after it had been acknowledged */
    unsigned deliveries;
    uint32_t recipients; /* bit mask of the clients that received the job */
};

void job_tracker_init(struct job_tracker *tracker, const struct test_scenario *subject, struct ledger *ledger)
{
    *tracker = (struct job_tracker){.subject = subject, .ledger = ledger};

    /* Every job is judged at the end of the run, so the ledger must not forget any. */
    ledger->closed_jobs_max = SIZE_MAX;
}

void job_tracker_fini(struct job_tracker *tracker)
{
    free(tracker->jobs);
}

/* ---- Recording ---- */

static struct seen_job *find_seen_job(const struct job_tracker *tracker, struct bytes id)
{
    for (size_t i = 0; i < tracker->job_count; i++)
        if (bytes_equal_text(id, tracker->jobs[i].id))
            return &tracker->jobs[i];
    return NULL;
}

/* Returns the record of a job, creating it if necessary. The pointer is valid until the next call. */
static struct seen_job *track_job(struct job_tracker *tracker, struct bytes id)
{
    struct seen_job *job = find_seen_job(tracker, id);

    if (job != NULL)
        return job;

    tracker->jobs = xrealloc(tracker->jobs, (tracker->job_count + 1) * sizeof(*tracker->jobs));
    job = &tracker->jobs[tracker->job_count++];
    *job = (struct seen_job){0};
    memcpy(job->id, id.data, id.size < DISQ_ID_LEN ? id.size : DISQ_ID_LEN);
    return job;
}

void job_tracker_record_delivery(struct job_tracker *tracker, struct bytes id, uint32_t recipient)
{
    struct seen_job *job = track_job(tracker, id);

    tracker->deliveries++;
    job->deliveries++;
    job->recipients |= recipient;
    if (job->is_acked)
        job->is_after_ack = true;
}

void job_tracker_record_ack(struct job_tracker *tracker, struct bytes id)
{
    track_job(tracker, id)->is_acked = true;
}

void job_tracker_record_done(struct job_tracker *tracker, struct bytes id)
{
    track_job(tracker, id)->is_done = true;
}

uint32_t job_tracker_get_recipients(const struct job_tracker *tracker, struct bytes id)
{
    const struct seen_job *job = find_seen_job(tracker, id);

    return job != NULL ? job->recipients : 0;
}

bool job_tracker_is_held(const struct job_tracker *tracker, struct bytes id)
{
    const struct seen_job *job = find_seen_job(tracker, id);

    if (job == NULL || job->deliveries == 0)
        return false;

    /* A recipient that has no bit in the mask cannot be killed. */
    return job->recipients == 0 || (job->recipients & ~tracker->dead) != 0;
}

/* ---- Outcomes ---- */

/* Returns the job's record if a client of the scenario received it, and NULL otherwise. */
static const struct seen_job *find_delivered_job(const struct job_tracker *tracker,
                                                 const struct ledger_job *job)
{
    const struct seen_job *seen = find_seen_job(tracker, job_id_bytes(&job->id));

    return seen != NULL && seen->deliveries > 0 ? seen : NULL;
}

static bool has_content(const struct ledger_job *job, struct bytes queue, struct bytes body)
{
    return bytes_equal(ledger_job_body(job), body) && bytes_equal(buffer_bytes(&job->queue->name), queue);
}

/* Returns true if clients received the job's body under more IDs than the scenario adds on purpose, which
 * means that an ADDJOB was resent. */
static bool was_added_twice(const struct job_tracker *tracker, const struct ledger_job *job)
{
    const struct baseline *baseline = tracker->subject->baseline;
    struct bytes queue = buffer_bytes(&job->queue->name);
    struct bytes body = ledger_job_body(job);
    size_t delivered = 0;
    size_t intended = 0;

    for (size_t i = 0; i < baseline->job_count; i++)
        if (has_content(job, baseline->jobs[i].queue, baseline->jobs[i].body))
            intended++;

    LIST_FOR_EACH (const struct ledger_job, other, &tracker->ledger->jobs, in_list)
        if (other->has_reached_client && has_content(other, queue, body))
            delivered++;

    /* A body that the baseline never added, such as one that contains a job ID, may be added once. */
    return delivered > 1 && delivered > intended;
}

static bool is_job_lost(const struct job_tracker *tracker, const struct ledger_job *job)
{
    const struct seen_job *seen = find_delivered_job(tracker, job);

    /* A producer that received no ID cannot assume that its job was added. */
    if (!job->was_id_returned)
        return false;
    if (seen == NULL)
        return true;
    if (seen->is_done)
        return false;

    /* Without `done` steps, a job counts as done if a live client holds it. */
    return tracker->subject->has_done || !job_tracker_is_held(tracker, job_id_bytes(&job->id));
}

const struct ledger_job *job_tracker_find_lost(const struct job_tracker *tracker)
{
    LIST_FOR_EACH (const struct ledger_job, job, &tracker->ledger->jobs, in_list)
        if (is_job_lost(tracker, job))
            return job;
    return NULL;
}

static enum job_outcome get_job_outcome(const struct job_tracker *tracker, const struct ledger_job *job)
{
    const struct seen_job *seen = find_delivered_job(tracker, job);

    if (is_job_lost(tracker, job))
        return JOB_OUTCOME_LOST;
    if (seen == NULL)
        return JOB_OUTCOME_NOT_ADDED;
    if (seen->is_after_ack)
        return JOB_OUTCOME_AFTER_ACK;
    if (seen->deliveries > 1 || was_added_twice(tracker, job))
        return JOB_OUTCOME_DUPLICATE;
    return job->was_id_returned ? JOB_OUTCOME_ONCE : JOB_OUTCOME_NOT_ADDED;
}

enum job_outcome job_tracker_worst_outcome(const struct job_tracker *tracker)
{
    enum job_outcome worst = JOB_OUTCOME_NOT_ADDED;

    LIST_FOR_EACH (const struct ledger_job, job, &tracker->ledger->jobs, in_list) {
        enum job_outcome outcome = get_job_outcome(tracker, job);

        if (outcome > worst)
            worst = outcome;
    }
    return worst;
}

void job_tracker_save_baseline(const struct job_tracker *tracker, struct baseline *baseline)
{
    struct arena *arena = &baseline->arena;

    LIST_FOR_EACH (const struct ledger_job, job, &tracker->ledger->jobs, in_list) {
        int64_t retry_us = job->retry_s * INT64_C(1000000);

        /* If the scenario's own fault hid the ID, a client may have added the job again. */
        if (!job->was_id_returned)
            continue;

        baseline->jobs = arena_grow(arena, baseline->jobs, baseline->job_count, sizeof(*baseline->jobs));
        baseline->jobs[baseline->job_count++] =
            (struct baseline_job){.queue = arena_copy(arena, buffer_bytes(&job->queue->name)),
                                  .body = arena_copy(arena, ledger_job_body(job))};
        if (retry_us > baseline->retry_us)
            baseline->retry_us = retry_us;
    }
}
