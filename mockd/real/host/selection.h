/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_REAL_HOST_SELECTION_H
#define MOCKD_REAL_HOST_SELECTION_H

/* Chooses between the model and real Disque, according to the environment variable MOCKD_REAL. */

#include "mockd/mockd.h"
#include "mockd/real/host/processes.h"

/* Sets *host to the host for the executable that MOCKD_REAL names, or to NULL if the variable is unset or
 * empty. Returns NULL, or the reason why that executable cannot run a cluster with these options. Both
 * results remain valid until the process exits, because each executable is probed only once. Thread-safe. */
const char *real_select_host(const struct mockd_options *options, enum real_parentage parentage,
                             const struct real_host **host);

#endif
