/* SPDX-License-Identifier: MIT */
#ifndef TESTS_EXPLORE_GENERATOR_H
#define TESTS_EXPLORE_GENERATOR_H

/* A scenario while it is written at random. What it expects must hold on every correct cluster. */

#include "tests/explore/choices.h"

enum { GENERATOR_JOBS_MAX = 12, GENERATOR_NODES_MAX = 5 };

#define GENERATOR_NODE(index) ((char)('A' + (index)))

/* Where a job is. */
enum generator_place {
    LOCATION_KNOWN,     /* generator_job says where */
    LOCATION_UNKNOWN,   /* some node has it, and will deliver it */
    LOCATION_DELETED,   /* it was acknowledged, deleted, or has expired */
    LOCATION_UNTRACKED, /* nothing is certain any more */
};

/* A job of the queue qN, where N is its number. Times are in ms. */
struct generator_job {
    int number;
    enum generator_place place;
    int home;           /* the node that created it */
    bool is_everywhere; /* all nodes have a copy; otherwise only `home` */
    bool is_delayed;    /* it was not queued yet */
    int queued_at;      /* the node in whose queue it is, or -1 */
    int64_t retry_ms;
    int64_t delay_ms;
    int64_t created_ms;
    int64_t ttl_ms;      /* 0: the default, which is longer than any scenario */
    int64_t due_from_ms; /* the next time at which it is queued, if it is not queued now, is in this range */
    int64_t due_to_ms;
    int64_t told_ms; /* when all nodes know what has changed last */
    int changed_at;  /* the node that knew it first, or -1 */
    int nacks;
    int deliveries; /* additional ones */
};

struct generator {
    struct choices *choices;
    struct buffer *out;
    int nodes;
    int64_t link_ms;   /* how long a message takes from node to node */
    int64_t jitter_ms; /* how much earlier or later than planned a job may be queued again */
    int64_t now_ms;
    int64_t waiting_ms;                   /* the `wait` that is to be written before the next step */
    bool has_file;                        /* nodes have an append-only file */
    bool has_client[GENERATOR_NODES_MAX]; /* of the library, which uses only this node */
    bool had_fault_phase;                 /* clients of the library may use any node now */
    int batch_count;                      /* of queues with several jobs */
    int job_count;
    struct generator_job jobs[GENERATOR_JOBS_MAX];
};

/* Writes a line, after the `wait` that is due. */
void generator_line(struct generator *gen, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Lets time pass before the next line. */
void generator_wait(struct generator *gen, int64_t ms);

/* Writes a step about a job, in a cluster without faults: a command with the reply that Disque promises. */
void generator_job_step(struct generator *gen);

/* Writes faults, commands that run during them, and checks that the cluster recovers. */
void generator_fault_phase(struct generator *gen);

/* Writes a whole scenario. */
void generator_scenario(struct choices *choices, struct buffer *out);

#endif
