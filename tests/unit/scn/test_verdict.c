/* SPDX-License-Identifier: MIT */
/* Tests how a sweep compares a trial with the baseline run. */
#include "scenarios/scn/sweep/verdict.h"

#include "tests/support/test.h"

#include <stdlib.h>

struct fixture {
    struct arena arena;
    struct buffer text; /* output of the function under test */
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

#define SET_UP    setup
#define TEAR_DOWN teardown

/* ---- Job diagnoses ---- */

/* Splits `text` into an array value with one string per line. */
static struct value split_lines(struct fixture *f, const char *text)
{
    struct value list = {.kind = VALUE_ARRAY};

    for (struct bytes rest = bytes_of(text); rest.size > 0;) {
        list.items = arena_grow(&f->arena, list.items, list.count, sizeof(*list.items));
        list.items[list.count++] = value_make_string(&f->arena, VALUE_BULK, bytes_next_token(&rest, '\n'));
    }
    return list;
}

TEST(identical_diagnoses_are_merged, struct fixture *f)
{
    struct value known = value_make_array(&f->arena, 1), reasons;

    known.items[0] = value_make_array(&f->arena, 4);
    known.items[0].items[0].text = bytes_of("id");
    known.items[0].items[1].text = bytes_of("D-1");
    known.items[0].items[2].text = bytes_of("body");
    known.items[0].items[3].text = bytes_of("tea");
    reasons = split_lines(f, "leftover D-1 in queue \"a:1\": A has it\n"
                             "lost D-4: A crashed\n"
                             "leftover D-2 in queue \"a:1\": A has it\n"
                             "duplicate D-2 in queue \"a:1\": A has it\n"
                             "leftover D-3 in queue \"a:1\": A has it\n"
                             "leftover D-5 in queue \"a:1\": B has it\n"
                             "leftover D-6 in queue \"a:2\": A has it\n"
                             "note A.1: it was slow");
    verdict_add_diagnoses(&f->text, &reasons, &known);
    assert_string_equal(f->text.data,
                        "job \"tea\" in queue \"a:1\" was left over: A has it. Also affected: D-2, D-3\n"
                        "job D-4 was lost: A crashed\n"
                        "job D-2 in queue \"a:1\" was redelivered: A has it\n"
                        "job D-5 in queue \"a:1\" was left over: B has it\n"
                        "job D-6 in queue \"a:2\" was left over: A has it\n"
                        "A.1: it was slow\n");
}

/* ---- Transcripts ---- */

#define STEP "fault any on ADDJOB : close"
#define HIT  HIT_BY STEP "\n"
#define HEAD "# Title\ncluster 3\n" STEP "\n"

static void assert_resent(struct fixture *f, const char *trial, const char *baseline, bool expected)
{
    const struct value a = split_lines(f, trial), b = split_lines(f, baseline);

    assert_int_equal(verdict_has_resent_request(&a, &b, STEP), expected);
}

TEST(resend_detection_ignores_baseline_duplicates, struct fixture *f)
{
    const char *twice = HEAD "A.1> PING\n  +PONG\n" HIT "A.1> ADDJOB q a\n  closed\nB.1> ADDJOB q a\n  $job";

    assert_resent(f, twice, "A.1> ADDJOB q a\n  $job", true);
    assert_resent(f, twice, "A.1> ADDJOB q a\n  $a\nA.1> ADDJOB q a\n  $b", false);
    assert_resent(f, twice, "A.1> ADDJOB q b\n  $a\nA.1> ADDJOB q b\n  $b", true);
    assert_resent(f, HIT "A.1> ADDJOB q a\n  closed\nA.1> ADDJOB q b\n  $job", "A.1> ADDJOB q a", false);
    assert_resent(f, HEAD "A.1> PING\n  +PONG", "A.1> PING", false);
}

/* Returns the transcript as it would appear in the report. */
static const char *format_transcript(struct fixture *f, const char *input, const char *step)
{
    const struct value transcript = split_lines(f, input);

    buffer_fini(&f->text);
    verdict_add_transcript(&f->text, &transcript, step);
    return f->text.data;
}

TEST(transcript_starts_shortly_before_fault, struct fixture *f)
{
    const char *input =
        HEAD "A.1> HELLO\n  _\nA.1> PING\n  +PONG\nwait 3s\nB.1>> \"\"\nB.1> PING\n  +PONG\n" HIT
             "A.1> ADDJOB q a\n  later\nwait 20ms\nB.1> QLEN q\n  0\nC.1> ADDJOB q b\n  later\n"
             "wait 2s\n" HIT "A.1<\n  closed";

    assert_string_equal(format_transcript(f, input, STEP),
                        "...\nA.1> PING\n  +PONG\nB.1> PING\n  +PONG\n" HIT "A.1> ADDJOB q a\n  later\n"
                        "B.1> QLEN q\n  0\nC.1> ADDJOB q b\n  no reply\nwait 2s of cluster time\n"
                        "A.1<\n  closed\n");
    assert_true(bytes_has_prefix(bytes_of(format_transcript(f, input, NULL)), HEAD "A.1> HELLO\n"));
    assert_contains(f->text.data, "wait 20ms");
}

TEST(closes_do_not_displace_context, struct fixture *f)
{
    const char *input =
        HEAD "A.1> HELLO\n  _\nA.1 close\nA.2> PING\n  +PONG\nA.2 close\n" HIT "A.3> ADDJOB q a\n  closed";

    assert_contains(format_transcript(f, input, STEP), "A.1> HELLO");
}

/* A reply to client A.10 must not be mistaken for a reply to A.1. */
TEST(unanswered_request_shows_no_reply, struct fixture *f)
{
    assert_string_equal(format_transcript(f, HIT "A.1> GETJOB FROM q\n  later\nA.1<\n  closed", STEP),
                        HIT "A.1> GETJOB FROM q\n  later\nA.1<\n  closed\n");
    assert_string_equal(format_transcript(f, HIT "A.1> GETJOB FROM q\n  later\nA.10<\n  closed", STEP),
                        HIT "A.1> GETJOB FROM q\n  no reply\nA.10<\n  closed\n");
    assert_string_equal(format_transcript(f, HIT "A.1> QLEN q\n  pipelined\nA.1> PING\n  later", STEP),
                        HIT "A.1> QLEN q\n  no reply\nA.1> PING\n  no reply\n");
}

TEST(transcript_starts_with_untriggered_fault, struct fixture *f)
{
    assert_string_equal(format_transcript(f, HEAD "A.1> PING\n  +PONG", STEP), STEP "\nA.1> PING\n  +PONG\n");
}

TEST(long_transcript_keeps_resent_request, struct fixture *f)
{
    struct buffer input = {0};

    buffer_add_text(&input, HEAD HIT "A.1> ADDJOB q a\n  closed\n");
    for (int i = 0; i < 6; i++)
        buffer_printf(&input, "A.1> QLEN q%d\n  0\n", i);
    buffer_add_text(&input, "A.1> ADDJOB q a\n  $job\nwait 1s\n");
    assert_contains(format_transcript(f, input.data, STEP),
                    "A.1> QLEN q4\n  0\n... 2 more lines\nA.1> ADDJOB q a\n"
                    "  $job\n... 1 more line\n");
    buffer_fini(&input);
}

TEST(transcript_excerpt_shows_limited_number_of_requests, struct fixture *f)
{
    struct buffer input = {0};
    struct value transcript;

    buffer_add_text(&input, HEAD);
    for (int i = 0; i < 12; i++)
        buffer_printf(&input, "A.1> QLEN q%d\n  0\n", i);
    buffer_add_text(&input, HIT "A.1> ADDJOB q a\n  closed\nA.2>> \"\"\nA.2> ADDJOB q a\n  $job\nA.2> PING\n"
                                "  +PONG\nA.2> PING\n  +PONG\n");
    transcript = split_lines(f, input.data);
    verdict_add_excerpt(&f->text, &transcript, STEP, 2);
    assert_true(bytes_has_prefix(buffer_bytes(&f->text), "A.1> QLEN q2\n"));
    assert_string_equal(strstr(f->text.data, HIT_BY), HIT "A.1> ADDJOB q a\n  closed\n" RESEND_MARKER
                                                          "\nA.2> ADDJOB q a\n  $job\n# 2 more\n");
    buffer_fini(&input);
}

TEST(detects_resend_before_reply, struct fixture *f)
{
    assert_resent(f, HIT "A.1>> ADDJOB q a\nA.1> ADDJOB q a\n  $job", "A.1> ADDJOB q a", true);
    assert_resent(f, HIT "A.1> ADDJOB q a", "A.1> ADDJOB q a", false);
    assert_resent(f, HIT, "A.1> ADDJOB q a", false);
    /* Text inside a reply must not be mistaken for a request. */
    assert_resent(f, HIT "A.1> ADDJOB q a\n  closed\nA.1> SHOW x\n  A.1> ADDJOB q a", "A.1> ADDJOB q a",
                  false);
    assert_resent(f, HIT "A.1> ADDJOB q a\n  closed\nA.1> ADDJOB q ab\n  $job", "A.1> ADDJOB q a", false);
}

/* ---- Test output ---- */

TEST(output_lines_are_classified_against_baseline)
{
    static const struct {
        const char *line;
        bool in_baseline, is_new;
    } cases[] = {{"handled 3 of 3", true, false}, {"handled 2 of 3", false, false},
                 {"took 9ms", true, false},       {"at last", true, false},
                 {"first only", true, false},     {"handled", false, true},
                 {"took 9ms more", false, true},  {"of 3", false, true}};
    struct baseline_output baseline = {0};

    baseline_output_add(&baseline, bytes_of("first only\nhandled 3 of 3\ntook 1ms\n"));
    baseline_output_add(&baseline, bytes_of("handled 3 of 3\ntook 2ms\nat last\n"));
    baseline_output_add(&baseline, bytes_of("handled 3 of 3\ntook 3ms\n"));
    FOR_EACH_ROW (i, cases) {
        assert_int_equal(baseline_output_contains(bytes_of(cases[i].line), &baseline), cases[i].in_baseline);
        assert_int_equal(verdict_is_unseen_line(bytes_of(cases[i].line), &baseline), cases[i].is_new);
    }
    baseline_output_fini(&baseline);
}

RUN_TESTS
