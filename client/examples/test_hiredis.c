/* SPDX-License-Identifier: MIT */
/* Tests a blocking call that returns by itself: GETJOB waits until node B requeues its replica of a job. To
 * build the file:
 *
 *     cc test_hiredis.c $(pkg-config --cflags --libs hiredis mockd-clock libevent_core cmocka) */
#include <hiredis/hiredis.h>
#include <mockd/cmocka.h>

static void gets_job_from_replica(void **state)
{
    struct mockd_fixture *f = *state;
    redisContext *a = redisConnect("127.0.0.1", mockd_server_port(f->server, 0));
    redisContext *b = redisConnect("127.0.0.1", mockd_server_port(f->server, 1));

    freeReplyObject(redisCommand(a, "ADDJOB mail hello 1000 REPLICATE 3"));
    mockd_assert_step(f, "crash A");

    redisReply *jobs = redisCommand(b, "GETJOB TIMEOUT 600000 FROM mail");

    assert_int_equal(jobs->elements, 1);
    freeReplyObject(jobs);
    redisFree(a);
    redisFree(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {mockd_unit_test(gets_job_from_replica)};
    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
