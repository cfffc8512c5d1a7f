/* SPDX-License-Identifier: MIT */
#include "tests/torture/torture_case.h"

#include "scenarios/scn/runner/run.h"
#include "tests/torture/allocations.h"

#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { SEED = 7, ACT_NODES = 3 };

/* ---- What is counted ---- */

static int64_t adds; /* a global, as disq_new has no argument for it */

static void count_adds(void *ctx, const struct disq_event *event)
{
    adds += event->kind == DISQ_EVENT_DONE && strcmp(event->command, "ADDJOB") == 0;
}

struct disq *__real_disq_new(const struct disq_options *options);
struct disq *__wrap_disq_new(const struct disq_options *options);

/* The linker puts this in place of disq_new. */
struct disq *__wrap_disq_new(const struct disq_options *options)
{
    struct disq_options counting = *options;

    assert(options->on_event == NULL);
    counting.on_event = count_adds;
    return __real_disq_new(&counting);
}

/* Reads the cluster's event log:
 *
 *     1700000000.000000 A.w > "PING"
 *     1700000000.000000 A job ID queued in "mail" by A.w ADDJOB
 *
 * Clients of other steps add jobs too: those of `A> ADDJOB ...` have a number, that of `produce` is called
 * producer. */
static void on_event(void *ctx, const char *line)
{
    struct outcome *outcome = ctx;
    const char *by = strstr(line, "\" by ");
    char what[8], client[16];

    if (sscanf(line, "%*s %*s %7s", what) != 1)
        return;
    outcome->requests += strcmp(what, ">") == 0;
    if (strcmp(what, "job") == 0 && by != NULL && strcmp(strrchr(line, ' '), " ADDJOB") == 0 &&
        sscanf(by, "\" by %*[^.].%15s", client) == 1)
        outcome->jobs += !isdigit((unsigned char)client[0]) && strcmp(client, "producer") != 0;
}

/* New connections get the lowest free handles. */
static int count_open(const struct disq_env *env)
{
    enum { MANY = 64 };
    int handles[MANY];

    for (int i = 0; i < MANY; i++)
        handles[i] = env->connect(env->ctx, "A");
    for (int i = 0; i < MANY; i++)
        if (handles[i] >= 0)
            env->close(env->ctx, handles[i]);
    return handles[MANY - 1] < 0 ? 0 : handles[MANY - 1] + 1 - MANY;
}

/* ---- Harm ---- */

static void begin_harm(const struct injection *injection, struct mockd *cluster)
{
    char step[200];
    int rc;

    allocations_start(injection->allocation, injection->and_all_behind);
    if (injection->fault == NULL)
        return;
    snprintf(step, sizeof(step), "fault harm = any after %" PRId64 " optional : %s", injection->request,
             injection->fault);
    rc = mockd_step(cluster, step);
    assert(rc == 0);
}

static void end_harm(const struct injection *injection, struct outcome *outcome, struct mockd *cluster)
{
    int rc = injection->fault != NULL ? mockd_step(cluster, "cancel harm") : 0;

    assert(rc == 0);
    outcome->allocations = allocations_count();
    allocations_heal();
}

/* After an error, a client may pause before it tries again. If the scenario has not come to where it sets the
 * password, DISQ_NOAUTH is the right answer. */
static bool works(struct disq *client, const struct disq_env *env)
{
    const int64_t pause_us = 30000000;

    disq_cancel(client);
    while (disq_pending(client) > 0)
        disq_finish(client);
    for (int i = 0; i < 3; i++) {
        int rc = disq_ping(client);

        if (rc == 0 || rc == DISQ_NOAUTH)
            return true;
        env->wait(env->ctx, NULL, 0, env->now_us(env->ctx) + pause_us);
    }
    return false;
}

static void try_client(struct outcome *outcome, size_t index, struct disq *client, const struct disq_env *env)
{
    if (client != NULL)
        *(works(client, env) ? &outcome->working : &outcome->broken) |= UINT64_C(1) << index;
}

/* ---- Playing ---- */

/* Runs all steps, also after one that fails. The names that it did not bind are empty then. */
static bool run_all(struct run *run)
{
    const struct scenario *scenario = run->scenario;

    for (size_t i = 0; i < scenario->step_count; i++) {
        size_t mark = vars_mark(&run->vars);

        if (!run_steps(run, i, i + 1)) {
            if (run->is_stuck)
                return false;
            vars_rollback(&run->vars, mark);
            run->has_failed = false;
        }
        if (scenario->steps[i].end != 0)
            i = scenario->steps[i].end;
    }
    return true;
}

static void fixture_scenario(const struct scenario *scenario, const struct injection *injection,
                             struct target *target, struct outcome *outcome)
{
    struct run run = {0};

    run_begin(&run, scenario, target);
    outcome->is_endless = !run_all(&run);
    end_harm(injection, outcome, target->mock);
    for (size_t i = 0; i < scenario->client_count; i++)
        try_client(outcome, i, run.clients[i].handle, &target->env);
    run_fini(&run);
}

static void fixture_act(const struct client_program *act, const struct injection *injection,
                        struct target *target, struct outcome *outcome)
{
    struct disq_options options = act->options;
    struct disq *client;

    options.env = target_env_of(target, "act");
    client = disq_new(&options);
    if (client != NULL)
        outcome->is_endless = !act->play(client, options.env);
    end_harm(injection, outcome, target->mock);
    try_client(outcome, 0, client, options.env);
    disq_free(client);
}

struct outcome torture_case_run(const struct torture_case *scene, const struct injection *injection)
{
    struct mockd_options options = {.nodes = ACT_NODES};
    struct outcome outcome = {.leaks = -allocations_live()};
    struct buffer error = {0};
    struct target *target;

    if (scene->scenario != NULL)
        options = scene->scenario->cluster;
    options.seed = options.seed == 0 ? SEED : options.seed;
    options.on_event = on_event;
    options.event_ctx = &outcome;
    target = target_mock_new(&options, false, &error);
    adds = 0;
    begin_harm(injection, target->mock);
    if (scene->scenario != NULL)
        fixture_scenario(scene->scenario, injection, target, &outcome);
    else
        fixture_act(scene->act, injection, target, &outcome);
    outcome.adds = adds;
    outcome.connections = count_open(&target->env);
    target_free(target);
    outcome.leaks += allocations_live();
    return outcome;
}
