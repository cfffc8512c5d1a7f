/* SPDX-License-Identifier: MIT */
#ifndef TESTS_EXPLORE_ORACLE_H
#define TESTS_EXPLORE_ORACLE_H

/* Compares the ledger and `why` with what the clients of a run observed (see client_history.h):
 *
 * - Every job that a client has seen has exactly one state.
 * - A job is not lost if it was received and either has RETRY 0 or had its acknowledgment confirmed.
 * - A job is completed only if ACKJOB or FASTACK was sent for it or, with RETRY 0, it was received.
 * - A job is not-added only if no reply contained it, lost only if one did, and deleted only if DELJOB was
 * sent.
 * - A lost job is never delivered later.
 * - `why` reports every lost job, calls no other job lost, and never blames a client for a job that it did
 * not receive.
 *
 * Keep these rules in terms of what clients can observe. A rule that is copied from the ledger would share
 * its mistakes. */

#include "tests/explore/client_history.h"

struct violation {
    const char *name;  /* short identifier of the rule, or NULL if none was violated */
    const char *title; /* one sentence that does not depend on the job */
};

struct oracle {
    struct mockd *cluster;
    struct client_history history;
    struct buffer losses; /* array of struct loss_time */

    /* The loop's previous on_instant callback, which the oracle passes each call on to. */
    void (*on_instant)(void *ctx);
    void *instant_ctx;
};

/* Starts watching a new cluster, which must have a ledger and an event log. */
void oracle_start(struct oracle *oracle, struct mockd *cluster);

/* Stops watching and frees the oracle's memory. Returns the first violation of a rule, if any, and stores
 * the ID of the job in *job. */
struct violation oracle_finish(struct oracle *oracle, struct job_id *job);

#endif
