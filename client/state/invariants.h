/* SPDX-License-Identifier: MIT */
#ifndef DISQ_STATE_INVARIANTS_H
#define DISQ_STATE_INVARIANTS_H

/* Asserts all that must hold for a client between two calls of the library: in its lists of nodes,
 * connections and calls, and between them. scheduler.c calls it whenever the client has done all it can for
 * now, so that every test does. Release builds leave it out. */

#include "client/state/client.h"

/* Longer lists of calls or jobs are not checked, because that would make debug builds quadratic. */
enum { DISQ_CHECKED_MAX = 256 };

#ifdef NDEBUG
#define disq_check_invariants(client) ((void)0)
#else
void disq_check_invariants(const struct disq *client);
#endif

#endif
