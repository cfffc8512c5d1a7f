/* SPDX-License-Identifier: MIT */
/* Tests which faults a sweep plans and where it injects them. */
#include "scenarios/scn/sweep/plan.h"
#include "tests/support/test.h"

#include <stdlib.h>

struct fixture {
    struct plan plan;
    struct buffer titles; /* comma-separated trial titles */
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->plan.nodes = "A B C";
    f->plan.only = "";
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    plan_fini(&f->plan);
    buffer_fini(&f->titles);
    free(f);
    return 0;
}

static void add_field(struct value *map, const char *key, struct value value)
{
    map->items[map->count++].text = bytes_of(key);
    map->items[map->count++] = value;
}

/* Loads requests into the plan as the control port would report them. In "1:PING 2:QLEN", the prefix is the
 * connection number. Each connection opens just before its first request. Odd-numbered connections go to node
 * A and the rest to node B. */
static void load_requests(struct fixture *f, const char *sent)
{
    struct arena *arena = &f->plan.arena;
    struct value reply = {.kind = VALUE_ARRAY};
    int64_t opened_after[10] = {0};

    for (struct bytes rest = bytes_of(sent); rest.size > 0; reply.count++) {
        struct bytes request = bytes_next_token(&rest, ' '), command = bytes_skip_prefix(request, 2);
        int connection = request.data[0] - '0';
        struct value map = value_make_array(arena, 8);

        if (opened_after[connection] == 0)
            opened_after[connection] = 1 + (int64_t)reply.count;
        map.count = 0;
        add_field(&map, "conn", value_make_integer(connection));
        add_field(&map, "opened-after", value_make_integer(opened_after[connection] - 1));
        add_field(&map, "node", (struct value){.text = bytes_of(connection % 2 == 1 ? "A" : "B")});
        add_field(&map, "command", value_make_string(arena, VALUE_BULK, command));
        reply.items = arena_grow(arena, reply.items, reply.count, sizeof(map));
        reply.items[reply.count] = map;
    }
    plan_load_requests(&f->plan, &reply);
}

/* Builds a plan with the given --only filter and asserts that its trials have the given titles. */
static void assert_plan(struct fixture *f, const char *only, const char *titles)
{
    f->plan.only = only;
    f->plan.trials = NULL;
    f->plan.count = 0;
    plan_build(&f->plan);
    buffer_fini(&f->titles);
    for (size_t i = 0; i < f->plan.count; i++)
        buffer_printf(&f->titles, "%s%s", i > 0 ? ", " : "", f->plan.trials[i].title);
    assert_string_equal(buffer_bytes(&f->titles).data, titles);
}

static void assert_step(const struct fixture *f, size_t index, const char *step)
{
    assert_string_equal(f->plan.trials[index].step, step);
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(fault_is_planned_for_each_request, struct fixture *f)
{
    load_requests(f, "1:addjob 1:ADDJOB 2:GETJOB 2:ACKJOB 1:ADDJOB");
    assert_plan(
        f, "closed",
        "closed at ADDJOB 1, closed at ADDJOB 2, closed at GETJOB 1, closed at ACKJOB 1, closed at ADDJOB 3");
    assert_step(f, 0, "fault any on ADDJOB : close");
    assert_step(f, 4, "fault any on ADDJOB after 2 : close");
    assert_plan(f, "ACKJOB,closed,reply-lost", "closed at ACKJOB 1, reply-lost at ACKJOB 1");
    assert_plan(f, "leaving",
                "leaving at ADDJOB 1, leaving at ADDJOB 2, leaving at GETJOB 1, leaving at ADDJOB 3");
}

TEST(connect_fault_triggers_on_preceding_request, struct fixture *f)
{
    /* The two empty names stand for commands that Disque does not know, which cannot trigger a fault. */
    load_requests(f, "1:HELLO 1:ADDJOB 1:ADDJOB 1: 1: 2:GETJOB 3:GETJOB");
    assert_plan(f, "refused", "refused at connect 1, refused at connect 2, refused at connect 3");
    assert_step(f, 0, "refuse A for 1300ms");
    assert_step(f, 1, "fault any on ADDJOB after 1 : refuse B for 1300ms");
    assert_step(f, 2, "fault any on GETJOB : refuse A for 1300ms");
    assert_plan(f, "all-refused,connect",
                "all-refused at connect 1, all-refused at connect 2, all-refused at connect 3");
    assert_step(f, 0, "refuse A B C for 1300ms");
    assert_plan(f, "connect,hang", "hang at connect 1, hang at connect 2, hang at connect 3");
    assert_step(f, 0, "fault any conn=1 : hang");
    assert_true(bytes_equal_text(f->plan.trials[0].command, "connect"));
    assert_true(
        bytes_equal_text(f->plan.trials[0].request_command, "HELLO")); /* the connection's first request */
    assert_true(bytes_equal_text(f->plan.trials[1].request_command, "GETJOB"));
    assert_step(f, 1, "fault any conn=2 : hang");
    assert_plan(
        f, "closed",
        "closed at HELLO 1, closed at ADDJOB 1, closed at ADDJOB 2, closed at GETJOB 1, closed at GETJOB 2");
}

TEST(simultaneous_connections_share_one_trial, struct fixture *f)
{
    load_requests(f, "1: 3: 5:PING");
    assert_plan(f, "refused", "refused at connect 1");
}

TEST(skips_faults_unsupported_by_cluster, struct fixture *f)
{
    load_requests(f, "1:PING");
    assert_plan(f, "",
                "refused at connect 1, all-refused at connect 1, hang at connect 1, hang at PING 1, "
                "closed at PING 1, reply-lost at PING 1, reply-truncated at PING 1, reply-late at PING 1, "
                "crash-restart at PING 1, partition at PING 1");
    f->plan.nodes = "A";
    assert_plan(f, "crash-restart,partition", "crash-restart at PING 1");
}

TEST(trial_filter_rejects_unknown_name, struct fixture *f)
{
    struct buffer error = {0};

    load_requests(f, "1:ADDJOB 1: 1:ADDJOB 1:GETJOB");
    f->plan.only = "addjob,connect,reply-lost";
    assert_true(plan_validate_filter(&f->plan, &error));
    f->plan.only = "ADDJOB,ACKJOB";
    assert_false(plan_validate_filter(&f->plan, &error));
    assert_contains(error.data, "'ACKJOB'");
    assert_string_equal(strrchr(error.data, ':'), ": ADDJOB GETJOB");
    buffer_fini(&error);
}

TEST(trial_filter_ignores_case, struct fixture *f)
{
    load_requests(f, "1:AddJob 1:GETJOB");
    assert_plan(f, "CLOSED,addjob", "closed at ADDJOB 1");
    assert_plan(f, "closed,Connect,Refused", "refused at connect 1");
}

TEST(quick_plan_selects_nth_request, struct fixture *f)
{
    load_requests(f, "1:ADDJOB 1:ADDJOB 1:ADDJOB 1:GETJOB");
    f->plan.is_quick = true;
    assert_plan(f, "closed,hang,ADDJOB", "hang at ADDJOB 1, closed at ADDJOB 1");
    f->plan.occurrence = 3;
    assert_plan(f, "closed", "closed at ADDJOB 3, closed at GETJOB 1");
    f->plan.occurrence = 4;
    assert_plan(f, "closed", "closed at ADDJOB 1, closed at GETJOB 1");
}

TEST(quick_plan_skips_empty_polls, struct fixture *f)
{
    load_requests(f, "1:GETJOB 1:GETJOB 2:ADDJOB 1:GETJOB 1:GETJOB");
    f->plan.requests[3].has_found_job = true;
    f->plan.requests[4].has_found_job = true;
    f->plan.is_quick = true;
    assert_plan(f, "refused,closed", "refused at connect 1, closed at ADDJOB 1, closed at GETJOB 3");
    assert_step(f, 2, "fault any on GETJOB with-job : close");
}

TEST(occurrence_counts_empty_polls, struct fixture *f)
{
    load_requests(f, "1:GETJOB 1:GETJOB");
    f->plan.requests[1].has_found_job = true;
    f->plan.is_quick = true;
    f->plan.occurrence = 1;
    assert_plan(f, "closed", "closed at GETJOB 1");
    f->plan.occurrence = 2;
    assert_plan(f, "closed", "closed at GETJOB 2");
    assert_step(f, 0, "fault any on GETJOB after 1 : close");
}

/* ---- Tests that hang ---- */

TEST(plan_skips_equivalent_trials_after_hang, struct fixture *f)
{
    struct trial *trials;

    load_requests(f, "1:QLEN 1:QLEN 1:SHOW");
    assert_plan(f, "hang,reply-late,closed,QLEN,SHOW",
                "hang at QLEN 1, closed at QLEN 1, reply-late at QLEN 1, hang at QLEN 2, closed at QLEN 2, "
                "reply-late at QLEN 2, hang at SHOW 1, closed at SHOW 1, reply-late at SHOW 1");
    trials = f->plan.trials;
    assert_false(plan_skips(&f->plan, &trials[3]));
    trials[0].result = TRIAL_HUNG;
    for (size_t i = 0; i < f->plan.count; i++)
        assert_int_equal(plan_skips(&f->plan, &trials[i]), i == 3);
    assert_ptr_equal(trials[4].first_open_ended, &trials[0]);
    assert_ptr_equal(trials[5].first_open_ended, &trials[2]);
    assert_plan(f, "reply-late,closed,SHOW", "closed at SHOW 1, reply-late at SHOW 1");
    assert_ptr_equal(f->plan.trials[0].first_open_ended, &f->plan.trials[1]);
}

/* Checks the steps generated for the second request, which is sent to node B, and for its connection. */
TEST(each_fault_generates_expected_step, struct fixture *f)
{
#define AT "fault any on ADDJOB after 1 : "
    static const struct {
        const char *only;
        const char *steps;
    } cases[] = {
        {"ADDJOB,refused,all-refused,hang,closed,reply-lost,reply-truncated,reply-late,leaving,crash-restart,"
         "partition",
         AT "hang\n" AT "close\n" AT "execute-then reset\n" AT "truncate 3\n" AT "late\n" AT
            "error \"-LEAVING this node is leaving the cluster\"\n" AT "crash here for 1300ms\n" AT
            "hold here<->* for 13s\n"},
        {"connect,refused,all-refused,hang,closed",
         "fault any on ADDJOB : refuse B for 1300ms\nfault any on ADDJOB : refuse A B C for 1300ms\n"
         "fault any conn=2 : hang\n"},
    };

    FOR_EACH_ROW (i, cases) {
        struct buffer steps = {0};

        load_requests(f, "1:ADDJOB 2:ADDJOB");
        f->plan.only = cases[i].only;
        f->plan.trials = NULL;
        f->plan.count = 0;
        plan_build(&f->plan);
        for (size_t k = 0; k < f->plan.count; k++)
            if (f->plan.trials[k].number == 2)
                buffer_printf(&steps, "%s\n", f->plan.trials[k].step);
        assert_string_equal(buffer_bytes(&steps).data, cases[i].steps);
        buffer_fini(&steps);
    }
#undef AT
}

RUN_TESTS
