/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/server_change.h"
#include "tests/support/test.h"

/* Returns the line number of the first step that changes the server's state, or 0 if there is none. The steps
 * are appended to a two-line preamble, so the first step is on line 3. */
static int first_change_line(const char *steps)
{
    struct buffer text = {0};
    struct scenario *scenario;
    int line;

    buffer_printf(&text, "cluster 1\nclient w nodes=A\n%s\n", steps);
    scenario = parse_scenario("x.scn", text.data, text.size);
    if (scenario->error.size > 0)
        fail_msg("%s", scenario->error.data);
    line = scenario_find_mutating_line(scenario);
    scenario_free(scenario);
    buffer_fini(&text);
    return line;
}

static void assert_change(const char *step, bool is_change)
{
    if (first_change_line(step) != (is_change ? 3 : 0))
        fail_msg("%s should%s count as a server change", step, is_change ? "" : " not");
}

TEST_NO_FIXTURE(detects_mutating_commands)
{
    static const char *const changes[] = {
        "A> BGREWRITEAOF",          "A> client reply off",   "A> CLIENT KILL 127.0.0.1:1",
        "A> CLUSTER FORGET 1",      "A> CLUSTER RESET hard", "A> CONFIG SET a 1",
        "A> CONFIG REWRITE",        "A> DEBUG FLUSHALL",     "A> DEBUG SLEEP 1",
        "A> LATENCY RESET",         "A> SHUTDOWN",           "A> SLOWLOG RESET",
        "w: command CONFIG SET a 1"};
    static const char *const harmless[] = {"A> CLIENT GETNAME",
                                           "A> CLIENT LIST",
                                           "A> client setname x",
                                           "A> CLUSTER INFO",
                                           "A> CLUSTER MYID",
                                           "A> CLUSTER NODES",
                                           "A> CONFIG GET *",
                                           "A> LATENCY DOCTOR",
                                           "A> LATENCY GRAPH x",
                                           "A> LATENCY HISTORY x",
                                           "A> LATENCY LATEST",
                                           "A> SLOWLOG GET",
                                           "A> SLOWLOG LEN",
                                           "A> ADDJOB shutdown debug 0",
                                           "w: command CONFIG GET *",
                                           "w: getjob shutdown",
                                           "wait 1s"};

    FOR_EACH_ROW (i, changes)
        assert_change(changes[i], true);
    FOR_EACH_ROW (i, harmless)
        assert_change(harmless[i], false);
}

TEST_NO_FIXTURE(ambiguous_step_is_assumed_to_modify_server)
{
    assert_change("A>> \"SHUTDOWN\\r\\n\"", true);
    assert_change("A>> \"PING\\r\\nSHUTDOWN\\r\\n\"", true);
    assert_change("A>> \"*2\\r\\n$6\\r\\nCONFIG\\r\\n$3\\r\\nSET\\r\\n\"", true);
    assert_change("A>> \"*2\\r\\n$6\\r\\nCONFIG\\r\\n$3\\r\\nGET\\r\\n\"", false);
    assert_change("A>> \"SHUT\"", true); /* a later step could complete the command */
    assert_change("A>> \"PING\\r\\n\"", false);
    assert_change("A>> \"SHUT\\r\\n\"", false);
    assert_change("A>> \"*1\\r\\n$4\\r\\nPING\\r\\n\"", false);
    assert_int_equal(first_change_line("A> PING\n  $x\nA> $x"), 5);
    assert_int_equal(first_change_line("A> PING\n  $x\nA> GETJOB FROM $x\nw: command $x"), 6);
}

RUN_TESTS
