/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_INTERNAL_CMOCKA_CLUSTER_H
#define MOCKD_INTERNAL_CMOCKA_CLUSTER_H

/* Private to mockd/cmocka.h. Starts and stops each test's cluster. */

#include <mockd/internal/cmocka_message.h>

#define MOCKD_INTERNAL_TAG "\177mockd"

enum {
    MOCKD_INTERNAL_NODES_MAX = 1000, /* limit of mockd_options.nodes */
    MOCKD_INTERNAL_ADDRESS_SIZE = sizeof("127.0.0.1:65535"),
};

/* The running cluster. It outlives its fixture if a test and its teardown both fail, so that the next test
 * can free it. The definition is weak, because that test may be in another file. */
struct mockd_internal_cluster {
    struct event_base *base;
    struct mockd_server *server;
    const struct mockd_fixture *fixture;
    bool is_in_sweep;
    pid_t pid;                                     /* the process that runs the test, unlike a forked child */
    void (*on_event)(void *ctx, const char *line); /* the user's callback, or NULL once the test has ended */
    const char *addresses[MOCKD_INTERNAL_NODES_MAX];
    char address_text[MOCKD_INTERNAL_NODES_MAX][MOCKD_INTERNAL_ADDRESS_SIZE];
    char nodes[MOCKD_INTERNAL_NODES_MAX * MOCKD_INTERNAL_ADDRESS_SIZE];
    char unfinished[2 * MOCKD_INTERNAL_MESSAGE_SIZE]; /* why the final check failed */
    char short_reason[MOCKD_INTERNAL_MESSAGE_SIZE]; /* stands in for a failed step's long message, or is "" */
};
__attribute__((weak)) struct mockd_internal_cluster mockd_internal_current;

/* A child shares the cluster's descriptors with its parent, so it must not free the cluster. It also
 * inherits cmocka's signal handlers, which turn a crash into a jump to the teardown. Aborting lets the parent
 * see that the child died of a signal, as it would in production. */
static inline void mockd_internal_abort_if_child(void)
{
    const struct mockd_internal_cluster *current = &mockd_internal_current;

    if (current->server == NULL || current->pid == getpid())
        return;

    fprintf(stderr,
            "mockd: a child process of %s crashed, failed an assertion or returned to the fixture (for "
            "cmocka's message, set CMOCKA_TEST_ABORT=1)\n",
            current->fixture->name);
    abort();
}

static inline void mockd_internal_on_event(void *ctx, const char *line)
{
    /* With a server thread, the test's thread may clear the pointer at any time. */
    void (*on_event)(void *, const char *) =
        __atomic_load_n(&mockd_internal_current.on_event, __ATOMIC_SEQ_CST);

    if (on_event != NULL)
        on_event(ctx, line);
}

static inline void mockd_internal_fail_current_test(const char *reason)
{
    const struct mockd_fixture *f = mockd_internal_current.fixture;

    mockd_internal_fail(f->file, f->line, "%s", reason);
}

/* Frees the running cluster, if any. */
static inline void mockd_internal_stop(void)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    struct event_base *base = current->base;

    mockd_internal_abort_if_child();
    (void)!mockd_server_free(current->server); /* the test already has its verdict */
    current->server = NULL;
    current->base = NULL;
    if (base != NULL)
        event_base_free(base);
}

static inline void mockd_internal_set_addresses(struct mockd_fixture *f)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    char *end = current->nodes;

    for (int i = 0; mockd_server_port(f->server, i) >= 0; i++) {
        char *address = current->address_text[i];

        snprintf(address, MOCKD_INTERNAL_ADDRESS_SIZE, "127.0.0.1:%d", mockd_server_port(f->server, i));
        current->addresses[i] = address;
        end += sprintf(end, "%s%s", i > 0 ? "," : "", address);
    }
    f->addresses = current->addresses;
    f->nodes = current->nodes;
}

/* Returns a seed that differs between tests, because a handler may remember job IDs from an earlier one. It
 * does not depend on which other tests run, so that a test repeats exactly when it is run alone. */
static inline uint64_t mockd_internal_job_id_seed(const struct mockd_fixture *f)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325); /* FNV-1a */

    for (const char *byte = f->name; *byte != '\0'; byte++)
        hash = (hash ^ (unsigned char)*byte) * UINT64_C(0x100000001b3);

    /* The rows of a table may share a name. */
    for (const struct mockd_fixture *earlier = f->next; earlier != NULL; earlier = earlier->next) {
        if (strcmp(earlier->name, f->name) == 0)
            hash++;
    }
    return hash;
}

/* Fails a test that cannot run on a cluster in another process. */
static inline void mockd_internal_check_sweepable(const struct mockd_fixture *f)
{
    if (!f->server_thread)
        mockd_internal_fail(f->file, f->line,
                            "scn sweep requires .server_thread = true; without that option, a cmocka test "
                            "shares a virtual clock with its own cluster, which the sweep cannot reach");
    if (f->cluster.on_event != NULL)
        mockd_internal_fail(f->file, f->line,
                            "scn sweep cannot call .cluster.on_event, because its cluster runs in another "
                            "process");
}

static inline int mockd_internal_setup(void **state)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    struct mockd_serve_options options = {0};
    struct mockd_fixture *f;
    char error[300];

    mockd_internal_stop();
    if (strcmp(*state, MOCKD_INTERNAL_TAG) != 0)
        mockd_internal_fail(__FILE__, __LINE__,
                            "mockd_unit_test does not support a group state; use a static variable");
    f = *state;
    if (f->cluster.clock > MOCKD_CLOCK_WALL && !f->server_thread)
        mockd_internal_fail(f->file, f->line,
                            ".cluster.clock requires .server_thread = true; without that option, the test "
                            "shares a virtual clock with the cluster");

    f->server = NULL;
    if (mockd_internal_is_in_sweep())
        mockd_internal_check_sweepable(f);

    options.cluster = f->cluster;
    options.cluster.allow_unfinished = true; /* checked by mockd_internal_finish instead */
    options.cluster.on_event = f->cluster.on_event != NULL ? mockd_internal_on_event : NULL;
    current->on_event = f->cluster.on_event;
    if (options.cluster.nodes == 0)
        options.cluster.nodes = 3;

    if (f->server_thread) {
        options.cluster.keep_log = true; /* for the summary of a failure */
        if (f->cluster.clock == MOCKD_CLOCK_DEFAULT)
            options.cluster.clock = MOCKD_CLOCK_AUTO;
    } else {
        options.base = current->base = event_base_new();
        options.set_clock = mockd_set_clock;
        if (f->cluster.seed == 0 && f->cluster.job_id_seed == 0)
            options.cluster.job_id_seed = mockd_internal_job_id_seed(f);
    }

    if (!mockd_internal_is_in_sweep())
        current->server = mockd_serve(&options, error, sizeof(error));
    else if (mockd_internal_skips_sweep(&options.cluster, f->name))
        return 0; /* cmocka cannot skip in a setup, so mockd_internal_run does */
    else
        current->server = mockd_internal_attach(error, sizeof(error));
    if (current->server == NULL) {
        mockd_internal_stop();
        mockd_internal_fail(f->file, f->line, "cannot start the cluster: %s", error);
    }

    current->fixture = f;
    current->is_in_sweep = mockd_internal_is_in_sweep();
    current->pid = getpid();
    current->short_reason[0] = '\0';
    mockd_internal_announce_real(current->server);
    mockd_internal_on_stuck(current->server, mockd_internal_fail_current_test);

    f->base = current->base;
    f->server = current->server;
    mockd_internal_set_addresses(f);
    return 0;
}

#endif
