/* SPDX-License-Identifier: MIT */
/* Tests a blocking disq worker, as docs/c-tests.md describes. To build the file:
 *
 *     cc test_disq_worker.c $(pkg-config --cflags --libs disq mockd-clock libevent_core cmocka) */
#define _DEFAULT_SOURCE 1 /* declares usleep, even with -std=c11 */

#include <disq/disq.h>
#include <mockd/cmocka.h>

enum { MAX_MAILS = 100 };

static bool is_sent[MAX_MAILS + 1]; /* indexed by body, which produce numbers from 1 */
static const char *addresses;

static bool send_mail(const char *id, const char *body, size_t size)
{
    int number = atoi(body);

    if (number < 1 || number > MAX_MAILS)
        return false;
    sleep(1); /* stands in for the work */
    is_sent[number] = true;
    return true;
}

static struct disq_worker *worker;

static enum disq_outcome handle_mail(void *ctx, struct disq_worker *self, const struct disq_job *job)
{
    return send_mail(job->id, job->body, job->body_size) ? DISQ_JOB_DONE : DISQ_JOB_FAILED;
}

static void run_mailer(void *ctx)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = addresses});
    struct disq_worker_options work = {
        .queue = "mail", .handler = handle_mail, .dead_queue = "dead", .max_deliveries = 5};

    worker = disq_worker_new(client, &work);
    assert_int_equal(disq_worker_run(worker), 0);
    disq_worker_free(worker);
    disq_free(client);
}

static void stop_mailer(void *ctx)
{
    disq_worker_stop(worker);
}

static const struct mockd_program mailer = {.run = run_mailer, .stop = stop_mailer};

static int set_up(void **state)
{
    struct mockd_fixture *f = *state;

    addresses = f->nodes;
    memset(is_sent, 0, sizeof(is_sent));
    return 0;
}

static void survives_crash(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "fault A on GETJOB with-job : execute-then crash A");
    mockd_assert_step_during(f, "produce A queue=mail retry=30s\ndrain", &mailer);
    assert_true(is_sent[1]);
}

static void moves_failed_job(void **state)
{
    struct mockd_fixture *f = *state;
    const char *script = "fault any on ADDJOB queue=dead : error -NOREPL\n"
                         "produce A queue=mail body=invalid retry=30s\n"
                         "produce A queue=mail count=4 retry=30s\n"
                         "drain mail";

    mockd_assert_step_during(f, script, &mailer);
    assert_int_equal(mockd_server_count_outstanding(f->server, "dead", "invalid"), 1);
    assert_int_equal(mockd_server_count_outstanding(f->server, "dead", NULL), 1);
    for (int number = 1; number <= 4; number++)
        assert_true(is_sent[number]);
}

/* Takes over 90 seconds. Only sleeping takes virtual time, so it stands in for the work. */
static enum disq_outcome handle_slowly(void *ctx, struct disq_worker *self, const struct disq_job *job)
{
    for (int step = 0; step < 900; step++) {
        usleep(100 * 1000);
        disq_worker_heartbeat(self);
    }
    return handle_mail(ctx, self, job);
}

static void run_slow_mailer(void *ctx)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = addresses});
    struct disq_worker_options work = {.queue = "mail", .handler = handle_slowly};

    worker = disq_worker_new(client, &work);
    assert_int_equal(disq_worker_run(worker), 0);
    disq_worker_free(worker);
    disq_free(client);
}

static time_t drained_at;

static void stop_slow_mailer(void *ctx)
{
    drained_at = time(NULL);
    stop_mailer(ctx);
}

static const struct mockd_program slow_mailer = {.run = run_slow_mailer, .stop = stop_slow_mailer};

/* Run this with .cluster.nodes = 1, because more nodes can hide the duplicate. */
static void keeps_slow_job(void **state)
{
    struct mockd_fixture *f = *state;
    time_t started_at = time(NULL);
    const char *script = "produce A queue=mail replicate=1 retry=30s\n"
                         "wait 1s\n" /* lets your worker fetch the job */
                         "consume rival = A queue=mail\n"
                         "drain mail\n"
                         "cancel rival\n"
                         "check guarantees duplicates=0";

    mockd_assert_step_during(f, script, &slow_mailer);
    assert_true(is_sent[1]);
    assert_true(drained_at - started_at > 30); /* the job must outlast its RETRY in virtual time */
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(survives_crash, .setup = set_up),
        mockd_unit_test(moves_failed_job, .setup = set_up),
        mockd_unit_test(keeps_slow_job, .setup = set_up, .cluster.nodes = 1),
    };
    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
