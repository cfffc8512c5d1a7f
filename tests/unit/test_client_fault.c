/* SPDX-License-Identifier: MIT */
#include "mockd/mockd.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <string.h>

struct world {
    struct mockd *cluster;
    struct mockd_conn *conn;
};

static int set_up(void **state)
{
    static struct world world;

    world.cluster = mockd_new(NULL);
    world.conn = mockd_connect(world.cluster, "A.memory");
    *state = &world;
    return 0;
}

static int tear_down(void **state)
{
    mockd_free(((struct world *)*state)->cluster);
    return 0;
}

static void fault(struct world *world, const char *line)
{
    assert_int_equal(mockd_step(world->cluster, line), 0);
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(a_fault_may_end_before_its_reply_comes, struct world *world)
{
    fault(world, "fault late = any : reply 1");
    mockd_send(world->conn, "GETJOB FROM q\r\n", 15);
    mockd_advance(world->cluster, 0);
    mockd_close(world->conn);
    fault(world, "cancel late");

    assert_int_equal(mockd_advance(world->cluster, 10000000), 0);
}

RUN_TESTS
