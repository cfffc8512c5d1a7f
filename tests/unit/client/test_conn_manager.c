/* SPDX-License-Identifier: MIT */
/* Tests the deadlines for slow connections, slow host name lookups and slow uploads. */
#include "tests/support/cluster.h"
#include "tests/support/worker_fixture.h"

#include <stdio.h>

#define ROUND_TRIP_US  (20 * MILLISECONDS)
#define MAX_RENEWAL_US (1500 * MILLISECONDS)
#define LONG_PAUSE_US  (7 * SECONDS) /* longer than the default timeouts for connecting and for ADDJOB */

/* Makes connecting take one round trip, and the handshake with the server a another. */
static void add_latency(struct worker_fixture *f)
{
    scripted_set_connect_delay(f->net, ROUND_TRIP_US);
    scripted_set_hello_delay(f->a, ROUND_TRIP_US);
}

/* ---- Deadlines ---- */

/* Starts a PING, which opens a connection, and then leaves the client alone for `pause_us`. */
static void start_ping_and_pause(struct worker_fixture *f, int64_t pause_us)
{
    assert_int_equal(disq_ping_start(f->client), 0);
    assert_int_equal(disq_process(f->client), DISQ_AGAIN);
    scripted_advance(f->net, pause_us);
    assert_string_equal(scripted_requests(f->a), "");
}

static int finish_ping(struct worker_fixture *f)
{
    disq_wait(f->client);
    return disq_finish(f->client);
}

SCRIPTED_TEST(late_first_write_renews_deadline_once, struct worker_fixture *f)
{
    add_latency(f);
    scripted_set_send_buffer(f->net, 1); /* the handshake takes many writes */
    create_client(f);
    start_ping_and_pause(f, LONG_PAUSE_US);

    assert_int_equal(disq_process(f->client), DISQ_AGAIN);
    assert_int_equal(disq_next_deadline(f->client), scripted_now_us(f->net) + MAX_RENEWAL_US);

    scripted_advance(f->net, MAX_RENEWAL_US);
    assert_int_equal(finish_ping(f), DISQ_CANNOT_CONNECT);
}

SCRIPTED_TEST(renewal_is_no_longer_than_original_timeout, struct worker_fixture *f)
{
    enum { TIMEOUT_MS = 200 };

    add_latency(f);
    scripted_freeze(f->a);
    create_client(f, .connect_timeout_ms = TIMEOUT_MS);
    start_ping_and_pause(f, LONG_PAUSE_US);

    assert_int_equal(finish_ping(f), DISQ_CANNOT_CONNECT);
    assert_int_equal(elapsed_us(f), LONG_PAUSE_US + TIMEOUT_MS * MILLISECONDS);
}

SCRIPTED_TEST(renewal_covers_whole_handshake, struct worker_fixture *f)
{
    add_latency(f);
    scripted_reply(f->a, "+OK\r\n"); /* for AUTH */
    scripted_set_hello(f->a, "");
    create_client(f, .password = "secret");
    start_ping_and_pause(f, LONG_PAUSE_US);

    assert_int_equal(finish_ping(f), DISQ_CANNOT_CONNECT);
    assert_int_equal(elapsed_us(f), LONG_PAUSE_US + MAX_RENEWAL_US);
}

SCRIPTED_TEST(timely_first_write_keeps_deadline, struct worker_fixture *f)
{
    enum { TIMEOUT_MS = 200 };

    add_latency(f);
    scripted_freeze(f->a);
    create_client(f, .connect_timeout_ms = TIMEOUT_MS);

    assert_int_equal(disq_ping(f->client), DISQ_CANNOT_CONNECT);
    assert_int_equal(elapsed_us(f), TIMEOUT_MS * MILLISECONDS);
}

SCRIPTED_TEST(unestablished_connection_keeps_deadline, struct worker_fixture *f)
{
    scripted_set_connect_delay(f->net, 1 * HOURS);
    create_client(f);
    start_ping_and_pause(f, LONG_PAUSE_US);

    assert_int_equal(finish_ping(f), DISQ_CANNOT_CONNECT);
    assert_int_equal(elapsed_us(f), LONG_PAUSE_US);
}

/* ---- Slow handlers ---- */

#define OPERATION_US (2 * SECONDS) /* longer than any attempt to reconnect */

/* Starts a job that stays pending, and then closes the worker's connection. */
static void start_job_and_disconnect(struct worker_fixture *f)
{
    f->handler.outcome = DISQ_JOB_PENDING;
    scripted_reply_job(f->a, 'a', 1);
    run_until_handled(f, 1);

    scripted_close_all(f->a);
    scripted_clear_requests(f->a);
    add_latency(f);
}

SCRIPTED_TEST(infrequent_heartbeats_reconnect, struct worker_fixture *f)
{
    enum { OPERATIONS = 3 }; /* one each for connecting, the handshake and WORKING */

    start_connected_worker(f, .max_in_flight = 1);
    start_job_and_disconnect(f);

    for (int i = 0; i < OPERATIONS; i++) {
        scripted_advance(f->net, OPERATION_US);
        disq_worker_heartbeat(f->worker);
    }
    assert_request_log(f->a, "HELLO", "WORKING " JOB_ID(1));
}

/* The step after the one that writes the handshake comes too soon to see the reply. */
SCRIPTED_TEST(back_to_back_heartbeats_reconnect, struct worker_fixture *f)
{
    enum { OPERATIONS = 3 }; /* one each for connecting, the handshake and WORKING */

    start_connected_worker(f, .max_in_flight = 1);
    start_job_and_disconnect(f);

    for (int i = 0; i < OPERATIONS; i++) {
        disq_worker_heartbeat(f->worker);
        scripted_advance(f->net, OPERATION_US);
        disq_worker_heartbeat(f->worker);
    }
    assert_request_log(f->a, "HELLO", "WORKING " JOB_ID(1));
}

/* The first job is followed by a checkpoint, which opens the connection for dead letters. The checkpoint
 * lasts a tenth as long as that job, so the second job starts before the connection is established. */
static enum disq_outcome reject_job_then_block(void *ctx, struct disq_worker *worker,
                                               const struct disq_job *job)
{
    struct worker_fixture *f = ctx;

    if (strcmp(job->id, JOB_ID(1)) == 0) {
        scripted_advance(f->net, 110 * MILLISECONDS);
        return DISQ_JOB_DEAD;
    }

    scripted_advance(f->net, LONG_PAUSE_US);
    disq_worker_stop(worker);
    return DISQ_JOB_UNACKED;
}

SCRIPTED_TEST(dead_letter_survives_slow_next_job, struct worker_fixture *f)
{
    const struct disq_worker_options options = {.queue = "mail",
                                                .dead_queue = "dead",
                                                .no_heartbeat = true,
                                                .handler = reject_job_then_block,
                                                .ctx = f};

    create_connected_client(f);
    f->worker = disq_worker_new(f->client, &options);
    add_latency(f);
    scripted_reply(f->a, BATCH_REPLY(JOB_ID(1), JOB_ID(2)));
    scripted_reply(f->a, "+" JOB_ID(3) "\r\n"); /* for ADDJOB */
    scripted_reply(f->a, ACK_REPLY);

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_counts(f, .dead = 1, .unacked = 1, .abandoned = 0);
}

/* ---- Slow lookups and uploads ---- */

#define LOOKUP_US (5 * SECONDS) /* as long as the default connect timeout */

enum { UPLOAD_SIZE = 400000 };

/* A lab whose environment has a slow resolver and a send queue. */
static struct {
    struct mockd_lab *lab;
    struct disq_env env;
    struct disq *client;
    int64_t started_at_us;
    int64_t bytes_per_s; /* rate at which the send queue drains */
} slow;

static int64_t get_slow_elapsed_us(void)
{
    return mockd_now_us(slow.lab->cluster) - slow.started_at_us;
}

static int resolve_slowly(void *ctx, const char *address, char (*found)[DISQ_ADDRESS_SIZE], int size)
{
    mockd_advance(slow.lab->cluster, LOOKUP_US);
    snprintf(found[0], DISQ_ADDRESS_SIZE, "%s", address);
    return 1;
}

static size_t count_queued_bytes(void *ctx, int handle)
{
    int64_t drained = get_slow_elapsed_us() * slow.bytes_per_s / SECONDS;

    return drained < UPLOAD_SIZE ? (size_t)(UPLOAD_SIZE - drained) : 0;
}

static void set_up_slow_lab(void **state)
{
    slow.lab = mockd_lab_new(&(struct mockd_options){.nodes = 3, .allow_unfinished = true});
    slow.env = *slow.lab->env;
    slow.client = NULL;
    slow.started_at_us = mockd_now_us(slow.lab->cluster);
}

static void tear_down_slow_lab(void **state)
{
    disq_free(slow.client);
    mockd_lab_free(slow.lab);
}

static int ping_with_slow_lookups(const char *steps)
{
    run_passing_steps(slow.lab->cluster, steps);
    slow.env.resolve = resolve_slowly;
    slow.client = disq_new(&(struct disq_options){.nodes = "A,B,C", .env = &slow.env});
    return disq_ping(slow.client);
}

TEST_WITH(slow_lookups_leave_time_for_every_node, set_up_slow_lab, tear_down_slow_lab, void *unused)
{
    assert_int_equal(ping_with_slow_lookups("crash A\nfreeze B\nfault C on HELLO : delay 1s"), 0);
}

/* The first round makes three lookups, and the first lookup of the second round uses up the timeout. */
TEST_WITH(slow_lookups_extend_only_first_round, set_up_slow_lab, tear_down_slow_lab, void *unused)
{
    assert_int_equal(ping_with_slow_lookups("crash A B C"), DISQ_CANNOT_CONNECT);
    assert_int_equal(get_slow_elapsed_us() / LOOKUP_US, 4);
}

static int upload_job(const char *fault, int64_t bytes_per_s, int64_t timeout_ms)
{
    static const char body[UPLOAD_SIZE];
    const struct disq_addjob_options options = {.replicate = 1, .timeout_ms = timeout_ms};

    run_passing_steps(slow.lab->cluster, fault);
    slow.bytes_per_s = bytes_per_s;
    slow.env.count_undelivered = count_queued_bytes;
    slow.client = disq_new(&(struct disq_options){.nodes = "A", .env = &slow.env});
    return disq_addjob(slow.client, "q", body, sizeof(body), &options, NULL);
}

#define ADDJOB_TIMEOUT_US (6500 * MILLISECONDS) /* the default call timeout and the grace period */

/* The upload takes 20 s, and the replication another 5 s. */
TEST_WITH(slow_upload_renews_timeout, set_up_slow_lab, tear_down_slow_lab, void *unused)
{
    assert_int_equal(upload_job("fault A on ADDJOB : delay 25s", UPLOAD_SIZE / 20, 0), 0);
}

TEST_WITH(slow_upload_keeps_explicit_timeout, set_up_slow_lab, tear_down_slow_lab, void *unused)
{
    assert_int_equal(upload_job("fault A on ADDJOB : delay 25s", UPLOAD_SIZE / 20, 5000), DISQ_MAYBE_SENT);
    assert_int_equal(get_slow_elapsed_us(), ADDJOB_TIMEOUT_US);
}

TEST_WITH(trickling_upload_times_out, set_up_slow_lab, tear_down_slow_lab, void *unused)
{
    assert_int_equal(upload_job("fault A on ADDJOB : hang", 1000, 0), DISQ_MAYBE_SENT);
    assert_int_equal(get_slow_elapsed_us(), ADDJOB_TIMEOUT_US);
}

TEST_WITH(fast_upload_to_hung_node_gains_no_time, set_up_slow_lab, tear_down_slow_lab, void *unused)
{
    assert_int_equal(upload_job("fault A on ADDJOB : hang", UPLOAD_SIZE * INT64_C(100), 0), DISQ_MAYBE_SENT);
    assert_int_equal(get_slow_elapsed_us(), ADDJOB_TIMEOUT_US);
}

/* ---- Stopping ---- */

/* When the worker gives up on a, it leaves no time for that node's second address. Renewing that attempt
 * would hold up the ACKJOB for the rest of the grace period. */
SCRIPTED_TEST(stopping_worker_does_not_wait_for_other_address_of_hung_node, struct worker_fixture *f)
{
    scripted_set_host(f->net, "a:1", "a:1,a:2");
    scripted_freeze(scripted_listen(f->net, "a:2", 'a'));
    start_connected_worker(f, .max_in_flight = 1, .poll_ms = 100, .stop_grace_ms = 600);
    start_job_and_disconnect(f);
    scripted_freeze(f->a);
    scripted_reply(f->b, ACK_REPLY);

    assert_int_equal(disq_worker_done(f->worker, f->handler.last_job, DISQ_JOB_DONE), 0);
    disq_worker_stop(f->worker);

    /* At this pace, each connection is writable in the step after the one that opens it. */
    while (disq_worker_step(f->worker) == DISQ_AGAIN) {
        scripted_advance(f->net, ROUND_TRIP_US);
        wait_for_next_step(f);
    }

    assert_contains(scripted_dials(f->net), "a:2");
    assert_request_log(f->b, "HELLO", "ACKJOB " JOB_ID(1));
    assert_counts(f, .done = 1, .abandoned = 0);
}

RUN_TESTS
