/* SPDX-License-Identifier: MIT */
/* The worker, first with a cluster in the same process, then with scripted servers that fail. */
#include "client/lab/lab.h"
#include "tests/support/client_fixture.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define ID(number) "D-aaaaaaaa-00000000000000000000000" #number "-05a1"

/* The handler: what it returns, and what it has seen. */
struct shift {
    enum disq_outcome outcomes[8]; /* the last one is repeated */
    int count;
    int last;
    int64_t takes_us; /* cluster time for each job */
    int64_t pause_s;  /* if set, the first job and those called "bad" are tried again after this time */
    struct lab *lab;
    struct scripted *world; /* if set, each job takes a second without a call of the library */
    int stop_after;         /* jobs; 0: never */
    char bodies[512];
    const struct disq_job *job;
};

static enum disq_outcome handle(void *ctx, struct disq_worker *worker, const struct disq_job *job)
{
    struct shift *shift = ctx;
    int turn = shift->count < shift->last ? shift->count : shift->last;
    size_t used = strlen(shift->bodies);

    shift->count++;
    shift->job = job;
    snprintf(shift->bodies + used, sizeof(shift->bodies) - used, "%s|", job->body);
    for (int64_t us = 0; us < shift->takes_us; us += 100 * MILLISECONDS) {
        mockd_advance(shift->lab->cluster, 100 * MILLISECONDS);
        disq_worker_heartbeat(worker);
    }
    if (shift->world != NULL)
        scripted_advance(shift->world, 1 * SECONDS);
    if (shift->count == shift->stop_after)
        disq_worker_stop(worker);
    if (shift->pause_s > 0 && (shift->count == 1 || strcmp(job->body, "bad") == 0))
        return disq_worker_retry(worker, job, shift->pause_s);
    return shift->outcomes[turn];
}

/* ---- In a cluster ---- */

struct fixture {
    struct lab *lab;
    struct disq *client;
    struct disq_worker *worker;
    struct shift shift;
    int queued_again; /* how often RETRY was over for a job */
};

static void on_event(void *ctx, const char *line)
{
    ((struct fixture *)ctx)->queued_again += strstr(line, " queued by RETRY") != NULL;
}

static int setup(void **state)
{
    struct fixture *f = calloc(1, sizeof(*f));

    *state = f;
    f->lab = lab_new(&(struct mockd_options){
        .nodes = 2, .seed = 7, .no_jitter = true, .on_event = on_event, .event_ctx = f});
    f->client = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env});
    f->shift.lab = f->lab;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    disq_worker_free(f->worker);
    disq_free(f->client);
    lab_free(f->lab);
    free(f);
    return 0;
}

static void add(struct fixture *f, const char *body, struct disq_addjob_options options)
{
    options.replicate = 1;
    assert_int_equal(disq_addjob(f->client, "mail", body, strlen(body), &options, NULL), 0);
}

static struct disq_worker *new_worker(struct fixture *f, struct disq_worker_options options)
{
    options.queue = "mail from Ada";
    options.queue_size = strlen("mail");
    options.handle = handle;
    options.ctx = &f->shift;
    f->worker = disq_worker_new(f->client, &options);
    assert_non_null(f->worker);
    return f->worker;
}

static int64_t known_jobs(struct fixture *f)
{
    const struct disq_reply *text;

    assert_int_equal(disq_info(f->client, "jobs", &text), 0);
    return strtoll(disq_info_field(text, "registered_jobs").data, NULL, 10);
}

#define SET_UP    fixture_setup
#define TEAR_DOWN fixture_teardown

TEST_WITH(jobs_are_handled_in_order_and_acknowledged, setup, teardown, struct fixture *f)
{
    char body[8];

    for (int i = 0; i < 40; i++) {
        snprintf(body, sizeof(body), "%d", i);
        add(f, body, (struct disq_addjob_options){0});
    }
    f->shift.stop_after = 40;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->shift.count, 40);
    assert_memory_equal(f->shift.bodies, "0|1|2|3|4|5|6|7|8|9|10|11|", 26);
    assert_int_equal(disq_worker_counts(f->worker).done, 40);
    assert_int_equal(disq_worker_counts(f->worker).held, 0);
    mockd_advance(f->lab->cluster, 2 * SECONDS);
    assert_int_equal(known_jobs(f), 0);
}

TEST_WITH(a_job_that_is_left_is_delivered_again_after_its_retry_time, setup, teardown, struct fixture *f)
{
    add(f, "x", (struct disq_addjob_options){.retry_s = 5});
    f->shift = (struct shift){
        .outcomes = {DISQ_JOB_UNACKED, DISQ_JOB_DEAD, DISQ_JOB_DONE}, .last = 2, .stop_after = 3};

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})),
                     0); /* without dead_queue */
    assert_int_equal(f->shift.count, 3);
    assert_int_equal(disq_worker_counts(f->worker).unacked, 2);
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US + 10 * SECONDS,
                    MOCKD_EPOCH_US + 11 * SECONDS);
}

/* Meanwhile the worker keeps it, although its retry time passes, and handles others. */
TEST_WITH(a_job_is_tried_again_after_a_pause, setup, teardown, struct fixture *f)
{
    add(f, "x", (struct disq_addjob_options){.retry_s = 5});
    add(f, "y", (struct disq_addjob_options){.retry_s = 5});
    f->shift = (struct shift){.pause_s = 60, .stop_after = 3};

    assert_int_equal(disq_worker_run(new_worker(
                         f, (struct disq_worker_options){.deliveries_max = 2, .dead_queue = "dead"})),
                     0);
    assert_string_equal(f->shift.bodies, "x|y|x|");
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US + 60 * SECONDS,
                    MOCKD_EPOCH_US + 60 * SECONDS + 100 * MILLISECONDS);
    assert_int_equal(disq_worker_counts(f->worker).failed, 1);
    assert_int_equal(disq_worker_counts(f->worker).done, 2);
}

/* Disque delivers the oldest job first, so the worker would get the same jobs again and again. */
TEST_WITH(jobs_that_are_tried_again_do_not_keep_others_waiting, setup, teardown, struct fixture *f)
{
    add(f, "bad", (struct disq_addjob_options){0});
    add(f, "bad", (struct disq_addjob_options){0});
    add(f, "good", (struct disq_addjob_options){0});
    f->shift = (struct shift){.pause_s = 60, .stop_after = 3};

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){.in_flight = 2})), 0);
    assert_string_equal(f->shift.bodies, "bad|bad|good|");
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US, MOCKD_EPOCH_US + 2 * SECONDS);
}

TEST_WITH(a_worker_that_stops_puts_back_what_waits_for_another_try, setup, teardown, struct fixture *f)
{
    int64_t length;

    add(f, "x", (struct disq_addjob_options){.retry_s = 600});
    f->shift = (struct shift){.pause_s = 3600, .stop_after = 1};

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){.in_flight = 1})), 0);
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US, MOCKD_EPOCH_US + 2 * SECONDS);
    assert_int_equal(disq_qlen(f->client, "mail", 0, &length), 0);
    assert_int_equal(length, 1);
}

TEST_WITH(a_job_delivered_too_often_moves_to_the_dead_queue, setup, teardown, struct fixture *f)
{
    char name[] = "dead letters";
    struct disq_job *letter;

    add(f, "poison", (struct disq_addjob_options){0});
    f->shift = (struct shift){.outcomes = {DISQ_JOB_FAILED}};
    new_worker(f, (struct disq_worker_options){
                      .deliveries_max = 3, .dead_queue = name, .dead_queue_size = 4, .batch = 1});
    name[0] = 'x'; /* the worker has a copy */
    while (disq_worker_counts(f->worker).dead == 0 || disq_worker_counts(f->worker).held > 0) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }
    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(f->shift.count, 3);

    assert_int_equal(disq_getjob(f->client, "dead", &(struct disq_getjob_options){.nohang = true}, &letter),
                     0);
    assert_string_equal(letter->body, "poison");
    disq_job_free(f->client, letter);
}

/* Node B has got the job from A, for a client that is gone. A does not tell B of the acknowledgement, so B
 * queues the job again (S-05). */
TEST_WITH(a_finished_job_that_comes_again_is_only_acknowledged, setup, teardown, struct fixture *f)
{
    struct disq *other = disq_new(&(struct disq_options){.nodes = "B", .env = &f->lab->env});
    struct disq_job *job;

    add(f, "x", (struct disq_addjob_options){.retry_s = 5});
    mockd_advance(f->lab->cluster, 4 * SECONDS); /* so A queues it again first */
    assert_int_equal(disq_getjob(other, "mail", NULL, &job), 0);
    disq_job_free(other, job);
    disq_free(other);
    new_worker(f, (struct disq_worker_options){.deliveries_max = 3, .dead_queue = "dead"});
    for (int i = 0; i < 3000; i++) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }

    assert_int_equal(f->shift.count, 1);
    assert_int_equal(disq_worker_counts(f->worker).done, 1);
    assert_int_equal(disq_worker_counts(f->worker).dead, 0);
    assert_int_equal(known_jobs(f), 0);
}

/* Its workers die, so that nobody puts it back or adds it again. */
TEST_WITH(a_job_that_kills_its_workers_moves_to_the_dead_queue, setup, teardown, struct fixture *f)
{
    add(f, "poison", (struct disq_addjob_options){.retry_s = 2});
    for (int i = 0; i < 2; i++) {
        struct disq_job *job;

        assert_int_equal(disq_getjob(f->client, "mail", NULL, &job), 0);
        disq_job_free(f->client, job);
    }
    new_worker(f, (struct disq_worker_options){.deliveries_max = 2, .dead_queue = "dead"});
    while (disq_worker_counts(f->worker).dead == 0 && f->shift.count == 0) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }

    assert_int_equal(f->shift.count, 0);
}

/* There it has no delay, though options.add has one. */
TEST_WITH(a_job_that_can_never_succeed_moves_to_the_dead_queue_at_once, setup, teardown, struct fixture *f)
{
    int64_t length;

    add(f, "poison", (struct disq_addjob_options){0});
    f->shift = (struct shift){.outcomes = {DISQ_JOB_DEAD}, .stop_after = 1};
    new_worker(f, (struct disq_worker_options){.dead_queue = "dead", .add = {.delay_s = 3600}});

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(disq_worker_counts(f->worker).dead, 1);
    assert_int_equal(known_jobs(f), 1);
    assert_int_equal(disq_qlen(f->client, "dead", 0, &length), 0);
    assert_int_equal(length, 1);
}

TEST_WITH(heartbeats_keep_a_long_job, setup, teardown, struct fixture *f)
{
    add(f, "long", (struct disq_addjob_options){.retry_s = 2, .ttl_s = 3600});
    f->shift.takes_us = 60 * SECONDS;
    f->shift.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->shift.count, 1);
    assert_in_range(disq_worker_counts(f->worker).heartbeats, 50,
                    61); /* one per second: half of the retry time */
    mockd_advance(f->lab->cluster, 10 * SECONDS);
    assert_int_equal(known_jobs(f), 0);
}

/* Its retry time counts from when it was queued, not from its delivery. */
TEST_WITH(a_job_that_has_waited_in_its_queue_is_kept_too, setup, teardown, struct fixture *f)
{
    add(f, "x", (struct disq_addjob_options){.retry_s = 10});
    mockd_advance(f->lab->cluster, 6 * SECONDS);
    f->shift.takes_us = 8 * SECONDS;
    f->shift.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->queued_again, 0);
}

TEST_WITH(a_heartbeat_without_a_reply_is_followed_by_another_one, setup, teardown, struct fixture *f)
{
    add(f, "long", (struct disq_addjob_options){.retry_s = 10, .ttl_s = 3600});
    assert_int_equal(mockd_step(f->lab->cluster, "fault A on WORKING : no-reply"), 0);
    f->shift.takes_us = 20 * SECONDS;
    f->shift.stop_after = 1;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(f->queued_again, 0);
}

TEST_WITH(several_jobs_can_be_pending, setup, teardown, struct fixture *f)
{
    const struct disq_job *first;

    add(f, "one", (struct disq_addjob_options){.retry_s = 1, .ttl_s = 3600});
    add(f, "two", (struct disq_addjob_options){0});
    f->shift = (struct shift){.outcomes = {DISQ_JOB_PENDING}};
    new_worker(f, (struct disq_worker_options){.in_flight = 2, .batch = 1});
    for (int i = 0; i < 50; i++) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
        first = i == 0 || f->shift.count == 1 ? f->shift.job : first;
    }
    assert_string_equal(f->shift.bodies, "one|two|");
    assert_int_equal(disq_worker_counts(f->worker).held, 2);
    assert_true(disq_worker_counts(f->worker).heartbeats >= 7);

    assert_int_equal(disq_worker_done(f->worker, f->shift.job, DISQ_JOB_PENDING), DISQ_INVALID);
    assert_int_equal(disq_worker_done(f->worker, NULL, DISQ_JOB_DONE), DISQ_INVALID);
    assert_int_equal(disq_worker_done(f->worker, f->shift.job, DISQ_JOB_DONE), 0);
    assert_int_equal(disq_worker_done(f->worker, first, DISQ_JOB_FAILED), 0);
    assert_int_equal(disq_worker_done(f->worker, first, DISQ_JOB_DONE), DISQ_INVALID);
    disq_worker_stop(f->worker);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_int_equal(disq_worker_counts(f->worker).done, 1);
    assert_int_equal(disq_worker_counts(f->worker).failed, 1);
}

TEST_WITH(a_pending_job_can_be_put_back_at_once, setup, teardown, struct fixture *f)
{
    add(f, "x", (struct disq_addjob_options){0});
    f->shift = (struct shift){.outcomes = {DISQ_JOB_PENDING, DISQ_JOB_DONE}, .last = 1, .stop_after = 2};
    new_worker(f, (struct disq_worker_options){0});
    while (f->shift.count == 0)
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);

    disq_worker_retry(f->worker, f->shift.job, 0);
    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_string_equal(f->shift.bodies, "x|x|");
    assert_in_range(mockd_now_us(f->lab->cluster), MOCKD_EPOCH_US, MOCKD_EPOCH_US + 1 * SECONDS);
}

/* An event loop calls the worker again only at its deadline. */
TEST_WITH(a_worker_whose_only_job_is_left_asks_for_another_one_at_once, setup, teardown, struct fixture *f)
{
    add(f, "one", (struct disq_addjob_options){0});
    f->shift = (struct shift){.outcomes = {DISQ_JOB_PENDING}};
    new_worker(f, (struct disq_worker_options){.in_flight = 1});
    while (f->shift.count == 0) {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        mockd_advance(f->lab->cluster, 100 * MILLISECONDS);
    }
    assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
    assert_true(disq_worker_next_deadline(f->worker) > disq_now_us(f->client));
    assert_int_equal(disq_worker_done(f->worker, f->shift.job, DISQ_JOB_UNACKED), 0);
    assert_true(disq_worker_next_deadline(f->worker) <= disq_now_us(f->client));
}

TEST_WITH(a_worker_reads_several_queues, setup, teardown, struct fixture *f)
{
    struct disq_bytes more[] = {{"a\0b", 3}, {"", 0}};
    char first[] = "mail";
    const struct disq_worker_options options = {
        .queue = first, .queues = more, .queue_count = 2, .handle = handle, .ctx = &f->shift};

    add(f, "x", (struct disq_addjob_options){0});
    assert_int_equal(
        disq_addjob(f->client, "a\0b", "y", 1, &(struct disq_addjob_options){.queue_size = 3}, NULL), 0);
    assert_int_equal(disq_addjob(f->client, "", "z", 1, NULL, NULL), 0);
    f->shift.stop_after = 3;
    f->worker = disq_worker_new(f->client, &options);
    first[0] = 'x'; /* the worker has copies of the names */
    more[0].size = 1;

    assert_int_equal(disq_worker_run(f->worker), 0);
    assert_string_equal(f->shift.bodies, "x|y|z|");
}

/* ---- In a scripted world ---- */

static struct disq_worker *hire_in_play(struct client_fixture *f, struct disq *client, struct shift *shift,
                                        struct disq_worker_options options)
{
    options.queue = "mail";
    options.handle = handle;
    options.ctx = shift;
    disq_worker_free(f->worker);
    f->worker = disq_worker_new(client, &options);
    return f->worker;
}

TEST(acks_share_a_write_with_the_next_getjob, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 2};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.batch = 1});
    int sends = scripted_send_count(f->world);

    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a),
                        "GETJOB TIMEOUT 1000 COUNT 1 FROM mail|ACKJOB " ID(
                            1) "|"
                               "GETJOB TIMEOUT 1000 COUNT 1 FROM mail|ACKJOB " ID(2) "|");
    assert_int_equal(scripted_send_count(f->world) - sends, 3);
}

static void assert_counts(const struct disq_worker *worker, struct disq_worker_counts expected)
{
    struct disq_worker_counts counts = disq_worker_counts(worker);

    assert_int_equal(counts.done, expected.done);
    assert_int_equal(counts.failed, expected.failed);
    assert_int_equal(counts.unacked, expected.unacked);
    assert_int_equal(counts.dead, expected.dead);
    assert_int_equal(counts.heartbeats, expected.heartbeats);
    assert_int_equal(counts.held, expected.held);
}

/* The fourth job was delivered four times, the others three times. */
TEST(each_job_of_a_batch_gets_the_command_for_its_outcome, struct client_fixture *f)
{
    static const struct {
        int nacks, additional_deliveries;
        bool fast_ack;
        const char *ack;
        int replicate, copies;
    } rows[] = {{2, 1, false, "ACKJOB", 0, 2}, {3, 0, true, "FASTACK", 1, 1}, {0, 3, true, "FASTACK", 3, 3}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct shift shift = {
            .outcomes = {DISQ_JOB_DONE, DISQ_JOB_FAILED, DISQ_JOB_UNACKED}, .last = 2, .stop_after = 3};
        const struct disq_worker_options options = {.deliveries_max = 3,
                                                    .dead_queue = "dead",
                                                    .fast_ack = rows[i].fast_ack,
                                                    .add = {.queue_size = 1,
                                                            .replicate = rows[i].replicate,
                                                            .retry_s = 7,
                                                            .delay_s = 9,
                                                            .timeout_ms = 30}};
        struct disq_worker *worker =
            hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift, options);
        char text[1024], *end = text + sprintf(text, "*4\r\n");

        for (int job = 1; job <= 4; job++)
            end += sprintf(end,
                           "*7\r\n$4\r\nmail\r\n$40\r\n%s\r\n$2\r\nx%d\r\n$5\r\nnacks\r\n:%d\r\n"
                           "$21\r\nadditional-deliveries\r\n:%d\r\n",
                           scripted_job_id(f->world, 'a', job), job, job < 4 ? 1 : rows[i].nacks,
                           job < 4 ? 1 : rows[i].additional_deliveries);
        scripted_reply(f->a, text);
        scripted_reply(f->a, ":1\r\n");
        scripted_reply(f->a, ":1\r\n");
        scripted_reply(f->a, "+" ID(5) "\r\n");
        scripted_reply(f->a, ":1\r\n");

        assert_int_equal(disq_worker_run(worker), 0);
        assert_string_equal(shift.bodies, "x1|x2|x3|");
        snprintf(text, sizeof(text),
                 "GETJOB TIMEOUT 1000 COUNT 16 WITHCOUNTERS FROM mail|%s %s|NACK %s|"
                 "ADDJOB dead x4 30 REPLICATE %d RETRY 7|%s %s|",
                 rows[i].ack, ID(1), ID(2), rows[i].copies, rows[i].ack, ID(4));
        assert_string_equal(scripted_requests(f->a), text);
        assert_counts(worker, (struct disq_worker_counts){.done = 1, .failed = 1, .unacked = 1, .dead = 1});
        disq_worker_free(worker); /* before its client */
        f->worker = NULL;
    }
}

TEST(a_worker_goes_on_when_its_node_fails, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 2};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.batch = 1});

    scripted_job(f->a, 'a', 1);
    scripted_reset(f->a); /* loses the ACKJOB and the GETJOB behind it */
    scripted_silence(f->a);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_refuse(f->a, false);
    scripted_reply(f->b, ":0\r\n");
    scripted_job(f->b, 'b', 2);
    scripted_reply(f->b, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(shift.count, 2);
    assert_string_equal(scripted_requests(f->b),
                        "HELLO|ACKJOB " ID(1) "|GETJOB TIMEOUT 1000 COUNT 1 FROM mail|"
                                              "ACKJOB D-bbbbbbbb-000000000000000000000002-05a1|");
}

/* Its pauses double, and begin anew once a call has succeeded. */
TEST(a_worker_pauses_while_there_is_no_node, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 2};
    struct disq *client = fixture_client(f, (struct disq_options){.connect_attempts = 1});
    struct disq_worker *worker = hire_in_play(f, client, &shift, (struct disq_worker_options){0});

    scripted_refuse(f->a, false);
    for (int i = 0; i < 8; i++) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        if (disq_worker_next_deadline(worker) != DISQ_NEVER)
            scripted_advance(f->world, disq_worker_next_deadline(worker) - scripted_now_us(f->world));
    }
    assert_string_equal(scripted_dials(f->world), "0.000 a:1|0.100 a:1|0.300 a:1|0.700 a:1|");
    scripted_accept(f->a);
    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");
    scripted_reply(f->a, "-LOADING Disque is loading the dataset in memory\r\n");
    scripted_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(shift.count, 2);
    assert_int_equal(fixture_ms(f), 700 + 800 + 100);
}

TEST(only_errors_that_a_retry_cannot_fix_end_the_worker, struct client_fixture *f)
{
    static const struct {
        const char *reply;
        int rc; /* 0: the worker goes on */
    } rows[] = {
        {"-NOAUTH Authentication required.\r\n", DISQ_NOAUTH},
        {"-ERR syntax error\r\n", DISQ_ERR},
        {"-BADID Invalid Job ID format.\r\n", DISQ_BADID},
        {"-OOM command not allowed\r\n", 0},
        {"-LOADING Disque is loading the dataset in memory\r\n", 0},
        {"-MISCONF Errors writing to the AOF file: full\r\n", 0},
        {"+OK\r\n", 0}, /* malformed: closes the connection */
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct shift shift = {.stop_after = 1};
        struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                                  (struct disq_worker_options){0});

        scripted_reply(f->a, rows[i].reply);
        if (rows[i].rc == 0) {
            scripted_job(f->a, 'a', 1);
            scripted_reply(f->a, ":1\r\n");
        }
        assert_int_equal(disq_worker_run(worker), rows[i].rc);
        assert_int_equal(disq_worker_step(worker), rows[i].rc);
        assert_int_equal(shift.count, rows[i].rc == 0);
        disq_worker_free(worker); /* before its client */
        f->worker = NULL;
    }
}

TEST(no_job_is_handled_after_an_error_that_ends_the_worker, struct client_fixture *f)
{
    struct shift shift = {0};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a,
                   "-NOAUTH Authentication required.\r\n"
                   "*1\r\n*3\r\n$4\r\nmail\r\n$40\r\n" ID(2) "\r\n$1\r\nx\r\n"); /* to the GETJOB behind it */

    assert_int_equal(disq_worker_run(worker), DISQ_NOAUTH);
    assert_int_equal(shift.count, 1);
}

TEST(an_error_while_waiting_ends_the_worker, struct client_fixture *f)
{
    struct shift shift = {0};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    scripted_fail_wait(f->world, DISQ_NO_MEMORY);

    assert_int_equal(disq_worker_run(worker), DISQ_NO_MEMORY);
    disq_worker_free(worker); /* with its GETJOB under way */
    f->worker = NULL;
    assert_int_equal(scripted_open_count(f->world), 0);
}

TEST(a_failed_ack_is_repeated, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 1};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a),
                        "GETJOB TIMEOUT 1000 COUNT 16 FROM mail|ACKJOB " ID(1) "|ACKJOB " ID(1) "|");
    assert_int_equal(fixture_ms(f), 100);
}

TEST(a_success_ends_the_pause, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 2};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    scripted_job(f->a, 'a', 2); /* to the GETJOB behind the ACKJOB */
    scripted_reply(f->a, ":2\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_ms(f), 0);
}

TEST(a_worker_that_goes_on_never_gives_up_an_ack, struct client_fixture *f)
{
    enum { FAILURES = 5 };
    struct shift shift = {.stop_after = 2};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});
    const char *at;
    int acks = 0;

    scripted_job(f->a, 'a', 1);
    for (int i = 0; i < 2 * FAILURES; i++) /* a GETJOB follows each ACKJOB */
        scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");
    scripted_reply(f->a, ":1\r\n");
    scripted_job(f->a, 'a', 2);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    for (at = scripted_requests(f->a); (at = strstr(at, "ACKJOB " ID(1))) != NULL; at++)
        acks++;
    assert_int_equal(acks, FAILURES + 1);
}

TEST(a_stopping_worker_gives_up_on_failing_acks, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 1};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    scripted_job(f->a, 'a', 1);
    for (int i = 0; i < 10; i++)
        scripted_reply(f->a, "-MISCONF Errors writing to the AOF file: full\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_ms(f), 100 + 200 + 400);
    assert_int_equal(disq_worker_counts(worker).done, 1);
    assert_int_equal(disq_worker_counts(worker).unacked, 0);
}

/* The first ACKJOB has no reply, and then no node can be reached. */
TEST(a_stopping_worker_looks_for_a_node_only_once, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 1};
    struct disq *client =
        fixture_connected(f, (struct disq_options){.call_timeout_ms = 1000, .connect_timeout_ms = 2000});
    struct disq_worker *worker = hire_in_play(f, client, &shift, (struct disq_worker_options){0});

    scripted_job(f->a, 'a', 1);
    while (shift.job == NULL)
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_freeze(f->a);
    scripted_freeze(f->b);
    scripted_freeze(f->c);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_in_range(fixture_ms(f), 3000, 1000 + 1500 + 2000 + 100);
}

TEST(a_job_that_ends_after_an_outage_is_acknowledged_although_the_worker_stops, struct client_fixture *f)
{
    struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq *client = fixture_connected(f, (struct disq_options){.connect_attempts = 1});
    struct disq_worker *worker =
        hire_in_play(f, client, &shift, (struct disq_worker_options){.no_heartbeat = true});

    scripted_job(f->a, 'a', 1);
    while (shift.job == NULL)
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_refuse(f->a, false);
    scripted_refuse(f->b, false);
    scripted_refuse(f->c, false);
    while (fixture_ms(f) <= 1500) { /* then it pauses until 3100 ms */
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->world, disq_worker_next_deadline(worker) - scripted_now_us(f->world));
    }
    scripted_accept(f->a);
    scripted_forget(f->a);
    scripted_reply(f->a, ":1\r\n");

    disq_worker_stop(worker);
    assert_int_equal(disq_worker_done(worker, shift.job, DISQ_JOB_DONE), 0);
    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a), "HELLO|ACKJOB " ID(1) "|");
}

/* Stops the worker after 3.25 s, while it waits. Returns how many milliseconds later it has stopped. */
static int64_t stop_meanwhile(struct client_fixture *f, struct disq_worker *worker)
{
    int64_t stop_at_us = scripted_now_us(f->world) + 3250 * MILLISECONDS;

    while (disq_worker_step(worker) == DISQ_AGAIN) {
        int64_t now_us = scripted_now_us(f->world);
        int64_t deadline_us = disq_worker_next_deadline(worker);

        if (now_us <= stop_at_us && deadline_us > stop_at_us)
            disq_worker_stop(worker);
        scripted_advance(f->world, deadline_us - now_us);
    }
    return (scripted_now_us(f->world) - stop_at_us) / 1000;
}

/* Stopped between two searches, during a pause within one, and while a node is silent. */
TEST(a_worker_without_a_node_stops_within_poll_ms, struct client_fixture *f)
{
    static const struct disq_options options[] = {
        {.connect_attempts = 1, .backoff_initial_ms = 8000},
        {.connect_timeout_ms = 60000, .backoff_initial_ms = 8000},
        {.connect_timeout_ms = 60000},
    };
    struct shift shift = {0};

    scripted_refuse(f->a, false);
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        struct disq_worker *worker = hire_in_play(f, fixture_client(f, options[i]), &shift,
                                                  (struct disq_worker_options){.poll_ms = 500});

        if (i == 2)
            scripted_freeze(f->a);
        assert_in_range(stop_meanwhile(f, worker), 0, 500);
        disq_worker_free(worker);
        f->worker = NULL;
    }
}

/* The GETJOB that waits has a reply half a second later. */
TEST(a_worker_that_stops_handles_the_jobs_that_still_come, struct client_fixture *f)
{
    struct shift shift = {0};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    scripted_reply_after(f->a, 500 * MILLISECONDS, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID(1) "\r\n$1\r\nx\r\n");
    scripted_reply_after(f->a, 200 * MILLISECONDS, ":1\r\n");
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    disq_worker_stop(worker);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    scripted_advance(f->world, 500 * MILLISECONDS);
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    assert_string_equal(shift.bodies, "x|");
    assert_counts(worker, (struct disq_worker_counts){.done = 1, .held = 1}); /* until it is acknowledged */

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_ms(f), 700);
    assert_string_equal(scripted_requests(f->a), "GETJOB TIMEOUT 1000 COUNT 16 FROM mail|ACKJOB " ID(1) "|");
    assert_counts(worker, (struct disq_worker_counts){.done = 1});
}

TEST(an_endless_reply_does_not_keep_a_worker_from_stopping, struct client_fixture *f)
{
    static const int64_t reply_ms = 100 + 1500; /* the timeout of GETJOB and the grace period */
    struct shift shift = {0};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.poll_ms = 100});

    scripted_reply(f->a, "$1000000000\r\n");
    scripted_flood(f->a, "x");
    assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
    disq_worker_stop(worker);

    assert_int_equal(disq_worker_run(worker), 0);
    assert_in_range(fixture_ms(f), reply_ms, reply_ms + 130); /* one more round of reads, 1 ms each */
}

TEST(an_empty_reply_at_once_is_followed_by_a_pause, struct client_fixture *f)
{
    struct shift shift = {.stop_after = 1};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});

    for (int i = 0; i < 5; i++)
        scripted_reply(f->a, i % 2 == 0 ? "*-1\r\n" : "*0\r\n");
    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(fixture_ms(f), 500);
}

/* A GETJOB that waits delays ACKJOB and WORKING. */
TEST(getjob_ends_when_working_is_due, struct client_fixture *f)
{
    static const struct {
        int64_t poll_ms;
        const char *requests;
    } rows[] = {
        {0, "GETJOB TIMEOUT 1000 COUNT 1 FROM mail|GETJOB TIMEOUT 500 COUNT 1 FROM mail|"},
        {50, "GETJOB TIMEOUT 50 COUNT 1 FROM mail|GETJOB TIMEOUT 50 COUNT 1 FROM mail|"},
    };

    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};
        struct disq_worker *worker = hire_in_play(
            f, fixture_connected(f, (struct disq_options){0}), &shift,
            (struct disq_worker_options){.batch = 1, .in_flight = 3, .poll_ms = rows[i].poll_ms});

        scripted_job(f->a, 'a', 1);
        for (int step = 0; step < 4; step++)
            assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        assert_int_equal(shift.count, 1);
        assert_string_equal(scripted_requests(f->a), rows[i].requests);
        disq_worker_free(worker); /* before its client */
        f->worker = NULL;
    }
}

TEST(a_job_that_cannot_be_put_back_or_moved_is_left, struct client_fixture *f)
{
    struct shift shift = {.outcomes = {DISQ_JOB_FAILED}, .stop_after = 1};
    struct disq_worker *worker =
        hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                     (struct disq_worker_options){.batch = 1, .deliveries_max = 3, .dead_queue = "dead"});

    scripted_reply(f->a, "*1\r\n*5\r\n$1\r\nq\r\n$40\r\n" ID(1) "\r\n$1\r\nx\r\n$5\r\nnacks\r\n:3\r\n");
    scripted_reply(f->a, "-PAUSED Queue paused in input, try later\r\n");
    scripted_job(f->a, 'a', 2);
    scripted_reply(f->a, "-OOM command not allowed\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_int_equal(disq_worker_counts(worker).unacked, 2);
    assert_null(strstr(scripted_requests(f->a), "ACKJOB"));
}

/* Takes steps until there is nothing to do now. Returns how long that lasts, or DISQ_NEVER. */
static int64_t work(struct client_fixture *f)
{
    int64_t deadline_us;

    do {
        assert_int_equal(disq_worker_step(f->worker), DISQ_AGAIN);
        deadline_us = disq_worker_next_deadline(f->worker);
    } while (deadline_us <= scripted_now_us(f->world) || disq_poll_handles(f->client, NULL, 0) > 0);
    return deadline_us != DISQ_NEVER ? deadline_us - scripted_now_us(f->world) : DISQ_NEVER;
}

TEST(a_heartbeat_comes_after_half_of_the_retry_time, struct client_fixture *f)
{
    static const char *const last[] = {":0\r\n", ":9223372036854775807\r\n"}; /* never again; nonsense */

    for (size_t i = 0; i < sizeof(last) / sizeof(last[0]); i++) {
        struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};

        hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                     (struct disq_worker_options){.in_flight = 1});
        scripted_job(f->a, 'a', 1);
        scripted_reply(f->a, ":6\r\n");
        scripted_reply(f->a, last[i]);

        assert_int_equal(work(f), 500 * MILLISECONDS);
        scripted_advance(f->world, 500 * MILLISECONDS);
        assert_int_equal(work(f), 3 * SECONDS);
        scripted_advance(f->world, 3 * SECONDS);
        assert_int_equal(work(f), DISQ_NEVER);
        disq_worker_free(f->worker); /* before its client */
        f->worker = NULL;
    }
}

/* Their retry time has begun as well. */
TEST(jobs_that_wait_for_a_long_one_are_kept, struct client_fixture *f)
{
    struct shift shift = {.world = f->world, .stop_after = 3};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){0});
    char jobs[512], *end = jobs + sprintf(jobs, "*3\r\n");

    for (int job = 1; job <= 3; job++)
        end += sprintf(end, "*3\r\n$1\r\nq\r\n$40\r\n%s\r\n$1\r\nx\r\n", scripted_job_id(f->world, 'a', job));
    scripted_reply(f->a, jobs);
    scripted_silence(f->a);
    scripted_reply(f->a, ":300\r\n:2\r\n"); /* so the next one for the third job is due a second later */
    scripted_reply(f->a, ":2\r\n");
    scripted_reply(f->a, ":3\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(scripted_requests(f->a),
                        "GETJOB TIMEOUT 1000 COUNT 16 FROM mail|WORKING " ID(2) "|WORKING " ID(
                            3) "|WORKING " ID(3) "|ACKJOB " ID(1) " " ID(2) " " ID(3) "|");
    assert_int_equal(fixture_ms(f), 3000);
    assert_counts(worker, (struct disq_worker_counts){.done = 3, .heartbeats = 3});
}

TEST(heartbeats_stop_when_they_are_refused, struct client_fixture *f)
{
    struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.in_flight = 1});

    scripted_job(f->a, 'a', 1);
    scripted_reply(f->a, ":6\r\n");
    scripted_reply(f->a, "-TOOLATE Half of job TTL already elapsed\r\n");
    for (int i = 0; i < 20; i++) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->world, 500 * MILLISECONDS);
    }

    assert_string_equal(scripted_requests(f->a),
                        "GETJOB TIMEOUT 1000 COUNT 1 FROM mail|WORKING " ID(1) "|"
                                                                               "WORKING " ID(1) "|");
    assert_int_equal(disq_worker_next_deadline(worker), DISQ_NEVER);
}

/* The replies to the second GETJOB and to the WORKING behind it come together. */
TEST(a_refused_heartbeat_does_not_delay_the_next_getjob, struct client_fixture *f)
{
    struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.in_flight = 2, .batch = 1});

    scripted_job(f->a, 'a', 1);
    scripted_reply_after(f->a, 600 * MILLISECONDS, "*-1\r\n-TOOLATE Half of job TTL already elapsed\r\n");
    for (int i = 0; i < 3; i++) {
        for (int step = 0; step < 3; step++)
            assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->world, i == 0 ? 500 * MILLISECONDS : 100 * MILLISECONDS);
    }

    assert_string_equal(scripted_requests(f->a),
                        "GETJOB TIMEOUT 1000 COUNT 1 FROM mail|GETJOB TIMEOUT 500 COUNT 1 FROM mail|"
                        "WORKING " ID(1) "|GETJOB TIMEOUT 500 COUNT 1 FROM mail|");
    assert_counts(worker, (struct disq_worker_counts){.heartbeats = 1, .held = 1});
}

/* WORKING is sent four times, then the call fails. */
TEST(a_heartbeat_whose_connections_break_is_followed_by_another_one, struct client_fixture *f)
{
    struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};

    hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                 (struct disq_worker_options){.in_flight = 1});
    scripted_job(f->a, 'a', 1);
    for (int i = 0; i < 4; i++)
        scripted_reset(f->a);
    scripted_reply(f->a, ":300\r\n");

    assert_int_equal(work(f), 500 * MILLISECONDS);
    scripted_advance(f->world, 500 * MILLISECONDS);
    assert_int_equal(work(f), 100 * MILLISECONDS);
    scripted_advance(f->world, 100 * MILLISECONDS);
    assert_int_equal(work(f), 150 * SECONDS);
    assert_counts(f->worker, (struct disq_worker_counts){.heartbeats = 2, .held = 1});
}

TEST(a_late_reply_to_working_is_not_used_for_another_job, struct client_fixture *f)
{
    struct shift shift = {.outcomes = {DISQ_JOB_PENDING}};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.in_flight = 2, .batch = 1});

    scripted_job(f->a, 'a', 1);
    scripted_reply_after(f->a, 600 * MILLISECONDS, "*1\r\n*3\r\n$1\r\nq\r\n$40\r\n" ID(2) "\r\n$1\r\nx\r\n");
    scripted_reply_after(f->a, 200 * MILLISECONDS, ":600\r\n"); /* the reply to WORKING for the first job */
    while (disq_worker_counts(worker).heartbeats == 0) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->world, 50 * MILLISECONDS);
    }
    assert_int_equal(disq_worker_done(worker, shift.job, DISQ_JOB_UNACKED), 0);
    while (fixture_ms(f) < 1200) {
        assert_int_equal(disq_worker_step(worker), DISQ_AGAIN);
        scripted_advance(f->world, 50 * MILLISECONDS);
    }

    assert_int_equal(shift.count, 2);
    assert_non_null(strstr(scripted_requests(f->a), "WORKING " ID(2) "|"));
    assert_int_equal(disq_worker_counts(worker).held, 1);
}

TEST(surplus_jobs_are_left, struct client_fixture *f)
{
#define JOB(number) "*3\r\n$1\r\nq\r\n$40\r\n" ID(number) "\r\n$1\r\nx\r\n"
    struct shift shift = {.stop_after = 2};
    struct disq_worker *worker = hire_in_play(f, fixture_connected(f, (struct disq_options){0}), &shift,
                                              (struct disq_worker_options){.batch = 1});

    scripted_reply(f->a, "*3\r\n" JOB(1) JOB(2) JOB(3));
    scripted_reply(f->a, ":1\r\n");

    assert_int_equal(disq_worker_run(worker), 0);
    assert_string_equal(shift.bodies, "x|x|");
}

TEST(invalid_options_make_no_worker, struct client_fixture *f)
{
    const struct disq_bytes none = {NULL, 1}, one = {"q", 1};
    const struct disq_worker_options wrong[] = {
        {.handle = handle},
        {.queue = "q"},
        {.queue = "q", .handle = handle, .batch = -1},
        {.queue = "q", .handle = handle, .batch = INT32_MAX},
        {.queue = "q", .handle = handle, .in_flight = -1},
        {.queue = "q", .handle = handle, .in_flight = INT64_MAX},
        {.queue = "q", .handle = handle, .poll_ms = -1},
        {.queue = "q", .handle = handle, .add = {.replicate = -1}},
        {.queue = "q", .handle = handle, .add = {.at_most_once = true, .retry_s = 1}},
        {.queue = "q", .handle = handle, .deliveries_max = 1},
        {.queue = "q", .handle = handle, .deliveries_max = -1, .dead_queue = "d"},
        {.queue = "p",
         .handle = handle,
         .deliveries_max = 1,
         .dead_queue = "q",
         .queues = &one,
         .queue_count = 1},
        {.handle = handle, .queues = &none, .queue_count = 1},
        {.handle = handle, .queue_count = 1},
        {.queue = "q", .handle = handle, .queues = &none, .queue_count = 1},
    };
    struct disq *client = fixture_client(f, (struct disq_options){0});

    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
        assert_null(disq_worker_new(client, &wrong[i]));
    f->worker = disq_worker_new(
        client, &(struct disq_worker_options){.handle = handle, .queues = &one, .queue_count = 1});
    assert_non_null(f->worker); /* `queues` without `queue` */
    assert_null(disq_worker_new(client, NULL));
    assert_non_null(strstr(disq_error_text(client), "handle"));
    assert_null(disq_worker_new(NULL, &(struct disq_worker_options){.queue = "q", .handle = handle}));
    disq_worker_free(NULL);
}

TEST_WITH(max_pending_does_not_delay_heartbeats, setup, teardown, struct fixture *f)
{
    disq_free(f->client);
    f->client = disq_new(&(struct disq_options){.nodes = "A", .env = &f->lab->env, .max_pending = 1});
    for (int i = 0; i < 3; i++)
        add(f, "x", (struct disq_addjob_options){.retry_s = 10});
    f->shift.takes_us = 600 * MILLISECONDS;
    f->shift.stop_after = 3;

    assert_int_equal(disq_worker_run(new_worker(f, (struct disq_worker_options){0})), 0);
    assert_int_equal(disq_worker_counts(f->worker).heartbeats, 3); /* all at 500 ms */
    assert_int_equal(known_jobs(f), 0);
}

RUN_TESTS
