/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/cluster.h"
#include "mockd/conn/client_fault.h"
#include "mockd/conn/session.h"
#include "mockd/mockd.h"
#include "mockd/sim/rng.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <string.h>

struct fixture {
    struct mockd *cluster;
    struct mockd_conn *conn;
};

static int set_up(void **state)
{
    static struct fixture f;

    f.cluster = mockd_new(&(struct mockd_options){.track_jobs = true});
    f.conn = mockd_connect(f.cluster, "A.memory");
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    mockd_free(((struct fixture *)*state)->cluster);
    return 0;
}

static void run_step(struct fixture *f, const char *line)
{
    assert_int_equal(mockd_step(f->cluster, line, NULL), 0);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(fault_can_be_canceled_before_reply, struct fixture *f)
{
    run_step(f, "fault late = any : reply 1");
    mockd_send(f->conn, "GETJOB FROM q\r\n", 15);
    mockd_advance(f->cluster, 0);
    run_step(f, "hits late 1");
    mockd_close(f->conn);
    run_step(f, "cancel late");

    assert_int_equal(mockd_advance(f->cluster, 10000000), 0);
}

static void corrupt_reply(struct session *session, struct client_fault *fault, size_t start)
{
    session->client.out.data[start] = '?';
}

TEST(new_action_need_not_report_destroyed_reply, struct fixture *f)
{
    static const struct client_fault_action corrupt = {
        .name = "corrupt", .sends_reply = true, .act = corrupt_reply};
    static const char requests[] = "ADDJOB q hello 0 REPLICATE 1 RETRY 0\r\nGETJOB FROM q\r\n";
    struct client_fault_rule rule = {.node = -1,
                                     .probability = PROBABILITY_ONE,
                                     .after = 1,
                                     .times = 1,
                                     .action = &corrupt,
                                     .bytes = bytes_of("")};

    client_fault_add(f->cluster->loop, &rule, NULL, "fault any after 1 : corrupt");
    mockd_send(f->conn, requests, strlen(requests));
    mockd_advance(f->cluster, 0);

    run_step(f, "drain q lost=1");
}

RUN_TESTS
