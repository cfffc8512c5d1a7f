/* SPDX-License-Identifier: MIT */
/* Tests job diagnoses and timelines, including those from truncated logs. See also scenarios/why. */
#define TEAR_DOWN NULL

#include "mockd/harness/why/why.h"

#include "mockd/harness/why/history.h"
#include "mockd/harness/why/job_events.h"
#undef SECONDS /* history.h and durations.h both define it */
#include "tests/support/why_fixture.h"
#include "tests/support/wildcard.h"

/* Creates a job that is delivered twice because the first worker does not acknowledge it within RETRY. */
static void set_up_duplicate(void **state)
{
    struct mockd *cluster = start_nodes(2);
    struct mockd_conn *worker = connect_client(cluster, "A.worker");
    struct mockd_conn *other = connect_client(cluster, "A.other");

    send_command(cluster, worker, "GETJOB FROM q");
    send_command(cluster, other, "ADDJOB q body 5000 RETRY 2");
    send_command(cluster, other, "GETJOB FROM q");
    advance(cluster, 5 * SECONDS);
    *state = cluster;
}

static void set_up(void **state)
{
    *state = start_nodes(3);
}

/* Returns the first event in the log that matches `filter`, which must exist. */
static const struct log_event *find_event(const struct mockd *cluster, struct log_filter filter)
{
    size_t count;
    const struct log_event *events = log_events(&cluster->log, &count);
    const struct log_event *found = log_find_first(events, events + count, filter);

    assert_non_null(found);
    return found;
}

/* ---- Truncated logs ---- */

/* Like explain, but as if all events before `first_kept` had been dropped from the log. */
static const char *explain_from(const struct mockd *cluster, const struct log_event *first_kept,
                                const char *id)
{
    struct mockd view = *cluster;
    struct log_cache *cache = &view.log.cache; /* up to date, because first_kept points into it */
    size_t dropped_bytes = (size_t)((const char *)first_kept - cache->events.data);

    list_init(&view.services.list); /* the copied list would end at the original's head */
    cache->events.data += dropped_bytes;
    cache->events.size -= dropped_bytes;
    cache->events.capacity -= dropped_bytes;
    cache->index = NULL;
    view.log.archive.earlier_count += dropped_bytes / sizeof(*first_kept);

    const char *diagnosis = explain(&view, id);

    cache->free_index(cache->index);
    return diagnosis;
}

TEST_WITH(diagnosis_lasts_until_addjob_is_dropped, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    size_t count;
    const struct log_event *events = log_events(&cluster->log, &count);
    const struct log_event *addjob = find_event(cluster, FILTER(EVENT_REQUEST, "ADDJOB"));
    const char *id = get_job_id(cluster);
    const char *diagnosis = explain(cluster, id);

    assert_contains(diagnosis, "RETRY 2 s");
    for (const struct log_event *first_kept = events; first_kept <= addjob; first_kept++)
        assert_string_equal(explain_from(cluster, first_kept, id), diagnosis);
    for (const struct log_event *first_kept = addjob + 1; first_kept < events + count; first_kept++)
        assert_contains(explain_from(cluster, first_kept, id), " may predate the log");
}

static int64_t read_clock_at_one_second(void)
{
    return 1 * SECONDS;
}

TEST_WITH(diagnoses_stop_at_their_deadline, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    mockd_set_diagnosis_deadline(cluster, read_clock_at_one_second, 2 * SECONDS);
    assert_contains(explain(cluster, ALL_JOBS), "RETRY 2 s");

    mockd_set_diagnosis_deadline(cluster, read_clock_at_one_second, 1 * SECONDS);
    assert_string_equal(explain(cluster, ALL_JOBS), "");
}

TEST_WITH(truncated_log_gives_minimum_deliveries, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "B.worker");
    const char *id = get_job_id(cluster);

    /* Add two deliveries to the two from the setup. */
    for (int i = 0; i < 2; i++) {
        send_command(cluster, worker, "GETJOB FROM q");
        advance(cluster, 5 * SECONDS);
    }
    const struct log_event *first_delivery = find_event(cluster, FILTER(EVENT_JOB, .by = "GETJOB"));

    assert_contains(explain(cluster, id), "delivered 4 times");
    assert_contains(explain_from(cluster, first_delivery + 1, id), "at least 3 times");
}

/* The worker holds three jobs, but the shorter log shows only two of the deliveries. */
TEST(truncated_log_gives_time_but_no_count_of_held_jobs, struct mockd *cluster)
{
    const char *add_and_fetch = "ADDJOB q body 0 REPLICATE 1\r\nGETJOB FROM q";
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    for (int i = 0; i < 3; i++)
        send_command(cluster, worker, add_and_fetch);
    const struct log_event *first_reply = find_event(cluster, FILTER(EVENT_JOB, .by = "GETJOB")) + 1;

    /* Each command takes COMMAND_TIME_US, which is 10 ms. */
    assert_contains(explain(cluster, ALL_JOBS), " for 0.030 s, and holds 2 other jobs");
    assert_contains(explain_from(cluster, first_reply, ALL_JOBS), " for 0.020 s; ");
}

TEST(truncated_log_counts_held_jobs_of_later_connection, struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    send_command(cluster, worker, "ADDJOB q body 0 REPLICATE 1\r\nADDJOB q body 0 REPLICATE 1");
    send_command(cluster, worker, "GETJOB COUNT 2 FROM q");
    const struct log_event *connected = find_event(cluster, FILTER(EVENT_CLIENT, "connected"));

    assert_contains(explain_from(cluster, connected, ALL_JOBS), "holds 1 other job ");
}

TEST_NO_FIXTURE(reports_fault_that_predates_log)
{
    struct mockd *cluster = start_nodes(2);
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    run_passing_steps(cluster, "hold A->B only=DELJOB");
    send_command(cluster, worker, "ADDJOB q body 5000 RETRY 2\r\nGETJOB FROM q");
    const char *id = get_job_id(cluster);

    send_command(cluster, worker, formatted("FASTACK %s", id));
    send_command(cluster, connect_client(cluster, "B.w"), "GETJOB FROM q");
    advance(cluster, 3 * SECONDS);

    assert_string_equal(explain_from(cluster, find_event(cluster, FILTER(EVENT_REQUEST, "ADDJOB")), id),
                        formatted("duplicate %s in queue \"q\": A.w acknowledged the job with FASTACK, "
                                  "but DELJOB from A to B was blocked (a fault that predates the log), "
                                  "so B requeued it\n",
                                  id));
}

/* A dropped event may be a GETJOB for the job's queue, or a PAUSE. */
TEST_NO_FIXTURE(truncated_log_claims_nothing_about_dropped_requests)
{
    static const struct {
        const char *dropped;
        const char *kept;
        const char *expected;
    } rows[] = {
        {.dropped = "GETJOB NOHANG FROM q",
         .kept = "GETJOB NOHANG FROM other",
         .expected = "from \"q\" since the job was queued\n"},
        {.dropped = "PAUSE q out", .kept = "GETJOB NOHANG FROM q", .expected = "the queue is paused"},
        {.dropped = "PAUSE q out", .kept = "GETJOB FROM q", .expected = "the queue is paused"},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = start_nodes(1);
        struct mockd_conn *client = connect_client(cluster, "A.w");

        send_command(cluster, client, rows[i].dropped);
        send_command(cluster, client, "ADDJOB q body 0");
        send_command(cluster, client, rows[i].kept);
        const struct log_event *addjob = find_event(cluster, FILTER(EVENT_REQUEST, "ADDJOB"));

        assert_contains(explain_from(cluster, addjob, ALL_JOBS), rows[i].expected);
    }
}

TEST_NO_FIXTURE(down_node_is_not_blamed_during_pause_that_predates_log)
{
    struct mockd *cluster = start_nodes(2);
    struct mockd_conn *producer = connect_client(cluster, "A.p");

    send_command(cluster, producer, "PAUSE q out");
    send_command(cluster, producer, "ADDJOB q body 0 REPLICATE 1");
    send_command(cluster, connect_client(cluster, "B.w"), "GETJOB FROM q");
    advance(cluster, 1 * SECONDS);
    run_passing_steps(cluster, "crash B");
    const struct log_event *addjob = find_event(cluster, FILTER(EVENT_REQUEST, "ADDJOB"));

    assert_contains(explain_from(cluster, addjob, ALL_JOBS),
                    "no single cause was identified; already paused: PAUSE out on A;");
}

TEST_NO_FIXTURE(promptly_acked_job_has_no_diagnosis)
{
    struct mockd *cluster = start_nodes(1);
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    send_command(cluster, worker, "ADDJOB q body 0\r\nGETJOB FROM q");
    const char *id = get_job_id(cluster);

    send_command(cluster, worker, formatted("ACKJOB %s", id));
    assert_string_equal(explain(cluster, id), "");

    /* Once the ADDJOB is dropped from the log, an earlier delivery cannot be ruled out. */
    assert_string_equal(explain_from(cluster, find_event(cluster, FILTER(EVENT_REQUEST, "GETJOB")), id),
                        formatted("unknown %s: the job may predate the log\n", id));
}

/* Returns the diagnoses as if every event had been dropped from the log. */
static const char *explain_without_events(const struct mockd *cluster, const char *id)
{
    size_t count;
    const struct log_event *events = log_events(&cluster->log, &count);

    return explain_from(cluster, events + count, id);
}

TEST_NO_FIXTURE(evicted_job_is_listed_from_ledger)
{
    static const struct {
        const char *requests;
        const char *step;
        const char *kind;
        const char *facts;
    } rows[] = {
        {"ADDJOB q x 0\r\n", "wait 1s", "leftover", "the job is queued on A, and was never received"},
        {"ADDJOB q x 0\r\nGETJOB FROM q\r\n", "wait 1s", "leftover",
         "the job is not queued on any node, and was received once"},
        {"ADDJOB q x 0 TTL 2\r\n", "wait 5s", "lost",
         "the job has no copy left (expired), and was never received"},
        {"CONFIG SET appendonly yes\r\nCONFIG SET appendfsync always\r\nADDJOB q x 0\r\n", "crash A",
         "leftover", "the job is in the append-only file of a node that is down, and was never received"},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = start_nodes(1);

        run_client(cluster, "A.w", rows[i].requests);
        const char *id = get_job_id(cluster);

        run_passing_steps(cluster, rows[i].step);
        const char *expected = formatted("%s %s in queue \"q\": %s; the cause may predate the log\n",
                                         rows[i].kind, id, rows[i].facts);

        assert_string_equal(explain_without_events(cluster, ALL_JOBS), expected);
        assert_string_equal(explain_without_events(cluster, id), expected);
    }
}

TEST_WITH(evicted_duplicate_is_listed_from_ledger, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    assert_matches(explain_without_events(cluster, ALL_JOBS),
                   "duplicate D-*: the job was delivered 2 times; *\n"
                   "leftover D-*, and was received 2 times; *\n");
}

TEST(pruned_lost_jobs_are_counted, struct mockd *cluster)
{
    enum { JOBS = LEDGER_LOST_JOBS_KEPT + 3 };
    struct mockd_conn *producer = connect_client(cluster, "A.shop");

    cluster->ledger->closed_jobs_max = 1;
    for (int i = 0; i < JOBS; i++)
        send_command(cluster, producer, "ADDJOB q x 0 REPLICATE 1 TTL 1");
    advance(cluster, 5 * SECONDS);

    assert_contains(explain(cluster, ALL_JOBS),
                    formatted("the whole run has lost=%d and duplicates=0\n", JOBS));
}

/* ---- Job diagnoses ---- */

TEST_WITH(explain_fails_for_unknown_job, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    char *id = get_job_id(cluster);
    char *node_prefix = id + strlen("D-");
    struct diagnosis_list out = {0};

    node_prefix[0] = node_prefix[0] == 'a' ? 'b' : 'a';
    assert_false(why_explain_job(cluster, bytes_of(id), &out));
}

/* The HTML report highlights the events that a diagnosis cites (see diagnosis.js). */
TEST_WITH(diagnosis_lists_supporting_events, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    struct diagnosis_list out = {0};
    struct buffer requeue_citation = {0};
    const struct job_history history = {.citations = &requeue_citation};

    history_cite(&history, find_event(cluster, FILTER(EVENT_JOB, "queued", .by = "RETRY")));
    why_explain_jobs(cluster, &out);

    assert_contains(text_after(take_diagnoses(&out, DIAGNOSIS_FORMAT_LOG), ", so B requeued it\nevents"),
                    formatted("%s advice=no-ack\n", take_text(&requeue_citation)));
}

TEST_WITH(diagnosis_check_requires_exact_match, set_up_duplicate, TEAR_DOWN, struct mockd *cluster)
{
    static const char *const near_misses[] = {
        "lost \"A.worker did not acknowledge the job within RETRY 2 s, so B requeued it\"",
        "duplicate \"A.worker did not acknowledge the job within RETRY 3 s, so B requeued it\"",
        "duplicate \"A.worker did not acknowledge the job within RETRY 2 s\"",
        "duplicate \"A.worker did not acknowledge the job within RETRY 2 s, so B requeued it twice\"",
    };
    const char *diagnosis = "A.worker did not acknowledge the job within RETRY 2 s, so B requeued it";
    const char *id = get_job_id(cluster);

    run_passing_steps(cluster, formatted("check why %s duplicate \"%s\"", id, diagnosis));
    FOR_EACH_ROW (i, near_misses)
        assert_contains(get_failure(cluster, formatted("check why %s %s", id, near_misses[i])), diagnosis);
}

TEST_NO_FIXTURE(diagnosis_check_fails_without_diagnosis)
{
    static const struct mockd_options options[] = {{.on_event = ignore_event}, {.on_event = NULL}};

    FOR_EACH_ROW (i, options) {
        struct mockd *cluster = create_cluster(&options[i]);

        run_failing_steps(cluster, "check why D-unknown lost expired");
    }
}

TEST_NO_FIXTURE(lists_longest_held_job_of_each_queue)
{
    struct mockd *cluster = start_nodes(1);

    mockd_close(run_client(cluster, "A.mail", "ADDJOB mail x 0\r\nGETJOB FROM mail\r\n"));
    mockd_close(run_client(cluster, "A.busy", "ADDJOB mail y 0\r\nGETJOB FROM mail\r\n"));
    mockd_close(run_client(cluster, "A.sms", "ADDJOB sms z 0\r\nGETJOB FROM sms\r\n"));
    const char *diagnoses = explain(cluster, ALL_JOBS);

    assert_contains(diagnoses, "A.mail received");
    assert_contains(diagnoses, "A.sms received");
    assert_not_contains(diagnoses, "A.busy");
}

TEST_NO_FIXTURE(redelivered_job_is_left_over_only_if_held_past_retry)
{
    static const struct {
        const char *fault; /* injected before the redelivery */
        bool sends_nack;
        int64_t wait_us; /* after the redelivery */
        bool is_left_over;
    } rows[] = {
        {.wait_us = 5 * SECONDS, .is_left_over = false},
        {.wait_us = 5 * SECONDS + 1 * MILLISECONDS, .is_left_over = true},
        {.sends_nack = true, .wait_us = 6 * SECONDS, .is_left_over = false},
        {.fault = "fault A on GETJOB : execute-then reset", .wait_us = 6 * SECONDS, .is_left_over = false},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 1, .on_event = ignore_event});
        struct mockd_conn *worker = connect_client(cluster, "A.w");

        send_text(worker, "ADDJOB mail x 0 RETRY 5\r\nGETJOB FROM mail\r\n");
        advance(cluster, 6 * SECONDS);

        if (rows[i].fault != NULL)
            run_passing_steps(cluster, rows[i].fault);
        send_text(worker, "GETJOB FROM mail\r\n");
        advance(cluster, 0);
        if (rows[i].sends_nack)
            send_text(worker, formatted("NACK %s\r\n", get_job_id(cluster)));
        advance(cluster, rows[i].wait_us);

        assert_contains(explain(cluster, ALL_JOBS), "duplicate D-");
        assert_int_equal(strstr(explain(cluster, ALL_JOBS), "leftover D-") != NULL, rows[i].is_left_over);
        assert_int_equal(mockd_free(cluster), 0); /* fails unless the fault was triggered */
    }
}

TEST(diagnosis_omits_connection_fault_that_missed_job, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("fault A on QLEN optional : close", "fault A on ADDJOB : delay 1ms"));
    run_client(cluster, "A.shop", "ADDJOB mail tea 0 REPLICATE 1\r\n");
    run_client(cluster, "A.admin", "DEBUG FLUSHALL\r\n");

    assert_contains(
        explain(cluster, ALL_JOBS),
        "; active faults: fault A on ADDJOB : delay 1ms; timeline since the job's first logged event: ");
}

/* Sends GETJOB to a frozen node, and then a successful one to A, where a job is later left over. Returns the
 * first connection. A scenario would not replay, because a recording omits a request that no node has read.
 */
static struct mockd_conn *leave_job_after_failover(struct mockd *cluster)
{
    run_passing_steps(cluster, "freeze B");
    struct mockd_conn *unanswered = run_client(cluster, "B.w", "GETJOB FROM mail\r\n");

    run_client(cluster, "A.w", "GETJOB NOHANG FROM mail\r\n");
    run_client(cluster, "A.shop", "ADDJOB mail tea 0 REPLICATE 1\r\n");
    return unanswered;
}

TEST(getjob_on_frozen_node_is_blamed_while_client_waits, struct mockd *cluster)
{
    leave_job_after_failover(cluster);
    assert_contains(explain(cluster, ALL_JOBS), "when B.w sent GETJOB, B was frozen");
}

TEST(getjob_on_frozen_node_is_not_blamed_once_client_has_left, struct mockd *cluster)
{
    mockd_close(leave_job_after_failover(cluster));
    assert_contains(explain(cluster, ALL_JOBS), "no client has requested jobs");
}

/* The job does not count as lost, because the producer never received its ID. */
TEST(unconfirmed_job_is_not_reported_lost, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A.shop on ADDJOB : execute-then close");
    run_client(cluster, "A.shop", "ADDJOB mail tea 5000 REPLICATE 1\r\n");
    run_passing_steps(cluster, "crash A");

    assert_string_equal(explain(cluster, ALL_JOBS), "");
    assert_null(mockd_unfinished(cluster, NULL)); /* the fault was triggered */
}

/* Whether the reply arrives does not follow from the fault's action. */
TEST_NO_FIXTURE(job_is_reported_lost_only_if_its_reply_is_cut)
{
    static const struct {
        const char *step;
        bool is_lost;
    } cases[] = {
        {"fault A.w on GETJOB : truncate 10", .is_lost = true},
        {"fault A.w on GETJOB : truncate 1000", .is_lost = false},
        {"fault A.w on GETJOB : dribble 1000 every 1h", .is_lost = false},
        {"fault A.w on GETJOB : delay 1h", .is_lost = false},
        {"fault A.w on GETJOB : crash A", .is_lost = true},
        {"fault A.w on GETJOB : crash B", .is_lost = false},
    };

    FOR_EACH_ROW (i, cases) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 3, .on_event = ignore_event});

        run_passing_steps(cluster, cases[i].step);
        run_client(cluster, "A.w", "ADDJOB mail x 0 REPLICATE 1 RETRY 0\r\nGETJOB FROM mail\r\n");

        assert_int_equal(bytes_has_prefix(bytes_of(explain(cluster, ALL_JOBS)), "lost "), cases[i].is_lost);
        assert_int_equal(mockd_free(cluster), 0);
    }
}

TEST_NO_FIXTURE(lost_jobs_are_reported_after_many_others_have_completed)
{
    enum { LOST_JOBS = 7 };
    struct mockd *cluster = create_cluster(&(struct mockd_options){.on_event = ignore_event});

    /* The ledger has just enough room for the lost jobs, so the completed ones must not displace them. */
    cluster->ledger->closed_jobs_max = LOST_JOBS - LEDGER_LOST_JOBS_KEPT;
    run_passing_steps(cluster, formatted("produce A queue=expired count=%d ttl=1s", LOST_JOBS));
    advance(cluster, 5 * SECONDS);
    run_passing_steps(cluster,
                      LINES("produce A queue=mail count=10", "consume A queue=mail count=10", "drain mail"));
    advance(cluster, 1 * SECONDS);

    assert_matches(explain(cluster, ALL_JOBS), repeated("lost *\n", LOST_JOBS));
}

/* ---- Timelines ---- */

#define MISSING_ACK "no node received an acknowledgment"

enum { PAST_RETRY_US = 3 * SECONDS }; /* for the job that deliver_job adds */

/* Returns the connection to A that has fetched a new job. Whatever a test then does on A, the partition makes
 * B requeue the job, and the skew makes the diagnosis a timeline. */
static struct mockd_conn *deliver_job(struct mockd *cluster)
{
    struct mockd_conn *worker = connect_client(cluster, "A.w");

    send_command(cluster, worker, "ADDJOB q body 0 RETRY 2");
    send_command(cluster, worker, "GETJOB FROM q");
    run_passing_steps(cluster, LINES("partition A | B | C", "skew C +1ms"));
    return worker;
}

static const char *redeliver_job(struct mockd *cluster)
{
    advance(cluster, PAST_RETRY_US);
    run_client(cluster, "B.w", "GETJOB FROM q\r\n");

    assert_matches(explain(cluster, ALL_JOBS), "duplicate *: no single cause**");
    return explain(cluster, ALL_JOBS);
}

TEST_NO_FIXTURE(timeline_omits_missing_ack_if_worker_responded)
{
    static const struct {
        const char *step;
        const char *command;
    } rows[] = {
        {"", "ACKJOB"}, {"", "FASTACK"},        {"", "WORKING"},
        {"", "NACK"},   {"freeze A", "ACKJOB"}, {"fault A on ACKJOB : close", "ACKJOB"},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = start_nodes(3);
        struct mockd_conn *worker = deliver_job(cluster);

        run_passing_steps(cluster, rows[i].step);
        send_command(cluster, worker, formatted("%s %s", rows[i].command, get_job_id(cluster)));

        assert_null(strstr(redeliver_job(cluster), MISSING_ACK));
    }
}

TEST(timeline_omits_missing_ack_if_late_ack_was_refused, struct mockd *cluster)
{
    deliver_job(cluster);
    const char *ack = formatted("ACKJOB %s\r\n", get_job_id(cluster));

    advance(cluster, PAST_RETRY_US);
    run_passing_steps(cluster, "refuse A");
    mockd_record_refused(cluster, "A.pool", ack, strlen(ack));

    assert_null(strstr(redeliver_job(cluster), MISSING_ACK));
}

TEST(timeline_omits_missing_ack_if_ack_waits_behind_getjob, struct mockd *cluster)
{
    struct mockd_conn *worker = deliver_job(cluster);

    send_command(cluster, worker, "GETJOB FROM other");
    send_command(cluster, worker, formatted("ACKJOB %s", get_job_id(cluster)));

    assert_null(strstr(redeliver_job(cluster), MISSING_ACK));
}

TEST(timeline_omits_missing_ack_if_worker_never_received_job, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A on GETJOB : execute-then close");
    deliver_job(cluster);

    assert_null(strstr(redeliver_job(cluster), MISSING_ACK));
}

TEST(timeline_omits_missing_ack_if_log_is_incomplete, struct mockd *cluster)
{
    deliver_job(cluster);
    assert_contains(redeliver_job(cluster), MISSING_ACK);

    const struct log_event *after_addjob = find_event(cluster, FILTER(EVENT_REQUEST, "ADDJOB")) + 1;
    const char *diagnosis = explain_from(cluster, after_addjob, ALL_JOBS);

    assert_contains(diagnosis, "no single cause");
    assert_null(strstr(diagnosis, MISSING_ACK));
}

TEST(timeline_reports_missing_ack_if_ack_followed_requeue, struct mockd *cluster)
{
    struct mockd_conn *worker = deliver_job(cluster);

    advance(cluster, PAST_RETRY_US);
    send_command(cluster, worker, formatted("ACKJOB %s", get_job_id(cluster)));

    assert_contains(redeliver_job(cluster), MISSING_ACK);
}

TEST_NO_FIXTURE(keep_log_enables_diagnoses_without_callback)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.keep_log = true});

    send_command(cluster, connect_client(cluster, "A.w"), "ADDJOB q body 0");

    assert_contains(explain(cluster, get_job_id(cluster)), "the job is queued on A");
}

/* ---- Growth ---- */

/* Returns the number of events that the rules search to diagnose the oldest job. */
static size_t measure_history(const struct mockd *cluster)
{
    const struct job_event_group *job;
    const struct job_events *events = job_events_get_for_job(cluster, bytes_of(get_job_id(cluster)), &job);
    struct buffer history = {0};
    const struct log_event *end;
    const struct log_event *first = job_events_collect(events, job, &history, &end);
    size_t count = (size_t)(end - first);

    buffer_fini(&history);
    return count;
}

static void inject_unrelated_faults(struct mockd *cluster)
{
    for (int i = 0; i < 100; i++)
        run_passing_steps(cluster, "link B->C delay=1ms for 1ms\nfreeze B for 1ms\nwait 2ms");
}

TEST(history_does_not_grow_with_unrelated_faults, struct mockd *cluster)
{
    send_command(cluster, connect_client(cluster, "A.w"), "ADDJOB q body 0 REPLICATE 1");
    inject_unrelated_faults(cluster);
    size_t size = measure_history(cluster);

    inject_unrelated_faults(cluster);
    assert_int_equal(measure_history(cluster), size);
}

/* ---- Ending the log ---- */

static void count_lines(void *ctx, const char *line)
{
    ++*(int *)ctx;
}

TEST_NO_FIXTURE(no_events_are_logged_after_log_ends)
{
    int lines = 0;
    struct mockd *cluster = mockd_new(&(struct mockd_options){.on_event = count_lines, .event_ctx = &lines});

    send_command(cluster, connect_client(cluster, "A.w"), "ADDJOB q body 0");
    int final_lines = lines + 2; /* the leftover job's diagnosis and the events it cites */

    mockd_end_log(cluster);
    assert_int_equal(lines, final_lines);

    run_passing_steps(cluster, "crash A");
    mockd_free(cluster);
    assert_int_equal(lines, final_lines);
}

static void append_line(void *ctx, const char *line)
{
    buffer_printf(ctx, "%s\n", line);
}

/* The HTML report takes its notes from the log. */
TEST_NO_FIXTURE(log_ends_with_note_about_job_that_was_never_added)
{
    struct buffer log = {0};
    struct mockd *cluster = mockd_new(&(struct mockd_options){.on_event = append_line, .event_ctx = &log});

    run_passing_steps(cluster, "fault A.shop on ADDJOB : close");
    run_client(cluster, "A.shop", "ADDJOB mail tea 0\r\n");
    mockd_free(cluster);

    assert_contains(take_text(&log), "why note A.shop: ADDJOB mail \"tea\" never succeeded");
}

RUN_TESTS
