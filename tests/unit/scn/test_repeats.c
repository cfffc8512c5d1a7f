/* SPDX-License-Identifier: MIT */
/* Tests how a sweep tells resends from the repeats that redeliveries cause. */
#include "scn/sweep/repeats.h"

#include "mockd/base/reply.h"
#include "tests/support/test.h"

#define STEP "fault any on ACKJOB : close"

/* Builds a reply to `requests` from one letter per ACKJOB, which stands for its job. `?` is a poll, `!` means
 * that STEP hits the next request, and `|` is a redelivery. */
static struct value make_requests(struct arena *arena, const char *events)
{
    const size_t field_count = 4;
    struct buffer out = {0};
    struct value requests;
    char previous = ' ';

    for (const char *event = events; *event != '\0'; previous = *event++) {
        bool is_poll = *event == '?';

        if (*event == '!' || *event == '|')
            continue;
        reply_array(&out, 2 * field_count);
        reply_add_text_field(&out, "command", is_poll ? "GETJOB" : "ACKJOB");
        reply_add_bytes_field(&out, "digest", is_poll ? bytes_of("") : (struct bytes){event, 1});
        reply_add_text_field(&out, "fault", previous == '!' ? STEP : "");
        reply_add_integer_field(&out, "follows-redelivery", previous == '|' ? 1 : 0);
    }
    reply_wrap_in_array(&out, 0);

    assert_int_equal(value_parse(buffer_bytes(&out), arena, &requests), out.size);
    buffer_fini(&out);
    return requests;
}

static bool has_resend(const char *baseline, const char *run)
{
    struct plan plan = {0};
    struct value baseline_requests = make_requests(&plan.arena, baseline);
    struct value requests = make_requests(&plan.arena, run);

    plan_load_requests(&plan, &baseline_requests);

    bool result = repeats_has_resend(&plan, &requests, STEP);

    plan_fini(&plan);
    return result;
}

TEST_NO_FIXTURE(resend_is_identical_request_after_target)
{
    assert_true(has_resend("ab", "!a?ba"));
    assert_true(has_resend("a", "a!bb"));
    assert_false(has_resend("ab", "!ab"));
    assert_false(has_resend("ab", "a!a"));
    assert_false(has_resend("a", "aa"));
}

TEST_NO_FIXTURE(repeat_after_redelivery_is_no_resend)
{
    assert_false(has_resend("a", "!a|a"));
    assert_false(has_resend("a", "!a|?a"));
    assert_true(has_resend("a", "|?!aa|?"));
}

TEST_NO_FIXTURE(repeated_poll_is_no_resend)
{
    assert_false(has_resend("?", "!??"));
}

/* Job IDs differ between runs. */
TEST_NO_FIXTURE(repeat_that_baseline_has_too_is_no_resend)
{
    assert_false(has_resend("x?yy", "a!bb"));
    assert_true(has_resend("xyy", "!aabb"));
}

/* Returns the excused jobs of a run in which each letter adds a job with that body, and `|` is a redelivery.
 * The baseline has `baseline_count` jobs with each body. */
static const char *list_excused(const char *events, int64_t baseline_count)
{
    struct added_job jobs[16];
    uint64_t redeliveries = 0;
    size_t count = 0;
    const char *excused = "";

    for (const char *event = events; *event != '\0'; event++) {
        assert_true(count < ARRAY_LEN(jobs));
        if (*event == '|')
            redeliveries++;
        else
            jobs[count++] = (struct added_job){.body_hash = (uint64_t)*event,
                                               .redeliveries_before = redeliveries,
                                               .baseline_count = baseline_count};
    }

    repeats_excuse_jobs(jobs, count);
    for (size_t i = 0; i < count; i++) {
        if (jobs[i].is_excused)
            excused = formatted("%s%c", excused, (char)jobs[i].body_hash);
    }
    return excused;
}

TEST_NO_FIXTURE(only_redelivery_between_two_jobs_excuses_second)
{
    assert_string_equal(list_excused("a|a", 1), "a");
    assert_string_equal(list_excused("|aa|", 1), "");
    assert_string_equal(list_excused("a|b", 1), "");
    assert_string_equal(list_excused("|", 1), "");
}

TEST_NO_FIXTURE(each_redelivery_excuses_one_repeat_of_a_job)
{
    assert_string_equal(list_excused("a|aa", 1), "a");
    assert_string_equal(list_excused("a||aa", 1), "aa");
    assert_string_equal(list_excused("a|bb|a", 1), "a");
}

/* The second job is another output of the same stage, or that of the next stage. */
TEST_NO_FIXTURE(one_redelivery_excuses_repeats_of_several_jobs)
{
    assert_string_equal(list_excused("ab|ab", 1), "ab");
}

TEST_NO_FIXTURE(repeat_that_baseline_has_too_needs_no_excuse)
{
    assert_string_equal(list_excused("a|a", 2), "");
    assert_string_equal(list_excused("a|a|a", 2), "a");
}

TEST_NO_FIXTURE(body_that_baseline_lacks_can_be_excused)
{
    assert_string_equal(list_excused("a|a", 0), "a");
}

TEST_NO_FIXTURE(same_body_in_another_queue_is_no_repeat)
{
    struct added_job jobs[] = {{.queue = 0}, {.queue = 1, .redeliveries_before = 1}};

    repeats_excuse_jobs(jobs, ARRAY_LEN(jobs));
    assert_false(jobs[1].is_excused);
}

RUN_TESTS
