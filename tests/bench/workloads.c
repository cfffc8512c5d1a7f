/* SPDX-License-Identifier: MIT */
/* Workloads for the client and the cluster. */
#include "tests/bench/workloads.h"

static const struct load loads[] = {
    {"read_jobs", load_read_jobs, 1000, "a worker gets and acknowledges jobs from three nodes"},
    {"read_jobs_counting", load_read_jobs_counting, 1000, "the same, counting where they come from"},
    {"read_jobs_apart", load_read_jobs_apart, 1000, "read_jobs, a millisecond of cluster time apart"},
    {"read_jobs_apart_counting", load_read_jobs_apart_counting, 1000,
     "the same, counting: jobs leave the window all the time"},
    {"job_in_mockd", load_job_in_mockd, 1000, "ADDJOB, GETJOB and ACKJOB of one job in a node of mockd"},
    {"backlog", load_backlog, 500, "a call or job among many pending ones, with and without faults"},
    {0},
};

int main(int argc, char **argv)
{
    return load_main(loads, argc, argv);
}
