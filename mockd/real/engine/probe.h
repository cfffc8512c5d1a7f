/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_ENGINE_PROBE_H
#define MOCKD_REAL_ENGINE_PROBE_H

/* Checks an executable before any node runs it, using two processes that are then thrown away. */

#include "mockd/real/engine/host.h"

/* Returns true if the library loads into the executable and reads it correctly, and then appends the
 * executable's version to `version`. Otherwise, appends the reason to `error`. */
bool probe_executable(const struct real_host *host, struct buffer *version, struct buffer *error);

#endif
