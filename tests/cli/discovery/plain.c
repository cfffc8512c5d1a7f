/* SPDX-License-Identifier: MIT */
/* A program without the fixture. The variable BUG makes it misbehave. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(has_its_settings),
        cmocka_unit_test(may_hang),
        cmocka_unit_test(skips),
    };

    if (has_bug("no tests"))
        return 0;
    if (has_bug("changes tests") && getenv("GREETING") != NULL) /* is not set while the tests are listed */
        return 0;
    if (has_bug("filter"))
        cmocka_set_skip_filter("may_hang");

    return cmocka_run_group_tests(tests, load_greeting, NULL) != 0 || has_bug("fails");
}
