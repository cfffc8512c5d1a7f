/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_CMOCKA_H
#define MOCKD_CMOCKA_H

/* A cmocka fixture that gives each test a fresh cluster, event base and virtual clock (see mockd/clock.h):
 *
 *     static void survives_crash(void **state)
 *     {
 *         struct mockd_fixture *f = *state;
 *
 *         mockd_assert_step(f, "crash A");
 *         assert_string_equal(mockd_server_command(f->server, "B", "PING"), "+PONG");
 *     }
 *
 *     const struct CMUnitTest tests[] = {
 *         mockd_unit_test(survives_crash),
 *         mockd_unit_test(packs_orders, .setup = open_shop, .teardown = close_shop, .cluster.nodes = 5),
 *     };
 *
 * The fixture runs a test as follows:
 *
 * 1. It starts the cluster, and calls `setup`, the test and `teardown`. To cmocka, these three are a single
 *    test, so with UNIT_TESTING, any of them may free what another has allocated.
 * 2. It fails the test if a step is still unfinished (see mockd_unfinished and cluster.allow_unfinished).
 * 3. After a failure, it stops calling cluster.on_event, prints mockd_server_report to stderr, and then calls
 *    `teardown` unless it has already done so.
 * 4. It frees the cluster and the event base, which restores real time.
 *
 * cmocka does not reveal why a test ended early, so skip() and stop() also print the report. There is none
 * for a leak or an unused mock value, which cmocka detects later. As in any test with a teardown, a leak
 * turns a failure or a skip into an error. The duration that cmocka records for a test is virtual.
 *
 * Assertions may be used in event callbacks, in `done` and in on_event, although a failure in on_event prints
 * no report. Such a failure leaks memory, and libevent may then refuse to run the loop again. A teardown that
 * stops the service gracefully should therefore wait with mockd_server_run, and not assert that it succeeds.
 *
 * A failure does not affect later tests, with two exceptions:
 * - If an assertion fails in on_event while the cluster is starting, no later cluster can start.
 * - If a test and its teardown both fail, time stays virtual until the next test that uses the fixture.
 *
 * This header includes cmocka.h and its prerequisites, and is for C only. The fixture is header-only so that
 * libmockd does not depend on cmocka. Link with mockd-clock, libevent_core and cmocka, and run the tests on
 * one thread. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

/* With UNIT_TESTING, cmocka.h redefines the allocator, which then rejects memory from libmockd. Its macros
 * also break the declarations in stdlib.h. */
#pragma push_macro("malloc")
#pragma push_macro("calloc")
#pragma push_macro("realloc")
#pragma push_macro("free")
#undef malloc
#undef calloc
#undef realloc
#undef free

#include <mockd/clock.h>

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The initial `*state` of a test. As usual in cmocka, `setup` may replace that with a state of its own. */
struct mockd_fixture {
    char tag[8]; /* private; distinguishes a fixture from a group state */

    /* Options, which are set in mockd_unit_test. Both functions may be NULL, and return 0 on success. */
    struct mockd_options cluster; /* has three nodes by default, and always tracks jobs */
    CMFixtureFunction setup;      /* starts your service */
    CMFixtureFunction teardown;   /* stops it, even if the test has failed, but not if `setup` has */
    void *data;                   /* for your own use */

    /* The fixture owns these, and they are valid until `teardown` returns. */
    struct event_base *base;
    struct mockd_server *server;
    const char *const *addresses; /* address of each node, such as "127.0.0.1:7711"; index 0 is node A */
    const char *nodes;            /* all addresses, separated by commas as for disq_options.nodes */

    /* Private. */
    CMUnitTestFunction test;
    void *state; /* `*state` for the user's functions */
    bool needs_teardown;
    bool has_passed;
};

/* Like cmocka_unit_test, but with the fixture. Takes the test function, followed by any options as designated
 * initializers. Inside a function, the array of tests cannot be static. A group setup must leave its state
 * NULL, because cmocka would pass that state instead of the fixture. The test then fails with an error, as it
 * does if the options are invalid. */
#define mockd_unit_test(...)                                                                                 \
    {                                                                                                        \
        MOCKD_INTERNAL_NAME(__VA_ARGS__, 0), mockd_internal_run, mockd_internal_setup,                       \
            mockd_internal_teardown, MOCKD_INTERNAL_FIXTURE(__VA_ARGS__)                                     \
    }

/* Runs a script with mockd_server_step. If it fails, prints why and fails the test at the caller's line. */
#define mockd_assert_step(fixture, script)                                                                   \
    assert_true(mockd_server_step((fixture)->server, script, NULL) == 0)

/* ---- Private ---- */

#define MOCKD_INTERNAL_TAG             "\177mockd"
#define MOCKD_INTERNAL_NAME(test, ...) #test
#define MOCKD_INTERNAL_FIXTURE(...)    (&(struct mockd_fixture){.tag = MOCKD_INTERNAL_TAG, .test = __VA_ARGS__})

enum {
    MOCKD_INTERNAL_NODES_MAX = 1000, /* limit of mockd_options.nodes */
    MOCKD_INTERNAL_ADDRESS_SIZE = sizeof("127.0.0.1:65535"),
};

/* The running cluster. It outlives its fixture if a test and its teardown both fail, so that the next test
 * can free it. The definition is weak, because that test may be in another file. */
struct mockd_internal_cluster {
    struct event_base *base;
    struct mockd_server *server;
    void (*on_event)(void *ctx, const char *line); /* the user's callback, or NULL once the test has ended */
    const char *addresses[MOCKD_INTERNAL_NODES_MAX];
    char address_text[MOCKD_INTERNAL_NODES_MAX][MOCKD_INTERNAL_ADDRESS_SIZE];
    char nodes[MOCKD_INTERNAL_NODES_MAX * MOCKD_INTERNAL_ADDRESS_SIZE];
};
__attribute__((weak)) struct mockd_internal_cluster mockd_internal_current;

static inline void mockd_internal_on_event(void *ctx, const char *line)
{
    if (mockd_internal_current.on_event != NULL)
        mockd_internal_current.on_event(ctx, line);
}

/* Frees the running cluster, if any. */
static inline void mockd_internal_stop(void)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    struct event_base *base = current->base;

    (void)!mockd_server_free(current->server); /* the test already has its verdict */
    current->server = NULL;
    current->base = NULL;
    if (base != NULL)
        event_base_free(base);
}

static inline void mockd_internal_set_addresses(struct mockd_fixture *f, int node_count)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    char *end = current->nodes;

    for (int i = 0; i < node_count; i++) {
        char *address = current->address_text[i];

        snprintf(address, MOCKD_INTERNAL_ADDRESS_SIZE, "127.0.0.1:%d", mockd_server_port(f->server, i));
        current->addresses[i] = address;
        end += sprintf(end, "%s%s", i > 0 ? "," : "", address);
    }
    f->addresses = current->addresses;
    f->nodes = current->nodes;
}

static inline int mockd_internal_setup(void **state)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    struct mockd_serve_options options = {.set_clock = mockd_set_clock};
    struct mockd_fixture *f;
    char error[300];

    mockd_internal_stop();
    if (strcmp(*state, MOCKD_INTERNAL_TAG) != 0) {
        fputs("mockd: mockd_unit_test does not support a group state; use a static variable\n", stderr);
        return -1;
    }
    f = *state;

    options.cluster = f->cluster;
    options.cluster.track_jobs = true;
    options.cluster.allow_unfinished = true; /* checked by mockd_internal_finish instead */
    options.cluster.on_event = mockd_internal_on_event;
    current->on_event = f->cluster.on_event;
    if (options.cluster.nodes == 0)
        options.cluster.nodes = 3;

    options.base = current->base = event_base_new();
    current->server = mockd_serve(&options, error, sizeof(error));
    if (current->server == NULL) {
        fprintf(stderr, "mockd: %s\n", error);
        mockd_internal_stop();
        return -1;
    }

    f->base = current->base;
    f->server = current->server;
    mockd_internal_set_addresses(f, options.cluster.nodes);
    return 0;
}

static inline void mockd_internal_finish(struct mockd *cluster, void *fixture)
{
    struct mockd_fixture *f = fixture;
    const char *reason;
    const char *step = mockd_unfinished(cluster, &reason);

    if (step != NULL && !f->cluster.allow_unfinished) {
        fprintf(stderr, "mockd: unfinished step: %s: %s\n", step, reason);
        return;
    }
    mockd_end_log(cluster); /* an assertion in on_event may yet fail the test */
    f->has_passed = true;
}

/* Replaces fail_msg, which is not pedantic C in cmocka 2. */
static inline void mockd_internal_fail(const char *reason)
{
    fprintf(stderr, "mockd: %s\n", reason);
    fail();
}

/* cmocka does not tell a teardown whether its test failed, and skips it if the setup fails. The user's setup
 * and teardown therefore run as part of the test. */
static inline void mockd_internal_run(void **state)
{
    struct mockd_fixture *f = *state;

    f->state = f;
    f->needs_teardown = false;
    f->has_passed = false;
    if (f->setup != NULL && f->setup(&f->state) != 0)
        mockd_internal_fail("the setup function failed");

    f->needs_teardown = f->teardown != NULL;
    f->test(&f->state);
    f->needs_teardown = false;

    if (f->teardown != NULL && f->teardown(&f->state) != 0)
        mockd_internal_fail("the teardown function failed");

    mockd_server_call(f->server, mockd_internal_finish, f);
    if (!f->has_passed)
        fail();
}

static inline int mockd_internal_teardown(void **state)
{
    struct mockd_fixture *f = *state;
    char *report;

    /* Another failed assertion in on_event would interrupt the cleanup. */
    mockd_internal_current.on_event = NULL;

    report = f->has_passed ? NULL : mockd_server_report(f->server);
    if (report != NULL) {
        fflush(stdout);
        fputs(report, stderr); /* print_error would truncate it */
        free(report);
    }

    /* An error would turn a failure or a skip into "could not run test", so the result is ignored. */
    if (f->needs_teardown)
        f->teardown(&f->state);
    mockd_internal_stop();
    return 0;
}

#pragma pop_macro("malloc")
#pragma pop_macro("calloc")
#pragma pop_macro("realloc")
#pragma pop_macro("free")

#endif
