/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_SCENARIO_FILES_H
#define SCN_RUNNER_SCENARIO_FILES_H

/* Functions for finding and loading scenario files. */

#include "scn/runner/scenario.h"

/* A list of scenario file paths. A zero-initialized list is empty. */
struct files {
    char **paths;
    size_t count;
};

void files_fini(struct files *files);

/* Adds a file, or all .scn files under a directory in name order. Returns 0 or an errno value. */
int files_add(struct files *files, const char *path);

/* Reads and parses a scenario file. Both I/O errors and syntax errors are stored in scenario->error. */
struct scenario *load_scenario(const char *path);

/* Like load_scenario, with the timeout of parse_scenario. */
struct scenario *load_scenario_within(const char *path, int64_t timeout_us);

/* Creates a placeholder scenario whose error is "path: reason", for a path that cannot be loaded. */
struct scenario *make_invalid_scenario(const char *path, const char *reason);

#endif
