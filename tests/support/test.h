/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_TEST_H
#define TESTS_SUPPORT_TEST_H

/* cmocka, the headers that it needs before its own, and tests that need no list:
 *
 *     #define SET_UP    fixture_setup
 *     #define TEAR_DOWN fixture_teardown
 *
 *     TEST(a_node_that_refuses_is_skipped, struct play *play)
 *     {
 *     }
 *
 *     RUN_TESTS
 *
 * The argument is *state; it may be left out. Tests run in their order. */

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#define CMOCKA_DISABLE_DEPRECTATION_WARNINGS /* spelt so; cmocka 2 warns of assert_in_range */
#include <cmocka.h>
#undef stop /* a name for functions of tests */

#ifndef ARRAY_LEN
#define ARRAY_LEN(array) (sizeof(array) / sizeof((array)[0]))
#endif

/* cmocka ignores the elements without a name behind the last test. */
static __attribute__((unused)) struct CMUnitTest test_list[256];
static __attribute__((unused)) size_t test_count;

#define TEST(name, ...) TEST_WITH(name, SET_UP, TEAR_DOWN, __VA_ARGS__)

/* One without a fixture. */
#define TEST_NO_FIXTURE(name) TEST_WITH(name, NULL, NULL)

#define TEST_WITH(test, set_up, tear_down, ...)                                                              \
    static void test(void **state __VA_OPT__(, ) __VA_ARGS__);                                               \
    static void run_##test(void **state)                                                                     \
    {                                                                                                        \
        test(state __VA_OPT__(, *state));                                                                    \
    }                                                                                                        \
    static __attribute__((constructor)) void list_##test(void)                                               \
    {                                                                                                        \
        if (test_count == ARRAY_LEN(test_list))                                                              \
            abort(); /* make it larger */                                                                    \
        test_list[test_count++] = (struct CMUnitTest){#test, run_##test, set_up, tear_down, NULL};           \
    }                                                                                                        \
    static void test(void **state __VA_OPT__(, ) __VA_ARGS__)

#define RUN_TESTS                                                                                            \
    int main(void)                                                                                           \
    {                                                                                                        \
        return cmocka_run_group_tests(test_list, NULL, NULL);                                                \
    }

#endif
