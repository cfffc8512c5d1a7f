/* SPDX-License-Identifier: MIT */
#include "mockd/base/duration.h"
#include "mockd/cluster/cluster.h"
#include "mockd/node/membership.h"
#include "mockd/steps/args.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Creates a cluster from a line of options. Returns NULL if the line is invalid. */
static struct mockd *cluster_from_line(const char *line, struct step_outcome *outcome)
{
    struct mockd_options options = {0};
    struct mockd *cluster = NULL;
    char *config = NULL;
    struct arena arena = {0};
    const char *const *argv;
    int argc = args_split(line, &arena, &argv, outcome);

    if (argc >= 0 && mockd_options_parse(&options, &config, argc, argv, outcome) == 0)
        cluster = mockd_new(&options);
    free(config);
    arena_fini(&arena);
    return cluster;
}

TEST_NO_FIXTURE(creates_cluster_from_option_string)
{
    struct step_outcome outcome;
    struct mockd *cluster = cluster_from_line(
        "2 seed=7 jitter=no joined=no link_delay=5ms track_jobs=yes config.maxmemory=1mb config.hz=20",
        &outcome);
    struct mockd *same = mockd_new(&(struct mockd_options){.nodes = 2, .seed = 7});

    assert_non_null(cluster);
    assert_int_equal(mockd_node_count(cluster), 2);
    assert_string_equal(mockd_node_id(cluster, 0), mockd_node_id(same, 0));
    assert_int_equal(membership_size(cluster->processes[0].node), 1);
    assert_non_null(cluster->ledger);
    mockd_free(same);
    mockd_free(cluster);
}

TEST_NO_FIXTURE(error_reports_index_of_invalid_argument)
{
    static const struct {
        const char *line;
        const char *error; /* expected substring of the error message */
        int word;
    } lines[] = {
        {"", "expected the number of nodes", 0},
        {"0", "1 to 1000 nodes", 0},
        {"1001 seed=1", "1 to 1000 nodes", 0},
        {"3 seed=0", "from 1 to 2^64 - 1", 1},
        {"3 seed=18446744073709551616", "from 1 to 2^64 - 1", 1},
        {"3 joined=yes size=4", "got \"size=4\"", 2},
        {"3 link_delay=5", "expected a duration", 1},
        {"3 \"joined=yes", "quote", 0},
        {"3 track_jobs=perhaps", "expected yes or no", 1},
        {"3 config.port=1", "CONFIG SET", 1},
        {"3 config.hz=20 config.hz=", "invalid CONFIG SET setting: hz ", 2},
        {"3 config.hz", "expected config.NAME=VALUE, got \"config.hz\"", 1},
        {"3 clock=sun", "expected wall, manual or auto, got \"sun\"", 1},
        {"3 jitter=on", "expected yes or no, got \"jitter=on\"", 1},
        {"3 seed=7x", "got \"7x\"", 1},
        {"3 seed=-7", "got \"-7\"", 1},
        {"seed=7", "expected the number of nodes as the first argument, got \"seed=7\"", 0},
    };
    struct step_outcome outcome;

    FOR_EACH_ROW (i, lines) {
        assert_null(cluster_from_line(lines[i].line, &outcome));
        assert_contains(outcome.message, lines[i].error);
        assert_int_equal(outcome.word, lines[i].word);
    }
}

/* As documented in mockd.h, zero selects the default, and a negative value disables the delay or timeout. */
TEST_NO_FIXTURE(zero_selects_default_for_each_option)
{
    static const struct mockd_options given[] = {
        {0},
        {.nodes = 2, .seed = 3, .link_delay_us = 4, .idle_timeout_us = 5, .base_port = 6},
        {.link_delay_us = -1, .idle_timeout_us = -1}};
    static const struct mockd_options expected[] = {
        {.nodes = 1, .seed = 1, .link_delay_us = 1000, .idle_timeout_us = 5000000, .base_port = 7711},
        {.nodes = 2, .seed = 3, .link_delay_us = 4, .idle_timeout_us = 5, .base_port = 6},
        {.nodes = 1, .seed = 1, .link_delay_us = 0, .idle_timeout_us = -1, .base_port = 7711}};

    FOR_EACH_ROW (i, given) {
        struct mockd *cluster = mockd_new(&given[i]);

        assert_int_equal(cluster->options.nodes, expected[i].nodes);
        assert_int_equal(cluster->options.seed, expected[i].seed);
        assert_int_equal(cluster->options.link_delay_us, expected[i].link_delay_us);
        assert_int_equal(cluster->options.idle_timeout_us, expected[i].idle_timeout_us);
        assert_int_equal(cluster->options.base_port, expected[i].base_port);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(omitted_options_keep_their_defaults)
{
    const struct mockd_options defaults = {.seed = 9, .no_join = true, .track_jobs = true, .config = "hz 20"};
    const char *const argv[] = {"2", "seed=18446744073709551615", "joined=yes", "config.hz=30"};
    struct mockd_options options = defaults;
    struct step_outcome outcome;
    char *config;

    assert_int_equal(mockd_options_parse(&options, &config, 4, argv, &outcome), 0);
    assert_int_equal(options.nodes, 2);
    assert_true(options.seed == UINT64_MAX);
    assert_false(options.no_join);
    assert_true(options.track_jobs);
    assert_string_equal(options.config, "hz 30\n");
    free(config);
}

TEST_NO_FIXTURE(each_argument_sets_its_option)
{
    static const struct {
        const char *word, *options;
    } rows[] = {
        {"seed=1", "3 1 auto -7 8 101 hz 20"},
        {"CLOCK=wall", "3 9 wall -7 8 101 hz 20"},
        {"clock=manual", "3 9 manual -7 8 101 hz 20"},
        {"clock=auto", "3 9 auto -7 8 101 hz 20"},
        {"link_delay=5ms", "3 9 auto 5000 8 101 hz 20"},
        {"link_delay=0ms", "3 9 auto -1 8 101 hz 20"}, /* -1 means no delay; 0 selects the default */
        {"idle_timeout=2s", "3 9 auto -7 2000000 101 hz 20"},
        {"idle_timeout=0s", "3 9 auto -7 -1 101 hz 20"},
        {"jitter=yes", "3 9 auto -7 8 001 hz 20"},
        {"jitter=no", "3 9 auto -7 8 101 hz 20"},
        {"joined=no", "3 9 auto -7 8 111 hz 20"},
        {"joined=yes", "3 9 auto -7 8 101 hz 20"},
        {"track_jobs=no", "3 9 auto -7 8 100 hz 20"},
        {"track_jobs=yes", "3 9 auto -7 8 101 hz 20"},
        {"config.maxmemory=1mb", "3 9 auto -7 8 101 maxmemory 1mb\n"},
    };
    static const char *const clocks[] = {"wall", "manual", "auto"};
    struct step_outcome outcome;
    char *config, options[100];

    FOR_EACH_ROW (i, rows) {
        struct mockd_options o = {.seed = 9,
                                  .clock = MOCKD_CLOCK_AUTO,
                                  .link_delay_us = -7,
                                  .idle_timeout_us = 8,
                                  .no_jitter = true,
                                  .track_jobs = true,
                                  .config = "hz 20"};

        assert_int_equal(
            mockd_options_parse(&o, &config, 2, (const char *const[]){"3", rows[i].word}, &outcome), 0);
        snprintf(options, sizeof(options), "%d %d %s %d %d %d%d%d %s", o.nodes, (int)o.seed, clocks[o.clock],
                 (int)o.link_delay_us, (int)o.idle_timeout_us, o.no_jitter, o.no_join, o.track_jobs,
                 o.config);
        assert_string_equal(options, rows[i].options);
        free(config);
    }
}

TEST_NO_FIXTURE(client_can_connect_through_socket)
{
    struct mockd *cluster = mockd_new(NULL);
    int fd = mockd_connect_fd(cluster, "A.worker");
    char reply[100] = "";

    assert_true(fd >= 0);
    assert_int_equal(mockd_step(cluster, "fault A.worker on PING : reply +HERE", NULL), 0);
    assert_int_equal(write(fd, "PING\r\nPING\r\n", 12), 12);
    assert_int_equal(mockd_advance(cluster, 0), 0);
    assert_int_equal(read(fd, reply, sizeof(reply) - 1), 14);
    assert_string_equal(reply, "+HERE\r\n+PONG\r\n");

    assert_int_equal(mockd_step(cluster, "crash A", NULL), 0);
    assert_int_equal(read(fd, reply, sizeof(reply)), 0);
    assert_int_equal(mockd_connect_fd(cluster, "A"), -1);
    assert_int_equal(mockd_connect_fd(cluster, "B"), -1);
    close(fd);
    mockd_free(cluster);
}

RUN_TESTS
