/* SPDX-License-Identifier: MIT */
/* Tests the ledger's limit on idle queues, and the checks that depend on a queue's history. */
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "tests/support/heap.h"
#include "tests/support/job_script.h"

#define COMPLETE_IN(queue) LINES(ADD_TO(queue), "A> GETJOB FROM " queue, "A> ACKJOB $id")
#define LOSE_IN(queue)     LINES(ADD_TO(queue), "A> DEBUG FLUSHALL")

static void start_with_one_idle_queue(struct fixture *f, const char *script)
{
    start_new_cluster(f, "");
    f->cluster->ledger->idle_queues_max = 1;
    run_script(f, script);
}

/* ---- Verdicts ---- */

TEST(library_discards_no_queue, struct fixture *f)
{
    start_new_cluster(f, "");

    assert_true(f->cluster->ledger->idle_queues_max == SIZE_MAX);
}

TEST(drain_of_all_queues_counts_discarded_ones, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(LOSE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("c")));

    run_passing_steps(f->cluster, "drain added=3 lost=1");
    assert_contains(run_failing_steps(f->cluster, "drain")->actual, "1 lost");
}

TEST(queue_with_outstanding_job_is_kept, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(COMPLETE_IN("a"), "A> ADDJOB a body 0 REPLICATE 1 RETRY 0",
                                       COMPLETE_IN("b"), COMPLETE_IN("c"), "A> GETJOB FROM a"));

    run_passing_steps(f->cluster, "drain a added=2");
}

TEST(discarded_queue_drains_and_settles, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(COMPLETE_IN("a"), COMPLETE_IN("b")));

    run_passing_steps(f->cluster, LINES("drain a added=1", "settle a"));
}

TEST(drain_counts_every_use_of_a_queue, struct fixture *f)
{
    start_with_one_idle_queue(
        f, LINES(COMPLETE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("a")));

    run_passing_steps(f->cluster, "drain a added=3");
    run_failing_steps(f->cluster, "drain a added=1");
}

TEST(discarded_loss_counts_only_for_its_queue, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(LOSE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("c")));

    assert_contains(run_failing_steps(f->cluster, "drain a")->actual, "1 lost");
    assert_contains(run_failing_steps(f->cluster, "settle a")->actual, "1 lost");
    run_passing_steps(f->cluster, LINES("drain a lost=1", "drain b c", "settle b c"));
}

TEST(unused_queue_is_not_taken_for_a_discarded_one, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(COMPLETE_IN("a"), COMPLETE_IN("b")));

    assert_contains(run_failing_steps(f->cluster, "drain typo")->message, "ADDJOB to queue typo");
}

TEST(steps_refuse_queue_that_left_no_tally, struct fixture *f)
{
    start_with_one_idle_queue(f, LOSE_IN("a"));
    f->cluster->ledger->tallies_max = 0;
    run_script(f, LINES(COMPLETE_IN("b"), COMPLETE_IN("a")));

    assert_contains(run_failing_steps(f->cluster, "drain a")->actual, "more than 0 queues");
    assert_contains(run_failing_steps(f->cluster, "settle a")->actual, "more than 0 queues");
}

/* ---- Memory ---- */

enum { JOBS_PER_ROUND = 5000 };

/* Gives each job its own queue and connection. Half of the jobs are completed, and the others expire. */
static void run_round(struct mockd *cluster, int round)
{
    for (int i = 0; i < JOBS_PER_ROUND; i++) {
        struct mockd_conn *conn = connect_client(cluster, "A");
        char request[128]; /* `formatted` would keep its memory until the test ends */

        snprintf(request, sizeof(request), "ADDJOB q%d-%d body 0 REPLICATE 1 RETRY 0 TTL 1\r\n", round, i);
        send_text(conn, request);
        if (i % 2 == 0) {
            snprintf(request, sizeof(request), "GETJOB FROM q%d-%d\r\n", round, i);
            send_text(conn, request);
        }
        advance(cluster, COMMAND_TIME_US);
        mockd_close(conn);
    }

    /* A node drops a queue that has been unused for five minutes (§5.8). */
    advance(cluster, 6 * MINUTES);
}

TEST(new_queue_and_connection_for_each_job_take_bounded_memory, struct fixture *f)
{
    enum { HISTORY_BYTES = 4096, HISTORY_COUNT = 10 };

    f->options.on_event = ignore_event;
    start_new_cluster(f, "");
    f->cluster->log.half_size_max = HISTORY_BYTES;
    f->cluster->recording->size_max = HISTORY_BYTES;
    f->cluster->ledger->closed_jobs_max = HISTORY_COUNT;
    f->cluster->ledger->idle_queues_max = HISTORY_COUNT;
    f->cluster->ledger->tallies_max = HISTORY_COUNT;
    run_round(f->cluster, 1);

    int64_t heap_bytes = get_heap_bytes();

    run_round(f->cluster, 2);

    /* This allows for a chunk of the log and of the recording, but not for an allocation per job. */
    assert_true(get_heap_bytes() - heap_bytes < JOBS_PER_ROUND * 16);
    run_passing_steps(f->cluster, formatted("drain added=%d lost=%d", 2 * JOBS_PER_ROUND, JOBS_PER_ROUND));
}

RUN_TESTS
