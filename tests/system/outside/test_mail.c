/* SPDX-License-Identifier: MIT */
#include <disq/libevent.h>
#include <mockd/clock.h>
#include <setjmp.h>
#include <stdio.h>

#include <cmocka.h>

static enum disq_outcome send_mail(void *sent, struct disq_worker *worker, const struct disq_job *job)
{
    ++*(int *)sent;
    return DISQ_JOB_DONE;
}

static void job_survives_node_crash(void **state)
{
    struct mockd_serve_options options = {
        .cluster = {.nodes = 3, .track_jobs = true}, .base = event_base_new(), .set_clock = mockd_set_clock};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    char address[32];
    int sent = 0;

    snprintf(address, sizeof(address), "127.0.0.1:%d", mockd_server_port(server, 0));
    struct disq *client = disq_new(&(struct disq_options){.nodes = address});
    struct disq_worker_options work = {.queue = "mail", .handler = send_mail, .ctx = &sent};
    struct disq_worker *worker = disq_worker_new(client, &work);
    struct disq_libevent *adapter = disq_libevent_new_worker(options.base, client, worker, NULL, NULL);

    assert_int_equal(mockd_server_step(server, "fault A on GETJOB : execute-then crash A", NULL), 0);
    assert_int_equal(mockd_server_step(server, "produce A queue=mail retry=30s\ndrain within 1m", NULL), 0);
    assert_int_equal(sent, 1);
    disq_libevent_free(adapter);
    disq_worker_free(worker);
    disq_free(client);
    assert_int_equal(mockd_server_free(server), 0);
    event_base_free(options.base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(job_survives_node_crash)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
