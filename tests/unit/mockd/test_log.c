/* SPDX-License-Identifier: MIT */
#include "mockd/sim/log.h"

#include "mockd/sim/clock.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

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

static int set_up(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->clock = clock_new(1500000);
    f->log =
        (struct log){.clock = f->clock, .on_event = on_event, .ctx = f, .half_size_max = LOG_HALF_SIZE_MAX};
    *state = f;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *f = *state;

    log_fini(&f->log);
    clock_free(f->clock);
    buffer_fini(&f->lines);
    free(f);
    return 0;
}

/* Checks the lines logged since the previous call. */
static void assert_logged(struct fixture *f, const char *lines)
{
    assert_string_equal(buffer_bytes(&f->lines).data, lines);
    f->lines.size = 0;
}

#define ID "D-0123456789012345678901234567890123456"

#define SET_UP    set_up
#define TEAR_DOWN tear_down

/* The expected lines follow the event log format documented in mockd.h. */
TEST(formats_each_event_kind, struct fixture *f)
{
    struct log *log = &f->log;

    log_event(log, EVENT_NOTE, .word = "step", .text = "crash A");
    log_event(log, EVENT_FAULT, .from = "fault 1", .word = "begins", .text = "partition A | B");
    log_event(log, EVENT_FAULT, .from = "fault 1", .word = "ends");
    log_event(log, EVENT_NODE, .node = "A", .word = "up");
    log_event(log, EVENT_NODE, .node = "A", .word = "skew", .text = "3000");
    log_event(log, EVENT_LINK, .node = "A", .from = "B", .word = "lost");
    log_event(log, EVENT_PEER, .node = "A", .from = "B", .word = "fail?");
    log_event(log, EVENT_QUEUE, .node = "A", .queue = {"a\"b", 3}, .word = "made");
    log_event(log, EVENT_CLIENT, .from = "A.worker", .word = "connected");
    log_event(log, EVENT_UNREAD, .from = "A.worker", .text = "\"ACKJOB\"");
    log_event(log, EVENT_REQUEST, .from = "A.worker", .text = "\"PING\"");
    log_event(log, EVENT_REPLY, .from = "A.worker", .text = "+PONG");
    log_event(log, EVENT_HIT, .from = "A.worker", .word = "close", .by = "fault 1");
    log_event(log, EVENT_CONTINUED, .from = "A.worker", .word = "released");
    log_event(log, EVENT_SENT, .node = "B", .from = "A", .word = "SETACK", .job = ID "789", .message = 7);
    log_event(log, EVENT_ARRIVED, .node = "B", .from = "A", .word = "SETACK", .job = ID "789", .message = 7);
    log_event(log, EVENT_LOST, .node = "B", .from = "A", .word = "lost", .message = 7, .by = "down");
    log_event(log, EVENT_HELD, .node = "B", .from = "A", .word = "late", .message = 7, .by = "fault 1");
    log_event(log, EVENT_RELEASED, .node = "B", .from = "A", .word = "released", .message = 7);

    assert_logged(f, "1.500000 step crash A\n"
                     "1.500000 fault 1 begins partition A | B\n"
                     "1.500000 fault 1 ends\n"
                     "1.500000 A up\n"
                     "1.500000 A skew 3000\n"
                     "1.500000 A link B lost\n"
                     "1.500000 A node B fail?\n"
                     "1.500000 A queue \"a\\\"b\" made\n"
                     "1.500000 A.worker connected\n"
                     "1.500000 A.worker waits with \"ACKJOB\"\n"
                     "1.500000 A.worker > \"PING\"\n"
                     "1.500000 A.worker < +PONG\n"
                     "1.500000 A.worker fault close by fault 1\n"
                     "1.500000 A.worker released\n"
                     "1.500000 A->B SETACK " ID "7 #7\n"
                     "1.500000 A=>B SETACK " ID "7 #7\n"
                     "1.500000 A->B lost #7 by down\n"
                     "1.500000 A->B late #7 by fault 1\n"
                     "1.500000 A->B released #7\n");
}

TEST(job_event_shows_innermost_cause, struct fixture *f)
{
    struct log *log = &f->log;

    log_begin_cause(log, "A.worker", bytes_of("NACK"), 0);
    log_event(log, EVENT_JOB, .node = "A", .job = ID "7", .word = "queued", .queue = {"q", 1});
    log_begin_cause(log, "", bytes_of("SETACK"), 7);
    log_event(log, EVENT_JOB, .node = "A", .job = ID "7", .word = "acked");
    log_event(log, EVENT_NODE, .node = "A", .word = "frozen");
    log_end_cause(log);
    log_event(log, EVENT_JOB, .node = "A", .job = ID "7", .word = "gone");
    log_end_cause(log);
    log_begin_cause(log, "", bytes_of("appendonly"), 0);
    log_event(log, EVENT_JOB, .node = "A", .job = ID "7", .word = "active", .queue = {"q", 1});
    log_end_cause(log);

    assert_logged(f, "1.500000 A job " ID "7 queued in \"q\" by A.worker NACK\n"
                     "1.500000 A job " ID "7 acked by SETACK #7\n"
                     "1.500000 A frozen\n"
                     "1.500000 A job " ID "7 gone by A.worker NACK\n"
                     "1.500000 A job " ID "7 active in \"q\" by appendonly\n");
}

TEST(print_returns_most_recent_events, struct fixture *f)
{
    struct buffer out = {0};
    const struct log_event *events;
    size_t count;

    log_event(&f->log, EVENT_NODE, .node = "A", .word = "up");
    log_event(&f->log, EVENT_NODE, .node = "B", .word = "up");
    log_event(&f->log, EVENT_NODE, .node = "C", .word = "up");
    clock_jump_to(f->clock, 2000001);
    log_event(&f->log, EVENT_NODE, .node = "A", .word = "down");

    log_print(&f->log, 2, '|', &out);
    assert_string_equal(out.data, "1.500000 C up|2.000001 A down|");
    out.size = 0;
    log_print(&f->log, 9, '\n', &out);
    assert_string_equal(out.data, f->lines.data);
    events = log_events(&f->log, &count);
    assert_int_equal(count, 4);
    for (int i = 0; i < 4; i++)
        assert_int_equal(events[i].nth, i % 3); /* index among events with the same timestamp */
    assert_string_equal(f->log.first, "1.500000 A up");
    buffer_fini(&out);
}

TEST(lines_are_truncated_and_sanitized, struct fixture *f)
{
    char text[2000], line[2000] = "1.500000 x ", queue[66];

    memset(text, 'a', sizeof(text) - 1);
    text[sizeof(text) - 1] = '\0';
    text[0] = '\n';
    text[1] = '\x1f';
    log_event(&f->log, EVENT_NOTE, .word = "x", .text = text);
    memset(line + strlen(line), 'a', 1023 + strlen("1.500000 ") - strlen(line));
    line[strlen("1.500000 x ")] = line[strlen("1.500000 x ") + 1] = ' ';
    line[strlen("1.500000 ") + 1023] = '\n';
    assert_logged(f, line);

    memset(queue, 'q', 65);
    log_event(&f->log, EVENT_QUEUE, .node = "A", .queue = {queue, 64}, .word = "made");
    log_event(&f->log, EVENT_QUEUE, .node = "A", .queue = {queue, 65}, .word = "made");
    queue[64] = '\0';
    snprintf(line, sizeof(line), "1.500000 A queue \"%s\" made\n1.500000 A queue \"%s\"... made\n", queue,
             queue);
    assert_logged(f, line);
}

/* Ephemeral ports vary between runs, so the log replaces them with names. Partial matches are kept. */
TEST(ephemeral_ports_are_replaced_with_names, struct fixture *f)
{
    f->log.ports = (int[]){32801, 41002};
    f->log.port_count = 2;
    log_event(&f->log, EVENT_REPLY, .from = "A.1",
              .text = "$5 32801 127.0.0.1:41002 328011 a32801 32801a 41002");

    log_event(&f->log, EVENT_NOTE, .word = "step", .text = "drop A->127.0.0.1:41002");

    assert_logged(f, "1.500000 A.1 < $5 $A.port 127.0.0.1:$B.port 328011 a32801 32801a $B.port\n"
                     "1.500000 step drop A->127.0.0.1:$B.port\n");
}

/* The log retains between 16 MB and 32 MB of the most recent events. */
TEST(old_events_are_discarded, struct fixture *f)
{
    enum { LINES = 60000, SIZE = 900 };
    char text[SIZE] = {0};
    const struct log_event *events;
    size_t count;

    memset(text, 'x', SIZE - 1);
    for (int i = 0; i < LINES; i++) {
        snprintf(text, 9, "%08d", i);
        text[8] = 'x';
        log_event(&f->log, EVENT_NOTE, .word = "step", .text = text);
        f->lines.size = 0;
        events = log_events(&f->log, &count);
        assert_true(count <= 2 * (16 * 1024 * 1024 / SIZE + 1));
        assert_true(count == (size_t)i + 1 || count >= 16 * 1024 * 1024 / (SIZE + 20));
        assert_int_equal(atoi(events[0].text), i + 1 - (int)count);
    }
}

RUN_TESTS
