/* SPDX-License-Identifier: MIT */
/* mockd_discover_tests links this file into a test program, and has the linker send the program's calls of
 * cmocka_run_group_tests here. The environment variable MOCKD_INTERNAL_TEST decides what they do:
 *
 *     unset                  run the group as usual
 *     list                   print mockd-test:NAME for each test, and run none
 *     TOTAL:N:NAME:SUFFIX    run only the program's Nth test of that name
 *
 * NAME is in hexadecimal, because CMake's lists cannot hold arbitrary text. cmocka's own filter would not do,
 * because it takes a pattern, and tests may share a name. TOTAL is the number of tests that were listed, and
 * SUFFIX makes the name of the test's XML file unique.
 *
 * The program may have mocked any function of libc, so unless the test fails, this file calls only syscall()
 * and cmocka. It also compiles as C++, for projects that have no C compiler. */
#ifndef _DEFAULT_SOURCE
#define _DEFAULT_SOURCE /* NOLINT: a feature macro has a reserved name */
#endif

#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifdef __cplusplus
extern "C" {
#endif

#include <cmocka.h>

#define SELECTION_PREFIX "MOCKD_INTERNAL_TEST="
#define XML_FILE_PREFIX  "CMOCKA_XML_FILE="

extern char **environ; /* NOLINT: unistd.h declares it only with _GNU_SOURCE */

typedef int run_group_fn(const char *group_name, const struct CMUnitTest *tests, size_t count,
                         CMFixtureFunction setup, CMFixtureFunction teardown);
typedef void skip_fn(const char *file, int line);

run_group_fn mockd_internal_run_group __asm__("__wrap__cmocka_run_group_tests");
run_group_fn mockd_internal_real_run_group __asm__("__real__cmocka_run_group_tests");
skip_fn mockd_internal_skip __asm__("__wrap__skip");
skip_fn mockd_internal_real_skip __asm__("__real__skip");

/* See mockd/serve.h. It is weak, because a program that has only plain cmocka tests need not link mockd. */
__attribute__((weak)) void mockd_internal_reserve_failure_files(const char *test_name);

enum mode { RUN_ALL, LIST, RUN_ONE };

static struct {
    enum mode mode;
    long pid;

    /* The rest is for RUN_ONE. */
    const char *hex_name; /* ends at a colon */
    const char *suffix;
    long tests_left;   /* listed tests that the program has yet to pass to cmocka */
    long matches_left; /* tests of that name, up to and including the selected one */
    CMUnitTestFunction test_func;
    bool is_tested; /* the test function has started, and has not called skip() */
} selection;

static bool has_prefix(const char *text, const char *prefix)
{
    for (; *prefix != '\0'; text++, prefix++) {
        if (*text != *prefix)
            return false;
    }
    return true;
}

/* Returns the element of the environment that starts with `prefix`, or NULL. */
static char **find_variable(const char *prefix)
{
    for (char **variable = environ; variable != NULL && *variable != NULL; variable++) {
        if (has_prefix(*variable, prefix))
            return variable;
    }
    return NULL;
}

/* Returns the number at `*text`, and advances past the colon that follows it. */
static long take_number(const char **text)
{
    long number = 0;

    for (; **text != ':'; (*text)++)
        number = 10 * number + (**text - '0');
    (*text)++;
    return number;
}

__attribute__((constructor)) static void read_selection(void)
{
    char **variable = find_variable(SELECTION_PREFIX);

    if (variable == NULL)
        return;

    const char *value = *variable + sizeof(SELECTION_PREFIX) - 1;

    /* Unset the variable, because a test may start this program again, as its worker. */
    do {
        variable[0] = variable[1];
    } while (*variable++ != NULL);

    if (has_prefix(value, "list")) {
        selection.mode = LIST;
        return;
    }

    selection.mode = RUN_ONE;
    selection.pid = syscall(SYS_getpid);
    selection.tests_left = take_number(&value);
    selection.matches_left = take_number(&value);
    selection.hex_name = value;
    while (*value != ':')
        value++;
    selection.suffix = value + 1;
}

static void fail_selection(const char *problem)
{
    print_error("mockd: %s; main must pass the same tests to cmocka in every run\n", problem);
    fflush(stdout);
    _Exit(EXIT_FAILURE);
}

__attribute__((destructor)) static void check_selection(void)
{
    if (selection.mode != RUN_ONE || selection.pid != syscall(SYS_getpid))
        return;

    if (selection.matches_left > 0)
        fail_selection("the program ended without reaching this test");
    if (selection.tests_left < 0)
        fail_selection("the program has tests that were not listed, and would never run");
}

static void print_test(const char *name)
{
    print_message("mockd-test:");
    for (; *name != '\0'; name++)
        print_message("%02x", (unsigned)(unsigned char)*name);
    print_message("\n");
}

static bool has_selected_name(const char *name)
{
    static const char digits[] = "0123456789abcdef";
    const char *hex = selection.hex_name;

    for (; *name != '\0'; name++, hex += 2) {
        unsigned char byte = (unsigned char)*name;

        if (hex[0] != digits[byte / 16] || hex[1] != digits[byte % 16])
            return false;
    }
    return *hex == ':';
}

/* Returns true if `name`, which belongs to the program's next test, is the selected one. */
static bool select_test(const char *name)
{
    selection.tests_left--;
    if (has_selected_name(name) && --selection.matches_left == 0)
        return true;

    /* That test may be running in another process, and its files could have the same names as ours. */
    if (selection.matches_left > 0 && mockd_internal_reserve_failure_files != NULL)
        mockd_internal_reserve_failure_files(name);
    return false;
}

/* Copies `text` to `out` as far as it fits before `limit`, and returns the end of the copy. */
static char *copy_text(char *out, const char *limit, const char *text)
{
    while (*text != '\0' && out < limit)
        *out++ = *text++;
    *out = '\0';
    return out;
}

/* cmocka does not write to an XML file that another process has created, so give this test its own:
 * results.xml becomes results.TARGET.3.xml. */
static void rename_xml_file(void)
{
    static const char extension[] = ".xml";
    static char renamed[FILENAME_MAX];
    const char *limit = &renamed[sizeof(renamed) - 1];
    char **variable = find_variable(XML_FILE_PREFIX);

    if (variable == NULL)
        return;

    char *end = copy_text(renamed, limit, *variable);
    char *old_extension = end - (sizeof(extension) - 1);

    if (has_prefix(old_extension, extension))
        end = old_extension;
    end = copy_text(end, limit, selection.suffix);
    copy_text(end, limit, extension);
    *variable = renamed;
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
    rename_xml_file();
    failures = mockd_internal_real_run_group(group_name, &test, 1, setup, teardown);

    /* The exit status does not distinguish a pass from skip(), or from a test that a filter has excluded. */
    if (failures == 0 && !selection.is_tested)
        print_error("mockd: the test was skipped\n");
    return failures;
}

/* Link-time optimization would discard the wrappers, because it sees no call of them. */
__attribute__((used)) int mockd_internal_run_group(const char *group_name, const struct CMUnitTest *tests,
                                                   size_t count, CMFixtureFunction setup,
                                                   CMFixtureFunction teardown)
{
    int failures = 0;

    if (selection.mode == RUN_ALL)
        return mockd_internal_real_run_group(group_name, tests, count, setup, teardown);

    for (size_t i = 0; i < count; i++) {
        if (tests[i].name == NULL || tests[i].test_func == NULL) /* an unused element */
            continue;

        if (selection.mode == LIST)
            print_test(tests[i].name);
        else if (select_test(tests[i].name))
            failures = run_alone(group_name, tests[i], setup, teardown);
    }
    return failures;
}

__attribute__((used)) void mockd_internal_skip(const char *file, int line)
{
    selection.is_tested = false;
    mockd_internal_real_skip(file, line);
}

#ifdef __cplusplus
}
#endif
