/* SPDX-License-Identifier: MIT */
/* Tests the job states and totals that the control port reports, and the ledger behind them. */
#include "mockd/base/lang/value.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "mockd/harness/control/control.h"
#include "mockd/harness/control/queries.h"
#include "mockd/harness/steps/step.h"
#include "mockd/model/node/node.h"
#include "mockd/model/node/replication.h"
#include "tests/support/job_script.h"

struct job_status {
    const char *state;
    const char *node;
    int deliveries;
    int nacks;
};

#define STATUS(...) ((struct job_status){.state = __VA_ARGS__})

/* Returns a RESP reply in scenario syntax, with its job IDs masked. */
static const char *format_reply(struct bytes reply)
{
    struct buffer text = {0};

    reply_print(reply, NULL, &text);
    return mask_job_ids(take_text(&text));
}

/* Runs `script` on a new cluster, and asserts that `jobs` then lists one job, with the expected status. */
static void assert_job_after(struct fixture *f, const char *script, struct job_status expected)
{
    start_new_cluster(f, script);

    struct control *control = control_new(f->cluster, &f->options, NULL);
    struct mockd_conn *conn = control_connect(control);
    const char *expected_reply =
        formatted("[[\"id\", \"<id>\", \"queue\", \"q\", \"body\", \"body\", \"state\", \"%s\", "
                  "\"node\", \"%s\", \"deliveries\", %d, \"nacks\", %d]]",
                  expected.state, expected.node, expected.deliveries, expected.nacks);

    send_text(conn, "jobs\r\n");
    advance(f->cluster, 0);
    assert_string_equal(format_reply(bytes_of(receive_text(conn))), expected_reply);

    mockd_close(conn);
    control_free(control);
}

/* ---- Job states ---- */

TEST(job_is_outstanding_until_acknowledged, struct fixture *f)
{
    assert_job_after(f, ADD_TWO_COPIES, STATUS("outstanding", .node = "A"));
    assert_job_after(f, ADD_ONE_COPY " DELAY 60", STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES(ADD_TWO_COPIES, FETCH_ON_A),
                     STATUS("outstanding", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, "A> NACK $id"),
                     STATUS("outstanding", .node = "A", .deliveries = 1, .nacks = 1));
    assert_job_after(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, WAIT_FOR_RETRY, FETCH_ON_A),
                     STATUS("outstanding", .node = "A", .deliveries = 2));
    assert_job_after(f, LINES(ADD_TWO_COPIES, "A> DEQUEUE $id"), STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, "A> ACKJOB $id"),
                     STATUS("completed", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(ADD_ONE_COPY, "B> FASTACK $id"), STATUS("completed", .node = "A"));
}

/* DELJOB affects only the node that receives it. */
TEST(job_counts_as_deleted_only_if_deljob_removes_last_copy, struct fixture *f)
{
    assert_job_after(f, LINES(ADD_TWO_COPIES, "A> DELJOB $id"), STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES(ADD_TWO_COPIES, "A> DELJOB $id", "B> DELJOB $id"),
                     STATUS("deleted", .node = "A"));
    assert_job_after(f, LINES(ADD_TWO_COPIES, "A> DELJOB $id", "crash B"), STATUS("lost", .node = "A"));
    assert_job_after(f, LINES(ADD_TWO_COPIES, "crash B", "A> DELJOB $id"), STATUS("deleted", .node = "A"));
}

TEST(node_that_queued_job_last_is_reported, struct fixture *f)
{
    assert_job_after(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, "crash A", WAIT_FOR_RETRY),
                     STATUS("outstanding", .node = "B", .deliveries = 1));
    assert_job_after(f, LINES(ADD_TWO_COPIES, "crash A", WAIT_FOR_RETRY, FETCH_ON_B),
                     STATUS("outstanding", .node = "B", .deliveries = 1));
    assert_job_after(f, LINES("A> ADDJOB q body 0 RETRY 5", "partition A | B", WAIT_FOR_RETRY),
                     STATUS("outstanding", .node = "B"));
    assert_job_after(f, LINES("B> ADDJOB q body 0 RETRY 5", "partition A | B", WAIT_FOR_RETRY),
                     STATUS("outstanding", .node = "A"));
}

TEST(missed_ack_makes_job_outstanding_only_while_it_is_requeued, struct fixture *f)
{
    const char *b_misses_ack = LINES(ADD_TWO_COPIES, FETCH_ON_A, "partition A | B", "A> ACKJOB $id");
    const char *b_misses_fastack = LINES(ADD_TWO_COPIES, FETCH_ON_A, "partition A | B", "A> FASTACK $id");

    assert_job_after(f, b_misses_ack, STATUS("completed", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(b_misses_ack, "crash B"), STATUS("completed", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(b_misses_ack, WAIT_FOR_RETRY),
                     STATUS("outstanding", .node = "B", .deliveries = 1));
    assert_job_after(f, LINES(b_misses_ack, WAIT_FOR_RETRY, "heal", "wait 1s"),
                     STATUS("completed", .node = "B", .deliveries = 1));
    assert_job_after(f, LINES(b_misses_fastack, WAIT_FOR_RETRY, "heal", "wait 1s"),
                     STATUS("completed", .node = "B", .deliveries = 1));
}

TEST(job_is_lost_with_its_only_copy, struct fixture *f)
{
    assert_job_after(f, LINES(ADD_ONE_COPY, "crash A"), STATUS("lost", .node = "A"));
    assert_job_after(f, LINES(ADD_ONE_COPY, "A> DEBUG FLUSHALL"), STATUS("lost", .node = "A"));
    assert_job_after(f, LINES(ADD_ONE_COPY, FETCH_ON_A, "crash A"),
                     STATUS("lost", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(ADD_RETRY_0, "crash A"), STATUS("lost", .node = "A"));
    assert_job_after(f, LINES(ADD_RETRY_0, "drop A->B YOURJOBS", FETCH_ON_B), STATUS("lost", .node = "A"));
}

TEST(ack_completes_lost_job_only_if_it_was_delivered, struct fixture *f)
{
    assert_job_after(f, LINES(ADD_ONE_COPY, FETCH_ON_A, "crash A", "B> ACKJOB $id"),
                     STATUS("completed", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(ADD_ONE_COPY, "crash A", "B> ACKJOB $id"), STATUS("lost", .node = "A"));
}

TEST(expired_job_is_lost, struct fixture *f)
{
    assert_job_after(f, LINES("A> ADDJOB q body 0 REPLICATE 1 TTL 2 RETRY 1", "wait 4s"),
                     STATUS("lost", .node = "A"));
    assert_job_after(f, LINES("A> ADDJOB q body 0 TTL 9 RETRY 8", FETCH_ON_A, "wait 12s"),
                     STATUS("lost", .node = "A", .deliveries = 1));
}

TEST(copy_in_aof_counts_while_it_could_be_delivered, struct fixture *f)
{
    assert_job_after(f, LINES(ENABLE_AOF, ADD_ONE_COPY, "crash A"), STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES(ADD_ONE_COPY, ENABLE_AOF, "crash A"), STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES(ENABLE_AOF, ADD_RETRY_0, "crash A"), STATUS("lost", .node = "A"));

    /* Without CONFIG REWRITE, the node restarts with appendonly disabled. */
    assert_job_after(f, LINES(ENABLE_AOF, ADD_ONE_COPY, "crash A", "restart A"), STATUS("lost", .node = "A"));
}

TEST(copy_in_message_counts_until_receiver_crashes, struct fixture *f)
{
    assert_job_after(f, LINES("hold A->B only=REPLJOB", ADD_TWO_COPIES " ASYNC", "crash A"),
                     STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES("hold A->B only=REPLJOB", ADD_TWO_COPIES " ASYNC", "crash A", "crash B"),
                     STATUS("lost", .node = "A"));
}

TEST(delivered_retry_0_job_needs_no_ack, struct fixture *f)
{
    assert_job_after(f, LINES(ADD_RETRY_0, FETCH_ON_A), STATUS("completed", .node = "A", .deliveries = 1));
    assert_job_after(f, LINES(ADD_RETRY_0, FETCH_ON_A, "crash A"),
                     STATUS("completed", .node = "A", .deliveries = 1));
}

TEST(state_of_retry_0_job_depends_on_getjob_reply, struct fixture *f)
{
    static const struct {
        const char *fault_action;
        struct job_status status;
    } cases[] = {
        /* The client receives the whole reply. */
        {"truncate 1000", {.state = "completed", .node = "A", .deliveries = 1}},
        {"dribble 30 every 10ms", {.state = "completed", .node = "A", .deliveries = 1}},

        /* The client receives only part of the reply before the connection closes. */
        {"dribble 30 every 1s", {.state = "lost", .node = "A", .deliveries = 1}},
        {"truncate 60", {.state = "lost", .node = "A", .deliveries = 1}},

        /* The node dequeues the job, but never replies. */
        {"execute-then reset", {.state = "lost", .node = "A", .deliveries = 1}},
        {"execute-then hang", {.state = "lost", .node = "A", .deliveries = 1}},
        {"execute-then no-reply", {.state = "lost", .node = "A", .deliveries = 1}},
        {"execute-then crash here", {.state = "lost", .node = "A", .deliveries = 1}},

        /* The node does not execute the GETJOB. */
        {"reset", {.state = "outstanding", .node = "A", .deliveries = 0}},
    };

    FOR_EACH_ROW (i, cases) {
        const char *fault = formatted("fault A on GETJOB : %s", cases[i].fault_action);

        assert_job_after(f, LINES(ADD_RETRY_0, fault, FETCH_ON_A), cases[i].status);
    }
}

/* B's confirmation is lost, so the client disconnects before ADDJOB replies. A then deletes the job, but B
 * keeps its replica because the DELJOB message is dropped. */
TEST(replica_of_failed_addjob_can_be_lost_only_after_delivery, struct fixture *f)
{
    const char *faults = LINES("link B->A loss=100%", "drop A->B DELJOB");

    assert_job_after(f, LINES(faults, ADD_TWO_COPIES), STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES(faults, ADD_TWO_COPIES, WAIT_FOR_RETRY, FETCH_ON_B, "crash B"),
                     STATUS("lost", .node = "B", .deliveries = 1));
    assert_job_after(f, LINES(faults, ADD_TWO_COPIES, "crash B"), STATUS("not-added", .node = "A"));
    assert_job_after(f, LINES(faults, ADD_TWO_COPIES " TTL 7", "wait 9s"), STATUS("not-added", .node = "B"));
}

TEST(job_whose_id_was_not_returned_counts_as_added_only_if_it_survives, struct fixture *f)
{
    assert_job_after(f, LINES("link B->A loss=100%", "A> ADDJOB q body 1 REPLICATE 2", "wait 1s"),
                     STATUS("not-added", .node = "A"));
    assert_job_after(f, LINES("fault A on ADDJOB : execute-then reset", ADD_ONE_COPY),
                     STATUS("outstanding", .node = "A"));
    assert_job_after(f, LINES("fault A on ADDJOB : execute-then crash here", ADD_ONE_COPY),
                     STATUS("not-added", .node = "A"));
}

/* Creates a job for node A without an ADDJOB, so the ledger has no record of it. */
static struct job *new_unknown_job(struct mockd *cluster)
{
    struct node *node = cluster->processes[NODE_A].node;

    return job_new(node, &(struct job_id){"D-"}, JOB_ACTIVE, bytes_of("q"), bytes_of("x"));
}

/* The job was added by an earlier run or on a node in another process, so a client may well have its ID. */
TEST(job_from_file_or_peer_can_be_lost, struct fixture *f)
{
    static const enum node_event arrivals[] = {ADDED_FROM_FILE, ADDED_REPLICA, ADDED_IMPORT};

    FOR_EACH_ROW (i, arrivals) {
        start_new_cluster(f, "");
        struct job *job = new_unknown_job(f->cluster);

        job->retry_s = 5;
        job_add_replica(job, arrivals[i]);
        run_passing_steps(f->cluster, LINES("crash A", "drain q lost=1"));
    }
}

/* ---- Violations of Disque's guarantees, which only a bug in a node can cause ---- */

/* Returns node A's replica of the newest job. */
static struct job *find_replica_on_a(const struct mockd *cluster)
{
    const struct ledger_job *record = container_of(cluster->ledger->jobs.prev, struct ledger_job, in_list);

    return node_find_job(cluster->processes[NODE_A].node, &record->id);
}

TEST(loss_of_promised_replica_violates_guarantees, struct fixture *f)
{
    const char *const scripts[] = {
        LINES("A> ADDJOB q body 0 REPLICATE 3", "crash B C"),
        LINES("A> ADDJOB q body 0 REPLICATE 1 RETRY 1"),
        LINES("drop A->* REPLJOB", ADD_TWO_COPIES " ASYNC"),
        /* The crash does not excuse the loss, because the restart restores the replica. */
        LINES(ENABLE_AOF, "A> CONFIG REWRITE", ADD_ONE_COPY, "crash A", "restart A"),
        /* The flush excuses only the loss of the first job. */
        LINES(ADD_ONE_COPY, "A> DEBUG FLUSHALL", ADD_ONE_COPY),
    };

    f->options = (struct mockd_options){.nodes = 3, .config = ""};
    FOR_EACH_ROW (i, scripts) {
        start_new_cluster(f, scripts[i]);
        node_drop_job(find_replica_on_a(f->cluster), GONE_HANDED_OFF);
        assert_contains(run_failing_steps(f->cluster, "check guarantees")->message, "vanished=0");
    }
}

TEST(redelivery_after_accepted_ack_violates_guarantees, struct fixture *f)
{
    static const enum node_event acceptances[] = {MARKED_ACKED, ADDED_DUMMY_ACK};

    FOR_EACH_ROW (i, acceptances) {
        start_new_cluster(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, "A> NACK $id", FETCH_ON_A));
        struct job *replica = find_replica_on_a(f->cluster);

        /* The first acknowledgment has had just enough time to spread when the second arrives. */
        job_emit_event(replica, acceptances[i]);
        advance(f->cluster, f->cluster->options.link_delay_us + 1);
        job_emit_event(replica, acceptances[i]);

        /* The node requeues the job anyway. */
        job_enqueue(replica, QUEUED_BY_RETRY);
        run_request(f, FETCH_ON_A);

        assert_contains(run_failing_steps(f->cluster, "check guarantees")->message, "resurrected=0");
    }
}

/* A correct node never does this, so the test has to fake the second delivery. */
static void deliver_retry_0_job_twice(struct fixture *f)
{
    start_new_cluster(f, LINES(ADD_RETRY_0, FETCH_ON_A));
    struct job *replica = find_replica_on_a(f->cluster);

    replica->qtime_ms = node_now_ms(job_node(replica)); /* allow a second enqueue */
    assert_true(job_enqueue(replica, QUEUED_BY_RETRY));
    job_emit_event(replica, DELIVERED_TO_CLIENT);
}

TEST(redelivery_of_retry_0_job_violates_guarantees, struct fixture *f)
{
    deliver_retry_0_job_twice(f);

    assert_int_equal(f->cluster->ledger->findings[FINDING_AT_MOST_ONCE], 1);
    assert_int_equal(f->cluster->ledger->findings[FINDING_UNEXPECTED], 0);
    assert_contains(run_failing_steps(f->cluster, "check guarantees")->message, "at-most-once=0");
}

TEST(delivery_of_unknown_job_outranks_redelivery, struct fixture *f)
{
    deliver_retry_0_job_twice(f);
    struct job *unknown = new_unknown_job(f->cluster);

    job_emit_event(unknown, DELIVERED_TO_CLIENT);

    assert_int_equal(f->cluster->ledger->findings[FINDING_UNEXPECTED], 1);
    assert_contains(run_failing_steps(f->cluster, "check guarantees")->message, "unexpected=0");
    job_free(unknown);
}

/* ---- Totals ---- */

struct totals {
    const char *reply;   /* the reply to `totals` */
    size_t record_count; /* the number of jobs that the ledger has not pruned */
};

/* Lets 7 jobs expire and completes 20 others, with the given limit on the ledger's closed records. */
static struct totals run_workload(struct fixture *f, size_t closed_jobs_max)
{
    struct buffer reply = {0};
    size_t record_count = 0;

    start_new_cluster(f, "");
    f->cluster->ledger->closed_jobs_max = closed_jobs_max;
    run_script(f, LINES("produce A queue=q count=7 ttl=2s replicate=1", "wait 5s"));
    run_script(f, LINES("produce A queue=q count=20", "consume B queue=q count=20"));
    run_script(f, LINES("drain lost=7", "wait 1s"));

    LIST_FOR_EACH (const struct ledger_job, job, &f->cluster->ledger->jobs, in_list)
        record_count++;
    assert_true(query_totals(f->cluster, &reply, &(struct args){0}));
    free_after_test(reply.data);
    return (struct totals){.reply = format_reply(buffer_bytes(&reply)), .record_count = record_count};
}

TEST(totals_do_not_depend_on_pruning, struct fixture *f)
{
    struct totals unpruned = run_workload(f, SIZE_MAX);
    struct totals pruned = run_workload(f, 0);

    assert_int_equal(unpruned.record_count, 7 + 20);
    assert_int_equal(pruned.record_count, LEDGER_LOST_JOBS_KEPT);
    assert_string_equal(pruned.reply, unpruned.reply);
    assert_contains(pruned.reply,
                    FIELDS("created", 27, "id-returned", 27, "added", 27, "reached-client", 20, "outstanding",
                           0, "completed", 20, "deleted", 0, "not-added", 0, "lost", 7));

    /* The list of lost jobs ends with job number LEDGER_LOST_JOBS_KEPT, whose body is that number. */
    assert_contains(pruned.reply, FIELDS("body", "5", "reason", "expired", "reached-client", 0) "]]");
}

struct digests {
    uint64_t added;
    uint64_t reached;
};

/* Adds a job for each character of `bodies`, fetches the first two jobs and returns the queue's digests. */
static struct digests get_digests(struct fixture *f, const char *bodies)
{
    start_new_cluster(f, "");
    for (const char *body = bodies; *body != '\0'; body++)
        run_request(f, formatted("A> ADDJOB q %c 0", *body));
    run_script(f, LINES(FETCH_ON_A, FETCH_ON_A));

    const struct ledger_queue *queue = ledger_find_queue(f->cluster->ledger, bytes_of("q"));

    return (struct digests){.added = queue->added_digest, .reached = queue->reached_digest};
}

TEST(digests_depend_on_bodies_but_not_on_order, struct fixture *f)
{
    struct digests original = get_digests(f, "123");
    struct digests reordered = get_digests(f, "213");
    struct digests same_sum = get_digests(f, "222");

    assert_int_equal(reordered.added, original.added);
    assert_int_equal(reordered.reached, original.reached);
    assert_int_not_equal(same_sum.added, original.added);
    assert_int_not_equal(same_sum.reached, original.reached);
    assert_int_not_equal(same_sum.added, get_digests(f, "112").added); /* equal pairs must not cancel out */
}

TEST(digest_omits_job_that_was_not_added, struct fixture *f)
{
    start_new_cluster(f, LINES("fault A on ADDJOB : execute-then crash here", ADD_ONE_COPY));
    assert_int_equal(ledger_find_queue(f->cluster->ledger, bytes_of("q"))->added_digest, 0);
}

/* ---- The limit on the bodies of finished jobs ---- */

#define BODY_SIZE strlen("body") /* of the jobs in job_script.h */

typedef bool query_fn(struct mockd *cluster, struct buffer *out, struct args *args);

static const char *run_query(struct fixture *f, query_fn *query)
{
    struct buffer reply = {0};

    assert_true(query(f->cluster, &reply, &(struct args){0}));
    free_after_test(reply.data);
    return format_reply(buffer_bytes(&reply));
}

/* Like start_new_cluster, but the ledger keeps only `size_max` bytes of the bodies of finished jobs. */
static void start_with_body_limit(struct fixture *f, size_t size_max, const char *script)
{
    start_new_cluster(f, "");
    f->cluster->ledger->finished_bodies_size_max = size_max;
    run_script(f, script);
}

#define COMPLETE_JOB LINES(ADD_RETRY_0, FETCH_ON_A)
#define DELETE_JOB   LINES(ADD_ONE_COPY, "A> DELJOB $id")
#define LOSE_JOB     LINES(ADD_ONE_COPY, "A> DEBUG FLUSHALL")

/* The job counts as completed until B requeues it. */
#define HIDE_ACK_FROM_B LINES(ADD_TWO_COPIES, FETCH_ON_A, "partition A | B", "A> ACKJOB $id")

#define WITH_BODY(state)    FIELDS("queue", "q", "body", "body", "state", state)
#define WITHOUT_BODY(state) FIELDS("queue", "q", "state", state)

TEST(body_limit_is_documented_16_mb, struct fixture *f)
{
    start_new_cluster(f, "");

    assert_int_equal(f->cluster->ledger->finished_bodies_size_max, 16 * 1024 * 1024);
}

TEST(bodies_are_kept_at_limit, struct fixture *f)
{
    start_with_body_limit(f, 2 * BODY_SIZE, LINES(COMPLETE_JOB, DELETE_JOB));

    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("completed"));
    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("deleted"));
}

TEST(only_oldest_body_is_dropped_just_above_limit, struct fixture *f)
{
    start_with_body_limit(f, 2 * BODY_SIZE - 1, LINES(COMPLETE_JOB, DELETE_JOB));

    assert_contains(run_query(f, query_retained_jobs), WITHOUT_BODY("completed"));
    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("deleted"));
}

TEST(outstanding_job_keeps_body_above_limit, struct fixture *f)
{
    start_with_body_limit(f, 0, ADD_ONE_COPY);

    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("outstanding"));
}

TEST(totals_list_lost_job_without_its_dropped_body, struct fixture *f)
{
    start_with_body_limit(f, 0, LOSE_JOB);

    assert_contains(run_query(f, query_totals), FIELDS("id", "<id>", "reason", "discarded"));
}

TEST(late_ack_completes_lost_job_whose_body_was_dropped, struct fixture *f)
{
    start_with_body_limit(f, 0, LINES(ADD_ONE_COPY, FETCH_ON_A, "crash A"));
    assert_contains(run_query(f, query_retained_jobs), WITHOUT_BODY("lost"));

    run_request(f, "B> ACKJOB $id");
    assert_contains(run_query(f, query_retained_jobs), WITHOUT_BODY("completed"));
}

TEST(job_regains_dropped_body_when_it_becomes_outstanding, struct fixture *f)
{
    start_with_body_limit(f, 0, HIDE_ACK_FROM_B);
    assert_contains(run_query(f, query_retained_jobs), WITHOUT_BODY("completed"));

    run_script(f, WAIT_FOR_RETRY);
    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("outstanding"));
}

TEST(body_is_exempt_from_limit_once_its_job_is_outstanding_again, struct fixture *f)
{
    start_with_body_limit(f, BODY_SIZE, LINES(HIDE_ACK_FROM_B, WAIT_FOR_RETRY, DELETE_JOB));

    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("outstanding"));
    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("deleted"));
}

TEST(pruned_job_does_not_count_toward_limit, struct fixture *f)
{
    start_with_body_limit(f, 2 * BODY_SIZE, LOSE_JOB); /* a queue's first lost job is never pruned */
    f->cluster->ledger->closed_jobs_max = 0;
    run_script(f, LINES(DELETE_JOB, DELETE_JOB));

    assert_contains(run_query(f, query_retained_jobs), WITH_BODY("lost"));
}

RUN_TESTS
