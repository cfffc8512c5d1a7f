/* SPDX-License-Identifier: MIT */
#include "mockd/model/sim/log.h"

#include "mockd/model/sim/clock.h"
#include "tests/support/durations.h"
#include "tests/support/test.h"

#include <stdio.h>

/* An event log that collects its output in `lines`. The clock starts 1.5 s after the Unix epoch. */
struct fixture {
    struct log log;
    struct clock *clock;
    struct buffer lines;
};

static void on_event(void *ctx, const char *line)
{
    struct fixture *f = ctx;

    assert_true(f->log.in_callback);
    buffer_printf(&f->lines, "%s\n", line);
}

static void set_up(void **state)
{
    struct fixture *f = new_fixture(state, sizeof(*f));

    f->clock = clock_new(1500 * MILLISECONDS);
    f->log = (struct log){.clock = f->clock,
                          .is_enabled = true,
                          .on_event = on_event,
                          .ctx = f,
                          .half_size_max = LOG_HALF_SIZE_MAX};
}

static void tear_down(void **state)
{
    struct fixture *f = *state;

    log_fini(&f->log);
    clock_free(f->clock);
    buffer_fini(&f->lines);
}

#define JOB_ID "D-01234567890123456789012345678901234567"

/* Logs one event, and asserts that `expected` follows the timestamp. See docs/reference/reports.md. */
#define assert_event_line(f, expected, ...)                                                                  \
    do {                                                                                                     \
        buffer_fini(&(f)->lines);                                                                            \
        log_event(&(f)->log, __VA_ARGS__);                                                                   \
        assert_string_equal(buffer_bytes(&(f)->lines).data, formatted("1.500000 %s\n", expected));           \
    } while (0)

TEST(formats_step_and_node_events, struct fixture *f)
{
    assert_event_line(f, "step crash A", EVENT_NOTE, .word = "step", .text = "crash A");
    assert_event_line(f, "fault 1 begins partition A | B", EVENT_FAULT, .from = "fault 1", .word = "begins",
                      .text = "partition A | B");
    assert_event_line(f, "fault 1 ends", EVENT_FAULT, .from = "fault 1", .word = "ends");
    assert_event_line(f, "A up", EVENT_NODE, .node = "A", .word = "up");
    assert_event_line(f, "A skew 3000", EVENT_NODE, .node = "A", .word = "skew", .text = "3000");
    assert_event_line(f, "A link B lost", EVENT_LINK, .node = "A", .from = "B", .word = "lost");
    assert_event_line(f, "A node B fail?", EVENT_PEER, .node = "A", .from = "B", .word = "fail?");
    assert_event_line(f, "A queue \"a\\\"b\" made", EVENT_QUEUE, .node = "A", .queue = bytes_of("a\"b"),
                      .word = "made");
    assert_event_line(f, "A pause \"q\" out by A.admin", EVENT_PAUSE, .node = "A", .by = "A.admin",
                      .queue = bytes_of("q"), .word = "out");
}

TEST(formats_client_events, struct fixture *f)
{
    assert_event_line(f, "A.w connected", EVENT_CLIENT, .from = "A.w", .word = "connected");
    assert_event_line(f, "A.w waits with \"ACKJOB\"", EVENT_UNREAD, .from = "A.w", .text = "\"ACKJOB\"");
    assert_event_line(f, "A.w > \"PING\"", EVENT_REQUEST, .from = "A.w", .text = "\"PING\"");
    assert_event_line(f, "A.w < +PONG", EVENT_REPLY, .from = "A.w", .text = "+PONG");
    assert_event_line(f, "A.w fault close by fault 1", EVENT_HIT, .from = "A.w", .word = "close",
                      .by = "fault 1");
    assert_event_line(f, "A.w released", EVENT_CONTINUED, .from = "A.w", .word = "released");
}

TEST(formats_message_events, struct fixture *f)
{
    const char *unterminated_id = JOB_ID "junk";

    assert_event_line(f, "A->B SETACK " JOB_ID " #7", EVENT_SENT, .node = "B", .from = "A", .word = "SETACK",
                      .job = unterminated_id, .message = 7);
    assert_event_line(f, "A=>B SETACK " JOB_ID " #7", EVENT_ARRIVED, .node = "B", .from = "A",
                      .word = "SETACK", .job = unterminated_id, .message = 7);
    assert_event_line(f, "A->B lost #7 by down", EVENT_LOST, .node = "B", .from = "A", .word = "lost",
                      .message = 7, .by = "down");
    assert_event_line(f, "A->B late #7 by fault 1", EVENT_HELD, .node = "B", .from = "A", .word = "late",
                      .message = 7, .by = "fault 1");
    assert_event_line(f, "A->B released #7", EVENT_RELEASED, .node = "B", .from = "A", .word = "released",
                      .message = 7);
}

TEST(job_event_shows_innermost_cause, struct fixture *f)
{
    struct log *log = &f->log;

    log_begin_cause(log, "A.worker", "NACK", 0);
    log_event(log, EVENT_JOB, .node = "A", .job = JOB_ID, .word = "queued", .queue = bytes_of("q"));
    log_begin_cause(log, "", "SETACK", 7);
    log_event(log, EVENT_JOB, .node = "A", .job = JOB_ID, .word = "acked");
    log_event(log, EVENT_NODE, .node = "A", .word = "frozen");
    log_end_cause(log);
    log_event(log, EVENT_JOB, .node = "A", .job = JOB_ID, .word = "gone");
    log_end_cause(log);

    log_begin_cause(log, "", "appendonly", 0);
    log_event(log, EVENT_JOB, .node = "A", .job = JOB_ID, .word = "active", .queue = bytes_of("q"));
    log_end_cause(log);

    assert_string_equal(buffer_bytes(&f->lines).data,
                        "1.500000 A job " JOB_ID " queued in \"q\" by A.worker NACK\n"
                        "1.500000 A job " JOB_ID " acked by SETACK #7\n"
                        "1.500000 A frozen\n"
                        "1.500000 A job " JOB_ID " gone by A.worker NACK\n"
                        "1.500000 A job " JOB_ID " active in \"q\" by appendonly\n");
}

static void log_four_events(struct fixture *f)
{
    log_event(&f->log, EVENT_NODE, .node = "A", .word = "up");
    log_event(&f->log, EVENT_NODE, .node = "B", .word = "up");
    log_event(&f->log, EVENT_NODE, .node = "C", .word = "up");
    clock_jump_to(f->clock, 2 * SECONDS + 1);
    log_event(&f->log, EVENT_NODE, .node = "A", .word = "down");
}

TEST(print_returns_most_recent_events, struct fixture *f)
{
    struct buffer last_two = {0};
    struct buffer last_nine = {0};

    log_four_events(f);
    log_print(&f->log, 2, '|', &last_two);
    log_print(&f->log, 9, '\n', &last_nine);

    assert_string_equal(last_two.data, "1.500000 C up|2.000001 A down|");
    assert_string_equal(last_nine.data, f->lines.data);
    buffer_fini(&last_two);
    buffer_fini(&last_nine);
}

TEST(log_retains_events_with_their_index_within_timestamp, struct fixture *f)
{
    static const int expected_nth[] = {0, 1, 2, 0};
    size_t count;

    log_four_events(f);
    const struct log_event *events = log_events(&f->log, &count);

    assert_string_equal(f->log.first, "1.500000 A up");
    assert_int_equal(count, ARRAY_LEN(expected_nth));
    FOR_EACH_ROW (i, expected_nth)
        assert_int_equal(events[i].nth, expected_nth[i]);
}

TEST(control_characters_become_spaces, struct fixture *f)
{
    assert_event_line(f, "x (  )", EVENT_NOTE, .word = "x", .text = "(\n\x1f)");
}

TEST(long_line_is_truncated, struct fixture *f)
{
    enum { LINE_MAX_SIZE = 1023 }; /* excludes the timestamp */
    const char *text = formatted("\n\x1f%s", repeated("a", 2 * LINE_MAX_SIZE));
    const char *start = "x   "; /* each control character becomes a space */
    const char *rest = repeated("a", LINE_MAX_SIZE - strlen(start));

    assert_event_line(f, formatted("%s%s", start, rest), EVENT_NOTE, .word = "x", .text = text);
}

TEST(long_name_is_truncated, struct fixture *f)
{
    const char *longest = repeated("w", EVENT_NAME_SIZE - 1);

    assert_event_line(f, formatted("%s x", longest), EVENT_NOTE, .word = longest, .text = "x");
    assert_event_line(f, formatted("%s x", longest), EVENT_NOTE, .word = formatted("%sw", longest),
                      .text = "x");
}

TEST(queue_name_is_truncated_to_64_bytes, struct fixture *f)
{
    const char *longest = repeated("q", 64);
    const char *too_long = repeated("q", 65);

    assert_event_line(f, formatted("A queue \"%s\" made", longest), EVENT_QUEUE, .node = "A",
                      .queue = bytes_of(longest), .word = "made");
    assert_event_line(f, formatted("A queue \"%s\"... made", longest), EVENT_QUEUE, .node = "A",
                      .queue = bytes_of(too_long), .word = "made");
}

TEST(reply_is_shown_on_one_line, struct fixture *f)
{
    assert_event_line(f, "A.1 < *2 $3 a\\x5c\\x0a :1", EVENT_REPLY, .from = "A.1",
                      .reply = bytes_of("*2\r\n$3\r\na\\\n\r\n:1\r\n"));
}

TEST(request_and_reply_show_visible_text, struct fixture *f)
{
    const struct bytes argv[] = {bytes_of("PING"), bytes_of("é\u200b")};

    assert_event_line(f, "A.1 > \"PING\" \"é\\xe2\\x80\\x8b\"", EVENT_REQUEST, .from = "A.1", .argv = argv,
                      .argc = 2);
    assert_event_line(f, "A.1 < $5 é\\xe2\\x80\\x8b", EVENT_REPLY, .from = "A.1",
                      .reply = bytes_of("$5\r\né\u200b\r\n"));
}

TEST(request_keeps_as_much_as_reply, struct fixture *f)
{
    const char *body = formatted("%sCMD-7781", repeated("住", 168)); /* 512 bytes */
    const struct bytes argv[] = {bytes_of("ADDJOB"), bytes_of("q"), bytes_of(body), bytes_of("0")};

    assert_event_line(f, formatted("A.1 > \"ADDJOB\" \"q\" \"%s\" \"0\"", body), EVENT_REQUEST, .from = "A.1",
                      .argv = argv, .argc = ARRAY_LEN(argv));
}

TEST(request_keeps_as_much_json_as_reply, struct fixture *f)
{
    const size_t count = 448 / strlen("\"a\","); /* about what the reply to GETJOB has room for */
    const struct bytes argv[] = {bytes_of("ADDJOB"), bytes_of("q"), bytes_of(repeated("\"a\",", count))};

    assert_event_line(f, formatted("A.1 > \"ADDJOB\" \"q\" \"%s\"", repeated("\\\"a\\\",", count)),
                      EVENT_REQUEST, .from = "A.1", .argv = argv, .argc = ARRAY_LEN(argv));
}

TEST(truncated_body_leaves_room_for_options, struct fixture *f)
{
    static const struct {
        const char *unit;
        const char *shown;
    } rows[] = {{"x", "x"}, {"😀", "😀"}, {"\"", "\\\""}, {"\\", "\\\\"}, {"\xff", "\\xff"}};
    const size_t room = 720 - strlen("\"ADDJOB\" \"q\" ");

    FOR_EACH_ROW (i, rows) {
        const struct bytes argv[] = {
            bytes_of("ADDJOB"), bytes_of("q"),     bytes_of(repeated(rows[i].unit, 2000)),
            bytes_of("0"),      bytes_of("RETRY"), bytes_of("7")};
        const char *shown = repeated(rows[i].shown, room / strlen(rows[i].shown));

        assert_event_line(f, formatted("A.1 > \"ADDJOB\" \"q\" \"%s\"... \"0\" \"RETRY\" \"7\"", shown),
                          EVENT_REQUEST, .from = "A.1", .argv = argv, .argc = ARRAY_LEN(argv));
    }
}

TEST(line_break_inside_string_is_escaped, struct fixture *f)
{
    assert_event_line(f, "A.1 < *3 $2 $9 $4 a\\x0d\\x0ab :1", EVENT_REPLY, .from = "A.1",
                      .reply = bytes_of("*3\r\n$2\r\n$9\r\n$4\r\na\r\nb\r\n:1\r\n"));
}

TEST(truncated_reply_ends_with_whole_character, struct fixture *f)
{
    const char *start = repeated("x", 511); /* leaves room for only the first byte of an emoji */

    assert_event_line(f, formatted("A.1 < %s😀...", start), EVENT_REPLY, .from = "A.1",
                      .reply = bytes_of(formatted("%s%s\r\n", start, repeated("😀", 100))));
}

TEST(truncated_line_ends_with_whole_character, struct fixture *f)
{
    /* Of a line's 1,023 bytes, "step " leaves two more than 254 emoji need. */
    assert_event_line(f, formatted("step %s", repeated("😀", 254)), EVENT_NOTE, .word = "step",
                      .text = repeated("😀", 300));
}

TEST(reply_text_is_truncated_to_512_bytes, struct fixture *f)
{
    static const struct {
        const char *unit;
        const char *shown; /* one byte */
    } rows[] = {{"x", "x"}, {"\r\n", " "}};

    FOR_EACH_ROW (i, rows) {
        const char *whole = formatted("A.1 < %s", repeated(rows[i].shown, 512));

        for (size_t count = 512; count < 520; count++) {
            const char *reply = formatted("%s\r\n", repeated(rows[i].unit, count));

            assert_event_line(f, count == 512 ? whole : formatted("%s...", whole), EVENT_REPLY, .from = "A.1",
                              .reply = bytes_of(reply));
        }
    }
}

TEST(event_keeps_fields_that_are_not_in_its_line, struct fixture *f)
{
    size_t count;

    log_event(&f->log, EVENT_JOB, .job = JOB_ID, .queue = {"a\0b", 3}, .retry_s = 1, .delay_s = 2,
              .etime_s = 3);
    log_event(&f->log, EVENT_NODE, .is_crash = true);
    log_event(&f->log, EVENT_REPLY, .is_injected = true);
    const struct log_event *events = log_events(&f->log, &count);

    assert_true(bytes_equal(events[0].queue, (struct bytes){"a\0b", 3}));
    assert_int_equal(events[0].retry_s, 1);
    assert_int_equal(events[0].delay_s, 2);
    assert_int_equal(events[0].etime_s, 3);
    assert_string_equal(events[1].job, "");
    assert_true(events[1].is_crash && !events[1].is_injected);
    assert_true(events[2].is_injected && !events[2].is_crash);
}

TEST(long_request_keeps_start_of_every_argument, struct fixture *f)
{
    enum { ARGUMENTS = 100 }; /* more than fit in one chunk of the store */
    const char *argument = repeated("a", 2 * EVENT_WORD_SIZE);
    struct bytes argv[ARGUMENTS];
    size_t count;

    FOR_EACH_ROW (i, argv)
        argv[i] = bytes_of(argument);
    log_event(&f->log, EVENT_NODE, .node = "A", .word = "up");
    log_event(&f->log, EVENT_REQUEST, .from = "A.1", .argv = argv, .argc = ARGUMENTS);
    log_event(&f->log, EVENT_NODE, .node = "A", .word = "down");
    const struct log_event *events = log_events(&f->log, &count);

    assert_int_equal(events[1].argc, ARGUMENTS);
    FOR_EACH_ROW (i, argv)
        assert_true(bytes_equal(events[1].argv[i], (struct bytes){argument, EVENT_WORD_SIZE}));
    assert_string_equal(events[2].word, "down");
}

TEST(fact_reaches_event_that_was_already_read, struct fixture *f)
{
    size_t count;

    log_event(&f->log, EVENT_REPLY, .from = "A.1", .reply = bytes_of("+OK\r\n"));
    log_set_reply_delivery(&f->log, 1, DELIVERY_PENDING);
    assert_int_equal(log_events(&f->log, &count)->delivery, DELIVERY_PENDING);

    clock_jump_to(f->clock, 2 * SECONDS);
    log_set_reply_delivery(&f->log, 1, DELIVERY_DONE);
    assert_int_equal(log_events(&f->log, &count)->delivery, DELIVERY_DONE);
    assert_int_equal(log_events(&f->log, &count)->delivered_at_us, 2 * SECONDS);
}

TEST(fact_about_discarded_event_changes_no_other, struct fixture *f)
{
    size_t count;

    f->log.half_size_max = 1; /* each event fills a half */
    log_event(&f->log, EVENT_REQUEST, .from = "A.1");
    log_event(&f->log, EVENT_REQUEST, .from = "A.2");
    log_set_request_result(&f->log, 2, REQUEST_REJECTED);
    log_set_request_result(&f->log, 1, REQUEST_INTERCEPTED);
    const struct log_event *events = log_events(&f->log, &count);

    assert_int_equal(count, 1);
    assert_string_equal(events[0].from, "A.2");
    assert_int_equal(events[0].nth, 1);
    assert_int_equal(events[0].result, REQUEST_REJECTED);
}

/* Ephemeral ports vary between runs, so the log replaces them with names. Partial matches are kept. */
TEST(ephemeral_ports_are_replaced_with_names, struct fixture *f)
{
    f->log.ports = (int[]){32801, 41002};
    f->log.port_count = 2;

    assert_event_line(f, "A.1 < $5 $A.port 127.0.0.1:$B.port 328011 a32801 32801a $B.port", EVENT_REPLY,
                      .from = "A.1", .text = "$5 32801 127.0.0.1:41002 328011 a32801 32801a 41002");
    assert_event_line(f, "step drop A->127.0.0.1:$B.port", EVENT_NOTE, .word = "step",
                      .text = "drop A->127.0.0.1:41002");
}

TEST(events_are_kept_without_callback, struct fixture *f)
{
    struct buffer lines = {0};

    f->log.on_event = NULL;
    log_event(&f->log, EVENT_NOTE, .word = "step", .text = "crash A");

    log_print(&f->log, SIZE_MAX, '\n', &lines);
    assert_contains(lines.data, " step crash A\n");
    buffer_fini(&lines);
}

/* The log retains between 16 MB and 32 MB of the most recent events. */
TEST(old_events_are_discarded, struct fixture *f)
{
    enum { EVENTS = 60000, TEXT_SIZE = 900, LINE_OVERHEAD_SIZE = 35, MEGABYTE = 1024 * 1024 };
    const size_t retained_min = 16 * MEGABYTE / (TEXT_SIZE + LINE_OVERHEAD_SIZE);
    const size_t retained_max = 32 * MEGABYTE / TEXT_SIZE;

    for (size_t number = 0; number < EVENTS; number++) {
        char padded_number[TEXT_SIZE];
        size_t retained;

        snprintf(padded_number, TEXT_SIZE, "%-*zu", TEXT_SIZE - 1, number);
        log_event(&f->log, EVENT_NOTE, .word = "step", .text = padded_number);
        f->lines.size = 0; /* the fixture's copy is not needed */

        const struct log_event *oldest = log_events(&f->log, &retained);
        size_t discarded = number + 1 - retained;

        assert_int_equal(atoi(oldest->text), discarded);
        assert_in_range(retained, discarded > 0 ? retained_min : 1, retained_max);
    }
}

/* Most events are short, so the timestamp and the message number are a large part of their lines. */
TEST(short_events_count_as_much_as_their_lines, struct fixture *f)
{
    enum { HALF_SIZE = 100000, LATE_MESSAGE = 1000000, TOLERANCE_PERCENT = 5 };
    const char *id = "D-e6e6c5dc-Ldd5ecBz89Rq6vlj45rERC5x-05a1";
    const int64_t ten_digit_time_us = INT64_C(1700000000) * SECONDS;
    const size_t expected_size = 2 * HALF_SIZE;
    const size_t tolerance = expected_size * TOLERANCE_PERCENT / 100;

    clock_jump_to(f->clock, ten_digit_time_us);
    f->log.half_size_max = HALF_SIZE;

    while (!log_is_truncated(&f->log))
        log_event(&f->log, EVENT_SENT, .from = "A", .node = "B", .word = "SETACK", .job = id,
                  .message = LATE_MESSAGE);

    assert_in_range(f->lines.size, expected_size - tolerance, expected_size + tolerance);
}

RUN_TESTS
