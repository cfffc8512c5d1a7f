/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_INVARIANTS_H
#define DISQ_STATE_INVARIANTS_H

/* Consistency checks for the client's nodes, connections and calls. The scheduler runs them whenever it runs
 * out of work, so every test exercises them. They are compiled out of release builds. */

#include "client/state/client.h"

/* Maximum number of calls or jobs to check. Without a limit, debug builds would take quadratic time. */
enum { DISQ_CHECKED_MAX = 256 };

#ifdef NDEBUG
#define disq_check_invariants(client) ((void)0)
#else
void disq_check_invariants(const struct disq *client);
#endif

#endif
