/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HARNESS_REPORT_SAVE_IDS_H
#define MOCKD_HARNESS_REPORT_SAVE_IDS_H

/* Job and node IDs differ between runs, so a saved scenario uses variables such as $job1 and $A.id. */

#include "mockd/base/table.h"

#define REPLY_INDENT "  " /* starts the lines that contain replies, and no others */

/* A zero-initialized struct knows no IDs. */
struct save_ids {
    struct table by_text;
    size_t job_count;      /* number of job variables assigned so far */
    struct buffer job_ids; /* their values, one per line */
};

void save_ids_fini(struct save_ids *ids);

/* Assigns the variable $NODE.id to a node's ID. */
void save_ids_add_node(struct save_ids *ids, const char *id, const char *node);

/* Appends a line of the scenario, replacing known IDs with variables. A job ID becomes known when it first
 * appears as an entire value in a reply. `text` must be NUL-terminated. */
void save_ids_print_line(struct save_ids *ids, struct bytes text, struct buffer *out);

#endif
