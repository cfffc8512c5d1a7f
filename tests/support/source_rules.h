/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SOURCE_RULES_H
#define TESTS_SUPPORT_SOURCE_RULES_H

#include <stdbool.h>

/* The rules that the sources keep among themselves: which folder includes which, and where time and
 * chance may come from. They stand in tables in source_rules.c. */

typedef void source_violation_fn(void *ctx, const char *path, int line, const char *what);

/* Reads one source file's text, which lies at that path of the project, and complains of each line that
 * breaks a rule. */
void source_check(const char *path, const char *text, source_violation_fn *complain, void *ctx);

/* The place of a file of mockd among its layers, the lowest first; -1 for other files. */
int source_layer(const char *path);

#endif
