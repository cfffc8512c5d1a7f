/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_MIGRATION_H
#define SCN_RUNNER_MIGRATION_H

#include "scn/runner/scenario.h"

/* Updates a parsed recording from scenario->format to the current format, so that the cluster needs no code
 * for old files. It spells out the defaults that have changed since, and relaxes the checks that have become
 * stricter. It never changes a request or an expected reply, or the source text that reports show. */
void migrate_recording(struct scenario *scenario);

/* Older recordings hold each line of the configuration with its own quotes, as in config.hz="'20'". Removing
 * them cannot wait for migrate_recording, because the `cluster` step is checked as it is parsed. */
void migrate_cluster_options(struct scenario *scenario, struct words *words);

#endif
