/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_STEPS_BACKGROUND_H
#define MOCKD_HARNESS_STEPS_BACKGROUND_H

/* Background clients, which the `produce` and `consume` steps start and which run concurrently with the rest
 * of the scenario. Each client connects to one node and has at most one request in flight. It retries after
 * an error reply or a lost connection, except that a producer with `attempts=` moves on to its next job. */

#include "mockd/base/bytes.h"
#include "mockd/mockd.h"

struct background_client;
struct mockd_step;
struct step_outcome;

/* Returns the oldest running client with a job limit, preferring producers, or NULL if there is none. */
const struct background_client *background_find_unfinished(const struct mockd *cluster);

/* Returns the step text of the oldest consumer that is receiving, processing or acknowledging a job, or NULL
 * if there is none. */
const char *background_find_busy_consumer(const struct mockd *cluster);

/* Returns the oldest running producer on one of the step's queues, or NULL if there is none. */
const struct background_client *background_find_producer(const struct mockd *cluster,
                                                         const struct mockd_step *step);

/* Returns the number of jobs that running producers have yet to add. For `drain`, only its queues count. */
uint64_t background_count_promised_jobs(const struct mockd *cluster, const struct mockd_step *step);

/* Describes a running client in `outcome`, for a step that is waiting for it to finish. */
void background_describe_wait(const struct background_client *client, struct step_outcome *outcome);

bool background_has_consumer(const struct mockd *cluster, struct bytes queue);

/* Returns true if a consumer is running on one of the step's queues. */
bool background_consumes_for_step(const struct mockd *cluster, const struct mockd_step *step);

/* Returns true if a consumer may finish a job in the step's queues, which it can do only as the clock
 * advances. */
bool background_may_finish_job(const struct mockd *cluster, const struct mockd_step *step);

/* Returns the number of lost jobs in the step's queues that a consumer is about to acknowledge. */
uint64_t background_count_lost_jobs_in_progress(const struct mockd *cluster, const struct mockd_step *step);

/* Fails a step if a producer has ended without adding a job, because the scenario then did not test
 * what it meant to. Returns 0, or MOCKD_FAILED with the reason in `outcome`. */
int background_check_finished_producers(const struct mockd *cluster, struct step_outcome *outcome);

/* Like background_check_finished_producers, but also fails if a running producer has yet to add a job. */
int background_check_all_producers(const struct mockd *cluster, struct step_outcome *outcome);

void background_stop_endless_clients(struct mockd *cluster);

#endif
