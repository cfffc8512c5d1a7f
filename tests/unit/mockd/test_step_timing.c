/* SPDX-License-Identifier: MIT */
/* Tests the timing of steps by inspecting the event log. */
#include "mockd/base/bytes.h"
#include "mockd/harness.h"
#include "mockd/steps/step.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ID_SIZE = 40, STEPS_MAX = 8 };

static const struct mockd_options two_nodes = {
    .nodes = 2, .no_jitter = true, .track_jobs = true, .on_event = ignore_event};

/* Creates a cluster, runs the NULL-terminated list of steps and advances the clock by `ms` milliseconds. */
static struct mockd *run_steps(const char *const *steps, int ms)
{
    struct mockd *cluster = mockd_new(&two_nodes);

    for (; *steps != NULL; steps++)
        (void)!mockd_step(cluster, *steps, NULL); /* failures are recorded in the event log */
    assert_int_equal(mockd_advance(cluster, ms * INT64_C(1000)), 0);
    return cluster;
}

/* Appends to `out` each event whose subject or verb is listed in `words`. Timestamps are converted to
 * milliseconds, and job IDs are replaced with `$`. */
static void format_matching_events(struct mockd *cluster, const char *const *words, struct buffer *out)
{
    struct mockd_bytes events = mockd_events(cluster);

    for (const char *line = events.data; line < events.data + events.size; line += strlen(line) + 1) {
        char subject[80], verb[16], *end;
        double at_s = strtod(line + 5, &end);
        size_t i = 0;

        if (sscanf(end, "%79s %15s", subject, verb) != 2)
            continue;
        while (words[i] != NULL && strcmp(verb, words[i]) != 0 && strcmp(subject, words[i]) != 0)
            i++;
        if (words[i] == NULL)
            continue;
        buffer_printf(out, "%g", at_s * 1000);
        for (; *end != '\0'; end++) {
            bool is_id = strncmp(end, "D-", 2) == 0 && strlen(end) >= ID_SIZE;

            buffer_add_char(out, is_id ? '$' : *end);
            end += is_id ? ID_SIZE - 1 : 0;
        }
        buffer_add_char(out, '\n');
    }
}

struct row {
    const char *steps[STEPS_MAX];
    int ms;
    const char *events;
};

static void assert_events(const char *const *words, const struct row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct mockd *cluster = run_steps(rows[i].steps, rows[i].ms);
        struct buffer events = {0};

        format_matching_events(cluster, words, &events);
        if (strcmp(buffer_bytes(&events).data, rows[i].events) != 0)
            fail_msg("%s\nexpected:\n%s\ngot:\n%s", rows[i].steps[0], rows[i].events, events.data);
        buffer_fini(&events);
        mockd_free(cluster);
    }
}

TEST_NO_FIXTURE(background_clients_send_commands_on_schedule)
{
    static const char *const words[] = {">", "<", "connected", "fault", NULL};
    static const struct row rows[] = {
        {{"produce p = A queue='a b' count=3 every=20ms timeout=70ms retry=9s TTL=99s replicate=1"},
         5000,
         "0 fault 1 begins produce p = A \"queue=a b\" count=3 every=20ms timeout=70ms retry=9s "
         "TTL=99s replicate=1\n"
         "0 A.p connected\n"
         "0 A.p > \"ADDJOB\" \"a b\" \"1\" \"70\" \"retry\" \"9\" \"ttl\" \"99\" \"replicate\" "
         "\"1\"\n"
         "0 A.p < +$\n"
         "20 A.p > \"ADDJOB\" \"a b\" \"2\" \"70\" \"retry\" \"9\" \"ttl\" \"99\" \"replicate\" "
         "\"1\"\n"
         "20 A.p < +$\n"
         "40 A.p > \"ADDJOB\" \"a b\" \"3\" \"70\" \"retry\" \"9\" \"ttl\" \"99\" \"replicate\" "
         "\"1\"\n"
         "40 A.p < +$\n"
         "40 fault 1 ends\n"},
        {{"produce A queue=q count=2 replicate=1", "consume A queue=q count=2 takes=30ms"},
         5000,
         "0 fault 1 begins produce A queue=q count=2 replicate=1\n"
         "0 A.produce connected\n"
         "0 A.produce > \"ADDJOB\" \"q\" \"1\" \"1000\" \"replicate\" \"1\"\n"
         "0 A.produce < +$\n"
         "0 fault 2 begins consume A queue=q count=2 takes=30ms\n"
         "0 A.consume connected\n"
         "0 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"
         "0 A.consume < *1 *3 $1 q $40 $ $1 1\n"
         "1 A.produce > \"ADDJOB\" \"q\" \"2\" \"1000\" \"replicate\" \"1\"\n"
         "1 A.produce < +$\n"
         "1 fault 1 ends\n"
         "30 A.consume > \"ACKJOB\" \"$\"\n"
         "30 A.consume < :1\n"
         "30 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"
         "30 A.consume < *1 *3 $1 q $40 $ $1 2\n"
         "60 A.consume > \"ACKJOB\" \"$\"\n"
         "60 A.consume < :1\n"
         "60 fault 2 ends\n"},
        {{"fault A on ADDJOB : truncate 3", "produce A queue=q count=2"},
         5000,
         "0 fault 1 begins fault A on ADDJOB : truncate 3\n"
         "0 fault 2 begins produce A queue=q count=2\n"
         "0 A.produce connected\n"
         "0 A.produce > \"ADDJOB\" \"q\" \"1\" \"1000\"\n"
         "0 A.produce fault truncate by fault 1\n"
         "2 fault 1 ends\n"
         "2 A.produce < +D-\n"
         "102 A.produce connected\n"
         "102 A.produce > \"ADDJOB\" \"q\" \"2\" \"1000\"\n"
         "104 A.produce < +$\n"
         "104 fault 2 ends\n"},
        {{"fault A on ADDJOB : dribble 20 every 5ms", "produce A queue=q count=2 every=3ms replicate=1"},
         5000,
         "0 fault 1 begins fault A on ADDJOB : dribble 20 every 5ms\n"
         "0 fault 2 begins produce A queue=q count=2 every=3ms replicate=1\n"
         "0 A.produce connected\n"
         "0 A.produce > \"ADDJOB\" \"q\" \"1\" \"1000\" \"replicate\" \"1\"\n"
         "0 A.produce fault dribble by fault 1\n"
         "0 A.produce < +$\n"
         "10 fault 1 ends\n"
         "10 A.produce > \"ADDJOB\" \"q\" \"2\" \"1000\" \"replicate\" \"1\"\n"
         "10 A.produce < +$\n"
         "10 fault 2 ends\n"},
        {{"fault A on GETJOB : truncate 20", "produce A queue=q count=2 replicate=1",
          "consume A queue=q count=1"},
         5000,
         "0 fault 1 begins fault A on GETJOB : truncate 20\n"
         "0 fault 2 begins produce A queue=q count=2 replicate=1\n"
         "0 A.produce connected\n"
         "0 A.produce > \"ADDJOB\" \"q\" \"1\" \"1000\" \"replicate\" \"1\"\n"
         "0 A.produce < +$\n"
         "0 fault 3 begins consume A queue=q count=1\n"
         "0 A.consume connected\n"
         "0 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"
         "0 A.consume fault truncate by fault 1\n"
         "0 fault 1 ends\n"
         "0 A.consume < *1 *3 $1 q $40\n"
         "1 A.produce > \"ADDJOB\" \"q\" \"2\" \"1000\" \"replicate\" \"1\"\n"
         "1 A.produce < +$\n"
         "1 fault 2 ends\n"
         "100 A.consume connected\n"
         "100 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"
         "100 A.consume < *1 *3 $1 q $40 $ $1 2\n"
         "101 A.consume > \"ACKJOB\" \"$\"\n"
         "101 A.consume < :1\n"
         "101 fault 3 ends\n"},
        {{"fault A on GETJOB : error '-LEAVING x'", "consume A queue=q"},
         5000,
         "0 fault 1 begins fault A on GETJOB : error \"-LEAVING x\"\n"
         "0 fault 2 begins consume A queue=q\n"
         "0 A.consume connected\n"
         "0 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"
         "0 A.consume fault error by fault 1\n"
         "0 fault 1 ends\n"
         "0 A.consume < -LEAVING x\n"
         "100 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"},
        {{"fault A on GETJOB : reply [1]", "consume A queue=q"},
         5000,
         "0 fault 1 begins fault A on GETJOB : reply [1]\n"
         "0 fault 2 begins consume A queue=q\n"
         "0 A.consume connected\n"
         "0 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"
         "0 A.consume fault reply by fault 1\n"
         "0 fault 1 ends\n"
         "0 A.consume < *1 :1\n"
         "0 A.consume > \"GETJOB\" \"FROM\" \"q\"\n"},
    };

    assert_events(words, rows, ARRAY_LEN(rows));
}

TEST_NO_FIXTURE(steps_take_effect_at_expected_times)
{
    static const char *const words[] = {"up",   "down",   "frozen", "thawed", "refuses", "accepts",
                                        "skew", "failed", "step",   "fault",  NULL};
    static const struct row rows[] = {
        {{"crash A for 5s", "restart A"},
         9000,
         "0 step crash A for 5s\n"
         "0 A down\n"
         "0 step restart A\n"
         "0 A up\n"
         "5000 step restart A\n"},
        {{"link A->B loss=100% for 1500us", "partition A | B for 1s", "fault A optional : close for 2s"},
         9000,
         "0 fault 1 begins link A->B loss=100% for 1500us\n"
         "0 fault 2 begins partition A | B for 1s\n"
         "0 fault 3 begins fault A optional : close for 2s\n"
         "1.5 step cancel link-1\n"
         "1.5 fault 1 ends\n"
         "1000 step cancel partition-2\n"
         "1000 fault 2 ends\n"
         "2000 step cancel fault-3\n"
         "2000 fault 3 ends\n"},
        {{"fault f = A optional : close for 2s", "cancel f", "fault f = A optional : close"},
         9000,
         "0 fault 1 begins fault f = A optional : close for 2s\n"
         "0 step cancel f\n"
         "0 fault 1 ends\n"
         "0 fault 2 begins fault f = A optional : close\n"},
        {{"crash A", "freeze A B", "restart A B", "skew A +1s"},
         9000,
         "0 step crash A\n"
         "0 A down\n"
         "0 step freeze A B\n"
         "0 failed freeze A B\n"
         "0 step restart A B\n"
         "0 failed restart A B\n"
         "0 step skew A +1s\n"
         "0 failed skew A +1s\n"},
        {{"cancel never", "hits never 1", "crash C"},
         0,
         "0 step cancel never\n"
         "0 failed cancel never\n"
         "0 step hits never 1\n"
         "0 failed hits never 1\n"},
        {{"skew A +1s", "refuse B", "freeze B", "link A->B loss=100%", "crash A", "settle"},
         0,
         "0 step skew A +1s\n"
         "0 A skew 1000000\n"
         "0 step refuse B\n"
         "0 B refuses\n"
         "0 step freeze B\n"
         "0 B frozen\n"
         "0 fault 1 begins link A->B loss=100%\n"
         "0 step crash A\n"
         "0 A down\n"
         "0 step settle\n"
         "0 fault 1 ends\n"
         "0 A up\n"
         "0 B thawed\n"
         "0 B accepts\n"
         "0 A skew 0\n"},
        {{"fault none = A : close", "hits none 1 within 2s", "expect B PING x2 within 5s"},
         0,
         "0 fault 1 begins fault none = A : close\n"
         "0 step hits none 1 within 2s\n"
         "2000 failed hits none 1 within 2s\n"
         "2000 step expect B PING x2 within 5s\n"
         "7000 failed expect B PING x2 within 5s\n"},
    };

    assert_events(words, rows, ARRAY_LEN(rows));
}

TEST_NO_FIXTURE(deferred_restart_is_excused_only_for_restarted_nodes)
{
    static const struct {
        const char *steps;
        int rc;
    } rows[] = {
        {"crash A B\nafter 1s restart A B\nrestart A B", 0},
        {"crash A B\nafter 1s restart A B\nrestart B", MOCKD_FAILED},        /* A's restart is pending */
        {"crash B\nafter 1s restart A B\nrestart B\nwait 2s", MOCKD_FAILED}, /* A was never down */
    };

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = mockd_new(&(struct mockd_options){.nodes = 2, .allow_unfinished = true});
        struct mockd_outcome outcome;

        assert_int_equal(mockd_step(cluster, rows[i].steps, NULL), 0);
        assert_int_equal(mockd_step(cluster, "check finished", &outcome), rows[i].rc);
        mockd_free(cluster);
    }
}

/* The same seed must produce an identical event log, and a different seed must produce a different log. */
TEST_NO_FIXTURE(chaos_is_determined_by_seed)
{
    struct mockd *clusters[3];
    struct mockd_bytes events[3];

    for (int i = 0; i < 3; i++) {
        clusters[i] =
            mockd_new(&(struct mockd_options){.nodes = 2, .seed = i < 2 ? 7 : 8, .on_event = ignore_event});
        assert_int_equal(mockd_step(clusters[i], "chaos for 20s crash=1/1s duration=1s", NULL), 0);
        events[i] = mockd_events(clusters[i]);
    }
    assert_int_equal(events[0].size, events[1].size);
    assert_memory_equal(events[0].data, events[1].data, events[0].size);
    assert_true(events[0].size != events[2].size ||
                memcmp(events[0].data, events[2].data, events[2].size) != 0);
    for (int i = 0; i < 3; i++)
        mockd_free(clusters[i]);
}

/* Runs a `chaos` step that wakes up `lateness_us` after each time that it asks for. Returns the steps that it
 * ran, one per line and without their times. */
static struct buffer run_chaos(struct mockd *cluster, int64_t lateness_us)
{
    struct step_outcome outcome;
    struct mockd_step *step = mockd_step_parse(cluster, "chaos for 20s crash=1/1s freeze=1/1s", &outcome);
    size_t earlier_size = mockd_events(cluster).size;
    struct buffer steps = {0};
    struct mockd_bytes events;

    while (mockd_step_run(cluster, step, &outcome) == MOCKD_AGAIN)
        mockd_advance(cluster, outcome.again_at_us + lateness_us - mockd_now_us(cluster));
    mockd_step_free(step);

    events = mockd_events(cluster);
    for (size_t at = earlier_size; at < events.size; at += strlen(events.data + at) + 1) {
        const char *text = strchr(events.data + at, ' ') + 1; /* skip the time */

        if (bytes_has_prefix(bytes_of(text), "chaos "))
            buffer_printf(&steps, "%s\n", text);
    }
    assert_non_null(steps.data);
    return steps;
}

TEST_NO_FIXTURE(chaos_faults_do_not_depend_on_timing)
{
    static const struct {
        int64_t start_us;
        int64_t lateness_us;
    } rows[] = {{.start_us = 1234567}, {.lateness_us = 700000}};
    const struct mockd_options options = {.nodes = 3, .on_event = ignore_event, .allow_unfinished = true};
    struct mockd *punctual = mockd_new(&options);
    struct buffer expected = run_chaos(punctual, 0);

    FOR_EACH_ROW (i, rows) {
        struct mockd *cluster = mockd_new(&options);
        struct buffer actual;

        mockd_advance(cluster, rows[i].start_us);
        actual = run_chaos(cluster, rows[i].lateness_us);
        assert_string_equal(actual.data, expected.data);
        buffer_fini(&actual);
        mockd_free(cluster);
    }
    buffer_fini(&expected);
    mockd_free(punctual);
}

TEST_NO_FIXTURE(second_chaos_injects_other_faults)
{
    const struct mockd_options options = {.nodes = 3, .on_event = ignore_event, .allow_unfinished = true};
    struct mockd *cluster = mockd_new(&options);
    struct buffer first = run_chaos(cluster, 0);
    struct buffer second = run_chaos(cluster, 0);

    assert_string_not_equal(first.data, second.data);
    buffer_fini(&second);
    buffer_fini(&first);
    mockd_free(cluster);
}

/* On average, chaos should inject three faults every ten seconds, each lasting two seconds. The durations
 * should vary, and every link should be affected at least once. */
TEST_NO_FIXTURE(chaos_honors_rate_and_duration)
{
    const struct mockd_options options = {.nodes = 3, .on_event = ignore_event};
    struct mockd *cluster = mockd_new(&options);
    struct mockd_bytes events;
    char from, to, links[3][3] = {{0}};
    double start_s[500] = {0}, sum_s = 0, longest_s = 0;
    int started = 0, ended = 0, number;

    assert_int_equal(mockd_step(cluster, "chaos for 1000s link=3/10s duration=2s", NULL), 0);
    events = mockd_events(cluster);
    for (const char *line = events.data; line < events.data + events.size; line += strlen(line) + 1) {
        double at_s = strtod(line + 5, NULL);

        if (sscanf(line, "%*s fault %*d begins link chaos-%d = %c->%c", &number, &from, &to) == 3) {
            links[from - 'A'][to - 'A'] = 1;
            assert_int_equal(number, ++started);
            assert_true(started < 500);
            start_s[number] = at_s;
        } else if (sscanf(line, "%*s chaos cancel chaos-%d", &number) == 1) {
            ended++;
            sum_s += at_s - start_s[number];
            longest_s = at_s - start_s[number] > longest_s ? at_s - start_s[number] : longest_s;
        }
    }
    assert_in_range(started, 230, 370);
    assert_int_equal(ended, started);
    assert_in_range(sum_s / ended * 1000, 1500, 2500);
    assert_true(longest_s > 5);
    assert_memory_equal(links, "\0\1\1\1\0\1\1\1\0", 9);
    assert_int_equal(mockd_now_us(cluster), MOCKD_EPOCH_US + 1000 * INT64_C(1000000));
    mockd_free(cluster);
}

RUN_TESTS
