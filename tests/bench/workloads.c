/* SPDX-License-Identifier: MIT */
/* Workloads for the client and the cluster. */
#include "tests/bench/workloads.h"

static const struct workload workloads[] = {
    {"read_jobs", workload_read_jobs, 1000, "fetch and acknowledge jobs from three nodes"},
    {"read_jobs_counting", workload_read_jobs_counting, 1000, "read_jobs with origin counting"},
    {"read_jobs_apart", workload_read_jobs_apart, 1000, "read_jobs with 1 ms of virtual time per job"},
    {"read_jobs_apart_counting", workload_read_jobs_apart_counting, 1000,
     "read_jobs_apart with origin counting and continuous expiry"},
    {"worker", workload_worker, 800, "a worker that fetches one job at a time from one node"},
    {"worker_16", workload_worker_16, 800, "worker with the default batch size of 16"},
    {"job_in_mockd", workload_job_in_mockd, 1000, "server-side cost of ADDJOB, GETJOB and ACKJOB"},
    {"backlog", workload_backlog, 500, "many pending calls or jobs, with and without faults"},
    {0},
};

int main(int argc, char **argv)
{
    return workload_main(workloads, argc, argv);
}
