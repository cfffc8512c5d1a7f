/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CLIENT_FIXTURE_H
#define TESTS_SUPPORT_CLIENT_FIXTURE_H

/* The fixture for tests of the client: three scripted nodes of one cluster, a:1, b:1 and c:1, and a client
 * whose events are recorded. */

#include "tests/support/scripted_env.h"

#define SECONDS      INT64_C(1000000)
#define MILLISECONDS INT64_C(1000)

struct client_fixture {
    struct scripted *world;
    struct scripted_server *a, *b, *c;
    struct disq *client;        /* NULL until fixture_client */
    struct disq_worker *worker; /* set by the test; freed before the client */
    char events[8192];          /* "connected a:1|moved a:1 b:1 leaving|", without DISQ_EVENT_DONE */
    int calls_done;             /* number of DISQ_EVENT_DONE */
    struct disq_event last[DISQ_EVENT_DONE + 1]; /* of each kind */
};

/* For cmocka: *state is a struct play. */
int fixture_setup(void **state);
int fixture_teardown(void **state);

/* Creates the client and frees the previous one. options.nodes is "a:1" by default. */
struct disq *fixture_client(struct client_fixture *f, struct disq_options options);

/* The same, but the client is connected to a, and the requests and events so far are cleared. */
struct disq *fixture_connected(struct client_fixture *f, struct disq_options options);

/* Clears the events. */
void fixture_forget(struct client_fixture *f);

/* The time since the start. */
int64_t fixture_ms(const struct client_fixture *f);

#endif
