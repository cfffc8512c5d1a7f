/* SPDX-License-Identifier: MIT */
#ifndef SCN_RUNNER_CLIENTS_H
#define SCN_RUNNER_CLIENTS_H

/* What connections to nodes and clients of the library have in common: one command at a time can be blocked,
 * and a later step must read its reply. */

#include "scenarios/scn/runner/run.h"

/* Closes the connection and forgets what it has received, or ends the client as a process that is killed. */
void client_close(struct run_client *client);

/* True if there is nothing to wait for: a reply has arrived, the connection was lost, or the call has ended.
 * The argument is a struct run_client, as run_wait passes it. */
bool client_is_done(void *client);

/* Likewise: true if bytes have arrived on the connection, or it was lost. */
bool client_is_readable(void *client);

/* How long the step waits for a reply. */
int64_t client_reply_timeout_us(const struct run *run, const struct step *step);

/* Fails the run at this step, and reports what the client has got, or what happened instead. Returns false.
 */
bool client_fail(struct run *run, struct run_client *client, const struct step *step, const char *expected);

/* Fails the run if the command that the step has sent is not blocked. */
bool client_expect_blocked(struct run *run, const struct step *step);

/* Fails the run if a command that should be blocked has got a reply. `expected` says until when. */
bool clients_check_blocked(struct run *run, const char *expected);

/* Fails the run if the client with this index has a blocked command whose reply nothing will read any more.
 */
bool client_check_read(struct run *run, int index);

/* At the end of a scenario: fails the run if a reply was not read. */
bool clients_check_end(struct run *run);

#endif
