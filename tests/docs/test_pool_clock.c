/* SPDX-License-Identifier: MIT */
/* Tests the automatic clock of a server thread with the pool in docs/c-threads.md, at a RETRY of 300 s. The
 * limit of `drain` is in real time, so a redelivery arrives in time only if the clock skips. */
#include "mockd/cmocka.h"

#include <hiredis/hiredis.h>
#include <stdatomic.h>

static atomic_int attempts;

/* Stands in for the work of the guide's handler. Returns the number of the mail, or 0 if it has failed. */
static int do_work(const char *body)
{
    int attempt = ++attempts;

    if (strcmp(body, "slow") == 0)
        sleep(7);
    return strcmp(body, "flaky") == 0 && attempt == 1 ? 0 : 1;
}

int run_guide(void);

#define atoi do_work
#define main run_guide
#include "guides/pool.h"
#undef main

static void run_job(struct mockd_fixture *f, const char *script)
{
    attempts = 0;
    mockd_assert_step(f, script);
    mockd_assert_step(f, "drain mail added=1 within 30s");
    assert_true(is_sent[1]);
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

/* This is the way that docs/reference/c-harness.md gives for a pool in another process. */
static void hits_count_redials(void **state)
{
    mockd_assert_step(*state, "fault outage = any always : close for 3s\nwait 3s\nhits outage 1..100");
}

#define WITH_TIMEOUT WITH_POOL, .cluster.handler_timeout_us = 1000000

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(slow_job_runs_once, WITH_POOL),
        mockd_unit_test(failed_job_is_retried, WITH_TIMEOUT),
        mockd_unit_test(job_with_lost_ack_is_redelivered, WITH_TIMEOUT),
        mockd_unit_test(crash_during_ack_is_survived, WITH_TIMEOUT),
        mockd_unit_test(hits_count_redials, WITH_POOL),
    };

    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
