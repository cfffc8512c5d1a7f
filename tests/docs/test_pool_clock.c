/* SPDX-License-Identifier: MIT */
/* Tests the automatic clock of a server thread with the threads of mailer.c, at a RETRY of 300 s. The
 * limit of `drain` is in real time, so a redelivery arrives in time only if the clock skips. */
#include "mockd/cmocka.h"

#include <hiredis/hiredis.h>
#include <stdatomic.h>

static atomic_int attempts;
static atomic_bool is_sent;

/* Stands in for the work of the service's handler. Returns the number of the mail, or 0 if it has failed. */
static int do_work(const char *body)
{
    int attempt = ++attempts;

    if (strcmp(body, "slow") == 0)
        sleep(7);
    if (strcmp(body, "flaky") == 0 && attempt == 1)
        return 0;

    is_sent = true;
    return 1;
}

int run_mailer(int argc, char **argv);

#define atoi do_work
#define main run_mailer
#include "client/examples/mailer.c"
#undef main

static int start_threads(void **state)
{
    struct mockd_fixture *f = *state;

    is_sent = false;
    start_pool(f->nodes);
    return 0;
}

static int stop_threads(void **state)
{
    stop_pool();
    return 0;
}

static void run_job(struct mockd_fixture *f, const char *script)
{
    attempts = 0;
    mockd_assert_step(f, script);
    mockd_assert_step(f, "drain mail added=1 within 30s");
    assert_true(is_sent);
}

static void slow_job_runs_once(void **state)
{
    run_job(*state, "produce A queue=mail body=slow retry=300s");
    mockd_assert_step(*state, "check guarantees duplicates=0");
    assert_int_equal(attempts, 1);
}

static void failed_job_is_retried(void **state)
{
    run_job(*state, "produce A queue=mail body=flaky retry=300s");
    assert_int_equal(attempts, 2);
}

/* The pool takes the reply for a success, so it does not resend the ACKJOB. */
static void job_with_lost_ack_is_redelivered(void **state)
{
    run_job(*state, "fault any on ACKJOB : reply 1\nproduce A queue=mail retry=300s");
    assert_int_equal(attempts, 2);
}

static void crash_during_ack_is_survived(void **state)
{
    run_job(*state, "fault A on ACKJOB : crash A\nproduce A queue=mail retry=300s");
}

static void outage_causes_few_redials(void **state)
{
    struct mockd_fixture *f = *state;
    int64_t before = mockd_count_connects(f->server);

    mockd_assert_step(f, "crash A B C for 3s\nwait 4s");
    run_job(f, "produce A queue=mail");

    int64_t connects = mockd_count_connects(f->server) - before;

    assert_true(connects >= 1 && connects <= 1000);
}

#define WITH_POOL    .server_thread = true, .setup = start_threads, .teardown = stop_threads
#define WITH_TIMEOUT WITH_POOL, .cluster.handler_timeout_us = 2000000

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(slow_job_runs_once, WITH_POOL),
        mockd_unit_test(failed_job_is_retried, WITH_TIMEOUT),
        mockd_unit_test(job_with_lost_ack_is_redelivered, WITH_TIMEOUT),
        mockd_unit_test(crash_during_ack_is_survived, WITH_TIMEOUT),
        mockd_unit_test(outage_causes_few_redials, WITH_POOL),
    };

    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
