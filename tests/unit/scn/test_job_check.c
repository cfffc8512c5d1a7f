/* SPDX-License-Identifier: MIT */
/* Tests how a sweep detects lost and duplicate jobs. */
#include "scenarios/scn/sweep/job_check.h"

#include "mockd/base/reply.h"
#include "tests/support/test.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

static void reply_add_set(struct buffer *out, const char *count_field, const char *digest_field,
                          struct job_set set)
{
    char digest[17];

    snprintf(digest, sizeof(digest), "%016" PRIx64, set.digest);
    reply_add_integer_field(out, count_field, set.count);
    reply_add_text_field(out, digest_field, digest);
}

/* Builds a reply to `totals` from a list such as "a:xy b:Z". Each word is a queue name followed by one letter
 * per job, which is its body. Uppercase marks a job that never reached a client, and a following `!` means
 * that it was also lost. */
static struct value make_totals(struct arena *arena, const char *queues)
{
    struct buffer out = {0};
    struct value totals;

    for (struct bytes rest = bytes_of(queues); rest.size > 0;) {
        struct bytes bodies = bytes_next_token(&rest, ' ');
        struct bytes name = bytes_next_token(&bodies, ':');
        struct job_totals queue = {0};

        for (size_t i = 0; i < bodies.size; i++) {
            if (bodies.data[i] == '!') {
                queue.destroyed++;
                continue;
            }

            /* Different sets of bodies get different sums, which also overflow as real digests do. */
            uint64_t hash = (UINT64_C(1) << 63) + (UINT64_C(1) << 2 * (tolower(bodies.data[i]) - 'a'));

            queue.added.count++;
            queue.added.digest += hash;
            if (islower(bodies.data[i])) {
                queue.received.count++;
                queue.received.digest += hash;
            }
        }
        reply_array(&out, 12);
        reply_add_bytes_field(&out, "queue", name);
        reply_add_set(&out, "added", "added-digest", queue.added);
        reply_add_set(&out, "reached-client", "reached-digest", queue.received);
        reply_add_integer_field(&out, "lost-undelivered", queue.destroyed);
    }
    reply_wrap_in_array(&out, 0);
    assert_int_equal(value_parse(buffer_bytes(&out), arena, &totals), out.size);
    buffer_fini(&out);
    return totals;
}

TEST_NO_FIXTURE(run_is_compared_with_both_baselines)
{
    static const struct {
        const char *first, *second, *run;
        enum trial_result result;
        const char *message;
    } rows[] = {
        {"", "", "", TRIAL_PASSED, ""},
        {"a:xy b:z", "b:z a:yx", "b:z a:xy", TRIAL_PASSED, ""},
        {"a:xy", "a:xy", "a:x", TRIAL_LOST, "jobs added to queue a: 1 instead of 2"},
        {"a:xy", "a:xy", "", TRIAL_LOST, "jobs added to queue a: 0 instead of 2"},
        {"a:xy", "a:xy", "a:xY", TRIAL_LOST, "undelivered jobs in queue a: 1"},
        {"a:x b:y", "a:x b:y", "a:xx b:yy", TRIAL_ADDED_TWICE,
         "jobs added to queue a: 2 instead of 1; jobs added to queue b: 2 instead of 1"},

        /* The test may exit before it fetches a duplicate, but not before it fetches an original. */
        {"a:xy", "a:xy", "a:xyY", TRIAL_ADDED_TWICE, "3 instead of 2"},
        {"a:xy", "a:xy", "a:xXY", TRIAL_LOST, "undelivered jobs in queue a: 1"},
        {"a:xy", "a:xy", "a:xxY", TRIAL_LOST, "different body"},

        /* The baseline leaves a job behind, and a fault may change which one. */
        {"a:xY", "a:xY", "a:xY", TRIAL_PASSED, ""},
        {"a:xY", "a:xY", "a:Xy", TRIAL_PASSED, ""},
        {"a:xY", "a:xY", "a:xy", TRIAL_PASSED, ""},
        {"a:xY", "a:xY", "a:XY", TRIAL_LOST, "undelivered"},

        /* Only the first of two queues loses a job. */
        {"a:xy b:z", "a:xy b:z", "a:xY b:z", TRIAL_LOST, "undelivered jobs in queue a: 1"},
        {"a:xy b:z", "a:xy b:z", "a:x b:zz", TRIAL_LOST, "queue a: 1 instead of 2"},
        {"a:XY b:Z", "a:XY b:Z", "a:X!Y b:Z", TRIAL_LOST, "lost before delivery in queue a: 1 instead of 0"},

        /* A test that only produces jobs may lose as many as either baseline run did. */
        {"a:XY", "a:XY", "a:X!YY", TRIAL_LOST, "lost before delivery"},
        {"a:XY", "a:XY", "a:X b:Y!", TRIAL_LOST, "lost before delivery in other queues"},
        {"a:X!Y", "a:XY", "a:X!Y", TRIAL_PASSED, ""},
        {"p:X!Y", "q:XY", "r:X!Y", TRIAL_PASSED, ""},
        {"a:X!Y", "a:X!Y", "a:XY", TRIAL_PASSED, ""},
        {"a:X!Y", "a:X!Y", "a:X!Y!", TRIAL_LOST, "2 instead of 1"},

        /* A lost job and a duplicate do not cancel out. */
        {"a:xy", "a:xy", "a:xx", TRIAL_LOST, "queue a was replaced"},
        {"a:XY", "a:XY", "a:XX", TRIAL_LOST, "queue a was replaced"},
        {"a:x b:x", "a:x b:x", "a:xx", TRIAL_LOST, "queue b: 0 instead of 1"},
        {"a:x b:x c:x", "a:x b:x c:x", "a:xx d:x", TRIAL_LOST, "queue b: 0 instead of 1"},

        /* Random bodies are only counted, which does not affect the other queues. */
        {"a:k", "a:l", "a:m", TRIAL_PASSED, ""},
        {"a:k b:xy", "a:l b:xy", "a:m b:xx", TRIAL_LOST, "queue b was replaced"},

        /* Random queue names, and jobs that are spread randomly over fixed queues. */
        {"p:xy", "q:xy", "r:xy", TRIAL_PASSED, ""},
        {"p:xy", "q:xy", "r:x", TRIAL_LOST, "jobs added to all queues: 1 instead of 2"},
        {"p:xy", "q:xy", "r:xx", TRIAL_LOST, "different body"},
        {"a:z p:x", "a:z q:x", "a:z r:X", TRIAL_LOST, "undelivered jobs in other queues: 1"},
        {"a:xy b:z", "a:x b:yz", "a:xyz", TRIAL_PASSED, ""},

        /* Queues that the baseline did not use. */
        {"", "", "a:x", TRIAL_ADDED_TWICE, "1 instead of 0"},
        {"a:xy", "a:xy", "a:xy b:y", TRIAL_ADDED_TWICE, "jobs added to other queues: 1 instead of 0"},
        {"a:xy", "a:xy", "a:x b:y", TRIAL_PASSED, ""},
        {"a:xy", "a:xy", "a:x b:Y", TRIAL_LOST, "queue a: 1 instead of 2"},
        {"a:xy", "a:xy", "a:x b:z", TRIAL_LOST, "queue a: 1 instead of 2"},
        {"a:k", "a:l", "b:l", TRIAL_LOST, "queue a: 0 instead of 1"},
    };

    FOR_EACH_ROW (i, rows) {
        struct arena arena = {0};
        struct buffer message = {0};
        struct value first = make_totals(&arena, rows[i].first);
        struct value second = make_totals(&arena, rows[i].second);
        struct value run = make_totals(&arena, rows[i].run);
        struct job_baseline baseline;
        enum trial_result result;

        assert_true(job_baseline_init(&baseline, &first, &second, &arena, &message));
        result = job_check_run(&baseline, &run, &message);
        if (result != rows[i].result)
            fail_msg("%s against %s: got %s", rows[i].run, rows[i].second, trial_result_name((int)result));
        if (result == TRIAL_PASSED)
            assert_string_equal(buffer_bytes(&message).data, rows[i].message);
        else
            assert_contains(buffer_bytes(&message).data, rows[i].message);

        buffer_fini(&message);
        arena_fini(&arena);
    }
}

TEST_NO_FIXTURE(baseline_runs_must_have_same_counts)
{
    static const char *const rows[][2] = {
        {"a:x", "a:xy"}, {"a:x", "a:X"}, {"a:x", "a:x b:y"}, {"p:x", "q:xy"}};

    FOR_EACH_ROW (i, rows) {
        struct arena arena = {0};
        struct buffer message = {0};
        struct value one = make_totals(&arena, rows[i][0]);
        struct value other = make_totals(&arena, rows[i][1]);
        struct job_baseline baseline;

        assert_false(job_baseline_init(&baseline, &one, &other, &arena, &message));
        assert_false(job_baseline_init(&baseline, &other, &one, &arena, &message));

        buffer_fini(&message);
        arena_fini(&arena);
    }
}

RUN_TESTS
