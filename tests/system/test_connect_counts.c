/* SPDX-License-Identifier: MIT */
/* Tests mockd_count_connects. */
#include "mockd/clock.h"
#include "tests/support/served.h"

#include <event2/event.h>
#include <netinet/in.h>
#include <unistd.h>

/* Connects to a node and disconnects again. Returns the result of connect. */
static int dial(const struct mockd_server *server, int node)
{
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons((uint16_t)mockd_server_port(server, node)),
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    int rc = connect(fd, (const struct sockaddr *)&address, sizeof(address));

    close(fd);
    return rc;
}

static void assert_accepted_and_refused_calls_count(const struct mockd_serve_options *options)
{
    struct mockd_server *server = mockd_serve(options, NULL, 0);
    int64_t before = mockd_count_connects(server);

    run_server_steps(server, LINES("crash B"));
    assert_int_equal(dial(server, 0), 0);
    assert_int_equal(dial(server, 1), -1);

    assert_int_equal(mockd_count_connects(server) - before, 2);
    assert_int_equal(mockd_server_free(server), 0);
}

TEST_NO_FIXTURE(counts_with_server_thread)
{
    assert_accepted_and_refused_calls_count(&(struct mockd_serve_options){.cluster.nodes = 2});
}

TEST_NO_FIXTURE(counts_on_shared_clock)
{
    struct event_base *base = event_base_new();

    assert_accepted_and_refused_calls_count(
        &(struct mockd_serve_options){.cluster.nodes = 2, .base = base, .set_clock = mockd_set_clock});
    event_base_free(base);
}

TEST_NO_FIXTURE(ignores_calls_for_another_server)
{
    struct mockd_server *server = mockd_serve(NULL, NULL, 0);
    struct mockd_server *other = mockd_serve(NULL, NULL, 0);
    int64_t before = mockd_count_connects(server);

    assert_int_equal(dial(other, 0), 0);
    assert_int_equal(mockd_count_connects(server), before);

    assert_int_equal(mockd_server_free(other), 0);
    assert_int_equal(mockd_server_free(server), 0);
}

RUN_TESTS
