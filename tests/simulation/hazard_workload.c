/* SPDX-License-Identifier: MIT */
#include "client/worker/held.h"
#include "tests/simulation/network.h"
#include "tests/simulation/tracker.h"
#include "tests/simulation/workloads.h"

#include <setjmp.h>
#include <stdio.h>
#include <unistd.h>

#define TICK_US                (50 * MILLISECONDS)
#define DEAD_LETTER_TIMEOUT_US (2 * SECONDS)

enum { JOBS_MAX = 40, DAY_S = 24 * 3600 };
enum { PROGRESS_BYTES = 64 << 10 }; /* renews the deadline of a single job */

typedef enum disq_outcome handler_fn(void *ctx, struct disq_worker *worker, const struct disq_job *job);

struct hazard_workload {
    struct simulation *sim;
    struct disq *client;
    struct disq_worker *worker;
    struct disq_worker_options options;

    size_t job_count;
    int64_t retry_s;
    size_t first_bad; /* the jobs from first_bad up to first_good crash the worker or are rejected */
    size_t first_good;

    bool starts_with_full_batch; /* as if other jobs had kept each worker busy */
    jmp_buf crash;
    const struct disq_job *pending[JOBS_MAX];
    size_t pending_count;
    int64_t addjob_count; /* number of ADDJOB requests that the worker has sent */
};

/* ---- Running the worker ---- */

static struct disq *connect_directly(const struct simulation *sim)
{
    return disq_new(&(struct disq_options){.nodes = "A", .env = sim->lab->env});
}

static void add_jobs(struct hazard_workload *workload, size_t body_size)
{
    struct simulation *sim = workload->sim;
    struct disq *producer = connect_directly(sim);

    for (size_t i = 0; i < workload->job_count; i++) {
        struct job_record *record =
            tracker_start_addjob(sim->tracker, producer, body_size, workload->retry_s);

        disq_wait(producer);
        tracker_finish_addjob(sim->tracker, producer, record);
    }
    disq_free(producer);
}

static void start_worker(struct hazard_workload *workload, handler_fn *handler)
{
    workload->options.handler = handler;
    workload->client = disq_new(&workload->sim->options);
    workload->worker = disq_worker_new(workload->client, &workload->options);
    if (workload->starts_with_full_batch)
        workload->worker->batch_limit.count = workload->worker->options.max_batch;
}

static void free_worker(struct hazard_workload *workload)
{
    disq_worker_free(workload->worker);
    disq_free(workload->client);
    workload->pending_count = 0;
}

/* Steps the worker once, and waits for its next event, but at most until `end_us`. */
static void step_worker(struct hazard_workload *workload, int64_t end_us)
{
    int rc = disq_worker_step(workload->worker);
    int64_t deadline_us = disq_worker_next_deadline(workload->worker);

    if (rc != DISQ_AGAIN)
        sim_fail(workload->sim, "the worker exited with %s", disq_error_name(rc));
    if (deadline_us > mockd_now_us(workload->sim->lab->cluster))
        network_poll(workload->sim->network, workload->client, MIN(deadline_us, MOCKD_EPOCH_US + end_us));
}

static void run_until(struct hazard_workload *workload, int64_t end_us)
{
    while (sim_now_us(workload->sim) < end_us)
        step_worker(workload, end_us);
}

static bool is_bad(const struct hazard_workload *workload, size_t number)
{
    return number >= workload->first_bad && number < workload->first_good;
}

/* Returns the number of a good job that has not been handled, or job_count if there is none. */
static size_t find_unfinished_job(const struct hazard_workload *workload)
{
    size_t number = 0;

    while (number < workload->job_count) {
        if (!is_bad(workload, number) && !workload->sim->tracker->jobs[number].is_finished)
            break;
        number++;
    }
    return number;
}

static void finish_good_jobs_within(struct hazard_workload *workload, int64_t limit_us)
{
    int64_t end_us = sim_now_us(workload->sim) + limit_us;

    while (find_unfinished_job(workload) < workload->job_count) {
        if (sim_now_us(workload->sim) >= end_us)
            sim_fail(workload->sim, "job %zu was not handled within %" PRId64 " us",
                     find_unfinished_job(workload), limit_us);
        step_worker(workload, end_us);
    }
}

/* Finishes a good job, and rejects a bad one. */
static enum disq_outcome judge_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct hazard_workload *workload = ctx;
    struct job_record *record = tracker_check_delivery(workload->sim->tracker, job);

    if (is_bad(workload, record->number))
        return DISQ_JOB_DEAD;
    record->is_finished = true;
    return DISQ_JOB_DONE;
}

/* ---- A job that crashes the worker ---- */

static enum disq_outcome crash_on_bad_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct hazard_workload *workload = ctx;

    if (judge_job(ctx, worker, job) == DISQ_JOB_DEAD)
        longjmp(workload->crash, 1);
    return DISQ_JOB_DONE;
}

static enum disq_outcome defer_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct hazard_workload *workload = ctx;

    workload->pending[workload->pending_count++] = job;
    return DISQ_JOB_PENDING;
}

/* Restarts the worker after each crash, until `end_us`. */
static void supervise(struct hazard_workload *workload, handler_fn *handler, int64_t restart_us,
                      int64_t end_us)
{
    struct simulation *sim = workload->sim;

    if (setjmp(workload->crash) != 0) {
        free_worker(workload);
        sim_stall(sim, restart_us);
    }

    start_worker(workload, handler);
    while (sim_now_us(sim) < end_us) {
        run_until(workload, sim_now_us(sim) + TICK_US);
        for (size_t i = 0; i < workload->pending_count; i++) {
            const struct disq_job *job = workload->pending[i];

            disq_worker_done(workload->worker, job, crash_on_bad_job(workload, workload->worker, job));
        }
        workload->pending_count = 0;
    }
    free_worker(workload);
}

static void run_poison_job(struct hazard_workload *workload, handler_fn *handler)
{
    struct simulation *sim = workload->sim;
    int64_t restart_us = sim_between(sim, 0, 2 * workload->retry_s * SECONDS);
    int64_t round_us = restart_us + (workload->retry_s + 2) * SECONDS;

    workload->first_bad = (size_t)sim_between(sim, 0, (int64_t)workload->job_count - 1);
    workload->first_good = workload->first_bad + 1;
    workload->options.max_deliveries = sim_between(sim, 8, 12);
    workload->starts_with_full_batch = sim_chance(sim, 75); /* small batches separate most jobs anyway */
    add_jobs(workload, 8);
    supervise(workload, handler, restart_us,
              sim_now_us(sim) + (workload->options.max_deliveries + 1) * round_us);

    tracker_audit(sim->tracker);
    for (size_t i = 0; i < workload->job_count; i++) {
        if (sim->tracker->jobs[i].is_dead != is_bad(workload, i))
            sim_fail(sim, "job %zu crashes the worker, and job %zu is %s the dead-letter queue",
                     workload->first_bad, i, is_bad(workload, i) ? "not in" : "in");
    }
}

static void run_handler_crash(struct hazard_workload *workload)
{
    run_poison_job(workload, crash_on_bad_job);
    sim_cover(workload->sim, COVERED_HANDLER_CRASH);
}

static void run_pending_crash(struct hazard_workload *workload)
{
    run_poison_job(workload, defer_job);
    sim_cover(workload->sim, COVERED_PENDING_CRASH);
}

/* ---- A link that is too slow for a batch, or even for one job ---- */

/* The link carries 2 * PROGRESS_BYTES within the call timeout. */
static void run_slow_link(struct hazard_workload *workload, int64_t body_size)
{
    struct simulation *sim = workload->sim;
    int64_t bytes_per_s = 2 * (int64_t)PROGRESS_BYTES * 1000 / sim->options.call_timeout_ms;
    int64_t job_us = body_size * SECONDS / bytes_per_s;

    workload->job_count = 8;
    workload->retry_s = 600; /* a batch that is cut off does not return in time */
    add_jobs(workload, (size_t)body_size);
    network_set_bandwidth(sim->network, bytes_per_s);

    start_worker(workload, judge_job);
    finish_good_jobs_within(workload, (int64_t)workload->job_count * 2 * job_us);
    free_worker(workload);
}

static void run_slow_batches(struct hazard_workload *workload)
{
    run_slow_link(workload, sim_between(workload->sim, PROGRESS_BYTES / 4, 2 * (int64_t)PROGRESS_BYTES));
}

static void run_slow_single_jobs(struct hazard_workload *workload)
{
    run_slow_link(workload, sim_between(workload->sim, 5, 8) * PROGRESS_BYTES / 2);
    sim_cover(workload->sim, COVERED_RENEWED_DOWNLOAD);
}

/* ---- Dead letters that fail ---- */

static void on_request(void *ctx, const struct bytes *argv, size_t argc)
{
    struct hazard_workload *workload = ctx;

    if (!bytes_equal_text(argv[0], "ADDJOB"))
        return;
    workload->addjob_count++;
    if (!bytes_equal_text(argv[argc - 2], "TTL") || !bytes_equal_text(argv[argc - 1], "2678400"))
        sim_fail(workload->sim, "a dead letter's TTL is not 31 days");
}

static void run_step(const struct simulation *sim, const char *step)
{
    struct mockd_outcome outcome;

    if (mockd_step(sim->lab->cluster, step, &outcome) != 0)
        sim_fail(sim, "%s: %s", step, outcome.message);
}

/* Runs the worker for a minute, and checks that it reports its failures on stderr. */
static void run_and_expect_report(struct hazard_workload *workload)
{
    struct simulation *sim = workload->sim;
    FILE *file = tmpfile();
    int saved_fd = dup(STDERR_FILENO);
    char line[200] = "";

    if (file == NULL || saved_fd < 0)
        sim_fail(sim, "cannot capture stderr");
    dup2(fileno(file), STDERR_FILENO);

    /* The first failure delays the good jobs, and the check for a partition that follows it may too. */
    finish_good_jobs_within(workload, DEAD_LETTER_TIMEOUT_US + GRACE_US + 1 * SECONDS);
    run_until(workload, sim_now_us(sim) + 1 * MINUTES);

    /* The longest backoff is a minute. */
    run_step(sim, "cancel full");
    run_until(workload, sim_now_us(sim) + 70 * SECONDS);

    dup2(saved_fd, STDERR_FILENO);
    close(saved_fd);
    if (fseek(file, 0, SEEK_SET) != 0 || fgets(line, sizeof(line), file) == NULL)
        sim_fail(sim, "the worker did not report that its dead letters failed");
    fclose(file);
}

static void run_failing_dead_letters(struct hazard_workload *workload)
{
    enum { PROBES_MAX = 10 }; /* the backoff doubles from at least half a second */
    struct simulation *sim = workload->sim;

    workload->first_bad = (size_t)sim_between(sim, 0, 15); /* lets COUNT grow */
    workload->first_good = (size_t)sim_between(sim, (int64_t)workload->first_bad + 1, JOBS_MAX);
    workload->job_count = JOBS_MAX;
    workload->options.dead_options.timeout_ms = DEAD_LETTER_TIMEOUT_US / MILLISECONDS;
    add_jobs(workload, 8);
    sim->fault_mode = FAULTS_ANY;
    if (sim->node_count > 1)
        run_step(sim, "link full = *->* loss=100% only=REPLJOB");
    else
        run_step(sim, "fault full = A on ADDJOB always : error \"-MAXLEN Queue is too long\"");

    network_observe_requests(sim->network, on_request, workload);
    sim->options.quiet = false;
    start_worker(workload, judge_job);
    run_and_expect_report(workload);
    free_worker(workload);

    tracker_audit(sim->tracker);
    for (size_t i = workload->first_bad; i < workload->first_good; i++) {
        if (!sim->tracker->jobs[i].is_dead)
            sim_fail(sim, "job %zu was not dead-lettered once that was possible", i);
    }
    if (workload->addjob_count > 2 * (int64_t)(workload->first_good - workload->first_bad) + PROBES_MAX)
        sim_fail(sim, "the worker sent %" PRId64 " dead letters without backing off", workload->addjob_count);
    sim_cover(sim, COVERED_PARKED_JOB);
}

/* ---- Jobs that block for almost their retry time ---- */

static enum disq_outcome block_on_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct hazard_workload *workload = ctx;
    struct simulation *sim = workload->sim;
    struct disq_show_result show;

    if (disq_show(workload->client, job->id, &show) != 0 || show.additional_deliveries > 0)
        sim_fail(sim, "%s was requeued while it waited, although no job took as long as its retry time",
                 job->id);

    /* The margin allows for the age of a heartbeat and for Disque's jitter. */
    sim_stall(sim, sim_between(sim, 600 * MILLISECONDS, workload->retry_s * SECONDS - 1500 * MILLISECONDS));
    return judge_job(ctx, worker, job);
}

static void run_long_jobs(struct hazard_workload *workload)
{
    struct simulation *sim = workload->sim;

    /* The jobs form one batch, because the retry timer of a job from a backlog can expire at any moment. */
    workload->job_count = 16;
    workload->starts_with_full_batch = true;
    workload->retry_s = sim_between(sim, 5, 15);
    add_jobs(workload, 8);

    /* A real socket accepts a batch's heartbeats at once, so none stays unsent while the handler blocks. */
    network_disable_partial_io(sim->network);
    start_worker(workload, block_on_job);
    finish_good_jobs_within(workload, (int64_t)workload->job_count * workload->retry_s * SECONDS);
    free_worker(workload);
    sim_cover(sim, COVERED_LONG_JOBS);
}

/* ---- Jobs that wait ---- */

static enum disq_outcome fail_job(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct hazard_workload *workload = ctx;

    workload->pending[workload->pending_count++] = job;
    return DISQ_JOB_FAILED;
}

/* This looks at jobs that an application must no longer use, but which are still waiting for their retry. */
static void run_failing_large_jobs(struct hazard_workload *workload)
{
    struct simulation *sim = workload->sim;

    add_jobs(workload, (size_t)sim_between(sim, 1025, 4096));
    start_worker(workload, fail_job);
    while (workload->pending_count == 0)
        step_worker(workload, sim_now_us(sim) + TICK_US);

    if (workload->pending[0]->body_size != 0)
        sim_fail(sim, "a failed job kept its body of %zu bytes", workload->pending[0]->body_size);
    free_worker(workload);
    sim_cover(sim, COVERED_FREED_BODY);
}

static void run_delayed_job(struct hazard_workload *workload)
{
    struct simulation *sim = workload->sim;
    const struct disq_addjob_options options = {.delay_s = sim_between(sim, 1, 40 * (int64_t)DAY_S)};
    struct disq *client = connect_directly(sim);
    struct disq_show_result show;
    char id[DISQ_ID_LEN + 1];

    if (disq_addjob(client, WORK_QUEUE, "", 0, &options, id) != 0 || disq_show(client, id, &show) != 0)
        sim_fail(sim, "cannot add a delayed job: %s", disq_error_text(client));
    if (show.ttl_s < 31 * (int64_t)DAY_S + 2 * options.delay_s - 1)
        sim_fail(sim, "a job with DELAY %" PRId64 " has TTL %" PRId64, options.delay_s, show.ttl_s);
    disq_free(client);
    sim_cover(sim, COVERED_DELAYED_JOB);
}

void hazard_workload_run(struct simulation *sim)
{
    typedef void run_hazard_fn(struct hazard_workload * workload);
    static run_hazard_fn *const hazards[] = {
        run_handler_crash,        run_pending_crash, run_slow_batches,       run_slow_single_jobs,
        run_failing_dead_letters, run_long_jobs,     run_failing_large_jobs, run_delayed_job,
    };
    struct hazard_workload workload = {.sim = sim, .retry_s = 5};

    /* A worker on another node would have to import the jobs, which Disque can then redeliver. */
    sim->options.count_origins = false;
    sim->options.start_at_random = false;
    sim->options.call_timeout_ms = 5000;
    sim->options.connect_timeout_ms = 5000;

    workload.options = (struct disq_worker_options){
        .queue = WORK_QUEUE, .ctx = &workload, .max_delayed = JOBS_MAX, .dead_queue = DEAD_QUEUE};
    workload.job_count = (size_t)sim_between(sim, 16, JOBS_MAX);
    hazards[sim->seed / HAZARD_SEED_INTERVAL % ARRAY_LEN(hazards)](&workload);
}
