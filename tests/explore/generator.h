/* SPDX-License-Identifier: MIT */
#ifndef TESTS_EXPLORE_GENERATOR_H
#define TESTS_EXPLORE_GENERATOR_H

/* The random scenario generator. Every expectation that it emits must hold on any correct cluster. */

#include "tests/explore/choices.h"

enum { GENERATOR_JOBS_MAX = 12, GENERATOR_NODES_MAX = 5 };

#define GENERATOR_NODE(index) ((char)('A' + (index)))

/* What the model knows about a job's location. */
enum job_location {
    LOCATION_KNOWN,     /* the job's exact state is recorded in struct generator_job */
    LOCATION_UNKNOWN,   /* an unknown node holds the job and will deliver it */
    LOCATION_DELETED,   /* the job was acknowledged, deleted or expired */
    LOCATION_UNTRACKED, /* the model can no longer predict the job's state */
};

/* The model of one job. Each job has its own queue, named qN after the job's number. */
struct generator_job {
    int number;
    enum job_location location;
    int home;           /* node that created the job */
    bool is_replicated; /* true if every node holds a replica, false if only `home` does */
    bool is_delayed;    /* true until the job's DELAY has elapsed */
    int queued_node;    /* node on which the job is queued, or -1 */
    int64_t retry_ms;
    int64_t delay_ms;
    int64_t created_ms;
    int64_t ttl_ms;      /* TTL, or 0 for the default, which outlasts any scenario */
    int64_t due_from_ms; /* if the job is not queued, earliest time at which it will be */
    int64_t due_to_ms;
    int64_t synced_at_ms; /* time by which the latest change has reached all nodes */
    int changed_by;       /* node that made the latest change, or -1 */
    int nacks;
    int deliveries; /* expected additional-deliveries counter */
};

struct generator {
    struct choices *choices;
    struct buffer *out;
    int nodes;
    int64_t link_ms;   /* one-way message latency between nodes */
    int64_t jitter_ms; /* maximum deviation from a job's scheduled requeue time */
    int64_t now_ms;
    int64_t pending_wait_ms;              /* duration of the `wait` to emit before the next step */
    bool has_aof;                         /* true if the append-only file is enabled */
    bool has_client[GENERATOR_NODES_MAX]; /* true for each node that has a dedicated disq client */
    bool had_fault_phase; /* true after the fault phase, when disq clients may have switched nodes */
    int batch_count;      /* number of multi-job queues created so far */
    int job_count;
    struct generator_job jobs[GENERATOR_JOBS_MAX];
};

/* Appends a line to the scenario, preceded by a `wait` step if one is pending. */
[[gnu::format(printf, 2, 3)]]
void generator_emit(struct generator *gen, const char *format, ...);

/* Advances the model's clock. The corresponding `wait` step is emitted before the next line. */
void generator_wait(struct generator *gen, int64_t ms);

/* Emits a random job command and its expected reply. Assumes that no faults are active. */
void generator_emit_job_step(struct generator *gen);

/* Emits a random mix of faults and commands, followed by checks that the cluster recovers. */
void generator_emit_fault_phase(struct generator *gen);

/* Generates a complete scenario from `choices` and appends it to `out`. */
void generate_scenario(struct choices *choices, struct buffer *out);

/* Like generate_scenario, but uses no model, and loses many more jobs and replies for the oracle to check. */
void generate_lossy_scenario(struct choices *choices, struct buffer *out);

/* Returns true if a generated scenario failed only because it had no jobs to check, given the failed step's
 * expected value. The generator cannot predict whether its faults will reject every ADDJOB of a producer. */
bool generator_failure_is_lack_of_jobs(const char *expected);

#endif
