/* SPDX-License-Identifier: MIT */
#ifndef MOCKD_HOST_NET_HOST_OPTIONS_H
#define MOCKD_HOST_NET_HOST_OPTIONS_H

/* The options that a served cluster takes from the system: the date, and randomness that no seed controls. */

#include <stdint.h>

struct cluster_options;

/* Returns a nonzero random value that does not depend on the seed. */
uint64_t host_generate_salt(void);

/* Starts the wall or automatic clock at the current date. `speed` applies to the wall clock. */
void host_set_start_time(struct cluster_options *params, double speed);

/* Gives the cluster job IDs of its own, unless its options ask for repeatable ones with a seed or the manual
 * clock. Otherwise, a worker that outlives a cluster would mistake the next one's jobs for those it knows. */
void host_vary_job_ids(struct cluster_options *params);

#endif
