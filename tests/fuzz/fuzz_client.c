/* SPDX-License-Identifier: MIT */
/* Calls of the C library, many at a time, while its nodes fail. The input is a program: each byte says what
 * to do, and with what. Whatever it is, all calls end in time, and the assertions of the library hold. */
#include "client/lab/lab.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NODES = 4, IDS = 8, WANTED_MAX = 16, STEPS_MAX = 300 };

#define ENDS_WITHIN_US INT64_C(120000000)

/* With the letters of one or two nodes. */
static const char *const steps[] = {
    "crash %c for 300ms",
    "stop %c for 9s",
    "freeze %c for 2s",
    "refuse %c for 5s",
    "leave %c",
    "partition %c | %c for 3s",
    "announce %c 127.0.0.1:7712",
    "heal",
    "fault any x2 : close",
    "fault any x2 : execute-then close",
    "fault any x2 : reset",
    "fault any x1 : no-reply",
    "fault any x1 : truncate 3",
    "fault any x2 : delay 2s",
    "fault any x2 : error \"-LEAVING no\"",
    "fault any on HELLO x2 : error \"-NOAUTH no\"",
};

struct fuzz_state {
    struct lab *lab;
    struct disq *client;
    char ids[IDS][DISQ_ID_SIZE + 1];
    size_t id_count;
};

static void require(bool is_true)
{
    if (!is_true)
        abort();
}

static void note_id(struct fuzz_state *world, const char *id)
{
    if (id[0] != '\0')
        strcpy(world->ids[world->id_count++ % IDS], id);
}

static void finish_calls(struct fuzz_state *world)
{
    while (disq_pending(world->client) > 0 && disq_is_done(world->client)) {
        char id[DISQ_ID_SIZE + 1] = "";
        struct disq_job *jobs;

        if (disq_finish_jobs(world->client, &jobs) == DISQ_INVALID && /* a result of another type */
            disq_finish_id(world->client, id) == DISQ_INVALID)
            disq_finish(world->client);
        note_id(world, id);
        for (const struct disq_job *job = jobs; job != NULL; job = job->next)
            note_id(world, job->id);
        disq_jobs_free(world->client, jobs);
    }
}

static void wait_for_replies(struct fuzz_state *world, int64_t duration_us)
{
    const struct disq_env *env = &world->lab->env;
    int64_t until_us = disq_now_us(world->client) + duration_us;
    int64_t deadline_us = disq_next_deadline(world->client);
    struct disq_ready ready[WANTED_MAX];

    env->wait(env->ctx, ready, disq_poll_handles(world->client, ready, WANTED_MAX),
              deadline_us < until_us ? deadline_us : until_us);
    disq_process(world->client);
    finish_calls(world);
}

static void do_step(struct fuzz_state *world, unsigned what, unsigned with)
{
    const char *const ids[] = {world->ids[with % IDS], world->ids[with / IDS % IDS]};
    const size_t id_count = ids[0][0] != '\0' && ids[1][0] != '\0' ? 2 : 0;
    struct disq *client = world->client;
    char line[100];

    switch (what % 16) {
    case 0:
    case 1:
        snprintf(line, sizeof(line), steps[with % (sizeof(steps) / sizeof(steps[0]))], 'A' + with / 64,
                 'A' + with / 16 % NODES);
        (void)!mockd_step(world->lab->cluster, line);
        break;
    case 2:
        disq_addjob_start(client, "q", "x", 1,
                          &(struct disq_addjob_options){.replicate = with % 4, .retry_s = 1});
        break;
    case 3:
        disq_addjob_start(client, "q", "x", 1, &(struct disq_addjob_options){.allow_resend = true});
        break;
    case 4:
    case 5:
        disq_getjob_start(client, "q", &(struct disq_getjob_options){.timeout_ms = 1 + 8 * with, .count = 3});
        break;
    case 6:
    case 7:
        disq_ackjob_start(client, ids, id_count);
        break;
    case 8:
        disq_nack_start(client, ids, id_count);
        break;
    case 9:
        disq_working_start(client, ids[0]);
        break;
    case 10:
        disq_hello_start(client);
        break;
    case 11:
        if (with % 8 == 0)
            disq_cancel(client);
        break;
    default:
        wait_for_replies(world, INT64_C(1) << with % 24);
        break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_state world = {.lab = lab_new(&(struct mockd_options){.nodes = NODES, .seed = 7})};
    bool is_counting = size > 0 && data[0] % 2 == 1;
    int64_t start_us;

    world.client = disq_new(&(struct disq_options){.nodes = "A,127.0.0.1:7712",
                                                   .env = &world.lab->env,
                                                   .count_origins = is_counting,
                                                   .move_min_jobs = 1,
                                                   .move_margin_percent = -1,
                                                   .move_dwell_ms = -1,
                                                   .connect_timeout_ms = 2000,
                                                   .call_timeout_ms = 1000,
                                                   .hello_interval_ms = 500});
    for (size_t i = 1; i + 1 < size && i < STEPS_MAX; i += 2)
        do_step(&world, data[i], data[i + 1]);
    start_us = disq_now_us(world.client);
    while (disq_pending(world.client) > 0) {
        disq_wait(world.client);
        finish_calls(&world);
    }
    require(disq_now_us(world.client) - start_us < ENDS_WITHIN_US);
    disq_free(world.client);
    lab_free(world.lab);
    return 0;
}
