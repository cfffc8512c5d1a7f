/* SPDX-License-Identifier: MIT */
#include "client/lab/lab.h"
#include "tests/support/test.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static int setup(void **state)
{
    *state = lab_new(&(struct mockd_options){.nodes = 2, .seed = 7});
    return *state == NULL;
}

static int setup_on_sockets(void **state)
{
    *state = lab_new_libevent(&(struct mockd_options){.nodes = 2, .seed = 7});
    return *state == NULL;
}

static int teardown_on_sockets(void **state)
{
    lab_free(*state);
    return 0;
}

/* The lab is needed until its connections are closed. */
static int teardown(void **state)
{
    struct lab *lab = *state;

    for (int handle = 0; handle < 64; handle++)
        lab->env.close(lab->env.ctx, handle);
    return teardown_on_sockets(state);
}

static int connect_to(struct lab *lab, const char *address)
{
    return lab->env.connect(lab->env.ctx, address);
}

static int wait_for(struct lab *lab, int handle, unsigned wanted, int64_t duration_us)
{
    struct disq_ready ready = {.handle = handle, .events = wanted};

    return lab->env.wait(lab->env.ctx, &ready, 1, lab->env.now_us(lab->env.ctx) + duration_us);
}

static ssize_t send_text(struct lab *lab, int handle, const char *text)
{
    return lab->env.send(lab->env.ctx, handle, text, strlen(text));
}

static void a_command_is_answered_at_once(void **state)
{
    struct lab *lab = *state;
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

static void on_sockets_a_handle_is_a_descriptor(void **state)
{
    struct lab *lab = *state;
    int handle = connect_to(lab, "A"), type = 0;
    socklen_t size = sizeof(type);

    assert_int_equal(getsockopt(handle, SOL_SOCKET, SO_TYPE, &type, &size), 0);
    assert_int_equal(type, SOCK_STREAM);
    lab->env.close(lab->env.ctx, handle);
}

/* poll reports a closed socket even if nothing waits for it. */
static void a_closed_connection_does_not_end_a_wait_for_nothing(void **state)
{
    struct lab *lab = *state;
    int handle = connect_to(lab, "A");

    assert_int_equal(mockd_step(lab->cluster, "crash A"), 0);
    assert_int_equal(wait_for(lab, handle, 0, 1000000), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 1000000);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 1000000);
    lab->env.close(lab->env.ctx, handle);
}

static void waiting_lets_time_pass_until_the_deadline(void **state)
{
    struct lab *lab = *state;
    int handle = connect_to(lab, "127.0.0.1:7712");

    assert_true(handle >= 0);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1234567), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 1234567);
    assert_int_equal(lab->env.wait(lab->env.ctx, NULL, 0, MOCKD_EPOCH_US + 2000000), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 2000000);
    assert_int_equal(wait_for(lab, handle, DISQ_WRITABLE, 1000000), 1);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 2000000);
}

static void an_unknown_address_is_refused(void **state)
{
    assert_int_equal(connect_to(*state, "C"), DISQ_REFUSED);
    assert_int_equal(connect_to(*state, "127.0.0.1:1"), DISQ_REFUSED);
}

static void a_closed_handle_is_reset(void **state)
{
    struct lab *lab = *state;
    int handle = connect_to(lab, "A");
    char byte;

    lab->env.close(lab->env.ctx, handle);
    lab->env.close(lab->env.ctx, handle);

    assert_int_equal(send_text(lab, handle, "PING\r\n"), DISQ_RESET);
    assert_int_equal(lab->env.recv(lab->env.ctx, -1, &byte, 1), DISQ_RESET);
    assert_int_equal(lab->env.recv(lab->env.ctx, 1000, &byte, 1), DISQ_RESET);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
}

static void the_end_of_a_connection_is_reported(void **state)
{
    struct lab *lab = *state;
    int handle = connect_to(lab, "A");
    char reply[16];

    send_text(lab, handle, "QUIT\r\n");
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), 5);
    assert_int_equal(lab->env.recv(lab->env.ctx, handle, reply, sizeof(reply)), 0);
    assert_int_equal(send_text(lab, handle, "PING\r\n"), DISQ_RESET);
}

static void random_numbers_depend_on_the_seed(void **state)
{
    struct lab *lab = *state;
    struct lab *same = lab_new(&(struct mockd_options){.nodes = 1, .seed = 7});
    struct lab *other = lab_new(NULL), *one = lab_new(&(struct mockd_options){.seed = 1});
    uint64_t first = lab->env.random(lab->env.ctx), others = other->env.random(other->env.ctx);

    assert_non_null(same);
    assert_true(first == same->env.random(same->env.ctx));
    assert_true(first != others);
    assert_true(others == one->env.random(one->env.ctx)); /* 1 is the default, as of the cluster */
    assert_true(first != lab->env.random(lab->env.ctx));
    lab_free(same);
    lab_free(other);
    lab_free(one);
}

static void an_environment_has_a_name(void **state)
{
    struct lab *lab = *state;
    const struct disq_env *worker = lab_env(lab, "worker"), *web = lab_env(lab, "web");
    int handle = worker->connect(worker->ctx, "A"), other = web->connect(web->ctx, "A");
    char byte;

    assert_ptr_equal(lab_env(lab, "worker"), worker);
    assert_ptr_not_equal(worker, web);
    assert_int_equal(mockd_step(lab->cluster, "fault A.worker on PING : close"), 0);
    assert_int_equal(send_text(lab, other, "PING\r\n") + send_text(lab, handle, "PING\r\n"), 12);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
    assert_int_equal(web->recv(web->ctx, other, &byte, 1), 1);
    assert_int_equal(worker->recv(worker->ctx, handle, &byte, 1), 0);
}

static void all_waits_together_have_a_limit(void **state)
{
    struct lab *lab = *state;
    int handle = connect_to(lab, "A");

    assert_int_equal(lab->wait_budget_us, INT64_C(86400000000));
    lab->wait_budget_us = 5000000;
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 2000000), 0);
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 3000000), 0);
    assert_int_equal(lab->env.now_us(lab->env.ctx), MOCKD_EPOCH_US + 5000000);
    assert_int_equal(send_text(lab, handle, "PING\r\n"), 6); /* it needs no time */
    assert_int_equal(wait_for(lab, handle, DISQ_READABLE, 1000000), 1);
}

static void invalid_options_create_no_lab(void **state)
{
    assert_null(lab_new(&(struct mockd_options){.nodes = -1}));
    lab_free(NULL);
}

/* As disq_free does, which closes connections, and disq_worker_free, which closes those in use first. */
static void clients_can_be_freed_after_the_lab(void **state)
{
    struct lab *(*const make[])(const struct mockd_options *options) = {lab_new, lab_new_libevent};

    for (size_t i = 0; i < ARRAY_LEN(make); i++) {
        struct lab *lab = make[i](&(struct mockd_options){.nodes = 2});
        struct disq *one = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
        struct disq *other = disq_new(&(struct disq_options){.nodes = "B", .env = lab_env(lab, "other")});

        assert_int_equal(disq_ping(one), 0);
        assert_int_equal(disq_ping(other), 0);
        assert_int_equal(disq_getjob_start(other, "q", NULL), 0);
        disq_process(other);
        lab_free(lab);
        disq_free(one);
        disq_free(other);
    }
}

/* What the function writes to stderr. */
static void capture(void (*function)(void *ctx), void *ctx, char *text, size_t size)
{
    FILE *file = tmpfile();
    int stderr_fd = dup(STDERR_FILENO);

    assert_true(file != NULL && stderr_fd >= 0 && dup2(fileno(file), STDERR_FILENO) >= 0);
    function(ctx);
    dup2(stderr_fd, STDERR_FILENO);
    close(stderr_fd);
    rewind(file);
    text[fread(text, 1, size - 1, file)] = '\0';
    fclose(file);
}

static void wait_for_a_lost_job(void *ctx)
{
    struct lab *lab = ctx;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    const struct disq_getjob_options briefly = {.timeout_ms = 1000};
    struct disq_job *job;

    assert_int_equal(disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.replicate = 1}, NULL),
                     0);
    assert_int_equal(mockd_step(lab->cluster, "crash A"), 0);
    assert_int_equal(mockd_step(lab->cluster, "restart A"), 0);
    lab->wait_budget_us = 100 * INT64_C(1000000);
    for (int i = 0; i < 10; i++)
        assert_int_equal(disq_getjob(client, "q", &briefly, &job), 0);
    assert_int_equal(disq_getjob(client, "q", NULL, &job), DISQ_TIMEOUT);
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US + lab->wait_budget_us);
    assert_int_equal(disq_getjob(client, "q", &briefly, &job), DISQ_TIMEOUT);
    assert_int_equal(mockd_now_us(lab->cluster), MOCKD_EPOCH_US + lab->wait_budget_us);
    disq_free(client);
}

static void count_reasons(void *ctx, const char *line)
{
    int *count = ctx;

    *count += strstr(line, " why lost ") != NULL;
}

/* The reason is written once, and an event as well. */
static void clients_that_wait_for_ever_fail_with_a_reason(void **state)
{
    int count = 0;
    struct lab *lab = lab_new(
        &(struct mockd_options){.nodes = 2, .seed = 7, .on_event = count_reasons, .event_ctx = &count});
    char text[1000], *diagnosis;

    capture(wait_for_a_lost_job, lab, text, sizeof(text));
    lab_free(lab);
    assert_int_equal(count, 1);
    assert_non_null(strstr(text, "100 s"));
    assert_non_null(strstr(text, "wait_budget_us"));
    diagnosis = strstr(text, "lab: why lost D-");
    assert_non_null(diagnosis);
    assert_string_equal(strchr(diagnosis, '\n'), "\n");
}

static void poll_for_a_job(struct lab *lab)
{
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});
    struct disq_job *job = NULL;

    while (job == NULL)
        assert_int_equal(disq_getjob(client, "q", &(struct disq_getjob_options){.nohang = true}, &job), 0);
    disq_job_free(client, job);
    disq_free(client);
}

static void a_client_that_never_waits_does_not_stop_time(void **state)
{
    struct lab *lab = *state;
    struct disq *client = disq_new(&(struct disq_options){.nodes = "A", .env = &lab->env});

    assert_int_equal(disq_addjob(client, "q", "x", 1, &(struct disq_addjob_options){.delay_s = 10}, NULL), 0);
    poll_for_a_job(lab);
    assert_in_range(mockd_now_us(lab->cluster) - MOCKD_EPOCH_US, 10000000, 10200000);
    disq_free(client);
}

static void poll_in_vain(void *ctx)
{
    int status = 0;
    pid_t child = fork();

    if (child == 0)
        poll_for_a_job(ctx);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WTERMSIG(status), SIGABRT);
}

static void a_client_that_polls_in_vain_is_ended_with_a_reason(void **state)
{
    char text[1000];

    capture(poll_in_vain, *state, text, sizeof(text));
    assert_non_null(strstr(text, "wait_budget_us"));
}

static void free_lab(void *lab)
{
    assert_int_equal(lab_free(lab), MOCKD_FAILED);
}

static void a_fault_that_was_never_hit_is_reported(void **state)
{
    struct lab *lab = lab_new(NULL);
    char text[1000];

    assert_int_equal(mockd_step(lab->cluster, "fault any on ADDJOB queue=mial : close"), 0);
    assert_int_equal(mockd_step(lab->cluster, "fault any on ADDJOB optional : close"), 0);
    capture(free_lab, lab, text, sizeof(text));
    assert_non_null(strstr(text, "queue=mial"));
}

static void mistype_steps(void *ctx)
{
    struct lab *lab = ctx;
    char error[200];
    struct mockd_server *server = mockd_serve(NULL, error, sizeof(error));

    assert_int_equal(mockd_step(lab->cluster, "crsh A"), MOCKD_INVALID);
    assert_int_equal(mockd_server_step(server, "thwa A", NULL), MOCKD_INVALID);
    mockd_server_free(server);
}

static void the_reason_for_an_invalid_step_is_reported(void **state)
{
    char text[1000];

    capture(mistype_steps, *state, text, sizeof(text));
    assert_non_null(strstr(text, "mean crash?"));
    assert_non_null(strstr(text, "mean thaw?"));
}

#define LISTED(name)     cmocka_unit_test_setup_teardown(name, setup, teardown)
#define ON_SOCKETS(name) cmocka_unit_test_setup_teardown(name, setup_on_sockets, teardown_on_sockets)

int main(void)
{
    const struct CMUnitTest tests[] = {
        LISTED(a_command_is_answered_at_once),
        ON_SOCKETS(a_command_is_answered_at_once),
        LISTED(waiting_lets_time_pass_until_the_deadline),
        ON_SOCKETS(waiting_lets_time_pass_until_the_deadline),
        ON_SOCKETS(on_sockets_a_handle_is_a_descriptor),
        LISTED(a_closed_connection_does_not_end_a_wait_for_nothing),
        ON_SOCKETS(a_closed_connection_does_not_end_a_wait_for_nothing),
        LISTED(an_unknown_address_is_refused),
        ON_SOCKETS(an_unknown_address_is_refused),
        LISTED(a_closed_handle_is_reset),
        LISTED(the_end_of_a_connection_is_reported),
        ON_SOCKETS(the_end_of_a_connection_is_reported),
        LISTED(random_numbers_depend_on_the_seed),
        LISTED(an_environment_has_a_name),
        LISTED(all_waits_together_have_a_limit),
        cmocka_unit_test(invalid_options_create_no_lab),
        cmocka_unit_test(clients_can_be_freed_after_the_lab),
        cmocka_unit_test(clients_that_wait_for_ever_fail_with_a_reason),
        LISTED(a_client_that_never_waits_does_not_stop_time),
        LISTED(a_client_that_polls_in_vain_is_ended_with_a_reason),
        cmocka_unit_test(a_fault_that_was_never_hit_is_reported),
        LISTED(the_reason_for_an_invalid_step_is_reported),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
