/* SPDX-License-Identifier: MIT */
#include "mockd/host/net/host_options.h"

#include "mockd/harness/cluster/cluster.h"
#include "mockd/host/os/host_time.h"

#include <sys/random.h>
#include <unistd.h>

uint64_t host_generate_salt(void)
{
    uint64_t salt = 0;

    /* getrandom fails early during boot. */
    if (getrandom(&salt, sizeof(salt), GRND_NONBLOCK) != sizeof(salt) || salt == 0)
        return (uint64_t)host_monotonic_us() + (uint64_t)getpid();
    return salt;
}

void host_set_start_time(struct cluster_options *params, double speed)
{
    if (params->options.clock == MOCKD_CLOCK_WALL)
        params->time = host_sample_real_time(speed);
    else if (params->options.clock == MOCKD_CLOCK_AUTO)
        params->time = host_sample_real_time(0); /* virtual time, which auto_clock.c moves */
}

void host_vary_job_ids(struct cluster_options *params)
{
    struct mockd_options *options = &params->options;
    bool has_seed = options->seed != 0 || options->job_id_seed != 0;

    if (!has_seed && options->clock != MOCKD_CLOCK_MANUAL)
        options->job_id_seed = host_generate_salt();
}
