/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_INTERNAL_CMOCKA_TEST_H
#define MOCKD_INTERNAL_CMOCKA_TEST_H

/* Private to mockd/cmocka.h. Creates and runs the tests of mockd_unit_test. */

#include <mockd/internal/cmocka_cluster.h>

#define MOCKD_INTERNAL_NAME(test, ...) #test

/* The copies that mockd_unit_test has made, newest first. */
__attribute__((weak)) struct mockd_fixture *mockd_internal_fixtures;

/* Ends the log, unless the final check fails. Failing the test here would jump out of mockd_server_call. */
static inline void mockd_internal_finish(void *fixture, struct mockd *cluster)
{
    struct mockd_internal_cluster *current = &mockd_internal_current;
    struct mockd_fixture *f = fixture;
    const char *reason;
    const char *step = mockd_unfinished(cluster, &reason);

    if (mockd_crash_error(cluster) != NULL) {
        snprintf(current->unfinished, sizeof(current->unfinished), "%s", mockd_crash_error(cluster));
        return;
    }
    if (step != NULL && !f->cluster.allow_unfinished) {
        /* A server thread may free both strings as soon as we return. */
        snprintf(current->unfinished, sizeof(current->unfinished), "unfinished step: %s: %s", step, reason);
        return;
    }
    mockd_end_log(cluster); /* an assertion in on_event may yet fail the test */
    f->has_passed = true;
}

/* Calls the user's setup or teardown, which may be NULL, and fails the test if it returns an error. */
static inline void mockd_internal_call(struct mockd_fixture *f, CMFixtureFunction function, const char *role)
{
    int rc = function != NULL ? function(&f->state) : 0;

    mockd_internal_abort_if_child();
    if (rc != 0)
        mockd_internal_fail(f->file, f->line, "the %s function failed: it returned %d", role, rc);
}

static inline void mockd_internal_assert_services_stop(const struct mockd_fixture *f)
{
    char error[MOCKD_INTERNAL_MESSAGE_SIZE];

    if (mockd_internal_stop_services(f->server, false /* has_test_failed */, error, sizeof(error)) != 0)
        mockd_internal_fail(f->file, f->line, "%s", error);
}

/* cmocka does not tell a teardown whether its test failed, and skips it if the setup fails. The user's setup
 * and teardown therefore run as part of the test. */
static inline void mockd_internal_run(void **state)
{
    struct mockd_fixture *f = *state;

    if (f->server == NULL)
        skip();

    f->state = f;
    f->needs_teardown = false;
    f->has_passed = false;
    mockd_internal_call(f, f->setup, "setup");

    f->needs_teardown = f->teardown != NULL;
    f->test(&f->state);
    mockd_internal_abort_if_child();
    mockd_internal_assert_services_stop(f);
    f->needs_teardown = false;

    mockd_internal_limit_teardown(f->server, f->name, true);
    mockd_internal_call(f, f->teardown, "teardown");

    /* The sweep's fault can keep the test's own faults from triggering, so there is no final check. */
    if (mockd_internal_current.is_in_sweep) {
        f->has_passed = true;
        return;
    }

    if (mockd_server_call(f->server, mockd_internal_finish, f) != 0)
        mockd_internal_fail(f->file, f->line,
                            "the cluster is unusable, because one of its callbacks did not return");
    if (!f->has_passed)
        mockd_internal_fail(f->file, f->line, "%s", mockd_internal_current.unfinished);
}

static inline int mockd_internal_teardown(void **state)
{
    struct mockd_fixture *f = *state;

    mockd_internal_abort_if_child();
    if (f->server == NULL) /* the test was skipped */
        return 0;

    /* Another failed assertion in on_event would interrupt the cleanup. */
    __atomic_store_n(&mockd_internal_current.on_event, NULL, __ATOMIC_SEQ_CST);

    /* If the teardown blocked, an abandoned script would continue, and stop a program that has been freed. */
    mockd_internal_abandon_program(f->server);

    if (!f->has_passed)
        mockd_server_print_failure(f->server, f->name);
    mockd_internal_stop_services(f->server, !f->has_passed, NULL, 0); /* the test already has its verdict */

    if (f->needs_teardown) {
        if (mockd_internal_current.short_reason[0] != '\0')
            fprintf(stderr, "reason: %s\n", mockd_internal_current.short_reason);
        else
            mockd_internal_print_reason(mockd_internal_fail_current_test);
        mockd_internal_limit_teardown(f->server, f->name, false);

        /* An error would turn a failure or a skip into "could not run test", so the result is ignored. */
        f->teardown(&f->state);
    }
    mockd_internal_stop();
    return 0;
}

/* A main loop that ends with exit(0) would otherwise pass its test, and skip the remaining ones. */
static inline void mockd_internal_check_exit(void)
{
    const struct mockd_internal_cluster *current = &mockd_internal_current;

    if (current->server == NULL || current->pid != getpid())
        return;

    mockd_internal_abandon_program(current->server);
    fprintf(stderr,
            "mockd: %s did not finish, because it called exit, its teardown failed, or another thread "
            "crashed or failed an assertion (to debug that thread, set CMOCKA_TEST_ABORT=1)\n",
            current->fixture->name);
    fflush(NULL);

    /* A handler must not call exit again. This also skips the destructors, which could wait forever for the
     * program's threads. */
    _Exit(EXIT_FAILURE);
}

/* Copies the options, because a compound literal lives only until the end of its block, such as a loop's
 * body. The strings follow the fixture in the same allocation. */
static inline struct CMUnitTest mockd_internal_new_test(const char *function_name,
                                                        const struct mockd_fixture *options, const char *file,
                                                        int line)
{
    const char *name = options->name != NULL ? options->name : function_name;
    const char *config = options->cluster.config;
    size_t name_size = strlen(name) + 1;
    size_t config_size = config != NULL ? strlen(config) + 1 : 0;
    struct mockd_fixture *f = malloc(sizeof(*f) + name_size + config_size);
    char *strings;

    if (f == NULL) {
        fputs("mockd: out of memory\n", stderr);
        abort();
    }
    *f = *options;
    strcpy(f->tag, MOCKD_INTERNAL_TAG);
    f->file = file;
    f->line = line;

    strings = (char *)(f + 1);
    f->name = memcpy(strings, name, name_size);
    if (config != NULL)
        f->cluster.config = memcpy(strings + name_size, config, config_size);

    if (mockd_internal_fixtures == NULL)
        atexit(mockd_internal_check_exit);
    f->next = mockd_internal_fixtures;
    mockd_internal_fixtures = f;
    return (struct CMUnitTest){f->name, mockd_internal_run, mockd_internal_setup, mockd_internal_teardown, f};
}

__attribute__((destructor)) static void mockd_internal_free_fixtures(void)
{
    while (mockd_internal_fixtures != NULL) {
        struct mockd_fixture *f = mockd_internal_fixtures;

        mockd_internal_fixtures = f->next;
        free(f);
    }
}

#endif
