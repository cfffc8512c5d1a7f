/* SPDX-License-Identifier: MIT */
#include "scn/sweep/diagnoses.h"

#include "tests/support/byte_strings.h"
#include "tests/support/values.h"

TEST_NO_FIXTURE(identical_diagnoses_are_merged)
{
    struct arena arena = {0};
    struct buffer text = {0};
    struct value job = split_lines(&arena, LINES("id", "D-1", "body", "tea"));
    struct value jobs = {.kind = VALUE_ARRAY, .items = &job, .count = 1};
    struct value reasons = split_lines(&arena, "leftover D-1 in queue \"a:1\": A has it\n"
                                               "lost D-4: A crashed\n"
                                               "leftover D-2 in queue \"a:1\": A has it\n"
                                               "duplicate D-2 in queue \"a:1\": A has it\n"
                                               "leftover D-3 in queue \"a:1\": A has it\n"
                                               "leftover D-5 in queue \"a:1\": B has it\n"
                                               "leftover D-6 in queue \"a:2\": A has it\n"
                                               "note A.1: it was slow");

    diagnoses_print(&text, &reasons, &jobs);
    assert_string_equal(take_text(&text),
                        "job \"tea\" in queue \"a:1\" was left over: A has it. Also affected: D-2, D-3\n"
                        "job D-4 was lost: A crashed\n"
                        "job D-2 in queue \"a:1\" was redelivered: A has it\n"
                        "job D-5 in queue \"a:1\" was left over: B has it\n"
                        "job D-6 in queue \"a:2\" was left over: A has it\n"
                        "A.1: it was slow\n");
    arena_fini(&arena);
}

TEST_NO_FIXTURE(long_list_of_jobs_is_abridged)
{
    struct arena arena = {0};
    struct buffer lines = {0};
    struct buffer text = {0};
    const struct value no_jobs = {.kind = VALUE_ARRAY};

    for (int i = 1; i <= 100; i++)
        buffer_printf(&lines, "lost D-%d: A crashed\n", i);

    struct value reasons = split_lines(&arena, take_text(&lines));

    diagnoses_print(&text, &reasons, &no_jobs);
    assert_string_equal(take_text(&text),
                        "job D-1 was lost: A crashed. Also affected: D-2, D-3, D-4, D-5, D-6 and 94 more\n");
    arena_fini(&arena);
}

RUN_TESTS
