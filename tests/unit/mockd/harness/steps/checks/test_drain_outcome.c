/* SPDX-License-Identifier: MIT */
/* Tests which jobs `drain` and `settle` wait for, and what they report, when mockd_step runs them. */
#define SET_UP set_up_with_log

#include "tests/support/job_script.h"
#include "tests/support/wildcard.h"

/* A failed step adds a diagnosis only if the event log is enabled. */
static void set_up_with_log(void **state)
{
    set_up(state);

    struct fixture *f = *state;

    f->options.on_event = ignore_event;
}

/* The next three functions run `script` on a new cluster, and then check how and when `step` ends. */
static void assert_passes_at_once(struct fixture *f, const char *script, const char *step)
{
    start_new_cluster(f, script);
    int64_t start_us = mockd_now_us(f->cluster);

    run_passing_steps(f->cluster, step);
    assert_int_equal(mockd_now_us(f->cluster), start_us);
}

static void assert_fails_at_once(struct fixture *f, const char *script, const char *step, const char *failure)
{
    start_new_cluster(f, script);
    int64_t start_us = mockd_now_us(f->cluster);

    assert_starts_with(get_failure(f->cluster, step), failure);
    assert_int_equal(mockd_now_us(f->cluster), start_us);
}

static void assert_times_out(struct fixture *f, const char *script, const char *step, const char *failure)
{
    start_new_cluster(f, script);
    int timeout_s = atoi(text_after(step, "within "));
    int64_t deadline_us = mockd_now_us(f->cluster) + timeout_s * SECONDS;

    assert_starts_with(get_failure(f->cluster, step), failure);
    assert_int_equal(mockd_now_us(f->cluster), deadline_us);
}

/* ---- Outstanding jobs ---- */

TEST(drain_passes_once_jobs_are_completed, struct fixture *f)
{
    assert_passes_at_once(f, LINES(ADD_RETRY_0, FETCH_ON_A), "drain within 9s");
    assert_passes_at_once(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, "freeze B", "A> ACKJOB $id"),
                          "drain within 9s");
}

TEST(only_exact_count_excuses_empty_queue, struct fixture *f)
{
    const char *one_job = LINES(ADD_RETRY_0, FETCH_ON_A);

    assert_passes_at_once(f, one_job, "drain q other added=1 within 9s");
    assert_times_out(f, one_job, "drain q other added=1..2 within 9s", "none");
    assert_times_out(f, one_job, "drain q other added=2 within 9s",
                     "1 added, of which 0 outstanding; no successful ADDJOB to queue other");
}

TEST(drain_fails_unless_each_queue_had_a_job, struct fixture *f)
{
    assert_fails_at_once(f, "wait 1s", "drain within 9s", "none");
    assert_fails_at_once(f, ADD_TWO_COPIES, "drain other within 9s", "none");
    assert_fails_at_once(f, ADD_TWO_COPIES, "drain q other within 9s", "none");
    assert_fails_at_once(f, LINES("fault A on ADDJOB : execute-then crash here", ADD_ONE_COPY),
                         "drain q within 9s", "none");
}

TEST(drain_waits_for_outstanding_jobs, struct fixture *f)
{
    assert_times_out(f, ADD_TWO_COPIES, "drain within 9s",
                     "1 outstanding; first job: <id> in queue q: the job is queued on A");
    assert_times_out(f, LINES(ADD_TWO_COPIES, FETCH_ON_A), "drain q q within 2s",
                     "1 outstanding; first job: <id> in queue q: ");
    assert_times_out(f, LINES(ADD_TWO_COPIES, ADD_TWO_COPIES, ADD_TWO_COPIES, ADD_TWO_COPIES),
                     "drain within 1s", "4 outstanding; first job: <id> in queue q: ");
    assert_times_out(f, ADD_ONE_COPY " DELAY 60", "drain within 9s", "1 outstanding; ");
    assert_times_out(f, LINES("A> ADDJOB p body 0", "A> DELJOB $id", "B> DELJOB $id", ADD_TWO_COPIES),
                     "drain p q within 9s", "1 outstanding; ");
}

TEST(drain_reports_repeated_deliveries_without_ack, struct fixture *f)
{
    assert_times_out(f, LINES(ADD_ONE_COPY, FETCH_ON_A, WAIT_FOR_RETRY, FETCH_ON_A), "drain within 1s",
                     "1 outstanding; first job: <id> in queue q (received 2 times, "
                     "no ACKJOB executed); earlier redelivery: ");
    assert_times_out(f, LINES(ADD_ONE_COPY, FETCH_ON_A, "A> NACK $id", FETCH_ON_A, "A> NACK $id"),
                     "drain within 1s",
                     "1 outstanding; "
                     "first job: <id> in queue q (received 2 times, 2 NACKs, no ACKJOB executed)");
}

TEST_WITH(drain_names_node_of_job_without_diagnosis, set_up, tear_down, struct fixture *f)
{
    assert_times_out(
        f, LINES(ADD_ONE_COPY, FETCH_ON_A, WAIT_FOR_RETRY, FETCH_ON_A), "drain within 1s",
        "1 outstanding; first job: <id> in queue q (on A; received 2 times, no ACKJOB executed)");
}

TEST(drain_does_not_blame_worker_for_lost_reply_or_ack, struct fixture *f)
{
    assert_times_out(
        f, LINES(ADD_ONE_COPY, "fault A on GETJOB : truncate 5", FETCH_ON_A, WAIT_FOR_RETRY, FETCH_ON_A),
        "drain within 1s", "1 outstanding; first job: <id> in queue q; earlier redelivery: ");
    assert_times_out(
        f, LINES(ADD_ONE_COPY, FETCH_ON_A, "partition A | B", "B> ACKJOB $id", WAIT_FOR_RETRY, FETCH_ON_A),
        "drain within 1s", "1 outstanding; first job: <id> in queue q; earlier redelivery: ");
}

TEST(drain_waits_until_every_copy_is_deleted, struct fixture *f)
{
    assert_times_out(f, LINES(ADD_TWO_COPIES, FETCH_ON_A, "A> DELJOB $id"), "drain within 1s",
                     "1 outstanding; ");
    assert_passes_at_once(f, LINES(ADD_TWO_COPIES, "A> ADDJOB p body 0", "A> DELJOB $id", "B> DELJOB $id"),
                          "drain p within 9s");
}

TEST(drain_ignores_older_job_of_other_queue, struct fixture *f)
{
    assert_times_out(f, LINES("B> ADDJOB p body 0", ADD_TWO_COPIES), "drain q within 1s",
                     "1 outstanding; first job: <id> in queue q: the job is queued on A");
    assert_fails_at_once(f, LINES("B> ADDJOB p body 0 REPLICATE 1 TTL 2", "wait 4s", ADD_ONE_COPY, "crash A"),
                         "drain q",
                         "1 lost; first job: <id> in queue q (discarded): the only replica was on A");
}

TEST(drain_lists_up_to_four_of_its_queues_with_jobs_in_reported_state, struct fixture *f)
{
    assert_times_out(
        f, LINES(ADD_TO("a"), ADD_TO("a"), ADD_TO("b"), ADD_TO("c"), ADD_TO("d"), ADD_RETRY_0, FETCH_ON_A),
        "drain within 1s",
        "5 outstanding (2 in queue a, 1 in queue b, 1 in queue c, 1 in queue d); "
        "first job: <id> in queue a");
    assert_times_out(f, LINES(ADD_TO("a"), ADD_TO("b"), ADD_TO("c"), ADD_TO("d"), ADD_TO("e")),
                     "drain within 1s",
                     "5 outstanding (1 in queue a, 1 in queue b, 1 in queue c, 1 in queue d, ...); ");
    assert_times_out(f, LINES(ADD_TO("mail"), ADD_TO("push"), ADD_TO("sms"), ADD_TO("sms")),
                     "drain mail sms within 1s", "3 outstanding (1 in queue mail, 2 in queue sms); ");
    assert_fails_at_once(f, LINES(ADD_TWO_COPIES, ADD_TO("a"), ADD_TO("b"), "crash A"), "drain",
                         "2 lost (1 in queue a, 1 in queue b); first job: <id> in queue a (discarded): ");
}

TEST(drain_waits_for_producer, struct fixture *f)
{
    assert_times_out(f, "produce A queue=q count=2 every=1h", "drain within 9s", "still running");
    assert_times_out(f, LINES("produce A queue=q count=2 every=1h", "crash A"), "drain within 9s",
                     "still waiting for A, which is down");
}

TEST(producer_on_crashed_node_gets_remedy, struct fixture *f)
{
    start_new_cluster(f, LINES("produce A queue=q count=2 every=1h", "crash A"));
    assert_contains(get_failure(f->cluster, "drain"), "with `for`, or add the jobs before the fault");
}

/* The producer sends ADDJOB after 0, 4 and 8 seconds. */
TEST(drain_reports_progress_of_producer, struct fixture *f)
{
    start_new_cluster(f, "produce A queue=q count=7 every=4s");
    assert_contains(get_failure(f->cluster, "drain within 9s"), " 3 of 7 jobs");
}

TEST(drain_reports_requests_behind_blocked_getjob, struct fixture *f)
{
    static const struct {
        const char *requests;
        const char *step;
    } cases[] = {
        {"ADDJOB mail x 0\r\nGETJOB FROM sms\r\nGETJOB FROM mail\r\n", "drain mail"},
        {"GETJOB FROM mail\r\nADDJOB mail x 0\r\n", "drain mail"},
        {"ADDJOB mail x 0\r\nGETJOB FROM sms\r\nADDJOB mail y 0\r\n", "drain mail added=2"},
    };

    f->options = (struct mockd_options){.on_event = ignore_event};
    FOR_EACH_ROW (i, cases) {
        start_new_cluster(f, "");
        send_text(connect_client(f->cluster, "A.idle"), "GETJOB FROM push\r\n");
        send_text(connect_client(f->cluster, "A.shared"), cases[i].requests);
        advance(f->cluster, 1 * SECONDS);

        assert_contains(get_failure(f->cluster, cases[i].step), "A.shared has sent requests that wait");
    }
}

/* ---- Lost jobs ---- */

TEST(drain_reports_how_job_was_lost, struct fixture *f)
{
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, "crash A"), "drain within 9s",
                         "1 lost; first job: <id> in queue q (discarded): the only replica was on A");
    assert_fails_at_once(f, LINES("A> ADDJOB q body 0 REPLICATE 1 TTL 2", "wait 4s"), "drain within 9s",
                         "1 lost; first job: <id> in queue q (expired)");
    assert_fails_at_once(f, LINES(ADD_RETRY_0, "fault A on GETJOB : truncate 3", FETCH_ON_A), "drain",
                         "1 lost; first job: <id> in queue q (reply-destroyed)");
    assert_fails_at_once(f, LINES(ADD_RETRY_0, "drop A->B YOURJOBS", FETCH_ON_B), "drain",
                         "1 lost; first job: <id> in queue q (in-transit)");
}

TEST(drain_reports_loss_regardless_of_other_jobs, struct fixture *f)
{
    assert_fails_at_once(f, LINES("B> ADDJOB q body 0 REPLICATE 1", ADD_TWO_COPIES, "crash B"),
                         "drain within 9s", "1 lost; ");
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, "crash A", "B> ADDJOB p body 0 REPLICATE 1", "B> ACKJOB $id"),
                         "drain q p", "1 lost; ");
}

/* A loss in one queue can be the reason why another never had a job, unless it was expected. */
TEST(drain_reports_unexpected_loss_before_unused_queue, struct fixture *f)
{
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, "crash A"), "drain q unused within 9s",
                         "1 lost; first job: <id> in queue q (discarded)");
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, "crash A"), "drain q unused lost=1 within 9s", "none");
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, "crash A"), "drain unused within 9s", "none");
}

TEST(drain_waits_for_lost_job_that_worker_could_acknowledge, struct fixture *f)
{
    assert_times_out(f, LINES(ADD_ONE_COPY, FETCH_ON_A, "crash A"), "drain within 9s", "1 lost; ");
}

TEST(drain_requires_expected_losses_and_completion_of_other_jobs, struct fixture *f)
{
    assert_passes_at_once(f, LINES(ADD_ONE_COPY, "crash A"), "drain q lost=1 within 9s");
    assert_passes_at_once(f, LINES(ADD_ONE_COPY, FETCH_ON_A, "crash A"), "drain lost=1 within 9s");
    assert_passes_at_once(f, LINES(ADD_RETRY_0, FETCH_ON_A), "drain lost=0..1 within 9s");
    assert_fails_at_once(f, LINES(ADD_RETRY_0, FETCH_ON_A), "drain lost=1 within 9s", "0 lost");
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, ADD_ONE_COPY, "crash A"), "drain lost=1 within 9s",
                         "2 lost; ");
    assert_times_out(f, LINES(ADD_ONE_COPY, ADD_TWO_COPIES, "crash A"), "drain lost=1 within 9s",
                     "1 outstanding; ");
}

/* Adds a job to `mail`, runs `consumer_steps` and waits until the job has expired. It then counts as lost,
 * unless a consumer goes on to acknowledge it. */
static void start_with_expired_job(struct fixture *f, const char *consumer_steps)
{
    f->options = (struct mockd_options){.nodes = 1, .allow_unfinished = true};
    start_new_cluster(f, LINES("produce A queue=mail ttl=5s", consumer_steps, "wait 10s"));
}

TEST(drain_waits_for_consumer_that_will_acknowledge_lost_job, struct fixture *f)
{
    start_with_expired_job(f, "consume A queue=mail takes=20s");
    assert_contains(get_failure(f->cluster, "drain mail lost=1"), "0 lost");

    /* This consumer takes longer than the default timeout. */
    start_with_expired_job(f, "consume A queue=mail takes=1h");
    assert_contains(get_failure(f->cluster, "drain mail lost=1"), "still processing 1");
}

TEST(drain_ignores_consumer_that_will_not_acknowledge_lost_job, struct fixture *f)
{
    const char *const consumers[] = {
        LINES("consume A queue=mail takes=10m ack=no"),
        LINES("consume A queue=mail takes=10m", "after 1s crash A"),
        LINES("produce A queue=sms ttl=5s", "consume A queue=sms takes=10m"),
    };

    FOR_EACH_ROW (i, consumers) {
        start_with_expired_job(f, consumers[i]);
        run_passing_steps(f->cluster, "drain mail lost=1 within 0s");
    }
}

/* ---- The number of added jobs ---- */

TEST(drain_accepts_expected_number_of_jobs_but_no_more, struct fixture *f)
{
    assert_passes_at_once(f, LINES(ADD_RETRY_0, FETCH_ON_A), "drain added=1 within 9s");
    assert_fails_at_once(f, LINES(ADD_RETRY_0, FETCH_ON_A, ADD_RETRY_0, FETCH_ON_A),
                         "drain added=1 within 9s", "2 added");
    assert_times_out(f, LINES(ADD_RETRY_0, FETCH_ON_A, ADD_TWO_COPIES), "drain added=1 within 9s",
                     "2 added, of which 1 outstanding");
}

TEST(drain_waits_for_missing_jobs_unless_loss_has_failed_it, struct fixture *f)
{
    assert_times_out(f, "wait 1s", "drain added=1 within 9s", "0 added");
    assert_times_out(f, LINES(ADD_RETRY_0, FETCH_ON_A), "drain added=2 within 9s",
                     "1 added, of which 0 outstanding");
    assert_times_out(f, LINES(ADD_RETRY_0, FETCH_ON_A), "drain lost=1 added=2 within 9s", "1 added");
    assert_fails_at_once(f, LINES(ADD_ONE_COPY, "crash A"), "drain added=2 within 9s", "1 lost; ");
}

/* Completes a job in `q`, and then runs the step `produce` together with a consumer of queue `p`. */
static void start_with_producer(struct fixture *f, const char *produce)
{
    start_new_cluster(f, LINES(ADD_RETRY_0, FETCH_ON_A, produce, "consume B queue=p", "wait 1s"));
}

TEST_WITH(produce_that_added_nothing_fails_later_checks, set_up, tear_down, struct fixture *f)
{
    static const char *const checks[] = {"drain q", "settle", "check guarantees"};

    FOR_EACH_ROW (i, checks) {
        start_with_producer(f, "produce A queue=p attempts=3 replicate=2");
        run_passing_steps(f->cluster, checks[i]);

        /* Two nodes reject every ADDJOB with REPLICATE 3. */
        start_with_producer(f, "produce A queue=p attempts=3 replicate=3");
        run_failing_steps(f->cluster, checks[i]);
    }
}

/* ---- settle ---- */

/* Completes a job in queue `p`, and then runs `script`. */
static void start_with_p_settled(struct fixture *f, const char *script)
{
    start_new_cluster(f, LINES("A> ADDJOB p body 0 REPLICATE 1 RETRY 0", "A> GETJOB FROM p", script));
}

TEST_WITH(settle_waits_for_queued_job_only_in_named_queues, set_up, tear_down, struct fixture *f)
{
    start_with_p_settled(f, ADD_TWO_COPIES);
    run_passing_steps(f->cluster, "settle p within 0s");

    start_with_p_settled(f, ADD_TWO_COPIES);
    assert_string_equal(get_failure(f->cluster, "settle p q within 1s"),
                        "1 outstanding; first job: <id> in queue q (on A)");
}

TEST_WITH(settle_waits_for_job_in_flight_only_in_named_queues, set_up, tear_down, struct fixture *f)
{
    const char *hold_job_in_flight = LINES("hold A->B only=YOURJOBS", ADD_RETRY_0, FETCH_ON_B);

    start_with_p_settled(f, hold_job_in_flight);
    run_passing_steps(f->cluster, "settle p within 0s");

    start_with_p_settled(f, hold_job_in_flight);
    assert_string_equal(get_failure(f->cluster, "settle q within 0s"),
                        "a job in queue q is in flight between nodes");
}

TEST_WITH(settle_fails_if_named_queue_had_no_job, set_up, tear_down, struct fixture *f)
{
    start_with_p_settled(f, "");
    assert_matches(get_failure(f->cluster, "settle p q"), "none. *omit it*added=N*");
}

TEST_WITH(settle_waits_for_background_clients_of_other_queues, set_up, tear_down, struct fixture *f)
{
    start_with_p_settled(f, "produce A queue=q count=2 every=1h");
    assert_starts_with(get_failure(f->cluster, "settle p"), "still running");

    start_with_p_settled(f, LINES("consume A queue=q takes=1h", ADD_TWO_COPIES));
    assert_starts_with(get_failure(f->cluster, "settle p"), "still working");
}

/* A does not know that B has kept a replica of the imported job, so B requeues it after every ACKJOB. The
 * consumer gets it with A's NEEDJOBS at 12 s, so the step ends between that ACKJOB and the next requeue. */
TEST(settle_diagnoses_acknowledged_job, struct fixture *f)
{
    start_new_cluster(f, LINES(ADD_ONE_COPY, FETCH_ON_B, "A> ACKJOB $id", "consume A queue=q"));
    assert_matches(get_failure(f->cluster, "settle q within 13s"),
                   "<id> in queue q is active on B*A did not notify B*");
}

/* With the default RETRY, the step times out before the job is requeued, so there is no diagnosis yet. */
TEST(settle_explains_replica_that_missed_ack, struct fixture *f)
{
    start_new_cluster(f, LINES("produce A queue=q replicate=1", "consume B queue=q"));
    assert_matches(get_failure(f->cluster, "settle q within 1m"),
                   "* in queue q is active on A: a client acknowledged the job, but*moved between nodes");
}

TEST_WITH(settle_does_not_extend_explicit_timeout_for_ack, set_up, tear_down, struct fixture *f)
{
    start_new_cluster(
        f, LINES("produce A queue=q retry=1h", "wait 1s", "crash B", "consume A queue=q", "wait 260s"));
    assert_matches(get_failure(f->cluster, "settle within 1m"), "* in queue q is acked on *");
}

/* Acknowledging an unknown job creates a dummy ACK, which belongs to no queue. */
TEST_WITH(settle_reports_dummy_ack_without_queue, set_up, tear_down, struct fixture *f)
{
    start_new_cluster(f, "hold A->B only=SETACK");
    run_request(f, "A> ACKJOB D-01234567-0123456789abcdefghijklmn-05a1");
    assert_string_equal(get_failure(f->cluster, "settle within 0s"), "<id> is acked on A");
}

/* A dequeued RETRY 0 job is outstanding, but does not fail `settle`, because it is never delivered. */
TEST_WITH(settle_names_job_that_blocks_it, set_up, tear_down, struct fixture *f)
{
    start_new_cluster(f,
                      LINES("A> ADDJOB parked body 0 REPLICATE 1 RETRY 0", "A> DEQUEUE $id", ADD_TWO_COPIES));
    assert_matches(get_failure(f->cluster, "settle within 1s"),
                   "2 outstanding *; first job: <id> in queue q (on A)");
}

RUN_TESTS
