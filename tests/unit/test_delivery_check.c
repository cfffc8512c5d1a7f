/* SPDX-License-Identifier: MIT */
#include "mockd/cluster/delivery_check.h"
#include "mockd/node/node.h"
#include "tests/support/test.h"

#include <inttypes.h>
#include <stdio.h>

enum { LINK_DELAY_US = 10 };

static struct job_id job_id;

struct fixture {
    struct delivery_check *delivery_check;
    bool had_no_fault;
    bool is_held;
    int64_t now_us;
    struct delivery_report report;
};

static bool had_no_fault(void *ctx, int64_t since_us)
{
    assert_int_equal(since_us, 5);
    return ((struct fixture *)ctx)->had_no_fault;
}

static bool is_held(void *ctx, const struct job_id *id)
{
    assert_memory_equal(id, &job_id, sizeof(job_id));
    return ((struct fixture *)ctx)->is_held;
}

static int set_up(void **state)
{
    static struct fixture f;

    assert_true(job_id_parse(bytes_of("D-aaaaaaaa-aaaaaaaaaaaaaaaaaaaaaaaa-05a1"), &job_id));
    f = (struct fixture){.had_no_fault = true, .now_us = 10};
    f.delivery_check = delivery_check_new(LINK_DELAY_US, had_no_fault, is_held, &f);
    *state = &f;
    return 0;
}

static int tear_down(void **state)
{
    delivery_check_free(((struct fixture *)*state)->delivery_check);
    return 0;
}

/* Records an ADDJOB on node 2 that has not yet received a reply. The job expires at `etime_s`. */
static void start_addjob(struct delivery_check *check, int64_t now_us, const struct job *job)
{
    struct node node = {0};
    struct job added = *job;

    added.timer.group = &node.group;
    delivery_check_on_event(check, now_us, 2, ADDED_BY_CLIENT, &added.id);
}

/* Records an ADDJOB and its reply. */
static void add_job(struct fixture *f, uint32_t retry_s, uint16_t repl)
{
    start_addjob(f->delivery_check, 5,
                 &(struct job){.id = job_id, .retry_s = retry_s, .repl = repl, .etime_s = 1});
    delivery_check_on_event(f->delivery_check, f->now_us, 0, ADDJOB_REPLIED, &job_id);
}

/* Records `event`. After an ACK, advances the clock until the ACK has reached every node. */
static void record_event(struct fixture *f, enum node_event event)
{
    delivery_check_on_event(f->delivery_check, f->now_us, 0, event, &job_id);
    if (event == ACKED_BY_CLIENT)
        f->now_us += LINK_DELAY_US + 1;
}

static uint64_t count_findings(struct fixture *f, enum delivery_finding finding)
{
    delivery_check_get_report(f->delivery_check, f->now_us, &f->report);
    if (f->report.found[finding] > 0)
        assert_memory_equal(&f->report.first[finding], &job_id, sizeof(job_id));
    return f->report.found[finding];
}

#define SET_UP    set_up
#define TEAR_DOWN tear_down

TEST(expired_job_is_not_lost, struct fixture *f)
{
    add_job(f, 1, 1);
    f->now_us = 999999;
    assert_int_equal(count_findings(f, DELIVERY_LOST), 1);

    f->now_us = 1000000;
    assert_int_equal(count_findings(f, DELIVERY_LOST), 0);
}

TEST(deliberately_discarded_job_is_not_reported_as_lost)
{
    add_job(*state, 1, 2);
    record_event(*state, GONE_DISCARDED);
    assert_int_equal(count_findings(*state, DELIVERY_LOST), 1);

    record_event(*state, GONE_EVICTED);
    assert_int_equal(count_findings(*state, DELIVERY_LOST), 0);

    record_event(*state, ADDED_FROM_FILE);
    assert_int_equal(count_findings(*state, DELIVERY_LOST), 1);
}

TEST(delivery_without_addjob_is_unexpected)
{
    record_event(*state, DELIVERED_TO_CLIENT);
    assert_int_equal(count_findings(*state, DELIVERY_UNEXPECTED), 1);

    record_event(*state, DELIVERED_TO_CLIENT); /* the job is now tracked, so this is a duplicate */
    assert_int_equal(count_findings(*state, DELIVERY_UNEXPECTED), 1);
    assert_int_equal(count_findings(*state, DELIVERY_DUPLICATE), 1);
}

TEST(delivery_check_accepts_job_loaded_from_aof)
{
    record_event(*state, ADDED_FROM_FILE);
    record_event(*state, DELIVERED_TO_CLIENT);

    assert_int_equal(count_findings(*state, DELIVERY_UNEXPECTED), 0);
}

TEST(delivery_after_first_ack_is_flagged, struct fixture *f)
{
    add_job(f, 1, 1);
    record_event(f, DELIVERED_TO_CLIENT);
    record_event(f, ACKED_BY_CLIENT);
    record_event(f, ACKED_BY_CLIENT);
    f->now_us--; /* the second ACK may still be in flight */
    record_event(f, DELIVERED_TO_CLIENT);

    assert_int_equal(count_findings(f, DELIVERY_RESURRECTED), 1);
}

TEST(redelivery_during_ack_propagation_counts_as_duplicate, struct fixture *f)
{
    add_job(f, 1, 1);
    record_event(f, DELIVERED_TO_CLIENT);
    record_event(f, ACKED_BY_CLIENT);
    f->now_us--;
    record_event(f, DELIVERED_TO_CLIENT);

    assert_int_equal(count_findings(f, DELIVERY_RESURRECTED), 0);
    assert_int_equal(count_findings(f, DELIVERY_DUPLICATE), 1);
}

/* ---- Number of tracked jobs ---- */

struct cluster {
    bool had_no_fault;
    bool is_held;
};

static bool cluster_had_no_fault(void *ctx, int64_t since_us)
{
    return ((struct cluster *)ctx)->had_no_fault;
}

static bool cluster_holds_job(void *ctx, const struct job_id *id)
{
    return ((struct cluster *)ctx)->is_held;
}

TEST(report_identifies_first_lost_job)
{
    struct cluster cluster = {.had_no_fault = true};
    struct delivery_check *check =
        delivery_check_new(LINK_DELAY_US, cluster_had_no_fault, cluster_holds_job, &cluster);
    struct job job = {.id = job_id, .retry_s = 1, .repl = 1, .etime_s = 1};
    struct delivery_report report;

    for (; job.id.text[3] < 'a' + 4; job.id.text[3]++) {
        start_addjob(check, 5, &job);
        delivery_check_on_event(check, 10, 0, ADDJOB_REPLIED, &job.id);
    }
    delivery_check_get_report(check, 10, &report);
    assert_int_equal(report.found[DELIVERY_LOST], 4);
    assert_memory_equal(&report.first[DELIVERY_LOST], &job_id, sizeof(job_id));
    delivery_check_free(check);
}

/* Adds, delivers and acknowledges one job per second. Returns the number of jobs still tracked at the end. */
static size_t soak(struct cluster *cluster, int jobs, int ttl_s)
{
    struct delivery_check *delivery_check =
        delivery_check_new(LINK_DELAY_US, cluster_had_no_fault, cluster_holds_job, cluster);
    struct delivery_report report;
    size_t size;

    for (int64_t i = 1; i <= jobs; i++) {
        struct job job = {.retry_s = 1, .repl = 1, .etime_s = (uint32_t)(i + ttl_s)};

        snprintf(job.id.text, sizeof(job.id.text), "D-aaaaaaaa-%024" PRId64 "-05a", i);
        start_addjob(delivery_check, i * 1000000, &job);
        delivery_check_on_event(delivery_check, 10, 0, ADDJOB_REPLIED, &job.id);
        delivery_check_on_event(delivery_check, 10, 0, DELIVERED_TO_CLIENT, &job.id);
        delivery_check_on_event(delivery_check, 10, 0, ACKED_BY_CLIENT, &job.id);
    }
    size = delivery_check->count;
    delivery_check_get_report(delivery_check, (int64_t)jobs * 1000000, &report);
    assert_int_equal(report.added, jobs);
    assert_int_equal(report.delivered, jobs);
    delivery_check_free(delivery_check);
    return size;
}

TEST(acknowledged_jobs_are_pruned)
{
    struct cluster cluster = {.had_no_fault = true};

    assert_in_range(soak(&cluster, 20000, 86400), 0, 3 * 4096);
    assert_in_range(soak(&cluster, 200000, 86400), 0, 3 * 4096);
}

/* A finished job survives one pruning pass because messages about it may still be in flight. */
TEST(finished_jobs_are_pruned_on_second_pass)
{
    struct cluster cluster = {.had_no_fault = true};

    assert_int_equal(soak(&cluster, 2 * 4096, 86400), 2 * 4096);
    assert_int_equal(soak(&cluster, 2 * 4096 + 1, 86400), 4096 + 1);
}

TEST(jobs_are_tracked_until_ttl_after_fault)
{
    struct cluster cluster = {.had_no_fault = false};

    assert_int_equal(soak(&cluster, 20000, 20000), 20000);
    assert_in_range(soak(&cluster, 200000, 20000), 20000, 80000);
}

TEST(jobs_held_by_nodes_remain_tracked)
{
    struct cluster cluster = {.had_no_fault = true, .is_held = true};

    assert_int_equal(soak(&cluster, 20000, 1), 20000);
}

TEST(ack_of_unknown_job_is_ignored)
{
    record_event(*state, ACKED_BY_CLIENT);
    record_event(*state, GONE_DELJOB);
    record_event(*state, GONE_TTL);

    assert_int_equal(((struct fixture *)*state)->delivery_check->count, 0);
}

RUN_TESTS
