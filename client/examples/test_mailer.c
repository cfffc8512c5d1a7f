/* SPDX-License-Identifier: MIT */
/* The finished tests/test_mailer.c from docs/c-threads.md. It runs ./mailer, which is built from mailer.c. */
#include <mockd/cmocka.h>

static char output_path[32];

static int start_service(void **state)
{
    struct mockd_fixture *f = *state;
    const char *argv[] = {"./mailer", f->nodes, NULL};

    snprintf(output_path, sizeof(output_path), "mailer-%d.log", (int)getpid());
    mockd_start_service_with(f, .name = "mailer", .argv = argv, .output = output_path);
    return 0;
}

static int remove_output(void **state)
{
    return remove(output_path);
}

static bool is_sent(int number)
{
    FILE *output = fopen(output_path, "r");
    char text[65536] = "";
    char line[32];

    assert_non_null(output);
    text[fread(text, 1, sizeof(text) - 1, output)] = '\0';
    fclose(output);
    snprintf(line, sizeof(line), "sent %d\n", number);
    return strstr(text, line) != NULL;
}

#define WITH_SERVICE                                                                                         \
    .server_thread = true, .cluster.handler_timeout_us = 1000000, .setup = start_service,                    \
    .teardown = remove_output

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
    assert_true(mockd_server_count_outstanding(f->server, "dead", "invalid") > 0);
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
        fault_test("fault mailer on ACKJOB : execute-then kill"),
        mockd_unit_test(outlasts_outage, WITH_SERVICE),
    };
    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
