/* SPDX-License-Identifier: MIT */
/* mockd_discover_tests links this file into a test program, and has the linker send the program's calls of
 * cmocka_run_group_tests here. The environment variable MOCKD_INTERNAL_TEST decides what they do:
 *
 *     unset     run the group as usual
 *     list      print mockd-test:NAME for each test, and run none
 *     N:NAME    run only the program's Nth test of that name
 *
 * NAME is in hexadecimal, because CMake's lists cannot hold arbitrary text. cmocka's own filter would not do,
 * because it takes a pattern, and tests may share a name. */
#ifndef _POSIX_C_SOURCE
#define _POSIX_C_SOURCE 200809L /* NOLINT: a feature macro has a reserved name */
#endif

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define VARIABLE "MOCKD_INTERNAL_TEST"

typedef int run_group_fn(const char *group_name, const struct CMUnitTest *tests, size_t count,
                         CMFixtureFunction setup, CMFixtureFunction teardown);
typedef void skip_fn(const char *file, int line);

run_group_fn mockd_internal_run_group __asm__("__wrap__cmocka_run_group_tests");
run_group_fn mockd_internal_real_run_group __asm__("__real__cmocka_run_group_tests");
skip_fn mockd_internal_skip __asm__("__wrap__skip");
skip_fn mockd_internal_real_skip __asm__("__real__skip");

/* See mockd/serve.h. It is weak, because a program that has only plain cmocka tests need not link mockd. */
__attribute__((weak)) void mockd_internal_reserve_failure_files(const char *test_name);

static struct {
    enum { RUN_ALL, LIST, RUN_ONE } mode;
    pid_t pid;

    /* The rest is for RUN_ONE. */
    const char *hex_name;
    long matches_left; /* tests of that name, up to and including the selected one */
    CMUnitTestFunction test_func;
    bool is_tested; /* the test function has started, and has not called skip() */
} selection;

__attribute__((constructor)) static void read_selection(void)
{
    const char *value = getenv(VARIABLE);
    char *colon;

    if (value == NULL)
        return;

    selection.matches_left = strtol(value, &colon, 10);
    selection.mode = *colon == ':' ? RUN_ONE : LIST;
    selection.hex_name = colon + 1;
    selection.pid = getpid();

    /* A test may start this program again, as its worker. The string remains valid, because it belongs to the
     * initial environment. */
    unsetenv(VARIABLE);
}

__attribute__((destructor)) static void check_selection_was_found(void)
{
    if (selection.matches_left <= 0 || selection.pid != getpid())
        return;

    fputs("mockd: the program ended without reaching this test; main must pass the same tests to cmocka in "
          "every run\n",
          stderr);
    fflush(stdout);
    _Exit(EXIT_FAILURE);
}

static void print_test(const char *name)
{
    fputs("mockd-test:", stdout);
    for (; *name != '\0'; name++)
        printf("%02x", (unsigned)(unsigned char)*name);
    putchar('\n');
}

static bool has_selected_name(const char *name)
{
    const char *hex = selection.hex_name;

    for (; *name != '\0'; name++, hex += 2) {
        char byte[3];

        snprintf(byte, sizeof(byte), "%02x", (unsigned)(unsigned char)*name);
        if (strncmp(hex, byte, 2) != 0)
            return false;
    }
    return *hex == '\0';
}

/* Returns true if `name`, which belongs to the program's next test, is the selected one. */
static bool select_test(const char *name)
{
    if (has_selected_name(name) && --selection.matches_left == 0)
        return true;

    /* That test may be running in another process, and its files could have the same names as ours. */
    if (mockd_internal_reserve_failure_files != NULL)
        mockd_internal_reserve_failure_files(name);
    return false;
}

static void call_test_func(void **state)
{
    selection.is_tested = true;
    selection.test_func(state);
}

static int run_alone(const char *group_name, struct CMUnitTest test, CMFixtureFunction setup,
                     CMFixtureFunction teardown)
{
    int failures;

    selection.test_func = test.test_func;
    test.test_func = call_test_func;
    failures = mockd_internal_real_run_group(group_name, &test, 1, setup, teardown);

    /* The exit status does not distinguish a pass from skip(), or from a test that a filter has excluded. */
    if (failures == 0 && !selection.is_tested)
        fputs("mockd: the test was skipped\n", stderr);
    return failures;
}

/* Link-time optimization would discard the wrappers, because it sees no call of them. */
__attribute__((used)) int mockd_internal_run_group(const char *group_name, const struct CMUnitTest *tests,
                                                   size_t count, CMFixtureFunction setup,
                                                   CMFixtureFunction teardown)
{
    if (selection.mode == RUN_ALL)
        return mockd_internal_real_run_group(group_name, tests, count, setup, teardown);

    for (size_t i = 0; i < count; i++) {
        if (tests[i].name == NULL || tests[i].test_func == NULL) /* an unused element */
            continue;

        if (selection.mode == LIST)
            print_test(tests[i].name);
        else if (select_test(tests[i].name))
            return run_alone(group_name, tests[i], setup, teardown);
    }
    return 0;
}

__attribute__((used)) void mockd_internal_skip(const char *file, int line)
{
    selection.is_tested = false;
    mockd_internal_real_skip(file, line);
}
