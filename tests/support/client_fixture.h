/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CLIENT_FIXTURE_H
#define TESTS_SUPPORT_CLIENT_FIXTURE_H

/* Fixture for client tests. It provides a cluster of three scripted nodes (a:1, b:1 and c:1) and a client
 * whose events are recorded. */

#include "tests/support/durations.h"
#include "tests/support/scripted_env.h"
#include "tests/support/test.h"

struct client_fixture {
    struct scripted *net;
    struct scripted_server *a, *b, *c;
    struct disq *client;                         /* NULL until fixture_client is called */
    char events[8192];                           /* event log, e.g. "connected a:1|moved a:1 b:1 leaving|" */
    struct disq_event last[DISQ_EVENT_DONE + 1]; /* most recent event of each kind */
};

/* Setup and teardown functions. `*state` points to a struct client_fixture. */
void fixture_set_up(void **state);
void fixture_set_up_connected(void **state);
void fixture_tear_down(void **state);

/* In a file that includes this header, TEST uses this fixture. Use TEST_WITH for any other. */
#undef SET_UP
#undef TEAR_DOWN
#define SET_UP    fixture_set_up
#define TEAR_DOWN fixture_tear_down

/* Defines a test that starts with a client from fixture_connected_client, with default options. */
#define TEST_CONNECTED(name, parameter)                                                                      \
    TEST_WITH(name, fixture_set_up_connected, fixture_tear_down, parameter)

/* Creates the fixture's client, freeing any previous client. `options.nodes` defaults to "a:1". */
struct disq *fixture_client(struct client_fixture *f, struct disq_options options);

/* Like fixture_client, but also connects to node a, then clears that node's request log and the event log. */
struct disq *fixture_connected_client(struct client_fixture *f, struct disq_options options);

int fixture_wait_and_finish(struct client_fixture *f); /* returns the result of the oldest pending call */
void fixture_clear_events(struct client_fixture *f);

/* Returns the virtual time in milliseconds since the fixture was created. */
int64_t fixture_elapsed_ms(const struct client_fixture *f);

#endif
