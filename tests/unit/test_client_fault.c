/* SPDX-License-Identifier: MIT */
#include "mockd/mockd.h"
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

    f.cluster = mockd_new(NULL);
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
    mockd_close(f->conn);
    run_step(f, "cancel late");

    assert_int_equal(mockd_advance(f->cluster, 10000000), 0);
}

RUN_TESTS
