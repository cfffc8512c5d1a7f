/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_SOURCE_RULES_H
#define TESTS_SUPPORT_SOURCE_RULES_H

/* Checks source files against the project's rules on include dependencies and on the use of clocks and
 * randomness. The rules are defined by the tables in source_rules.c. */

typedef void source_violation_fn(void *ctx, const char *path, int line, const char *message);

/* Checks the contents of one source file and calls `on_violation` for each rule violation. `path` is relative
 * to the project root and determines which rules apply. */
void source_check(const char *path, const char *text, source_violation_fn *on_violation, void *ctx);

/* Returns the index of the mockd layer that contains `path` (0 is the lowest), or -1 if there is none. */
int source_layer(const char *path);

#endif
