/* SPDX-License-Identifier: MIT */
#include "tests/torture/client_programs.h"

#include <stdio.h>

#define SECOND_US INT64_C(1000000)

enum { PIPELINED = 5, JOBS = 6 };

/* Starts an ADDJOB call with `number` as the job body. */
static int start_addjob(struct disq *client, int number)
{
    char body[16];
    int size = snprintf(body, sizeof(body), "%d", number);

    return disq_addjob_start(client, "mail", body, (size_t)size, NULL);
}

static bool run_basic_calls(struct disq *client, const struct disq_env *env)
{
    const struct disq_getjob_options get = {.timeout_ms = 500, .count = 2, .withcounters = true};
    char ids[2][DISQ_ID_LEN + 1] = {"", ""};
    const char *list[] = {ids[0], ids[1]};
    struct disq_job *jobs;
    struct disq_show_result show;

    for (int i = 0; i < 2; i++)
        disq_addjob(client, "mail", i == 0 ? "a" : "b", 1, NULL, ids[i]);
    disq_show(client, ids[0], &show);
    disq_qpeek(client, "mail", 0, 2, &jobs);
    disq_job_list_free(client, jobs);
    disq_qstat(client, "mail", 0, NULL);
    disq_getjob(client, "mail", &get, &jobs);
    disq_job_list_free(client, jobs);
    disq_working(client, ids[0], NULL);
    disq_nack(client, list, 2, NULL);
    disq_getjob(client, "mail", &get, &jobs);
    disq_job_list_free(client, jobs);
    disq_ackjob(client, list, 1, NULL);
    disq_fastack(client, list + 1, 1, NULL);
    disq_move(client);
    disq_pause(client, "mail", 0, DISQ_PAUSE_ASK, false, NULL);
    disq_time(client, NULL);
    disq_info(client, NULL, NULL);
    disq_auth(client, "any-password");
    disq_command(client, &(struct disq_bytes){"COMMAND", 7}, 1, NULL);
    return true;
}

static void decrement_pending(void *ctx, struct disq *client)
{
    int *pending = ctx;

    (*pending)--;
}

static bool run_pipeline(struct disq *client, const struct disq_env *env)
{
    struct disq_job *jobs;
    int pending = 0; /* number of completion callbacks still outstanding */

    for (int i = 0; i < PIPELINED; i++)
        pending += disq_on_done(client, start_addjob(client, i), decrement_pending, &pending) == 0;
    disq_qlen_start(client, "mail", 0);
    disq_getjob_start(client, "mail", &(struct disq_getjob_options){.count = PIPELINED, .nohang = true});
    disq_command_start(client, &(struct disq_bytes){"TIME", 4}, 1);
    disq_ping(client);
    while (disq_pending(client) > 0) {
        disq_wait(client);
        if (!disq_dispatch(client))
            continue;
        if (disq_finish_jobs(client, &jobs) == DISQ_INVALID)
            disq_finish(client);
        disq_job_list_free(client, jobs);
    }
    return pending == 0;
}

static bool run_scans(struct disq *client, const struct disq_env *env)
{
    const struct disq_reply *item;
    struct disq_scan *scan;

    for (int i = 0; i < 3; i++)
        disq_addjob(client, i == 0 ? "x" : i == 1 ? "y" : "z", "body", 4, NULL, NULL);
    scan = disq_qscan(client, &(struct disq_qscan_options){.count = 1});
    while (disq_scan_next(scan, &item) == 0 && item != NULL)
        disq_qlen(client, item->text, item->size, NULL);
    disq_scan_free(scan);
    scan = disq_jscan(client, &(struct disq_jscan_options){.count = 1, .queue = "x", .full_jobs = true});
    while (disq_scan_next(scan, &item) == 0 && item != NULL)
        disq_show_parse(item, &(struct disq_show_result){.ttl_s = 0});
    disq_scan_free(scan);
    return true;
}

/* Makes the client move its reads to the node that created most of its jobs. */
static bool run_migration(struct disq *client, const struct disq_env *env)
{
    static const struct disq_bytes leave[] = {{"CLUSTER", 7}, {"LEAVING", 7}, {"yes", 3}};
    const struct disq_getjob_options get = {.timeout_ms = 5000};
    struct disq_job *job;

    for (int i = 0; i < JOBS; i++)
        disq_addjob(client, "mail", "x", 1, &(struct disq_addjob_options){.ttl_s = 1000 + i}, NULL);
    disq_command(client, leave, 3, NULL); /* force the client to change its home node too */
    for (int i = 0; i < JOBS; i++) {
        if (disq_getjob(client, "mail", &get, &job) == 0 && job != NULL)
            disq_ackjob(client, &job->id, 1, NULL);
        disq_job_free(client, job);
    }
    disq_origins(client, NULL, 0);
    return true;
}

/* ---- Worker ---- */

static enum disq_outcome handle_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    static const enum disq_outcome outcomes[] = {DISQ_JOB_DONE, DISQ_JOB_DEAD, DISQ_JOB_UNACKED,
                                                 DISQ_JOB_PENDING};
    int *handled = ctx;
    enum disq_outcome result = outcomes[(*handled)++ % 4];

    disq_worker_heartbeat(worker);
    if (result == DISQ_JOB_PENDING)
        disq_worker_done(worker, job, DISQ_JOB_DONE);
    return result;
}

static void wait_for_events(struct disq *client, struct disq_worker *worker, const struct disq_env *env)
{
    struct disq_ready ready[8];
    size_t count = disq_poll_handles(client, ready, 8);
    int64_t deadline_us = disq_worker_next_deadline(worker);
    int64_t limit_us = disq_now_us(client) + SECOND_US;

    env->wait(env->ctx, ready, count < 8 ? count : 8, deadline_us < limit_us ? deadline_us : limit_us);
}

/* Runs the worker until it stops or `end_us` is reached. Returns true if the worker stopped. */
static bool step_worker_until(struct disq *client, struct disq_worker *worker, const struct disq_env *env,
                              int64_t end_us)
{
    while (disq_now_us(client) < end_us) {
        if (disq_worker_step(worker) != DISQ_AGAIN)
            return true;
        wait_for_events(client, worker, env);
    }
    return false;
}

static bool run_worker(struct disq *client, const struct disq_env *env)
{
    int handled = 0;
    const struct disq_worker_options options = {.queue = "mail",
                                                .handler = handle_job,
                                                .ctx = &handled,
                                                .max_batch = 4,
                                                .max_deliveries = 3,
                                                .dead_queue = "dead",
                                                .dead_options = {.retry_s = 5}};
    struct disq_worker *worker;
    bool stopped;

    for (int i = 0; i < JOBS; i++)
        disq_addjob(client, "mail", "x", 1, &(struct disq_addjob_options){.retry_s = 2, .ttl_s = 1000 + i},
                    NULL);
    worker = disq_worker_new(client, &options);
    if (worker == NULL)
        return true;
    step_worker_until(client, worker, env, disq_now_us(client) + 10 * SECOND_US);
    disq_worker_stop(worker);
    stopped = step_worker_until(client, worker, env, disq_now_us(client) + 3600 * SECOND_US);
    disq_worker_free(worker);
    return stopped;
}

const struct client_program client_programs[] = {
    {"calls", run_basic_calls, {.nodes = "A,B,C"}},
    {"calls with a password", run_basic_calls, {.nodes = "disque://:x@A,B/?ack_origin=no"}},
    {"pipeline", run_pipeline, {.nodes = "A"}},
    {"scans", run_scans, {.nodes = "B"}},
    {"move", run_migration, {.nodes = "A,B", .count_origins = true, .move_min_jobs = 1}},
    {"worker", run_worker, {.nodes = "A,B,C", .hello_interval_ms = 1000}},
    {NULL, NULL, {0}},
};
