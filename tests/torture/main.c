/* SPDX-License-Identifier: MIT */
/* torture: plays every scenario that has a client of the library, and the acts, again and again. In each run
 * one thing goes wrong: a fault at one request, or an allocation that fails, alone or with all later ones.
 * The client must come to an end, leak nothing, add no job twice, and work again afterwards.
 *
 *     torture [--every N] FILE...     plays each Nth run
 *     torture --run N FILE...         plays only this run of the same files, and shows what sanitizers say */
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/process_pool.h"
#include "tests/torture/torture_case.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const faults[] = {
    "reset",
    "execute-then reset",
    "execute-then close",
    "truncate 1",
    "truncate 4",
    "truncate 10",
    "truncate 41",
    "truncate 100000", /* the whole reply, then the connection closes */
    "delay 1h",
    "dribble 1 every 1s",
    "execute-then error \"-ERR injected\"",
    "execute-then error \"-LEAVING This node is leaving the cluster, please connect to a different one\"",
    "execute-then error \"-NOAUTH Authentication required.\"",
    "execute-then reply [[1], \"what\"]",
    "hang",
};

enum { FAULT_COUNT = sizeof(faults) / sizeof(faults[0]) };

/* The processes share it. */
struct shared {
    struct outcome unharmed; /* of the scene's first run, in which nothing goes wrong */
    int64_t runs, failures;
};

struct torture {
    struct torture_case scene;
    uint64_t first; /* the number of the scene's first run */
    uint64_t every, only;
    struct shared *shared;
};

static struct injection harm_of(const struct torture *torture, uint64_t number)
{
    int64_t at = (int64_t)(number - torture->first) - 1;
    int64_t fault_runs = torture->shared->unharmed.requests * FAULT_COUNT;

    if (at < 0)
        return (struct injection){0};
    if (at < fault_runs)
        return (struct injection){.fault = faults[at % FAULT_COUNT], .request = at / FAULT_COUNT};
    at -= fault_runs;
    return (struct injection){.allocation = at / 2 + 1, .and_all_behind = at % 2 == 1};
}

static const char *find_problem(const struct outcome *outcome, const struct outcome *baseline)
{
    if (outcome->is_endless)
        return "does not come to its end";
    if (outcome->leaks != 0)
        return "leaks memory";
    if (outcome->connections != 0)
        return "leaves connections open";
    if (outcome->jobs > outcome->adds)
        return "adds a job twice";
    return outcome->broken & baseline->working ? "leaves a client that does not work" : NULL;
}

static void report_problem(const struct torture *torture, uint64_t number, const char *problem)
{
    struct injection injection = harm_of(torture, number);

    torture->shared->failures++;
    printf("%s: run %" PRIu64, torture->scene.name, number);
    if (injection.fault != NULL)
        printf(", %s after %" PRId64 " requests", injection.fault, injection.request);
    if (injection.allocation > 0)
        printf(", without allocation %" PRId64 "%s", injection.allocation,
               injection.and_all_behind ? " and all later ones" : "");
    printf(": %s\n", problem);
    fflush(stdout);
}

static bool try_run(void *ctx, uint64_t number)
{
    struct torture *torture = ctx;
    struct shared *shared = torture->shared;
    struct injection injection = harm_of(torture, number);
    struct outcome outcome;
    const char *problem;

    if (number != torture->first &&
        (torture->only > 0 ? number != torture->only : number % torture->every != 0))
        return true;
    shared->runs++;
    outcome = torture_case_run(&torture->scene, &injection);
    if (number == torture->first)
        shared->unharmed = outcome;
    problem = find_problem(&outcome, &shared->unharmed);
    if (problem != NULL)
        report_problem(torture, number, problem);
    return true;
}

/* The process that played this run has ended. */
static void report_crash(void *ctx, uint64_t number)
{
    report_problem(ctx, number, "crashes, takes more than a minute, or a sanitizer complains");
}

static void ignore_progress(void *ctx, uint64_t tried)
{
}

static void run_range(struct torture *torture, uint64_t from, uint64_t to)
{
    const struct process_pool processes = {.count = 1,
                                           .ctx = torture,
                                           .try = try_run,
                                           .on_failure = report_crash,
                                           .on_progress = ignore_progress};

    if (torture->only == 0)
        process_pool_run(&processes, from, to);
    else /* in this process, whose stderr is seen */
        for (uint64_t number = from; number <= to; number++)
            try_run(torture, number);
}

static void torture_scene(struct torture *torture, struct torture_case scene)
{
    const struct outcome *baseline = &torture->shared->unharmed;
    uint64_t last;

    torture->scene = scene;
    torture->shared->unharmed = (struct outcome){0};
    run_range(torture, torture->first, torture->first);
    last = torture->first + (uint64_t)(baseline->requests * FAULT_COUNT + 2 * baseline->allocations);
    run_range(torture, torture->first + 1, last);
    torture->first = last + 1;
}

static bool has_library_client(const struct scenario *scenario)
{
    for (size_t i = 0; i < scenario->client_count; i++)
        if (scenario->clients[i].node < 0)
            return scenario->error.size == 0;
    return false;
}

int main(int argc, char **argv)
{
    struct torture torture = {.first = 1, .every = 1, .shared = shared_new(sizeof(*torture.shared))};
    struct files files = {0};
    int rc = 0;

    for (int i = 1; i < argc && rc == 0; i++) {
        if (strcmp(argv[i], "--every") == 0 && i + 1 < argc)
            torture.every = strtoull(argv[++i], NULL, 10);
        else if (strcmp(argv[i], "--run") == 0 && i + 1 < argc)
            torture.only = strtoull(argv[++i], NULL, 10);
        else
            rc = files_add(&files, argv[i]);
    }
    if (rc != 0 || torture.every < 1) {
        fprintf(stderr, "usage: torture [--every N | --run N] FILE...\n");
        return 2;
    }
    for (size_t i = 0; i < files.count; i++) {
        struct scenario *scenario = load_scenario(files.paths[i]);

        if (has_library_client(scenario))
            torture_scene(&torture, (struct torture_case){.name = files.paths[i], .scenario = scenario});
        scenario_free(scenario);
    }
    for (const struct client_program *act = acts; act->name != NULL; act++)
        torture_scene(&torture, (struct torture_case){.name = act->name, .act = act});
    printf("%" PRId64 " runs, %" PRId64 " failed\n", torture.shared->runs, torture.shared->failures);
    files_fini(&files);
    return torture.shared->failures > 0;
}
