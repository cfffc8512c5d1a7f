/* SPDX-License-Identifier: MIT */
/* Tests the timing of steps by inspecting the event log. */
#define TEAR_DOWN NULL

#include "mockd/harness.h"
#include "mockd/harness/steps/step.h"
#include "mockd/harness/why/log_filter.h"
#include "tests/support/cluster_output.h"

#include <inttypes.h>
#include <stdio.h>

static void set_up(void **state)
{
    *state = create_cluster(&(struct mockd_options){.nodes = 2, .no_jitter = true, .on_event = ignore_event});
}

struct timed_event {
    int64_t elapsed_us;
    const char *text;
};

/* Removes the first line from `log` and parses it. A line is "SECONDS.MICROSECONDS TEXT" and a NUL. */
static struct timed_event pop_event(struct mockd_bytes *log)
{
    const char *line = log->data;
    size_t line_size = strlen(line) + 1;
    int64_t seconds;
    int64_t microseconds;

    log->data += line_size;
    log->size -= line_size;

    assert_int_equal(sscanf(line, "%" SCNd64 ".%" SCNd64, &seconds, &microseconds), 2);
    return (struct timed_event){.elapsed_us = seconds * SECONDS + microseconds - MOCKD_EPOCH_US,
                                .text = text_after(line, " ")};
}

static bool has_subject_or_verb(struct timed_event event, const char *words)
{
    char subject[80];
    char verb[80];

    if (sscanf(event.text, "%79s %79s", subject, verb) != 2)
        return false;
    return is_one_of(subject, words) || is_one_of(verb, words);
}

/* Returns the event log as a sequence of NUL-terminated lines. */
static struct mockd_bytes get_events(struct mockd *cluster)
{
    struct buffer lines = {0};

    log_print_header(&cluster->log, SIZE_MAX, '\0', &lines);
    log_print(&cluster->log, SIZE_MAX, '\0', &lines);
    free_after_test(lines.data);
    return (struct mockd_bytes){lines.data, lines.size};
}

/* Returns the events whose subject or verb is one of the space-separated `words`. To keep the expected text
 * readable, job IDs are masked and double quotes become single quotes. */
static const char *format_events(struct mockd *cluster, const char *words)
{
    struct mockd_bytes log = get_events(cluster);
    struct buffer out = {0};

    while (log.size > 0) {
        struct timed_event event = pop_event(&log);
        double elapsed_ms = (double)event.elapsed_us / MILLISECONDS;

        if (has_subject_or_verb(event, words))
            buffer_printf(&out, "%gms %s\n", elapsed_ms, mask_job_ids(event.text));
    }

    assert_not_contains(buffer_bytes(&out).data, "'");
    for (size_t i = 0; i < out.size; i++) {
        if (out.data[i] == '"')
            out.data[i] = '\'';
    }
    return take_text(&out);
}

/* ---- Background clients, which the log numbers as if they were faults ---- */

/* Gives the clients ample time to finish, and checks their traffic. */
static void assert_client_events(struct mockd *cluster, const char *expected)
{
    advance(cluster, 5 * SECONDS);
    assert_string_equal(format_events(cluster, "> < connected fault"), expected);
}

TEST(producer_sends_its_options_at_each_interval, struct mockd *cluster)
{
    run_passing_steps(
        cluster, "produce p = A queue='a b' count=3 every=20ms timeout=70ms retry=9s TTL=99s replicate=1");
    assert_client_events(cluster,
                         "0ms fault 1 begins produce p = A 'queue=a b' count=3 every=20ms timeout=70ms "
                         "retry=9s TTL=99s replicate=1\n"
                         "0ms A.p connected\n"
                         "0ms A.p > 'ADDJOB' 'a b' '1' '70' 'retry' '9' 'ttl' '99' 'replicate' '1'\n"
                         "0ms A.p < +<id>\n"
                         "20ms A.p > 'ADDJOB' 'a b' '2' '70' 'retry' '9' 'ttl' '99' 'replicate' '1'\n"
                         "20ms A.p < +<id>\n"
                         "40ms A.p > 'ADDJOB' 'a b' '3' '70' 'retry' '9' 'ttl' '99' 'replicate' '1'\n"
                         "40ms A.p < +<id>\n"
                         "40ms fault 1 ends\n");
}

TEST(consumer_acknowledges_each_job_after_processing_it, struct mockd *cluster)
{
    run_passing_steps(cluster, "produce A queue=q count=2 replicate=1");
    run_passing_steps(cluster, "consume A queue=q count=2 takes=30ms");

    assert_client_events(cluster, "0ms fault 1 begins produce A queue=q count=2 replicate=1\n"
                                  "0ms A.produce connected\n"
                                  "0ms A.produce > 'ADDJOB' 'q' '1' '1000' 'replicate' '1'\n"
                                  "0ms A.produce < +<id>\n"
                                  "0ms fault 2 begins consume A queue=q count=2 takes=30ms\n"
                                  "0ms A.consume connected\n"
                                  "0ms A.consume > 'GETJOB' 'FROM' 'q'\n"
                                  "0ms A.consume < *1 *3 $1 q $40 <id> $1 1\n"
                                  "1ms A.produce > 'ADDJOB' 'q' '2' '1000' 'replicate' '1'\n"
                                  "1ms A.produce < +<id>\n"
                                  "1ms fault 1 ends\n"
                                  "30ms A.consume > 'ACKJOB' '<id>'\n"
                                  "30ms A.consume < :1\n"
                                  "30ms A.consume > 'GETJOB' 'FROM' 'q'\n"
                                  "30ms A.consume < *1 *3 $1 q $40 <id> $1 2\n"
                                  "60ms A.consume > 'ACKJOB' '<id>'\n"
                                  "60ms A.consume < :1\n"
                                  "60ms fault 2 ends\n");
}

/* Each ADDJOB takes 2 ms to replicate. */
TEST(producer_reconnects_100ms_after_truncated_reply, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("fault A on ADDJOB : truncate 3", "produce A queue=q"));
    assert_client_events(cluster, "0ms fault 1 begins fault A on ADDJOB : truncate 3\n"
                                  "0ms fault 2 begins produce A queue=q\n"
                                  "0ms A.produce connected\n"
                                  "0ms A.produce > 'ADDJOB' 'q' '1' '1000'\n"
                                  "0ms A.produce fault truncate by fault 1\n"
                                  "2ms fault 1 ends\n"
                                  "2ms A.produce < +D-\n"
                                  "102ms A.produce connected\n"
                                  "102ms A.produce > 'ADDJOB' 'q' '1' '1000'\n"
                                  "104ms A.produce < +<id>\n"
                                  "104ms fault 2 ends\n");
}

/* The first reply arrives in three pieces, at 0, 5 and 10 ms. */
TEST(producer_waits_for_complete_reply, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A on ADDJOB : dribble 20 every 5ms");
    run_passing_steps(cluster, "produce A queue=q count=2 every=3ms replicate=1");

    assert_client_events(cluster, "0ms fault 1 begins fault A on ADDJOB : dribble 20 every 5ms\n"
                                  "0ms fault 2 begins produce A queue=q count=2 every=3ms replicate=1\n"
                                  "0ms A.produce connected\n"
                                  "0ms A.produce > 'ADDJOB' 'q' '1' '1000' 'replicate' '1'\n"
                                  "0ms A.produce fault dribble by fault 1\n"
                                  "0ms A.produce < +<id>\n"
                                  "10ms fault 1 ends\n"
                                  "10ms A.produce > 'ADDJOB' 'q' '2' '1000' 'replicate' '1'\n"
                                  "10ms A.produce < +<id>\n"
                                  "10ms fault 2 ends\n");
}

TEST(consumer_reconnects_100ms_after_truncated_reply, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault A on GETJOB : truncate 20");
    run_passing_steps(cluster, "produce A queue=q count=2 replicate=1");
    run_passing_steps(cluster, "consume A queue=q count=1");

    assert_client_events(cluster, "0ms fault 1 begins fault A on GETJOB : truncate 20\n"
                                  "0ms fault 2 begins produce A queue=q count=2 replicate=1\n"
                                  "0ms A.produce connected\n"
                                  "0ms A.produce > 'ADDJOB' 'q' '1' '1000' 'replicate' '1'\n"
                                  "0ms A.produce < +<id>\n"
                                  "0ms fault 3 begins consume A queue=q count=1\n"
                                  "0ms A.consume connected\n"
                                  "0ms A.consume > 'GETJOB' 'FROM' 'q'\n"
                                  "0ms A.consume fault truncate by fault 1\n"
                                  "0ms fault 1 ends\n"
                                  "0ms A.consume < *1 *3 $1 q $40\n"
                                  "1ms A.produce > 'ADDJOB' 'q' '2' '1000' 'replicate' '1'\n"
                                  "1ms A.produce < +<id>\n"
                                  "1ms fault 2 ends\n"
                                  "100ms A.consume connected\n"
                                  "100ms A.consume > 'GETJOB' 'FROM' 'q'\n"
                                  "100ms A.consume < *1 *3 $1 q $40 <id> $1 2\n"
                                  "101ms A.consume > 'ACKJOB' '<id>'\n"
                                  "101ms A.consume < :1\n"
                                  "101ms fault 3 ends\n");
}

TEST(consumer_retries_100ms_after_error, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("fault A on GETJOB : error '-LEAVING x'", "consume A queue=q"));
    assert_client_events(cluster, "0ms fault 1 begins fault A on GETJOB : error '-LEAVING x'\n"
                                  "0ms fault 2 begins consume A queue=q\n"
                                  "0ms A.consume connected\n"
                                  "0ms A.consume > 'GETJOB' 'FROM' 'q'\n"
                                  "0ms A.consume fault error by fault 1\n"
                                  "0ms fault 1 ends\n"
                                  "0ms A.consume < -LEAVING x\n"
                                  "100ms A.consume > 'GETJOB' 'FROM' 'q'\n");
}

TEST(consumer_retries_at_once_after_reply_without_job, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("fault A on GETJOB : reply [1]", "consume A queue=q"));
    assert_client_events(cluster, "0ms fault 1 begins fault A on GETJOB : reply [1]\n"
                                  "0ms fault 2 begins consume A queue=q\n"
                                  "0ms A.consume connected\n"
                                  "0ms A.consume > 'GETJOB' 'FROM' 'q'\n"
                                  "0ms A.consume fault reply by fault 1\n"
                                  "0ms fault 1 ends\n"
                                  "0ms A.consume < *1 :1\n"
                                  "0ms A.consume > 'GETJOB' 'FROM' 'q'\n");
}

/* ---- Faults and node actions ---- */

/* Gives every timer in these tests time to expire, and checks the steps and their effects. */
static void assert_step_events(struct mockd *cluster, const char *expected)
{
    const char *words = "step failed fault up down frozen thawed refuses ignores accepts skew";

    advance(cluster, 9 * SECONDS);
    assert_string_equal(format_events(cluster, words), expected);
}

TEST(end_of_timed_crash_has_no_effect_on_restarted_node, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("crash A for 5s", "restart A"));
    assert_step_events(cluster, "0ms step crash A for 5s\n"
                                "0ms A down\n"
                                "0ms step restart A\n"
                                "0ms A up\n"
                                "5000ms step restart A\n");
}

TEST(timed_faults_end_after_their_durations, struct mockd *cluster)
{
    run_passing_steps(cluster, "link A->B loss=100% for 1500us");
    run_passing_steps(cluster, "partition A | B for 1s");
    run_passing_steps(cluster, "fault A optional : close for 2s");

    assert_step_events(cluster, "0ms fault 1 begins link A->B loss=100% for 1500us\n"
                                "0ms fault 2 begins partition A | B for 1s\n"
                                "0ms fault 3 begins fault A optional : close for 2s\n"
                                "1.5ms step cancel link-1\n"
                                "1.5ms fault 1 ends\n"
                                "1000ms step cancel partition-2\n"
                                "1000ms fault 2 ends\n"
                                "2000ms step cancel fault-3\n"
                                "2000ms fault 3 ends\n");
}

TEST(timer_of_canceled_fault_spares_new_fault_with_same_name, struct mockd *cluster)
{
    run_passing_steps(cluster, "fault f = A optional : close for 2s");
    run_passing_steps(cluster, "cancel f");
    run_passing_steps(cluster, "fault f = A optional : close");

    assert_step_events(cluster, "0ms fault 1 begins fault f = A optional : close for 2s\n"
                                "0ms step cancel f\n"
                                "0ms fault 1 ends\n"
                                "0ms fault 2 begins fault f = A optional : close\n");
}

TEST(failed_node_action_affects_no_node, struct mockd *cluster)
{
    assert_int_equal(mockd_step(cluster, "crash A", NULL), 0);
    assert_int_equal(mockd_step(cluster, "freeze A B", NULL), MOCKD_FAILED);
    assert_int_equal(mockd_step(cluster, "restart A B", NULL), MOCKD_FAILED);
    assert_int_equal(mockd_step(cluster, "skew A +1s", NULL), MOCKD_FAILED);

    assert_step_events(cluster, "0ms step crash A\n"
                                "0ms A down\n"
                                "0ms step freeze A B\n"
                                "0ms failed freeze A B\n"
                                "0ms step restart A B\n"
                                "0ms failed restart A B\n"
                                "0ms step skew A +1s\n"
                                "0ms failed skew A +1s\n");
}

/* The parser rejects `crash C`, whereas a fault's name is looked up only when the step runs. */
TEST(invalid_step_is_logged_only_if_it_parses, struct mockd *cluster)
{
    run_invalid_steps(cluster, "cancel never");
    run_invalid_steps(cluster, "hits never 1");
    run_invalid_steps(cluster, "crash C");

    assert_step_events(cluster, "0ms step cancel never\n"
                                "0ms failed cancel never\n"
                                "0ms step hits never 1\n"
                                "0ms failed hits never 1\n");
}

TEST(settle_clears_all_faults_at_once, struct mockd *cluster)
{
    run_passing_steps(cluster, "skew A +1s");
    run_passing_steps(cluster, "refuse B");
    run_passing_steps(cluster, "freeze B");
    run_passing_steps(cluster, "link A->B loss=100%");
    run_passing_steps(cluster, "crash A");
    run_passing_steps(cluster, "settle");

    assert_step_events(cluster, "0ms step skew A +1s\n"
                                "0ms A skew 1000000\n"
                                "0ms step refuse B\n"
                                "0ms B refuses\n"
                                "0ms step freeze B\n"
                                "0ms B frozen\n"
                                "0ms fault 1 begins link A->B loss=100%\n"
                                "0ms step crash A\n"
                                "0ms A down\n"
                                "0ms step settle\n"
                                "0ms fault 1 ends\n"
                                "0ms A up\n"
                                "0ms B thawed\n"
                                "0ms B accepts\n"
                                "0ms A skew 0\n");
}

TEST(log_tells_ignoring_from_refusing, struct mockd *cluster)
{
    run_passing_steps(cluster, LINES("ignore B", "ignore B", "refuse B", "accept B"));

    assert_step_events(cluster, "0ms step ignore B\n"
                                "0ms B ignores\n"
                                "0ms step ignore B\n"
                                "0ms step refuse B\n"
                                "0ms B refuses\n"
                                "0ms step accept B\n"
                                "0ms B accepts\n");
}

TEST(waiting_steps_fail_at_their_deadlines, struct mockd *cluster)
{
    assert_int_equal(mockd_step(cluster, "fault none = A : close", NULL), 0);
    assert_int_equal(mockd_step(cluster, "hits none 1 within 2s", NULL), MOCKD_FAILED);
    assert_int_equal(mockd_step(cluster, "expect B PING x2 within 5s", NULL), MOCKD_FAILED);

    assert_step_events(cluster, "0ms fault 1 begins fault none = A : close\n"
                                "0ms step hits none 1 within 2s\n"
                                "2000ms failed hits none 1 within 2s\n"
                                "2000ms step expect B PING x2 within 5s\n"
                                "7000ms failed expect B PING x2 within 5s\n");
}

TEST_NO_FIXTURE(deferred_restart_is_excused_only_for_restarted_nodes)
{
    const struct {
        const char *steps;
        int rc;
    } rows[] = {
        {LINES("crash A B", "after 1s restart A B", "restart A B"), .rc = 0},
        /* A's restart is still pending. */
        {LINES("crash A B", "after 1s restart A B", "restart B"), .rc = MOCKD_FAILED},
        /* A was never down. */
        {LINES("crash B", "after 1s restart A B", "restart B", "wait 2s"), .rc = MOCKD_FAILED},
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 2, .allow_unfinished = true});
        struct mockd_outcome outcome;

        run_passing_steps(cluster, rows[i].steps);
        assert_int_equal(mockd_step(cluster, "check finished", &outcome), rows[i].rc);
    }
}

/* ---- Chaos ---- */

enum { CHAOS_NODES = 3 };

static struct mockd *new_chaos_cluster(void)
{
    return create_cluster(
        &(struct mockd_options){.nodes = CHAOS_NODES, .on_event = ignore_event, .allow_unfinished = true});
}

/* Runs a `chaos` step on a new cluster, and returns the whole event log. */
static struct bytes get_chaos_log(uint64_t seed)
{
    struct mockd *cluster =
        create_cluster(&(struct mockd_options){.nodes = 2, .seed = seed, .on_event = ignore_event});
    struct buffer copy = {0};

    run_passing_steps(cluster, "chaos for 20s crash=1/1s duration=1s");
    struct mockd_bytes log = get_events(cluster);

    buffer_add(&copy, log.data, log.size);
    free_after_test(copy.data);
    return buffer_bytes(&copy);
}

TEST_NO_FIXTURE(chaos_is_determined_by_seed)
{
    const uint64_t seed = 7;
    struct bytes log = get_chaos_log(seed);

    assert_true(bytes_equal(get_chaos_log(seed), log));
    assert_false(bytes_equal(get_chaos_log(seed + 1), log));
}

/* Runs a `chaos` step that wakes up `lateness_us` after each time that it asks for. Returns the steps that it
 * ran, one per line and without their times. */
static const char *run_chaos(struct mockd *cluster, int64_t lateness_us)
{
    struct step_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, "chaos for 20s crash=1/1s freeze=1/1s", &outcome);
    size_t earlier_size = get_events(cluster).size;
    struct buffer steps = {0};

    while (mockd_step_run(cluster, step, &outcome) == MOCKD_AGAIN)
        advance(cluster, outcome.again_at_us + lateness_us - mockd_now_us(cluster));
    mockd_step_free(step);

    struct mockd_bytes log = get_events(cluster);
    struct mockd_bytes new_events = {.data = log.data + earlier_size, .size = log.size - earlier_size};

    while (new_events.size > 0) {
        const char *text = pop_event(&new_events).text;

        if (bytes_has_prefix(bytes_of(text), "chaos "))
            buffer_printf(&steps, "%s\n", text);
    }
    assert_non_null(steps.data);
    return take_text(&steps);
}

TEST_NO_FIXTURE(chaos_faults_do_not_depend_on_timing)
{
    const int64_t arbitrary_start_us = 1234567;
    struct mockd *punctual = new_chaos_cluster();
    struct mockd *starts_late = new_chaos_cluster();
    struct mockd *wakes_late = new_chaos_cluster();
    const char *expected = run_chaos(punctual, 0);

    advance(starts_late, arbitrary_start_us);
    assert_string_equal(run_chaos(starts_late, 0), expected);
    assert_string_equal(run_chaos(wakes_late, 700 * MILLISECONDS), expected);
}

TEST_NO_FIXTURE(second_chaos_injects_other_faults)
{
    struct mockd *cluster = new_chaos_cluster();
    const char *first = run_chaos(cluster, 0);
    const char *second = run_chaos(cluster, 0);

    assert_string_not_equal(first, second);
}

enum { LINK_FAULTS_MAX = 500 };

struct link_fault_stats {
    int started;
    int ended;
    int64_t total_us;
    int64_t longest_us;
    bool was_affected[CHAOS_NODES][CHAOS_NODES]; /* indexed by sender and receiver */
};

static struct link_fault_stats measure_link_faults(struct mockd_bytes log)
{
    struct link_fault_stats stats = {0};
    int64_t start_us[LINK_FAULTS_MAX] = {0}; /* indexed by the number in the fault's name */

    while (log.size > 0) {
        struct timed_event event = pop_event(&log);
        int number;
        char from;
        char to;

        if (sscanf(event.text, "fault %*d begins link chaos-%d = %c->%c", &number, &from, &to) == 3) {
            stats.started++;
            assert_int_equal(number, stats.started);
            assert_true(number < LINK_FAULTS_MAX);
            start_us[number] = event.elapsed_us;
            stats.was_affected[from - 'A'][to - 'A'] = true;
        } else if (sscanf(event.text, "chaos cancel chaos-%d", &number) == 1) {
            int64_t duration_us = event.elapsed_us - start_us[number];

            stats.ended++;
            stats.total_us += duration_us;
            if (duration_us > stats.longest_us)
                stats.longest_us = duration_us;
        }
    }
    return stats;
}

TEST_NO_FIXTURE(chaos_honors_rate_and_duration)
{
    const int expected_faults = 300; /* 3 every 10 s, for 1000 s */
    const int tolerance = 70;        /* about four standard deviations */
    struct mockd *cluster = new_chaos_cluster();

    run_passing_steps(cluster, "chaos for 1000s link=3/10s duration=2s");
    struct link_fault_stats stats = measure_link_faults(get_events(cluster));

    assert_int_equal(get_elapsed_us(cluster), 1000 * SECONDS);
    assert_in_range(stats.started, expected_faults - tolerance, expected_faults + tolerance);
    assert_int_equal(stats.ended, stats.started);

    /* The durations average about 2 s, but vary widely. */
    assert_in_range(stats.total_us / stats.ended, 1500 * MILLISECONDS, 2500 * MILLISECONDS);
    assert_true(stats.longest_us > 5 * SECONDS);

    /* Every link between two different nodes is affected. */
    for (int from = 0; from < CHAOS_NODES; from++) {
        for (int to = 0; to < CHAOS_NODES; to++)
            assert_int_equal(stats.was_affected[from][to], from != to);
    }
}

struct drain_result {
    int64_t elapsed_us;
    int retries;
};

static struct drain_result drain_delayed_job(const char *line, bool retries_late)
{
    struct mockd *cluster = create_cluster(&(struct mockd_options){.nodes = 3});
    struct step_outcome outcome;
    struct mockd_step *drain = mockd_step_parse(cluster, line, &outcome);
    int retries = 0;

    run_passing_steps(cluster, LINES("produce A queue=mail delay=1m", "consume A queue=mail"));
    int rc = mockd_step_run(cluster, drain, &outcome);

    for (; rc == MOCKD_AGAIN; retries++) {
        int64_t at_us = outcome.again_at_us;

        if (retries_late)
            at_us = mockd_step_latest_retry_us(cluster, drain, at_us);
        assert_int_equal(mockd_run_until(cluster, at_us, NULL, NULL), 0);
        rc = mockd_step_run(cluster, drain, &outcome);
    }
    mockd_step_free(drain);
    assert_int_equal(rc, 0);
    return (struct drain_result){get_elapsed_us(cluster), retries};
}

TEST_NO_FIXTURE(late_retries_end_step_at_same_time_in_fewer_attempts)
{
    static const char *const steps[] = {"drain mail", "settle mail"};

    FOR_EACH_ROW (i, steps) {
        struct drain_result prompt = drain_delayed_job(steps[i], false);
        struct drain_result late = drain_delayed_job(steps[i], true);

        assert_int_equal(late.elapsed_us, prompt.elapsed_us);
        assert_true(late.retries < prompt.retries / 2);
    }
}

RUN_TESTS
