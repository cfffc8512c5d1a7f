/* SPDX-License-Identifier: MIT */
#include "mockd/server/cli.h"
#include "scenarios/scn/runner/html_report.h"
#include "scenarios/scn/runner/page.h"
#include "scenarios/scn/runner/report.h"
#include "scenarios/scn/runner/scenario.h"
#include "tests/support/files.h"
#include "tests/support/test.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

struct fixture {
    char dir[TEMP_DIR_SIZE];
    char path[96]; /* path of the report file */
    struct output report;
    struct buffer content; /* report data after the HTML template */
};

static int setup(void **state)
{
    struct fixture *f = xcalloc(1, sizeof(*f));

    temp_dir_create(f->dir);
    snprintf(f->path, sizeof(f->path), "%s/report.html", f->dir);
    assert_null(html_report_open(&f->report, f->path, page_html, page_size));
    *state = f;
    return 0;
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    buffer_fini(&f->content);
    temp_dir_remove(f->dir);
    free(f);
    return 0;
}

/* Parses `content` as a scenario and adds a failed result for it to the report. */
static void add_failure(struct fixture *f, const char *path, const char *content, const char *reason)
{
    struct scenario *scenario = parse_scenario(path, content, strlen(content));

    assert_int_equal(scenario->error.size, 0);
    html_report_add(f->report.file, &(struct result){.scenario = scenario,
                                                     .outcome = RESULT_FAILED,
                                                     .explanation = reason,
                                                     .command = ""});
    scenario_free(scenario);
}

/* Runs a scenario and adds its result to the report, which records the seed as 7. */
static void run_and_report(struct fixture *f, const char *content)
{
    char *text = NULL;
    size_t size;
    struct report report = {.out = open_memstream(&text, &size),
                            .html = f->report.file,
                            .seed = 7,
                            .real_start_us = real_now_us() - INT64_C(7200000000)};
    struct scenario *scenario = parse_scenario("x.scn", content, strlen(content));
    struct buffer reason = {0};
    struct target *target;
    struct run run = {0};

    report.log = fopen("/dev/null", "w"); /* the HTML report must still include the events */
    scenario->cluster.on_event = report_event;
    scenario->cluster.event_ctx = &report;
    target = target_mock_new(&scenario->cluster, false, &reason);
    run_scenario(&run, scenario, target);
    report_run(&report, &run);
    run_fini(&run);
    target_free(target);
    scenario_free(scenario);
    report_end(&report, 0);
    fclose(report.out);
    fclose(report.log);
    assert_not_contains(text, "to see what the cluster did"); /* the HTML report replaces this hint */
    free(text);
}

static const char *finish_report(struct fixture *f)
{
    html_report_end(f->report.file);
    assert_null(output_close(&f->report));
    assert_int_equal(cli_read_file(f->path, &f->content), 0);
    assert_true(f->content.size > page_size);
    assert_memory_equal(f->content.data, page_html, page_size);
    buffer_consume(&f->content, page_size);
    return f->content.data;
}

static int count_in_report(const struct fixture *f, const char *needle)
{
    const char *at = f->content.data, *end = at + f->content.size;
    int found = 0;

    for (; (at = memmem(at, (size_t)(end - at), needle, strlen(needle))) != NULL; at++)
        found++;
    return found;
}

#define SET_UP    setup
#define TEAR_DOWN teardown

TEST(markup_is_escaped_in_all_fields, struct fixture *f)
{
    const char *content;

    add_failure(f, "</script><b>.scn", "# <!-- </SCRIPT>\ncluster 1\n", "<!--<script>");
    content = finish_report(f);

    /* The only tags are those of two script elements, one for the result and one for the end marker. */
    assert_int_equal(count_in_report(f, "<"), 4);
    assert_int_equal(count_in_report(f, "</script>\n"), 2);
    assert_contains(content, "\"path\": \"\\u003c/script>\\u003cb>.scn\"");
    assert_contains(content, "\"why\": \"\\u003c!--\\u003cscript>\"");
}

static void assert_has(const struct fixture *f, const char *member)
{
    assert_contains(f->content.data, member);
}

/* page.js depends on these JSON member names. */
TEST(report_includes_failure_details, struct fixture *f)
{
    run_and_report(f, "# It fails.\ncluster 1\nA> PING a\n  $x\nwait 90s\nA> PING\n  [1, 2]\n");
    finish_report(f);

    assert_has(f,
               "{\"result\": \"failed\", \"path\": \"x.scn\", \"title\": \"It fails.\", \"source\": \"# It "
               "fails.\\u000acluster");
    assert_has(f, ", \"command\": \"scn run --seed 7 x.scn\", \"seed\": \"7\", \"cluster_us\": 90000000, "
                  "\"real_us\": 72");
    assert_has(f, ", \"$x\": \"a\", \"line\": 6, \"expected\": \"[1, 2]\", \"got\": \"+PONG\", "
                  "\"log\": \"");
    assert_has(f, " A.1 > \\\"PING\\\" \\\"a\\\"");
}

TEST(report_includes_details_for_each_outcome, struct fixture *f)
{
    run_and_report(f, "# T\ncluster 1\nA.w> GETJOB FROM q\n  blocked\nA> ADDJOB q b 0\nA> PING\n");
    run_and_report(f, "# T\ncluster 1\nfault A on PING : reply [1, 2]\nA> PING\n  [1, 3]\n");
    run_and_report(f, "# T\ncluster 1\nA> ADDJOB q b 0 RETRY 0\nA> GETJOB FROM q\ncheck guarantees\n");
    run_and_report(f, "# T\ncluster 2\ndrop A->B SETACK\n");
    finish_report(f);

    assert_has(f, "\"line\": 3, \"why\": \"it was never triggered\"");
    assert_has(f, "\"notes\": \"line 5: 1 added, 1 delivered");
    assert_has(f, "\"line\": 3, \"noticed\": 6, ");
    assert_has(f, ", \"difference\": \"at [1]: ");
    assert_has(f, "{\"result\": \"passed\"");
}

TEST(quotes_and_control_characters_are_escaped, struct fixture *f)
{
    add_failure(f, "a.scn", "# T\ncluster 1\n", "a \"b\" \\ \n\t\r\x01 \xff \xe2\x80\xa8");

    assert_contains(finish_report(f),
                    "\"why\": \"a \\\"b\\\" \\\\ \\u000a\\u0009\\\\x0d\\\\x01 \\\\xff \xe2\x80\xa8\"");
}

TEST(unwritable_path_returns_error, struct fixture *f)
{
    struct output output;

    assert_string_equal(html_report_open(&output, "/no/such/dir/report.html", page_html, page_size),
                        strerror(ENOENT));
    assert_string_equal(html_report_check_path(f->dir), strerror(EISDIR));
    finish_report(f);
}

RUN_TESTS
