/* SPDX-License-Identifier: MIT */
#include "mockd/lab.h"
#include "scenarios/scn/runner/socket_lab.h"
#include "tests/support/capture.h"
#include "tests/support/test.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static int setup(void **state)
{
    *state = mockd_lab_new(&(struct mockd_options){.nodes = 2, .seed = 7});
    return *state == NULL;
}

static int setup_libevent(void **state)
{
    *state = socket_lab_new(&(struct mockd_options){.nodes = 2, .seed = 7});
    return *state == NULL;
}

static int teardown_libevent(void **state)
{
    mockd_lab_free(*state);
    return 0;
}

/* Closes all handles first, because the lab stays allocated until its last connection is closed. */
static int teardown(void **state)
{
    struct mockd_lab *lab = *state;

    for (int handle = 0; handle < 64; handle++)
        lab->env.close(lab->env.ctx, handle);
    return teardown_libevent(state);
}

static int connect_to(struct mockd_lab *lab, const char *address)
{
    return lab->env.connect(lab->env.ctx, address);
}

static int wait_for(struct mockd_lab *lab, int handle, unsigned events, int64_t duration_us)
{
    struct disq_ready ready = {.handle = handle, .events = events};

    return lab->env.wait(lab->env.ctx, &ready, 1, lab->env.now_us(lab->env.ctx) + duration_us);
}

static ssize_t send_text(struct mockd_lab *lab, int handle, const char *text)
{
    return lab->env.send(lab->env.ctx, handle, text, strlen(text));
}

static void reply_takes_no_virtual_time(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "A");
    char reply[16];

    assert_true(handle >= 0);
    assert_int_equal(send_text(lab, handle, "PING\r\n"), 6);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);

    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), 7);
    assert_memory_equal(reply, "+PONG\r\n", 7);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US);
    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), DISQ_AGAIN);
}

static void libevent_handle_is_socket_descriptor(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "A"), type = 0;
    socklen_t size = sizeof(type);

    assert_int_equal(getsockopt(handle, SOL_SOCKET, SO_TYPE, &type, &size), 0);
    assert_int_equal(type, SOCK_STREAM);
    lab->env.close(lab->env.ctx, handle);
}

/* poll reports a closed socket even if no events were requested, but that must not end the wait. */
static void wait_reports_only_requested_events(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "A");

    assert_int_equal(mockd_step(lab->cluster, "crash A", NULL), 0);
    assert_int_equal(wait_for(lab, handle, 0, 1000000), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 1000000);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 1000000);
    lab->env.close(lab->env.ctx, handle);
}

static void wait_advances_clock_to_deadline(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "127.0.0.1:7712");

    assert_true(handle >= 0);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1234567), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 1234567);
    assert_int_equal(lab->env.wait(lab->env.ctx, NULL, 0, MOCKD_EPOCH_US + 2000000), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 2000000);
    assert_int_equal(wait_for(lab, handle, DISQ_WRITABLE, 1000000), 1);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 2000000);
}

static void unknown_address_is_refused(void **state)
{
    assert_int_equal(connect_to(*state, "C"), DISQ_REFUSED);
    assert_int_equal(connect_to(*state, "127.0.0.1:1"), DISQ_REFUSED);
}

static void closed_handle_returns_reset(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "A");
    char byte;

    lab->env.close(lab->env.ctx, handle);
    lab->env.close(lab->env.ctx, handle);

    assert_int_equal(send_text(lab, handle, "PING\r\n"), DISQ_RESET);
    assert_int_equal(lab->env.recv(lab->env.ctx, -1, &byte, 1), DISQ_RESET);
    assert_int_equal(lab->env.recv(lab->env.ctx, 1000, &byte, 1), DISQ_RESET);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
}

static void recv_reports_eof_after_quit(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "A");
    char reply[16];

    send_text(lab, handle, "QUIT\r\n");
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), 5);
    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), 0);
    assert_int_equal(send_text(lab, handle, "PING\r\n"), 6); /* as with TCP, the write is accepted */
    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), 0);
}

static void random_numbers_depend_on_seed(void **state)
{
    struct mockd_lab *lab = *state;
    struct mockd_lab *same = mockd_lab_new(&(struct mockd_options){.nodes = 1, .seed = 7});
    struct mockd_lab *other = mockd_lab_new(NULL), *one = mockd_lab_new(&(struct mockd_options){.seed = 1});
    uint64_t first = lab->env.random(lab->env.ctx), other_first = other->env.random(other->env.ctx);

    assert_non_null(same);
    assert_true(first == same->env.random(same->env.ctx));
    assert_true(first != other_first);
    assert_true(other_first == one->env.random(one->env.ctx)); /* the default seed is 1 */
    assert_true(first != lab->env.random(lab->env.ctx));
    mockd_lab_free(same);
    mockd_lab_free(other);
    mockd_lab_free(one);
}

static void fault_can_target_named_environment(void **state)
{
    struct mockd_lab *lab = *state;
    const struct disq_env *worker = mockd_lab_env(lab, "worker"), *web = mockd_lab_env(lab, "web");
    int handle = worker->connect(worker->ctx, "A"), other = web->connect(web->ctx, "A");
    char byte;

    assert_ptr_equal(mockd_lab_env(lab, "worker"), worker);
    assert_ptr_not_equal(worker, web);
    assert_int_equal(mockd_step(lab->cluster, "fault A.worker on PING : close", NULL), 0);
    assert_int_equal(send_text(lab, other, "PING\r\n") + send_text(lab, handle, "PING\r\n"), 12);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
    assert_int_equal(web->recv(web->ctx, other, &byte, 1), 1);
    assert_int_equal(worker->recv(worker->ctx, handle, &byte, 1), 0);
}

static void consecutive_waits_share_time_budget(void **state)
{
    struct mockd_lab *lab = *state;
    int handle = connect_to(lab, "A");

    assert_int_equal(lab->wait_budget_us, INT64_C(86400000000));
    lab->wait_budget_us = 5000000;
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 2000000), 0);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 3000000), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 5000000);
    assert_int_equal(send_text(lab, handle, "PING\r\n"), 6); /* PING takes no virtual time */
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
}

static void lab_new_rejects_invalid_options(void **state)
{
    assert_null(mockd_lab_new(&(struct mockd_options){.nodes = -1}));
    mockd_lab_free(NULL);
}

/* Freeing a client closes its connections through the lab, which must be safe even after mockd_lab_free. */
static void client_can_outlive_lab(void **state)
{
    struct mockd_lab *lab = mockd_lab_new(&(struct mockd_options){.nodes = 2});
    struct disq *one = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    struct disq *other = disq_new(&(struct disq_options){.nodes = "B", .env = mockd_lab_env(lab, "other")});

    assert_int_equal(disq_ping(one), 0);
    assert_int_equal(disq_ping(other), 0);
    assert_int_equal(disq_getjob_start(other, "q", NULL), 0);
    disq_process(other);
    mockd_lab_free(lab);
    disq_free(one);
    disq_free(other);
}

/* Makes two calls time out, and stores their stderr output in `text`. */
static void wait_for_lost_job(struct mockd_lab *lab, char *text, size_t text_size)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    const struct disq_getjob_options short_timeout = {.timeout_ms = 1000};
    struct disq_job *job;

    assert_int_equal(disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.replicate = 1}, NULL),
                     0);
    assert_int_equal(mockd_step(lab->cluster, "crash A", NULL), 0);
    assert_int_equal(mockd_step(lab->cluster, "restart A", NULL), 0);
    lab->wait_budget_us = 100 * INT64_C(1000000);
    for (int i = 0; i < 10; i++)
        assert_int_equal(disq_getjob(client, "q", &short_timeout, &job), 0);

    struct capture capture = capture_start();
    int first_rc = disq_getjob(client, "q", NULL, &job);
    int64_t first_ended_at_us = mockd_now_us(lab->cluster);
    int second_rc = disq_getjob(client, "q", &short_timeout, &job);

    capture_stop(&capture, text, text_size);
    assert_int_equal(first_rc, DISQ_TIMEOUT);
    assert_int_equal(first_ended_at_us, MOCKD_EPOCH_US + lab->wait_budget_us);
    assert_int_equal(second_rc, DISQ_TIMEOUT);
    assert_int_equal(mockd_now_us(lab->cluster), first_ended_at_us);
    disq_free(client);
}

static void count_diagnoses(void *ctx, const char *line)
{
    int *count = ctx;

    *count += strstr(line, " why lost ") != NULL;
}

/* The diagnosis is printed once and logged as one event, even though two calls time out. */
static void blocked_client_times_out_with_diagnosis(void **state)
{
    int count = 0;
    struct mockd_lab *lab = mockd_lab_new(
        &(struct mockd_options){.nodes = 2, .seed = 7, .on_event = count_diagnoses, .event_ctx = &count});
    char text[1000], *diagnosis;

    wait_for_lost_job(lab, text, sizeof(text));
    mockd_lab_free(lab);
    assert_int_equal(count, 1);
    assert_contains(text, "100 s");
    assert_contains(text, "wait_budget_us");
    diagnosis = strstr(text, "mockd-lab: why lost D-");
    assert_non_null(diagnosis);
    assert_string_equal(strchr(diagnosis, '\n'), "\n");
}

static void poll_for_job(struct mockd_lab *lab)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    struct disq_job *job = NULL;

    while (job == NULL)
        assert_int_equal(disq_getjob(client, "q", &(struct disq_getjob_options){.nohang = true}, &job), 0);
    disq_job_free(client, job);
    disq_free(client);
}

static void clock_advances_while_client_polls(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    assert_int_equal(disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.delay_s = 10}, NULL), 0);
    poll_for_job(lab);
    assert_in_range(mockd_now_us(lab->cluster) - MOCKD_EPOCH_US, 10000000, 10200000);
    disq_free(client);
}

static void clock_advances_while_client_spins_on_pending_call(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    assert_int_equal(disq_getjob_start(client, "q", &(struct disq_getjob_options){.timeout_ms = 10000}), 0);
    while (disq_process(client) == DISQ_AGAIN)
        continue;
    assert_int_equal(disq_finish(client), 0);
    assert_in_range(mockd_now_us(lab->cluster) - MOCKD_EPOCH_US, 10000000, 10200000);
    disq_free(client);
}

static void clock_advances_while_client_watches_it(void **state)
{
    struct mockd_lab *lab = *state;

    for (int i = 0; i < 1000000 + 500; i++)
        lab->env.now_us(lab->env.ctx);
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US + 500);
}

static void requeuing_one_job_repeatedly_is_polling(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    int64_t start_us;

    assert_int_equal(disq_addjob(client, "q", "x", 1, NULL, NULL), 0);
    start_us = mockd_now_us(lab->cluster);
    for (int i = 0; i < 600; i++) {
        struct disq_job *job;

        assert_int_equal(disq_getjob(client, "q", NULL, &job), 0);
        assert_int_equal(disq_nack(client, &job->id, 1, NULL), 0);
        disq_job_free(client, job);
    }
    assert_true(mockd_now_us(lab->cluster) > start_us);
    disq_free(client);
}

static void starting_many_calls_takes_no_time(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    for (int i = 0; i < 20000; i++)
        assert_int_equal(disq_addjob_start(client, "q", "x", 1, NULL), 0);
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US);
    disq_free(client);
}

static void sending_many_calls_takes_no_time(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    assert_int_equal(disq_ping(client), 0);
    for (int i = 0; i < 2000; i++) {
        assert_int_equal(disq_addjob_start(client, "q", "x", 1, NULL), 0);
        assert_int_equal(disq_process(client), DISQ_AGAIN);
    }
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US);
    disq_free(client);
}

/* Jobs with one replica involve no messages between nodes, so no call has to wait. */
static void adding_and_consuming_many_jobs_takes_no_time(void **state)
{
    enum { JOBS = 1500 };
    const struct disq_addjob_options one_replica = {.replicate = 1};
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    for (int i = 0; i < JOBS; i++)
        assert_int_equal(disq_addjob(client, "q", "x", 1, &one_replica, NULL), 0);
    for (int i = 0; i < JOBS; i++) {
        struct disq_job *job;

        assert_int_equal(disq_getjob(client, "q", NULL, &job), 0);
        assert_int_equal(disq_ackjob(client, &job->id, 1, NULL), 0);
        disq_job_free(client, job);
    }
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US);
    disq_free(client);
}

static void querying_many_queues_takes_no_time(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    for (int i = 0; i < 1500; i++) {
        char queue[32];

        snprintf(queue, sizeof(queue), "tenant-%d", i);
        assert_int_equal(disq_qlen(client, queue, 0, NULL), 0);
    }
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US);
    disq_free(client);
}

static void starting_calls_after_polling_takes_no_time(void **state)
{
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    int64_t start_us;

    for (int i = 0; i < 1100; i++)
        assert_int_equal(disq_qlen(client, "q", 0, NULL), 0);
    start_us = disq_now_us(client);
    assert_true(start_us > MOCKD_EPOCH_US);

    for (int i = 0; i < 100; i++)
        assert_int_equal(disq_addjob_start(client, "q", "x", 1, NULL), 0);
    assert_int_equal(mockd_now_us(lab->cluster), start_us);
    disq_free(client);
}

static void peeking_at_many_jobs_repeatedly_is_polling(void **state)
{
    enum { JOBS = 70 };
    struct mockd_lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    for (int i = 0; i < JOBS; i++)
        assert_int_equal(
            disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.replicate = 1}, NULL), 0);
    for (int i = 0; i < 1100; i++)
        assert_int_equal(disq_qpeek(client, "q", 0, JOBS, NULL), 0);
    assert_true(mockd_now_us(lab->cluster) > MOCKD_EPOCH_US);
    disq_free(client);
}

static void endless_polling_aborts_with_message(void **state)
{
    char text[1000];
    int status = 0;
    struct capture capture = capture_start();
    pid_t child = fork();

    if (child == 0)
        poll_for_job(*state);
    waitpid(child, &status, 0);
    capture_stop(&capture, text, sizeof(text));

    assert_int_equal(WTERMSIG(status), SIGABRT);
    assert_contains(text, "wait_budget_us");
}

static void unused_fault_is_reported(void **state)
{
    struct mockd_lab *lab = mockd_lab_new(NULL);
    char text[1000];

    assert_int_equal(mockd_step(lab->cluster, "fault any on ADDJOB queue=mial : close", NULL), 0);
    assert_int_equal(mockd_step(lab->cluster, "fault any on ADDJOB optional : close", NULL), 0);

    struct capture capture = capture_start();
    int rc = mockd_lab_free(lab);

    capture_stop(&capture, text, sizeof(text));
    assert_int_equal(rc, MOCKD_FAILED);
    assert_contains(text, "queue=mial");
}

static void misspelled_step_prints_suggestion(void **state)
{
    struct mockd_lab *lab = *state;
    char text[1000];
    struct mockd_server *server = mockd_serve(NULL, NULL, 0);
    struct capture capture = capture_start();
    int lab_rc = mockd_step(lab->cluster, "crsh A", NULL);
    int server_rc = mockd_server_step(server, "thwa A", NULL);

    capture_stop(&capture, text, sizeof(text));
    mockd_server_free(server);

    assert_int_equal(lab_rc, MOCKD_INVALID);
    assert_int_equal(server_rc, MOCKD_INVALID);
    assert_contains(text, "mean crash?");
    assert_contains(text, "mean thaw?");
}

#define MEMORY_TEST(name)   cmocka_unit_test_setup_teardown(name, setup, teardown)
#define LIBEVENT_TEST(name) cmocka_unit_test_setup_teardown(name, setup_libevent, teardown_libevent)

int main(void)
{
    const struct CMUnitTest tests[] = {
        MEMORY_TEST(reply_takes_no_virtual_time),
        LIBEVENT_TEST(reply_takes_no_virtual_time),
        MEMORY_TEST(wait_advances_clock_to_deadline),
        LIBEVENT_TEST(wait_advances_clock_to_deadline),
        LIBEVENT_TEST(libevent_handle_is_socket_descriptor),
        MEMORY_TEST(wait_reports_only_requested_events),
        LIBEVENT_TEST(wait_reports_only_requested_events),
        MEMORY_TEST(unknown_address_is_refused),
        LIBEVENT_TEST(unknown_address_is_refused),
        MEMORY_TEST(closed_handle_returns_reset),
        MEMORY_TEST(recv_reports_eof_after_quit),
        LIBEVENT_TEST(recv_reports_eof_after_quit),
        MEMORY_TEST(random_numbers_depend_on_seed),
        MEMORY_TEST(fault_can_target_named_environment),
        MEMORY_TEST(consecutive_waits_share_time_budget),
        cmocka_unit_test(lab_new_rejects_invalid_options),
        cmocka_unit_test(client_can_outlive_lab),
        cmocka_unit_test(blocked_client_times_out_with_diagnosis),
        MEMORY_TEST(clock_advances_while_client_polls),
        MEMORY_TEST(clock_advances_while_client_spins_on_pending_call),
        MEMORY_TEST(clock_advances_while_client_watches_it),
        MEMORY_TEST(requeuing_one_job_repeatedly_is_polling),
        MEMORY_TEST(starting_many_calls_takes_no_time),
        MEMORY_TEST(sending_many_calls_takes_no_time),
        MEMORY_TEST(adding_and_consuming_many_jobs_takes_no_time),
        LIBEVENT_TEST(adding_and_consuming_many_jobs_takes_no_time),
        MEMORY_TEST(querying_many_queues_takes_no_time),
        MEMORY_TEST(starting_calls_after_polling_takes_no_time),
        MEMORY_TEST(peeking_at_many_jobs_repeatedly_is_polling),
        MEMORY_TEST(endless_polling_aborts_with_message),
        cmocka_unit_test(unused_fault_is_reported),
        MEMORY_TEST(misspelled_step_prints_suggestion),
    };

    return run_test_list(tests, ARRAY_LEN(tests));
}
