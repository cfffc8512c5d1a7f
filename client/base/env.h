/* SPDX-License-Identifier: MIT */
#ifndef DISQ_BASE_ENV_H
#define DISQ_BASE_ENV_H

/* The default environment: the only file of the library that does I/O and reads a clock. */

#include "client/disq.h"

/* True for "host:port", "[ipv6]:port" and "unix:/path", which disq_env_default accepts. Does not resolve the
 * host. */
bool disq_env_is_address(const char *address);

enum { DISQ_HOSTS_MAX = 8 }; /* addresses tried for one host name */

/* Like `resolve` of the default environment, but for an event loop: a thread resolves names. DISQ_AGAIN: call
 * it again later, with the same *pending, which is -1 at first; or disq_env_end_lookup. */
int disq_env_resolve_later(int *pending, const char *address, char (*found)[DISQ_ADDRESS_SIZE]);
void disq_env_end_lookup(int pending);

#endif
