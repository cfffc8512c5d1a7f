/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_FILES_H
#define SCN_RUNNER_FILES_H

/* Finds and reads files of scenarios. */

#include "scenarios/scn/runner/scenario.h"

/* The paths of scenarios. All zero is empty. */
struct files {
    char **paths;
    size_t count;
};

void files_fini(struct files *files);

/* Adds a file, or all .scn files in a folder and its subfolders, sorted by name. Returns 0 or an errno. */
int files_add(struct files *files, const char *path);

/* Reads a whole file. Returns 0 or an errno. */
int file_read(const char *path, struct buffer *content);

/* Reads and parses a scenario. That its file cannot be read is an error of the scenario too. */
struct scenario *load_scenario(const char *path);

/* A scenario that cannot run, since there is something wrong with this path. */
struct scenario *invalid_scenario(const char *path, const char *why);

#endif
