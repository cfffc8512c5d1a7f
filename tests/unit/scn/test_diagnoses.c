/* SPDX-License-Identifier: MIT */
#include "scn/sweep/diagnoses.h"

#include "tests/support/byte_strings.h"
#include "tests/support/values.h"

TEST_NO_FIXTURE(diagnoses_name_jobs_and_keep_their_counts)
{
    struct arena arena = {0};
    struct buffer text = {0};
    struct value job = split_lines(&arena, LINES("id", "D-1", "body", "tea"));
    struct value jobs = {.kind = VALUE_ARRAY, .items = &job, .count = 1};
    struct value reasons =
        split_lines(&arena, "leftover D-1 in queue \"a:1\" (first of 40 such jobs): A has it\n"
                            "lost D-4 (first of 2 such jobs): A crashed\n"
                            "duplicate D-2 in queue \"(first of 3 such jobs)\": A has it\n"
                            "note A.1: it was slow");

    diagnoses_print(&text, &reasons, &jobs);
    assert_string_equal(take_text(&text),
                        "job \"tea\" in queue \"a:1\" was left over (first of 40 such jobs): A has it\n"
                        "job D-4 was lost (first of 2 such jobs): A crashed\n"
                        "job D-2 in queue \"(first of 3 such jobs)\" was redelivered: A has it\n"
                        "A.1: it was slow\n");
    arena_fini(&arena);
}

RUN_TESTS
