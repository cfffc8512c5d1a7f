/* SPDX-License-Identifier: MIT */
/* What a sweep says of its runs: the table, failures that look alike, and what is known. */
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/page.h"
#include "scenarios/scn/sweep/allow_list.h"
#include "scenarios/scn/sweep/results.h"
#include "scenarios/scn/sweep/sweep_page.h"
#include "tests/support/test.h"

#include <stdlib.h>
#include <unistd.h>

struct fixture {
    struct sweep sweep;
    struct buffer text; /* the report */
};

static int setup(void **state)
{
    static char *command[] = {"./test", "{nodes}", NULL};
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->sweep.argv = command;
    f->sweep.options.cluster = DEFAULT_CLUSTER;
    f->sweep.plan.only = "";
    f->sweep.plan.trials = arena_grow(&f->sweep.plan.arena, NULL, 0, sizeof(struct trial));
    f->sweep.plan.requests = arena_grow(&f->sweep.plan.arena, NULL, 0, sizeof(struct request));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    plan_fini(&f->sweep.plan);
    buffer_fini(&f->text);
    free(f);
    return 0;
}

static const struct fault_kind *kind_of(const char *name)
{
    size_t i = 0;

    while (strcmp(fault_kind(i)->name, name) != 0)
        i++;
    return fault_kind(i);
}

/* Adds a run with this fault at the N-th command. `why` is what was wrong. */
static struct trial *add(struct fixture *f, const char *fault, const char *command, uint64_t number,
                         enum trial_result result, const char *why)
{
    struct plan *plan = &f->sweep.plan;
    struct trial trial = {
        .fault = {.kind = kind_of(fault), .command = bytes_of(command), .after = number - 1},
        .command = bytes_of(command),
        .victim = bytes_of(command),
        .number = number,
        .result = result,
        .took_us = 1000000};
    struct buffer title = {0}, step = {0};

    buffer_printf(&title, "%s at %s %d", fault, command, (int)number);
    trial.title = arena_take(&plan->arena, &title).data;
    fault_print(&trial.fault, &step);
    trial.step = arena_take(&plan->arena, &step).data;
    buffer_add_text(&trial.failure_summary, why);
    buffer_add_text(&trial.cause, why);
    plan->trials = arena_grow(&plan->arena, plan->trials, plan->count, sizeof(trial));
    plan->trials[plan->count] = trial;
    return &plan->trials[plan->count++];
}

static const char *report(struct fixture *f)
{
    buffer_fini(&f->text);
    results_write(&f->sweep, &f->text);
    return f->text.data;
}

static void assert_said(struct fixture *f, const char *expected)
{
    if (strstr(f->text.data, expected) == NULL)
        fail_msg("expected %s in:\n%s", expected, f->text.data);
}

/* ---- The table ---- */

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(the_table_has_a_cell_for_each_fault_and_command, struct fixture *f)
{
    add(f, "refused", "connect", 1, TRIAL_PASSED, "");
    add(f, "reply-lost", "ADDJOB", 1, TRIAL_ADDED_TWICE, "2 jobs");
    add(f, "reply-lost", "ADDJOB", 2, TRIAL_HUNG, "no end");
    add(f, "reply-lost", "ADDJOB", 3, TRIAL_ADDED_TWICE, "2 jobs");
    add(f, "reply-lost", "GETJOB", 1, TRIAL_MISSED, "");
    add(f, "reply-lost", "GETJOB", 2, TRIAL_FAILED, "it is known")->is_accepted = true;
    add(f, "hang", "GETJOB", 1, TRIAL_SKIPPED, "");
    add(f, "hang", "GETJOB", 2, TRIAL_SKIPPED, "");
    add(f, "hang", "ADDJOB", 1, TRIAL_PASSED, "");
    add(f, "hang", "ADDJOB", 2, TRIAL_PASSED, "");
    add(f, "hang", "connect", 1, TRIAL_HUNG, "");
    add(f, "hang", "connect", 2, TRIAL_SKIPPED, "");
    add(f, "closed", "ADDJOB", 1, TRIAL_FAILED, "")->is_accepted = true;

    assert_true(bytes_has_prefix(bytes_of(report(f)),
                                 "             connect  ADDJOB                 GETJOB\n"
                                 "refused      ok\n"
                                 "hang         1 hung   ok                     2 skipped\n"
                                 "closed                1 known\n"
                                 "reply-lost            2 added twice, 1 hung  1 missed, 1 known\n"));
}

/* It waits at each command, so that the first one says all. */
TEST(a_client_without_a_time_limit_is_one_failure, struct fixture *f)
{
    add(f, "hang", "A", 1, TRIAL_HUNG, "no reply");
    add(f, "hang", "B", 1, TRIAL_HUNG, "no reply");
    add(f, "reply-late", "A", 1, TRIAL_HUNG, "a reply");
    add(f, "reply-late", "B", 1, TRIAL_HUNG, "a reply");
    assert_true(bytes_has_prefix(bytes_of(report(f)), "             A       B\n"
                                                      "hang         1 hung  1 same hang\n"
                                                      "reply-late   1 hung  1 hung\n"));
    assert_int_equal(results_count_new(&f->sweep.plan), 3);
}

/* A worker without a supervisor fails at each command in another way: nobody reads thirty lines for each. */
TEST(only_the_first_failures_have_an_example, struct fixture *f)
{
    static const char *const commands[] = {"A", "B", "C", "D", "E", "F", "G", "H", "I", "J", "K"};
    const char *last;

    for (size_t i = 0; i < ARRAY_LEN(commands); i++)
        add(f, "closed", commands[i], 1, TRIAL_FAILED, commands[i]);
    last = strstr(report(f), "failed in 1 run: K\n    closed at K 1\n");
    assert_non_null(last);
    assert_null(strstr(last, "--fault"));
    assert_said(f, "--fault 'fault any on J : close'");
    assert_said(f, "Only the first 10 failures are shown in detail");
}

/* Seven commands with long names would not fit beside each other. */
TEST(a_table_of_many_commands_has_the_faults_on_top, struct fixture *f)
{
    const char *const commands[] = {"A", "B", "C", "D", "E", "F", "G"};

    for (size_t i = 0; i < 6; i++)
        add(f, "closed", commands[i], 1, TRIAL_PASSED, "");
    assert_true(bytes_has_prefix(bytes_of(report(f)),
                                 "         A   B   C   D   E   F\nclosed   ok  ok  ok  ok  ok  ok\n"));
    add(f, "closed", commands[6], 1, TRIAL_PASSED, "");
    assert_true(bytes_has_prefix(bytes_of(report(f)), "    closed\nA   ok\n"));
}

/* ---- Failures ---- */

TEST(the_worst_failure_comes_first, struct fixture *f)
{
    const struct trial **list;
    size_t count;

    add(f, "closed", "A", 1, TRIAL_HUNG, "a");
    add(f, "closed", "B", 1, TRIAL_FAILED, "b");
    add(f, "closed", "C", 1, TRIAL_FAILED, "c")->was_resent = true;
    add(f, "closed", "D", 1, TRIAL_FAILED, "d");
    add(f, "closed", "E", 1, TRIAL_LOST, "e");
    add(f, "closed", "F", 1, TRIAL_ADDED_TWICE, "f");
    add(f, "closed", "G", 1, TRIAL_LOST, "g")->is_accepted = true;
    add(f, "closed", "H", 1, TRIAL_FLAKY, "h");
    results_find_groups(&f->sweep.plan);

    list = results_list_failures(&f->sweep.plan, &count);
    assert_int_equal(count, 6);
    for (size_t i = 0; i < count; i++)
        assert_int_equal(list[i]->command.data[0], "EFCBDA"[i]);
    free(list);
}

TEST(failures_that_look_alike_are_one, struct fixture *f)
{
    add(f, "reply-lost", "ADDJOB", 1, TRIAL_ADDED_TWICE, "4 jobs")->was_resent = true;
    add(f, "reply-lost", "ADDJOB", 3, TRIAL_ADDED_TWICE, "4 jobs");
    add(f, "reply-lost", "LPUSH", 2, TRIAL_ADDED_TWICE, "4 jobs");
    add(f, "closed", "ADDJOB", 2, TRIAL_ADDED_TWICE, "4 jobs");
    add(f, "closed", "ADDJOB", 4, TRIAL_FAILED, "exit status 1");
    report(f);
    assert_said(f, "\n✗ added twice in 4 runs: 4 jobs; the same ADDJOB was resent\n"
                   "    closed at ADDJOB 2\n"
                   "    reply-lost at ADDJOB 1, 3, LPUSH 2\n");
    assert_said(f, "\n✗ failed in 1 run: exit status 1\n    closed at ADDJOB 4\n\n"
                   "    Transcript of closed at ADDJOB 4: (empty)\n");

    /* The same fault at the same command, with another error. */
    add(f, "reply-lost", "ADDJOB", 5, TRIAL_ADDED_TWICE, "5 jobs");
    report(f);
    assert_said(f, "\n✗ added twice in 5 runs, for example: 4 jobs;");
}

TEST(a_failure_is_shown_by_an_example, struct fixture *f)
{
    struct trial *trial = add(f, "closed", "ADDJOB", 2, TRIAL_FAILED, "exit status 1");

    buffer_add_text(&trial->output, "1\n2\n3\n4\n5\n6\n7\n8\n");
    buffer_add_text(&trial->job_diagnoses, "a job is lost\n");
    buffer_add_text(&trial->transcript, "A.1> PING\n  closed\n");
    report(f);
    assert_said(f, "\n\n    Test output after closed at ADDJOB 2:\n        1\n        2\n");
    assert_said(f, "\n        8\n\n    Jobs after closed at ADDJOB 2:\n        a job is lost\n\n"
                   "    Transcript of closed at ADDJOB 2:\n        A.1> PING\n          closed\n\n"
                   "    scn sweep --fault 'fault any on ADDJOB after 1 : close' -- ./test '{nodes}'\n");

    /* Only the last eight lines. */
    buffer_add_text(&trial->output, "9\n");
    f->sweep.options.cluster = "5 loss=1%";
    report(f);
    assert_said(f, "ADDJOB 2:\n        ... (1 line omitted)\n        2\n");
    assert_said(f, "scn sweep --cluster '5 loss=1%' --fault");
    buffer_add_text(&trial->output, "10\n");
    f->sweep.options.cluster = DEFAULT_CLUSTER;
    f->sweep.options.spawn = "redis-server --port {port}";
    report(f);
    assert_said(f, "(2 lines omitted)\n        3\n");
    assert_said(f, "scn sweep --spawn 'redis-server --port {port}' --fault");
}

/* ---- Totals ---- */

TEST(what_is_neither_a_success_nor_a_failure_is_explained, struct fixture *f)
{
    struct buffer expected = {0};

    add(f, "hang", "C", 3, TRIAL_SKIPPED, "");
    add(f, "closed", "A", 1, TRIAL_MISSED, "");
    add(f, "closed", "B", 1, TRIAL_PASSED, "");
    add(f, "closed", "B", 2, TRIAL_MISSED, "");
    buffer_printf(&expected,
                  "\n\nmissed: %s\n    closed at A 1, B 2\n\nskipped: %s\n    hang at C 3\n\n3 runs in ",
                  trial_result_meaning(TRIAL_MISSED), trial_result_meaning(TRIAL_SKIPPED));
    report(f);
    assert_said(f, expected.data);
    buffer_fini(&expected);
}

TEST(the_totals_count_runs_and_what_is_known, struct fixture *f)
{
    f->sweep.start_us = real_now_us() - INT64_C(7200000000);
    add(f, "closed", "A", 1, TRIAL_PASSED, "");
    report(f);
    assert_said(f, "\n1 run in 2 h ");
    assert_string_equal(strstr(f->text.data, ": 1 passed"), ": 1 passed, 0 failed\n");

    add(f, "closed", "A", 2, TRIAL_PASSED, "");
    add(f, "closed", "B", 1, TRIAL_LOST, "b");
    add(f, "closed", "B", 2, TRIAL_RACE, "b")->is_accepted = true;
    add(f, "hang", "C", 1, TRIAL_SKIPPED, "");
    add(f, "hang", "C", 2, TRIAL_CANCELLED, "");
    report(f);
    assert_said(f, "\n4 runs in ");
    assert_said(f, ": 2 passed, 1 lost, 0 failed, 1 race, 1 cancelled; 1 known failure\n");
    assert_int_equal(results_count_new(&f->sweep.plan), 1);
}

TEST(a_sweep_says_what_it_has_left_out, struct fixture *f)
{
    struct value unsupported[] = {{.text = bytes_of("write-lost")}, {.text = bytes_of("nothing is saved")}};
    struct request request = {
        .command = bytes_of("SET"), .previous = bytes_of("GET"), .is_new_point = true, .earlier = 3};

    f->sweep.is_unconfirmed = true;
    f->sweep.plan.unsupported = (struct value){.items = unsupported, .kind = VALUE_ARRAY, .count = 2};
    f->sweep.plan.is_real = true;
    f->sweep.plan.nodes = "A";
    f->sweep.plan.requests = &request;
    f->sweep.plan.request_count = 1;
    report(f);
    assert_said(f, "\nThe sweep was stopped before all failures were rerun");
    assert_said(
        f, "\nSkipped write-lost because nothing is saved\n"
           "Covered 0 of 1 injection points. Not covered: SET 4 after GET; try --quick --occurrence 1\n");
}

/* ---- JUnit ---- */

TEST(junit_has_a_test_case_for_each_fault_and_command, struct fixture *f)
{
    char *said;
    size_t size;
    FILE *out = open_memstream(&said, &size);

    add(f, "closed", "A", 1, TRIAL_PASSED, "");
    add(f, "closed", "A", 2, TRIAL_MISSED, "");
    add(f, "closed", "B", 1, TRIAL_FAILED, "b1");
    add(f, "closed", "B", 2, TRIAL_LOST, "b2");
    add(f, "closed", "B", 3, TRIAL_HUNG, "b3");
    add(f, "closed", "C", 1, TRIAL_FAILED, "it is known")->is_accepted = true;
    add(f, "hang", "C", 1, TRIAL_MISSED, "");
    add(f, "closed", "D", 1, TRIAL_FAILED, "d1");
    add(f, "closed", "D", 2, TRIAL_PASSED, "");
    add(f, "closed", "D", 3, TRIAL_MISSED, "");
    f->sweep.options.html = "page.html";
    f->sweep.start_us = real_now_us() - INT64_C(7200000000);
    results_print_junit(&f->sweep, out);
    fclose(out);
    buffer_add_text(&f->text, said);
    free(said);

    assert_said(f, "<testsuite name=\"scn\" tests=\"5\" failures=\"2\" errors=\"0\" skipped=\"2\" time=\"72");
    assert_said(
        f, "name=\"closed at A\" classname=\"scn sweep\" file=\"scn sweep\" time=\"2.000000\"></testcase>");
    assert_said(f, "time=\"3.000000\"><failure message=\"b2; see page.html#closed-at-B-2\">");
    assert_said(f, "fault any on B after 1 : close");
    assert_said(f, "<skipped message=\"it is known\">");
    assert_said(f, "<skipped message=\"missed\">");
}

/* ---- The page ---- */

/* Returns the data that follow the page. */
static const char *write_page(struct fixture *f)
{
    char path[] = "/tmp/test-sweep-XXXXXX";

    close(mkstemp(path));
    f->sweep.options.html = path;
    results_find_groups(&f->sweep.plan);
    sweep_page_write(&f->sweep);
    assert_int_equal(f->sweep.error.size, 0);
    f->sweep.options.html = NULL;
    buffer_fini(&f->text);
    assert_int_equal(file_read(path, &f->text), 0);
    unlink(path);
    buffer_consume(&f->text, sweep_page_size);
    return f->text.data;
}

/* sweep.js reads these members. */
TEST(the_page_gets_all_runs, struct fixture *f)
{
    struct request requests[] = {{.command = bytes_of("ADDJOB")},
                                 {.command = bytes_of("")},
                                 {.command = bytes_of("GETJOB")},
                                 {.command = bytes_of("ADDJOB"), .earlier = 1}};
    struct trial *trial;

    f->sweep.plan.requests = requests;
    f->sweep.plan.request_count = ARRAY_LEN(requests);
    f->sweep.start_us = real_now_us() - INT64_C(7200000000);
    f->sweep.is_unconfirmed = true;
    add(f, "closed", "GETJOB", 1, TRIAL_PASSED, "");
    add(f, "closed", "GETJOB", 2, TRIAL_FAILED, "no job")->is_accepted = true;
    trial = add(f, "reply-lost", "ADDJOB", 2, TRIAL_ADDED_TWICE, "4 jobs");
    trial->was_resent = true;
    trial->request = &requests[3];
    buffer_add_text(&trial->cause, " of orders");
    buffer_add_text(&trial->job_diagnoses, "sent again");
    buffer_add_text(&trial->output, "oh");
    buffer_add_text(&trial->printed, "oh no");
    buffer_add_text(&trial->excerpt, "A.1> PING");
    write_page(f);

    assert_said(f, "<script type=\"application/json\" class=\"run-data\">{\"took_us\": 72");
    assert_said(f, ", \"test\": \"./test '{nodes}'\", \"omissions\": \"The sweep was stopped");
    assert_said(f, ", \"greetings\": \"HELLO,AUTH,");
    assert_said(
        f, "{\"name\": \"reply-truncated\", \"what\": \"the command is executed, but only three bytes of "
           "the reply arrive\"");
    assert_said(f,
                "\"results\": [{\"name\": \"skipped\", \"meaning\": \"another run already hung waiting for a "
                "reply to this command\"},\n{\"name\": \"cancelled\", \"meaning\": \"the sweep was stopped "
                "before this run finished\"},\n{\"name\": \"passed\"},\n{\"name\": \"flaky\", \"meaning\": ");
    assert_said(f, "{\"name\": \"hung\"},\n{\"name\": \"race\"},\n{\"name\": \"failed\"},\n{\"name\": "
                   "\"added twice\"},\n"
                   "{\"name\": \"lost\"}], \"commands\": ");
    assert_said(f, ", \"isKnown\": true, \"address\": \"#closed-at-GETJOB-2\"");
    assert_said(f, "\"commands\": [{\"sent\": 2, \"hit\": 1, \"name\": \"ADDJOB\"},\n{\"sent\": 1, \"hit\": "
                   "0, \"name\": \"GETJOB\"}]");
    assert_said(f, ", \"failures\": [2], \"trials\": [\n{\"fault\": \"closed\", \"number\": 1, \"result\": "
                   "\"passed\", \"took_us\": 1000000, ");
    assert_said(
        f, "{\"fault\": \"reply-lost\", \"number\": 2, \"result\": \"added twice\", \"took_us\": 1000000");
    assert_said(f, ", \"isSentAgain\": true, \"group\": 2, \"address\": \"#reply-lost-at-ADDJOB-2\", "
                   "\"command\": \"ADDJOB\", "
                   "\"victim\": \"ADDJOB\", "
                   "\"why\": \"4 jobs\", \"reasons\": \"sent again\", \"news\": \"oh\", \"printed\": \"oh "
                   "no\", \"said\": \"A.1> PING\", "
                   "\"repeat\": \"scn sweep --fault 'fault any on ADDJOB after 1 : execute-then reset' -- "
                   "./test '{nodes}'\"}");
}

static void assert_leaves(struct fixture *f, const char *fault, const char *flags)
{
    struct buffer line = {0};

    buffer_printf(&line, "{\"name\": \"%s\", \"what\": \"%s\"%s}", fault, kind_of(fault)->what, flags);
    assert_said(f, line.data);
    buffer_fini(&line);
}

/* As docs/sweep.md and docs/sweep-redis.md say. */
TEST(the_page_knows_what_each_fault_leaves_of_a_command, struct fixture *f)
{
#define BEFORE     ", \"isBefore\": true"
#define OPEN       ", \"isOpenEnded\": true"
#define HAS_EFFECT ", \"hasEffect\": true"
#define HAS_REPLY  ", \"hasReply\": true"
    static const char *const faults[][2] = {{"refused", BEFORE},
                                            {"all-refused", BEFORE},
                                            {"hang", OPEN},
                                            {"closed", ""},
                                            {"reply-lost", HAS_EFFECT},
                                            {"reply-truncated", HAS_EFFECT},
                                            {"reply-late", OPEN HAS_EFFECT HAS_REPLY},
                                            {"leaving", HAS_REPLY},
                                            {"crash-restart", HAS_EFFECT},
                                            {"partition", HAS_EFFECT HAS_REPLY}};

    write_page(f);
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        assert_leaves(f, faults[i][0], faults[i][1]);
    assert_null(strstr(f->text.data, "\"restart\"")); /* only a real server has it */

    f->sweep.plan.is_real = true;
    f->sweep.plan.only = "SET";
    f->sweep.options.spawn = "redis-server";
    write_page(f);
    assert_leaves(f, "restart", HAS_EFFECT);
    assert_leaves(f, "read-only", HAS_EFFECT HAS_REPLY);
    assert_leaves(f, "oom", HAS_EFFECT HAS_REPLY);
    assert_leaves(f, "write-lost", HAS_REPLY);
    assert_leaves(f, "worker-killed", HAS_EFFECT);
    assert_null(strstr(f->text.data, "\"partition\""));
    assert_said(f, ", \"spawn\": \"redis-server\", \"only\": \"SET\"");
#undef BEFORE
#undef OPEN
#undef HAS_EFFECT
#undef HAS_REPLY
}

/* ---- Whole reports ---- */

/* ---- What is known ---- */

/* Whether the entry accepts a run with this result, reply-lost at ADDJOB. */
static bool accepts(struct fixture *f, const char *entry, enum trial_result result)
{
    struct buffer error = {0};

    plan_fini(&f->sweep.plan);
    f->sweep.plan = (struct plan){.only = ""};
    add(f, "reply-lost", "ADDJOB", 2, result, "");
    if (!allow_list_apply(&f->sweep.plan, bytes_of(entry), ',', "here", &error))
        fail_msg("%s: %s", entry, error.data);
    return f->sweep.plan.trials[0].is_accepted;
}

TEST(an_entry_is_a_result_a_fault_and_a_command_or_a_part_of_that, struct fixture *f)
{
    assert_true(accepts(f, "added-twice reply-lost at ADDJOB", TRIAL_ADDED_TWICE));
    assert_true(accepts(f, "added-twice", TRIAL_ADDED_TWICE));
    assert_true(accepts(f, "added-twice at ADDJOB", TRIAL_ADDED_TWICE));
    assert_true(accepts(f, "reply-lost at ADDJOB", TRIAL_ADDED_TWICE));
    assert_true(accepts(f, "# why,hung,lost,at ADDJOB", TRIAL_ADDED_TWICE));
    assert_false(accepts(f, "added-twice reply-truncated at ADDJOB", TRIAL_ADDED_TWICE));
    assert_false(accepts(f, "added-twice reply-lost at GETJOB", TRIAL_ADDED_TWICE));
    assert_false(accepts(f, "failed reply-lost at ADDJOB", TRIAL_ADDED_TWICE));
    assert_false(accepts(f, "reply-lost", TRIAL_PASSED));
    assert_false(accepts(f, "reply-lost", TRIAL_MISSED));
}

TEST(a_loss_must_be_named, struct fixture *f)
{
    assert_true(accepts(f, "reply-lost", TRIAL_HUNG));
    assert_true(accepts(f, "reply-lost", TRIAL_FAILED));
    assert_false(accepts(f, "reply-lost", TRIAL_LOST));
    assert_true(accepts(f, "lost reply-lost", TRIAL_LOST));
}

/* Next time the test may fail each time. */
TEST(who_accepts_a_failure_accepts_a_race, struct fixture *f)
{
    assert_true(accepts(f, "failed", TRIAL_RACE));
    assert_true(accepts(f, "race", TRIAL_RACE));
    assert_false(accepts(f, "race", TRIAL_FAILED));
    assert_false(accepts(f, "hung", TRIAL_RACE));
}

TEST(an_entry_that_makes_no_sense_is_refused, struct fixture *f)
{
    const char *const entries[] = {"thrice",
                                   "passed",
                                   "added-twice at",
                                   "at A B",
                                   "at ADDJOB twice",
                                   "reply-lost twice",
                                   "added-twice reply-lost ADDJOB",
                                   "hung lost",
                                   "refused closed"};

    for (size_t i = 0; i < ARRAY_LEN(entries); i++) {
        struct buffer error = {0}, file = {0};

        buffer_printf(&file, "# why\n\n%s\n", entries[i]);
        if (allow_list_apply(&f->sweep.plan, buffer_bytes(&file), '\n', "known.txt", &error))
            fail_msg("%s is accepted", entries[i]);
        assert_true(bytes_has_prefix(buffer_bytes(&error), "known.txt:3: "));
        buffer_fini(&error);
        buffer_fini(&file);
    }
}

TEST(an_update_keeps_comments_and_what_still_fails, struct fixture *f)
{
    const char *before = "# why\nhung at ADDJOB\n\nclosed at ADDJOB\n";
    struct buffer known = {0};

    add(f, "closed", "ADDJOB", 1, TRIAL_FAILED, "");
    add(f, "closed", "GETJOB", 1, TRIAL_ADDED_TWICE, "");
    add(f, "closed", "GETJOB", 2, TRIAL_ADDED_TWICE, "");
    add(f, "hang", "GETJOB", 1, TRIAL_RACE, "");
    add(f, "hang", "GETJOB", 2, TRIAL_LOST, "");
    add(f, "hang", "GETJOB", 3, TRIAL_HUNG, "");
    add(f, "refused", "GETJOB", 3, TRIAL_ADDED_TWICE, "");
    add(f, "hang", "ADDJOB", 1, TRIAL_PASSED, "");
    buffer_add_text(&known, before);
    allow_list_update(&f->sweep.plan, &known, false);
    assert_string_equal(known.data,
                        "# why\n\nclosed at ADDJOB\nadded-twice closed at GETJOB\nhang at GETJOB\n"
                        "lost hang at GETJOB\nadded-twice refused at GETJOB\n");
    assert_int_equal(results_count_new(&f->sweep.plan), 0);

    /* After a part of the sweep, the other entries may still be needed. */
    known.size = 0;
    buffer_add_text(&known, before);
    allow_list_update(&f->sweep.plan, &known, true);
    assert_string_equal(known.data, before);
    buffer_fini(&known);
}

RUN_TESTS
