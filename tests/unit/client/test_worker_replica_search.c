/* SPDX-License-Identifier: MIT */
/* Tests what a worker does when a node rejects a heartbeat. After -NOJOB, it searches the other nodes for a
 * replica of the job. After any other error or a failed search, it pauses and tries again. */
#include "tests/support/worker_fixture.h"

#define RETRY_US              (16 * SECONDS)
#define HEARTBEAT_INTERVAL_US (RETRY_US / 2)

/* The first pause is a sixteenth of the retry time, which is assumed to be 1 s until a node reports it. */
#define FIRST_PAUSE_US         (RETRY_US / 16)
#define UNKNOWN_RETRY_PAUSE_US (1 * SECONDS / 16)

/* Starts a worker that fetches one job from node a and leaves it pending, and then clears a's request log.
 * The worker has no room for another job, so it sends nothing but heartbeats. */
static void hold_one_job(struct worker_fixture *f)
{
    f->handler.outcome = DISQ_JOB_PENDING;
    start_connected_worker(f, .max_in_flight = 1);
    scripted_reply_job(f->a, 'a', 1);
    run_until_idle(f);
    scripted_clear_requests(f->a);
}

/* Runs the next heartbeat and any search that it starts. Returns the time until the following heartbeat. */
static int64_t run_heartbeat(struct worker_fixture *f)
{
    int64_t due_in_us = run_until_idle(f);

    assert_int_not_equal(due_in_us, DISQ_NEVER);
    scripted_advance(f->net, due_in_us);
    return run_until_idle(f);
}

/* Makes the worker send NACK for its job, without waiting for the reply. */
static void send_nack(struct worker_fixture *f)
{
    disq_worker_retry(f->worker, f->handler.last_job, /* delay_s */ 0);
    run_until(f, elapsed_us(f) + 1 * MILLISECONDS);
}

/* ---- Pauses ---- */

/* The cap bounds the traffic: a job whose heartbeats always fail costs as much as a healthy one. */
SCRIPTED_TEST(rejection_pause_doubles_up_to_half_of_retry, struct worker_fixture *f)
{
    static const int64_t pauses_s[] = {1, 2, 4, 8, 8};

    hold_one_job(f);
    scripted_reply(f->a, working_reply(RETRY_US));
    run_heartbeat(f);

    FOR_EACH_ROW (i, pauses_s) {
        scripted_reply(f->a, MISCONF_ERROR);
        assert_int_equal(run_heartbeat(f), pauses_s[i] * SECONDS);
    }
}

SCRIPTED_TEST(rejection_pause_has_no_cap_while_retry_is_unknown, struct worker_fixture *f)
{
    hold_one_job(f);

    for (int64_t pause_us = UNKNOWN_RETRY_PAUSE_US; pause_us < 1 * HOURS; pause_us *= 2) {
        scripted_reply(f->a, MISCONF_ERROR);
        assert_int_equal(run_heartbeat(f), pause_us);
    }
}

SCRIPTED_TEST(successful_heartbeat_resets_rejection_pause, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, MISCONF_ERROR);
    run_heartbeat(f);
    scripted_reply(f->a, working_reply(RETRY_US));
    run_heartbeat(f);

    scripted_reply(f->a, MISCONF_ERROR);
    assert_int_equal(run_heartbeat(f), FIRST_PAUSE_US);
}

/* ---- Searches ---- */

SCRIPTED_TEST(error_other_than_nojob_starts_no_search, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, MISCONF_ERROR);

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|");
}

SCRIPTED_TEST(failed_search_asks_each_node_once_and_is_not_repeated, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, NOJOB_ERROR);
    scripted_reply(f->c, NOJOB_ERROR);
    scripted_reply(f->a, NOJOB_ERROR);

    assert_int_equal(run_heartbeat(f), UNKNOWN_RETRY_PAUSE_US);
    assert_int_equal(run_heartbeat(f), 2 * UNKNOWN_RETRY_PAUSE_US);
    assert_request_log(f->a, "WORKING " JOB_ID(1), "WORKING " JOB_ID(1));
    assert_request_log(f->b, "HELLO", "WORKING " JOB_ID(1));
    assert_request_log(f->c, "HELLO", "WORKING " JOB_ID(1));
}

SCRIPTED_TEST(successful_heartbeat_allows_another_search, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, NOJOB_ERROR);
    scripted_reply(f->c, NOJOB_ERROR);
    run_heartbeat(f);
    scripted_reply(f->a, working_reply(RETRY_US));
    run_heartbeat(f);

    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, working_reply(RETRY_US));
    assert_int_equal(run_heartbeat(f), HEARTBEAT_INTERVAL_US);
}

SCRIPTED_TEST(later_commands_go_to_node_that_confirms_job, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, working_reply(RETRY_US));
    run_heartbeat(f);

    scripted_reply(f->b, working_reply(RETRY_US));
    run_heartbeat(f);
    send_nack(f);
    assert_request_log(f->b, "HELLO", "WORKING " JOB_ID(1), "WORKING " JOB_ID(1), "NACK " JOB_ID(1));
    assert_string_equal(scripted_requests(f->c), "");
}

/* Node b refuses the connection, so its WORKING is redirected to the home node, a. */
SCRIPTED_TEST(later_commands_go_to_node_that_confirms_redirected_request, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_refuse(f->b, /* is_late */ false);
    scripted_reply(f->a, working_reply(RETRY_US));
    run_heartbeat(f);

    scripted_accept(f->b);
    run_until(f, 5 * SECONDS); /* lets b's reconnect backoff expire */
    send_nack(f);
    assert_contains(scripted_requests(f->a), "NACK " JOB_ID(1) "|");
}

SCRIPTED_TEST(nack_during_search_goes_to_delivering_node, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_no_reply(f->b);
    run_until(f, 1 * SECONDS);
    assert_request_log(f->b, "HELLO", "WORKING " JOB_ID(1));

    send_nack(f);
    assert_contains(scripted_requests(f->a), "NACK " JOB_ID(1) "|");
}

/* Node a is down during one heartbeat, which b confirms in its place. */
SCRIPTED_TEST(route_is_kept_if_no_heartbeat_is_rejected, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_refuse(f->a, /* is_late */ false);
    scripted_reply(f->b, working_reply(RETRY_US));
    assert_int_equal(run_heartbeat(f), HEARTBEAT_INTERVAL_US);

    scripted_accept(f->a);
    run_until(f, 5 * SECONDS); /* lets a's reconnect backoff expire */
    send_nack(f);
    assert_contains(scripted_requests(f->a), "NACK " JOB_ID(1) "|");
}

SCRIPTED_TEST(search_continues_after_error_reply, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, MISCONF_ERROR);
    scripted_reply(f->c, working_reply(RETRY_US));

    assert_int_equal(run_heartbeat(f), HEARTBEAT_INTERVAL_US);
    assert_request_log(f->c, "HELLO", "WORKING " JOB_ID(1));
}

/* The search starts at 500 ms, and gives b 1.5 s to complete its handshake. The WORKING for b is then
 * redirected to the home node, a. */
SCRIPTED_TEST(search_continues_after_frozen_node, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_freeze(f->b);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->c, working_reply(RETRY_US));

    assert_int_equal(run_heartbeat(f), HEARTBEAT_INTERVAL_US);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 b:1|2.000 c:1|");
}

/* Node b completes its handshake but never answers the WORKING, which times out after 1.5 s. */
SCRIPTED_TEST(search_continues_after_timeout, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_no_reply(f->b);
    scripted_reply(f->c, working_reply(RETRY_US));

    assert_int_equal(run_heartbeat(f), HEARTBEAT_INTERVAL_US);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 b:1|2.000 c:1|");
}

/* Node b refuses the connection, so its WORKING is redirected to the home node, a, which takes 2 s. */
SCRIPTED_TEST(redirected_search_request_waits_for_home_node, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_refuse(f->b, /* is_late */ false);
    scripted_reply_after(f->a, 2 * SECONDS, working_reply(RETRY_US));

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 b:1|");
}

/* Node a is down, so b becomes the home node. It rejects the heartbeat, and takes 2 s when its turn comes. */
SCRIPTED_TEST(search_waits_for_home_node, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_refuse(f->a, /* is_late */ false);
    scripted_reply(f->b, NOJOB_ERROR);
    scripted_reply_after(f->b, 2 * SECONDS, working_reply(RETRY_US));

    run_heartbeat(f);
    assert_request_log(f->b, "HELLO", "WORKING " JOB_ID(1), "WORKING " JOB_ID(1));
    assert_string_equal(scripted_requests(f->c), "");
}

SCRIPTED_TEST(heartbeats_after_search_have_usual_timeout, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, working_reply(RETRY_US));
    run_heartbeat(f);

    /* A search would give up on this reply after 1.5 s. */
    scripted_reply_after(f->b, 2 * SECONDS, working_reply(RETRY_US));
    assert_int_equal(run_heartbeat(f), HEARTBEAT_INTERVAL_US - 2 * SECONDS);
}

SCRIPTED_TEST(second_search_includes_original_node, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, working_reply(RETRY_US));
    run_heartbeat(f);

    scripted_reply(f->b, NOJOB_ERROR);
    scripted_reply(f->a, working_reply(RETRY_US));
    run_heartbeat(f);
    assert_request_log(f->a, "WORKING " JOB_ID(1), "WORKING " JOB_ID(1));
}

SCRIPTED_TEST(search_skips_leaving_node, struct worker_fixture *f)
{
    scripted_set_node_list(f->a, "a a 1 1,b b 1 100,c c 1 1"); /* priority 100 marks b as leaving */
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->c, working_reply(RETRY_US));

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 c:1|");
}

SCRIPTED_TEST(search_skips_node_that_is_suspected_of_failure, struct worker_fixture *f)
{
    scripted_set_node_list(f->a, "a a 1 1,b b 1 10,c c 1 1"); /* priority 10 marks b as suspected */
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->c, working_reply(RETRY_US));

    run_heartbeat(f);
    assert_string_equal(scripted_dials(f->net), "0.000 a:1|0.500 c:1|");
}

SCRIPTED_TEST(toolate_ends_search_and_heartbeats, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_reply(f->b, TOOLATE_ERROR);

    assert_int_equal(run_heartbeat(f), DISQ_NEVER);
    assert_string_equal(scripted_requests(f->c), "");
}

/* ---- Nodes that the cluster forgets during a search ---- */

/* While the client is connecting to b, the cluster forgets that node. The client frees it on c's HELLO. */
SCRIPTED_TEST(search_continues_after_node_is_forgotten, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_freeze(f->b);
    run_until(f, 1 * SECONDS);

    scripted_set_node_list(f->a, "a a 1 1,c c 1 1");
    scripted_set_node_list(f->c, "c c 1 1,a a 1 1");
    assert_int_equal(disq_hello(f->client, NULL), 0);

    scripted_reply(f->a, NOJOB_ERROR); /* reply to the WORKING that is redirected from b */
    scripted_reply(f->c, working_reply(RETRY_US));
    assert_int_equal(run_until_idle(f), HEARTBEAT_INTERVAL_US);
    assert_request_log(f->c, "HELLO", "WORKING " JOB_ID(1));
}

/* The client must not free b while a pending call refers to it, which its invariants check. */
SCRIPTED_TEST(forgotten_node_is_kept_until_its_heartbeat_is_finished, struct worker_fixture *f)
{
    hold_one_job(f);
    scripted_reply(f->a, NOJOB_ERROR);
    scripted_no_reply(f->b);
    run_until(f, 1 * SECONDS);

    /* Before the worker's next step, a blocking call times b out, which closes its connection, and then reads
     * a node list without b. */
    scripted_advance(f->net, 5 * SECONDS);
    scripted_set_node_list(f->a, "a a 1 1,c c 1 1");
    assert_int_equal(disq_hello(f->client, NULL), 0);

    scripted_reply(f->c, working_reply(RETRY_US));
    assert_int_equal(run_until_idle(f), HEARTBEAT_INTERVAL_US);
}

SCRIPTED_TEST(route_is_kept_if_confirming_node_is_freed, struct worker_fixture *f)
{
    hold_one_job(f);

    /* Only b is up, so it receives the heartbeat, its own turn in the search, and c's turn. */
    scripted_refuse(f->a, /* is_late */ false);
    scripted_refuse(f->c, /* is_late */ false);
    scripted_reply(f->b, NOJOB_ERROR);
    scripted_reply(f->b, NOJOB_ERROR);
    scripted_reply_after(f->b, 1 * SECONDS, working_reply(RETRY_US));
    run_until(f, 1 * SECONDS);

    /* A blocking call reads b's confirmation, which the worker will not see until its next step. */
    assert_int_equal(disq_hello(f->client, NULL), 0);
    assert_request_log(f->b, "HELLO", "WORKING " JOB_ID(1), "WORKING " JOB_ID(1), "WORKING " JOB_ID(1),
                       "HELLO");

    /* Before that step, b goes down, and the client frees it because a no longer lists it. */
    scripted_refuse(f->b, /* is_late */ false);
    scripted_accept(f->a);
    scripted_set_node_list(f->a, "a a 1 1,c c 1 1");
    assert_int_equal(disq_hello(f->client, NULL), 0);

    send_nack(f);
    assert_contains(scripted_requests(f->a), "NACK " JOB_ID(1) "|");
}

RUN_TESTS
