/* SPDX-License-Identifier: MIT */
/* Records scenarios while they run, and replays the recordings. Runs in the source folder. */
#include "mockd/serve.h"
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/scenario.h"
#include "tests/explore/generator.h"
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* `check why` needs the event log. */
static void ignore_event(void *ctx, const char *line)
{
}

/* Runs a scenario, and writes a recording of it to `path` unless that is NULL. Returns false if it fails. */
static bool play(const char *name, const struct buffer *content, const char *path, struct buffer *why)
{
    struct scenario *scenario = parse_scenario(name, content->data, content->size);
    struct target *target;
    struct run run = {0};
    bool passed;

    if (scenario->error.size > 0) {
        buffer_add_bytes(why, buffer_bytes(&scenario->error));
        scenario_free(scenario);
        return false;
    }
    if (scenario->cluster.seed == 0)
        scenario->cluster.seed = 1; /* as scn does */
    scenario->cluster.on_event = ignore_event;
    scenario->cluster.record |= path != NULL;
    target = target_mock_new(&scenario->cluster, false, why);
    passed = run_scenario(&run, scenario, target);
    if (path != NULL && passed && mockd_save(target->mock, path) != 0)
        fail_msg("%s", mockd_last_message(target->mock));
    if (!passed)
        buffer_printf(why, "line %d: %.*s: %s expected %s, got %s (%s)", run.failure.step->line,
                      BYTES_ARG(run.failure.step->source), run.failure.error, run.failure.expected,
                      run.failure.got, run.failure.difference);
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
    return passed;
}

/* Records a scenario, which must pass, and replays the recording. With `is_same`, a recording of the replay
 * must be the same again. */
static bool replays(const char *name, const struct buffer *scenario, bool is_same)
{
    char path[] = "/tmp/recording-XXXXXX";
    struct buffer first = {0}, second = {0}, why = {0};
    bool passed;

    close(mkstemp(path));
    if (!play(name, scenario, path, &why))
        fail_msg("%s: %s", name, why.data);
    assert_int_equal(file_read(path, &first), 0);
    passed = play(path, &first, path, &why);
    assert_int_equal(file_read(path, &second), 0);
    unlink(path);
    if (passed && is_same != bytes_equal(buffer_bytes(&first), buffer_bytes(&second))) {
        buffer_printf(&why, "the recording of the replay %s:\n%.*s\n",
                      is_same ? "differs" : "is the same now: take it out of `differing`",
                      BYTES_ARG(buffer_bytes(&second)));
        passed = false;
    }
    if (!passed)
        print_error("%s: %s\n%.*s", name, why.data, BYTES_ARG(buffer_bytes(&first)));
    buffer_fini(&first);
    buffer_fini(&second);
    buffer_fini(&why);
    return passed;
}

/* Scenarios in which something matters that a recording does not have: empty requests, connections without a
 * whole request, whether a reply was already sent when the next request came, when a request was sent to a
 * node that reads it later, and names of connections that are numbers. */
static const char *const not_replayed[] = {
    "scenarios/client-faults/scope-by-client-number.scn",
    "scenarios/nodes/within-matches-connection-errors.scn",
    "scenarios/server/client-list-reports-all-fields.scn",
    "scenarios/why/a-getjob-that-is-read-late.scn",
    "scenarios/why/a-getjob-that-is-read-when-a-fault-has-begun.scn",
    "scenarios/why/a-getjob-that-was-not-read.scn",
    "scenarios/why/a-partition-of-a-frozen-node.scn",
    "scenarios/why/a-worker-whose-node-is-frozen.scn",
    "scenarios/why/a-working-that-is-not-read.scn",
    "scenarios/why/an-ack-that-is-read-after-the-retry-time.scn",
    "scenarios/why/an-ack-that-is-read-when-a-fault-has-begun.scn",
    "scenarios/why/an-ack-that-was-never-run-during-a-partition.scn",
};

/* Here the recording of the replay differs: clients have other numbers, as those that sent no request, or
 * only MONITOR, are left out; replies that came at the same time are awaited in another order; or an `expect`
 * is left out, as it may have a password. */
static const char *const differing[] = {
    "scenarios/checks/expect-counts-received-commands.scn",
    "scenarios/client-faults/delay-unaffected-by-further-input.scn",
    "scenarios/client-faults/earlier-pipelined-replies-unaffected.scn",
    "scenarios/client-faults/count-limit-with-pending-replies.scn",
    "scenarios/client-faults/dribble-sends-reply-in-chunks.scn",
    "scenarios/client-faults/delay-postpones-reply.scn",
    "scenarios/client-faults/cancel-resumes-pipelined-commands.scn",
    "scenarios/conformance/protocol/fragmented-request.scn",
    "scenarios/conformance/protocol/disconnect-discards-partial-request.scn",
    "scenarios/conformance/server/monitor-shows-commands.scn",
    "scenarios/conformance/server/monitor-shows-only-local-commands.scn",
    "scenarios/queues/blocked-getjob-ignores-count.scn",
    "scenarios/server/monitor-shows-long-arguments.scn",
    "scenarios/server/monitor-shows-executed-commands.scn",
    "scenarios/server/client-list-shows-flags.scn",
    "scenarios/server/repeated-monitor-gets-no-reply.scn",
    "scenarios/server/traffic-resets-idle-timeout.scn",
};

static bool is_in(const char *path, const char *const *paths, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(path, paths[i]) == 0)
            return true;
    return false;
}

static void every_scenario_can_be_recorded_and_replayed(void **state)
{
    struct files files = {0};
    size_t failed = 0;

    assert_int_equal(files_add(&files, "scenarios"), 0);
    for (size_t i = 0; i < files.count; i++) {
        bool is_replayed = !is_in(files.paths[i], not_replayed, ARRAY_LEN(not_replayed));
        bool is_same = !is_in(files.paths[i], differing, ARRAY_LEN(differing));
        struct buffer scenario = {0};

        assert_int_equal(file_read(files.paths[i], &scenario), 0);
        failed += is_replayed && !replays(files.paths[i], &scenario, is_same);
        buffer_fini(&scenario);
    }
    files_fini(&files);
    assert_int_equal(failed, 0);
}

static void random_sessions_can_be_recorded_and_replayed(void **state)
{
    size_t failed = 0;

    for (uint64_t seed = 1; seed <= 200; seed++) {
        struct choices choices = choices_of_seed(seed);
        struct buffer scenario = {0};
        char name[32];

        snprintf(name, sizeof(name), "seed %" PRIu64, seed);
        generator_scenario(&choices, &scenario);
        failed += !replays(name, &scenario, true);
        choices_fini(&choices);
        buffer_fini(&scenario);
    }
    assert_int_equal(failed, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_scenario_can_be_recorded_and_replayed),
        cmocka_unit_test(random_sessions_can_be_recorded_and_replayed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
