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
        buffer_printf(
            text, "\n%s.rest> GETJOB NOHANG FROM $rest_queue\n  [[_, $rest, _]]\n%s.rest> ACKJOB $rest\n  _",
            name, name);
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

bool test_scenario_init(struct test_scenario *subject, const char *path, struct buffer *error)
{
    struct scenario *scenario = load_scenario(path);
    struct buffer text = {0};
    enum job_outcome outcome;
    int64_t retry_us;

    *subject = (struct test_scenario){.end = scenario->step_count};
    buffer_add_bytes(error, buffer_bytes(&scenario->error));
    buffer_add_bytes(&text, scenario->source);
    for (size_t i = 0; i < scenario->step_count && error->size == 0; i++)
        subject->has_done |= strcmp(scenario->steps[i].kind->word, "done") == 0;
    if (error->size == 0 && !scenario_run_text(text.data))
        buffer_printf(error, "%s: the baseline (fault-free) run failed; try scn run %s", path, path);
    if (error->size == 0) {
        add_drain_steps(&text, scenario->cluster.nodes);
        subject->scenario = parse_scenario(path, text.data, text.size);
        buffer_add_bytes(error, buffer_bytes(&subject->scenario->error));
    }
    scenario_free(scenario);
    buffer_fini(&text);
    if (error->size > 0)
        return false;
    subject->baseline =
        xcalloc(1, sizeof(struct baseline) + subject->scenario->step_count * sizeof(uint32_t));
    outcome = attempt_run(subject, NULL, 0, NULL, NULL);
    if (subject->baseline->job_count == 0)
        buffer_printf(error, "%s: the scenario has no job to follow; at least one ADDJOB must return an ID",
                      path);
    else if (outcome == JOB_OUTCOME_LOST)
        buffer_printf(error,
                      "%s: the baseline (fault-free) run lost a job; check for a deleted job, a paused\n"
                      "queue, a background consumer, an expired TTL or a node that requires a password",
                      path);
    retry_us = subject->baseline->retry_us;
    subject->short_us = (retry_us > 0 ? retry_us : SECOND_US) / 2;
    subject->long_us = retry_us + NODE_TIMEOUT_US + SECOND_US;
    return error->size == 0;
}

void test_scenario_fini(struct test_scenario *subject)
{
    scenario_free(subject->scenario);
    if (subject->baseline != NULL)
        arena_fini(&subject->baseline->arena);
    free(subject->baseline);
}
