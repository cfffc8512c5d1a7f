/* SPDX-License-Identifier: MIT */
/* Tests the exact text and timing of control port replies. */
#define SET_UP set_up_manual_clock

#include "mockd/base/duration.h"
#include "mockd/base/lang/words.h"
#include "mockd/harness/cluster/cluster.h"
#include "mockd/harness/conn/loop.h"
#include "mockd/harness/steps/step.h"
#include "tests/support/control_fixture.h"

#include <inttypes.h>

TEST(step_fails_if_node_is_in_wrong_state, struct fixture *f)
{
    assert_ok(f->control, "crash B");
    assert_query(f->control, "crash B", "-FAILED B is down");
    assert_ok(f->control, "restart B");
    assert_query(f->control, "restart B", "-FAILED B is up");
}

TEST(failed_check_reports_expected_and_actual_result, struct fixture *f)
{
    assert_ok(f->control, "fault late = A on PING : delay 1s");

    assert_query(f->control, "hits late 1", "-FAILED expected a hit count of 1 for late, got 0");
    assert_query(f->control, "check guarantees", "-FAILED expected a successful ADDJOB, got none");
}

TEST(invalid_request_is_explained, struct fixture *f)
{
    static const struct {
        const char *line;
        const char *error;
    } rows[] = {
        {"cancel never", "no fault named never"},
        {"wait", "expected " DURATION_FORM},
        {"wait 1", "expected " DURATION_FORM ", got \"1\""},
        {"fly", "expected a step such as crash A, got \"fly\""},
        {"crosh A", "expected a step such as crash A, got \"crosh\"; did you mean crash?"},
        {"heal then", "expected a step after then; " STEP_QUOTING_HINT},
        {"drain \u201cmail\u201d", "typographic quote (U+201C); use a straight quote, \" or '; "
                                   "to keep it, send the step as one argument and quote the word"},
        {"fault b on PING queue = mail : close", "write queue=VALUE without spaces"},
        {"CLIENT LIST", "expected a step such as crash A, got \"CLIENT\""},
        {"client", "expected a step such as crash A, got \"client\""},
        {"select 1", "expected a step such as crash A, got \"select\""},
        {"cancel \"late\\x00r\"", WORDS_NUL_ERROR},
        {"'cancel \"late\\x00r\"'", WORDS_NUL_ERROR},
        {"advance 1s now", "expected no more arguments, got \"now\""},
        {"nodes A", "expected no more arguments, got \"A\""},
        {"why D-1", "expected a job ID, got \"D-1\""},
        {"why D-1 D-2", "expected no more arguments, got \"D-2\""},
        {"log 1 2", "expected no more arguments, got \"2\""},
        {"log one", "expected a number, got \"one\""},
        {"finish never", "no fault named never"},
        {"finish within", "expected a duration after within; " STEP_QUOTING_HINT},
        {"finish a b", "expected no more arguments, got \"b\""},
        {"save", "expected a file name"},
        {"save a b", "expected no more arguments, got \"b\""},
    };

    FOR_EACH_ROW (i, rows)
        assert_query(f->control, rows[i].line, formatted("-ERR %s", rows[i].error));
}

TEST(error_escapes_invisible_characters, struct fixture *f)
{
    assert_contains(query(f->control, "crash \"é\\xe2\\x80\\xaeabc\""), "got \"é\\xe2\\x80\\xaeabc\"");
    assert_contains(query(f->control, "cancel \"a\\x1b\\xff\""), "got \"a\\x1b\\xff\"");
}

TEST(step_may_be_one_argument_or_several, struct fixture *f)
{
    assert_ok(f->control, "fault late = A on PING : delay 1s");

    assert_query(f->control, "hits late", "0");
    assert_query(f->control, "'hits late'", "0");
    assert_query(f->control, RESP_REQUEST("hits", "late"), "0");
    assert_query(f->control, RESP_REQUEST("hits late now"),
                 "-ERR expected a number or range such as 3 or 3..5, got \"now\"");
}

TEST(single_argument_is_parsed_as_one_scenario_line, struct fixture *f)
{
    assert_ok(f->control, "'heal # a comment'");
    assert_ok(f->control, RESP_REQUEST("heal\n"));
    assert_query(f->control, RESP_REQUEST("heal # first\ncrash A"),
                 "-ERR expected one line, got several; run each step separately");
}

TEST(request_may_arrive_in_parts, struct fixture *f)
{
    const char *bulk_header = formatted("*1\r\n$%zu", strlen("heal"));

    send_blocking(f->control, bulk_header);
    assert_ok(f->control, "heal");
}

TEST(chain_runs_every_step, struct fixture *f)
{
    assert_ok(f->control, "crash B then restart B");
    assert_ok(f->control, "crash B THEN restart B then crash A");
    assert_ok(f->control, "restart A");
}

TEST(unused_fault_on_lowercase_node_names_cause, struct fixture *f)
{
    assert_ok(f->control, "fault b on PING : close");

    assert_contains(query(f->control, "finish"), "a node's name must be uppercase");
}

TEST(invalid_chain_runs_no_step, struct fixture *f)
{
    assert_ok(f->control, "crash B");

    assert_query(f->control, "restart B then crash C", "-ERR no node 'C' in a 2-node cluster");
    assert_false(mockd_node_is_up(f->cluster, NODE_B));
}

TEST(chain_stops_at_failed_step, struct fixture *f)
{
    assert_ok(f->control, "fault late = A on PING : delay 1s");

    assert_query(f->control, "hits late 1 then crash A", "-FAILED expected a hit count of 1 for late, got 0");
    assert_true(mockd_node_is_up(f->cluster, NODE_A));
}

/* The host reads sockets only between calls to loop_run_once, so no client can act in the middle. */
TEST(chained_steps_finish_in_one_loop_iteration, struct fixture *f)
{
    const char *line = "new then produce A queue=q then refuse A then crash B\r\n";

    mockd_send(f->control->raw, line, strlen(line));
    loop_run_once(f->loop, f->real_us);
    assert_false(mockd_node_is_up(f->cluster, NODE_B));
}

TEST(pipelined_step_observes_previous_step, struct fixture *f)
{
    const char *lines = "produce p = A queue=q replicate=1\r\nhits p 1\r\n";

    mockd_send(f->control->raw, lines, strlen(lines));
    run_loop(f, 1 * SECONDS);
    assert_string_equal(receive_raw(f->control), "+OK\r\n+OK\r\n");
}

TEST(save_returns_path_from_host, struct fixture *f)
{
    assert_query(f->control, "save x.scn", "\"/dir/x.scn\"");
}

TEST(host_error_is_reported, struct fixture *f)
{
    f->host_error = "too many open files";

    assert_query(f->control, "save x.scn", "-ERR too many open files");
    assert_query(f->control, "attach", "-ERR too many open files");
}

TEST(test_for_real_disque_cannot_attach_to_mock, struct fixture *f)
{
    assert_starts_with(query(f->control, "attach real"), "-ERR MOCKD_REAL is set");
}

TEST(only_one_test_can_attach_to_each_cluster, struct fixture *f)
{
    const char *helper_ports = ARRAY(9000, 9001);

    assert_query(f->control, "attach", helper_ports);
    assert_starts_with(query(f->control, "attach"), "-ERR another test");
    assert_query(f->control, "attach-count", "2"); /* includes the rejected attempt */

    assert_ok(f->control, "new");
    assert_query(f->control, "attach", helper_ports);
}

static bool is_refusing(const struct fixture *f, int node)
{
    return !process_accepts_client(&f->cluster->processes[node], false /* is_helper */);
}

static void assert_refusal_ends_in(struct fixture *f, int node, int64_t duration_us)
{
    assert_ok(f->control, formatted("advance %" PRId64 "us", duration_us - 1));
    assert_true(is_refusing(f, node));
    assert_ok(f->control, "advance 1us");
    assert_false(is_refusing(f, node));
}

TEST(extensions_of_refusal_add_up, struct fixture *f)
{
    assert_ok(f->control, "refuse A for 1s");
    assert_ok(f->control, "advance 400ms");
    assert_ok(f->control, "extend-refusal 200ms refuse A for 1s");
    assert_ok(f->control, "extend-refusal 50ms refuse A for 1s");

    assert_refusal_ends_in(f, NODE_A, (1000 - 400 + 200 + 50) * MILLISECONDS);
}

TEST(refusal_is_extended_on_every_node, struct fixture *f)
{
    assert_ok(f->control, "refuse A B for 1s");
    assert_ok(f->control, "extend-refusal 1s refuse A B for 1s");

    assert_ok(f->control, "advance 1s");
    assert_true(is_refusing(f, NODE_A));
    assert_refusal_ends_in(f, NODE_B, 1 * SECONDS);
    assert_false(is_refusing(f, NODE_A));
}

TEST(extended_refusal_still_exempts_helper, struct fixture *f)
{
    assert_ok(f->control, "refuse A for 1s then exempt-helper");
    assert_ok(f->control, "extend-refusal 1s refuse A for 1s");
    assert_ok(f->control, "advance 1500ms");

    assert_true(is_refusing(f, NODE_A));
    assert_true(process_accepts_client(&f->cluster->processes[NODE_A], true /* is_helper */));
}

TEST(extension_does_not_restart_expired_refusal, struct fixture *f)
{
    assert_ok(f->control, "refuse A for 1s");
    assert_refusal_ends_in(f, NODE_A, 1 * SECONDS);

    assert_ok(f->control, "extend-refusal 1s refuse A for 1s");
    assert_false(is_refusing(f, NODE_A));
}

TEST(extension_does_not_restart_refusal_that_test_ended, struct fixture *f)
{
    assert_ok(f->control, "refuse A B for 1s then accept A");
    assert_ok(f->control, "extend-refusal 1s refuse A B for 1s");

    assert_false(is_refusing(f, NODE_A));
    assert_refusal_ends_in(f, NODE_B, 2 * SECONDS);
}

TEST(extension_leaves_refusal_of_another_step_alone, struct fixture *f)
{
    assert_ok(f->control, "refuse A for 1s then refuse A for 100ms");
    assert_ok(f->control, "extend-refusal 1s refuse A for 1s");

    assert_refusal_ends_in(f, NODE_A, 100 * MILLISECONDS);
}

TEST(extension_requires_refuse_step, struct fixture *f)
{
    assert_starts_with(query(f->control, "extend-refusal 1s crash A for 1s"), "-ERR expected the step");
}

static int64_t get_pinned_time_left_us(const struct fixture *f, int node)
{
    int64_t left_us = f->cluster->processes[node].pinned_until_real_us - f->cluster->loop->real_us;

    return left_us > 0 ? left_us : 0;
}

TEST(pinned_refusal_outlasts_advance_and_settle, struct fixture *f)
{
    assert_ok(f->control, "refuse A B for 1s");
    assert_ok(f->control, "pin-refusal refuse A B for 1s");

    assert_ok(f->control, "accept B");
    assert_ok(f->control, "settle then advance 1m");
    assert_false(is_refusing(f, NODE_A));
    assert_in_range(get_pinned_time_left_us(f, NODE_A), 900 * MILLISECONDS, 1 * SECONDS);
    assert_int_equal(get_pinned_time_left_us(f, NODE_B), 0);
}

TEST(pinned_refusal_starts_with_its_step_and_can_be_extended, struct fixture *f)
{
    assert_ok(f->control, "pin-refusal refuse A for 1s");
    assert_ok(f->control, "refuse A for 2s");
    assert_int_equal(get_pinned_time_left_us(f, NODE_A), 0);

    assert_ok(f->control, "refuse A for 1s");
    assert_ok(f->control, "extend-refusal 200ms refuse A for 1s");
    assert_int_equal(get_pinned_time_left_us(f, NODE_A), 1200 * MILLISECONDS);
}

TEST(pin_requires_valid_refuse_step, struct fixture *f)
{
    assert_starts_with(query(f->control, "pin-refusal crash A for 1s"), "-ERR expected a step");
    assert_contains(query(f->control, "pin-refusal refuse Z for 1s"), "Z");
}

TEST(finish_fails_until_fault_has_triggered, struct fixture *f)
{
    const char *failure =
        "-FAILED unfinished step: fault late = A on PING : reply 7: it was never triggered; to";

    assert_ok(f->control, "fault late = A on PING : reply 7");
    assert_starts_with(query(f->control, "finish"), failure);
    assert_starts_with(query(f->control, "finish late"), failure);

    assert_query(new_client(f, "A"), "PING", "7");
    assert_ok(f->control, "finish");
}

TEST(finish_suggests_optional_only_for_fault_step, struct fixture *f)
{
    assert_ok(f->control,
              "fault f = A on PING : close then drop d = A->B SETACK then consume c = A queue=q count=1");

    assert_contains(query(f->control, "finish f"), "\"optional\"");
    assert_contains(query(f->control, "finish d"), "to allow this, set the cluster option");
    assert_contains(query(f->control, "finish c"), "to allow this, set the cluster option");
}

TEST(finish_with_name_ignores_other_steps, struct fixture *f)
{
    assert_ok(f->control, "fault spare = A on PING optional : close then after 1h crash A");

    assert_ok(f->control, "finish spare");
}

TEST(allow_unfinished_exempts_finish_but_not_check_finished, struct fixture *f)
{
    assert_ok(f->control, "new 2 allow_unfinished=yes then fault late = A on PING : close");

    assert_ok(f->control, "finish");
    assert_ok(f->control, "finish late");
    assert_starts_with(query(f->control, "check finished"), "-FAILED");
}

TEST(help_lists_all_commands_and_steps, struct fixture *f)
{
    struct buffer usages = {0};

    buffer_add_text(&usages,
                    FIELDS("help", "steps", "nodes", "jobs", "totals [hashes]", "outstanding QUEUE [BODY]",
                           "faults", "log [COUNT]", "why [JOB | all | events]", "transcript [COUNT | jobs]",
                           "report [failed]", "save FILE", "requests [SKIP]", "retained-jobs", "first-skip",
                           "crash-error", "stopping-count", "keep-requests", "finish [NAME]", "attach [real]",
                           "attach-count", "extend-refusal D STEP", "pin-refusal STEP",
                           "supervise NAME REPORT [ARGUMENT]"));
    buffer_printf(&usages, ", \"new [fresh-ports] [%s] [then STEP ...]\"", MOCKD_SERVED_OPTIONS_USAGE);
    for (int i = 0; mockd_step_usage(i) != NULL; i++) {
        buffer_add_text(&usages, ", ");
        string_print(bytes_of(mockd_step_usage(i)), &usages);
    }

    assert_query(f->control, "help", formatted("[%s]", usages.data));
    assert_query(f->control, "steps", formatted("[%s]", usages.data));
    buffer_fini(&usages);
}

TEST(accepts_client_library_setup_commands, struct fixture *f)
{
    assert_query(f->control, "PING", "+PONG");
    assert_query(f->control, "ping \"a b\"", "\"a b\"");
    assert_ok(f->control, "client setname x");
    assert_ok(f->control, "CLIENT SETINFO LIB-NAME x");
    assert_ok(f->control, "select 0");
    assert_query(f->control, "COMMAND", "[]");
    assert_query(f->control, "info",
                 "\"# Server\\r\\nmockd_version:" MOCKD_VERSION "\\r\\nloading:0\\r\\n\"");
}

TEST(hello_defaults_to_resp2, struct fixture *f)
{
    assert_query(f->control, "hello",
                 formatted(ARRAY("server", "mockd", "version", "%s", "mode", "standalone", "role", "master",
                                 "proto", 2),
                           MOCKD_VERSION));
}

TEST(hello_3_returns_resp3_map, struct fixture *f)
{
    const char *quoted_map_start = "\"%5\\r\\n$6\\r\\nserver";

    assert_starts_with(query(f->control, "HELLO 3"), quoted_map_start);
}

TEST(hello_rejects_other_protocols, struct fixture *f)
{
    static const char *const requests[] = {"HELLO 1", "HELLO 4", "HELLO x"};

    FOR_EACH_ROW (i, requests)
        assert_query(f->control, requests[i], "-NOPROTO unsupported protocol version");
}

TEST(quit_closes_connection, struct fixture *f)
{
    assert_ok(f->control, "QUIT");
    assert_closed(f->control);
}

/* A web page can send an HTTP request to the control port, so its lines must not be executed as steps. */
TEST(http_request_closes_connection, struct fixture *f)
{
    static const char *const requests[] = {"POST / HTTP/1.1\r\ncrash A", "host: localhost\r\ncrash A"};

    FOR_EACH_ROW (i, requests) {
        struct conn *browser = connect_control(f);

        send_line(browser, requests[i]);
        assert_closed(browser);
    }
    assert_true(mockd_node_is_up(f->cluster, NODE_A));
}

static void assert_host_receives(struct fixture *f, const char *command, const char *options)
{
    f->new_options = NULL;
    assert_ok(f->control, command);
    assert_non_null(f->new_options);
    assert_string_equal(f->new_options, options);
}

TEST(new_takes_omitted_options_from_command_line, struct fixture *f)
{
    assert_host_receives(f, "new", "nodes=2 seed=7 clock=manual");
    assert_host_receives(f, "new 3 clock=auto config.hz=20", "nodes=3 seed=7 clock=auto config=hz 20\n");
    assert_host_receives(f, "new 4 seed=8", "nodes=4 seed=8 clock=manual");
    assert_host_receives(f, "new fresh-ports 5 seed=9", "nodes=5 seed=9 clock=manual fresh-ports");
    assert_host_receives(f, "new 1", "nodes=1 seed=7 clock=manual");
}

TEST(new_without_node_count_uses_that_of_command_line, struct fixture *f)
{
    assert_ok(f->control, "new 5");
    assert_host_receives(f, "new seed=9", "nodes=2 seed=9 clock=manual");
}

TEST(bare_new_reuses_last_accepted_options, struct fixture *f)
{
    const char *accepted = "nodes=3 seed=7 clock=auto config=hz 20\n";

    assert_ok(f->control, "new 3 clock=auto config.hz=20");
    assert_host_receives(f, "new", accepted);

    f->host_error = "no room";
    assert_query(f->control, "new 9 seed=5", "-ERR no room");
    assert_string_equal(f->new_options, "nodes=9 seed=5 clock=manual");

    f->host_error = NULL;
    assert_host_receives(f, "new", accepted);
}

TEST(invalid_new_has_no_effect, struct fixture *f)
{
    assert_query(f->control, "new 4 seed=0", "-ERR seed must be a number from 1 to 2^64 - 1, got \"0\"");
    assert_query(f->control, "new 1 then crash B", "-ERR no node 'B' in a 1-node cluster");

    assert_null(f->new_options);
    assert_host_receives(f, "new", "nodes=2 seed=7 clock=manual");
}

TEST(new_takes_effect_although_chained_step_fails, struct fixture *f)
{
    assert_query(f->control, "new 3 then hits x", "-ERR no fault named x");
    assert_string_equal(f->new_options, "nodes=3 seed=7 clock=manual");
}

TEST(new_keeps_node_count_although_chained_step_fails, struct fixture *f)
{
    assert_query(f->control, "new 3 then hits x", "-ERR no fault named x");

    assert_host_receives(f, "new", "nodes=3 seed=7 clock=manual");
}

TEST(new_takes_effect_although_last_of_several_steps_fails, struct fixture *f)
{
    assert_query(f->control, "new 3 then crash B then restart B then hits x", "-ERR no fault named x");
    assert_string_equal(f->new_options, "nodes=3 seed=7 clock=manual");
}

TEST(new_aborts_blocked_steps, struct fixture *f)
{
    struct conn *first = connect_control(f);
    struct conn *second = connect_control(f);

    send_blocking(first, "expect A PING within 1h");
    send_blocking(second, "expect A PING within 1h");
    assert_ok(f->control, "new");

    assert_received(first, "-FAILED the cluster was replaced");
    assert_received(second, "-FAILED the cluster was replaced");
}

TEST(advance_moves_cluster_clock, struct fixture *f)
{
    assert_ok(f->control, "advance 1500ms");
    assert_int_equal(mockd_now_us(f->cluster), MOCKD_EPOCH_US + 1500 * MILLISECONDS);
}

#define DEFAULT_TIMEOUT_US (1 * MINUTES)

struct elapsed {
    int64_t real_us;
    int64_t cluster_us;
};

static void assert_fails_after(struct fixture *f, const char *step, struct elapsed expected)
{
    int64_t real_end_us = f->real_us + expected.real_us;
    int64_t cluster_end_us = mockd_now_us(f->cluster) + expected.cluster_us;

    send_line(f->control, step);
    while (f->real_us < real_end_us) {
        assert_false(has_reply(f->control));
        run_loop(f, 1 * MILLISECONDS);
    }

    assert_starts_with(receive_reply(f->control), "-FAILED ");
    assert_int_equal(mockd_now_us(f->cluster), cluster_end_us);
}

TEST(step_waits_up_to_10s_for_clients_before_advancing_clock, struct fixture *f)
{
    new_client(f, "A.w");
    assert_ok(f->control, "fault unused = A on HELLO : close");

    assert_fails_after(f, "expect A PING", (struct elapsed){0});
    assert_fails_after(f, "expect A PING within 3s",
                       (struct elapsed){.real_us = 3 * SECONDS, .cluster_us = 3 * SECONDS});
    assert_fails_after(f, "hits unused 1 within 20s",
                       (struct elapsed){.real_us = 10 * SECONDS, .cluster_us = 20 * SECONDS});
}

TEST(step_does_not_wait_for_clients_while_producer_runs, struct fixture *f)
{
    new_client(f, "A.w");

    assert_fails_after(f, "produce A queue=r count=2 every=1h replicate=1 then expect A PING within 20s",
                       (struct elapsed){.cluster_us = 20 * SECONDS});
}

TEST(cluster_checks_time_out_in_cluster_time, struct fixture *f)
{
    assert_ok(f->control, "link A->B loss=100%");

    assert_fails_after(f, "check converged within 5s", (struct elapsed){.cluster_us = 5 * SECONDS});
    assert_ok(new_client(f, "B"), "CLUSTER RESET HARD");
    assert_fails_after(f, "settle", (struct elapsed){.cluster_us = 20 * MINUTES});
}

TEST(drain_times_out_in_real_time, struct fixture *f)
{
    add_job_with(new_client(f, "A.w"), "q", "REPLICATE 1");

    assert_fails_after(f, "drain within 20s", (struct elapsed){.real_us = IN_FLIGHT_GRACE_US + 20 * SECONDS});
    assert_fails_after(f, "drain", (struct elapsed){.real_us = IN_FLIGHT_GRACE_US + DEFAULT_TIMEOUT_US});
}

TEST(control_port_accepts_bare_lf, struct fixture *f)
{
    send_line(f->control, "crash A\ncrash B");

    assert_string_equal(receive_raw(f->control), "+OK\r\n+OK\r\n");
}

TEST(control_port_accepts_padded_length, struct fixture *f)
{
    send_line(f->control, "*1\r\n$07\r\ncrash A");

    assert_string_equal(receive_raw(f->control), "+OK\r\n");
}

RUN_TESTS
