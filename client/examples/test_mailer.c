/* SPDX-License-Identifier: MIT */
/* The finished tests/test_mailer.c from docs/c-threads.md. It runs ./mailer, which is built from mailer.c. */
#define _DEFAULT_SOURCE 1 /* declares kill and pread, even with -std=c11 */

#include <mockd/cmocka.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>

static pid_t service;
static FILE *output;

static int start_service(void **state)
{
    struct mockd_fixture *f = *state;

    output = tmpfile();
    assert_non_null(output);
    service = fork();
    if (service == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL); /* never outlive the test */
        dup2(fileno(output), STDOUT_FILENO);
        execl("./mailer", "mailer", f->nodes, (char *)NULL);
        perror("cannot run the service");
        _exit(127);
    }
    return service > 0 ? 0 : -1;
}

static int stop_service(void **state)
{
    int status = -1;

    kill(service, SIGTERM);
    waitpid(service, &status, 0);
    fclose(output);
    return WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM ? 0 : status;
}

static bool is_sent(int number)
{
    char text[65536] = "";
    char line[32];

    snprintf(line, sizeof(line), "sent %d\n", number);
    return pread(fileno(output), text, sizeof(text) - 1, 0) > 0 && strstr(text, line) != NULL;
}

#define WITH_SERVICE                                                                                         \
    .server_thread = true, .cluster.handler_timeout_us = 1000000, .setup = start_service,                    \
    .teardown = stop_service

static void survives_crash(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "fault any on GETJOB with-job : execute-then crash here");
    mockd_assert_step(f, "produce A queue=mail count=8 delay=1s retry=5m");
    mockd_assert_step(f, "drain mail added=8");
    for (int number = 1; number <= 8; number++)
        assert_true(is_sent(number));
}

static void moves_failed_job(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "produce A queue=mail body=invalid retry=5m");
    mockd_assert_step(f, "drain mail added=1");
    assert_int_equal(mockd_server_count_outstanding(f->server, "dead", "invalid"), 1);
}

static void survives_fault(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, f->data);
    mockd_assert_step(f, "produce A queue=mail count=8 delay=1s retry=5m");
    mockd_assert_step(f, "drain mail added=8");
    for (int number = 1; number <= 8; number++)
        assert_true(is_sent(number));
}

static struct CMUnitTest fault_test(char *fault)
{
    return mockd_unit_test(survives_fault, WITH_SERVICE, .name = fault, .data = fault);
}

static void outlasts_outage(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_assert_step(f, "fault outage = any on GETJOB always : close\nhits outage 1 within 20s");
    mockd_assert_step(f, "wait 3s\nhits outage 1..100\ncancel outage");
    mockd_assert_step(f, "produce A queue=mail\ndrain mail added=1");
    assert_true(is_sent(1));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(survives_crash, WITH_SERVICE),
        mockd_unit_test(moves_failed_job, WITH_SERVICE),
        /* Each of these tests is named after its fault. */
        fault_test("fault any on ACKJOB : close"),
        fault_test("fault any on GETJOB x4 : hang"),
        fault_test("fault any on GETJOB : error -LEAVING"),
        mockd_unit_test(outlasts_outage, WITH_SERVICE),
    };
    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
