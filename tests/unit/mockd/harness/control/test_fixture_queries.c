/* SPDX-License-Identifier: MIT */
/* Tests the queries with which the fixtures show steps and compare cluster options. */
#define SET_UP set_up_manual_clock

#include "tests/support/control_fixture.h"

static const char *redact(struct fixture *f, const char *line)
{
    return query(f->control, formatted("redact '%s'", line));
}

static const char *get_skip_reason(struct fixture *f, const char *sweep_options, const char *test_options)
{
    return query(f->control, formatted("skip-reason '%s' 'new %s'", sweep_options, test_options));
}

TEST(step_without_password_is_shown_whole, struct fixture *f)
{
    static const char *const lines[] = {
        "produce A queue=mail body=author=Ada",
        "produce Z queue=mail body=author=Ada", /* invalid */
        "drain authors then drain passports",
        "expect A ADDJOB auth pass=1",
    };

    FOR_EACH_ROW (i, lines)
        assert_string_equal(redact(f, lines[i]), formatted("\"%s\"", lines[i]));
}

TEST(step_is_shown_up_to_its_password, struct fixture *f)
{
    static const struct {
        const char *line;
        const char *shown;
    } rows[] = {
        {"expect A AUTH hunter2 x2", "expect A AUTH"},
        {"expect Z AUTH hunter2", "expect Z AUTH"},
        {"expect A \"AUTH hunter2\"", "expect A"},
        {"heal then expect A CONFIG SET requirepass hunter2", "heal then expect A CONFIG SET"},
        {"new 1 config.requirepass=\"a hunter2", "new 1"},
    };

    FOR_EACH_ROW (i, rows)
        assert_string_equal(redact(f, rows[i].line), formatted("\"%s ...\"", rows[i].shown));
}

TEST(password_comes_from_request, struct fixture *f)
{
    assert_query(f->control, "password 'new 1 config.requirepass=\"a b\" then heal'", "\"a b\"");
    assert_query(f->control, "password new fresh-ports 'config.requirepass=a b'", "\"a b\"");
    assert_query(f->control, "password new 1", "\"\"");
}

TEST(password_of_current_cluster_is_not_revealed, struct fixture *f)
{
    assert_ok(f->control, "new 2 config.requirepass=hunter2");
    assert_query(f->control, "password new", "nil");
}

TEST(sweep_serves_test_whose_options_mean_the_same, struct fixture *f)
{
    static const struct {
        const char *sweep;
        const char *test;
    } rows[] = {
        {"5 seed=7", ""},
        {"3 handler_timeout=1s seed=7", "seed=7 handler_timeout=1000ms"},
        {"3", "clock=auto jitter=yes"},
        {"config.hz=20 config.maxmemory=1mb", "config.maxmemory=1048576 config.hz=20"},
        {"3 allow_unfinished=yes", "3"},
        {"3", "allow_unfinished=yes"},
    };

    FOR_EACH_ROW (i, rows)
        assert_string_equal(get_skip_reason(f, rows[i].sweep, rows[i].test), "nil");
}

TEST(skip_reason_names_options_that_sweep_lacks, struct fixture *f)
{
    static const char *const options[] = {
        "5",
        "3 seed=7",
        "3 job_id_seed=7",
        "3 jitter=no",
        "3 joined=no",
        "3 clock=wall",
        "3 link_delay=wall",
        "3 link_delay=5ms",
        "3 handler_timeout=1s",
        "3 idle_timeout=1s",
        "3 config.hz=20",
    };

    FOR_EACH_ROW (i, options)
        assert_contains(get_skip_reason(f, "3", options[i]), formatted("--cluster '%s'", options[i]));
}

TEST(other_password_is_skipped_without_being_shown, struct fixture *f)
{
    assert_contains(get_skip_reason(f, "config.requirepass=sesame", "config.requirepass=hunter2"),
                    "--cluster '3 config.requirepass=PASSWORD'");
}

TEST(request_with_steps_is_skipped, struct fixture *f)
{
    assert_starts_with(get_skip_reason(f, "3", "3 then crash A"), "\"has steps");
}

TEST(invalid_options_are_not_skipped, struct fixture *f)
{
    assert_starts_with(get_skip_reason(f, "3", "sead=7"), "-ERR");
}

RUN_TESTS
