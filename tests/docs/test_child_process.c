/* SPDX-License-Identifier: MIT */
/* Tests a handler that runs a child process, in both ways that docs/reference/c-harness.md recommends:
 * with its deadline on a server thread, and without one on the shared clock. */
#define NO_MAIN
#include "client/examples/hiredis_worker.c"

#include "tests/support/durations.h"
#include "tests/support/test.h"

#include <mockd/cmocka.h>
#include <spawn.h>
#include <sys/wait.h>
#include <time.h>

/* ---- The handler ---- */

/* Stands in for a file converter, and behaves as the job's body says. Even a good file takes longer than the
 * shared clock needs to skip to the deadline. A hang ends eventually, so that a handler that fails to kill
 * its child cannot hang the test. */
static char converter[] = "case $1 in\n"
                          "good) sleep 0.2 ;;\n"
                          "bad) exit 1 ;;\n"
                          "hang) exec sleep 20 ;;\n"
                          "crash) ulimit -c 0; kill -SEGV $$ ;;\n"
                          "esac";

static const int64_t time_limit_us = 2 * SECONDS;
static bool has_deadline;
static int child_count;
static int child_status; /* of the last child, from waitpid */

static int64_t now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * SECONDS + now.tv_nsec / 1000;
}

/* Polls the child until it ends or its deadline passes, and kills it in the second case. Returns as waitpid
 * does. */
static pid_t wait_with_deadline(pid_t child, int *status)
{
    int64_t deadline_at_us = now_us() + time_limit_us;

    while (now_us() < deadline_at_us) {
        pid_t reaped = waitpid(child, status, WNOHANG);

        if (reaped != 0)
            return reaped;
        usleep(10 * MILLISECONDS);
    }
    kill(child, SIGKILL);
    return waitpid(child, status, 0);
}

static bool convert_file(const char *id, const char *body, size_t size)
{
    char *const argv[] = {"sh", "-c", converter, "converter", (char *)body, NULL};
    pid_t child;

    if (posix_spawnp(&child, argv[0], NULL, NULL, argv, environ) != 0)
        return false;
    child_count++;

    pid_t reaped = has_deadline ? wait_with_deadline(child, &child_status) : waitpid(child, &child_status, 0);

    if (reaped != child)
        return false;
    return WIFEXITED(child_status) && WEXITSTATUS(child_status) == 0;
}

static int set_up(void **state)
{
    const struct mockd_fixture *f = *state;

    has_deadline = f->server_thread; /* on the shared clock, a deadline fails the test */
    child_count = 0;
    child_status = 0;
    is_stopping = false;
    return 0;
}

/* ---- On a server thread ---- */

static bool convert_file_and_stop(const char *id, const char *body, size_t size)
{
    is_stopping = true;
    return convert_file(id, body, size);
}

static void on_alarm(int signum)
{
    is_stopping = true;
}

/* Runs the worker until it has handled one job, including any ACKJOB. */
static void handle_one_job(const struct mockd_fixture *f)
{
    /* A server thread has no watchdog, so stop the worker if no job arrives. */
    signal(SIGALRM, on_alarm);
    alarm(10);
    run_worker(f->nodes, "files", convert_file_and_stop);
    alarm(0);
    assert_int_equal(child_count, 1);
}

static void acknowledges_job_if_child_succeeds(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "produce A queue=files body=good");
    handle_one_job(f);
    mockd_assert_step(f, "drain files added=1 within 10s");
}

static void keeps_job_if_child_fails(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "produce A queue=files body=bad");
    handle_one_job(f);
    assert_int_equal(WEXITSTATUS(child_status), 1);
    assert_int_equal(mockd_server_count_outstanding(f->server, "files", "bad"), 1);
}

static void keeps_job_if_child_hangs(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "produce A queue=files body=hang");
    handle_one_job(f);
    assert_int_equal(WTERMSIG(child_status), SIGKILL);
    assert_int_equal(mockd_server_count_outstanding(f->server, "files", "hang"), 1);
}

static void keeps_job_if_child_crashes(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "produce A queue=files body=crash");
    handle_one_job(f);
    assert_int_equal(WTERMSIG(child_status), SIGSEGV);
    assert_int_equal(mockd_server_count_outstanding(f->server, "files", "crash"), 1);
}

/* ---- On the shared clock ---- */

static void run_file_worker(void *fixture)
{
    const struct mockd_fixture *f = fixture;

    run_worker(f->nodes, "files", convert_file);
}

static void stop_file_worker(void *fixture)
{
    is_stopping = true;
}

static void survives_node_crash(void **state)
{
    struct mockd_fixture *f = *state;
    const struct mockd_program worker = {.run = run_file_worker, .stop = stop_file_worker, .ctx = f};

    mockd_assert_step(f, "fault A on GETJOB with-job : execute-then crash A");
    mockd_assert_step_during(f, "produce A queue=files body=good retry=30s\ndrain within 10m", &worker);
    assert_int_equal(child_count, 1);
}

static void blocking_on_child_takes_no_virtual_time(void **state)
{
    int64_t started_at_us = now_us();

    assert_true(convert_file("id", "good", strlen("good")));
    assert_int_equal(now_us(), started_at_us);
}

/* CMakeLists.txt compares the event logs of two runs. */
static void print_event(void *ctx, const char *line)
{
    puts(line);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(acknowledges_job_if_child_succeeds, .setup = set_up, .server_thread = true),
        mockd_unit_test(keeps_job_if_child_fails, .setup = set_up, .server_thread = true),
        mockd_unit_test(keeps_job_if_child_hangs, .setup = set_up, .server_thread = true),
        mockd_unit_test(keeps_job_if_child_crashes, .setup = set_up, .server_thread = true),
        mockd_unit_test(survives_node_crash, .setup = set_up, .cluster.on_event = print_event),
        mockd_unit_test(blocking_on_child_takes_no_virtual_time, .setup = set_up),
    };
    return run_test_list(tests, ARRAY_LEN(tests));
}
