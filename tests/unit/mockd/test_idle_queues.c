/* SPDX-License-Identifier: MIT */
/* Tests the ledger's limit on idle queues, and the checks that depend on a queue's history. */
#include "mockd/cluster/ledger.h"
#include "mockd/cluster/recording.h"
#include "tests/support/heap.h"
#include "tests/support/job_script.h"

#define COMPLETE_IN(queue) LINES(ADD_TO(queue), "A> GETJOB FROM " queue, "A> ACKJOB $id")
#define LOSE_IN(queue)     LINES(ADD_TO(queue), "A> DEBUG FLUSHALL")

#define LACK_OF_HISTORY "keeps only the last 1 idle queues"

static void start_with_one_idle_queue(struct fixture *f, const char *script)
{
    start_new_cluster(f, "");
    f->cluster->ledger->idle_queues_max = 1;
    run_script(f, script);
}

static void assert_lacks_history(struct fixture *f, const char *step)
{
    assert_contains(run_failing_steps(f->cluster, step)->actual, LACK_OF_HISTORY);
}

/* ---- Verdicts ---- */

TEST(limit_is_documented_10000_queues, struct fixture *f)
{
    start_new_cluster(f, "");

    assert_int_equal(f->cluster->ledger->idle_queues_max, 10000);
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

TEST(drain_refuses_discarded_queue, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(COMPLETE_IN("a"), COMPLETE_IN("b")));

    assert_lacks_history(f, "drain a");
}

TEST(drain_refuses_to_count_jobs_of_reused_queue, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(COMPLETE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("a")));

    assert_lacks_history(f, "drain a added=1");
}

TEST(reused_queue_drains_if_no_loss_was_discarded, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(COMPLETE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("a")));

    run_passing_steps(f->cluster, LINES("drain a", "settle a"));
}

TEST(discarded_loss_fails_checks_of_reused_queue, struct fixture *f)
{
    start_with_one_idle_queue(f, LINES(LOSE_IN("a"), COMPLETE_IN("b"), COMPLETE_IN("a")));

    assert_lacks_history(f, "drain a");
    assert_lacks_history(f, "settle a");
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
    run_round(f->cluster, 1);

    int64_t heap_bytes = get_heap_bytes();

    run_round(f->cluster, 2);

    /* This allows for a chunk of the log and of the recording, but not for an allocation per job. */
    assert_true(get_heap_bytes() - heap_bytes < JOBS_PER_ROUND * 16);
    run_passing_steps(f->cluster, formatted("drain added=%d lost=%d", 2 * JOBS_PER_ROUND, JOBS_PER_ROUND));
}

RUN_TESTS
