/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_WORKER_FIXTURE_H
#define TESTS_SUPPORT_WORKER_FIXTURE_H

/* Runs a worker for the queue "mail" in virtual time, against a simulated cluster or scripted servers.
 * Macros that take options accept designated initializers, as in `start_worker(f, .max_batch = 1)`. */

#include "mockd/lab.h"
#include "tests/support/cluster.h"
#include "tests/support/replies.h"
#include "tests/support/scripted_env.h"

#define DEFAULT_POLL_US       (1 * SECONDS)
#define DEFAULT_STOP_GRACE_US (1500 * MILLISECONDS)
#define FIRST_BACKOFF_US      (100 * MILLISECONDS) /* pause after the first failed call */
#define FIRST_HEARTBEAT_US    (500 * MILLISECONDS) /* from a job's delivery to its first WORKING */

/* Replies for scripted servers. */
#define ACK_REPLY     ":1\r\n"
#define NACK_REPLY    ":1\r\n"
#define NO_JOBS_REPLY "*-1\r\n"
#define LOADING_ERROR "-LOADING Disque is loading the dataset in memory\r\n"
#define MISCONF_ERROR "-MISCONF Errors writing to the AOF file: full\r\n"
#define NOAUTH_ERROR  "-NOAUTH Authentication required.\r\n"
#define NOJOB_ERROR   "-NOJOB Job not known in the context of this node.\r\n"
#define OOM_ERROR     "-OOM command not allowed\r\n"
#define TOOLATE_ERROR "-TOOLATE Half of job TTL already elapsed\r\n"

/* Configures handle_job and records its calls. */
struct handler {
    enum disq_outcome outcome;           /* DISQ_JOB_DONE by default */
    enum disq_outcome first_outcomes[4]; /* see set_first_outcomes */
    int first_outcome_count;
    int calls_to_retry; /* number of initial calls that end in disq_worker_retry instead of an outcome */
    int64_t retry_delay_s;
    int64_t heartbeating_us; /* cluster time that each call spends calling disq_worker_heartbeat */
    int64_t blocking_us;     /* cluster time that each call spends without doing so */
    int stop_after_calls;    /* 0 if the handler never stops the worker */

    int calls;
    char bodies[512]; /* e.g. "one|two|"; truncated when full */
    const struct disq_job *last_job;
    char last_id[DISQ_ID_LEN + 1]; /* remains valid after the worker frees last_job */
};

struct worker_fixture {
    const struct disq_env *env;
    struct disq *client;
    struct disq_worker *worker;
    struct handler handler;

    /* Only in a CLUSTER_TEST. */
    struct mockd_lab *lab;
    struct mockd *cluster;
    int retry_expiries; /* number of times that a node requeued a job because its RETRY time had passed */

    /* Only in a SCRIPTED_TEST. `scripted` owns the other fields, and client_fixture.h describes them. */
    struct client_fixture *scripted;
    struct scripted *net;
    struct scripted_server *a;
    struct scripted_server *b;
    struct scripted_server *c;
    const char *events;
};

/* Defines a test that starts with the simulated nodes A and B, and a client for A. */
#define CLUSTER_TEST(name, fixture) TEST_WITH(name, worker_set_up_cluster, worker_tear_down, fixture)

/* Defines a test that starts with the scripted servers a, b and c, and no client. */
#define SCRIPTED_TEST(name, fixture) TEST_WITH(name, worker_set_up_scripted, worker_tear_down, fixture)

void worker_set_up_cluster(void **state);
void worker_set_up_scripted(void **state);
void worker_tear_down(void **state);

/* For tests that need a new cluster for each case. Freeing asserts that every fault was triggered. */
struct worker_fixture *new_cluster_fixture(void);
void free_worker_fixture(struct worker_fixture *f);

/* ---- Clients and workers ---- */

/* Frees the fixture's worker and client, and creates a client for the first node. */
#define create_client(f, ...) worker_create_client(f, (struct disq_options){__VA_ARGS__})
void worker_create_client(struct worker_fixture *f, struct disq_options options);

/* Like create_client, but also connects to the scripted server a, and then clears its request log. */
#define create_connected_client(f, ...) worker_connect_client(f, (struct disq_options){__VA_ARGS__})
void worker_connect_client(struct worker_fixture *f, struct disq_options options);

/* Creates a worker that passes jobs to handle_job. It sends nothing until its first step. */
#define start_worker(f, ...) start_worker_with(f, (struct disq_worker_options){__VA_ARGS__})
void start_worker_with(struct worker_fixture *f, struct disq_worker_options options);

/* Starts a worker on a new client that is connected to the scripted server a. */
#define start_connected_worker(f, ...) (create_connected_client(f), start_worker(f, __VA_ARGS__))

/* Lets the worker ask for max_batch jobs at once, as if its COUNT had already grown. */
void allow_full_batches(struct worker_fixture *f);

void free_worker(struct worker_fixture *f);
void free_worker_and_client(struct worker_fixture *f);

/* ---- Jobs ---- */

/* The job handler, whose context is the fixture. */
enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job);

/* Sets the outcomes of the handler's first calls. Later calls return `handler.outcome`. */
#define set_first_outcomes(f, ...)                                                                           \
    copy_first_outcomes(f, (enum disq_outcome[]){__VA_ARGS__},                                               \
                        ARRAY_LEN(((enum disq_outcome[]){__VA_ARGS__})))
void copy_first_outcomes(struct worker_fixture *f, const enum disq_outcome *outcomes, size_t count);

/* These macros add unreplicated jobs to the queue "mail". */
#define produce_job(f, body, ...) produce_jobs_with(f, 1, body, (struct disq_addjob_options){__VA_ARGS__})
#define produce_jobs(f, count, ...)                                                                          \
    produce_jobs_with(f, count, "x", (struct disq_addjob_options){__VA_ARGS__})
void produce_jobs_with(struct worker_fixture *f, int count, const char *body,
                       struct disq_addjob_options options);

/* Uses up one delivery of the oldest `count` jobs, as a worker that failed them would. */
void fetch_and_nack(struct worker_fixture *f, int count);

/* Builds a reply to GETJOB with one job for each ID. Each has the queue "q" and the body "x". */
#define BATCH_REPLY(...) encode_batch((const char *const[]){__VA_ARGS__, NULL})
const char *encode_batch(const char *const *ids);

/* Builds a successful reply to WORKING, which reports the job's retry time. */
const char *working_reply(int64_t retry_us);

/* Makes the server a deliver the job JOB_ID(number), and then accept its acknowledgment. */
void script_job_and_ack(struct worker_fixture *f, int number);

/* ---- Running ---- */

/* Steps the worker once, and asserts that it is still running. */
void step_worker(struct worker_fixture *f);

/* Waits until the worker has input or its deadline arrives. */
void wait_for_next_step(struct worker_fixture *f);

/* Runs the worker until elapsed_us returns `end_us`. Work that is due exactly then is left undone. */
void run_until(struct worker_fixture *f, int64_t end_us);

/* Runs the worker until the handler has been called `calls` times in total. */
void run_until_handled(struct worker_fixture *f, int calls);

/* Runs the worker until it calls the handler again, and returns that call's job. */
const struct disq_job *start_next_job(struct worker_fixture *f);

/* Runs the worker until it awaits no reply and has nothing due. Returns the microseconds until its next
 * deadline, or DISQ_NEVER. */
int64_t run_until_idle(struct worker_fixture *f);

/* Runs the worker to a successful end. The handler stops it during call number `count`. */
void run_and_stop_after_jobs(struct worker_fixture *f, int count);

/* Stops the worker now, and runs it to a successful end. */
void stop_and_drain(struct worker_fixture *f);

/* ---- Results ---- */

/* Returns the virtual time since the fixture was created. */
int64_t elapsed_us(const struct worker_fixture *f);

int64_t count_registered_jobs(struct worker_fixture *f);
int64_t get_queue_length(struct worker_fixture *f, const char *queue);

/* Asserts that the worker has the given counts, and that all of its other counts are 0. */
#define assert_counts(f, ...) assert_counts_equal(f, (struct disq_worker_counts){__VA_ARGS__})
void assert_counts_equal(const struct worker_fixture *f, struct disq_worker_counts expected);

/* Asserts that a scripted server's log consists of exactly the given requests. */
#define assert_request_log(server, ...)                                                                      \
    assert_string_equal(scripted_requests(server),                                                           \
                        format_request_log((const char *const[]){__VA_ARGS__, NULL}))
const char *format_request_log(const char *const *requests);

#endif
