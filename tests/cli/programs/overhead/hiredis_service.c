/* SPDX-License-Identifier: MIT */
/* Runs the hiredis example on 100 jobs for test_overhead.py. The argument 1 turns the feature on. */
#define NO_MAIN
#include "client/examples/hiredis_worker.c"
#include "tests/cli/programs/overhead/job.h"

#include <event2/event.h>
#include <mockd/clock.h>

static bool handle_job(const char *id, const char *body, size_t size)
{
    job_run();
    return true;
}

static void run_main_loop(void *address)
{
    run_worker(address, "q", handle_job);
}

static void stop_main_loop(void *address)
{
    is_stopping = true;
}

int main(int argc, char **argv)
{
    const struct mockd_serve_options options = {.base = event_base_new(), .set_clock = mockd_set_clock};
    struct mockd_server *server = mockd_serve(&options, NULL, 0);
    char address[64];
    const struct mockd_program program = {.run = run_main_loop, .stop = stop_main_loop, .ctx = address};

    is_feature_on = atoi(argv[1]) == 1;

    /* The port differs between the two runs, and so does the cost of parsing it. Leading zeros make that
     * difference large and repeatable. */
    const char *zeros = is_feature_on ? "00000000000000000000" : "";

    snprintf(address, sizeof(address), "127.0.0.1:%s%d", zeros, mockd_server_port(server, 0));
    return mockd_server_step_during(server, "produce A queue=q count=100\ndrain", &program, NULL) != 0;
}
