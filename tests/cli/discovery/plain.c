/* SPDX-License-Identifier: MIT */
/* A program without the fixture. The variable BUG makes it misbehave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

static bool has_bug(const char *name)
{
    const char *bug = getenv("BUG");

    return bug != NULL && strcmp(bug, name) == 0;
}

static int load_greeting(void **state)
{
    *state = getenv("GREETING");
    return 0;
}

static void has_its_settings(void **state)
{
    assert_string_equal(*state, "hello");
    assert_int_equal(access("../data", F_OK), 0);
}

static void may_hang(void **state)
{
    (void)state;
    if (has_bug("hang"))
        pause();
}

static void skips(void **state)
{
    (void)state;
    skip();
}

static void is_unlisted(void **state)
{
    (void)state;
}

/* The first run of each session of CTest lists the tests, and creates the directory that MARKER names. */
static bool is_listing(void)
{
    const char *marker = getenv("MARKER");

    return marker != NULL && mkdir(marker, 0700) == 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(has_its_settings),
        cmocka_unit_test(may_hang),
        cmocka_unit_test(skips),
    };
    const struct CMUnitTest unlisted[] = {cmocka_unit_test(is_unlisted)};

    if (has_bug("no tests"))
        return 0;
    if (has_bug("fewer tests") && !is_listing())
        return 0;
    if (has_bug("more tests") && !is_listing())
        cmocka_run_group_tests(unlisted, NULL, NULL);
    if (has_bug("filter"))
        cmocka_set_skip_filter("may_hang");

    return cmocka_run_group_tests(tests, load_greeting, NULL) != 0 || has_bug("fails");
}
