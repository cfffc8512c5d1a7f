/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_RUN_CLIENT_H
#define SCN_RUNNER_RUN_CLIENT_H

/* Logic shared by direct node connections and client library instances. Each can have at most one blocked
 * command, and a later step must read that command's reply. */

#include "scn/runner/run.h"

/* Closes the connection and discards unread data, or aborts a disq client as if its process were killed. */
void client_close(struct run_client *client);

/* Returns true if a reply has arrived, the connection was lost or the library call has finished. `client` is
 * a struct run_client, passed as void * so that this function can be a run_wait callback. */
bool client_is_done(void *client);

/* Callback for run_wait. Returns true if the client has unread data or has lost its connection. */
bool client_is_readable(void *client);

/* Returns true if the connection at `index` was closed or reset, and no node step accounts for that. */
bool client_is_unexpectedly_closed(const struct run *run, int index);

/* Remembers an unexpected close of the connection at `index`, so that a later node step cannot excuse it. */
void client_note_close(struct run *run, int index);

/* Fails the run at `step`, which abandons the connection at `index`, if that hides an unexpected close. */
bool client_check_not_closed(struct run *run, int index, const struct step *step);

/* Fails the run at `step`, reporting the client's reply or the reason it has none. Always returns false. */
bool client_fail_expectation(struct run *run, struct run_client *client, const struct step *step,
                             const char *expected);

/* Checks that the command sent by `step` blocks. If it does not, fails the run and returns false. */
bool client_expect_blocked(struct run *run, const struct step *step);

/* Fails the run if any blocked command has completed early. `expected` is used in the failure report. */
bool clients_check_blocked(struct run *run, const char *expected);

/* Fails the run if the client at `index` has a blocked command whose reply has not been read. */
bool client_check_not_blocked(struct run *run, int index);

/* Fails the run if any client has an unread reply or an unexpected close at the end of the scenario. */
bool clients_check_finished(struct run *run);

#endif
