/* SPDX-License-Identifier: MIT */
#include "mockd/base/node_name.h"
#include "scenarios/scn/runner/steps.h"
#include "tests/support/test.h"

#include <stdio.h>
#include <stdlib.h>

static struct scenario *parse(const char *text)
{
    struct scenario *scenario = parse_scenario("x.scn", text, strlen(text));

    if (scenario->error.size > 0)
        fail_msg("%s in: %s", scenario->error.data, text);
    return scenario;
}

/* An invalid scenario, with the expected error location (LINE:COLUMN) and message substring. */
struct row {
    const char *scenario;
    const char *location;
    const char *text;
};

static void assert_error(const struct row *row)
{
    struct buffer location = {0};
    struct scenario *scenario;
    size_t size = strlen(row->scenario);
    char *copy = malloc(size > 0 ? size : 1); /* unterminated, so that ASan detects overreads */

    memcpy(copy, row->scenario, size);
    scenario = parse_scenario("x.scn", copy, size);
    free(copy);
    buffer_printf(&location, "x.scn:%s: ", row->location);
    if (!bytes_has_prefix(buffer_bytes(&scenario->error), location.data))
        fail_msg("%s\nexpected %s%s, got %s", row->scenario, location.data, row->text,
                 buffer_bytes(&scenario->error).data);
    assert_contains(scenario->error.data + location.size, row->text);
    scenario_free(scenario);
    buffer_fini(&location);
}

#define ASSERT_ERRORS(...)                                                                                   \
    do {                                                                                                     \
        static const struct row rows[] = {__VA_ARGS__};                                                      \
        FOR_EACH_ROW (i, rows)                                                                               \
            assert_error(&rows[i]);                                                                          \
    } while (0)

TEST_NO_FIXTURE(accepts_crlf_tabs_and_bom)
{
    struct scenario *s = parse("\xef\xbb\xbf# T\r\ncluster\t2\r\nA>\tPING\r\n\t[1,\r\n\t 2]\r\n\r\n");

    assert_true(bytes_equal_text(s->title, "T"));
    assert_int_equal(s->cluster.nodes, 2);
    assert_int_equal(s->steps[1].expect.pattern.count, 2);
    assert_true(bytes_equal_text(s->steps[1].source, "A>\tPING"));
    scenario_free(s);
    ASSERT_ERRORS({"\xef\xbb\xbf"
                   "explode A\r\n",
                   "1:1", "cluster"});
}

TEST_NO_FIXTURE(rejects_invalid_cluster_line)
{
    ASSERT_ERRORS(
        {"", "1:1", "cluster"}, {"# T\n", "2:1", "cluster"}, {"A> PING\n", "1:1", "cluster"},
        {"wait 1s\n", "1:1", "cluster"}, {"cluster 1\ncluster 1\n", "2:1", "only one"},
        {"cluster\n", "1:8", "number of nodes"}, {"cluster x\nA> PING\nexplode\n", "1:9", "\"x\""},
        {"cluster 0\nA> SHOW $B.id\nfoo\nwait 3q\n", "1:9", "1 to 1000"}, {"cluster 0\n", "1:9", "1 to 1000"},
        {"cluster 1001\n", "1:9", "1 to 1000"}, {"cluster 2 jitter=maybe\n", "1:11", "maybe"},
        {"cluster 2 joined=\n", "1:11", "yes"}, {"cluster 2 link_delay=5\n", "1:11", "link_delay=5"},
        {"cluster 2 reply_timeout=5\n", "1:25", "\"5\""},
        {"cluster 2 allow_unfinished=maybe\n", "1:28", "yes or no"}, {"cluster 2 open=yes\n", "1:11", "open"},
        {"cluster 2 reply_timeout=1s seed=x\n", "1:28", "\"x\""}, {"cluster 2 seed=0\n", "1:11", "\"0\""},
        {"cluster 2 seed=18446744073709551616\n", "1:11", "18446744073709551616"},
        {"cluster 2 config.hz=fast\n", "1:11", "fast"}, {"cluster 2 config.port=1\n", "1:11", "port"},
        {"cluster 2 config.=1\n", "1:11", "invalid CONFIG SET"}, {"cluster 2 config.hz\n", "1:11", "hz"},
        {"cluster 2 seed\n", "1:11", "\"seed\""});
}

TEST_NO_FIXTURE(unknown_cluster_option_error_lists_accepted_options)
{
#define OPTIONS MOCKD_OPTIONS_USAGE " [reply_timeout=DURATION] [allow_unfinished=yes|no], got"
    ASSERT_ERRORS({"cluster 2 open=yes\n", "1:11", OPTIONS}, {"cluster 2 clock=manual\n", "1:11", OPTIONS},
                  {"cluster 2 idle_timeout=1s\n", "1:11", OPTIONS}, {"cluster 2 seed\n", "1:11", OPTIONS},
                  {"cluster 2 jiter=off\n", "1:11", "mean jitter?"},
                  {"cluster 2 reply_timout=1s\n", "1:11", "mean reply_timeout?"});
#undef OPTIONS
}

TEST_NO_FIXTURE(rejects_non_scenario_file)
{
    ASSERT_ERRORS({"# Title\n\n**Text** that\ngoes on\n  x\n\ncluster 3\nfoo\n", "3:1", "cluster"},
                  {"\x7f"
                   "ELF\x02\x01\n\xff\n",
                   "1:1", "the first step must be `cluster N`"},
                  {" cluster 3\nA> SHOW $B.id\nfoo\n", "1:2", "indented"});
}

TEST_NO_FIXTURE(rejects_unknown_steps)
{
    ASSERT_ERRORS({"cluster 3\npartiton A | B\n", "2:1", "mean partition?"},
                  {"cluster 1\nwiat 1s\n", "2:1", "mean wait?"}, {"claster 1\n", "1:1", "mean cluster?"},
                  {"cluster 3 sede=7\n", "1:11", "mean seed?"}, {"cluster 1\nhaal\n", "2:1", "mean heal?"},
                  {"cluster 1\nafter 1s crosh A\n", "2:10", "mean crash?"},
                  {"cluster 1\nexplode A\n", "2:1", "explode"}, {"cluster 1\nA\n", "2:1", "A"},
                  {"cluster 1\na> PING\n", "2:1", "uppercase"},
                  {"cluster 1\na.x> PING\n", "2:1", "uppercase"}, {"cluster 1\nA = PING\n", "2:1", "A"},
                  {"cluster 1\nA closed\n", "2:1", "A"}, {"cluster 1\nwaits 1s\n", "2:1", "waits"},
                  {"cluster 1\nwait=1s\n", "2:1", "wait=1s"}, {"cluster 1\n$x\n", "2:1", "$x"},
                  {"cluster 1\n+OK\n", "2:1", "indent"}, {"cluster 1\n  1\n", "2:3", "indented"},
                  {"cluster 1\nwait 1s\n\t1\n", "3:2", "indented"},
                  {"cluster 1\nA>> \"x\"\n 1\n", "3:2", "indented"});
}

TEST_NO_FIXTURE(rejects_invalid_node_steps)
{
    ASSERT_ERRORS(
        {"cluster 2\nC> PING\n", "2:1", "node 'C'"},
        {"cluster 2\nAAAAAAAAAAAAAAAAA> PING\n", "2:1", "node 'AAAAAAAAAAAAAAAAA'"},
        {"cluster 1\nA.X> PING\n", "2:3", "lowercase"}, {"cluster 1\nA.> PING\n", "2:3", "lowercase"},
        {"cluster 1\nA.1x> PING\n", "2:1", "A.1x>"}, {"cluster 1\nA>\n", "2:3", "command"},
        {"cluster 1\nA> PING \"x\n", "2:9", "closing quote"}, {"cluster 1\nA> PING $x\n", "2:9", "$x"},
        {"cluster 1\nA> PING $B.id\n", "2:9", "$B.id"}, {"cluster 1\nA<\n", "2:1", "value"},
        {"cluster 1\nA<\n  blocked\n", "3:3", "blocked"}, {"cluster 1\nA< junk\n", "2:4", "junk"},
        {"cluster 1\nA close now\n", "2:9", "now"}, {"cluster 1\nA>> PING\n", "2:5", "double quotes"},
        {"cluster 1\nA>> 'PING'\n", "2:5", "double quotes"},
        {"cluster 1\nA>> \"PING\" junk\n", "2:12", "junk"}, {"cluster 1\nA> PING\n  hello\n", "3:3", "hello"},
        {"cluster 1\nA> PING\n  OK\n", "3:3", "\"OK\", +OK"},
        {"cluster 1\nA> PING\n  [[\"q\" $job \"x\"]]\n", "3:9", "before $job"},
        {"cluster 1\nA> PING\n  [... 1]\n", "3:8", "] before 1"},
        {"cluster 1\nA> PING\n  BLOCKED\n", "3:3", "BLOCKED"},
        {"cluster 1\nA> PING\n  !timeout\n", "3:3", "!timeout"},
        {"cluster 1\nA> PING\n  1\n  2\n", "4:3", "after the value"},
        {"cluster 1\nA> PING\n  blocked\n  closed\n", "3:3", "blocked"});
}

TEST_NO_FIXTURE(rejects_invalid_values)
{
    ASSERT_ERRORS({"cluster 1\nfault A : reply [1, junk]\n", "2:21", "junk"},
                  {"cluster 1\nfault A : reply '[1, junk]'\n", "2:22", "junk"},
                  {"cluster 1\nfault A : reply [\"a\n", "2:18", "closing quote"},
                  {"cluster 1\nfault A : reply {1, 2\n", "2:17", "closing }"},
                  {"cluster 1\nfault A : reply [1, $x]\n", "2:21", "$x"});
}

TEST_NO_FIXTURE(rejects_invalid_durations)
{
    ASSERT_ERRORS({"cluster 1\nwait 5\n", "2:6", "unit"}, {"cluster 1\ncrash A for 5\n", "2:13", "duration"},
                  {"cluster 1\nwait\n", "2:5", "duration"}, {"cluster 1\nwait 5s 6s\n", "2:9", "6s"},
                  {"cluster 1\nwithin x\nA> PING\n", "2:8", "duration"});
}

TEST_NO_FIXTURE(step_time_limit_requires_command_with_reply)
{
    struct scenario *s = parse("cluster 1\nwithin 2s\n\n# comment\nA> PING\n  +PONG\n");

    assert_int_equal(s->steps[2].duration_us, 2000000);
    scenario_free(s);
    ASSERT_ERRORS({"cluster 1\nwithin 0s\nA> PING\n", "2:1", "positive"},
                  {"cluster 1\nwithin 1s\n", "2:1", "command"},
                  {"cluster 1\nwithin 1s\nwait 1s\n", "2:1", "command"},
                  {"cluster 1\nwithin 1s\nA<\n  1\n", "2:1", "command"},
                  {"cluster 1\nwithin 1s\nA> PING\n  blocked\n", "2:1", "blocked"},
                  {"cluster 1\nwithin 1s\nA> PING\n  nothing\n", "2:1", "nothing"});
}

TEST_NO_FIXTURE(pipeline_must_continue_on_same_connection)
{
    ASSERT_ERRORS({"cluster 1\nA> PING\n  pipelined\n", "3:3", "command"},
                  {"cluster 1\nA> PING\n  pipelined\nwait 1s\nA> PING\n", "3:3", "command"},
                  {"cluster 1\nA> PING\n  pipelined\nA<\n  +PONG\n", "3:3", "command"},
                  {"cluster 1\nA> PING\n  pipelined\nA.other> PING\n", "3:3", "same connection"},
                  {"cluster 1\nwithin 1s\nA> PING\n  pipelined\nA> PING\n", "2:1", "pipelined"});
}

TEST_NO_FIXTURE(detects_typo_in_unused_variable)
{
    ASSERT_ERRORS({"cluster 1\nA> PING\n  [junk, $job]\nA> PING $job\n", "3:4", "junk"});
    ASSERT_ERRORS({"cluster 1\nA> PING\n  $job\nA> PING\n  [1, $jbo]\nA> PING $job\n", "5:7", "mean $job?"});
    scenario_free(parse("cluster 1\nA> PING\n  $id\nA> PING\n  [$di, $di]\n"));
    scenario_free(parse("cluster 1\nA> PING\n  $id\nrepeat 2\nA> PING\n  $di\nend\n"
                        "repeat 2\nA> PING\n  $di\nend\n"));
    scenario_free(parse("cluster 1\nA> PING\n  $job\nA> PING\n  $jbo\nA> PING \"${jbo}\"\n"));
    scenario_free(
        parse("cluster 1\nA> PING\n  $job12\nA> PING\n  $job21\nA> PING\n  $job_a\nA> PING\n  $job_b\n"));
}

TEST_NO_FIXTURE(cluster_steps_accept_variables_anywhere)
{
    scenario_free(parse("cluster 2\nA> PING A\n  $a\ncrash $a\nrestart $a for 1s\npartition $a | B\n"
                        "hold A:${a}\nfault $a on PING : close\nexpect $a PING _\n"));
}

TEST_NO_FIXTURE(repeat_variables_are_scoped_to_loop)
{
    struct scenario *s =
        parse("cluster 1\nrepeat 3 as i\nrepeat 2\nA> PING ${i}\n  $x\nend\nend\nA> PING\n  $x\n");

    assert_int_equal(s->steps[1].iterations, 3);
    assert_true(bytes_equal_text(s->steps[1].counter, "i"));
    assert_int_equal(s->steps[1].end, 5);
    assert_int_equal(s->steps[2].end, 4);
    scenario_free(s);
    ASSERT_ERRORS({"cluster 1\nrepeat 2 as i\nA> PING\n  $x\nend\nA> PING $x\n", "6:9", "$x"},
                  {"cluster 1\nrepeat 2 as i\nend\nA> PING $i\n", "4:9", "$i"});
}

TEST_NO_FIXTURE(rejects_invalid_repeat_blocks)
{
    struct buffer deep = {0};
    struct row row = {.location = "34:1", .text = "32"};

    ASSERT_ERRORS(
        {"cluster 1\nrepeat 2\n  A> PING\n    +PONG\nend\n", "3:3", "inside `repeat`"},
        {"cluster 1\nrepeat 2\nwait 1s\n  wait 1s\nend\n", "4:3", "inside `repeat`"},
        {"cluster 1\nwait 1s\n  +OK\n", "3:3", "a command"}, {"cluster 1\nrepeat\nend\n", "2:7", "number"},
        {"cluster 1\nrepeat 0\nend\n", "2:8", "number"}, {"cluster 1\nrepeat 2 i\nend\n", "2:10", "as NAME"},
        {"cluster 1\nrepeat 2 as\nend\n", "2:12", "name"},
        {"cluster 1\nrepeat 2 as 2\nend\n", "2:13", "name"},
        {"cluster 1\nrepeat 2 as A.id\nend\n", "2:13", "name"},
        {"cluster 1\nrepeat 2 as i j\nend\n", "2:15", "j"},
        {"cluster 1\nrepeat 2 as i\nrepeat 2 as i\nend\nend\n", "3:13", "$i"},
        {"cluster 1\nrepeat 2\nrepeat 3\nend\n", "2:1", "without end"},
        {"cluster 1\nend\n", "2:1", "without repeat"},
        {"cluster 1\nrepeat 2\nwithin 1s\nend\n", "3:1", "command"});
    buffer_add_text(&deep, "cluster 1\n");
    for (int i = 0; i < 33; i++)
        buffer_add_text(&deep, "repeat 2\n");
    row.scenario = deep.data;
    assert_error(&row);
    buffer_fini(&deep);
}

#define CLIENT "cluster 1\nclient w nodes=A\n"

TEST_NO_FIXTURE(rejects_invalid_client_steps)
{
    ASSERT_ERRORS({"cluster 1\nclient\n", "2:7", "name"}, {"cluster 1\nclient W\n", "2:8", "name"},
                  {"cluster 1\nclient 1w\n", "2:8", "name"}, {"cluster 1\nclient wait\n", "2:8", "step"},
                  {CLIENT "client w nodes=A\n", "3:8", "w is already"},
                  {"cluster 1\nw: ping\n", "2:1", "no client w"},
                  {CLIENT "v? reading\n  _\n", "3:1", "no client v"}, {CLIENT "w:\n", "3:3", "call"},
                  {CLIENT "w?\n  _\n", "3:3", "origins"}, {CLIENT "w? reading home\n  _\n", "3:4", "origins"},
                  {CLIENT "w? mood\n  _\n", "3:4", "origins"}, {CLIENT "w? reading\n", "3:1", "value"},
                  {CLIENT "w<\n", "3:1", "value"}, {CLIENT "w< junk\n", "3:4", "junk"},
                  {CLIENT "w: ping\n  closed\n", "4:3", "closed"});
}

TEST_NO_FIXTURE(accepts_trailing_comments)
{
    scenario_free(
        parse("cluster 2 seed=7 # a\nclient w nodes=A # b\nrepeat 2 as i # c\nwait 1s # d\nend # e\n"
              "crash A # f\nA>> \"PING\" # g\nA< # h\n  +PONG\nw? reading # i\n  nil\nA close # j\n"));
    /* In a command or an expected reply, # does not start a comment. */
    ASSERT_ERRORS({"cluster 1\nA> PING # \"a\n", "2:11", "quote"},
                  {"cluster 1\nA> PING\n  1 # a\n", "3:5", "after the value"});
}

RUN_TESTS
