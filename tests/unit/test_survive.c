/* SPDX-License-Identifier: MIT */
/* Where faults strike a scenario, and what becomes of its jobs then. What the command says of that is tested
 * by tests/system/survive.sh. */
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

/* Reads a scenario with this cluster. */
static void read_subject_in(struct fixture *f, const char *cluster, const char *steps)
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

static void read_subject(struct fixture *f, const char *steps)
{
    read_subject_in(f, "cluster 2", steps);
}

/* ---- What becomes of jobs ---- */

#define SET_UP    setup
#define TEAR_DOWN teardown

/* What becomes of them if this happens before the step with this number, from 1 on, and lasts until the end.
 */
static enum job_outcome fate_after(const struct fixture *f, int step, const char *line)
{
    struct injection strike = {.step = step, .client = -1, .lasts_us = INT64_MAX};

    snprintf(strike.line, sizeof(strike.line), "%s", line);
    return attempt(&f->subject, &strike, 1, NULL, NULL);
}

/* The same if the client with this index dies. */
static enum job_outcome fate_without(const struct fixture *f, int step, int client)
{
    const struct injection strike = {.step = step, .client = client, .lasts_us = INT64_MAX};

    return attempt(&f->subject, &strike, 1, NULL, NULL);
}

TEST(the_worst_that_a_client_sees_is_told)
{
    struct fixture *f = *state;

    read_subject(
        f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 2\n  $job\nA.w> GETJOB FROM q\n  _\nA.w> ACKJOB $job\n  1\n");
    assert_int_equal(attempt(&f->subject, NULL, 0, NULL, NULL), JOB_OUTCOME_ONCE);
    assert_int_equal(fate_after(f, 1, "crash A"), JOB_OUTCOME_NOT_ADDED);
    assert_int_equal(fate_after(f, 1, "fault A : execute-then reset"),
                     JOB_OUTCOME_DUPLICATE); /* nobody knows its ID */
    assert_int_equal(fate_after(f, 2, "crash A"), JOB_OUTCOME_LOST);
    assert_int_equal(fate_after(f, 2, "crash B"), JOB_OUTCOME_ONCE);
    assert_int_equal(fate_after(f, 2, "fault A : execute-then reset"),
                     JOB_OUTCOME_ONCE); /* only one reply came */
    assert_int_equal(fate_after(f, 3, "fault A : reset"), JOB_OUTCOME_DUPLICATE);
    assert_int_equal(fate_after(f, 3, "fault A : execute-then reset"), JOB_OUTCOME_ONCE);
    assert_int_equal(fate_without(f, 2, 1), JOB_OUTCOME_ONCE); /* others take the job */
    assert_int_equal(fate_without(f, 3, 1), JOB_OUTCOME_DUPLICATE);
    assert_int_equal(fate_without(f, 3, 0), JOB_OUTCOME_ONCE);
}

/* Whoever adds a job without a reply does not know that it was added. */
TEST(a_job_without_a_reply_to_its_addjob_cannot_be_lost)
{
    static const struct injection strikes[] = {
        {.step = 1, .client = -1, .lasts_us = INT64_MAX, .line = "fault A : execute-then reset"},
        {.step = 4, .client = 1, .lasts_us = INT64_MAX}};
    struct fixture *f = *state;

    read_subject(f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 0\n  $job\nA.w> GETJOB FROM q\n  _\nwait 1s\nA.w> "
                    "ACKJOB $job\n  1\n");
    assert_int_equal(attempt(&f->subject, &strikes[1], 1, NULL, NULL), JOB_OUTCOME_LOST);
    assert_int_equal(attempt(&f->subject, strikes, 2, NULL, NULL), JOB_OUTCOME_NOT_ADDED);
}

TEST(what_has_happened_is_a_scenario_that_passes)
{
    struct injection strike = {.step = 2, .client = -1, .lasts_us = INT64_MAX, .line = "crash A"};
    struct fixture *f = *state;
    char *script = NULL;

    read_subject(
        f, "A> ADDJOB q b 0 REPLICATE 1 RETRY 2\n  $job\nA.w> GETJOB FROM q\n  _\nA.w> ACKJOB $job\n  1\n");
    assert_int_equal(attempt(&f->subject, &strike, 1, NULL, &script), JOB_OUTCOME_LOST);
    assert_non_null(strstr(script, "\ncrash A\n"));
    assert_true(scenario_passes(script));
    assert_non_null(
        strstr(strstr(script, "\nrestart A\n"), "GETJOB NOHANG FROM q\n  nil[]\n")); /* the job is gone */
    free(script);
}

#define ADD(body, rest) "A> ADDJOB q " body " 0 REPLICATE 1 " rest "\n  $" body "\n"
#define WORK            "client w nodes=A\n" ADD("a", "RETRY 0") "w: work q takes=2s\n  blocked\n"
#define GET(body)       "GETJOB FROM q\n  [[_, $" body ", _]]\n"

/* Each row: a scenario; faults that strike it, before the step with this number; and what happens then. That
 * is a scenario that passes. */
TEST(clients_and_workers_go_on_after_a_fault)
{
    static const struct {
        const char *steps;
        struct injection strikes[2];
        enum job_outcome fate;
        const char *part; /* of what has happened; or NULL */
    } rows[] = {
        /* Two clients wait. Each reads its own reply. */
        {"A.v> GETJOB FROM p\n  blocked\nA.w> GETJOB FROM q\n  blocked\n" ADD(
             "b", "RETRY 2") "A.w<\n  [[_, $b, _]]\n"
                             "A> ADDJOB p a 0 REPLICATE 1\n  $a\nA.v<\n  [[_, $a, _]]\nA.v> ACKJOB $a\n  "
                             "1\nA.w> ACKJOB $b\n  1\n",
         {{.step = 2, .line = "fault A on GETJOB : error -NO"}},
         JOB_OUTCOME_ONCE,
         "A.v<\n  -NO\n"},
        /* Nobody got the first job: its reply was lost. The worker acknowledges what it was given. */
        {ADD("a", "RETRY 2") ADD("b", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\nA.w> " GET(
             "b") "A.w> ACKJOB $b\n  1\n",
         {{.step = 3, .line = "fault A on GETJOB : execute-then reset"}},
         JOB_OUTCOME_ONCE,
         "A.w> ACKJOB $job2\n  1\nwait"},
        /* Another client got it this time. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "wait 1500ms\nA.w> GETJOB FROM q\n  _\nA.w> ACKJOB $a\n  1\n",
         {{.step = 4, .line = "fault A on GETJOB : reset"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* Nobody knows the ID of a job any more. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "A.w> SHOW $a\n  _\nA.v> ACKJOB $a\n  1\n",
         {{.step = 2, .line = "fault A on GETJOB : reset"}},
         JOB_OUTCOME_ONCE,
         "  reset\nwait 2ms\nA.rest>"},
        /* The job comes for the third time, and after its acknowledgement. */
        {"A> ADDJOB q a 0 REPLICATE 2 RETRY 1\n  $a\nA.v> " GET("a") "wait 1500ms\nA.w> " GET(
             "a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 5, .line = "partition A |"}},
         JOB_OUTCOME_AFTER_ACK,
         NULL},
        /* One of its two workers lives. */
        {ADD("a", "RETRY 1") "A.v> " GET("a") "wait 1500ms\nA.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 5, .client = 2}, {.step = 5, .line = "crash A"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        {ADD("a", "RETRY 1") "A.v> " GET("a") "wait 1500ms\nA.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 5, .client = 1}, {.step = 5, .line = "crash A"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* The node is thawed at the end, and only then gives the job away. */
        {ADD("a", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 2, .line = "freeze A"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* Each of several jobs is done, or acknowledged. */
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
        /* The reply to bytes is not that of the next command. */
        {ADD("a", "RETRY 0") "A.w>> \"PING\\r\\n\"\nA.w<\n  +PONG\nA.w> " GET("a") "A.w> ACKJOB $a\n  1\n",
         {{.step = 2, .line = "heal"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* A command that any reply but an error would do for. */
        {ADD("a", "RETRY 1") "within 2s\nA> PING\n",
         {{.step = 3, .line = "fault A on PING x2 : error -NO"}},
         JOB_OUTCOME_ONCE,
         "  -NO\nwait 50ms\nA.1> PING\n  +PONG\nwait 2ms\n"},
        /* Other workers take each job when it is queued again. */
        {ADD("a", "RETRY 2") ADD("b", "RETRY 5") "A.w> GETJOB COUNT 2 FROM q\n  _\nA.w> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* An error is no acknowledgement. */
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
        /* Its worker acknowledges the job before the work is done. */
        {ADD("a", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\ndone $a\nA> PING\n",
         {{.step = 4, .client = 1}},
         JOB_OUTCOME_LOST,
         NULL},
        {ADD("a", "RETRY 2") "A.w> " GET("a") "A.w> ACKJOB $a\n  1\ndone $a\nA> PING\n",
         {{.step = 5, .client = 1}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* It has not read the reply yet. */
        {"A.w> GETJOB FROM q\n  blocked\n" ADD("a", "RETRY 2") "A.w<\n  [[_, $a, _]]\nA.w> ACKJOB $a\n  1\n",
         {{.step = 3}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* With counters, a job has more fields. */
        {ADD("a", "RETRY 2") "A.w> GETJOB WITHCOUNTERS FROM q\n  _\nA.w> ACKJOB $a\n  1\n",
         {{.step = 3, .line = "fault A : reset"}},
         JOB_OUTCOME_DUPLICATE,
         NULL},
        /* A worker of the library dies during its work, or after it, while it waits for the reply to ACKJOB.
         */
        {WORK "wait 1s\nw<\n  [[_, $a, _]]\n", {{.step = 5}}, JOB_OUTCOME_LOST, NULL},
        {WORK "fault A on ACKJOB : delay 2s\nwait 3s\nw<\n  [[_, $a, _]]\n",
         {{.step = 6}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* That reply never comes, and its patience is over. */
        {WORK "w<\n  [[_, $a, _]]\n",
         {{.step = 2, .line = "fault A on ACKJOB always : hang"}},
         JOB_OUTCOME_ONCE,
         NULL},
        {WORK "w<\n  [[_, $a, _]]\n",
         {{.step = 2, .line = "fault A on ACKJOB : crash A"}},
         JOB_OUTCOME_ONCE,
         NULL},
        /* These commands say that the work is done, so the worker may die. It does not matter who sends them.
         */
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
        /* What counts is the worst of all jobs. */
        {ADD("a", "RETRY 2") "B> ADDJOB q b 0 REPLICATE 1\n",
         {{.step = 3, .line = "crash A"}},
         JOB_OUTCOME_LOST,
         NULL},
        {ADD("a", "RETRY 2") "B> ADDJOB q b 0 REPLICATE 1\n",
         {{.step = 3, .line = "crash B"}},
         JOB_OUTCOME_LOST,
         NULL},
        /* All nodes are back in the end. */
        {"A> ADDJOB q a 0 REPLICATE 2 RETRY 2\n  $a\nB> GETJOB FROM q\n  _\nB> ACKJOB $a\n  1\n",
         {{.step = 3, .line = "partition A |"}},
         JOB_OUTCOME_AFTER_ACK,
         NULL},
        {"A> ADDJOB q a 0 REPLICATE 2 RETRY 2\n  $a\nB> GETJOB FROM q\n  _\nB> ACKJOB $a\n  1\n",
         {{.step = 2, .at_us = 2000, .line = "freeze A", .lasts_us = 3000000},
          {.step = 2, .at_us = 2000, .line = "crash B"}},
         JOB_OUTCOME_ONCE,
         NULL},
    };
    struct fixture *f = *state;

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct injection strikes[2] = {rows[i].strikes[0], rows[i].strikes[1]};
        size_t count = strikes[1].step > 0 ? 2 : 1;
        char *script = NULL;
        enum job_outcome fate;

        for (size_t j = 0; j < count; j++) {
            strikes[j].client -= strikes[j].line[0] != '\0';
            strikes[j].lasts_us = strikes[j].lasts_us > 0 ? strikes[j].lasts_us : INT64_MAX;
        }
        read_subject_in(f, "cluster 2 reply_timeout=10s", rows[i].steps);
        fate = attempt(&f->subject, strikes, count, NULL, &script);
        assert_int_equal(attempt(&f->subject, strikes, count, NULL, NULL),
                         fate); /* the first changes nothing */
        if (fate != rows[i].fate || !scenario_passes(script) ||
            (rows[i].part != NULL && strstr(script, rows[i].part) == NULL))
            fail_msg("%s\n%d, expected %d; what has happened:\n%s", rows[i].steps, fate, rows[i].fate,
                     script);
        free(script);
    }
}

/* Only the first 32 can die. */
TEST(any_number_of_clients_can_get_jobs)
{
    struct buffer steps = {0};

    for (int i = 0; i < 40; i++)
        buffer_printf(&steps, "A.c%d> PING\n", i);
    buffer_add_text(&steps, ADD("a", "RETRY 0") "A.c39> " GET("a"));
    read_subject(*state, steps.data);
    assert_int_equal(fate_after(*state, 42, "crash B"), JOB_OUTCOME_ONCE);
    buffer_fini(&steps);
}

/* Of a fault that lasts: half of RETRY, and until nodes have noticed it and the job is queued again. */
TEST(durations_depend_on_retry_and_the_node_timeout)
{
    struct fixture *f = *state;

    read_subject(f,
                 "A> ADDJOB q a 0 RETRY 2\nB> ADDJOB q b 0 REPLICATE 1 RETRY 6\nA> ADDJOB q c 0 RETRY 4\n");
    assert_int_equal(f->subject.short_us, 3000000);
    assert_int_equal(f->subject.long_us, 6000000 + 15000000 + 1000000);
    read_subject(f, "A> ADDJOB q a 0 REPLICATE 1 RETRY 0\n");
    assert_int_equal(f->subject.short_us, 500000);
    assert_int_equal(f->subject.long_us, 15000000 + 1000000);
}

/* ---- Where faults strike ---- */

/* Returns the steps of all faults of these kinds, each with the number of the step that it comes before. */
static const char *strikes(struct fixture *f, const struct injection_points *moments, unsigned kinds)
{
    struct durations second = {0};
    struct injection_list all;

    durations_add(&second, 1000000);
    all = injection_list_new(moments, f->subject.scenario, &second, kinds);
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
    CUT = 1 << 2,
    LEAVE = 1 << 4,
    LOST = 1 << 5,
    LATE = 1 << 6,
    BREAK = 1 << 7,
    DIE = 1 << 8
};

#define EVENT(what, at) (&(struct mockd_event){.kind = MOCKD_EVENT_##what, .node = (at)})
#define SENT(sender, to, type)                                                                               \
    (&(struct mockd_event){.kind = MOCKD_EVENT_SENT, .from = (sender), .node = (to), .word = (type)})

TEST(a_message_is_named_by_its_type_and_number)
{
    struct fixture *f = *state;
    struct injection_points moments = {0};
    const struct injection_point now = {.step = 1, .after_us = 5000, .at_us = 5000};

    read_subject(f, "A> ADDJOB q b 0\n  $job\n");
    injection_points_add_event(&moments, SENT("A", "B", "REPLJOB"), now);
    injection_points_add_event(&moments, SENT("A", "B", "REPLJOB"), now);
    injection_points_add_event(&moments, SENT("B", "A", "REPLJOB"), now);
    injection_points_add_event(&moments, SENT("A", "C", "REPLJOB"), now);
    injection_points_add_event(&moments, SENT("A", "B", "SETACK"), now);
    injection_points_add_event(&moments, EVENT(OTHER, "A"), now);
    assert_string_equal(strikes(f, &moments, LOST), "1 after 4999us drop A->B REPLJOB\n"
                                                    "1 after 4999us drop A->B REPLJOB x2\n"
                                                    "1 after 4999us drop B->A REPLJOB\n"
                                                    "1 after 4999us drop A->C REPLJOB\n"
                                                    "1 after 4999us drop A->B SETACK\n");
    injection_points_add_event(&moments, SENT("A", "B", "SETACK"),
                               (struct injection_point){.step = 1, .after_us = 5001, .at_us = 5001});
    assert_non_null(strstr(strikes(f, &moments, LOST), " 5ms drop A->B SETACK\n"));
    moments.count -= 2;
    assert_string_equal(strikes(f, &moments, LATE),
                        "1 after 4999us hold A->B for 1s\n1 after 4999us hold B->A for 1s\n"
                        "1 after 4999us hold A->C for 1s\n"
                        "1 after 4999us hold A->B for 1s\n");
    arena_fini(&moments.arena);
}

TEST(clients_that_have_begun_can_die_between_steps)
{
    struct fixture *f = *state;
    struct injection_points moments = {0};

    read_subject(f, "A> ADDJOB q b 0\n  $job\nA.w> GETJOB FROM q\nwait 1s\nA.w> PING\n");
    attempt(&f->subject, NULL, 0, &moments, NULL);
    for (size_t i = 0, step = 0; i < moments.count; i++) { /* `step` is the last one that has begun */
        step = moments.list[i].what == TARGET_CLIENT ? i : step;
        assert_int_equal(moments.list[i].at_us, moments.list[step].at_us + moments.list[i].after_us);
    }
    assert_true(moments.list[moments.count - 1].at_us >= 1000000); /* after `wait` */
    assert_string_equal(
        strikes(f, &moments, DIE),
        "2 A close\n3 A close\n3 A.w close\n4 A close\n4 A.w close\n5 A close\n5 A.w close\n");
    arena_fini(&moments.arena);

    /* A client that has died cannot die again. */
    moments = (struct injection_points){0};
    attempt(&f->subject, &(struct injection){.step = 3, .client = 1, .lasts_us = INT64_MAX}, 1, &moments,
            NULL);
    assert_string_equal(strikes(f, &moments, DIE),
                        "2 A close\n3 A close\n3 A.w close\n4 A close\n5 A close\n");
    arena_fini(&moments.arena);

    /* `repeat` is a single step. */
    moments = (struct injection_points){0};
    read_subject(f, "A> PING\nrepeat 2\nA> ADDJOB q b 0\nend\nA> PING\n");
    attempt(&f->subject, NULL, 0, &moments, NULL);
    assert_string_equal(strikes(f, &moments, DIE), "2 A close\n5 A close\n6 A close\n");
    arena_fini(&moments.arena);
}

TEST(each_kind_of_fault_has_its_own_moments)
{
    static const struct {
        unsigned kinds;
        const char *strikes;
    } rows[] = {
        {LOST | LATE | BREAK | DIE, "1 fault A : reset\n"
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
    struct injection_points moments = {0};

    read_subject(
        f, "A> ADDJOB q b 0 REPLICATE 2 RETRY 2\n  $job\nwait 1s\nrepeat 1\nB> QLEN q\nend\ndone $job\n");
    attempt(&f->subject, NULL, 0, &moments, NULL);
    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        const char *got = strikes(f, &moments, rows[i].kinds);

        if (strcmp(got, rows[i].strikes) != 0)
            fail_msg("%x, expected:\n%s\ngot:\n%s", rows[i].kinds, rows[i].strikes, got);
    }
    arena_fini(&moments.arena);
}

/* In between nothing changes. */
TEST_NO_FIXTURE(a_fault_ends_just_before_and_after_each_event)
{
    static const int64_t events_us[] = {900, 1100, 1102, 1300, 2001, 2100};
    static const int64_t expected_us[] = {99, 101, 103, 299, 301, 1000};
    const struct injection strike = {.at_us = 1000, .lasts_us = 1000};
    struct injection_points moments = {0};
    struct durations durations;

    for (size_t i = 0; i < ARRAY_LEN(events_us); i++)
        injection_points_add(&moments, &(struct injection_point){.at_us = events_us[i]});
    durations = durations_new(
        &strike, &(struct injection_points){.list = moments.list + 1, .count = moments.count - 1});
    assert_int_equal(durations.count, ARRAY_LEN(expected_us)); /* what was before makes no difference */
    arena_fini(&durations.arena);
    durations = durations_new(&strike, &moments);
    assert_int_equal(durations.count, ARRAY_LEN(expected_us));
    assert_memory_equal(durations.list_us, expected_us, sizeof(expected_us));
    arena_fini(&moments.arena);
    arena_fini(&durations.arena);
}

TEST_NO_FIXTURE(two_faults_have_one_order)
{
    const struct injection first = {.at_us = 5, .step = 2, .line = "crash B", .lasts_us = 9};
    struct injection second = first;

    assert_false(injection_follows(&first, &second));
    second.lasts_us = 8;
    assert_true(injection_follows(&first, &second));
    strcpy(second.line, "crash A");
    assert_false(injection_follows(&first, &second));
    second.step = 3;
    assert_true(injection_follows(&first, &second));
    second.at_us = 4;
    assert_false(injection_follows(&first, &second));
}

/* ---- How far it is ---- */

TEST_NO_FIXTURE(the_time_left_is_that_of_the_faults_that_were_not_tried)
{
    static const struct {
        uint64_t tried;
        const char *said;
    } all[] = {{1, "1 of 4 faults, 1 min 30.000 s left"},
               {3, "3 of 4 faults, 10.000 s left"},
               {4, "4 of 4 faults, 0.000 s left"}};
    const struct search search = {.injections.count = 4, .run_us = 1000000};

    for (size_t i = 0; i < ARRAY_LEN(all); i++) {
        struct buffer said = {0};

        search_add_progress(&search, all[i].tried, 31000000, &said);
        assert_string_equal(said.data, all[i].said);
        buffer_fini(&said);
    }
}

RUN_TESTS
