/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_ENV_H
#define DISQ_BASE_ENV_H

/* The default environment. No other module in the library performs I/O or reads the system clock. */

#include "disq/disq.h"

/* Returns true if `address` has the form "host", "host:port", "[ipv6]:port" or "unix:/path". */
bool disq_env_is_valid_address(const char *address);

enum { DISQ_HOSTS_MAX = 8 }; /* maximum number of addresses to try per host name */

/* Like env->resolve, but uses a background thread. Initialize *pending to -1. If the result is DISQ_AGAIN,
 * call again later with the same *pending, or abandon the lookup with disq_env_cancel_lookup. */
int disq_env_resolve_async(int *pending, const char *address, char (*found)[DISQ_ADDRESS_SIZE]);
void disq_env_cancel_lookup(int pending);

#endif
