/* SPDX-License-Identifier: MIT */
/* Tests that each of the oracle's rules can fail. A row runs a scenario with one job, and then replaces what
 * the ledger, `why` or the clients say about that job. */
#include "mockd/cluster/cluster.h"
#include "mockd/cluster/ledger.h"
#include "mockd/why/why.h"
#include "scenarios/scn/runner/run.h"
#include "tests/explore/oracle.h"
#include "tests/support/test.h"

#define ADD      "A> ADDJOB mail x 0 RETRY 5\n  $job\n"
#define ADD_ONCE "A> ADDJOB mail x 0 RETRY 0\n  $job\n"
#define FETCH    "A.w> GETJOB FROM mail\n"

struct row {
    const char *steps;
    enum ledger_state state;
    const char *kind; /* of the diagnosis, or NULL if there is none */
    const char *diagnosis;
    const char *violation; /* or "" */
};

static const struct row *current_row; /* or NULL to use the real `why` */

static struct ledger_job *get_job(const struct mockd *cluster)
{
    return container_of(cluster->ledger->jobs.next, struct ledger_job, in_list);
}

__typeof__(why_explain) __real_why_explain, __wrap_why_explain; /* NOLINT(bugprone-reserved-identifier) */

bool __wrap_why_explain(const struct mockd *cluster, struct bytes id, struct buffer *out)
{
    if (current_row == NULL)
        return __real_why_explain(cluster, id, out);

    if (current_row->kind != NULL) {
        buffer_printf(out, "%s %.*s: %s\n", current_row->kind, BYTES_ARG(job_id_bytes(&get_job(cluster)->id)),
                      current_row->diagnosis);
    }
    return true;
}

/* A scenario that has run while the oracle was watching. */
struct watched_run {
    struct buffer text;
    struct scenario *scenario;
    struct target *target;
    struct run run;
    struct oracle oracle;
};

/* Runs the steps on one node. `on_step` may be NULL; see struct run. */
static void watch_steps(struct watched_run *watched, const char *steps,
                        void (*on_step)(struct run *run, const struct step *step))
{
    *watched = (struct watched_run){.run.on_step = on_step};

    buffer_printf(&watched->text, "cluster 1 config.appendonly=yes\n%s", steps);
    watched->scenario = parse_scenario("x.scn", watched->text.data, watched->text.size);
    assert_int_equal(watched->scenario->error.size, 0);
    watched->scenario->cluster.on_event = ignore_event;
    watched->target = target_mock_new(&watched->scenario->cluster, false /* use_sockets */, &watched->text);

    oracle_start(&watched->oracle, watched->target->mock);
    assert_true(run_scenario(&watched->run, watched->scenario, watched->target));
}

/* Frees the run, and returns the name of the rule that it violates if its job is in `state`, or "". */
static const char *judge_run(struct watched_run *watched, enum ledger_state state)
{
    struct ledger_job *job = get_job(watched->target->mock);
    enum ledger_state true_state = job->state;
    struct violation violation;
    struct job_id culprit;

    job->state = state;
    violation = oracle_finish(&watched->oracle, &culprit);
    job->state = true_state;

    run_fini(&watched->run);
    target_free(watched->target);
    scenario_free(watched->scenario);
    buffer_fini(&watched->text);
    return violation.name != NULL ? violation.name : "";
}

static const char *run_row(const struct row *row, void (*on_step)(struct run *run, const struct step *step))
{
    struct watched_run watched;

    current_row = row;
    watch_steps(&watched, row->steps, on_step);
    return judge_run(&watched, row->state);
}

TEST_NO_FIXTURE(rules_accept_only_what_clients_observed)
{
    /* clang-format off */
    static const struct row rows[] = {
        {ADD FETCH "A> ACKJOB $job\n", LEDGER_COMPLETED, NULL, NULL, ""},
        {ADD FETCH "A> ACKJOB $job\n", LEDGER_LOST, "lost", "x", "done-but-lost"},
        {ADD FETCH "A> FASTACK $job\n", LEDGER_LOST, "lost", "x", "done-but-lost"},
        {ADD FETCH "fault A : error -ERR\nA> ACKJOB $job\n  -ERR\n", LEDGER_LOST, "lost", "x", ""},
        {ADD FETCH, LEDGER_COMPLETED, NULL, NULL, "falsely-completed"},

        /* A job is received if the whole reply arrives, whoever the client is. */
        {ADD_ONCE FETCH, LEDGER_COMPLETED, NULL, NULL, ""},
        {ADD_ONCE FETCH, LEDGER_LOST, "lost", "x", "done-but-lost"},
        {ADD_ONCE "consume A queue=mail ack=no\nsettle\n", LEDGER_COMPLETED, NULL, NULL, ""},
        {ADD_ONCE "client w\nw: getjob mail\n", LEDGER_COMPLETED, NULL, NULL, ""},
        {ADD_ONCE "A> QPEEK mail 1\n", LEDGER_COMPLETED, NULL, NULL, "falsely-completed"},
        {ADD_ONCE "fault A : truncate 70\n" FETCH "  closed\n", LEDGER_COMPLETED, NULL, NULL, "falsely-completed"},
        {ADD_ONCE "freeze A for 1s\n" FETCH "  later\nA.w close\nwait 2s\n", LEDGER_COMPLETED, NULL, NULL, "falsely-completed"},

        {ADD, LEDGER_NOT_ADDED, NULL, NULL, "falsely-not-added"},
        {"produce A queue=mail\nwait 1s\n", LEDGER_NOT_ADDED, NULL, NULL, "falsely-not-added"},
        {"fault A : truncate 9\nA> ADDJOB mail x 0\n  closed\n", LEDGER_NOT_ADDED, NULL, NULL, ""},
        {"fault A : truncate 9\nA> ADDJOB mail x 0\n  closed\n", LEDGER_LOST, "lost", "x", "unseen-but-lost"},
        {ADD "A> DELJOB $job\n", LEDGER_DELETED, NULL, NULL, ""},
        {ADD "A> DEQUEUE $job\n", LEDGER_DELETED, NULL, NULL, "falsely-deleted"},
        {ADD "A> SHOW D-00000000-000000000000000000000000-0001\n", LEDGER_OUTSTANDING, NULL, NULL, "not-one-state"},

        {ADD, LEDGER_LOST, NULL, NULL, "loss-unexplained"},
        {ADD, LEDGER_LOST, "lost", "", "loss-unexplained"},
        {ADD, LEDGER_LOST, "leftover", "x", "loss-unexplained"},
        {ADD, LEDGER_OUTSTANDING, "lost", "x", "falsely-called-lost"},
        {ADD FETCH, LEDGER_OUTSTANDING, "leftover", "A.w.7 received a batch and took 1 s", ""},
        {ADD FETCH, LEDGER_OUTSTANDING, "leftover", "A.v received the job", "wrong-blame"},
        {ADD FETCH, LEDGER_OUTSTANDING, "duplicate", "x; then B.w did not acknowledge it", "wrong-blame"},
        {ADD FETCH, LEDGER_OUTSTANDING, "duplicate", "0 s delivered to A.w, 1 s queued", ""},
        {ADD FETCH, LEDGER_OUTSTANDING, "duplicate", "0 s delivered to A.1, 1 s queued", "wrong-blame"},
    };
    /* clang-format on */

    FOR_EACH_ROW (i, rows)
        assert_string_equal(run_row(&rows[i], NULL), rows[i].violation);
}

/* The oracle recognizes blame by its wording, so it must be tested against what `why` really writes. */
TEST_NO_FIXTURE(every_diagnosis_that_blames_a_client_is_recognized)
{
    /* Each row gets a different diagnosis of a job that A.w received. */
    static const char *const rows[] = {
        ADD FETCH "wait 6s\n",
        ADD FETCH "wait 6s\nfault A.w on ACKJOB : close\nA.w> ACKJOB $job\n  closed\n",
        ADD FETCH FETCH,
        ADD FETCH "A.v> GETJOB FROM mail\nwait 1s\nA.w> ACKJOB $job\n",
        ADD "A> ADDJOB mail y 0\n  $y\nA.w> GETJOB COUNT 2 FROM mail\nwait 1s\nA.w> ACKJOB $y\n" FETCH,
        ADD FETCH "crash A\nrestart A\n" FETCH,
        ADD FETCH "skew A +1s\n" FETCH,
    };

    current_row = NULL;
    FOR_EACH_ROW (i, rows) {
        struct watched_run watched;
        struct observed_job *seen;

        watch_steps(&watched, rows[i], NULL);
        assert_string_equal(judge_run(&watched, get_job(watched.target->mock)->state), "");

        /* The same diagnosis is wrong if no client received the job. */
        watch_steps(&watched, rows[i], NULL);
        seen = container_of(watched.oracle.history.jobs.next, struct observed_job, in_list);
        seen->receivers.size = 0;
        assert_string_equal(judge_run(&watched, get_job(watched.target->mock)->state), "wrong-blame");
    }
}

/* Makes the ledger list the job as lost for the duration of each `wait` step. */
static void lose_job_during_wait(struct run *run, const struct step *step)
{
    struct ledger_job *job;

    if (list_is_empty(&run->target->mock->ledger->jobs))
        return;

    job = get_job(run->target->mock);
    list_remove(&job->in_lost);
    if (bytes_has_prefix(step->source, "wait"))
        list_append(&job->queue->lost_jobs, &job->in_lost);
}

TEST_NO_FIXTURE(lost_job_must_not_be_delivered_later)
{
    static const struct row rows[] = {
        {ADD FETCH "wait 1s\nA> PING\n", LEDGER_OUTSTANDING, NULL, NULL, ""},
        {ADD "wait 1s\n" FETCH, LEDGER_OUTSTANDING, NULL, NULL, "lost-then-delivered"},
    };

    FOR_EACH_ROW (i, rows)
        assert_string_equal(run_row(&rows[i], lose_job_during_wait), rows[i].violation);
}

RUN_TESTS
