/* SPDX-License-Identifier: MIT */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/steps/args.h"
#include "mockd/model/node/membership.h"
#include "tests/support/cluster.h"

#include <unistd.h>

/* Creates a cluster from a line of options. Returns NULL if the line is invalid. */
static struct mockd *cluster_from_line(const char *line, struct step_outcome *outcome)
{
    struct mockd_options options = {0};
    struct mockd *cluster = NULL;
    char *config = NULL;
    struct arena arena = {0};
    struct args args = {.outcome = outcome};

    if (args_split(&args, line, &arena) &&
        mockd_options_parse(&options, &config, args.argc, args.argv, outcome) == 0)
        cluster = mockd_new(&options);
    free(config);
    arena_fini(&arena);
    return cluster;
}

TEST_NO_FIXTURE(creates_cluster_from_option_string)
{
    struct step_outcome outcome;
    struct mockd *cluster = cluster_from_line(
        "2 seed=7 jitter=no joined=no link_delay=5ms config.maxmemory=1mb config.hz=20", &outcome);
    struct mockd *same = create_cluster(&(struct mockd_options){.nodes = 2, .seed = 7});

    assert_non_null(cluster);
    assert_int_equal(mockd_node_count(cluster), 2);
    assert_string_equal(mockd_node_id(cluster, 0), mockd_node_id(same, 0));
    assert_int_equal(membership_size(cluster->processes[0].node), 1);
    assert_non_null(cluster->ledger);
    mockd_free(cluster);
}

TEST_NO_FIXTURE(error_omits_password_of_mistyped_option)
{
    static const char *const lines[] = {"3 config.requirepas=hunter2", "3 requirepass=hunter2",
                                        "3 config.requirepass:hunter2", "config.requirepass=hunter2"};
    struct step_outcome outcome;

    FOR_EACH_ROW (i, lines) {
        assert_null(cluster_from_line(lines[i], &outcome));
        assert_not_contains(outcome.message, "hunter2");
    }
}

TEST_NO_FIXTURE(error_reports_index_of_invalid_argument)
{
    static const struct {
        const char *line;
        const char *error; /* expected substring of the error message */
        int word;
    } lines[] = {
        {"", "expected the number of nodes", .word = 0},
        {"0", "1 to 1000 nodes", .word = 0},
        {"1001 seed=1", "1 to 1000 nodes", .word = 0},
        {"3 seed=0", "from 1 to 2^64 - 1", .word = 1},
        {"3 seed=18446744073709551616", "from 1 to 2^64 - 1", .word = 1},
        {"3 joined=yes size=4", "got \"size=\"", .word = 2},
        {"3 link_delay=5", "expected a duration", .word = 1},
        {"3 \"joined=yes", "quote", .word = 0},
        {"3 config.port=1", "CONFIG SET", .word = 1},
        {"3 config.hz=20 config.hz=", "setting: hz ", .word = 2},
        {"3 config.aof-enqueue-jobs-once=yes", "invalid or unsupported", .word = 1}, /* valid in Disque */
        {"3 config.hz", "expected config.NAME=VALUE", .word = 1},
        {"3 clock=sun", "expected wall, manual or auto, got \"sun\"", .word = 1},
        {"3 jitter=on", "expected yes or no, got \"jitter=on\"", .word = 1},
        {"3 seed=7x", "got \"7x\"", .word = 1},
        {"3 seed=7 clock=wall SEED=7", "SEED= is given twice", .word = 3},
        {"3 config.hz=20 config.timeout=1 config.hz=30", "config.hz= is given twice", .word = 3},
        {"3 seed=-7", "got \"-7\"", .word = 1},
        {"seed=7", "expected the number of nodes as the first argument, got \"seed=\"", .word = 0},
    };
    struct step_outcome outcome;

    FOR_EACH_ROW (i, lines) {
        assert_null(cluster_from_line(lines[i].line, &outcome));
        assert_contains(outcome.message, lines[i].error);
        assert_int_equal(outcome.word, lines[i].word);
    }
}

/* Asserts that a cluster created with `given` has the numeric options in `expected`. */
static void assert_effective_options(const struct mockd_options *given, const struct mockd_options *expected)
{
    struct mockd *cluster = create_cluster(given);

    assert_int_equal(cluster->options.nodes, expected->nodes);
    assert_int_equal(cluster->options.seed, expected->seed);
    assert_int_equal(cluster->options.link_delay_us, expected->link_delay_us);
    assert_int_equal(cluster->options.idle_timeout_us, expected->idle_timeout_us);
    assert_int_equal(cluster->options.base_port, expected->base_port);
}

TEST_NO_FIXTURE(only_zero_selects_default_for_each_option)
{
    const struct mockd_options defaults = {
        .nodes = 1, .seed = 1, .link_delay_us = MILLISECONDS, .base_port = 7711};
    const struct mockd_options custom = {
        .nodes = 2, .seed = 3, .link_delay_us = 4, .idle_timeout_us = 5, .base_port = 6};

    assert_effective_options(&(struct mockd_options){0}, &defaults);
    assert_effective_options(&custom, &custom);
}

TEST_NO_FIXTURE(negative_value_disables_delay_and_timeout)
{
    const struct mockd_options expected = {
        .nodes = 1, .seed = 1, .link_delay_us = 0, .idle_timeout_us = -1, .base_port = 7711};

    assert_effective_options(&(struct mockd_options){.link_delay_us = -1, .idle_timeout_us = -1}, &expected);
}

TEST_NO_FIXTURE(omitted_options_keep_their_defaults)
{
    const struct mockd_options defaults = {.seed = 9, .no_join = true, .config = "hz 20"};
    const char *const argv[] = {"2", "seed=18446744073709551615", "joined=yes", "config.hz=30"};
    struct mockd_options options = defaults;
    struct step_outcome outcome;
    char *config;

    assert_int_equal(mockd_options_parse(&options, &config, ARRAY_LEN(argv), argv, &outcome), 0);
    assert_int_equal(options.nodes, 2);
    assert_true(options.seed == UINT64_MAX);
    assert_false(options.no_join);
    assert_string_equal(options.config, "hz 30\n");
    free(config);
}

static void assert_parses_to(const char *word, struct mockd_options options, struct mockd_options expected)
{
    const char *const argv[] = {"3", word};
    struct step_outcome outcome;
    char *config;

    assert_int_equal(mockd_options_parse(&options, &config, ARRAY_LEN(argv), argv, &outcome), 0);
    assert_int_equal(options.nodes, 3);
    assert_int_equal(options.seed, expected.seed);
    assert_int_equal(options.clock, expected.clock);
    assert_int_equal(options.link_delay_us, expected.link_delay_us);
    assert_int_equal(options.internal_latency_clock, expected.internal_latency_clock);
    assert_int_equal(options.idle_timeout_us, expected.idle_timeout_us);
    assert_int_equal(options.no_jitter, expected.no_jitter);
    assert_int_equal(options.no_join, expected.no_join);
    assert_string_equal(options.config, expected.config);
    free(config);
}

/* Asserts that `argument` sets one field and no other. It is applied to two sets of options that differ in
 * every field, so at least one of them does not already have the expected value. */
#define assert_sets_only(argument, field, value)                                                             \
    FOR_EACH_ROW (i, initial_options) {                                                                      \
        struct mockd_options expected = initial_options[i];                                                  \
        expected.field = (value);                                                                            \
        assert_parses_to(argument, initial_options[i], expected);                                            \
    }

static const struct mockd_options initial_options[] = {
    {.clock = MOCKD_CLOCK_WALL, .no_join = true, .config = ""},
    {.seed = 9,
     .clock = MOCKD_CLOCK_AUTO,
     .link_delay_us = -7,
     .idle_timeout_us = 8,
     .no_jitter = true,
     .config = "hz 20"},
};

TEST_NO_FIXTURE(each_argument_sets_its_option)
{
    assert_sets_only("seed=1", seed, 1);
    assert_sets_only("CLOCK=wall", clock, MOCKD_CLOCK_WALL);
    assert_sets_only("clock=manual", clock, MOCKD_CLOCK_MANUAL);
    assert_sets_only("clock=auto", clock, MOCKD_CLOCK_AUTO);
    assert_sets_only("jitter=yes", no_jitter, false);
    assert_sets_only("jitter=no", no_jitter, true);
    assert_sets_only("joined=yes", no_join, false);
    assert_sets_only("joined=no", no_join, true);
    assert_sets_only("config.maxmemory=1mb", config, "maxmemory 1mb\n");
    assert_sets_only("link_delay=5ms", link_delay_us, 5 * MILLISECONDS);
    assert_sets_only("handler_timeout=2s", handler_timeout_us, 2 * SECONDS);
    assert_sets_only("job_id_seed=9", job_id_seed, 9);
    assert_sets_only("idle_timeout=2s", idle_timeout_us, 2 * SECONDS);

    /* A zero duration is stored as -1, because 0 would select the default. */
    assert_sets_only("link_delay=0ms", link_delay_us, -1);
    assert_sets_only("idle_timeout=0s", idle_timeout_us, -1);
}

TEST_NO_FIXTURE(socket_client_is_served_until_node_crashes)
{
    const char *pings = "PING\r\nPING\r\n";
    const char *expected = "+HERE\r\n+PONG\r\n";
    struct mockd *cluster = create_cluster(NULL);
    int fd = mockd_connect_fd(cluster, "A.worker");
    char reply[100] = "";

    assert_true(fd >= 0);
    run_passing_steps(cluster, "fault A.worker on PING : reply +HERE");
    assert_int_equal(write(fd, pings, strlen(pings)), strlen(pings));
    advance(cluster, 0);
    assert_int_equal(read(fd, reply, sizeof(reply) - 1), strlen(expected));
    assert_string_equal(reply, expected);

    assert_int_equal(mockd_step(cluster, "crash A", NULL), 0);
    assert_int_equal(read(fd, reply, sizeof(reply)), 0);
    assert_int_equal(mockd_connect_fd(cluster, "A"), -1);
    assert_int_equal(mockd_connect_fd(cluster, "B"), -1); /* there is no such node */
    close(fd);
}

RUN_TESTS
