/* SPDX-License-Identifier: MIT */
#include "scenarios/scn/runner/files.h"
#include "scenarios/scn/runner/html_report.h"
#include "scenarios/scn/runner/page.h"
#include "scenarios/scn/runner/report.h"
#include "scenarios/scn/runner/scenario.h"
#include "tests/support/test.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    char dir[64];
    char path[96]; /* of the report */
    struct output report;
    struct buffer content; /* what follows the page */
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    strcpy(f->dir, "/tmp/test-html-XXXXXX");
    assert_non_null(mkdtemp(f->dir));
    snprintf(f->path, sizeof(f->path), "%s/report.html", f->dir);
    assert_null(html_report_open(&f->report, f->path, page_html, page_size));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    buffer_fini(&f->content);
    unlink(f->path);
    rmdir(f->dir);
    free(f);
    return 0;
}

/* Adds a result of a scenario with this content. */
static void add(struct fixture *f, const char *path, const char *content, const char *why)
{
    struct scenario *scenario = parse_scenario(path, content, strlen(content));

    assert_int_equal(scenario->error.size, 0);
    html_report_add(
        f->report.file,
        &(struct result){.scenario = scenario, .outcome = RESULT_FAILED, .explanation = why, .command = ""});
    scenario_free(scenario);
}

/* Runs a scenario whose cluster has the seed 7. */
static void run(struct fixture *f, const char *content)
{
    char *text = NULL;
    size_t size;
    struct report report = {.out = open_memstream(&text, &size),
                            .html = f->report.file,
                            .seed = 7,
                            .real_start_us = real_now_us() - INT64_C(7200000000)};
    struct scenario *scenario = parse_scenario("x.scn", content, strlen(content));
    struct buffer why = {0};
    struct target *target;
    struct run run = {0};

    report.log = fopen("/dev/null", "w"); /* the page has the events all the same */
    scenario->cluster.on_event = report_event;
    scenario->cluster.event_ctx = &report;
    target = target_mock_new(&scenario->cluster, false, &why);
    run_scenario(&run, scenario, target);
    report_run(&report, &run);
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
    report_end(&report, 0);
    fclose(report.out);
    fclose(report.log);
    assert_null(strstr(text, "to see what the cluster did")); /* the page shows it */
    free(text);
}

static const char *finish(struct fixture *f)
{
    html_report_end(f->report.file, NULL);
    assert_null(output_close(&f->report));
    assert_int_equal(file_read(f->path, &f->content), 0);
    assert_true(f->content.size > page_size);
    assert_memory_equal(f->content.data, page_html, page_size);
    buffer_consume(&f->content, page_size);
    return f->content.data;
}

static int count(const struct fixture *f, const char *part)
{
    const char *at = f->content.data, *end = at + f->content.size;
    int found = 0;

    for (; (at = memmem(at, (size_t)(end - at), part, strlen(part))) != NULL; at++)
        found++;
    return found;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(markup_stays_text_wherever_it_comes_from, struct fixture *f)
{
    const char *content;

    add(f, "</script><b>.scn", "# <!-- </SCRIPT>\ncluster 1\n", "<!--<script>");
    content = finish(f);

    /* A block for the run and one for the end, and no other tag. */
    assert_int_equal(count(f, "<"), 4);
    assert_int_equal(count(f, "</script>\n"), 2);
    assert_non_null(strstr(content, "\"path\": \"\\u003c/script>\\u003cb>.scn\""));
    assert_non_null(strstr(content, "\"why\": \"\\u003c!--\\u003cscript>\""));
}

static void has(const struct fixture *f, const char *member)
{
    if (strstr(f->content.data, member) == NULL)
        fail_msg("expected %s in %s", member, f->content.data);
}

/* page.js reads these members. */
TEST(the_page_gets_what_is_known_of_a_failure, struct fixture *f)
{
    run(f, "# It fails.\ncluster 1\nA> PING a\n  $x\nwait 90s\nA> PING\n  [1, 2]\n");
    finish(f);

    has(f, "{\"result\": \"failed\", \"path\": \"x.scn\", \"title\": \"It fails.\", \"source\": \"# It "
           "fails.\\u000acluster");
    has(f, ", \"command\": \"scn run --seed 7 x.scn\", \"seed\": \"7\", \"cluster_us\": 90000000, "
           "\"real_us\": 72");
    has(f, ", \"$x\": \"a\", \"line\": 6, \"expected\": \"[1, 2]\", \"got\": \"+PONG\", "
           "\"log\": \"");
    has(f, " A.1 > \\\"PING\\\" \\\"a\\\"");
}

TEST(the_page_gets_what_is_known_of_other_failures, struct fixture *f)
{
    run(f, "# T\ncluster 1\nA.w> GETJOB FROM q\n  blocked\nA> ADDJOB q b 0\nA> PING\n");
    run(f, "# T\ncluster 1\nfault A on PING : reply [1, 2]\nA> PING\n  [1, 3]\n");
    run(f, "# T\ncluster 1\nA> ADDJOB q b 0 RETRY 0\nA> GETJOB FROM q\ncheck delivery\n");
    run(f, "# T\ncluster 2\ndrop A->B SETACK\n");
    finish(f);

    has(f, "\"line\": 3, \"why\": \"it was never hit\"");
    has(f, "\"notes\": \"line 5: 1 added, 1 delivered");
    has(f, "\"line\": 3, \"noticed\": 6, ");
    has(f, ", \"difference\": \"at [1]: ");
    has(f, "{\"result\": \"passed\"");
}

TEST(a_table_is_data_of_the_whole_report, struct fixture *f)
{
    html_report_end(f->report.file, "{\"rows\": []}");
    assert_null(output_close(&f->report));
    assert_int_equal(file_read(f->path, &f->content), 0);
    has(f, "{\"end\": true, \"table\": {\"rows\": []}}</script>\n");
}

TEST(quotes_and_control_characters_are_escaped, struct fixture *f)
{
    add(f, "a.scn", "# T\ncluster 1\n", "a \"b\" \\ \n\t\r\x01 \xff \xe2\x80\xa8");

    assert_non_null(
        strstr(finish(f), "\"why\": \"a \\\"b\\\" \\\\ \\u000a\\u0009\\\\x0d\\\\x01 \\\\xff \xe2\x80\xa8\""));
}

TEST(a_file_that_cannot_be_created_is_an_error, struct fixture *f)
{
    struct output output;

    assert_string_equal(html_report_open(&output, "/no/such/folder/report.html", page_html, page_size),
                        strerror(ENOENT));
    assert_string_equal(html_report_check(f->dir), strerror(EISDIR));
    finish(f);
}

RUN_TESTS
