/* SPDX-License-Identifier: MIT */
/* Tests how `drain` explains a timeout. */
#define SET_UP set_up_lone_node

#include "tests/support/control_fixture.h"

/* The clock redelivers an abandoned job after each handler timeout, so this falls within the fourth attempt.
 */
#define FOURTH_ATTEMPT_US (3 * HANDLER_TIMEOUT_US + 3 * SECONDS)

/* A step with this timeout fails just before a worker finishes BUSY_SECONDS of work. */
enum { BUSY_SECONDS = 6 };
#define WHILE_BUSY_US (BUSY_SECONDS * SECONDS - 500 * MILLISECONDS)

/* A step with this timeout fails before a hold is old enough to be given up on. */
#define YOUNG_HOLD_US (400 * MILLISECONDS)

static void assert_not_blamed(const char *failure, const char *suspect)
{
    assert_contains(failure, " outstanding");
    assert_not_contains(failure, suspect);
}

#define POLL_INTERVAL_US (100 * MILLISECONDS)

/* Waits for a job from `mail`, but only until the pending step's reply is due. */
static void await_redelivery(struct fixture *f, struct conn *worker)
{
    send_line(worker, "GETJOB FROM mail");
    while (f->real_us < f->reply_due_at_us) {
        run_loop(f, POLL_INTERVAL_US);
        if (has_reply(worker)) {
            receive_reply(worker);
            return;
        }
    }
}

/* Returns the failure of `drain mail` while `worker` abandons every delivery. */
static const char *drain_while_worker_abandons(struct fixture *f, struct conn *worker)
{
    start_step(f, "drain mail", FOURTH_ATTEMPT_US);
    while (f->real_us < f->reply_due_at_us)
        await_redelivery(f, worker);
    return await_failure(f);
}

/* Returns the failure of `drain mail` while A.w answers every delivery of a job with "COMMAND ID". */
static const char *drain_while_worker_sends(struct fixture *f, const char *command)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    start_step(f, "drain mail", FOURTH_ATTEMPT_US);
    while (f->real_us < f->reply_due_at_us) {
        query(worker, formatted("%s %s", command, id));
        await_redelivery(f, worker);
    }
    return await_failure(f);
}

/* ---- Held jobs ---- */

TEST_WITH(drain_names_only_client_that_holds_drained_job, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *mail_worker = new_client(f, "B.mail");

    hold_job(new_client(f, "A.sms"), "sms");
    add_job(mail_worker, "mail");
    assert_not_blamed(run_failing_step(f, "drain mail", 1 * SECONDS), "acknowledged");

    fetch_job(mail_worker, "mail");

    const char *failure = run_failing_step(f, "drain mail", 1 * SECONDS);

    assert_matches(failure, "*1 outstanding: B.mail has not acknowledged D-* in queue mail*");
}

TEST_WITH(drain_gives_remedies_first, set_up_auto_clock, tear_down, struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "RETRY 100");

    assert_matches(
        run_failing_step(f, "drain mail", 30 * SECONDS),
        "-FAILED If *set the cluster option handler_timeout*`within`. Expected * D-*RETRY elapses in 70 s");
}

TEST(drain_recommends_lower_handler_timeout, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");

    assert_contains(run_failing_step(f, "drain mail", 1 * SECONDS),
                    "lower the cluster option handler_timeout");
}

TEST_WITH(drain_names_holder_whose_node_has_crashed, set_up_auto_clock, tear_down, struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 2");
    assert_ok(f->control, "crash A");
    send_blocking(new_client(f, "B.w"), "GETJOB FROM mail");

    assert_matches(run_failing_step(f, "drain mail", YOUNG_HOLD_US),
                   "*handler_timeout*A.w has not acknowledged*; `crash A` has not ended");
}

TEST_WITH(drain_recommends_failover_if_holder_has_not_returned, set_up_auto_clock, tear_down,
          struct fixture *f)
{
    hold_job_with(new_client(f, "A.w"), "mail", "REPLICATE 2");
    assert_ok(f->control, "crash A");

    const char *failure = run_failing_step(f, "drain mail", YOUNG_HOLD_US);

    assert_matches(failure, "-FAILED Check that the worker switches*A.w has not acknowledged*");
    assert_not_contains(failure, "handler_timeout");
}

TEST_WITH(drain_does_not_recommend_failover_from_healthy_node, set_up_auto_clock, tear_down,
          struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    assert_ok(f->control, "crash B");

    assert_matches(run_failing_step(f, "drain mail", YOUNG_HOLD_US), "-FAILED If the job was abandoned*");
}

TEST_WITH(drain_does_not_recommend_shortening_recurring_fault, set_up_auto_clock, tear_down,
          struct fixture *f)
{
    add_job_with(new_client(f, "A"), "mail", "DELAY 600");
    assert_ok(f->control, "fault B on GETJOB always : crash here for 2m");
    send_line(new_client(f, "B.w"), "GETJOB FROM mail");

    const char *failure = run_failing_step(f, "drain mail", 30 * SECONDS);

    assert_contains(failure, "lasts another");
    assert_not_contains(failure, "Shorten");
}

TEST_WITH(drain_gives_remedies_for_lost_ackjob, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    assert_ok(f->control, "fault A on ACKJOB : close");
    send_line(worker, formatted("ACKJOB %s", hold_job(worker, "mail")));

    assert_matches(run_failing_step(f, "drain mail", YOUNG_HOLD_US),
                   "*handler_timeout*did not execute the request*");
}

TEST_WITH(drain_gives_remaining_time_of_fault, set_up_auto_clock, tear_down, struct fixture *f)
{
    add_job_with(new_client(f, "A"), "mail", "DELAY 600");
    assert_ok(f->control, "crash B for 2m");

    const char *failure = run_failing_step(f, "drain mail", 30 * SECONDS);

    assert_matches(failure, "*`advance`*`crash B for 2m` lasts another 90 s*");
    assert_not_contains(failure, "has not ended");
}

TEST_WITH(drain_does_not_blame_client_for_withheld_redelivery, set_up_manual_clock, tear_down,
          struct fixture *f)
{
    hold_job_with(new_client(f, "A.first"), "mail", "RETRY 10 REPLICATE 1");
    assert_int_equal(mockd_step(f->cluster, "wait 11s\nfault A on GETJOB : late", NULL), 0);
    send_blocking(new_client(f, "A.second"), "GETJOB FROM mail");

    const char *failure = run_failing_step(f, "drain mail", 20 * SECONDS);

    assert_contains(failure, "1 outstanding");
    assert_not_contains(failure, "A.second has not acknowledged");
}

/* RETRY never elapses on its own with the manual clock. */
TEST_WITH(drain_recommends_advance_on_manual_clock, set_up_manual_clock, tear_down, struct fixture *f)
{
    hold_job(new_client(f, "A.w"), "mail");
    assert_contains(run_failing_step(f, "drain mail", 1 * SECONDS), "`advance`");
}

TEST_WITH(drain_names_holder_that_has_disconnected, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    disconnect(worker);

    assert_contains(run_failing_step(f, "drain mail", YOUNG_HOLD_US), "A.w has not acknowledged");
}

TEST_WITH(drain_blames_deljob_rather_than_worker, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    apply_to_job(worker, "DELJOB", hold_job(worker, "mail"));

    const char *failure = run_failing_step(f, "drain mail", 1 * SECONDS);

    assert_contains(failure, "A.w sent DELJOB");
    assert_not_contains(failure, "not acknowledged");
}

TEST_WITH(drain_blames_deljob_rather_than_attempts, set_up_handler_timeout, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    apply_to_job(worker, "DELJOB", hold_job(worker, "mail"));

    const char *failure = drain_while_worker_abandons(f, worker);

    assert_contains(failure, "A.w sent DELJOB");
    assert_not_contains(failure, "attempts");
}

TEST(drain_counts_attempts, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");

    const char *failure = drain_while_worker_abandons(f, worker);

    assert_contains(failure, "in queue mail has had 4 attempts");
    assert_contains(failure, "handler_timeout");
    assert_not_contains(failure, "handler_timeout="); /* a C test cannot use that syntax */
}

/* NACK requeues the job at once, so the handler timeout is not to blame. */
TEST(drain_counts_nacked_attempts, struct fixture *f)
{
    /* The worker fetches the job before the step, at its start, and after each interval until its timeout. */
    const int attempts = 2 + FOURTH_ATTEMPT_US / POLL_INTERVAL_US;
    const char *failure = drain_while_worker_sends(f, "NACK");

    assert_contains(failure, formatted("has had %d attempts", attempts));
    assert_not_contains(failure, "handler_timeout");
}

TEST_WITH(drain_does_not_blame_attempts_for_hang, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    apply_to_job(worker, "NACK", id);
    assert_string_equal(fetch_job(worker, "mail"), id);

    assert_contains(run_failing_step(f, "drain mail", 4 * HANDLER_TIMEOUT_US),
                    "1 outstanding: A.w has not acknowledged");
}

/* The handler of `mail` has failed once, and the clock would redeliver its job if `sms` had a worker. */
TEST(drain_names_held_job_and_unread_queues, struct fixture *f)
{
    static const char *const unread_queues[] = {"sms", "sms", "a", "a", "b", "c", "d"};
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    FOR_EACH_ROW (i, unread_queues)
        add_job(worker, unread_queues[i]);
    send_blocking(worker, "GETJOB FROM mail");

    assert_matches(query_and_wait(f->control, "drain within 4s", 4500 * MILLISECONDS),
                   "*A.w has not acknowledged D-* in queue mail; *GETJOB* in queue sms; *"
                   "also outstanding: D-* in queue a, D-* in queue b, D-* in queue c, ...");
}

TEST_WITH(drain_names_hung_job_first_and_once, set_up_auto_clock, tear_down, struct fixture *f)
{
    add_job(new_client(f, "A"), "low");
    hold_job(new_client(f, "A.w"), "high");

    const char *failure = run_failing_step(f, "drain", HANDLER_TIMEOUT_US + 1 * SECONDS);

    assert_matches(failure,
                   "*outstanding: A.w has not acknowledged D-* in queue high; *GETJOB* in queue low");
    assert_not_contains(failure, "also outstanding");
}

/* A `consume` step does not depend on real time, so advice for a live worker would not help. */
TEST(drain_diagnoses_job_of_consume_step, struct fixture *f)
{
    assert_ok(f->control, "produce A queue=mail");
    assert_ok(f->control, "consume A queue=mail ack=no");

    assert_contains(run_failing_step(f, "drain", 1 * SECONDS), "1 outstanding; first job: D-");
}

/* ---- Backlogs ---- */

/* Fetches a job and holds it for the rest of `duration_us`. Returns its ID. */
static const char *work_on_next_job(struct conn *worker, const char *queues, int64_t duration_us)
{
    return parse_fetched_id(query_and_wait(worker, formatted("GETJOB FROM %s", queues), duration_us));
}

TEST(drain_recognizes_backlog_until_worker_hangs, struct fixture *f)
{
    enum { JOBS = 11 };
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    for (int added = 1; added < JOBS; added++)
        add_job(worker, "mail");
    assert_starts_with(query(worker, "ACKJOB x"), "-BADID"); /* an old error, which is not to blame */

    start_step(f, "drain mail", WHILE_BUSY_US);
    for (int i = 0; i < BUSY_SECONDS; i++) {
        apply_to_job(worker, "ACKJOB", id);
        id = work_on_next_job(worker, "mail", 1 * SECONDS);
    }
    assert_contains(receive_reply(f->control), formatted("(%d of %d jobs completed)", BUSY_SECONDS, JOBS));

    assert_contains(run_failing_step(f, "drain mail", 2 * SECONDS), "A.w has not acknowledged");
}

/* The handler always fails, and retries by adding a delayed copy of its job. */
TEST(drain_recognizes_endless_backoff, struct fixture *f)
{
    enum { RETRIES = BUSY_SECONDS };
    struct conn *worker = new_client(f, "A.w");
    const char *id = hold_job(worker, "mail");

    start_step(f, "drain mail", WHILE_BUSY_US);
    for (int i = 0; i < RETRIES; i++) {
        add_job_with(worker, "mail", "DELAY 1");
        apply_to_job(worker, "ACKJOB", id);
        id = work_on_next_job(worker, "mail", 1 * SECONDS);
    }

    assert_contains(receive_reply(f->control), formatted("(%d of %d jobs completed)", RETRIES, RETRIES + 1));
}

/* Fills the queue `busy` with `backlog_us` of work. Returns the failure of `drain` while a worker processes
 * `worker_queues` for up to BUSY_SECONDS. */
static const char *drain_backlog(struct fixture *f, int64_t backlog_us, const char *worker_queues)
{
    const int64_t job_us = 500 * MILLISECONDS;
    const int64_t job_count = backlog_us / job_us;
    const int64_t end_at_us = f->real_us + BUSY_SECONDS * SECONDS;
    struct conn *worker = new_client(f, "A.busy");

    for (int i = 0; i < job_count; i++)
        add_job(worker, "busy");

    start_step(f, "drain", WHILE_BUSY_US);
    for (int i = 0; i < job_count && f->real_us < end_at_us; i++)
        apply_to_job(worker, "ACKJOB", work_on_next_job(worker, worker_queues, job_us));
    run_loop(f, end_at_us - f->real_us);
    return receive_reply(f->control);
}

/* Asserts that `drain` reports the progress of `busy`, and names the job in `other` without a cause. */
static void assert_named_after_backlog(struct fixture *f, const char *id, const char *worker_queues)
{
    const char *failure = drain_backlog(f, 2 * WHILE_BUSY_US, worker_queues);

    assert_contains(failure, "outstanding: queue busy has completed a job");
    assert_string_equal(text_after(failure, "also outstanding: "), formatted("%s in queue other", id));
}

TEST(drain_names_unread_job_despite_backlog, struct fixture *f)
{
    const char *id = add_job(new_client(f, "A"), "other");

    assert_named_after_backlog(f, id, "busy");
}

TEST(drain_does_not_blame_low_priority, struct fixture *f)
{
    const char *id = add_job(new_client(f, "A"), "other");

    assert_named_after_backlog(f, id, "busy other");
}

TEST(drain_does_not_blame_delay_ahead_of_backlog, struct fixture *f)
{
    const char *id = add_job_with(new_client(f, "A"), "other", "DELAY 600");

    assert_named_after_backlog(f, id, "other busy");
}

TEST(drain_does_not_report_progress_of_finished_queue, struct fixture *f)
{
    add_job(new_client(f, "A"), "other");

    const char *failure = drain_backlog(f, WHILE_BUSY_US - 1 * SECONDS, "busy");

    assert_contains(failure, "1 outstanding");
    assert_not_contains(failure, "has completed a job");
}

/* One worker serves many queues, and has just moved on from one that it finished. */
TEST(drain_reports_progress_across_queues, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");
    const char *first_id = hold_job(worker, "first");

    add_job(worker, "second");
    add_job(worker, "third");

    start_step(f, "drain", 4 * SECONDS);
    assert_step_blocks_for(f, 3 * SECONDS);
    apply_to_job(worker, "ACKJOB", first_id);
    apply_to_job(worker, "ACKJOB", fetch_job(worker, "second"));
    fetch_job(worker, "third");

    assert_contains(await_failure(f), "queue second has completed a job");
}

TEST(drain_does_not_count_failing_job_as_progress, struct fixture *f)
{
    struct conn *mail_worker = new_client(f, "A.w");
    struct conn *sms_worker = new_client(f, "A.sms");

    apply_to_job(mail_worker, "NACK", hold_job(mail_worker, "mail"));
    add_job(mail_worker, "mail");

    start_step(f, "drain", 4 * SECONDS);
    assert_step_blocks_for(f, 3 * SECONDS);
    apply_to_job(sms_worker, "ACKJOB", hold_job(sms_worker, "sms"));
    fetch_job(mail_worker, "mail");

    assert_contains(await_failure(f), "in queue mail has had 2 attempts");
}

/* ---- Failed requests ---- */

TEST(drain_does_not_blame_worker_for_lost_reply, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    assert_ok(f->control, "fault A on GETJOB : execute-then hang");
    add_job(worker, "mail");
    send_blocking(worker, "GETJOB FROM mail");

    assert_contains(run_failing_step(f, "drain", 1 * SECONDS), "did not reach A.w");
}

TEST(drain_names_fault_that_intercepts_ackjob, struct fixture *f)
{
    assert_ok(f->control, "fault A on ACKJOB always : error -NO");

    assert_contains(drain_while_worker_sends(f, "ACKJOB"),
                    "in queue mail: A.w sent ACKJOB, but A did not execute the request (fault A on ACKJOB");
}

TEST(drain_quotes_rejected_ackjob, struct fixture *f)
{
    const char *failure = drain_while_worker_sends(f, "ACKJOB mail");

    assert_contains(failure, "in queue mail: A.w sent ACKJOB, but A rejected the request (-BADID");
}

TEST_WITH(drain_quotes_malformed_ackjob_separately, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *mail_worker = new_client(f, "A.mail");
    struct conn *sms_worker = new_client(f, "A.sms");

    hold_job(mail_worker, "mail");
    hold_job(sms_worker, "sms");
    assert_starts_with(query(sms_worker, "ACKJOB body"), "-BADID");

    const char *failure = run_failing_step(f, "drain mail", 1 * SECONDS);

    assert_contains(failure, "1 outstanding: A.mail has not acknowledged");
    assert_contains(failure, "; also, A.sms sent ACKJOB, but A rejected the request (-BADID");
}

TEST_WITH(drain_ignores_rejected_ackjob_of_other_job, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *mail_worker = new_client(f, "A.mail");
    struct conn *sms_worker = new_client(f, "A.sms");
    const char *sms_id;

    hold_job(mail_worker, "mail");
    sms_id = hold_job(sms_worker, "sms");
    assert_ok(mail_worker, "CONFIG SET requirepass secret");
    assert_starts_with(query(sms_worker, formatted("ACKJOB %s", sms_id)), "-NOAUTH");

    assert_not_blamed(run_failing_step(f, "drain mail", 1 * SECONDS), "-NOAUTH");
    assert_contains(run_failing_step(f, "drain sms", 1 * SECONDS), "-NOAUTH");
}

TEST_WITH(drain_quotes_rejected_getjob_until_one_succeeds, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_job(worker, "mail");
    add_job(worker, "sms");
    assert_starts_with(query(worker, "GETJOB mail"), "-ERR"); /* FROM is missing */

    assert_contains(run_failing_step(f, "drain mail", 1 * SECONDS),
                    "in queue mail: A.w sent GETJOB, but A rejected the request (-ERR");
    assert_not_blamed(run_failing_step(f, "drain sms", 1 * SECONDS), "rejected");

    fetch_job(worker, "mail");
    assert_not_blamed(run_failing_step(f, "drain mail", 1 * SECONDS), "rejected");
}

TEST_WITH(drain_names_only_faults_that_were_hit_and_have_not_ended, set_up_auto_clock, tear_down,
          struct fixture *f)
{
    const char *ongoing = "refuse A for 2m";
    const char *expired = "freeze A for 1s";
    const char *repeating = "fault A on PING always : error -NO";
    const char *used_up = "fault A on TIME : error -NO";
    const char *never_hit = "fault A on QLEN : error -NO";
    const char *faults[] = {ongoing, expired, repeating, used_up, never_hit};
    struct conn *client = new_client(f, "A.w");

    add_job(client, "mail");
    FOR_EACH_ROW (i, faults)
        assert_ok(f->control, faults[i]);
    run_loop(f, 2 * SECONDS); /* outlasts the freeze */
    assert_query(client, "PING", "-NO");
    assert_query(client, "TIME", "-NO");

    const char *failure = run_failing_step(f, "drain mail", 10 * SECONDS);

    assert_contains(failure, ongoing);
    assert_contains(failure, repeating);
    assert_not_contains(failure, expired);
    assert_not_contains(failure, used_up);
    assert_not_contains(failure, never_hit);
}

/* ---- Other queues that prevent a skip ---- */

TEST_WITH(drain_names_queue_without_worker, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    add_job_with(worker, "mail", "DELAY 600");
    add_job(worker, "dead");
    send_blocking(worker, "GETJOB FROM mail");

    assert_matches(run_failing_step(f, "drain", 1 * SECONDS),
                   "*worker is running*GETJOB for D-* in queue dead;*");
}

TEST_WITH(drain_recommends_failover_for_queue_without_worker, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *producer = new_client(f, "B");

    add_job_with(producer, "mail", "DELAY 600");
    add_job(producer, "sms");
    assert_ok(f->control, "crash A");

    assert_matches(run_failing_step(f, "drain", 1 * SECONDS),
                   "*worker switches*GETJOB for D-* in queue sms;*");
}

/* The older of the two queued jobs has a worker, which a partition keeps from it. */
TEST_WITH(drain_does_not_overlook_blocked_worker, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *producer = new_client(f, "A");

    add_job_with(producer, "mail", "DELAY 600");
    add_job(producer, "sms");
    add_job(producer, "dead");
    assert_ok(f->control, "partition A | B");
    send_blocking(new_client(f, "B.sms"), "GETJOB FROM sms");

    assert_matches(run_failing_step(f, "drain", 1 * SECONDS),
                   "*worker is running*GETJOB for D-* in queue dead;*");
}

TEST_WITH(drain_names_worker_of_other_queue_that_prevents_skip, set_up_auto_clock, tear_down,
          struct fixture *f)
{
    struct conn *sms_worker = new_client(f, "A.sms");

    hold_job(sms_worker, "sms");
    add_job_with(sms_worker, "mail", "DELAY 100");

    assert_matches(run_failing_step(f, "drain mail", YOUNG_HOLD_US),
                   "*A.sms has not acknowledged D-* in queue sms*");
}

TEST_WITH(drain_names_expiring_job_that_prevents_skip, set_up_auto_clock, tear_down, struct fixture *f)
{
    struct conn *producer = new_client(f, "A.w");

    add_job_with(producer, "mail", "DELAY 100");
    add_job_with(producer, "audit", "TTL 600");

    assert_contains(run_failing_step(f, "drain mail", 4 * HANDLER_TIMEOUT_US), "in queue audit");
}

/* The worker has abandoned its job, so the expiring job is all that prevents a skip. */
TEST_WITH(drain_does_not_blame_idle_worker, set_up_handler_timeout, tear_down, struct fixture *f)
{
    struct conn *worker = new_client(f, "A.w");

    hold_job(worker, "mail");
    add_job_with(worker, "audit", "TTL 600");
    send_blocking(worker, "GETJOB FROM mail");

    assert_contains(run_failing_step(f, "drain mail", 4 * HANDLER_TIMEOUT_US), "in queue audit");
}

RUN_TESTS
