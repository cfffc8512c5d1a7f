/* SPDX-License-Identifier: MIT */
/* The cmocka tests that test_services.py runs. Usage: cmocka_service TEST COMMAND..., where the command is a
 * worker that takes the nodes' addresses as a further argument. $FAULT may hold a step to run first. */
#include <mockd/cmocka.h>

enum { WORDS_MAX = 16 };

static const char *command[WORDS_MAX];
static int command_size;

static void sends_mail(void **state)
{
    struct mockd_fixture *f = *state;
    char path[32];
    char sent[64] = "";

    snprintf(path, sizeof(path), "sent-%d", (int)getpid());
    if (getenv("FAULT") != NULL)
        mockd_assert_step(f, getenv("FAULT"));
    assert_int_equal(mockd_server_command(f->server, "A", "ADDJOB mail 1 0")[0], '+');
    assert_int_equal(mockd_server_command(f->server, "A", "ADDJOB mail 2 0")[0], '+');
    assert_int_equal(mockd_server_count_outstanding(f->server, "mail", "2"), 1);

    command[command_size] = f->nodes;
    mockd_start_service_with(f, .name = "worker", .argv = command, .output = path);
    mockd_assert_step(f, "drain mail");
    assert_int_equal(mockd_server_stop_services(f->server), 0);

    FILE *output = fopen(path, "r");

    assert_non_null(output);
    sent[fread(sent, 1, sizeof(sent) - 1, output)] = '\0';
    fclose(output);
    assert_non_null(strchr(sent, '1'));
    assert_non_null(strchr(sent, '2'));
}

static void leaves_service_running(void **state)
{
    struct mockd_fixture *f = *state;

    /* The shell runs its trap only after the `sleep`, so that must be short. */
    mockd_start_service(f, "worker", "sh", "-c",
                        "trap 'exit 3' TERM; touch ready; while :; do sleep 0.1; done");
    while (access("ready", F_OK) != 0)
        mockd_assert_step(f, "wait 10ms");
}

static void ignores_sigterm(void **state)
{
    struct mockd_fixture *f = *state;
    const char *argv[] = {"sh", "-c", "trap '' TERM; touch ready; sleep 600", NULL};

    mockd_start_service_with(f, .name = "worker", .argv = argv, .grace_period_us = 200000);
    while (access("ready", F_OK) != 0)
        mockd_assert_step(f, "wait 10ms");
}

static void fails_beside_hung_service(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_start_service(f, "worker", "sh", "-c", "trap '' TERM; touch ready; sleep 600");
    while (access("ready", F_OK) != 0)
        mockd_assert_step(f, "wait 10ms");
    fail();
}

static void prints_report(void **state)
{
    struct mockd_fixture *f = *state;
    char *report = mockd_server_report(f->server);

    assert_non_null(report);
    puts(report);
    free(report);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        mockd_unit_test(sends_mail, .server_thread = true),
        mockd_unit_test(sends_mail, .server_thread = true, .name = "five_nodes", .cluster.nodes = 5),
        mockd_unit_test(sends_mail, .server_thread = true, .name = "custom_cluster", .cluster.seed = 7,
                        .cluster.job_id_seed = 8, .cluster.no_jitter = true, .cluster.no_join = true,
                        .cluster.clock = MOCKD_CLOCK_WALL, .cluster.link_delay_us = 2000,
                        .cluster.config = "maxclients 50\n\nrequirepass opensesame"),
        mockd_unit_test(sends_mail, .name = "virtual_clock"),
        mockd_unit_test(leaves_service_running, .server_thread = true),
        mockd_unit_test(ignores_sigterm, .server_thread = true),
        mockd_unit_test(fails_beside_hung_service, .server_thread = true),
        mockd_unit_test(prints_report, .server_thread = true),
    };

    for (int i = 2; i < argc && command_size < WORDS_MAX - 2; i++)
        command[command_size++] = argv[i];
    cmocka_set_test_filter(argv[1]);
    return cmocka_run_group_tests(tests, NULL, NULL) != 0;
}
