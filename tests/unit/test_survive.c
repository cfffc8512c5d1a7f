/* SPDX-License-Identifier: MIT */
/* Tests how `scn survive` selects injection points and classifies job outcomes. The command's output is
 * tested by tests/system/survive.sh. */
#include "scenarios/scn/survive/results.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

struct fixture {
    struct test_scenario subject;
    struct buffer text;
    char path[40];
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));
    int fd;

    strcpy(f->path, "/tmp/test-survive-XXXXXX.scn");
    fd = mkstemps(f->path, 4);
    assert_true(fd >= 0);
    close(fd);
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    if (f->subject.scenario != NULL)
        test_scenario_fini(&f->subject);
    buffer_fini(&f->text);
    unlink(f->path);
    free(f);
    return 0;
}

/* Writes a scenario file consisting of the `cluster` line and `steps`, then loads it into the fixture. */
static void load_scenario_with_cluster(struct fixture *f, const char *cluster, const char *steps)
{
    FILE *file = fopen(f->path, "w");
    struct buffer error = {0};

    fprintf(file, "%s\n%s", cluster, steps);
    fclose(file);
    if (f->subject.scenario != NULL)
        test_scenario_fini(&f->subject);
    if (!test_scenario_init(&f->subject, f->path, &error))
        fail_msg("%s%s", error.data, steps);
    buffer_fini(&error);
}

static void load_scenario(struct fixture *f, const char *steps)
{
    load_scenario_with_cluster(f, "cluster 2", steps);
}

/* ---- Job outcomes ---- */

#define SET_UP    setup
#define TEAR_DOWN teardown

/* Returns the job outcome when the permanent fault `line` is injected before the given step (1-based). */
static enum job_outcome outcome_with_fault(const struct fixture *f, int step, const char *line)
{
    struct injection injection = {.step = step, .client = -1, .duration_us = INT64_MAX};

    snprintf(injection.line, sizeof(injection.line), "%s", line);
    return attempt_run(&f->subject, &injection, 1, NULL, NULL);
}

/* Returns the job outcome when the client with index `client` is killed before the given step. */
static enum job_outcome outcome_with_killed_client(const struct fixture *f, int step, int client)
{
    const struct injection injection = {.step = step, .client = client, .duration_us = INT64_MAX};

    return attempt_run(&f->subject, &injection, 1, NULL, NULL);
}

TEST(fault_run_reports_worst_job_outcome)
{
    struct fixture *f = *state;

    load_scenario(
        f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 2\n  $job\nA.w> GETJOB FROM q\n  _\nA.w> ACKJOB $job\n  1\n");
    assert_int_equal(attempt_run(&f->subject, NULL, 0, NULL, NULL), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_with_fault(f, 1, "crash A"), JOB_OUTCOME_NOT_ADDED);
    assert_int_equal(outcome_with_fault(f, 1, "fault A : execute-then reset"),
                     JOB_OUTCOME_DUPLICATE); /* the job ID is never received */
    assert_int_equal(outcome_with_fault(f, 2, "crash A"), JOB_OUTCOME_LOST);
    assert_int_equal(outcome_with_fault(f, 2, "crash B"), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_with_fault(f, 2, "fault A : execute-then reset"),
                     JOB_OUTCOME_ONCE); /* only one delivery reaches a client */
    assert_int_equal(outcome_with_fault(f, 3, "fault A : reset"), JOB_OUTCOME_DUPLICATE);
    assert_int_equal(outcome_with_fault(f, 3, "fault A : execute-then reset"), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_with_killed_client(f, 2, 1),
                     JOB_OUTCOME_ONCE); /* another worker fetches the job */
    assert_int_equal(outcome_with_killed_client(f, 3, 1), JOB_OUTCOME_DUPLICATE);
    assert_int_equal(outcome_with_killed_client(f, 3, 0), JOB_OUTCOME_ONCE);
}

/* If the reply to ADDJOB is lost, the producer cannot assume that the job was added. */
TEST(unconfirmed_job_is_not_counted_as_lost)
{
    static const struct injection injections[] = {
        {.step = 1, .client = -1, .duration_us = INT64_MAX, .line = "fault A : execute-then reset"},
        {.step = 4, .client = 1, .duration_us = INT64_MAX}};
    struct fixture *f = *state;

    load_scenario(f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 0\n  $job\nA.w> GETJOB FROM q\n  _\nwait 1s\nA.w> "
                     "ACKJOB $job\n  1\n");
    assert_int_equal(attempt_run(&f->subject, &injections[1], 1, NULL, NULL), JOB_OUTCOME_LOST);
    assert_int_equal(attempt_run(&f->subject, injections, 2, NULL, NULL), JOB_OUTCOME_NOT_ADDED);
}

TEST(generated_transcript_replays_successfully)
{
    struct injection injection = {.step = 2, .client = -1, .duration_us = INT64_MAX, .line = "crash A"};
    struct fixture *f = *state;
    char *script = NULL;

    load_scenario(
        f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 2\n  $job\nA.w> GETJOB FROM q\n  _\nA.w> ACKJOB $job\n  1\n");
    assert_int_equal(attempt_run(&f->subject, &injection, 1, NULL, &script), JOB_OUTCOME_LOST);
    assert_non_null(strstr(script, "\ncrash A\n"));
    assert_true(scenario_run_text(script));
    assert_non_null(strstr(strstr(script, "\nrestart A\n"),
                           "GETJOB NOHANG FROM q\n  nil[]\n")); /* the crash lost the job */
    free(script);
}

/* Runs the scenario with no faults and without one of its steps, as happens while a reproducer is shrunk. */
static enum job_outcome outcome_without_step(const struct fixture *f, size_t step)
{
    struct test_scenario shrunk = f->subject;
    bool *kept = xcalloc(shrunk.end, sizeof(*kept));
    enum job_outcome outcome;

    for (size_t i = 0; i < shrunk.end; i++)
        kept[i] = i != step;
    shrunk.kept = kept;
    outcome = attempt_run(&shrunk, NULL, 0, NULL, NULL);
    free(kept);
    return outcome;
}

/* A third client acknowledges the job on behalf of both workers, so it must do so if either one receives the
 * job. If it did not, the job would be delivered again. */
TEST(shrinking_does_not_change_baseline)
{
    struct fixture *f = *state;

    load_scenario(f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 1\n  $job\n"
                     "A.v> GETJOB FROM q\n  _\n"
                     "A.w> GETJOB FROM q\n  _\n"
                     "A.reaper> ACKJOB $job\n  1\n");
    assert_int_equal(outcome_without_step(f, 3), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_without_step(f, 2), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_with_fault(f, 3, "fault A on GETJOB : reset"), JOB_OUTCOME_ONCE);
}

#define ADD(body, rest) "A> ADDJOB q " body " 0 REPLICATE 1 " rest "\n  $" body "\n"
#define WORK            "client w nodes=A\n" ADD("a", "RETRY 0") "w: work q takes=2s\n  blocked\n"
#define GET(body)       "GETJOB FROM q\n  [[_, $" body ", _]]\n"

/* Each row contains a scenario, the faults to inject and the expected job outcome. The transcript of each run
 * must itself be a passing scenario. */
TEST(clients_and_workers_continue_after_fault)
{
    static const struct {
        const char *steps;
        struct injection injections[2];
        enum job_outcome outcome;
        const char *excerpt; /* expected substring of the transcript, or NULL */
    } rows[] = {
        /* Two clients are blocked, and each reads its own reply. */
        {"A.v> GETJOB FROM p\n  blocked\nA.w> GETJOB FROM q\n  blocked\n" ADD(
             "b", "RETRY 2") "A.w<\n  [[_, $b, _]]\n"
                             "A> ADDJOB p a 0 REPLICATE 1\n  $a\nA.v<\n  [[_, $a, _]]\nA.v> ACKJOB $a\n  "
                             "1\nA.w> ACKJOB $b\n  1\n",
         {{.step = 2, .line = "fault A on GETJOB : error -NO"}},
         JOB_OUTCOME_ONCE,
         "A.v<\n  -NO\n"},
        /* The reply containing the first job is lost, so the worker acknowledges only the second job. */
        {ADD("a", "RETRY 2") ADD("b", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\nA.w> " GET(
             "b") "A.w> ACKJOB $b\n  1\n",
         {{.step = 3, .line = "fault A on GETJOB : execute-then reset"}},
         JOB_OUTCOME_ONCE,
         "A.w> ACKJOB $job2\n  1\nwait"},
        /* The second GETJOB fails, so a different client receives the redelivered job. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "wait 1500ms\nA.w> GETJOB FROM q\n  _\nA.w> ACKJOB $a\n  1\n",
         {{.step = 4, .line = "fault A on GETJOB : reset"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* GETJOB fails, so the steps that need the job ID are skipped. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "A.w> SHOW $a\n  _\nA.v> ACKJOB $a\n  1\n",
         {{.step = 2, .line = "fault A on GETJOB : reset"}},
         JOB_OUTCOME_ONCE,
         "  reset\nwait 2ms\nA.rest>"},
        /* The job is delivered a third time after it has been acknowledged. */
        {"A> ADDJOB q a 0 REPLICATE 2 RETRY 1\n  $a\nA.v> " GET("a") "wait 1500ms\nA.w> " GET(
             "a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 5, .line = "partition A |"}},
         JOB_OUTCOME_AFTER_ACK,
         NULL},
        /* One of the two workers that received the job survives. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "wait 1500ms\nA.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 5, .client = 2}, {.step = 5, .line = "crash A"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        {ADD("a", "RETRY 1") "A.v> " GET("a") "wait 1500ms\nA.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 5, .client = 1}, {.step = 5, .line = "crash A"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* The frozen node delivers the job only after it is thawed at the end of the run. */
        {ADD("a", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 2, .line = "freeze A"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* A worker fetches multiple jobs, then acknowledges them or marks them as done. */
        {ADD("a", "RETRY 0")
             ADD("b", "RETRY 0") "A.w> GETJOB COUNT 2 FROM q\n  _\nA.w> ACKJOB $a $b\n  2\nA.w> PING\n",
         {{.step = 5, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        {ADD("a", "RETRY 0")
             ADD("b", "RETRY 0") "A.w> GETJOB COUNT 2 FROM q\n  _\ndone $a\ndone $b\nA.w> PING\n",
         {{.step = 6, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        {ADD("a", "RETRY 2") "A> ADDJOB q b 0 REPLICATE 2 RETRY 2\n  $b\nA.w> GETJOB COUNT 2 FROM q\n  "
                             "_\nA.w> ACKJOB $a $b\n  2\n",
         {{.step = 4, .line = "partition A |"}},
         JOB_OUTCOME_AFTER_ACK,
         NULL},
        /* The reply to a raw write must not be mistaken for the reply to the next command. */
        {ADD("a", "RETRY 0") "A.w>> \"PING\\r\\n\"\nA.w<\n  +PONG\nA.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 2, .line = "heal"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* With `within` and no expected reply, a command is retried until it returns a non-error reply. */
        {ADD("a", "RETRY 1") "within 2s\nA> PING\n",
         {{.step = 3, .line = "fault A on PING x2 : error -NO"}},
         JOB_OUTCOME_ONCE,
         "  -NO\nwait 50ms\nA.1> PING\n  +PONG\nwait 2ms\n"},
        /* Other workers fetch each job when it is requeued. */
        {ADD("a", "RETRY 2") ADD("b", "RETRY 5") "A.w> GETJOB COUNT 2 FROM q\n  _\nA.w> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* An ACKJOB that returns an error does not count as an acknowledgment. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "A.v> ACKJOB $a\n  1\n",
         {{.step = 3, .line = "fault A on ACKJOB : error -NO"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        {ADD("a", "RETRY 1") "A.v> " GET("a") "A.v> ACKJOB $a\n  1\nA> PING\n",
         {{.step = 1, .line = "fault A.v : hang"}},
         JOB_OUTCOME_ONCE,
         NULL},
        {ADD("a", "RETRY 1") "within 2s\nA> QLEN q\n  1\nA.v> " GET("a") "A.v> ACKJOB $a\n  1\n",
         {{.step = 3, .line = "fault A on QLEN x2 : reply 7"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* The worker acknowledges the job before it has finished processing it. */
        {ADD("a", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\ndone $a\nA> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_LOST,
         NULL},
        {ADD("a", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\ndone $a\nA> PING\n",
         {{.step = 5, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* The worker is killed before it reads the reply to GETJOB. */
        {"A.w> GETJOB FROM q\n  blocked\n" ADD("a", "RETRY 2") "A.w<\n  [[_, $a, _]]\nA.w> ACKJOB $a\n  1\n",
         {{.step = 3}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* WITHCOUNTERS adds extra fields to each job in the reply. */
        {ADD("a", "RETRY 2") "A.w> GETJOB WITHCOUNTERS FROM q\n  _\nA.w> ACKJOB $a\n  1\n",
         {{.step = 3, .line = "fault A : reset"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* A disq worker is killed while processing the job, or while waiting for the reply to ACKJOB. */
        {WORK "wait 1s\nw<\n  [[_, $a, _]]\n", {{.step = 5}}, JOB_OUTCOME_LOST, NULL},
        {WORK "fault A on ACKJOB : delay 2s\nwait 3s\nw<\n  [[_, $a, _]]\n",
         {{.step = 6}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* The reply to ACKJOB never arrives, so the worker times out. */
        {WORK "w<\n  [[_, $a, _]]\n",
         {{.step = 2, .line = "fault A on ACKJOB always : hang"}},
         JOB_OUTCOME_ONCE,
         NULL},
        {WORK "w<\n  [[_, $a, _]]\n",
         {{.step = 2, .line = "fault A on ACKJOB : crash A"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* FASTACK, DELJOB or ACKJOB from any client marks the job as processed, so killing the worker
         * afterward does not lose the job. NACK does not have this effect. */
        {ADD("a", "RETRY 0") "A.w> " GET("a") "A.w> FASTACK $a\n  1\nA.w> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        {ADD("a", "RETRY 0") "A.w> " GET("a") "A.w> DELJOB $a\n  1\nA.w> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        {ADD("a", "RETRY 0") "A.w> " GET("a") "A.w> NACK $a\n  0\nA.w> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_LOST,
         NULL},
        {ADD("a", "RETRY 0") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\nA.v> ACKJOB $a\n  _\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* The outcome of a run is the worst outcome of any of its jobs. */
        {ADD("a", "RETRY 2") "B> ADDJOB q b 0 REPLICATE 1\n",
         {{.step = 3, .line = "crash A"}},
         JOB_OUTCOME_LOST,
         NULL},
        {ADD("a", "RETRY 2") "B> ADDJOB q b 0 REPLICATE 1\n",
         {{.step = 3, .line = "crash B"}},
         JOB_OUTCOME_LOST,
         NULL},
        /* All nodes recover at the end of the run. */
        {"A> ADDJOB q a 0 REPLICATE 2 RETRY 2\n  $a\nB> GETJOB FROM q\n  _\nB> ACKJOB $a\n  1\n",
         {{.step = 3, .line = "partition A |"}},
         JOB_OUTCOME_AFTER_ACK,
         NULL},
        {"A> ADDJOB q a 0 REPLICATE 2 RETRY 2\n  $a\nB> GETJOB FROM q\n  _\nB> ACKJOB $a\n  1\n",
         {{.step = 2, .at_us = 2000, .line = "freeze A", .duration_us = 3000000},
          {.step = 2, .at_us = 2000, .line = "crash B"}},
         JOB_OUTCOME_ONCE,
         NULL},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct injection injections[2] = {rows[i].injections[0], rows[i].injections[1]};
        size_t count = injections[1].step > 0 ? 2 : 1;
        char *script = NULL;
        enum job_outcome outcome;

        for (size_t j = 0; j < count; j++) {
            injections[j].client -= injections[j].line[0] != '\0';
            injections[j].duration_us = injections[j].duration_us > 0 ? injections[j].duration_us : INT64_MAX;
        }
        load_scenario_with_cluster(f, "cluster 2 reply_timeout=10s", rows[i].steps);
        outcome = attempt_run(&f->subject, injections, count, NULL, &script);
        assert_int_equal(attempt_run(&f->subject, injections, count, NULL, NULL),
                         outcome); /* the result must be reproducible */
        if (outcome != rows[i].outcome || !scenario_run_text(script) ||
            (rows[i].excerpt != NULL && strstr(script, rows[i].excerpt) == NULL))
            fail_msg("%s\ngot outcome %d, expected %d; transcript:\n%s", rows[i].steps, outcome,
                     rows[i].outcome, script);
        free(script);
    }
}

TEST(jobs_are_followed_however_they_are_added)
{
    static const char *const scenarios[] = {
        "A> ADDJOB q b 0 REPLICATE 1\n  later\nA> PING\n  later\nA<\n  _\nA<\n  +PONG\n",
        "A>> \"ADDJOB q b 0 REPLICATE 1\\r\\n\"\nA<\n  _\n",
        "produce A queue=q count=3 replicate=1\nwait 1s\n",
        "produce A queue=q count=3 replicate=1\nwait 1s\nB> ADDJOB other b 0 REPLICATE 1\n",
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(scenarios); i++) {
        load_scenario(f, scenarios[i]);
        assert_int_equal(outcome_with_fault(f, (int)f->subject.end, "crash A"), JOB_OUTCOME_LOST);
        assert_int_equal(outcome_with_fault(f, (int)f->subject.end, "freeze A"), JOB_OUTCOME_ONCE);
    }
}

/* Applies the variations of tests/system/test_verdicts.c, except for pruning, which survive disables. */
TEST(outcome_does_not_change_as_evidence_ages)
{
    static const char *const variations[] = {"", "wait 3d\n", "stop A\nrestart A\n"};
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(variations); i++) {
        f->text.size = 0;
        buffer_add_text(&f->text, "A> ADDJOB q b 0\n  $job\nA.w> GETJOB NOHANG FROM q\nA.w> ACKJOB $job\n");
        buffer_add_text(&f->text, variations[i]);
        load_scenario_with_cluster(f, "cluster 1", f->text.data);

        assert_int_equal(outcome_with_fault(f, 2, "crash A for 1us"), JOB_OUTCOME_LOST);
        assert_int_equal(outcome_with_fault(f, 2, "freeze A for 1ms"), JOB_OUTCOME_ONCE);
    }
}

TEST(pipelined_replies_are_matched_to_their_commands)
{
    struct fixture *f = *state;

    load_scenario(f, ADD("a", "RETRY 2") "A.w> GETJOB FROM q\n  later\nA.w> PING\n  later\n"
                                         "A.w<\n  [[_, $a, _]]\nA.w<\n  +PONG\nA.w> ACKJOB $a\n  1\n");
    assert_int_equal(attempt_run(&f->subject, NULL, 0, NULL, NULL), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_with_fault(f, 6, "fault A on ACKJOB : reset"), JOB_OUTCOME_DUPLICATE);
}

TEST(resent_body_counts_as_duplicate)
{
#define CLIENT     "client p nodes=A\n"
#define ADD_X      "p: addjob q x replicate=1 retry=2s allow_resend=yes\n"
#define LOSE_REPLY "fault any on ADDJOB : execute-then reset"
    struct fixture *f = *state;

    load_scenario(f, CLIENT ADD_X);
    assert_int_equal(outcome_with_fault(f, 1, LOSE_REPLY), JOB_OUTCOME_DUPLICATE);
    assert_int_equal(outcome_with_fault(f, 1, "fault any on ADDJOB : reset"), JOB_OUTCOME_ONCE);

    /* A scenario may add the same body twice on purpose. */
    load_scenario(f, CLIENT ADD_X ADD_X);
    assert_int_equal(attempt_run(&f->subject, NULL, 0, NULL, NULL), JOB_OUTCOME_ONCE);
    assert_int_equal(outcome_with_fault(f, 1, LOSE_REPLY), JOB_OUTCOME_DUPLICATE);
    load_scenario(f, "A> ADDJOB q x 0 REPLICATE 1\nA> ADDJOB q x 0 REPLICATE 1\n");
    assert_int_equal(outcome_with_fault(f, 1, LOSE_REPLY), JOB_OUTCOME_ONCE);

    /* A resend is not intentional just because the scenario's own fault causes it. */
    load_scenario(f, LOSE_REPLY "\n" CLIENT ADD_X);
    assert_int_equal(attempt_run(&f->subject, NULL, 0, NULL, NULL), JOB_OUTCOME_DUPLICATE);
#undef CLIENT
#undef ADD_X
#undef LOSE_REPLY
}

/* Only the first 32 clients can be killed, but any number of clients can fetch jobs. */
TEST(job_outcome_is_tracked_with_more_than_32_clients)
{
    struct buffer steps = {0};

    for (int i = 0; i < 40; i++)
        buffer_printf(&steps, "A.c%d> PING\n", i);
    buffer_add_text(&steps, ADD("a", "RETRY 0") "A.c39> " GET("a"));
    load_scenario(*state, steps.data);
    assert_int_equal(outcome_with_fault(*state, 42, "crash B"), JOB_OUTCOME_ONCE);
    buffer_fini(&steps);
}

/* The short fault duration is half the longest RETRY. The long duration gives the nodes enough time to detect
 * the failure and requeue the job. */
TEST(fault_durations_depend_on_retry_and_node_timeout)
{
    struct fixture *f = *state;

    load_scenario(f,
                  "A> ADDJOB q a 0 RETRY 2\nB> ADDJOB q b 0 REPLICATE 1 RETRY 6\nA> ADDJOB q c 0 RETRY 4\n");
    assert_int_equal(f->subject.short_us, 3000000);
    assert_int_equal(f->subject.long_us, 6000000 + 15000000 + 1000000);
    load_scenario(f, "A> ADDJOB q a 0 REPLICATE 1 RETRY 0\n");
    assert_int_equal(f->subject.short_us, 500000);
    assert_int_equal(f->subject.long_us, 15000000 + 1000000);
}

/* ---- Injection points ---- */

/* Formats every fault in the `kinds` bit mask, one per line, prefixed with its scenario step number. */
static const char *format_injections(struct fixture *f, const struct injection_points *points, unsigned kinds)
{
    struct durations second = {0};
    struct injection_list all;

    durations_add(&second, 1000000);
    all = injection_list_new(points, f->subject.scenario, &second, kinds);
    buffer_fini(&f->text);
    for (size_t i = 0; i < all.count; i++) {
        buffer_printf(&f->text, "%d ", all.list[i].step);
        injection_format(&all.list[i], 2, &f->text);
        buffer_add_char(&f->text, '\n');
    }
    arena_fini(&second.arena);
    arena_fini(&all.arena);
    return buffer_bytes(&f->text).data;
}

enum {
    CRASH = 1 << 0,
    RESTART = 1 << 1,
    PARTITION = 1 << 2,
    LEAVE = 1 << 4,
    MESSAGE_LOST = 1 << 5,
    MESSAGE_LATE = 1 << 6,
    DISCONNECT = 1 << 7,
    CLIENT_KILLED = 1 << 8
};

#define EVENT(what, at) (&(struct mockd_event){.kind = MOCKD_EVENT_##what, .node = (at)})
#define SENT(sender, to, type)                                                                               \
    (&(struct mockd_event){.kind = MOCKD_EVENT_SENT, .from = (sender), .node = (to), .word = (type)})

TEST(messages_are_identified_by_type_and_occurrence)
{
    struct fixture *f = *state;
    struct injection_points points = {0};
    const struct injection_point now = {.step = 1, .after_us = 5000, .at_us = 5000};

    load_scenario(f, "A> ADDJOB q b 0\n  $job\n");
    injection_points_add_event(&points, SENT("A", "B", "REPLJOB"), now);
    injection_points_add_event(&points, SENT("A", "B", "REPLJOB"), now);
    injection_points_add_event(&points, SENT("B", "A", "REPLJOB"), now);
    injection_points_add_event(&points, SENT("A", "C", "REPLJOB"), now);
    injection_points_add_event(&points, SENT("A", "B", "SETACK"), now);
    injection_points_add_event(&points, EVENT(OTHER, "A"), now);
    assert_string_equal(format_injections(f, &points, MESSAGE_LOST), "1 after 4999us drop A->B REPLJOB\n"
                                                                     "1 after 4999us drop A->B REPLJOB x2\n"
                                                                     "1 after 4999us drop B->A REPLJOB\n"
                                                                     "1 after 4999us drop A->C REPLJOB\n"
                                                                     "1 after 4999us drop A->B SETACK\n");
    injection_points_add_event(&points, SENT("A", "B", "SETACK"),
                               (struct injection_point){.step = 1, .after_us = 5001, .at_us = 5001});
    assert_non_null(strstr(format_injections(f, &points, MESSAGE_LOST), " 5ms drop A->B SETACK\n"));
    points.count -= 2;
    assert_string_equal(format_injections(f, &points, MESSAGE_LATE),
                        "1 after 4999us hold A->B for 1s\n1 after 4999us hold B->A for 1s\n"
                        "1 after 4999us hold A->C for 1s\n"
                        "1 after 4999us hold A->B for 1s\n");
    arena_fini(&points.arena);
}

TEST(started_clients_are_killed_between_steps)
{
    struct fixture *f = *state;
    struct injection_points points = {0};

    load_scenario(f, "A> ADDJOB q b 0\n  $job\nA.w> GETJOB FROM q\nwait 1s\nA.w> PING\n");
    attempt_run(&f->subject, NULL, 0, &points, NULL);
    for (size_t i = 0, step = 0; i < points.count; i++) { /* `step` is the step's first point */
        step = points.list[i].target == TARGET_CLIENT ? i : step;
        assert_int_equal(points.list[i].at_us, points.list[step].at_us + points.list[i].after_us);
    }
    assert_true(points.list[points.count - 1].at_us >= 1000000); /* the last point follows `wait 1s` */
    assert_string_equal(
        format_injections(f, &points, CLIENT_KILLED),
        "2 A close\n3 A close\n3 A.w close\n4 A close\n4 A.w close\n5 A close\n5 A.w close\n");
    arena_fini(&points.arena);

    /* A client that has already been killed is no longer a target. */
    points = (struct injection_points){0};
    attempt_run(&f->subject, &(struct injection){.step = 3, .client = 1, .duration_us = INT64_MAX}, 1,
                &points, NULL);
    assert_string_equal(format_injections(f, &points, CLIENT_KILLED),
                        "2 A close\n3 A close\n3 A.w close\n4 A close\n5 A close\n");
    arena_fini(&points.arena);

    /* A `repeat` block counts as a single step. */
    points = (struct injection_points){0};
    load_scenario(f, "A> PING\nrepeat 2\nA> ADDJOB q b 0\nend\nA> PING\n");
    attempt_run(&f->subject, NULL, 0, &points, NULL);
    assert_string_equal(format_injections(f, &points, CLIENT_KILLED), "2 A close\n5 A close\n6 A close\n");
    arena_fini(&points.arena);
}

TEST(injection_points_depend_on_fault_kind)
{
    static const struct {
        unsigned kinds;
        const char *expected;
    } rows[] = {
        {MESSAGE_LOST | MESSAGE_LATE | DISCONNECT | CLIENT_KILLED, "1 fault A : reset\n"
                                                                   "1 fault A : execute-then reset\n"
                                                                   "1 drop A->B REPLJOB\n"
                                                                   "1 hold A->B for 1s\n"
                                                                   "1 after 999us drop B->A GOTJOB\n"
                                                                   "1 after 999us hold B->A for 1s\n"
                                                                   "2 A close\n"
                                                                   "3 A close\n"
                                                                   "3 fault B : reset\n"
                                                                   "3 fault B : execute-then reset\n"
                                                                   "6 A close\n"
                                                                   "6 B close\n"
                                                                   "7 A close\n"
                                                                   "7 B close\n"
                                                                   "7 fault A : reset\n"
                                                                   "7 fault A : execute-then reset\n"
                                                                   "7 fault A after 1 : reset\n"
                                                                   "7 fault A after 1 : execute-then reset\n"
                                                                   "7 after 1999us drop A->B SETACK\n"
                                                                   "7 after 1999us hold A->B for 1s\n"
                                                                   "7 after 2999us drop B->A GOTACK\n"
                                                                   "7 after 2999us hold B->A for 1s\n"
                                                                   "7 after 3999us drop A->B DELJOB\n"
                                                                   "7 after 3999us hold A->B for 1s\n"},
        {LEAVE, "1 leave A\n"
                "1 leave B\n"
                "1 after 1us leave A\n"
                "1 after 1us leave B\n"
                "1 after 1001us leave A\n"
                "1 after 1001us leave B\n"
                "1 after 2001us leave A\n"
                "1 after 2001us leave B\n"
                "3 leave A\n"
                "3 leave B\n"
                "3 after 1us leave A\n"
                "3 after 1us leave B\n"
                "7 leave A\n"
                "7 leave B\n"
                "7 after 2001us leave A\n"
                "7 after 2001us leave B\n"
                "7 after 3001us leave A\n"
                "7 after 3001us leave B\n"
                "7 after 4001us leave A\n"
                "7 after 4001us leave B\n"
                "7 after 5001us leave A\n"
                "7 after 5001us leave B\n"},
    };
    struct fixture *f = *state;
    struct injection_points points = {0};

    load_scenario(
        f, "A> ADDJOB q b 0 REPLICATE 2 RETRY 2\n  $job\nwait 1s\nrepeat 1\nB> QLEN q\nend\ndone $job\n");
    attempt_run(&f->subject, NULL, 0, &points, NULL);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *actual = format_injections(f, &points, rows[i].kinds);

        if (strcmp(actual, rows[i].expected) != 0)
            fail_msg("%x, expected:\n%s\ngot:\n%s", rows[i].kinds, rows[i].expected, actual);
    }
    arena_fini(&points.arena);
}

/* Nothing changes between events, so ending the fault at other times would be redundant. */
TEST_NO_FIXTURE(fault_end_times_bracket_each_event)
{
    static const int64_t events_us[] = {900, 1100, 1102, 1300, 2001, 2100};
    static const int64_t expected_us[] = {99, 101, 103, 299, 301, 1000};
    const struct injection injection = {.at_us = 1000, .duration_us = 1000};
    struct injection_points points = {0};
    struct durations durations;

    for (size_t i = 0; i < ARRAY_LEN(events_us); i++)
        injection_points_add(&points, &(struct injection_point){.at_us = events_us[i]});
    durations = durations_new(&injection,
                              &(struct injection_points){.list = points.list + 1, .count = points.count - 1});
    assert_int_equal(durations.count, ARRAY_LEN(expected_us)); /* events before the fault are irrelevant */
    arena_fini(&durations.arena);
    durations = durations_new(&injection, &points);
    assert_int_equal(durations.count, ARRAY_LEN(expected_us));
    assert_memory_equal(durations.list_us, expected_us, sizeof(expected_us));
    arena_fini(&points.arena);
    arena_fini(&durations.arena);
}

TEST_NO_FIXTURE(fault_injections_sort_by_time_step_text_and_duration)
{
    const struct injection first = {.at_us = 5, .step = 2, .line = "crash B", .duration_us = 9};
    struct injection second = first;

    assert_false(injection_precedes(&first, &second));
    second.duration_us = 8;
    assert_true(injection_precedes(&first, &second));
    strcpy(second.line, "crash A");
    assert_false(injection_precedes(&first, &second));
    second.step = 3;
    assert_true(injection_precedes(&first, &second));
    second.at_us = 4;
    assert_false(injection_precedes(&first, &second));
}

/* ---- Progress reporting ---- */

TEST_NO_FIXTURE(progress_estimates_remaining_time)
{
    static const struct {
        uint64_t completed;
        const char *expected;
    } rows[] = {{1, "1 of 4 faults, 1 min 30.000 s left"},
                {3, "3 of 4 faults, 10.000 s left"},
                {4, "4 of 4 faults, 0.000 s left"}};
    const struct search search = {.injections.count = 4, .pass_start_us = 1000000};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct buffer progress = {0};

        search_add_progress(&search, rows[i].completed, 31000000, &progress);
        assert_string_equal(progress.data, rows[i].expected);
        buffer_fini(&progress);
    }
}

RUN_TESTS
