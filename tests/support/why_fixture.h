/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_WHY_FIXTURE_H
#define TESTS_SUPPORT_WHY_FIXTURE_H

/* Helpers for the tests of diagnoses and notes. Clusters and strings are valid until the test ends. */

#include "mockd/harness/why/why.h"
#include "tests/support/cluster_output.h"
#include "tests/support/oldest_job.h"

#define ALL_JOBS "" /* in place of a job ID */

/* Diagnoses need the event log, which a cluster keeps only if it has a reader. */
static inline struct mockd *start_nodes(int nodes)
{
    return create_cluster(&(struct mockd_options){.nodes = nodes, .on_event = ignore_event});
}

static inline char *get_job_id(const struct mockd *cluster)
{
    char *id = free_after_test(malloc(JOB_ID_SIZE + 1));

    get_oldest_job_id(cluster, id);
    return id;
}

/* Prints and frees the list. */
static inline const char *take_diagnoses(struct diagnosis_list *diagnoses, enum diagnosis_format format)
{
    struct buffer out = {0};

    diagnosis_list_print(diagnoses, format, &out);
    diagnosis_list_fini(diagnoses);
    return take_text(&out);
}

static inline const char *explain(const struct mockd *cluster, const char *id)
{
    struct diagnosis_list diagnoses = {0};

    if (strcmp(id, ALL_JOBS) == 0)
        why_explain_jobs(cluster, &diagnoses);
    else
        assert_true(why_explain_job(cluster, bytes_of(id), &diagnoses));
    return take_diagnoses(&diagnoses, DIAGNOSIS_FORMAT_QUERY);
}

/* Sends requests on a new connection, and waits one second. */
static inline struct mockd_conn *run_client(struct mockd *cluster, const char *name, const char *requests)
{
    struct mockd_conn *conn = connect_client(cluster, name);

    send_text(conn, requests);
    advance(cluster, 1 * SECONDS);
    return conn;
}

#endif
