/* SPDX-License-Identifier: MIT */
#ifndef TESTS_SUPPORT_CLUSTER_H
#define TESTS_SUPPORT_CLUSTER_H

/* Drives an in-memory cluster. Errors fail the test, and returned values are valid until the test ends. */

#include "mockd/mockd.h"
#include "tests/support/durations.h"
#include "tests/support/protocol.h"

/* Enough time for a command to complete, even if it needs an answer from another node. */
#define COMMAND_TIME_US (10 * MILLISECONDS)

/* Returns a cluster that is freed after the test, even if it has unfinished steps. */
struct mockd *create_cluster(const struct mockd_options *options);

/* These functions run a script of steps. They assert that it passes, fails or is rejected, respectively. */
const struct mockd_outcome *run_passing_steps(struct mockd *cluster, const char *script);
const struct mockd_outcome *run_failing_steps(struct mockd *cluster, const char *script);
const struct mockd_outcome *run_invalid_steps(struct mockd *cluster, const char *script);

void advance(struct mockd *cluster, int64_t duration_us);

/* Returns the cluster time that has passed since MOCKD_EPOCH_US. */
int64_t get_elapsed_us(const struct mockd *cluster);

/* Opens a connection such as "A" or "A.worker", which mockd_free closes. */
struct mockd_conn *connect_client(struct mockd *cluster, const char *name);

/* Sends exactly `text`, without running the cluster. */
void send_text(struct mockd_conn *conn, const char *text);

/* Returns all unread input as RESP, or "" if there is none. */
const char *receive_text(struct mockd_conn *conn);

/* Sends a command line and advances the clock by COMMAND_TIME_US. Any reply is left unread. */
void send_command(struct mockd *cluster, struct mockd_conn *conn, const char *line);

/* Like send_command, but then asserts that exactly one reply is unread, and returns it in scenario syntax. */
const char *run_command(struct mockd *cluster, struct mockd_conn *conn, const char *line);

#endif
