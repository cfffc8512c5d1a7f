/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_OLDEST_JOB_H
#define TESTS_SUPPORT_OLDEST_JOB_H

#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/node/job.h"
#include "mockd/model/node/node.h"
#include "tests/support/test.h"

/* Copies the ID of node A's oldest job to `id`. Unlike JSCAN, this leaves no trace in the event log. */
static inline void get_oldest_job_id(const struct mockd *cluster, char id[JOB_ID_SIZE + 1])
{
    struct age_node *oldest = age_list_first(&cluster->processes[0].node->jobs_by_age);

    assert_non_null(oldest);
    memcpy(id, container_of(oldest, struct job, by_age)->id.text, JOB_ID_SIZE);
    id[JOB_ID_SIZE] = '\0';
}

#endif
