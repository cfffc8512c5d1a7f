/* SPDX-License-Identifier: MIT */
/* A program in C or C++ whose tests depend on its environment. It avoids the functions that a test wraps. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE /* NOLINT: a feature macro has a reserved name */
#endif

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdlib.h>

#ifdef __cplusplus
extern "C" {
#endif
#include <cmocka.h>
#ifdef __cplusplus
}
#endif

enum { EXIT_SKIPPED = 77 };

static void passes(void **state)
{
    (void)state;
}

static void fails(void **state)
{
    (void)state;
    fail();
}

int main(void)
{
    const struct CMUnitTest usual[] = {cmocka_unit_test(passes)};
    const struct CMUnitTest extra[] = {cmocka_unit_test(fails)};

    if (secure_getenv("UNAVAILABLE") != NULL)
        return EXIT_SKIPPED;

    int failures = cmocka_run_group_tests(usual, NULL, NULL);

    if (secure_getenv("EXTRA") != NULL)
        failures += cmocka_run_group_tests(extra, NULL, NULL);
    return failures;
}
