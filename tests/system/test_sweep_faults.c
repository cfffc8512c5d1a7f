/* SPDX-License-Identifier: MIT */
#include "mockd/server/cli.h"
#include "scenarios/scn/sweep/fault.h"
#include "tests/support/test.h"

static void assert_faults_documented(const char *path)
{
    struct buffer text = {0};

    assert_int_equal(cli_read_file(path, &text), 0);
    for (size_t i = 0; fault_kind_at(i) != NULL; i++) {
        const struct fault_kind *kind = fault_kind_at(i);
        struct buffer row = {0};

        buffer_printf(&row, "\n| `%s` | %s", kind->name, kind->description);
        if (strstr(text.data, row.data) == NULL)
            fail_msg("%s is missing this table row: %s", path, row.data);
        buffer_fini(&row);
    }
    buffer_fini(&text);
}

/* The documentation must match the fault descriptions in fault.c, which reports and --help also use. */
TEST_NO_FIXTURE(docs_match_fault_descriptions)
{
    assert_faults_documented("docs/sweep.md");
}

RUN_TESTS
