/* SPDX-License-Identifier: MIT */
#include "scn/sweep/transcript.h"

#include "tests/support/test.h"
#include "tests/support/values.h"

struct fixture {
    struct arena arena;
    struct buffer text; /* output of the function under test */
};

static void set_up(void **state)
{
    new_fixture(state, sizeof(struct fixture));
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    arena_fini(&f->arena);
    buffer_fini(&f->text);
}

#define STEP       "fault any on ADDJOB : close"
#define HEADER     "# Title\ncluster 3\n" STEP
#define HIT        HIT_BY STEP /* precedes each request that the fault affects */
#define HIT_ADDJOB HIT "\nA.1> ADDJOB q a\n  closed"

/* Returns the transcript as it would appear in the report. */
static const char *format_transcript(struct fixture *f, const char *input, const char *step)
{
    const struct value transcript = split_lines(&f->arena, input);

    buffer_fini(&f->text);
    transcript_print(&f->text, &transcript, step);
    return f->text.data;
}

static const char *noisy_transcript(void)
{
    const char *before_fault = "A.1> HELLO\n" /* more than two requests before the fault */
                               "  _\n"
                               "A.1> PING\n"
                               "  +PONG\n"
                               "wait 3s\n"
                               "B.1>> \"\"\n" /* a connection without a request */
                               "B.1> PING\n"
                               "  +PONG";
    const char *first_hit = "A.1> ADDJOB q a\n"
                            "  later\n"
                            "wait 20ms\n" /* too short to matter */
                            "B.1> QLEN q\n"
                            "  0\n"
                            "C.1> ADDJOB q b\n" /* never answered */
                            "  later\n"
                            "wait 2s";
    const char *second_hit = "A.1<\n"
                             "  closed";

    return LINES(HEADER, before_fault, HIT, first_hit, HIT, second_hit);
}

TEST(transcript_starts_shortly_before_fault_and_omits_noise, struct fixture *f)
{
    const char *before = "...\n"
                         "A.1> PING\n"
                         "  +PONG\n"
                         "B.1> PING\n"
                         "  +PONG";
    const char *after = "A.1> ADDJOB q a\n"
                        "  later\n"
                        "B.1> QLEN q\n"
                        "  0\n"
                        "C.1> ADDJOB q b\n"
                        "  no reply\n"
                        "wait 2s of cluster time\n"
                        "A.1<\n"
                        "  closed";

    assert_string_equal(format_transcript(f, noisy_transcript(), STEP), LINES(before, HIT, after));
}

TEST(full_transcript_keeps_header_and_short_waits, struct fixture *f)
{
    const char *shown = format_transcript(f, noisy_transcript(), NULL);

    assert_starts_with(shown, LINES(HEADER, "A.1> HELLO"));
    assert_contains(shown, "wait 20ms");
}

TEST(header_is_omitted_whatever_its_length, struct fixture *f)
{
    const char *input =
        LINES("# Title", "# It ran on real Disque in lockstep", "cluster 3", STEP, HIT_ADDJOB);

    assert_string_equal(format_transcript(f, input, STEP), LINES(HIT_ADDJOB));
}

TEST(closes_do_not_displace_context, struct fixture *f)
{
    const char *two_requests = "A.1> HELLO\n"
                               "  _\n"
                               "A.1 close\n"
                               "A.2> PING\n"
                               "  +PONG\n"
                               "A.2 close";
    const char *input = LINES(HEADER, two_requests, HIT, "A.3> ADDJOB q a", "  closed");

    assert_contains(format_transcript(f, input, STEP), "A.1> HELLO");
}

TEST(request_answered_later_is_shown_unchanged, struct fixture *f)
{
    const char *input = "A.1> GETJOB FROM q\n"
                        "  later\n"
                        "A.1<\n"
                        "  closed";

    assert_string_equal(format_transcript(f, LINES(HIT, input), STEP), LINES(HIT, input));
}

/* A reply to client A.10 must not be mistaken for a reply to A.1. */
TEST(unanswered_request_shows_no_reply, struct fixture *f)
{
    const char *input = "A.1> GETJOB FROM q\n"
                        "  later\n"
                        "A.10<\n"
                        "  closed";
    const char *shown = "A.1> GETJOB FROM q\n"
                        "  no reply\n"
                        "A.10<\n"
                        "  closed";

    assert_string_equal(format_transcript(f, LINES(HIT, input), STEP), LINES(HIT, shown));
}

TEST(unanswered_pipeline_shows_no_replies, struct fixture *f)
{
    const char *input = "A.1> QLEN q\n"
                        "  pipelined\n"
                        "A.1> PING\n"
                        "  later";
    const char *shown = "A.1> QLEN q\n"
                        "  no reply\n"
                        "A.1> PING\n"
                        "  no reply";

    assert_string_equal(format_transcript(f, LINES(HIT, input), STEP), LINES(HIT, shown));
}

TEST(transcript_starts_with_untriggered_fault, struct fixture *f)
{
    assert_string_equal(format_transcript(f, LINES(HEADER, "A.1> PING", "  +PONG"), STEP),
                        LINES(STEP, "A.1> PING", "  +PONG"));
}

/* Returns `count` QLEN requests and their replies, for queues q0, q1 and so on. */
static const char *qlen_requests(int count)
{
    const char *text = "A.1> QLEN q0\n  0";

    for (int i = 1; i < count; i++)
        text = formatted("%s\nA.1> QLEN q%d\n  0", text, i);
    return text;
}

/* The limit of 12 lines from the fault onward is reached at the fifth QLEN, so the sixth is omitted. */
TEST(long_transcript_keeps_resent_request, struct fixture *f)
{
    const char *resend = "A.1> ADDJOB q a\n  $job";
    const char *input = LINES(HEADER, HIT_ADDJOB, qlen_requests(6), resend, "wait 1s");

    assert_contains(format_transcript(f, input, STEP),
                    LINES(qlen_requests(5), "... 2 more lines", resend, "... 1 more line"));
}

TEST(transcript_excerpt_shows_limited_number_of_requests, struct fixture *f)
{
    const size_t requests_from_fault = 2;
    const char *connect = "A.2>> \"\"";
    const char *resend = "A.2> ADDJOB q a\n  $job";
    const char *ping = "A.2> PING\n  +PONG";
    struct value input =
        split_lines(&f->arena, LINES(HEADER, qlen_requests(12), HIT_ADDJOB, connect, resend, ping, ping));

    transcript_print_excerpt(&f->text, &input, STEP, requests_from_fault);
    assert_starts_with(f->text.data, "A.1> QLEN q2\n"); /* ten requests before the fault */
    assert_string_equal(strstr(f->text.data, HIT_BY), LINES(HIT_ADDJOB, RESEND_MARKER, resend, "# 2 more"));
}

RUN_TESTS
