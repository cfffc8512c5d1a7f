/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/survive/test_scenario.h"

#include "mockd/base/node_name.h"
#include "scenarios/scn/runner/run.h"
#include "scenarios/scn/runner/scenario_files.h"
#include "scenarios/scn/runner/steps.h"
#include "scenarios/scn/survive/attempt.h"

#include <stdlib.h>

#define NODE_TIMEOUT_US INT64_C(15000000)
#define SECOND_US       INT64_C(1000000)

/* Appends a GETJOB step and an ACKJOB step for each node, which are used to drain the remaining jobs. The
 * enclosing `repeat` is never executed and serves only to declare the variable $rest_queue. */
static void add_drain_steps(struct buffer *text, int nodes)
{
    char name[NODE_NAME_SIZE];

    buffer_add_text(text, "\nrepeat 1 as rest_queue");
    for (int i = 0; i < nodes; i++) {
        node_name_format(i, name);
        buffer_printf(text, "\n%s.rest> GETJOB NOHANG FROM $rest_queue\n  [[_, $rest, _]]", name);
        buffer_printf(text, "\n%s.rest> ACKJOB $rest\n  _", name);
    }
    buffer_add_text(text, "\nend\n");
}

bool scenario_run_text(const char *text)
{
    struct scenario *scenario = parse_scenario("", text, strlen(text));
    struct buffer error = {0};
    struct target *target = NULL;
    struct run run = {0};
    bool passes = false;

    if (scenario->error.size == 0)
        target = target_mock_new(&scenario->cluster, false, &error);
    if (target != NULL) {
        passes = run_scenario(&run, scenario, target);
        run_fini(&run);
    }

    target_free(target);
    buffer_fini(&error);
    scenario_free(scenario);
    return passes;
}

static bool has_done_step(const struct scenario *scenario)
{
    for (size_t i = 0; i < scenario->step_count; i++)
        if (strcmp(scenario->steps[i].kind->word, "done") == 0)
            return true;
    return false;
}

/* Checks that the scenario passes as written, then stores a copy that is extended with the drain steps. On
 * failure, appends a message to `error`. */
static void extend_scenario(struct test_scenario *subject, const struct scenario *original, const char *path,
                            struct buffer *error)
{
    struct buffer text = {0};

    subject->end = original->step_count;
    subject->has_done = has_done_step(original);

    buffer_add_bytes(&text, original->source);
    if (scenario_run_text(text.data)) {
        add_drain_steps(&text, original->cluster.nodes);
        subject->scenario = parse_scenario(path, text.data, text.size);
        buffer_add_bytes(error, buffer_bytes(&subject->scenario->error));
    } else {
        buffer_printf(error, "%s: the baseline (fault-free) run failed; try scn run %s", path, path);
    }
    buffer_fini(&text);
}

/* Runs the scenario without faults to fill in the baseline and choose the fault durations. Returns false and
 * appends a message to `error` if the run is unusable as a baseline. */
static bool measure_baseline(struct test_scenario *subject, const char *path, struct buffer *error)
{
    size_t recipients_size = subject->scenario->step_count * sizeof(subject->baseline->recipients[0]);
    enum job_outcome outcome;
    int64_t retry_us;

    subject->baseline = xcalloc(1, sizeof(*subject->baseline) + recipients_size);
    outcome = attempt_run(subject, NULL, 0, NULL, NULL);

    if (subject->baseline->job_count == 0) {
        buffer_printf(error, "%s: the scenario has no job to follow; at least one ADDJOB must return an ID",
                      path);
        return false;
    }
    if (outcome == JOB_OUTCOME_LOST) {
        buffer_printf(error,
                      "%s: the baseline (fault-free) run lost a job; check for a deleted job, a paused\n"
                      "queue, a background consumer, an expired TTL or a node that requires a password",
                      path);
        return false;
    }

    /* A short fault ends before RETRY elapses. A long one outlasts both RETRY and failure detection. */
    retry_us = subject->baseline->retry_us;
    subject->short_us = (retry_us > 0 ? retry_us : SECOND_US) / 2;
    subject->long_us = retry_us + NODE_TIMEOUT_US + SECOND_US;
    return true;
}

bool test_scenario_init(struct test_scenario *subject, const char *path, struct buffer *error)
{
    struct scenario *original = load_scenario(path);

    *subject = (struct test_scenario){0};
    if (original->error.size > 0)
        buffer_add_bytes(error, buffer_bytes(&original->error));
    else
        extend_scenario(subject, original, path, error);
    scenario_free(original);

    if (error->size > 0)
        return false;
    return measure_baseline(subject, path, error);
}

void test_scenario_fini(struct test_scenario *subject)
{
    scenario_free(subject->scenario);
    if (subject->baseline != NULL)
        arena_fini(&subject->baseline->arena);
    free(subject->baseline);
}
