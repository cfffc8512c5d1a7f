/* SPDX-License-Identifier: MIT */
/* Tests that idle polls do not evict other history from the event log. */
#define TEAR_DOWN NULL

#include "mockd/harness/cluster/cluster.h"
#include "tests/support/why_fixture.h"

/* A poll takes over 100 bytes, so IDLE_SECONDS of them fill the log several times. */
enum { HALF_SIZE = 8000, IDLE_SECONDS = 400 };

static struct mockd *start_small_log(void)
{
    struct mockd *cluster = start_nodes(2);

    cluster->log.half_size_max = HALF_SIZE;
    return cluster;
}

static void set_up(void **state)
{
    *state = start_small_log();
}

/* Polls as a worker does that also checks the other node. */
static void poll_queue(struct mockd *cluster, const char *queue, int seconds)
{
    struct mockd_conn *worker = connect_client(cluster, "A");
    struct mockd_conn *checker = connect_client(cluster, "B");

    for (int i = 0; i < seconds; i++) {
        send_text(worker, formatted("GETJOB TIMEOUT %d FROM %s\r\n", 100 + i % 500, queue));
        send_text(checker, formatted("QSTAT %s\r\nHELLO\r\n", queue));
        advance(cluster, 1 * SECONDS);
        receive_text(worker);
        receive_text(checker);
    }
    mockd_close(worker);
    mockd_close(checker);
}

static const char *print_log(const struct mockd *cluster)
{
    struct buffer lines = {0};

    log_print(&cluster->log, SIZE_MAX, '\n', &lines);
    return take_text(&lines);
}

static size_t count_events(const struct mockd *cluster)
{
    size_t count;

    log_events(&cluster->log, &count);
    return count;
}

static void assert_only_polls_are_missing(const struct mockd *cluster)
{
    assert_false(log_is_truncated(&cluster->log));
    assert_true(count_events(cluster) < cluster->log.count / 2);
}

/* Leaves jobs that are delayed, redelivered, expired, and queued after their only worker has left. */
static void run_idle_history(struct mockd *cluster)
{
    poll_queue(cluster, "abandoned", IDLE_SECONDS);
    run_client(cluster, "A.producer",
               "ADDJOB idle a 0 DELAY 5000\r\n"
               "ADDJOB abandoned b 0 REPLICATE 1\r\n"
               "ADDJOB twice c 0 REPLICATE 1\r\n");
    run_client(cluster, "A.first", "GETJOB FROM twice\r\n");
    poll_queue(cluster, "idle", IDLE_SECONDS);
    run_client(cluster, "A.second", "GETJOB FROM twice\r\n");

    run_passing_steps(cluster, "partition A | B");
    run_client(cluster, "B.producer", "ADDJOB expired d 0 REPLICATE 1 TTL 20\r\n");
    poll_queue(cluster, "expired", 30);
    run_passing_steps(cluster, "heal");
    poll_queue(cluster, "idle", IDLE_SECONDS);
}

static const char *explain_with_citations(const struct mockd *cluster)
{
    struct diagnosis_list diagnoses = {0};

    why_explain_jobs(cluster, &diagnoses);
    return take_diagnoses(&diagnoses, DIAGNOSIS_FORMAT_LOG);
}

TEST(diagnoses_equal_those_of_whole_log, struct mockd *cluster)
{
    struct mockd *whole = start_nodes(2);

    run_idle_history(whole);
    run_idle_history(cluster);

    assert_only_polls_are_missing(cluster);
    assert_contains(explain_with_citations(whole), "DELAY 5000");
    assert_string_equal(explain_with_citations(cluster), explain_with_citations(whole));
}

TEST(events_keep_their_numbers_and_facts, struct mockd *cluster)
{
    struct mockd *whole = start_nodes(2);
    size_t count;

    run_idle_history(whole);
    run_idle_history(cluster);

    const struct log_event *all = log_events(&whole->log, &count);
    const struct log_event *events = log_events(&cluster->log, &count);

    for (size_t i = 0; i < count; i++) {
        const struct log_event *original = &all[events[i].number - 1];

        assert_int_equal(events[i].at_us, original->at_us);
        assert_int_equal(events[i].nth, original->nth);
        assert_string_equal(events[i].text, original->text);
        assert_int_equal(events[i].delivery, original->delivery);
    }
}

TEST(printed_log_counts_missing_polls, struct mockd *cluster)
{
    run_client(cluster, "A.w", "QLEN a\r\nPING\r\nPING\r\nQLEN b\r\n");
    poll_queue(cluster, "idle", IDLE_SECONDS);

    /* These events precede the second QLEN: cluster, connected, and three requests with their replies. */
    assert_contains(print_log(cluster), "#idle 4 8\n1700000000.000000 A.w > \"QLEN\" \"b\"\n");
}

TEST(poll_with_fault_error_or_effect_is_history, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A on QSTAT : delay 1ms");
    run_client(cluster, "A.w", "QSTAT hit\r\nQSTAT idle\r\nQSTAT too many\r\nCLUSTER LEAVING no\r\n");
    poll_queue(cluster, "other", IDLE_SECONDS);

    const char *log = print_log(cluster);

    assert_contains(log, "\"hit\"");
    assert_contains(log, "\"many\"");
    assert_contains(log, "\"LEAVING\"");
    assert_null(strstr(log, "\"idle\""));
}

TEST(connection_for_each_poll_evicts_nothing, struct mockd *cluster)
{
    for (int i = 0; i < IDLE_SECONDS; i++)
        poll_queue(cluster, "idle", 1);

    assert_only_polls_are_missing(cluster);
}

/* Its node sends NEEDJOBS every 30 s, which takes about 100 bytes. */
TEST(worker_that_stays_blocked_evicts_nothing, struct mockd *cluster)
{
    run_client(cluster, "A.w", "GETJOB FROM idle\r\n");
    advance(cluster, IDLE_SECONDS * 30 * SECONDS);

    assert_only_polls_are_missing(cluster);
}

TEST(history_among_polls_is_bounded, struct mockd *cluster)
{
    enum { EVENT_SIZE_MIN = 30, RETAINED_HALVES = 3 };
    struct mockd_conn *conn = connect_client(cluster, "A");

    for (int i = 0; i < IDLE_SECONDS; i++) {
        run_command(cluster, conn, "QLEN q");
        poll_queue(cluster, "idle", 1);
    }

    assert_true(log_is_truncated(&cluster->log));
    assert_true(count_events(cluster) < RETAINED_HALVES * HALF_SIZE / EVENT_SIZE_MIN);
}

RUN_TESTS
