/* SPDX-License-Identifier: MIT */
#ifndef TESTS_TORTURE_TORTURE_CASE_H
#define TESTS_TORTURE_TORTURE_CASE_H

/* A scenario or an act. It is played from its beginning, with one thing going wrong. */

#include "scenarios/scn/runner/scenario.h"
#include "tests/torture/client_programs.h"

struct torture_case {
    const char *name;
    const struct scenario *scenario; /* or */
    const struct client_program *act;
};

/* All zero: nothing goes wrong. */
struct injection {
    const char *fault;   /* an action of the step `fault`, such as "truncate 10" */
    int64_t request;     /* the fault strikes after that many requests of all clients */
    int64_t allocation;  /* this allocation of the library fails; the first is 1 */
    bool and_all_behind; /* all later allocations fail too */
};

struct outcome {
    int64_t requests;         /* of all clients */
    int64_t allocations;      /* by the library */
    int64_t jobs, adds;       /* that the library's clients have added, and their calls of ADDJOB */
    int64_t leaks;            /* blocks of memory that the library has not freed */
    int connections;          /* that were left open */
    uint64_t working, broken; /* the clients that work in the end, and those that do not: a bit for each */
    bool is_endless;          /* the scene does not come to its end in virtual time */
};

/* Plays the scene. Then it ends what goes wrong, and tries whether each client works. */
struct outcome torture_case_run(const struct torture_case *scene, const struct injection *injection);

#endif
