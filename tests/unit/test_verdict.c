/* SPDX-License-Identifier: MIT */
/* What a sweep finds when it compares a run with one without a fault. */
#include "scenarios/scn/sweep/verdict.h"

#include "tests/support/test.h"

#include <stdlib.h>

struct fixture {
    struct arena arena;
    struct buffer text; /* what the function under test has added */
};

static int setup(void **state)
{
    *state = xcalloc(1, sizeof(struct fixture));
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    arena_fini(&f->arena);
    buffer_fini(&f->text);
    free(f);
    return 0;
}

/* ---- Jobs ---- */

/* A reply to `jobs`: for each letter a job of the queue with that name, which nobody took if it is a capital
 * letter. */
static struct value jobs(struct fixture *f, const char *queues)
{
    struct value list = value_array(&f->arena, strlen(queues));

    for (size_t i = 0; i < list.count; i++) {
        char queue = (char)(queues[i] | 0x20);
        struct value *job = &list.items[i];

        *job = value_array(&f->arena, 4);
        job->items[0].text = bytes_of("queue");
        job->items[1] = value_string(&f->arena, VALUE_BULK, (struct bytes){&queue, 1});
        job->items[2].text = bytes_of("deliveries");
        job->items[3] = value_integer(queue == queues[i]);
    }
    return list;
}

static void assert_jobs(struct fixture *f, const char *usual, const char *now, enum trial_result result,
                        const char *why)
{
    const struct value a = jobs(f, usual), b = jobs(f, now);

    buffer_fini(&f->text);
    assert_int_equal(verdict_of_jobs(&a, &b, &f->text), result);
    assert_string_equal(buffer_bytes(&f->text).data, why);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(as_many_jobs_must_be_added_and_taken, struct fixture *f)
{
    assert_jobs(f, "aab", "baa", TRIAL_PASSED, "");
    assert_jobs(f, "aab", "abc", TRIAL_LOST, "jobs added to queue a: 1 instead of 2");
    assert_jobs(f, "aab", "aaabb", TRIAL_ADDED_TWICE,
                "jobs added to queue a: 3 instead of 2; jobs added to queue b: 2 instead of 1");
    assert_jobs(f, "aab", "aaB", TRIAL_LOST, "undelivered jobs in queue b: 1");
    assert_jobs(f, "aab", "aaa", TRIAL_LOST,
                "jobs added to queue a: 3 instead of 2; jobs added to queue b: 0 instead of 1");
    assert_jobs(f, "Aab", "Aab", TRIAL_PASSED, ""); /* the test leaves one */
    assert_jobs(f, "Aab", "aab", TRIAL_PASSED, "");
}

/* The test may end before it takes the second one. */
TEST(a_job_that_came_twice_may_be_left, struct fixture *f)
{
    assert_jobs(f, "aa", "aaA", TRIAL_ADDED_TWICE, "jobs added to queue a: 3 instead of 2");
    assert_jobs(f, "aa", "aAA", TRIAL_LOST,
                "jobs added to queue a: 3 instead of 2; undelivered jobs in queue a: 1");
}

/* ---- What happened to jobs ---- */

/* Lines of text as an array of strings. */
static struct value lines(struct fixture *f, const char *text)
{
    struct value list = {.kind = VALUE_ARRAY};

    for (struct bytes rest = bytes_of(text); rest.size > 0;) {
        list.items = arena_grow(&f->arena, list.items, list.count, sizeof(*list.items));
        list.items[list.count++] = value_string(&f->arena, VALUE_BULK, bytes_cut(&rest, '\n'));
    }
    return list;
}

TEST(what_happened_to_several_jobs_is_said_once, struct fixture *f)
{
    struct value known = value_array(&f->arena, 1), why;

    known.items[0] = value_array(&f->arena, 4);
    known.items[0].items[0].text = bytes_of("id");
    known.items[0].items[1].text = bytes_of("D-1");
    known.items[0].items[2].text = bytes_of("body");
    known.items[0].items[3].text = bytes_of("tea");
    why = lines(
        f,
        "leftover D-1: A has queued it\nlost D-4: A crashed\nleftover D-2: A has queued it\n"
        "duplicate D-2: A has queued it\nleftover D-3: A has queued it\nleftover D-5: B has queued it\nnote "
        "A.1: it was slow");
    verdict_add_reasons(&f->text, &why, &known);
    assert_string_equal(f->text.data, "job \"tea\" was left over: A has queued it. Also affected: D-2, D-3\n"
                                      "job D-4 was lost: A crashed\n"
                                      "job D-2 was redelivered: A has queued it\n"
                                      "job D-5 was left over: B has queued it\n"
                                      "A.1: it was slow\n");
}

/* ---- What was said ---- */

#define STEP "fault any on ADDJOB : close"
#define HIT  HIT_BY STEP "\n"
#define HEAD "# Title\ncluster 3\n" STEP "\n"

static void assert_sent_again(struct fixture *f, const char *now, const char *usual, bool expected)
{
    const struct value a = lines(f, now), b = lines(f, usual);

    assert_int_equal(verdict_was_resent(&a, &b, STEP), expected);
}

TEST(a_request_that_always_comes_twice_is_not_sent_again, struct fixture *f)
{
    const char *twice = HEAD "A.1> PING\n  +PONG\n" HIT "A.1> ADDJOB q a\n  closed\nB.1> ADDJOB q a\n  $job";

    assert_sent_again(f, twice, "A.1> ADDJOB q a\n  $job", true);
    assert_sent_again(f, twice, "A.1> ADDJOB q a\n  $a\nA.1> ADDJOB q a\n  $b", false);
    assert_sent_again(f, twice, "A.1> ADDJOB q b\n  $a\nA.1> ADDJOB q b\n  $b", true);
    assert_sent_again(f, HIT "A.1> ADDJOB q a\n  closed\nA.1> ADDJOB q b\n  $job", "A.1> ADDJOB q a", false);
    assert_sent_again(f, HEAD "A.1> PING\n  +PONG", "A.1> PING", false);
}

/* Returns what is shown of a conversation. */
static const char *talk(struct fixture *f, const char *said, const char *step, bool shows_others)
{
    const struct value transcript = lines(f, said);

    buffer_fini(&f->text);
    verdict_add_transcript(&f->text, &transcript, step, shows_others);
    return f->text.data;
}

TEST(the_conversation_begins_shortly_before_the_fault, struct fixture *f)
{
    const char *said =
        HEAD "A.1> HELLO\n  _\nA.1> PING\n  +PONG\nwait 3s\nB.1>> \"\"\nB.1> PING\n  +PONG\n" HIT
             "A.1> ADDJOB q a\n  later\nwait 20ms\n# after 2 s\nB.1> QLEN q\n  0\nC.1> ADDJOB q b\n  later\n"
             "wait 2s\n" HIT "A.1<\n  closed";

    assert_string_equal(
        talk(f, said, STEP, true),
        "...\nA.1> PING\n  +PONG\nB.1> PING\n  +PONG\n" HIT "A.1> ADDJOB q a\n  later\n"
        "# after 2 s\nB.1> QLEN q\n  0\nC.1> ADDJOB q b\n  no reply\nwait 2s of cluster time\n"
        "A.1<\n  closed\n");
    /* B.1 was there before, and was not hit. */
    assert_string_equal(talk(f, said, STEP, false),
                        "...\n" HIT "A.1> ADDJOB q a\n  later\nC.1> ADDJOB q b\n  no reply\n"
                        "wait 2s of cluster time\nA.1<\n  closed\n");
    assert_true(bytes_has_prefix(bytes_of(talk(f, said, NULL, true)), HEAD "A.1> HELLO\n"));
    assert_non_null(strstr(f->text.data, "wait 20ms"));
}

/* A.10 is another client than A.1. */
TEST(a_reply_that_is_late_may_never_come, struct fixture *f)
{
    assert_string_equal(talk(f, HIT "A.1> GETJOB FROM q\n  later\nA.1<\n  closed", STEP, true),
                        HIT "A.1> GETJOB FROM q\n  later\nA.1<\n  closed\n");
    assert_string_equal(talk(f, HIT "A.1> GETJOB FROM q\n  later\nA.10<\n  closed", STEP, true),
                        HIT "A.1> GETJOB FROM q\n  no reply\nA.10<\n  closed\n");
}

TEST(a_fault_that_hits_no_request_begins_with_its_step, struct fixture *f)
{
    assert_string_equal(talk(f, HEAD "A.1> PING\n  +PONG", STEP, true), STEP "\nA.1> PING\n  +PONG\n");
}

TEST(of_a_long_conversation_the_repetition_is_shown, struct fixture *f)
{
    struct buffer said = {0};

    buffer_add_text(&said, HEAD HIT "A.1> ADDJOB q a\n  closed\n");
    for (int i = 0; i < 6; i++)
        buffer_printf(&said, "A.1> QLEN q%d\n  0\n", i);
    buffer_add_text(&said, "A.1> ADDJOB q a\n  $job\nwait 1s\n");
    assert_non_null(strstr(talk(f, said.data, STEP, true),
                           "A.1> QLEN q4\n  0\n... 2 more lines\nA.1> ADDJOB q a\n"
                           "  $job\n... 1 more line\n"));
    buffer_fini(&said);
}

TEST(an_excerpt_has_so_many_requests, struct fixture *f)
{
    struct buffer said = {0};
    struct value transcript;

    buffer_add_text(&said, HEAD);
    for (int i = 0; i < 12; i++)
        buffer_printf(&said, "A.1> QLEN q%d\n  0\n", i);
    buffer_add_text(&said, HIT "A.1> ADDJOB q a\n  closed\nA.2>> \"\"\nA.2> ADDJOB q a\n  $job\nA.2> PING\n"
                               "  +PONG\nA.2> PING\n  +PONG\n");
    transcript = lines(f, said.data);
    verdict_add_excerpt(&f->text, &transcript, STEP, 2);
    assert_true(bytes_has_prefix(buffer_bytes(&f->text), "A.1> QLEN q2\n"));
    assert_string_equal(strstr(f->text.data, HIT_BY),
                        HIT "A.1> ADDJOB q a\n  closed\n" SENT_AGAIN "\nA.2> ADDJOB q a\n  $job\n# 2 more\n");
    buffer_fini(&said);
}

/* A client need not wait for a reply. */
TEST(a_request_can_be_sent_again_at_once, struct fixture *f)
{
    assert_sent_again(f, HIT "A.1>> ADDJOB q a\nA.1> ADDJOB q a\n  $job", "A.1> ADDJOB q a", true);
    assert_sent_again(f, HIT "A.1> ADDJOB q a", "A.1> ADDJOB q a", false);
    assert_sent_again(f, HIT, "A.1> ADDJOB q a", false);
    /* What a reply contains is no request. */
    assert_sent_again(f, HIT "A.1> ADDJOB q a\n  closed\nA.1> GET x\n  A.1> ADDJOB q a", "A.1> ADDJOB q a",
                      false);
    assert_sent_again(f, HIT "A.1> ADDJOB q a\n  closed\nA.1> ADDJOB q ab\n  $job", "A.1> ADDJOB q a", false);
}

/* ---- What a test prints ---- */

TEST(a_line_is_usual_or_new_or_has_another_number)
{
    static const struct {
        const char *line;
        bool is_usual, is_new;
    } cases[] = {{"handled 3 of 3", true, false}, {"handled 2 of 3", false, false},
                 {"took 9ms", true, false},       {"at last", true, false},
                 {"first only", true, false},     {"handled", false, true},
                 {"took 9ms more", false, true},  {"of 3", false, true}};
    struct baseline_output usual = {0};

    baseline_output_add(&usual, bytes_of("first only\nhandled 3 of 3\ntook 1ms\n"));
    baseline_output_add(&usual, bytes_of("handled 3 of 3\ntook 2ms\nat last\n"));
    baseline_output_add(&usual, bytes_of("handled 3 of 3\ntook 3ms\n"));
    for (size_t i = 0; i < ARRAY_LEN(cases); i++) {
        assert_int_equal(verdict_is_in_baseline(bytes_of(cases[i].line), &usual), cases[i].is_usual);
        assert_int_equal(verdict_is_new(bytes_of(cases[i].line), &usual), cases[i].is_new);
    }
    baseline_output_fini(&usual);
}

RUN_TESTS
