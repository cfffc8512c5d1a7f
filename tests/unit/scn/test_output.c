/* SPDX-License-Identifier: MIT */
#include "scn/sweep/output.h"

#include "tests/support/byte_strings.h"

TEST_NO_FIXTURE(output_lines_are_classified_against_baseline)
{
    static const struct {
        const char *line;
        bool in_baseline;
        bool is_new;
    } cases[] = {
        {"handled 3 of 3", .in_baseline = true},
        {"first only", .in_baseline = true},
        {"at last", .in_baseline = true},
        {"took 9ms", .in_baseline = true},                         /* this number varies between runs */
        {"handled 2 of 3", .in_baseline = false, .is_new = false}, /* a constant number has changed */
        {"handled", .is_new = true},
        {"of 3", .is_new = true},
        {"took 9ms more", .is_new = true},
    };
    struct baseline_output baseline = {0};

    baseline_output_add(&baseline, bytes_of("first only\nhandled 3 of 3\ntook 1ms\n"));
    baseline_output_add(&baseline, bytes_of("handled 3 of 3\ntook 2ms\nat last\n"));
    baseline_output_add(&baseline, bytes_of("handled 3 of 3\ntook 3ms\n"));
    FOR_EACH_ROW (i, cases) {
        assert_int_equal(baseline_output_contains(bytes_of(cases[i].line), &baseline), cases[i].in_baseline);
        assert_int_equal(output_is_unseen_line(bytes_of(cases[i].line), &baseline), cases[i].is_new);
    }
    baseline_output_fini(&baseline);
}

#define ID_WITH(random) "D-dcb833cf-" random "8YL1NT17e9+wsA/09Nqs-05a1"

TEST_NO_FIXTURE(random_field_of_job_id_does_not_hide_changed_number)
{
    struct baseline_output baseline = {0};

    baseline_output_add(&baseline, bytes_of("job=" ID_WITH("aaaa") " handled 1 times\n"));
    baseline_output_add(&baseline, bytes_of("job=" ID_WITH("bbbb") " handled 1 times\n"));
    assert_true(baseline_output_contains(bytes_of("job=" ID_WITH("cccc") " handled 1 times"), &baseline));
    assert_false(baseline_output_contains(bytes_of("job=" ID_WITH("cccc") " handled 2 times"), &baseline));
    baseline_output_fini(&baseline);
}

TEST_NO_FIXTURE(diff_omits_lines_seen_in_any_baseline_run)
{
    struct baseline_output baseline = {0};
    struct buffer shown = {0};

    baseline_output_add(&baseline, bytes_of("always\nfirst run\n"));
    baseline_output_add(&baseline, bytes_of("always\nsecond run\n"));
    output_add_diff(&shown, bytes_of("always\nfirst run\nsecond run\nthird run\n"), &baseline);
    assert_string_equal(take_text(&shown), "third run\n");
    baseline_output_fini(&baseline);
}

TEST_NO_FIXTURE(diff_omits_stack_traces_and_object_dumps)
{
    const struct baseline_output baseline = {0};
    const char *node_error = "Error: NOREPL\n"
                             "    at x.js:9:1 {\n"
                             "  command: {\n"
                             "    args: [\n"
                             "      222, 0, 1,\n"
                             "      115\n"
                             "    ]\n"
                             "  }\n"
                             "}\n";
    const char *diff = LINES("    Received: 2", "    -   'cups',");
    const char *output = formatted("%s\n%s\x1b[31mtea is lost\n", node_error, diff);
    struct buffer shown = {0};

    output_add_diff(&shown, bytes_of(output), &baseline);
    assert_string_equal(take_text(&shown), formatted("Error: NOREPL\n}\n%s\\x1b[31mtea is lost\n", diff));
}

RUN_TESTS
