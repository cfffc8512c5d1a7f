/* SPDX-License-Identifier: MIT */
/* Checks that the messages that nodes repeat during a long fault take bounded memory. */
#define TEAR_DOWN NULL

#include "mockd/harness/cluster/cluster.h"
#include "mockd/model/sim/bus.h"
#include "tests/support/cluster.h"
#include "tests/support/test.h"

/* The job is copied for every resend, so a larger body slows the tests down. A smaller one takes more cluster
 * time to fill the bus. */
enum { BODY_BYTES = 64 << 10 };

struct fixture {
    struct mockd *cluster;
    struct mockd_conn *producer; /* connected to A */
};

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->cluster = create_cluster(&(struct mockd_options){.nodes = 3});
    f->producer = connect_client(f->cluster, "A");
}

static size_t count_messages(const struct fixture *f)
{
    size_t count = 0;

    LIST_FOR_EACH (const struct bus_message, message, &f->cluster->bus->messages, on_bus)
        count++;
    return count;
}

/* Sends an ADDJOB that blocks until all nodes have the job, and resends it until the bus is full. */
static void fill_bus(struct fixture *f)
{
    enum { RESEND_US = 100 * MILLISECONDS };

    send_text(f->producer, formatted("*4\r\n$6\r\nADDJOB\r\n$3\r\nbig\r\n$%d\r\n%*s\r\n$1\r\n0\r\n",
                                     BODY_BYTES, BODY_BYTES, ""));
    advance(f->cluster, (int64_t)2 * (BUS_BACKLOG_MAX_BYTES / BODY_BYTES) * RESEND_US);
}

static void assert_no_growth_in_one_minute(struct fixture *f)
{
    enum { HEARTBEATS_IN_FLIGHT_MAX = 12 }; /* a PING and a PONG on each link */
    size_t count = count_messages(f);

    advance(f->cluster, 1 * MINUTES);
    assert_in_range(count_messages(f), 1, count + HEARTBEATS_IN_FLIGHT_MAX);
}

TEST(held_copies_of_job_are_bounded, struct fixture *f)
{
    run_passing_steps(f->cluster, "hold A->C only=REPLJOB");
    fill_bus(f);
    assert_no_growth_in_one_minute(f);

    run_passing_steps(f->cluster, "release A->C\nwait 10ms");
    assert_int_equal(receive_text(f->producer)[0], '+');
    assert_int_equal(f->cluster->bus->backlog_bytes, 0);
}

TEST(delayed_copies_of_job_are_bounded, struct fixture *f)
{
    run_passing_steps(f->cluster, "link A->C delay=10m only=REPLJOB");
    fill_bus(f);
    assert_no_growth_in_one_minute(f);
}

TEST(first_copy_arrives_on_time_although_bus_is_full, struct fixture *f)
{
    struct mockd_conn *other = connect_client(f->cluster, "B");

    run_passing_steps(f->cluster, "hold A->C only=REPLJOB\nlink B->C delay=5s only=REPLJOB");
    fill_bus(f);

    send_command(f->cluster, other, "ADDJOB mail hello 0");
    advance(f->cluster, 5 * SECONDS);
    assert_int_equal(receive_text(other)[0], '+');
}

TEST(messages_for_frozen_node_are_bounded, struct fixture *f)
{
    run_command(f->cluster, f->producer, "ADDJOB mail hello 0 RETRY 1");
    run_passing_steps(f->cluster, "hold A->C only=REPLJOB");
    fill_bus(f);
    run_passing_steps(f->cluster, "freeze B\nwait 1m");

    advance(f->cluster, 10 * MINUTES);
    assert_no_growth_in_one_minute(f);
}

TEST(every_delayed_working_postpones_requeue, struct fixture *f)
{
    struct mockd_conn *worker = connect_client(f->cluster, "B.worker");
    struct mockd_conn *observer = connect_client(f->cluster, "C");

    run_passing_steps(f->cluster, "hold A->C only=REPLJOB");
    fill_bus(f);

    const char *id = run_command(f->cluster, worker, "ADDJOB mail hello 0 RETRY 2") + strlen("+");

    /* The delay grows slowly beyond RETRY, so that the gaps between arrivals stay shorter than RETRY. */
    run_command(f->cluster, worker, "GETJOB FROM mail");
    for (int delay_ms = 100; delay_ms < 6000; delay_ms += 100) {
        run_passing_steps(f->cluster, formatted("link B->C delay=%dms", delay_ms));
        run_command(f->cluster, worker, formatted("WORKING %s", id));
        advance(f->cluster, 500 * MILLISECONDS);
        assert_string_equal(run_command(f->cluster, observer, "QLEN mail"), "0");
    }
}

TEST(delayed_messages_for_frozen_node_are_bounded, struct fixture *f)
{
    run_command(f->cluster, f->producer, "ADDJOB mail hello 0 RETRY 1");
    run_passing_steps(f->cluster, "hold A->C only=REPLJOB");
    fill_bus(f);
    run_passing_steps(f->cluster, "link A->B delay=5s\nfreeze B");

    advance(f->cluster, 10 * MINUTES);
    assert_no_growth_in_one_minute(f);
}

TEST(merged_messages_count_every_nack, struct fixture *f)
{
    enum { NACKS = 5 };
    struct mockd_conn *worker = connect_client(f->cluster, "A.worker");
    const char *id = run_command(f->cluster, worker, "ADDJOB mail hello 0") + strlen("+");

    run_passing_steps(f->cluster, "hold A->C only=REPLJOB,QUEUED");
    fill_bus(f);
    for (int i = 0; i < NACKS; i++) {
        run_command(f->cluster, worker, "GETJOB FROM mail");
        run_command(f->cluster, worker, formatted("NACK %s", id));
    }
    run_passing_steps(f->cluster, "release A->C\nwait 10ms");

    const char *job = run_command(f->cluster, connect_client(f->cluster, "C"), formatted("SHOW %s", id));

    assert_non_null(strstr(job, formatted("\"nacks\", %d,", NACKS)));
}

RUN_TESTS
