/* SPDX-License-Identifier: MIT */
#include <mockd/cmocka.h>

static void passes(void **state)
{
    mockd_assert_step(*state, "produce A queue=mail\nwait 1s");
}

/* Fails with a job in the queue that `data` names. */
static void fails(void **state)
{
    struct mockd_fixture *f = *state;
    char script[100];

    snprintf(script, sizeof(script), "produce A queue=%s\ndrain within 1s", (const char *)f->data);
    mockd_assert_step(f, script);
}

int main(void)
{
    const struct CMUnitTest first[] = {
        mockd_unit_test(passes),
        mockd_unit_test(passes, .name = "*"),
        mockd_unit_test(passes, .name = "A | B; [\"${x}\" <é> \\"),
        mockd_unit_test(fails, .name = "row 1", .data = "first"),
    };
    const struct CMUnitTest second[] = {
        mockd_unit_test(fails, .name = "row 1", .data = "second"),
        mockd_unit_test(fails, .name = "row/1", .data = "third"),
    };

    return cmocka_run_group_tests(first, NULL, NULL) + cmocka_run_group_tests(second, NULL, NULL) != 0;
}
