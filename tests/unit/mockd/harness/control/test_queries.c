/* SPDX-License-Identifier: MIT */
/* Tests the control port's queries. */
#define SET_UP set_up_manual_clock

#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/cluster/recording/recording.h"
#include "tests/support/control_fixture.h"

/* Leaves A with two clients, two queues and the first of the producer's jobs. */
static void start_background_clients(struct fixture *f)
{
    assert_ok(f->control, "produce A queue=q count=2 replicate=1 then consume waits = A queue=r");
}

TEST(nodes_reports_address_state_and_load, struct fixture *f)
{
    const char *busy_a = ARRAY("name", "A", "id", _, "host", "127.0.0.1", "port", 7711, "state", "up",
                               "clients", 2, "jobs", 1, "queues", 2);
    const char *refusing_b = ARRAY("name", "B", "id", _, "host", "localhost", "port", 9, "state", "refusing",
                                   "clients", 0, "jobs", 0, "queues", 0);
    const char *crashed_b = ARRAY("name", "B", "id", _, "host", "localhost", "port", 9, "state", "down",
                                  "clients", 0, "jobs", 0, "queues", 0);

    assert_ok(f->control, "announce B localhost:9 then refuse B");
    start_background_clients(f);
    assert_query(f->control, "nodes", ROWS(busy_a, refusing_b));

    assert_ok(f->control, "crash B");
    assert_query(f->control, "nodes", ROWS(busy_a, crashed_b));
}

TEST(nodes_reports_ignoring_node, struct fixture *f)
{
    assert_ok(f->control, "ignore B");

    assert_contains(query(f->control, "nodes"), "ignoring");
}

TEST(announce_none_restores_addresses, struct fixture *f)
{
    const char *original = query(f->control, "nodes");

    assert_ok(f->control, "announce A localhost:1 then announce none");
    assert_query(f->control, "nodes", original);
}

TEST(faults_lists_active_faults_newest_first, struct fixture *f)
{
    assert_ok(f->control, "refuse B"); /* a node state, which is not listed */
    assert_ok(f->control, "drop A->B SETACK x2");
    start_background_clients(f);
    assert_ok(f->control,
              "fault once = A.w on QLEN : reply 5 then fault over = any : close then cancel over");

    assert_query(f->control, "faults",
                 ROWS(ARRAY("name", "once", "step", "fault once = A.w on QLEN : reply 5", "hits", 0),
                      ARRAY("name", "waits", "step", "consume waits = A queue=r", "hits", 0),
                      ARRAY("name", "", "step", "produce A queue=q count=2 replicate=1", "hits", 1),
                      ARRAY("name", "", "step", "drop A->B SETACK x2", "hits", 0)));
}

TEST(log_returns_requested_number_of_events, struct fixture *f)
{
    assert_ok(f->control, "fault first = any : close then fault second = any : close then cancel second");

    assert_query(f->control, "log 1", ARRAY("1700000000.000000 fault 2 ends"));
    assert_query(f->control, "log 0", "[]");
}

TEST(log_fails_instead_of_omitting_events, struct fixture *f)
{
    f->cluster->log.half_size_max = 1024;
    for (int i = 0; i < 100; i++)
        assert_ok(f->control, "refuse A then accept A");

    assert_contains(query(f->control, "log"), "-ERR the event log has discarded");
    assert_contains(query(f->control, "log 1000"), "-ERR the event log has discarded");
    assert_contains(query(f->control, "log 1"), "A accepts");
}

static void send_pings(struct conn *client, int count)
{
    for (int i = 0; i < count; i++)
        assert_query(client, "PING", "+PONG");
}

TEST(log_fails_instead_of_omitting_idle_polls, struct fixture *f)
{
    f->cluster->log.half_size_max = 1024;
    send_pings(new_client(f, "A"), 100);

    assert_false(log_is_truncated(&f->cluster->log));
    assert_contains(query(f->control, "log"), "-ERR the event log has discarded");
    assert_contains(query(f->control, "log 1"), "+PONG");
}

TEST(requests_stay_in_order_when_polls_are_evicted, struct fixture *f)
{
    struct conn *client = new_client(f, "A");

    assert_query(f->control, "keep-requests", "0");
    send_pings(client, 1);
    assert_query(client, "QLEN mail", "0");
    send_pings(client, 50);
    const char *whole = query(f->control, "requests");

    f->cluster->recording->size_max = 1024;
    assert_ok(f->control, "refuse B"); /* any new event starts the eviction */

    assert_true(f->cluster->recording->dropped_polls > 1);
    assert_string_equal(query(f->control, "requests"), whole);
}

/* Completes a job whose body has four bytes. */
static void complete_job(struct fixture *f)
{
    assert_ok(f->control,
              "produce A queue=q body=done replicate=1 then consume A queue=q count=1 then wait 1s");
}

TEST(jobs_fails_instead_of_omitting_a_job, struct fixture *f)
{
    f->cluster->ledger->closed_jobs_max = 1;
    complete_job(f);
    assert_contains(query(f->control, "jobs"), FIELDS("body", "done", "state", "completed"));

    complete_job(f);
    assert_contains(query(f->control, "jobs"), "-ERR the ledger has discarded 1 of the finished jobs");
    assert_contains(query(f->control, "retained-jobs"), FIELDS("body", "done", "state", "completed"));
}

TEST(totals_fail_instead_of_omitting_a_queue, struct fixture *f)
{
    f->cluster->ledger->idle_queues_max = 0;
    complete_job(f);

    assert_contains(query(f->control, "totals"), "-ERR the ledger has discarded 1 of the idle queues");
}

TEST(totals_list_hashes_of_discarded_and_retained_jobs, struct fixture *f)
{
    const char *hash = "2dd0ecb57e37ff8c"; /* FNV-1a of "done", followed by the finalizer of SplitMix64 */

    f->cluster->ledger->closed_jobs_max = 1;
    assert_query(f->control, "keep-requests", "0");
    assert_ok(f->control, "produce A queue=q body=done replicate=1 ttl=2s then wait 5s");
    complete_job(f);
    complete_job(f);
    assert_int_equal(f->cluster->ledger->pruned_jobs, 1);

    const char *totals = query(f->control, "totals hashes");

    assert_contains(totals, formatted("\"added-hashes\", \"%s %s %s\"", hash, hash, hash));
    assert_contains(totals, formatted("\"reached-hashes\", \"%s %s\"", hash, hash));
}

TEST(totals_fail_instead_of_omitting_a_hash, struct fixture *f)
{
    f->cluster->ledger->closed_jobs_max = 0;
    complete_job(f);

    assert_contains(query(f->control, "totals hashes"), "-ERR the ledger has discarded the hashes");
    assert_int_equal(ledger_find_queue(f->cluster->ledger, bytes_of("q"))->remnant_count, 0);
}

TEST(jobs_fails_instead_of_omitting_a_body, struct fixture *f)
{
    f->cluster->ledger->finished_bodies_size_max = strlen("done");
    complete_job(f);
    assert_contains(query(f->control, "jobs"), FIELDS("body", "done", "state", "completed"));

    complete_job(f);
    assert_contains(query(f->control, "jobs"), "-ERR the ledger has discarded the bodies of 1 ");
}

TEST(why_lists_notes_before_leftover_jobs, struct fixture *f)
{
    start_background_clients(f);

    assert_matches(query(f->control, "why"), ARRAY("note A.waits: *", "leftover D-*"));
}

static void send_requests_from_three_clients(struct fixture *f)
{
    query(new_client(f, "A"), "QLEN q");
    query(new_client(f, "A.w"), "QLEN r");
    query(new_client(f, "B"), "TIME");
}

TEST(transcript_returns_all_lines_or_tail, struct fixture *f)
{
    send_requests_from_three_clients(f);

    assert_query(f->control, "transcript",
                 ARRAY("# Recorded by mockd: 3 requests in 0ms (format 5)",
                       "cluster 2 seed=7 jitter=no link_delay=0ms", "A.1> QLEN q", "  0", "A.w> QLEN r",
                       "  0", "B.1> TIME"));
    assert_query(f->control, "transcript 1",
                 ARRAY("# Recorded by mockd: 3 requests in 0ms (format 5)",
                       "# ... lines omitted; use `save FILE` for the full transcript", "B.1> TIME"));
}

TEST(requests_identifies_connections, struct fixture *f)
{
    send_requests_from_three_clients(f);

    assert_query(f->control, "requests",
                 ROWS(REQUEST_ROW(.conn = 1, .opened_after = 0, .node = "A", .command = "QLEN", .queue = "q"),
                      REQUEST_ROW(.conn = 2, .opened_after = 1, .node = "A", .command = "QLEN", .queue = "r"),
                      REQUEST_ROW(.conn = 3, .opened_after = 2, .node = "B", .command = "TIME")));
}

TEST(requests_shows_injected_fault, struct fixture *f)
{
    const char *fault = "fault B after 1 : error -NO";
    struct conn *client = new_client(f, "B");

    assert_ok(f->control, fault);
    assert_query(client, "UNKNOWN", "-ERR unknown command 'UNKNOWN'");
    assert_query(client, "time", "-NO");

    assert_query(f->control, "requests",
                 ROWS(REQUEST_ROW(.conn = 1, .node = "B", .command = UNKNOWN_COMMAND),
                      REQUEST_ROW(.conn = 1, .node = "B", .command = "time", .fault = fault)));
}

TEST(kept_requests_name_queue_of_their_job, struct fixture *f)
{
    struct conn *client = new_client(f, "A");
    const char *reply = query(client, "ADDJOB sms hello 0 REPLICATE 1");

    assert_query(f->control, "keep-requests", "0");
    query(client, "GETJOB FROM mail sms");
    assert_query(client, formatted("NACK %.*s", JOB_ID_SIZE, strstr(reply, "D-")), "1");

    assert_matches(query(f->control, "requests 1"), "*GETJOB*\"queue\", \"sms\"*NACK*\"queue\", \"sms\"*");
}

TEST(requests_omits_refused_request, struct fixture *f)
{
    const char *ping = RESP_REQUEST("PING");

    mockd_record_refused(f->cluster, "B", ping, strlen(ping));
    assert_query(f->control, "requests", "[]");
}

TEST(requests_omits_background_clients, struct fixture *f)
{
    start_background_clients(f);
    assert_query(f->control, "requests", "[]");
}

enum { MEGABYTE = 1 << 20, OVERFLOW_REQUESTS = 20 };

/* Sends QLEN requests of 1 MB each. The oldest are discarded once the recording reaches 16 MB. */
static void overflow_recording(struct conn *client)
{
    const char *padded_queue = formatted("%*s", MEGABYTE, "q");
    const char *request = RESP_REQUEST("QLEN", padded_queue);

    for (int i = 0; i < OVERFLOW_REQUESTS; i++)
        assert_query(client, request, "0");
}

TEST(requests_returns_nil_after_recording_overflow, struct fixture *f)
{
    overflow_recording(new_client(f, "A"));
    assert_query(f->control, "requests", "nil[]");
}

TEST(kept_requests_survive_recording_overflow, struct fixture *f)
{
    const char *fault = "fault A : error -NO";
    const char *first = REQUEST_ROW(.conn = 1, .node = "A", .command = "TIME", .fault = fault);
    const char *filler = REQUEST_ROW(.conn = 1, .node = "A", .command = "QLEN", .queue = "*");
    const char *last = REQUEST_ROW(.conn = 1, .node = "A", .command = "PING");
    const int last_index = 1 + OVERFLOW_REQUESTS;
    struct conn *client = new_client(f, "A");

    assert_query(f->control, "keep-requests", "0");
    assert_ok(f->control, fault);
    assert_query(client, "TIME", "-NO");
    overflow_recording(client);
    assert_query(client, "PING", "+PONG");

    assert_matches(query(f->control, "requests"), ROWS(first, filler, "*"));
    assert_matches(query(f->control, "requests 1"), ROWS(filler, "*"));
    assert_query(f->control, formatted("requests %d", last_index), ROWS(last));
    assert_query(f->control, formatted("requests %d", last_index + 1), "[]");
}

TEST(requests_omits_helper, struct fixture *f)
{
    overflow_recording(new_client(f, "A.helper"));
    assert_query(new_client(f, "B"), "PING", "+PONG");

    assert_query(f->control, "requests", ROWS(REQUEST_ROW(.conn = 1, .node = "B", .command = "PING")));
}

TEST_WITH(first_skip_counts_earlier_requests, set_up_idle_timeout, tear_down, struct fixture *f)
{
    const char *short_poll = "GETJOB TIMEOUT 1000 FROM q";
    const char *skipped_poll = "GETJOB TIMEOUT 60000 FROM q";
    const int64_t until_skip_us = IDLE_TIMEOUT_US + 1 * SECONDS;
    struct conn *worker = new_client(f, "A.w");

    /* Timers shorter than the idle timeout expire without a skip. */
    assert_string_equal(query_and_wait(f->control, "crash B for 1s", 2 * SECONDS), "+OK");
    assert_string_equal(query_and_wait(worker, short_poll, 2 * SECONDS), "nil[]");
    assert_query(f->control, "first-skip", "nil[]");

    assert_string_equal(query_and_wait(worker, skipped_poll, until_skip_us), "nil[]");
    assert_query(f->control, "first-skip", "2"); /* both polls */

    assert_string_equal(query_and_wait(worker, skipped_poll, until_skip_us), "nil[]");
    assert_query(f->control, "first-skip", "2"); /* unchanged by the second skip */
}

RUN_TESTS
