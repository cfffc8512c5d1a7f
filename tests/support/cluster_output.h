/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CLUSTER_OUTPUT_H
#define TESTS_SUPPORT_CLUSTER_OUTPUT_H

/* Helpers for tests of a cluster's reports and logs. Returned strings are valid until the test ends. */

#include "mockd/model/node/job_id.h"
#include "tests/support/byte_strings.h"
#include "tests/support/cluster.h"

/* An `on_event` callback that appends each line to a struct buffer. */
static inline void collect_event(void *buffer, const char *line)
{
    buffer_printf(buffer, "%s\n", line);
}

/* Replaces each complete job ID in a line with "<id>". */
static inline const char *mask_job_ids(const char *line)
{
    const char *id = strstr(line, "D-");

    if (id == NULL || strlen(id) < JOB_ID_SIZE)
        return formatted("%s", line);
    return formatted("%.*s<id>%s", (int)(id - line), line, mask_job_ids(id + JOB_ID_SIZE));
}

/* Runs a step that must fail, and returns the actual value that it reports, with job IDs masked. */
static inline const char *get_failure(struct mockd *cluster, const char *step)
{
    return mask_job_ids(run_failing_steps(cluster, step)->actual);
}

#endif
