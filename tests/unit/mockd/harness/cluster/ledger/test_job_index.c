/* SPDX-License-Identifier: MIT */
/* Tests how long the job index keeps its entries, in a cluster whose ledger and log forget quickly. */
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/cluster/ledger/job_index.h"
#include "mockd/harness/cluster/ledger/ledger.h"
#include "tests/support/cluster.h"

enum { LOG_HALF_SIZE = 20000 }; /* enough for the events of about 20 jobs */

struct fixture {
    struct mockd *cluster;
    struct mockd_conn *client;
};

static void on_event(void *ctx, const char *line)
{
    const struct fixture *f = ctx;

    if (f->cluster != NULL)
        job_index_record_line(f->cluster->ledger->job_index, bytes_of(line));
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->cluster = cluster_new(&(struct cluster_options){
        .options = {.nodes = 2, .on_event = on_event, .event_ctx = f}, .has_web_ui = true});
    f->cluster->log.half_size_max = LOG_HALF_SIZE;
    f->cluster->ledger->closed_jobs_max = 1;
    f->client = connect_client(f->cluster, "A");
}

static void tear_down(void **state)
{
    const struct fixture *f = *state;

    assert_int_equal(mockd_free(f->cluster), 0);
}

/* Returns the job's ID. */
static const char *add_mail(struct fixture *f, const char *options)
{
    const char *request = formatted("ADDJOB mail hello 0 REPLICATE 1 %s", options);

    return parse_added_id(run_command(f->cluster, f->client, request));
}

static void acknowledge(struct fixture *f, const char *id)
{
    run_command(f->cluster, f->client, formatted("FASTACK %s", id));
}

static void complete_other_jobs(struct fixture *f, int count)
{
    run_passing_steps(f->cluster, formatted("consume B queue=other count=%d", count));
    run_passing_steps(f->cluster, formatted("produce B queue=other count=%d replicate=1", count));
    advance(f->cluster, 10 * SECONDS);
}

/* Makes the log discard all earlier events, and the index prune its entries. */
static void flood(struct fixture *f)
{
    complete_other_jobs(f, 500);
}

/* Returns 0 if the job has no entry. */
static uint64_t get_number(const struct fixture *f, const char *id)
{
    struct job_id parsed;

    assert_true(job_id_parse(bytes_of(id), &parsed));

    const struct indexed_job *job = job_index_find(f->cluster->ledger->job_index, &parsed);

    return job != NULL ? job->number : 0;
}

TEST(job_that_is_gone_is_forgotten_and_its_number_is_not_reused, struct fixture *f)
{
    const char *id = add_mail(f, "");

    acknowledge(f, id);
    complete_other_jobs(f, 500);

    assert_int_equal(get_number(f, id), 0);
    assert_int_equal(get_number(f, add_mail(f, "")), 1 + 500 + 1);
}

TEST(job_is_kept_while_log_names_it, struct fixture *f)
{
    const char *id = add_mail(f, "");

    for (int i = 0; i < 50; i++) {
        acknowledge(f, id);
        complete_other_jobs(f, 10);
    }

    assert_true(log_is_truncated(&f->cluster->log));
    assert_int_equal(get_number(f, id), 1);
}

TEST(lost_job_is_kept_with_its_record, struct fixture *f)
{
    const char *id = add_mail(f, "");

    run_passing_steps(f->cluster, "crash A");
    flood(f);

    assert_int_equal(get_number(f, id), 1);
}

TEST(delivered_job_with_retry_0_is_kept_with_its_replica, struct fixture *f)
{
    const char *id = add_mail(f, "RETRY 0");

    assert_contains(run_command(f->cluster, f->client, "GETJOB FROM mail"), id);
    flood(f);

    assert_int_equal(get_number(f, id), 1);
}

TEST(job_that_is_added_again_keeps_its_number, struct fixture *f)
{
    const struct ledger *ledger = f->cluster->ledger;
    const char *id = add_mail(f, "");

    job_index_add(ledger->job_index, container_of(ledger->jobs.next, struct ledger_job, in_list));

    assert_int_equal(get_number(f, id), 1);
    assert_int_equal(get_number(f, add_mail(f, "")), 2);
}

RUN_TESTS
